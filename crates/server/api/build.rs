//! Generates the table of methods from the .proto files of `tenet-proto`, and their JSON forms.
//!
//! Each service becomes a trait with its unary methods and those that stream only responses. Each
//! method becomes a type that connects its messages with the method of the trait. The messages are
//! those of `tenet-proto`.

#[path = "build/forms.rs"]
mod forms;

use forms::Forms;
use prost_build::{Method, Service, ServiceGenerator};
use protox::prost_reflect::DescriptorPool;
use std::cell::RefCell;
use std::fmt::Write;
use std::rc::Rc;

const PROTO_DIR: &str = "../../core/proto/proto";
const FILES: [&str; 5] = [
    "rpc.proto",
    "v3lock.proto",
    "v3election.proto",
    "health.proto",
    "tenet.proto",
];
/// The packages, and the modules with their messages.
const PACKAGES: [(&str, &str); 7] = [
    (".etcdserverpb", "::tenet_proto::etcdserverpb"),
    (".mvccpb", "::tenet_proto::mvccpb"),
    (".authpb", "::tenet_proto::authpb"),
    (".v3lockpb", "::tenet_proto::v3lockpb"),
    (".v3electionpb", "::tenet_proto::v3electionpb"),
    (".grpc.health.v1", "::tenet_proto::health"),
    (".tenetpb", "::tenet_proto::tenetpb"),
];

/// Services that the front implements, with or without calls to the backend.
const FRONT_SERVICES: [&str; 4] = ["Lock", "Election", "Health", "Insight"];

/// A method whose responses are too long for messages in memory. `Backend` has a separate function
/// for it.
const LONG_STREAM: &str = "RangeStream";

/// Unary methods whose response may be too long for memory. The backend returns it as `Opened`.
const OPENED: [&str; 3] = ["KvRange", "KvTxn", "KvDeleteRange"];

/// Responses with a number of keys, and its field, for the log of slow requests.
const KEY_COUNTS: [(&str, &str); 2] = [
    ("::RangeResponse", "count"),
    ("::DeleteRangeResponse", "deleted"),
];

/// Requests that may be nested deeper than prost can decode, and the functions that decode them.
const NESTED_REQUESTS: [(&str, &str); 1] = [("::TxnRequest", "::tenet_proto::nested::decode_txn")];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed={PROTO_DIR}");
    let mut compiler = protox::Compiler::new([PROTO_DIR])?;
    compiler.include_imports(true).open_files(FILES)?;
    let services = Rc::new(RefCell::new(Vec::new()));
    let mut config = prost_build::Config::new();
    for (package, module) in PACKAGES {
        config.extern_path(package, module);
    }
    config.service_generator(Box::new(Collect(services.clone())));
    config.compile_fds(compiler.file_descriptor_set())?;
    let out = std::path::PathBuf::from(std::env::var("OUT_DIR")?);
    let services = services.borrow();
    std::fs::write(out.join("methods.rs"), generate(&services))?;
    let json = json_methods(&services, &compiler.descriptor_pool());
    std::fs::write(out.join("json.rs"), json)?;
    let files = described_files(&compiler.descriptor_pool());
    std::fs::write(out.join("reflection.rs"), files)?;
    Ok(())
}

/// The list of files for the reflection service.
fn described_files(pool: &DescriptorPool) -> String {
    let rows = pool.files().map(|file| {
        let mut symbols = Vec::from_iter(file.services().map(|one| one.full_name().to_owned()));
        symbols.extend(file.messages().map(|one| one.full_name().to_owned()));
        symbols.extend(file.enums().map(|one| one.full_name().to_owned()));
        symbols.extend(file.extensions().map(|one| one.full_name().to_owned()));
        format!(
            "File {{ name: {:?}, symbols: &{symbols:?}, imports: &{:?}, descriptor: b\"{}\" }},\n",
            file.name(),
            file.file_descriptor_proto().dependency,
            file.encode_to_vec().escape_ascii()
        )
    });
    format!("&[\n{}]", String::from_iter(rows))
}

