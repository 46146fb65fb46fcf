//! The reflection service of gRPC, with which tools such as grpcurl learn the API.
//!
//! The versions `v1` and `v1alpha` have the same messages. The build script lists the files.

use crate::{Method, Status};
use bytes::Bytes;
use prost::{Message, Oneof};
use tenet_proto::Code;

/// The paths of the service's only method.
pub const PATHS: [&str; 2] = [
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];

/// A .proto file.
struct File {
    name: &'static str,
    /// The full names of its services, messages, enums and extensions.
    symbols: &'static [&'static str],
    /// The files that it imports.
    imports: &'static [&'static str],
    /// An encoded `FileDescriptorProto`.
    descriptor: &'static [u8],
}

static FILES: &[File] = include!(concat!(env!("OUT_DIR"), "/reflection.rs"));

/// Answers one encoded request.
///
/// # Errors
/// If the bytes are no request.
pub fn answer(request: Bytes) -> Result<impl Message, Status> {
    let request = Request::decode(request);
    let request = request.map_err(|error| Status::new(Code::Internal, error.to_string()))?;
    let answer = match &request.question {
        Some(Question::Services(_)) => Answer::Services(services()),
        Some(Question::File(name)) => file(|file| file.name == name),
        Some(Question::Symbol(symbol)) => file(|file| file.declares(symbol)),
        // The messages of the API have no extensions.
        Some(Question::Extension(_)) => file(|_| false),
        Some(Question::Extensions(of)) => Answer::Extensions(Named { name: of.clone() }),
        None => {
            let text = "the request has no question";
            return Err(Status::new(Code::InvalidArgument, text));
        }
    };
    Ok(Response {
        host: request.host.clone(),
        request: Some(request),
        answer: Some(answer),
    })
}

fn services() -> Services {
    let mut names = Vec::from_iter(Method::all().map(|(_, method)| method.service.to_owned()));
    names.dedup();
    let services = names.into_iter().map(|name| Named { name }).collect();
    Services { services }
}

/// The wanted file, followed by all that it needs.
fn file(is_wanted: impl Fn(&File) -> bool) -> Answer {
    let Some(wanted) = FILES.iter().find(|file| is_wanted(file)) else {
        return Answer::Failure(Failure {
            code: Code::NotFound as i32,
            message: "not found".to_owned(),
        });
    };
    let needed = FILES.iter().filter(|file| wanted.needs(file));
    let files = std::iter::once(wanted).chain(needed);
    let descriptors = files.map(|file| file.descriptor.into()).collect();
    Answer::Files(Files { descriptors })
}

impl File {
    /// Whether it has a symbol, or the one in which that is nested.
    fn declares(&self, symbol: &str) -> bool {
        let mut rests = self
            .symbols
            .iter()
            .filter_map(|own| symbol.strip_prefix(own));
        rests.any(|rest| rest.is_empty() || rest.starts_with('.'))
    }

    /// Whether it imports a file, directly or not.
    fn needs(&self, other: &File) -> bool {
        let mut imported = FILES
            .iter()
            .filter(|file| self.imports.contains(&file.name));
        imported.any(|file| file.name == other.name || file.needs(other))
    }
}

#[derive(Clone, Message)]
struct Request {
    #[prost(string, tag = "1")]
    host: String,
    #[prost(oneof = "Question", tags = "3, 4, 5, 6, 7")]
    question: Option<Question>,
}

#[derive(Clone, Oneof)]
enum Question {
    #[prost(string, tag = "3")]
    File(String),
    #[prost(string, tag = "4")]
    Symbol(String),
    #[prost(bytes = "bytes", tag = "5")]
    Extension(Bytes),
    #[prost(string, tag = "6")]
    Extensions(String),
    #[prost(string, tag = "7")]
    Services(String),
}

#[derive(Message)]
struct Response {
    #[prost(string, tag = "1")]
    host: String,
    #[prost(message, optional, tag = "2")]
    request: Option<Request>,
    #[prost(oneof = "Answer", tags = "4, 5, 6, 7")]
    answer: Option<Answer>,
}

#[derive(Oneof)]
enum Answer {
    #[prost(message, tag = "4")]
    Files(Files),
    #[prost(message, tag = "5")]
    Extensions(Named),
    #[prost(message, tag = "6")]
    Services(Services),
    #[prost(message, tag = "7")]
    Failure(Failure),
}

#[derive(Message)]
struct Files {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    descriptors: Vec<Bytes>,
}

#[derive(Message)]
struct Services {
    #[prost(message, repeated, tag = "1")]
    services: Vec<Named>,
}

#[derive(Message)]
struct Named {
    #[prost(string, tag = "1")]
    name: String,
}

#[derive(Message)]
struct Failure {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
}
