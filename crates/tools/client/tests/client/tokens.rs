//! Tests of authentication: when tokens are fetched, renewed and sent, and what is repeated then.

use tenet_client::proto::{
    AuthenticateRequest, AuthenticateResponse, LeaseKeepAliveRequest, PutResponse, RangeResponse,
    WatchRequest, WatchResponse,
};
use tenet_client::{Client, Config, ConfigError, Credentials, Error, KeyRange, WatchOptions};
use tenet_proto::prost::Message;
use tenet_proto::{ApiError, Code};

use crate::calls::{get, ok, put};
use crate::scripted::{Act, Server, Stream, StreamServer, soon};

const AUTHENTICATE: &str = "/etcdserverpb.Auth/Authenticate";
const PUT: &str = "/etcdserverpb.KV/Put";

const NO_USER: Act = Act::Fail(Code::InvalidArgument, "etcdserver: user name is empty");
const INVALID: Act = Act::Fail(Code::Unauthenticated, "etcdserver: invalid auth token");
const OLD: Act = Act::Fail(
    Code::InvalidArgument,
    "etcdserver: revision of auth store is old",
);

fn token(token: &str) -> AuthenticateResponse {
    AuthenticateResponse {
        token: token.to_owned(),
        ..AuthenticateResponse::default()
    }
}

fn client(address: std::net::SocketAddr, credentials: Credentials) -> Client {
    let mut config = Config::new([address.to_string()]);
    config.credentials = Some(credentials);
    Client::new(config).unwrap()
}

fn password() -> Credentials {
    Credentials::Password {
        user: "u".into(),
        password: "secret".into(),
    }
}

/// The methods that were called, with their tokens.
fn calls(server: &Server) -> Vec<(String, String)> {
    let calls = server.came().into_iter().map(|came| {
        let token = came
            .headers
            .get("token")
            .map(|token| token.to_str().unwrap());
        (came.path, token.unwrap_or("").to_owned())
    });
    calls.collect()
}

fn call(path: &str, token: &str) -> (String, String) {
    (path.to_owned(), token.to_owned())
}

#[tokio::test]
async fn a_token_is_fetched_when_the_server_needs_a_user() {
    let server = Server::start([NO_USER, ok(&token("abc.1")), ok(&PutResponse::default())]).await;
    let client = client(server.address, password());
    assert!(client.put(put()).await.is_ok());
    assert_eq!(
        calls(&server),
        [call(PUT, ""), call(AUTHENTICATE, ""), call(PUT, "abc.1")]
    );
    let request = AuthenticateRequest::decode(server.came()[1].body.clone()).unwrap();
    assert_eq!((&request.name[..], &request.password[..]), ("u", "secret"));
}

/// The server checks the token before it does anything, so a write may be repeated, too.
#[tokio::test]
async fn a_write_is_repeated_when_its_token_has_ended() {
    for refusal in [INVALID, OLD] {
        let done = ok(&PutResponse::default());
        let server = Server::start([ok(&token("a.1")), refusal, ok(&token("b.2")), done]).await;
        let client = client(server.address, password());
        client.authenticate().await.unwrap();
        assert!(client.put(put()).await.is_ok());
        let first = [call(AUTHENTICATE, ""), call(PUT, "a.1")];
        let second = [call(AUTHENTICATE, "a.1"), call(PUT, "b.2")];
        assert_eq!(calls(&server), [first, second].concat());
    }
}

#[tokio::test]
async fn a_rejected_password_ends_the_call_that_needs_a_token() {
    let text = "etcdserver: authentication failed, invalid user ID or password";
    let server = Server::start([INVALID, Act::Fail(Code::InvalidArgument, text)]).await;
    let error = client(server.address, password())
        .put(put())
        .await
        .unwrap_err();
    assert_eq!(error, Error::Api(ApiError::AuthFailed));
    assert_eq!(server.came().len(), 2);
}

#[tokio::test]
async fn fetching_a_token_never_waits_for_a_token() {
    let server = Server::start([INVALID]).await;
    let error = client(server.address, password())
        .put(put())
        .await
        .unwrap_err();
    assert_eq!(error, Error::Api(ApiError::InvalidAuthToken));
    assert_eq!(server.came().len(), 2);
}

#[tokio::test]
async fn a_token_from_elsewhere_is_sent_and_never_renewed() {
    for refusal in [NO_USER, INVALID, OLD] {
        let server = Server::start([refusal]).await;
        let client = client(server.address, Credentials::Token("e30.e30.sig".into()));
        assert!(client.put(put()).await.is_err());
        assert_eq!(calls(&server), [call(PUT, "e30.e30.sig")]);
    }
}