/// The JSON paths with their methods, and the forms of the messages.
fn json_methods(services: &[Service], pool: &DescriptorPool) -> String {
    let mut forms = Forms::default();
    let mut arms = String::new();
    let described = pool
        .services()
        .flat_map(|service| service.methods().collect::<Vec<_>>());
    for method in described {
        let (package, proto_name) = (method.parent_service().package_name(), method.name());
        let of_service = |service: &&Service| {
            service.package == package && service.proto_name == method.parent_service().name()
        };
        let name = services.iter().find(of_service).and_then(|service| {
            let found = service
                .methods
                .iter()
                .find(|m| m.proto_name == proto_name)?;
            Some(type_name(service, found))
        });
        let name = name.unwrap_or_else(|| panic!("{} is not generated", method.full_name()));
        for path in forms::paths(pool, &method) {
            let (request, response) = (forms.add(&method.input()), forms.add(&method.output()));
            let _ = writeln!(
                arms,
                "        {path:?} => JsonMethod {{ method: Method::{name}, request: &{request}, \
                 response: &{response} }},"
            );
        }
    }
    format!(
        "{}\n/// Finds the method for a path.\n\
         fn find(path: &str) -> Option<JsonMethod> {{\n    Some(match path {{\n{arms}\
         \x20       _ => return None,\n    }})\n}}\n",
        forms.code()
    )
}

/// Collects the services that prost passes to its generator.
struct Collect(Rc<RefCell<Vec<Service>>>);

impl ServiceGenerator for Collect {
    fn generate(&mut self, service: Service, _code: &mut String) {
        self.0.borrow_mut().push(service);
    }
}

/// The parts of the generated file.
#[derive(Default)]
struct Code {
    traits: String,
    types: String,
    variants: String,
    paths: String,
    rows: String,
    names: String,
    unary: String,
    server_stream: String,
}

fn generate(services: &[Service]) -> String {
    let mut code = Code::default();
    for service in services {
        let full = format!("{}.{}", service.package, service.proto_name);
        let _ = writeln!(code.names, "    {full:?},");
        let before = std::mem::take(&mut code.traits);
        for method in &service.methods {
            code.method(service, &full, method);
        }
        let methods = std::mem::replace(&mut code.traits, before);
        if !methods.is_empty() {
            let _ = write!(
                code.traits,
                "/// The methods of `{full}` with a single request. Each is left to the [`Fallback`] \
                 unless it is implemented.\n\
                 pub trait {}Service: Fallback {{\n{methods}}}\n\n",
                service.name
            );
        }
    }
    code.join()
}

impl Code {
    fn method(&mut self, service: &Service, full: &str, method: &Method) {
        let (name, proto_name) = (type_name(service, method), &method.proto_name);
        let kind = kind(method);
        let doc = format!("/// `{full}/{proto_name}`.");
        let _ = writeln!(self.variants, "    {doc}\n    {name},");
        let path = format!("/{full}/{proto_name}");
        let _ = writeln!(self.paths, "            {path:?} => Some(Method::{name}),");
        let _ = writeln!(
            self.rows,
            "    Description {{ service: {full:?}, name: {proto_name:?}, path: {path:?}, \
             kind: Kind::{kind} }},"
        );
        self.rpc(&name, &doc, method);
        if kind == "Unary" {
            self.unary(service, &name, &doc, method);
        } else if kind == "ServerStream" && proto_name != LONG_STREAM {
            self.server_stream(service, &name, &doc, method);
        }
    }

    fn rpc(&mut self, name: &str, doc: &str, method: &Method) {
        let (input, output) = (&method.input_type, &method.output_type);
        let _ = write!(
            self.types,
            "{doc}\n#[derive(Debug)]\npub struct {name};\n\
             impl Rpc for {name} {{\n\
             \x20   const METHOD: Method = Method::{name};\n\
             \x20   type Request = {input};\n\
             \x20   type Response = {output};\n"
        );
        if let Some((_, decode)) = NESTED_REQUESTS.iter().find(|(ty, _)| input.ends_with(ty)) {
            let _ = writeln!(
                self.types,
                "    fn decode(bytes: Bytes) -> Result<{input}, DecodeError> {{ {decode}(bytes) }}"
            );
        }
        if let Some((_, field)) = KEY_COUNTS.iter().find(|(ty, _)| output.ends_with(ty)) {
            let _ = writeln!(
                self.types,
                "    fn key_count(response: &{output}) -> i64 {{ response.{field} }}"
            );
        }
        if input.ends_with("TxnRequest") {
            let _ = writeln!(
                self.types,
                "    fn only_reads(request: &{input}) -> bool {{ only_ranges(request) }}"
            );
        }
        self.types += "}\n";
    }

