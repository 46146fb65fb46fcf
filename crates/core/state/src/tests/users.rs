//! Users and their rights: etcd's rules, and that nobody sees or changes a key outside its rights.

use super::config;
use crate::{Applied, Fatal, Response, State};
use proptest::prelude::*;
use std::assert_matches;
use std::collections::BTreeMap;
use tenet_base::Term;
use tenet_proto::ApiError;
use tenet_proto::authpb::permission::Type;
use tenet_proto::authpb::{Permission, UserAddOptions};
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::response_op::Response as OpResponse;
use tenet_proto::mvccpb::KeyValue;

/// The entry with one field.
macro_rules! entry {
    ($field:ident: $request:expr) => {
        InternalRaftRequest {
            $field: Some($request.into()),
            ..InternalRaftRequest::default()
        }
    };
}

struct Cluster(State);

type Result = std::result::Result<Response, ApiError>;

impl Cluster {
    /// A cluster with the user root and authentication enabled.
    fn new() -> Self {
        let mut cluster = Cluster(State::new(config()));
        cluster.add_user("root", "root").unwrap();
        cluster
            .by("", entry!(auth_enable: pb::AuthEnableRequest {}))
            .unwrap();
        cluster
    }

    fn try_apply(
        &mut self,
        user: &str,
        auth_revision: u64,
        mut request: InternalRaftRequest,
    ) -> std::result::Result<Applied, Fatal> {
        request.header = Some(pb::RequestHeader {
            id: 1,
            username: user.into(),
            auth_revision,
        });
        let index = self.0.applied().0.next();
        self.0.apply(index, Term(1), &request)
    }

    fn by(&mut self, user: &str, request: InternalRaftRequest) -> Result {
        let revision = self.0.auth().revision();
        self.try_apply(user, revision, request).unwrap().result
    }

    fn root(&mut self, request: InternalRaftRequest) -> Result {
        self.by("root", request)
    }

    /// Adds a user with a role that has permissions of its own. The role root needs none.
    fn add_user(&mut self, name: &str, role: &str) -> Result {
        let user = pb::AuthUserAddRequest {
            name: name.to_owned(),
            hashed_password: "aGFzaA==".to_owned(),
            ..pb::AuthUserAddRequest::default()
        };
        self.root(entry!(auth_user_add: user))?;
        if role != "root" {
            let name = role.to_owned();
            let _ = self.root(entry!(auth_role_add: pb::AuthRoleAddRequest { name }));
        }
        let (user, role) = (name.to_owned(), role.to_owned());
        self.root(entry!(auth_user_grant_role: pb::AuthUserGrantRoleRequest { user, role }))
    }

    fn permit(&mut self, role: &str, kind: Type, key: &str, range_end: &str) -> Result {
        let perm = Permission {
            perm_type: kind.into(),
            key: key.to_owned().into(),
            range_end: range_end.to_owned().into(),
        };
        let request = pb::AuthRoleGrantPermissionRequest {
            name: role.to_owned(),
            perm: Some(perm),
        };
        self.root(entry!(auth_role_grant_permission: request))
    }
}

fn put(key: &str) -> pb::PutRequest {
    pb::PutRequest {
        key: key.to_owned().into(),
        value: "v".into(),
        ..pb::PutRequest::default()
    }
}

fn enable() -> InternalRaftRequest {
    entry!(auth_enable: pb::AuthEnableRequest {})
}

#[test]
fn authentication_needs_a_root_user_and_counts_revisions_as_in_etcd() {
    let mut cluster = Cluster(State::new(config()));
    let revision = |cluster: &Cluster| cluster.0.auth().revision();
    assert_eq!(revision(&cluster), 1);
    assert_eq!(cluster.by("", enable()), Err(ApiError::RootUserNotExist));
    let root = pb::AuthUserAddRequest {
        name: "root".into(),
        options: Some(UserAddOptions { no_password: true }),
        ..pb::AuthUserAddRequest::default()
    };
    cluster.by("", entry!(auth_user_add: root)).unwrap();
    assert_eq!(cluster.by("", enable()), Err(ApiError::RootRoleNotExist));
    let (user, role) = ("root".to_owned(), "root".to_owned());
    let grant = pb::AuthUserGrantRoleRequest { user, role };
    cluster
        .by("", entry!(auth_user_grant_role: grant.clone()))
        .unwrap();
    assert_eq!(revision(&cluster), 3);
    cluster.by("", enable()).unwrap();
    assert_eq!(revision(&cluster), 3, "enabling does not count");
    cluster.by("root", enable()).unwrap();
    cluster
        .by("root", entry!(auth_user_grant_role: grant))
        .unwrap();
    assert_eq!(revision(&cluster), 3, "nothing has changed");
    let disable = || entry!(auth_disable: pb::AuthDisableRequest {});
    cluster.by("root", disable()).unwrap();
    cluster.by("", disable()).unwrap();
    assert_eq!(revision(&cluster), 4, "disabling counts once");
}

