//! A server for tests that answers every put and range with an empty response, and has no other method.
//!
//! It stands on tonic, so the load generator is tested against an HTTP/2 that is not its own.

use std::convert::Infallible;
use std::future;
use std::net::SocketAddr;
use std::thread;

use tonic::body::Body;
use tonic::server::Grpc;
use tonic::transport::server::{Server, TcpIncoming};
use tonic_prost::ProstCodec;
use tower::service_fn;

/// Starts a server on a free port. It runs until the process ends.
pub(crate) fn start() -> SocketAddr {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_all().build().unwrap();
    let incoming = {
        let _entered = runtime.enter();
        TcpIncoming::bind(([127, 0, 0, 1], 0).into()).unwrap()
    };
    let address = incoming.local_addr().unwrap();
    let incoming = incoming.with_nodelay(Some(true));
    let server = Server::builder().serve_with_incoming(service_fn(answer), incoming);
    thread::spawn(move || runtime.block_on(server));
    address
}

async fn answer(request: http::Request<Body>) -> Result<http::Response<Body>, Infallible> {
    let path = request.uri().path();
    if !["/etcdserverpb.KV/Put", "/etcdserverpb.KV/Range"].contains(&path) {
        return Ok(tonic::Status::unimplemented(path).into_http());
    }
    let nothing = service_fn(|_| future::ready(Ok(tonic::Response::new(()))));
    let mut grpc = Grpc::new(ProstCodec::<(), ()>::default());
    Ok(grpc.unary(nothing, request).await)
}
