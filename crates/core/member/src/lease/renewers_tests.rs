//! Tests the known renewers against the check of the state.

use super::*;
use crate::{LeaseOptions, Lessor, RequestIds};
use tenet_base::world::SplitMix64;
use tenet_base::{MemberId, Rng as _, Term};
use tenet_proto::authpb::permission::Type;
use tenet_proto::etcdserverpb::{RequestHeader, RequestOp};
use tenet_state::{Access, Config};

/// Each is also the name of its role, and of a key.
const USERS: [&str; 3] = ["root", "ann", "bob"];

struct Member {
    state: State,
    renewers: Renewers,
}

impl Member {
    /// Each user may write its own key.
    fn new() -> Member {
        let state = State::new(Config {
            member: MemberId(1),
            min_lease_ttl_s: 2,
            quota_bytes: 1 << 20,
            learners_max: 1,
        });
        let renewers = Renewers::default();
        let mut member = Member { state, renewers };
        for name in USERS {
            member.apply("", |r| {
                r.auth_role_add.get_or_insert_default().name = name.into()
            });
            member.apply("", |r| {
                let add = r.auth_user_add.get_or_insert_default();
                (add.name, add.hashed_password) = (name.into(), "aGFzaA==".into());
            });
            member.apply("", |r| {
                let grant = r.auth_user_grant_role.get_or_insert_default();
                (grant.user, grant.role) = (name.into(), name.into());
            });
            member.set_right(name, name, Type::Write);
        }
        member.enable(true);
        member
    }

    fn apply(&mut self, user: &str, fill: impl FnOnce(&mut InternalRaftRequest)) {
        let mut request = InternalRaftRequest::default();
        fill(&mut request);
        request.header = Some(RequestHeader {
            id: 1,
            username: user.into(),
            auth_revision: self.state.auth().revision(),
        });
        let index = self.state.applied().0.next();
        let result = self.state.apply(index, Term(1), &request).unwrap().result;
        self.renewers.applied(&request, &result, &self.state);
    }

    fn enable(&mut self, is_enabled: bool) {
        self.apply("root", |r| match is_enabled {
            true => r.auth_enable = Some(Default::default()),
            false => r.auth_disable = Some(Default::default()),
        });
    }

    fn set_right(&mut self, role: &str, key: &'static str, kind: Type) {
        self.apply("root", |r| {
            let grant = r.auth_role_grant_permission.get_or_insert_default();
            let right = grant.perm.get_or_insert_default();
            (grant.name, right.key, right.perm_type) = (role.into(), key.into(), kind.into());
        });
    }

    fn grant(&mut self, id: i64) {
        self.apply("root", |r| r.lease_grant.get_or_insert_default().id = id);
    }

    /// Whether the user is known to have the rights, and whether it has them. Its token is so many revisions old.
    fn rights(&self, user: &str, age: u64, leases: &[LeaseId]) -> (bool, bool) {
        let auth_revision = self.state.auth().revision() - age;
        let who = Requester {
            user,
            auth_revision,
        };
        let checked = self
            .state
            .check_lease_rights(Some(leases), who, Access::Write);
        (
            self.renewers.permit(leases, who, self.state.auth()),
            checked.is_ok(),
        )
    }

    fn step(&mut self, rng: &mut SplitMix64) {
        let [user, key] = [(); 2].map(|()| USERS[rng.below(3) as usize]);
        let id = rng.below(3) as i64;
        match rng.below(20) {
            0 => self.enable(false),
            1..=3 => self.enable(true),
            4 => self.set_right(user, key, [Type::Read, Type::Write][rng.below(2) as usize]),
            5..=7 => self.grant(id),
            8 | 9 => self.apply(user, |r| r.lease_revoke.get_or_insert_default().id = id),
            10..=13 => self.apply(user, |r| r.put = Some(put(key, id))),
            14..=16 => {
                let inner = txn(Request::RequestPut(put(key, id)), rng);
                self.apply(user, |r| {
                    r.txn = Some(txn(Request::RequestTxn(inner), rng).into())
                });
            }
            _ if self.rights(user, 0, &[LeaseId(id)]).1 => {
                self.renewers.passed(&[LeaseId(id)], user, &self.state);
            }
            _ => {}
        }
    }
}

fn put(key: &'static str, lease: i64) -> PutRequest {
    PutRequest {
        key: key.into(),
        lease,
        ..PutRequest::default()
    }
}

/// Has the request in any branch, and takes any. Only root may read the key that it compares.
fn txn(request: Request, rng: &mut SplitMix64) -> TxnRequest {
    let (mut txn, request) = (TxnRequest::default(), Some(request));
    [&mut txn.success, &mut txn.failure][rng.below(2) as usize].push(RequestOp { request });
    txn.compare
        .resize_with(rng.below(2) as usize, Default::default);
    txn.compare
        .iter_mut()
        .for_each(|compare| compare.key = "root".into());
    txn
}

#[test]
fn nobody_is_permitted_whom_the_state_would_deny() {
    let (mut rng, mut seen) = (SplitMix64::new(1), BTreeMap::<_, u32>::new());
    for _ in 0..100 {
        let mut member = Member::new();
        for _ in 0..200 {
            member.step(&mut rng);
            for (user, age) in [("ann", 0), ("ann", 1), ("bob", 0), ("nobody", 0)] {
                for leases in [&[LeaseId(1)][..], &[LeaseId(2), LeaseId(1)]] {
                    *seen.entry(member.rights(user, age, leases)).or_default() += 1;
                }
            }
        }
    }
    assert!(!seen.contains_key(&(true, false)), "{seen:?}");
    assert!(
        seen.len() == 3 && seen.values().all(|count| *count > 1_000),
        "{seen:?}"
    );
}

#[test]
fn a_user_is_known_until_another_attaches_a_key_even_beyond_the_quota() {
    let (mut member, lease) = (Member::new(), &[LeaseId(1)]);
    member.grant(1);
    assert_eq!(member.rights("ann", 0, lease), (true, true));
    member.apply("ann", |r| r.put = Some(put("ann", 1)));
    assert_eq!(member.rights("ann", 0, lease), (true, true));
    let value = vec![0; 2 << 20].into();
    member.apply("root", |r| {
        r.put = Some(PutRequest {
            value,
            ..put("bob", 1)
        })
    });
    assert_eq!(member.rights("ann", 0, lease), (false, false));
}

#[test]
fn nothing_is_kept_for_a_lease_that_does_not_exist() {
    let mut member = Member::new();
    member.grant(1);
    member
        .renewers
        .passed(&[LeaseId(1), LeaseId(2)], "ann", &member.state);
    member.apply("ann", |r| r.lease_revoke.get_or_insert_default().id = 1);
    assert!(member.renewers.0.lock().by_lease.is_empty());
}

/// It may have brought keys of other users.
#[test]
fn nobody_is_known_after_a_snapshot() {
    let options = LeaseOptions {
        extension_ms: 0,
        request_ms: 0,
        checkpoints: false,
    };
    let ids = RequestIds::new(MemberId(1), 0).into();
    let lessor = Lessor::<()>::new(MemberId(1), options, Default::default(), ids, []);
    let known = || lessor.renewers().0.lock().by_lease.len();
    let mut member = Member::new();
    member.grant(1);
    lessor
        .renewers()
        .passed(&[LeaseId(1)], "ann", &member.state);
    assert_eq!(known(), 1);
    lessor.replace([(LeaseId(1), 2, 0)]);
    assert_eq!(known(), 0);
}
