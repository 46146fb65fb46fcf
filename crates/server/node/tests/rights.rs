//! Tests that a user sees and changes only the keys that its roles name, through any service.

use bytes::Bytes;
use proptest::prelude::*;
use proptest::test_runner::TestRunner;
use std::collections::VecDeque;
use std::fmt::Debug;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tenet_api::{
    AuthEnable, AuthRoleAdd, AuthRoleDelete, AuthRoleGrantPermission, AuthUserAdd,
    AuthUserGrantRole, Backend, BrowseChanges, BrowseChildren, BrowseHistory, BrowseOutline,
    BrowseRead, BrowseSearch, Call, Caller, Credentials, ElectionCampaign, ElectionLeader,
    ElectionObserve, Front, InsightSlow, KvDeleteRange, KvPut, KvRange, KvTxn, LeaseGrant,
    LeaseLeases, LeaseRevoke, LeaseTimeToLive, LockLock, LongResponse, Messages, Method, Opened,
    Options, Origin, OverviewCaller, OverviewMoveLeader, ServerStream, Unary, WatchStream,
};
use tenet_node::{AuthOptions, Authenticator, Node};
use tenet_proto::authpb::permission::Type;
use tenet_proto::authpb::{Permission, UserAddOptions};
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tenet_proto::prost::Message;
use tenet_proto::{ApiError, tenetpb, v3electionpb, v3lockpb};
use tokio::time::timeout;

/// The keys, whose names and values cannot appear in a response by chance.
const KEYS: [&str; 5] = ["key-a", "key-b", "key-c", "key-d", "key-e"];
const ENDS: [&str; 6] = ["", "\0", "key-b", "key-c", "key-e", "key-f"];
/// Number of random cases, each with new rights.
const CASES: u32 = 300;
/// A campaign or a lock may wait for an earlier one, and an election may have no leader.
const PATIENCE: Duration = Duration::from_millis(20);
const LEASE: i64 = 7;

/// A request of any service that touches keys.
#[derive(Clone, Copy, Debug)]
enum Asked {
    Range,
    RangeInPieces,
    RangeStream,
    Put,
    PutOnLease,
    Delete,
    Txn,
    Watch,
    RevokeLease,
    LeaseWithKeys,
    Leases,
    Lock,
    Campaign,
    Leader,
    Observe,
    Browse,
}

const ALL: [Asked; 16] = [
    Asked::Range,
    Asked::RangeInPieces,
    Asked::RangeStream,
    Asked::Put,
    Asked::PutOnLease,
    Asked::Delete,
    Asked::Txn,
    Asked::Watch,
    Asked::RevokeLease,
    Asked::LeaseWithKeys,
    Asked::Leases,
    Asked::Lock,
    Asked::Campaign,
    Asked::Leader,
    Asked::Observe,
    Asked::Browse,
];

/// A member with authentication enabled, and the user `ann` with the role `role`.
struct Server {
    front: Front<Node>,
    node: Node,
}

/// Everything that a client has received, in the encoding of the wire or as the text of an error.
#[derive(Default)]
struct Seen(Vec<u8>);

impl Seen {
    fn message<M: Message>(&mut self, message: &M) {
        self.0.extend(message.encode_to_vec());
    }

    fn error(&mut self, error: &impl Debug) {
        self.0.extend(format!("{error:?}").bytes());
    }

    fn has(&self, text: &str) -> bool {
        let mut windows = self.0.windows(text.len());
        windows.any(|window| window == text.as_bytes())
    }
}