    fn unary(&mut self, service: &Service, name: &str, doc: &str, method: &Method) {
        let (input, output, function) = (&method.input_type, &method.output_type, &method.name);
        let (answer, open, whole) = match OPENED.contains(&name) {
            true => (
                &format!("Opened<{output}>"),
                ".map_ok(Opened::Whole)",
                ".and_then(Opened::whole)",
            ),
            false => (output, "", ""),
        };
        let _ = write!(
            self.traits,
            "    {doc}\n\
             \x20   fn {function}(&self, call: &Call, request: {input}) -> impl Answer<{answer}> {{\n\
             \x20       self.run_other::<{name}>(call, request){open}\n\
             \x20   }}\n"
        );
        let _ = write!(
            self.types,
            "impl Unary for {name} {{\n\
             \x20   fn run<B: Backend>(front: &Front<B>, call: &Call, request: {input}) -> impl Answer<{output}> {{\n\
             \x20       {}Service::{function}({}, call, request){whole}\n\
             \x20   }}\n}}\n",
            service.name,
            server_of(service),
        );
        let _ = writeln!(
            self.unary,
            "        Method::{name} => Some(visitor.visit::<{name}>()),"
        );
    }

    fn server_stream(&mut self, service: &Service, name: &str, doc: &str, method: &Method) {
        let (input, output, function) = (&method.input_type, &method.output_type, &method.name);
        let answer = format!(
            "impl Future<Output = Result<impl Messages<{output}> + 'static, Status>> + Send"
        );
        let _ = write!(
            self.traits,
            "    {doc}\n\
             \x20   fn {function}(&self, call: &Call, request: {input}) -> {answer} {{\n\
             \x20       self.open_other::<{name}>(call, request)\n\
             \x20   }}\n"
        );
        let _ = write!(
            self.types,
            "impl ServerStream for {name} {{\n\
             \x20   fn open<B: Backend>(front: &Front<B>, call: &Call, request: {input}) -> {answer} {{\n\
             \x20       {}Service::{function}({}, call, request)\n\
             \x20   }}\n}}\n",
            service.name,
            server_of(service),
        );
        let _ = writeln!(
            self.server_stream,
            "        Method::{name} => Some(visitor.visit::<{name}>()),"
        );
    }

    fn join(self) -> String {
        let Code {
            traits,
            types,
            variants,
            paths,
            rows,
            names,
            unary,
            server_stream,
        } = self;
        format!(
            "{traits}{types}\n\
             /// An RPC, in the order of the .proto files.\n\
             #[derive(Clone, Copy, Debug, PartialEq, Eq)]\n\
             pub enum Method {{\n{variants}}}\n\n\
             impl Method {{\n\
             \x20   /// The method with this path (`/package.Service/Name`).\n\
             \x20   #[must_use]\n\
             \x20   pub fn find(path: &str) -> Option<Method> {{\n\
             \x20       match path {{\n{paths}\x20           _ => None,\n        }}\n    }}\n}}\n\n\
             /// Calls the visitor with the type of a unary method; `None` if the method streams.\n\
             pub fn visit_unary<V: VisitUnary>(method: Method, visitor: V) -> Option<V::Output> {{\n\
             \x20   match method {{\n{unary}\x20       _ => None,\n    }}\n}}\n\n\
             /// Calls the visitor with the type of a method that streams only responses; `None` otherwise.\n\
             pub fn visit_server_stream<V: VisitServerStream>(method: Method, visitor: V) -> Option<V::Output> {{\n\
             \x20   match method {{\n{server_stream}\x20       _ => None,\n    }}\n}}\n\n\
             static METHODS: &[Description] = &[\n{rows}];\n\n\
             static SERVICES: &[&str] = &[\n{names}];\n"
        )
    }
}

fn server_of(service: &Service) -> &'static str {
    if FRONT_SERVICES.contains(&service.name.as_str()) {
        "front"
    } else {
        "front.backend()"
    }
}

/// `KvPut` for `Put` of `KV`. The name of the service is omitted if the method begins with it.
fn type_name(service: &Service, method: &Method) -> String {
    let name = camel(&method.name);
    if name.starts_with(&service.name) && name != service.name {
        name
    } else {
        format!("{}{name}", service.name)
    }
}

/// `HashKv` for `hash_kv`.
fn camel(snake: &str) -> String {
    let part = |part: &str| part[..1].to_uppercase() + &part[1..];
    snake.split('_').map(part).collect()
}

fn kind(method: &Method) -> &'static str {
    match (method.client_streaming, method.server_streaming) {
        (false, false) => "Unary",
        (true, false) => "ClientStream",
        (false, true) => "ServerStream",
        (true, true) => "BidiStream",
    }
}
