//! The JSON forms of the messages, with the rules and errors of etcd's JSON gateway.
//!
//! A form is a table of fields that the build script makes of the .proto files. With it, JSON is
//! translated to the encoding of protobuf in one pass ([`decode`], [`Requests`]), and back
//! ([`Writer`]), without a tree of values between them. So a call with JSON goes the way of any
//! other, and what the backend has encoded already, such as events and long ranges, is not decoded
//! for it.
//!
//! etcd's gateway reads bodies with two libraries of Go, `encoding/json` and `protojson`. The errors
//! here have their texts, and say in addition what those do not.

mod read;
mod requests;
mod syntax;
mod write;

use crate::Method;
pub use requests::{Requests, decode};
pub use write::{Writer, write_text};

/// The fields of a message.
#[derive(Debug)]
pub struct Form {
    /// The full names of its oneofs.
    oneofs: &'static [&'static str],
    /// The fields, in the order of their numbers.
    fields: &'static [Field],
}

#[derive(Debug)]
struct Field {
    number: u32,
    /// The name in the .proto file, which responses have and requests may have.
    name: &'static str,
    /// The other name that requests may have, in camel case.
    json_name: &'static str,
    kind: Kind,
    is_list: bool,
    /// The place of its oneof in the form.
    oneof: Option<usize>,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    Bool,
    Int64,
    Uint64,
    Uint32,
    String,
    Bytes,
    /// With the numbers and names of its values.
    Enum(&'static [(i32, &'static str)]),
    Message(&'static Form),
}

impl Kind {
    /// The name in protobuf, for errors.
    fn name(self) -> &'static str {
        match self {
            Kind::Bool => "bool",
            Kind::Int64 => "int64",
            Kind::Uint64 => "uint64",
            Kind::Uint32 => "uint32",
            Kind::String => "string",
            Kind::Bytes => "bytes",
            Kind::Enum(_) => "enum",
            Kind::Message(_) => "message",
        }
    }
}

/// A method that can be called with JSON.
#[derive(Clone, Copy, Debug)]
pub struct JsonMethod {
    /// The method.
    pub method: Method,
    /// The form of its requests.
    pub request: &'static Form,
    /// The form of its responses.
    pub response: &'static Form,
}

impl JsonMethod {
    /// The method under a path, such as `/v3/kv/put`.
    #[must_use]
    pub fn at(path: &str) -> Option<JsonMethod> {
        find(path)
    }
}

include!(concat!(env!("OUT_DIR"), "/json.rs"));