impl Server {
    async fn start(dir: &std::path::Path) -> Server {
        let auth = AuthOptions {
            by_certificate: true,
            ..AuthOptions::default()
        };
        let options = tenet_node::Options {
            unsafe_no_fsync: true,
            authenticator: Arc::new(Authenticator::new(&auth).expect("valid options")),
            ..tenet_node::Options::alone(dir.join("data"))
        };
        let node = tenet_node::start(&options).expect("a new member starts");
        node.ready().await;
        let options = Options {
            slow_request: Duration::from_secs(60),
            extensive_metrics: false,
            audit: None,
            tracer: None,
        };
        let server = Server {
            front: Front::new(node.clone(), options),
            node,
        };
        for name in ["root", "ann"] {
            let user = pb::AuthUserAddRequest {
                name: name.to_owned(),
                options: Some(UserAddOptions { no_password: true }),
                ..pb::AuthUserAddRequest::default()
            };
            server.by_server::<AuthUserAdd>(user).await;
        }
        server.grant("root", "root").await;
        server
            .by_server::<AuthEnable>(pb::AuthEnableRequest {})
            .await;
        server
    }

    async fn by_server<M: Unary>(&self, request: M::Request) -> M::Response {
        let call = Call::of_server(M::METHOD, Origin::Client);
        let answer = self.front.run::<M>(&call, request).await;
        answer.unwrap_or_else(|error| panic!("{:?}: {error:?}", M::METHOD))
    }

    async fn grant(&self, user: &str, role: &str) {
        let request = pb::AuthUserGrantRoleRequest {
            user: user.to_owned(),
            role: role.to_owned(),
        };
        self.by_server::<AuthUserGrantRole>(request).await;
    }

    /// Gives `ann` exactly these rights, and all keys their first values.
    async fn reset(&self, permissions: &[(Type, &'static str, &'static str)]) {
        let role = pb::AuthRoleDeleteRequest {
            role: "role".to_owned(),
        };
        let call = Call::of_server(Method::AuthRoleDelete, Origin::Client);
        // There is no role before the first case.
        let _ = self.front.run::<AuthRoleDelete>(&call, role).await;
        let role = pb::AuthRoleAddRequest {
            name: "role".to_owned(),
        };
        self.by_server::<AuthRoleAdd>(role).await;
        for (kind, key, end) in permissions {
            let request = pb::AuthRoleGrantPermissionRequest {
                name: "role".to_owned(),
                perm: Some(Permission {
                    perm_type: (*kind).into(),
                    key: (*key).into(),
                    range_end: (*end).into(),
                }),
            };
            self.by_server::<AuthRoleGrantPermission>(request).await;
        }
        self.grant("ann", "role").await;
        let call = Call::of_server(Method::LeaseRevoke, Origin::Client);
        let revoke = pb::LeaseRevokeRequest { id: LEASE };
        let _ = self.front.run::<LeaseRevoke>(&call, revoke).await;
        let grant = pb::LeaseGrantRequest {
            ttl: 600,
            id: LEASE,
        };
        self.by_server::<LeaseGrant>(grant).await;
        for key in KEYS {
            let put = pb::PutRequest {
                key: key.into(),
                value: value_of(key).into(),
                lease: if key == "key-d" { LEASE } else { 0 },
                ..pb::PutRequest::default()
            };
            self.by_server::<KvPut>(put).await;
        }
    }

    /// The revision at which each key was last changed, or 0.
    async fn revisions(&self) -> [i64; KEYS.len()] {
        let mut revisions = [0; KEYS.len()];
        for (key, revision) in KEYS.iter().zip(&mut revisions) {
            let found = self.by_server::<KvRange>(range(key, "")).await;
            *revision = found.kvs.first().map_or(0, |kv| kv.mod_revision);
        }
        revisions
    }

    fn call_of_ann(method: Method) -> Call {
        Call {
            caller: Arc::new(Caller::new("test".into(), Some("ann".into()), false)),
            credentials: Credentials::Connection,
            ..Call::of_server(method, Origin::Client)
        }
    }

    async fn run<M: Unary>(&self, request: M::Request, seen: &mut Seen) {
        let call = Server::call_of_ann(M::METHOD);
        match timeout(PATIENCE, self.front.run::<M>(&call, request)).await {
            Ok(Ok(response)) => seen.message(&response),
            Ok(Err(error)) => seen.error(&error),
            Err(_) => {}
        }
    }