#[test]
fn a_password_in_plain_text_stops_the_member() {
    let mut cluster = Cluster(State::new(config()));
    let add = |hashed: &str, password: &str| {
        let request = pb::AuthUserAddRequest {
            name: "ann".into(),
            password: password.into(),
            hashed_password: hashed.into(),
            ..pb::AuthUserAddRequest::default()
        };
        entry!(auth_user_add: request)
    };
    let malformed = cluster.by("", add("not base64", ""));
    assert_eq!(malformed, Err(ApiError::NoPasswordUser));
    let plain = cluster.try_apply("", 0, add("", "plain"));
    assert_matches!(plain, Err(Fatal::UnhashedPassword { .. }));
}

#[test]
fn the_user_of_an_entry_decides() {
    let mut cluster = Cluster::new();
    cluster.add_user("ann", "readers").unwrap();
    cluster.permit("readers", Type::Read, "a", "c").unwrap();
    cluster.permit("readers", Type::Write, "b", "").unwrap();
    let now = cluster.0.auth().revision();
    let mut ask = |user: &str, revision: u64, request| {
        let applied = cluster.try_apply(user, revision, request).unwrap();
        applied.result.map(drop)
    };
    let write = |key| entry!(put: put(key));
    assert_eq!(ask("root", now, write("z")), Ok(()));
    assert_eq!(ask("ann", now, write("b")), Ok(()));
    assert_eq!(ask("ann", now, write("a")), Err(ApiError::PermissionDenied));
    assert_eq!(
        ask("ann", now - 1, write("b")),
        Err(ApiError::AuthOldRevision)
    );
    assert_eq!(ask("", 0, write("b")), Err(ApiError::UserEmpty));
    assert_eq!(ask("bob", now, write("b")), Err(ApiError::PermissionDenied));
    // The previous value needs the right to read, too.
    let mut previous = put("b");
    previous.prev_kv = true;
    assert_eq!(ask("ann", now, entry!(put: previous.clone())), Ok(()));
    let users = |user: &str, expected| {
        let list = entry!(auth_user_list: pb::AuthUserListRequest {});
        assert_eq!(
            cluster.by(user, list).map(drop),
            expected,
            "the list for {user:?}"
        );
    };
    let mut users = users;
    users("root", Ok(()));
    users("ann", Err(ApiError::PermissionDenied));
    users("bob", Err(ApiError::UserNotFound));
    users("", Err(ApiError::UserEmpty));
}

#[test]
fn users_see_themselves_and_their_roles() {
    let mut cluster = Cluster::new();
    cluster.add_user("ann", "readers").unwrap();
    cluster.add_user("bob", "others").unwrap();
    let user = |name: &str| entry!(auth_user_get: pb::AuthUserGetRequest { name: name.to_owned() });
    let role = |role: &str| entry!(auth_role_get: pb::AuthRoleGetRequest { role: role.to_owned() });
    const DENIED: std::result::Result<(), ApiError> = Err(ApiError::PermissionDenied);
    for (request, expected) in [
        (user("ann"), Ok(())),
        (user("bob"), DENIED),
        (role("readers"), Ok(())),
        (role("others"), DENIED),
        (role("root"), DENIED),
    ] {
        assert_eq!(
            cluster.by("ann", request.clone()).map(drop),
            expected,
            "{request:?}"
        );
        let by_root = cluster.root(request);
        assert_ne!(by_root.map(drop), DENIED);
    }
}

#[test]
fn root_stays_root_while_authentication_is_enabled() {
    let mut cluster = Cluster::new();
    let (name, role) = (|| "root".to_owned(), || "root".to_owned());
    let attempts = [
        entry!(auth_user_delete: pb::AuthUserDeleteRequest { name: name() }),
        entry!(auth_role_delete: pb::AuthRoleDeleteRequest { role: role() }),
        entry!(auth_user_revoke_role: pb::AuthUserRevokeRoleRequest { name: name(), role: role() }),
    ];
    for attempt in attempts {
        assert_eq!(cluster.root(attempt), Err(ApiError::InvalidAuthMgmt));
    }
}

#[test]
fn tokens_name_the_entry_before_theirs() {
    let mut cluster = Cluster::new();
    let authenticate = |name: &str| {
        let request = pb::InternalAuthenticateRequest {
            name: name.to_owned(),
            simple_token: "abc".to_owned(),
            ..pb::InternalAuthenticateRequest::default()
        };
        entry!(authenticate: request)
    };
    let before = cluster.0.applied().0.get();
    let Ok(Response::Authenticate(issued)) = cluster.by("", authenticate("root")) else {
        panic!("root has a password");
    };
    assert_eq!(issued.token, format!("abc.{before}"));
    let unknown = cluster.by("", authenticate("nobody"));
    assert_eq!(unknown, Err(ApiError::AuthFailed));
}

