//! Checks the rights for whole requests: with previous values, leases and nested transactions.

use super::{Access, Auth, Authorized, Requester, needs_root};
use crate::lease::Leases;
use tenet_base::LeaseId;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::{
    DeleteRangeRequest, InternalRaftRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
};

type Checked = Result<(), ApiError>;

/// The rights of one user, for requests that may have several effects.
#[derive(Clone, Copy, Debug)]
pub struct Checks<'a> {
    pub(crate) auth: &'a Auth,
    pub(crate) who: Requester<'a>,
    /// The leases, if they are known. On the callers' threads they are not: there a request passes
    /// whose lease has keys that the user may not write, and the applier rejects it.
    pub(crate) leases: Option<&'a Leases>,
}

impl Auth {
    /// Checks the rights for a request that is about to be proposed, except those for the keys of
    /// leases.
    ///
    /// # Errors
    /// As [`Auth::check`] and [`Auth::check_root`].
    pub fn check_entry(&self, request: &InternalRaftRequest) -> Checked {
        if !self.is_enabled() {
            return Ok(());
        }
        let who = Requester::of_entry(request);
        if request.put.is_none() && needs_root(request) {
            return self.check_root(who).map(|_| ());
        }
        Checks::before_proposal(self, who).entry(request)
    }
}

impl<'a> Checks<'a> {
    /// The checks on the callers' threads, which know no leases.
    #[must_use]
    pub fn before_proposal(auth: &'a Auth, who: Requester<'a>) -> Self {
        Checks {
            auth,
            who,
            leases: None,
        }
    }

    /// Checks a request about keys or leases. Others pass.
    pub(crate) fn entry(&self, request: &InternalRaftRequest) -> Checked {
        if let Some(r) = &request.put {
            self.put(r)
        } else if let Some(r) = &request.txn {
            self.txn(r).map(|_| ())
        } else if let Some(r) = &request.delete_range {
            self.delete_range(r)
        } else if let Some(r) = &request.range {
            self.range(r)
        } else if let Some(r) = &request.lease_revoke {
            self.lease(LeaseId(r.id))
        } else {
            Ok(())
        }
    }

    fn read(&self, key: &[u8], range_end: &[u8]) -> Checked {
        let checked = self.auth.check(self.who, Access::Read, key, range_end);
        checked.map(|_| ())
    }

    fn write(&self, key: &[u8], range_end: &[u8]) -> Checked {
        let checked = self.auth.check(self.who, Access::Write, key, range_end);
        checked.map(|_| ())
    }

    /// Checks a range.
    fn range(&self, request: &RangeRequest) -> Checked {
        self.read(&request.key, &request.range_end)
    }

    /// Checks a put: the key, all keys of its lease, and the previous value if it is returned.
    fn put(&self, request: &PutRequest) -> Checked {
        self.write(&request.key, &[])?;
        // A user who could attach a key to a lease that it may not revoke could keep others' keys.
        if request.lease != 0 {
            self.lease(LeaseId(request.lease))?;
        }
        if request.prev_kv {
            self.read(&request.key, &[])?;
        }
        Ok(())
    }

    /// Checks a deletion.
    fn delete_range(&self, request: &DeleteRangeRequest) -> Checked {
        self.write(&request.key, &request.range_end)?;
        if request.prev_kv {
            self.read(&request.key, &request.range_end)?;
        }
        Ok(())
    }

    /// Checks the right to revoke a lease, which deletes its keys. A lease that does not exist
    /// passes.
    fn lease(&self, id: LeaseId) -> Checked {
        // Root comes first, so that the keys are not sorted for it.
        if self.auth.check_root(self.who).is_ok() {
            return Ok(());
        }
        let Some(lease) = self.leases.and_then(|leases| leases.get(id)) else {
            return Ok(());
        };
        self.auth.check_keys(self.who, Access::Write, &lease.keys)
    }

    /// Checks a transaction: its compares and the operations of both branches, since the answer
    /// would tell which of them was taken.
    ///
    /// # Errors
    /// As [`Auth::check`].
    pub fn txn(&self, request: &TxnRequest) -> Result<Authorized, ApiError> {
        if self.auth.is_enabled() {
            for compare in &request.compare {
                self.read(&compare.key, &compare.range_end)?;
            }
            let mut ops = request.success.iter().chain(&request.failure);
            ops.try_for_each(|op| self.op(op))?;
        }
        Ok(Authorized(()))
    }

    fn op(&self, op: &RequestOp) -> Checked {
        match &op.request {
            Some(Request::RequestRange(range)) => self.range(range),
            Some(Request::RequestPut(put)) => self.put(put),
            Some(Request::RequestDeleteRange(delete)) => {
                // Here etcd checks the right to read first.
                if delete.prev_kv {
                    self.read(&delete.key, &delete.range_end)?;
                }
                self.write(&delete.key, &delete.range_end)
            }
            Some(Request::RequestTxn(txn)) => self.txn(txn).map(|_| ()),
            None => Ok(()),
        }
    }
}
