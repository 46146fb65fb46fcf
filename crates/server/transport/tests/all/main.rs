//! Tests of the transport over raw HTTP/2 and HTTP/1.1, with a backend in memory.
//!
//! Unless a comment says otherwise, texts and codes are those that etcd 3.7.1 returned for the same
//! bytes.

mod client;
mod connections;
mod fake;
mod grpc;
mod http;
mod json;
mod limits;
mod long;
mod streams;

use fake::Fake;
use std::time::Duration;
use tenet_api::metrics::Collectors;
use tenet_api::{Front, Options};
use tenet_cli::go::Url;
use tenet_transport::{
    AccessRules, GrpcOptions, Listener, Role, ServeOptions, Serving, SocketOptions,
};

/// A server on a free port.
struct Server {
    fake: Fake,
    serving: Serving<Fake>,
    address: String,
}

fn options() -> ServeOptions {
    ServeOptions {
        grpc: GrpcOptions::default(),
        connections_max: 1_000,
        tls: None,
        access: AccessRules::new([], []),
        collectors: Collectors::default(),
        pages: None,
        json: true,
        election_timeout: Duration::from_millis(400),
    }
}

impl Server {
    fn start() -> Server {
        Server::with(options())
    }

    fn with(options: ServeOptions) -> Server {
        let fake = Fake::default();
        let calls = Options {
            slow_request: Duration::from_millis(300),
            extensive_metrics: false,
            audit: None,
            tracer: None,
        };
        let serving = Serving::new(Front::new(fake.clone(), calls), options);
        let mut server = Server {
            fake,
            serving,
            address: String::new(),
        };
        server.address = server.listen(Role::Client);
        server
    }

    /// Opens another listener.
    fn listen(&self, role: Role) -> String {
        let url = Url::parse("http://127.0.0.1:0").expect("a URL");
        let options = SocketOptions { reuse_port: false };
        let listener = Listener::bind(&url, options).expect("a free port");
        let address = listener.address.clone();
        self.serving.listen(listener, role);
        address
    }

    async fn client(&self) -> client::Client {
        client::Client::connect(&self.address).await
    }
}