    async fn open<M: ServerStream>(&self, request: M::Request, seen: &mut Seen) {
        let call = Server::call_of_ann(M::METHOD);
        match self.front.open::<M>(&call, request).await {
            Ok(mut responses) => {
                while let Ok(Some(response)) = timeout(PATIENCE, responses.next()).await {
                    match response {
                        Ok(response) => seen.message(&response),
                        Err(error) => seen.error(&error),
                    }
                }
            }
            Err(error) => seen.error(&error),
        }
    }

    /// Makes a request as `ann`, and returns everything that she receives.
    async fn ask(&self, asked: Asked, key: &str, end: &str) -> Seen {
        let mut seen = Seen::default();
        let out = &mut seen;
        let name = Bytes::copy_from_slice(key.as_bytes());
        match asked {
            Asked::Range => self.run::<KvRange>(range(key, end), out).await,
            Asked::RangeInPieces => self.range_in_pieces(range(key, end), out).await,
            Asked::RangeStream => self.range_stream(range(key, end), out).await,
            Asked::Put => self.run::<KvPut>(put(key, 0), out).await,
            Asked::PutOnLease => self.run::<KvPut>(put(key, LEASE), out).await,
            Asked::Delete => self.run::<KvDeleteRange>(delete(key, end), out).await,
            Asked::Txn => self.run::<KvTxn>(txn(key, end), out).await,
            Asked::Watch => self.watch(key, end, out).await,
            Asked::Browse => self.browse(key, end, out).await,
            Asked::RevokeLease => {
                let revoke = pb::LeaseRevokeRequest { id: LEASE };
                self.run::<LeaseRevoke>(revoke, out).await;
            }
            Asked::LeaseWithKeys => {
                let request = pb::LeaseTimeToLiveRequest {
                    id: LEASE,
                    keys: true,
                };
                self.run::<LeaseTimeToLive>(request, out).await;
            }
            Asked::Leases => {
                let request = pb::LeaseLeasesRequest {};
                self.run::<LeaseLeases>(request, out).await;
            }
            Asked::Lock => {
                let request = v3lockpb::LockRequest { name, lease: LEASE };
                self.run::<LockLock>(request, out).await;
            }
            Asked::Campaign => {
                let request = v3electionpb::CampaignRequest {
                    name,
                    lease: LEASE,
                    value: "leads".into(),
                };
                self.run::<ElectionCampaign>(request, out).await;
            }
            Asked::Leader => {
                let request = v3electionpb::LeaderRequest { name };
                self.run::<ElectionLeader>(request, out).await;
            }
            Asked::Observe => {
                let request = v3electionpb::LeaderRequest { name };
                self.open::<ElectionObserve>(request, out).await;
            }
        }
        seen
    }

    /// Calls each method of the Browse service that returns keys.
    async fn browse(&self, key: &str, end: &str, seen: &mut Seen) {
        let request = tenetpb::ChildrenRequest {
            span: Some(span(key, end)),
            ..Default::default()
        };
        self.run::<BrowseChildren>(request, seen).await;
        let request = tenetpb::OutlineRequest {
            span: Some(span(key, end)),
            ..Default::default()
        };
        self.run::<BrowseOutline>(request, seen).await;
        let request = tenetpb::ChangesRequest {
            span: Some(span(key, end)),
            ..Default::default()
        };
        self.run::<BrowseChanges>(request, seen).await;
        let request = tenetpb::ReadRequest {
            span: Some(span(key, end)),
            keys: KEYS.map(Bytes::from).into(),
        };
        self.run::<BrowseRead>(request, seen).await;
        let request = tenetpb::SearchRequest {
            span: Some(span(key, end)),
            ..Default::default()
        };
        self.open::<BrowseSearch>(request, seen).await;
    }