#[test]
fn a_lease_binds_its_user_to_all_its_keys() {
    let mut cluster = Cluster::new();
    cluster.add_user("ann", "a").unwrap();
    cluster.permit("a", Type::Readwrite, "a", "").unwrap();
    let grant = pb::LeaseGrantRequest { ttl: 60, id: 7 };
    cluster.by("ann", entry!(lease_grant: grant)).unwrap();
    let leased = |key| pb::PutRequest {
        lease: 7,
        ..put(key)
    };
    let revoke = || entry!(lease_revoke: pb::LeaseRevokeRequest { id: 7 });
    cluster.by("ann", entry!(put: leased("a"))).unwrap();
    cluster.root(entry!(put: leased("z"))).unwrap();
    // The lease has a key now that she may not write.
    const DENIED: Result = Err(ApiError::PermissionDenied);
    assert_eq!(cluster.by("ann", entry!(put: leased("a"))), DENIED);
    assert_eq!(cluster.by("ann", revoke()), DENIED);
    // The member itself revokes an expired lease as root, whatever the auth revision.
    let expired = cluster.try_apply("root", 0, revoke()).unwrap();
    assert!(expired.result.is_ok());
}

#[test]
fn a_question_about_leases_needs_the_rights_for_the_keys_that_they_have_now() {
    let mut cluster = Cluster::new();
    cluster.add_user("ann", "a").unwrap();
    cluster.permit("a", Type::Read, "a", "c").unwrap();
    for id in [7, 8] {
        let grant = pb::LeaseGrantRequest { ttl: 60, id };
        cluster.root(entry!(lease_grant: grant)).unwrap();
    }
    // Whether she may then ask about the first lease, the second, and all.
    for (key, lease, expected) in [
        ("a", 7, [true, true, true]),
        ("z", 8, [true, false, false]),
        ("b", 8, [true, false, false]),
        ("z", 7, [false, true, false]),
        ("z", 0, [true, true, true]),
    ] {
        cluster
            .root(entry!(put: pb::PutRequest { lease, ..put(key) }))
            .unwrap();
        let who = crate::Requester {
            user: "ann",
            auth_revision: cluster.0.auth().revision(),
        };
        let [first, second] = [7, 8].map(|id| [tenet_base::LeaseId(id)]);
        let may = |ids| {
            cluster
                .0
                .check_lease_rights(ids, who, crate::Access::Read)
                .is_ok()
        };
        assert_eq!([Some(&first[..]), Some(&second), None].map(may), expected);
    }
}

const KEYS: [&str; 5] = ["a", "b", "ba", "c", "d"];
const ENDS: [&str; 6] = ["", "\0", "b", "c", "d", "e"];

fn key() -> impl Strategy<Value = &'static str> {
    prop::sample::select(KEYS.to_vec())
}

fn end() -> impl Strategy<Value = &'static str> {
    prop::sample::select(ENDS.to_vec())
}

/// Whether a range with this key and end has `key`.
fn has(start: &str, end: &str, key: &str) -> bool {
    match end {
        "" => start == key,
        "\0" => start <= key,
        end => start <= key && key < end,
    }
}

fn any_request() -> impl Strategy<Value = Request> {
    let range = (key(), end()).prop_map(|(key, end)| {
        Request::RequestRange(pb::RangeRequest {
            key: key.into(),
            range_end: end.into(),
            ..pb::RangeRequest::default()
        })
    });
    let put = (key(), any::<bool>(), prop::sample::select(vec![0, 7])).prop_map(
        |(key, prev_kv, lease)| {
            Request::RequestPut(pb::PutRequest {
                prev_kv,
                lease,
                ..put(key)
            })
        },
    );
    let delete = (key(), end(), any::<bool>()).prop_map(|(key, end, prev_kv)| {
        Request::RequestDeleteRange(pb::DeleteRangeRequest {
            key: key.into(),
            range_end: end.into(),
            prev_kv,
        })
    });
    prop_oneof![range, put, delete].prop_recursive(2, 6, 2, |inner| {
        let ops = |inner| {
            let op = |request| pb::RequestOp {
                request: Some(request),
            };
            prop::collection::vec(BoxedStrategy::prop_map(inner, op), 0..2)
        };
        let compare = (key(), end()).prop_map(|(key, end)| pb::Compare {
            key: key.into(),
            range_end: end.into(),
            ..pb::Compare::default()
        });
        let compares = prop::collection::vec(compare, 0..2);
        let (success, failure) = (ops(inner.clone().boxed()), ops(inner.boxed()));
        (compares, success, failure).prop_map(|(compare, success, failure)| {
            Request::RequestTxn(pb::TxnRequest {
                compare,
                success,
                failure,
            })
        })
    })
}