#[test]
fn a_token_that_cannot_be_sent_is_an_error() {
    let mut config = Config::new(["127.0.0.1:1"]);
    config.credentials = Some(Credentials::Token("a\nb".into()));
    assert_eq!(Client::new(config).err(), Some(ConfigError::Token));
}

#[tokio::test]
async fn without_credentials_a_refusal_is_final() {
    let server = Server::start([NO_USER]).await;
    let error = server.client().put(put()).await.unwrap_err();
    assert_eq!(error, Error::Api(ApiError::UserEmpty));
    assert_eq!(server.came().len(), 1);
}

/// A user that is known by its certificate has no token, but its calls may come just when the users
/// change.
#[tokio::test]
async fn without_credentials_a_call_of_an_old_revision_is_repeated() {
    let server = Server::start([OLD, ok(&PutResponse::default())]).await;
    assert!(server.client().put(put()).await.is_ok());
    assert_eq!(server.came().len(), 2);
}

#[tokio::test]
async fn a_stream_of_responses_begins_with_a_new_token_and_is_repeated_once() {
    let renewed = || [ok(&token("a.1")), INVALID, ok(&token("b.2"))];
    let done = ok(&RangeResponse::default());
    let server = Server::start(renewed().into_iter().chain([done])).await;
    let range = client(server.address, password()).range_stream(get()).await;
    range.unwrap().collect().await.unwrap();
    let name = "/etcdserverpb.KV/RangeStream";
    assert_eq!(calls(&server)[1], call(name, "a.1"));
    assert_eq!(calls(&server)[3], call(name, "b.2"));

    let server = Server::start(renewed().into_iter().chain([INVALID])).await;
    let snapshot = client(server.address, password()).snapshot().await;
    assert_eq!(
        snapshot.unwrap_err(),
        Error::Api(ApiError::InvalidAuthToken)
    );
    let name = "/etcdserverpb.Maintenance/Snapshot";
    assert_eq!(calls(&server)[3], call(name, "b.2"));
    assert_eq!(server.came().len(), 4);
}

/// Answers the next call, which must fetch a token, and returns the stream that is opened with it.
async fn stream_with(server: &mut StreamServer, text: &str) -> Stream {
    let mut fetch = server.stream().await;
    assert_eq!(fetch.path, AUTHENTICATE);
    fetch.send(&token(text));
    fetch.fail(Code::Ok, "");
    let stream = server.stream().await;
    assert_eq!(stream.headers["token"], text);
    stream
}

#[tokio::test]
async fn renewals_of_leases_go_on_with_a_new_token() {
    let mut server = StreamServer::start().await;
    let client = client(server.address, password());
    let keep_alive = client.keep_alive(1);
    let mut stream = stream_with(&mut server, "a.1").await;
    assert!(stream.next::<LeaseKeepAliveRequest>().await.is_some());
    stream.fail(Code::Unavailable, "etcdserver: server stopped");
    let mut stream = stream_with(&mut server, "b.2").await;
    assert!(stream.next::<LeaseKeepAliveRequest>().await.is_some());
    stream.fail(Code::Unauthenticated, "etcdserver: invalid auth token");
    stream_with(&mut server, "c.3").await;
    assert!(keep_alive.is_alive());
}

#[tokio::test]
async fn a_watch_whose_token_has_ended_is_created_with_a_new_one() {
    let mut server = StreamServer::start().await;
    let client = client(server.address, password());
    let options = WatchOptions::new(KeyRange::key("k"));
    let watching = tokio::spawn(async move { client.watch(options).await });
    let mut stream = stream_with(&mut server, "a.1").await;
    assert!(stream.next::<WatchRequest>().await.is_some());
    let refusal = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
    stream.send(&WatchResponse {
        watch_id: -1,
        created: true,
        canceled: true,
        cancel_reason: refusal.to_owned(),
        ..WatchResponse::default()
    });
    let mut stream = stream_with(&mut server, "b.2").await;
    assert!(stream.next::<WatchRequest>().await.is_some());
    stream.send(&WatchResponse {
        created: true,
        ..WatchResponse::default()
    });
    assert!(soon(watching).await.unwrap().is_ok());
}

#[test]
fn passwords_and_tokens_are_never_shown() {
    for credentials in [password(), Credentials::Token("secret".into())] {
        let mut config = Config::new(["127.0.0.1:1"]);
        config.credentials = Some(credentials);
        let shown = format!("{config:?} {:?}", Client::new(config.clone()));
        assert!(!shown.contains("secret"), "{shown}");
    }
}