    async fn by_ann<M: Unary>(
        &self,
        request: M::Request,
    ) -> Result<M::Response, tenet_api::Status> {
        self.front
            .run::<M>(&Server::call_of_ann(M::METHOD), request)
            .await
    }

    async fn range_in_pieces(&self, request: pb::RangeRequest, seen: &mut Seen) {
        let call = Server::call_of_ann(Method::KvRange);
        match self.front.range(&call, request).await {
            Ok(Opened::Whole(response)) => seen.message(&response),
            Ok(Opened::Long(range)) => read_all(*range, seen).await,
            Err(error) => seen.error(&error),
        }
    }

    async fn range_stream(&self, request: pb::RangeRequest, seen: &mut Seen) {
        let call = Server::call_of_ann(Method::KvRangeStream);
        match self.front.backend().range_stream(&call, request).await {
            Ok(mut chunks) => {
                while let Some(chunk) = chunks.next().await {
                    match chunk {
                        Ok(range) => read_all(range, seen).await,
                        Err(error) => seen.error(&error),
                    }
                }
            }
            Err(error) => seen.error(&error),
        }
    }

    /// Watches the whole history of a range.
    async fn watch(&self, key: &str, end: &str, seen: &mut Seen) {
        let call = Server::call_of_ann(Method::WatchWatch);
        let mut watches = self.front.backend().watch(&call);
        let create = pb::WatchCreateRequest {
            key: key.to_owned().into(),
            range_end: end.to_owned().into(),
            start_revision: 1,
            prev_kv: true,
            ..pb::WatchCreateRequest::default()
        };
        watches.request(pb::WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create)),
        });
        let mut out = VecDeque::new();
        let pulled = poll_fn(|cx| {
            loop {
                match watches.pull(cx.waker(), usize::MAX, &mut out) {
                    Ok(true) => {}
                    // It reads from the disk.
                    Ok(false) if !watches.takes_requests() => return Poll::Pending,
                    ended => return Poll::Ready(ended),
                }
            }
        });
        if let Err(error) = pulled.await {
            return seen.error(&error);
        }
        seen.0.extend(out.into_iter().flat_map(Bytes::from));
    }
}

async fn read_all(mut range: LongResponse, seen: &mut Seen) {
    seen.message(&range.frame);
    loop {
        match range.pieces.next(1 << 16).await {
            Ok(bytes) if bytes.is_empty() => return,
            Ok(bytes) => seen.0.extend(bytes),
            Err(error) => return seen.error(&error),
        }
    }
}

fn value_of(key: &str) -> String {
    format!("value-of-{key}")
}

fn range(key: &str, end: &str) -> pb::RangeRequest {
    pb::RangeRequest {
        key: key.to_owned().into(),
        range_end: end.to_owned().into(),
        ..pb::RangeRequest::default()
    }
}

fn put(key: &str, lease: i64) -> pb::PutRequest {
    pb::PutRequest {
        key: key.to_owned().into(),
        lease,
        prev_kv: true,
        ..pb::PutRequest::default()
    }
}

fn delete(key: &str, end: &str) -> pb::DeleteRangeRequest {
    pb::DeleteRangeRequest {
        key: key.to_owned().into(),
        range_end: end.to_owned().into(),
        prev_kv: true,
    }
}

/// A transaction that compares a range and reads it, then writes its first key.
fn txn(key: &str, end: &str) -> pb::TxnRequest {
    let op = |request| pb::RequestOp {
        request: Some(request),
    };
    pb::TxnRequest {
        compare: vec![pb::Compare {
            key: key.to_owned().into(),
            range_end: end.to_owned().into(),
            ..pb::Compare::default()
        }],
        success: vec![op(Request::RequestRange(range(key, end)))],
        failure: vec![
            op(Request::RequestRange(range(key, end))),
            op(Request::RequestPut(put(key, 0))),
        ],
    }
}

