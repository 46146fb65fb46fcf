//! All methods, as types and as a table. The build script generates them from the .proto files.

use crate::{Answer, Backend, Call, Front, Messages, Opened, Status};
use bytes::Bytes;
use futures_util::TryFutureExt as _;
use prost::{DecodeError, Message};
use std::convert::Infallible;
use std::future::Future;
use tenet_proto::Code;
use tenet_proto::etcdserverpb::TxnRequest;
use tenet_proto::etcdserverpb::request_op::Request;

/// The kind of a method: which sides stream messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Neither side streams.
    Unary,
    /// Only the client streams.
    ClientStream,
    /// Only the server streams.
    ServerStream,
    /// Both sides stream.
    BidiStream,
}

impl Kind {
    /// The value of the label `grpc_type`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Kind::Unary => "unary",
            Kind::ClientStream => "client_stream",
            Kind::ServerStream => "server_stream",
            Kind::BidiStream => "bidi_stream",
        }
    }
}

/// The description of a method in the .proto files.
#[derive(Debug)]
pub struct Description {
    /// The name of the service, with its package.
    pub service: &'static str,
    /// The name of the method.
    pub name: &'static str,
    /// The HTTP path of its requests.
    pub path: &'static str,
    /// Which sides stream.
    pub kind: Kind,
}

/// A method as a type, with its messages.
pub trait Rpc: 'static {
    /// The method as a value.
    const METHOD: Method;
    /// The message of the client.
    type Request: Message + Clone + Default + 'static;
    /// The message of the server.
    type Response: Message + Default + 'static;

    /// Decodes a request.
    ///
    /// # Errors
    /// If the bytes are not a valid message.
    fn decode(bytes: Bytes) -> Result<Self::Request, DecodeError> {
        Self::Request::decode(bytes)
    }

    /// The number of keys in a response, for the log of slow requests.
    fn key_count(response: &Self::Response) -> i64 {
        let _ = response;
        0
    }

    /// Whether the request is a transaction that only reads, which etcd's metrics count apart.
    fn only_reads(request: &Self::Request) -> bool {
        let _ = request;
        false
    }
}

/// A method with one request and one response.
pub trait Unary: Rpc {
    /// Runs the method; see [`Front::run`].
    fn run<B: Backend>(
        front: &Front<B>,
        call: &Call,
        request: Self::Request,
    ) -> impl Answer<Self::Response>;
}

/// A method with one request and a stream of responses.
pub trait ServerStream: Rpc {
    /// Opens the stream.
    fn open<B: Backend>(
        front: &Front<B>,
        call: &Call,
        request: Self::Request,
    ) -> impl Future<Output = Result<impl Messages<Self::Response> + 'static, Status>> + Send;
}

/// Runs the methods that the generated service traits of a type leave out. Without an
/// implementation, they return the error for an unknown method.
pub trait Fallback: Sync {
    /// Runs a method with one response.
    fn run_other<M: Unary>(&self, call: &Call, request: M::Request) -> impl Answer<M::Response> {
        let _ = (call, request);
        std::future::ready(Err(not_served(M::METHOD)))
    }

    /// Opens the responses of a method that streams them.
    fn open_other<M: ServerStream>(
        &self,
        call: &Call,
        request: M::Request,
    ) -> impl Future<Output = Result<impl Messages<M::Response> + 'static, Status>> + Send {
        let _ = (call, request);
        std::future::ready(Err::<NoMessages, _>(not_served(M::METHOD)))
    }
}

/// An operation of a transport on any unary method; see [`visit_unary`].
pub trait VisitUnary {
    /// The result.
    type Output;
    /// Runs the operation for the type of the method.
    fn visit<M: Unary>(self) -> Self::Output;
}

/// An operation of a transport on any method that streams responses; see [`visit_server_stream`].
pub trait VisitServerStream {
    /// The result.
    type Output;
    /// Runs the operation for the type of the method.
    fn visit<M: ServerStream>(self) -> Self::Output;
}

/// The stream of a method that is not served. It cannot be created.
struct NoMessages(Infallible);

impl<T> Messages<T> for NoMessages {
    async fn next(&mut self) -> Option<Result<T, Status>> {
        match self.0 {}
    }
}

/// The error for a method that the backend does not implement.
fn not_served(method: Method) -> Status {
    unknown_method(method.description().path)
}

/// The error of grpc-go for a path that is not served.
fn unknown_method(path: &str) -> Status {
    let parts = path
        .strip_prefix('/')
        .and_then(|path| path.rsplit_once('/'));
    let text = match parts {
        None => format!("malformed method name: {path:?}"),
        Some((service, method)) if SERVICES.contains(&service) => {
            format!("unknown method {method} for service {service}")
        }
        Some((service, _)) => format!("unknown service {service}"),
    };
    Status::new(Code::Unimplemented, text)
}

impl Method {
    /// The description in the .proto files.
    #[must_use]
    pub fn description(self) -> &'static Description {
        &METHODS[self as usize]
    }

    /// Finds the method for a path.
    ///
    /// # Errors
    /// If there is none. The texts are those of grpc-go.
    pub fn route(path: &str) -> Result<Method, Status> {
        Method::find(path).ok_or_else(|| unknown_method(path))
    }

    /// All methods with their descriptions, in the order of the .proto files.
    pub fn all() -> impl Iterator<Item = (Method, &'static Description)> {
        let found = |row: &'static Description| Some((Method::find(row.path)?, row));
        METHODS.iter().filter_map(found)
    }
}

/// Decodes the bytes of a request again, which were kept for what is recorded about its call.
pub(crate) fn decode_again<M: Message + Default>(request: &Bytes) -> Option<M> {
    M::decode(request.clone()).ok()
}

/// Whether all operations of a transaction are ranges.
pub(crate) fn only_ranges(request: &TxnRequest) -> bool {
    let mut ops = request.success.iter().chain(&request.failure);
    ops.all(|op| matches!(op.request, Some(Request::RequestRange(_))))
}

include!(concat!(env!("OUT_DIR"), "/methods.rs"));

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_path_finds_its_own_method() {
        for row in METHODS {
            let method = Method::find(row.path).expect(row.path);
            assert_eq!(method.description().path, row.path);
        }
        assert_eq!(Method::find("/etcdserverpb.KV/Rang"), None);
        let kind = |method: Method| method.description().kind;
        assert_eq!(kind(Method::KvRangeStream), Kind::ServerStream);
        assert_eq!(kind(Method::WatchWatch), Kind::BidiStream);
    }

    #[test]
    fn unknown_paths_are_named_as_grpc_go_names_them() {
        for (path, text) in [
            ("x", "malformed method name: \"x\""),
            ("/a.B/C", "unknown service a.B"),
            (
                "/etcdserverpb.KV/Get",
                "unknown method Get for service etcdserverpb.KV",
            ),
        ] {
            assert_eq!(unknown_method(path), Status::new(Code::Unimplemented, text));
        }
    }
}
