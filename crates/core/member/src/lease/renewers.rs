//! The users that are known to have the rights to renew a lease.
//!
//! A renewal needs the right to write all keys of its lease, and only the applier knows those. A put on the
//! lease needs the same. So the applier notes who has passed that check last, and this user's renewals need
//! not wait for it.
//!
//! Invariant: whoever is permitted here would pass [`State::check_lease_rights`]. Anybody else is not
//! denied, but has to ask the applier.

use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use tenet_base::LeaseId;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::{InternalRaftRequest, PutRequest, TxnRequest};
use tenet_state::{Auth, Requester, Response, State};

/// Who may renew each lease. The applier writes it, any thread reads it.
#[derive(Debug, Default)]
pub struct Renewers(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    /// The rights for which it holds. Disabling authentication changes the revision too.
    auth_revision: u64,
    by_lease: BTreeMap<LeaseId, Renewer>,
}

#[derive(Debug)]
enum Renewer {
    /// The lease has no keys.
    Anybody,
    User(Box<str>),
}

impl Renewer {
    fn is(&self, user: &str) -> bool {
        matches!(self, Renewer::User(name) if **name == *user)
    }
}

impl Renewers {
    /// Whether `who` is known to have the rights for all these leases.
    pub fn permit(&self, leases: &[LeaseId], who: Requester<'_>, auth: &Auth) -> bool {
        let known = self.0.lock();
        let is_permitted = |id| match known.by_lease.get(id) {
            Some(Renewer::Anybody) => true,
            renewer => renewer.is_some_and(|renewer| renewer.is(who.user)),
        };
        known.auth_revision == auth.revision()
            && who.auth_revision == auth.revision()
            && leases.iter().all(is_permitted)
    }

    /// Notes that `user` has the rights for these leases in `state`.
    pub(crate) fn passed(&self, leases: &[LeaseId], user: &str, state: &State) {
        if !state.auth().is_enabled() {
            return;
        }
        let by_lease = &mut self.as_of(state).by_lease;
        for id in leases {
            let is_known = by_lease.get(id).is_some_and(|renewer| renewer.is(user));
            if !is_known && state.lease_ttl_s(*id).is_some() {
                by_lease.insert(*id, Renewer::User(user.into()));
            }
        }
    }

    /// Notes a request that has led to `state`.
    #[inline]
    pub(crate) fn applied(
        &self,
        request: &InternalRaftRequest,
        result: &Result<Response, ApiError>,
        state: &State,
    ) {
        if !state.auth().is_enabled() {
            return;
        }
        let forget = |id| drop(self.0.lock().by_lease.remove(&LeaseId(id)));
        let attach = |put: &PutRequest| match (put.lease, result, &request.header) {
            (0, ..) => {}
            (id, Ok(_), Some(header)) => self.passed(&[LeaseId(id)], &header.username, state),
            // A write that exceeds the quota fails, and is executed.
            (id, ..) => forget(id),
        };
        if let Some(put) = &request.put {
            attach(put);
        } else if let Some(txn) = &request.txn {
            each_put(txn, &attach);
        } else if let Some(revoke) = &request.lease_revoke {
            forget(revoke.id);
        } else if let Ok(Response::LeaseGrant(grant)) = result {
            self.as_of(state)
                .by_lease
                .insert(LeaseId(grant.id), Renewer::Anybody);
        }
    }

    pub(crate) fn clear(&self) {
        self.0.lock().by_lease.clear();
    }

    fn as_of(&self, state: &State) -> MutexGuard<'_, Known> {
        let mut known = self.0.lock();
        if known.auth_revision != state.auth().revision() {
            known.auth_revision = state.auth().revision();
            known.by_lease.clear();
        }
        known
    }
}

/// Visits both branches, as the check of rights does.
fn each_put(txn: &TxnRequest, visit: &impl Fn(&PutRequest)) {
    for op in txn.success.iter().chain(&txn.failure) {
        match &op.request {
            Some(Request::RequestPut(put)) => visit(put),
            Some(Request::RequestTxn(nested)) => each_put(nested, visit),
            _ => {}
        }
    }
}

#[cfg(test)]
#[path = "renewers_tests.rs"]
mod tests;