fn span(key: &str, end: &str) -> tenetpb::Span {
    let pb::RangeRequest { key, range_end, .. } = range(key, end);
    tenetpb::Span {
        key,
        range_end,
        ..Default::default()
    }
}

/// Whether a range with this key and end has `key`.
fn has(start: &str, end: &str, key: &str) -> bool {
    match end {
        "" => start == key,
        "\0" => start <= key,
        end => start <= key && key < end,
    }
}

#[test]
fn no_service_shows_or_changes_a_key_outside_the_rights_of_a_user() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let server = runtime.block_on(Server::start(dir.path()));
    let (key, end) = (
        || prop::sample::select(&KEYS[..]),
        || prop::sample::select(&ENDS[..]),
    );
    let kind = prop::sample::select(&[Type::Read, Type::Write, Type::Readwrite][..]);
    let permission = (kind, key(), end()).prop_filter("an empty range", |(_, key, end)| {
        KEYS.iter().any(|other| has(key, end, other))
    });
    let request = (prop::sample::select(&ALL[..]), key(), end());
    let cases = (
        prop::collection::vec(permission, 0..4),
        prop::collection::vec(request, 10..30),
    );
    let mut runner = TestRunner::new(ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::with_cases(CASES)
    });
    let checked = runner.run(&cases, |(permissions, requests)| {
        let may = |kind: Type, key: &str| {
            let mut held = permissions.iter();
            held.any(|(given, start, end)| {
                (*given == kind || *given == Type::Readwrite) && has(start, end, key)
            })
        };
        runtime.block_on(async {
            server.reset(&permissions).await;
            for (asked, key, end) in requests {
                let before = server.revisions().await;
                let seen = server.ask(asked, key, end).await;
                let after = server.revisions().await;
                for (n, other) in KEYS.iter().enumerate() {
                    let request = format!("{asked:?} of {key:?} to {end:?}");
                    let shown = seen.has(other) || seen.has(&value_of(other));
                    prop_assert!(!shown || may(Type::Read, other), "{request} shows {other}");
                    let changed = before[n] != after[n];
                    prop_assert!(
                        !changed || may(Type::Write, other),
                        "{request} changes {other}"
                    );
                }
            }
            Ok(())
        })
    });
    runtime.block_on(server.node.stop());
    if let Err(error) = checked {
        panic!("{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_learns_its_rights_and_browses_only_while_it_has_them() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(dir.path()).await;
    server.reset(&[(Type::Read, "key-a", "key-c")]).await;
    let denied = Some(ApiError::PermissionDenied.into());

    let ann = server
        .by_ann::<OverviewCaller>(tenetpb::CallerRequest {})
        .await
        .expect("open to all");
    assert_eq!(
        (&*ann.user, ann.is_root, ann.permissions.len()),
        ("ann", false, 1)
    );
    assert_eq!(
        server
            .by_ann::<InsightSlow>(tenetpb::SlowRequest {})
            .await
            .err(),
        denied
    );
    let moved = server.by_ann::<OverviewMoveLeader>(pb::MoveLeaderRequest::default());
    assert_eq!(moved.await.err(), denied);

    let history = |key| {
        server.by_ann::<BrowseHistory>(tenetpb::HistoryRequest {
            span: Some(span(key, "")),
            limit: 0,
        })
    };
    assert_eq!(history("key-b").await.expect("her key").versions.len(), 1);
    assert_eq!(history("key-c").await.err(), denied);

    let call = Server::call_of_ann(Method::BrowseSearch);
    let request = tenetpb::SearchRequest {
        span: Some(span("key-a", "key-c")),
        ..Default::default()
    };
    let mut search = server
        .front
        .open::<BrowseSearch>(&call, request)
        .await
        .expect("her keys");
    server.reset(&[]).await;
    assert_eq!(search.next().await.and_then(Result::err), denied);
    server.node.stop().await;
}
