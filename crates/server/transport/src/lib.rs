//! Turns bytes from sockets into typed calls: TCP and Unix sockets, TLS, gRPC and HTTP.
//!
//! A member is reached only through [`tenet_api::Front`], which has all rules about calls.
//! Invariants: no input of a client causes a panic; memory is bounded for each connection; texts,
//! codes and names that other programs read are etcd's.

mod access;
mod admission;
mod grpc;
mod http;
mod json;
mod listen;
mod pages;
mod serve;

pub use access::AccessRules;
pub use admission::{connections_beside_store, connections_max};
pub use grpc::GrpcOptions;
pub use http::{collect_process, health_response};
pub use listen::{Connection, ListenError, Listener, SocketOptions};
pub use pages::{PageBody, PageResponse, Pages};
pub use serve::{Role, ServeOptions, Serving};

#[cfg(test)]
extern crate self as tenet_transport;

#[cfg(test)]
#[path = "../tests/all/fake.rs"]
mod fake;