fn entry_of(request: Request) -> InternalRaftRequest {
    match request {
        Request::RequestRange(range) => entry!(range: range),
        Request::RequestPut(put) => entry!(put: put),
        Request::RequestDeleteRange(delete) => entry!(delete_range: delete),
        Request::RequestTxn(txn) => entry!(txn: txn),
    }
}

/// The key-values in a response.
fn shown(response: &OpResponse) -> Vec<&KeyValue> {
    match response {
        OpResponse::ResponseRange(range) => range.kvs.iter().collect(),
        OpResponse::ResponsePut(put) => put.prev_kv.iter().collect(),
        OpResponse::ResponseDeleteRange(delete) => delete.prev_kvs.iter().collect(),
        OpResponse::ResponseTxn(txn) => {
            let responses = txn.responses.iter().filter_map(|op| op.response.as_ref());
            responses.flat_map(shown).collect()
        }
    }
}

fn op_response(response: Response) -> OpResponse {
    match response {
        Response::Range(range) => OpResponse::ResponseRange(range),
        Response::Put(put) => OpResponse::ResponsePut(put),
        Response::DeleteRange(delete) => OpResponse::ResponseDeleteRange(delete),
        Response::Txn(txn) => OpResponse::ResponseTxn(txn),
        other => panic!("{other:?}"),
    }
}

impl Cluster {
    /// The permissions of a role, as an administrator sees them. A grant may replace an earlier one.
    fn permissions(&mut self, role: &str) -> Vec<Permission> {
        let role = role.to_owned();
        let Ok(Response::AuthRoleGet(role)) =
            self.root(entry!(auth_role_get: pb::AuthRoleGetRequest { role }))
        else {
            panic!("root sees all roles");
        };
        role.perm
    }

    /// The revision of each key.
    fn contents(&mut self) -> BTreeMap<String, i64> {
        let everything = pb::RangeRequest {
            key: "\0".into(),
            range_end: "\0".into(),
            ..pb::RangeRequest::default()
        };
        let Ok(Response::Range(all)) = self.root(entry!(range: everything)) else {
            panic!("root may read everything");
        };
        let entry = |kv: KeyValue| (String::from_utf8(kv.key.into()).unwrap(), kv.mod_revision);
        all.kvs.into_iter().map(entry).collect()
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]

    /// Whatever a user asks, it sees only keys that it may read and changes only those that it may
    /// write, and a request that is allowed key by key is not rejected.
    #[test]
    fn nobody_sees_or_changes_a_key_outside_its_rights(
        permissions in prop::collection::vec((0..3_i32, key(), end()), 0..5),
        requests in prop::collection::vec(any_request(), 1..6),
    ) {
        let mut cluster = Cluster::new();
        cluster.add_user("ann", "role").unwrap();
        for (kind, key, end) in permissions {
            let _ = cluster.permit("role", Type::try_from(kind).unwrap(), key, end);
        }
        let held = cluster.permissions("role");
        let may = |kind: Type, key: &str| {
            held.iter().any(|permission| {
                let [start, end] = [&permission.key, &permission.range_end];
                let [start, end] = [start, end].map(|at| std::str::from_utf8(at).unwrap());
                (permission.perm_type() == kind || permission.perm_type() == Type::Readwrite)
                    && has(start, end, key)
            })
        };
        let grant = pb::LeaseGrantRequest { ttl: 60, id: 7 };
        cluster.root(entry!(lease_grant: grant)).unwrap();
        for key in KEYS {
            cluster.root(entry!(put: put(key))).unwrap();
        }
        for request in requests {
            let before = cluster.contents();
            let answer = cluster.by("ann", entry_of(request.clone()));
            let after = cluster.contents();
            for key in KEYS {
                let changed = before.get(key) != after.get(key);
                prop_assert!(!changed || may(Type::Write, key), "{key} by {request:?}");
            }
            match answer {
                Ok(response) => {
                    for kv in shown(&op_response(response)) {
                        let key = std::str::from_utf8(&kv.key).unwrap();
                        prop_assert!(may(Type::Read, key), "{key} shown to {request:?}");
                    }
                }
                Err(ApiError::PermissionDenied) => {
                    if let Request::RequestPut(put) = &request {
                        let key = std::str::from_utf8(&put.key).unwrap();
                        let plain = !put.prev_kv && put.lease == 0;
                        prop_assert!(!(plain && may(Type::Write, key)), "{key} was refused");
                    }
                }
                Err(_) => {}
            }
        }
    }
}
