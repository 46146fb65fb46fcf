//! The lease part of the node API.
//!
//! Grants and revokes are writes. Renewals and queries go to the lessor of the leader, on the
//! calling task: it answers at once, or registers a waiter that is completed when a retry makes
//! sense.

use crate::forward::OnNewLeader;
use crate::node::{Node, unexpected};
use tenet_base::LeaseId;
use tenet_member::{
    ApplyInput, AuthInfo, Input, LeaseCounts, Outcome, Remaining, Renewal, Witness, Write,
};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse,
    LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseStatus,
    LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
};
use tenet_runtime::{Answered, TaskWaiter};
use tenet_state::{Access, Response};

/// The result of one attempt to renew several leases.
#[derive(Default)]
struct Pass {
    /// Positions of the leases that are not renewed yet.
    left: Vec<usize>,
    /// Wake-ups for a retry. If there are none, leadership has to be confirmed first.
    wakeups: Vec<Answered>,
    /// The leases wait for a proposal that the lessor has ready.
    urgent: bool,
}

impl Node {
    /// Grants a lease.
    ///
    /// # Errors
    /// As etcd's LeaseGrant.
    pub async fn lease_grant(
        &self,
        request: LeaseGrantRequest,
    ) -> Result<LeaseGrantResponse, ApiError> {
        match self.write_as_member(Write::LeaseGrant(request)).await? {
            Response::LeaseGrant(response) => Ok(response),
            other => unexpected(&other),
        }
    }

    /// Ends a lease and deletes the keys on it.
    ///
    /// # Errors
    /// As etcd's LeaseRevoke.
    pub async fn lease_revoke(
        &self,
        request: LeaseRevokeRequest,
        who: &AuthInfo,
    ) -> Result<LeaseRevokeResponse, ApiError> {
        match self.write(Write::LeaseRevoke(request), who).await? {
            Response::LeaseRevoke(response) => Ok(response),
            other => unexpected(&other),
        }
    }

    /// Renews a lease. For a lease that does not exist the response has a TTL of 0, as in etcd.
    ///
    /// # Errors
    /// If there is no leader, or the request times out.
    pub async fn lease_keep_alive(
        &self,
        request: LeaseKeepAliveRequest,
        who: &AuthInfo,
    ) -> Result<LeaseKeepAliveResponse, ApiError> {
        let mut responses = self.lease_keep_alive_all(vec![request], who).await?;
        Ok(responses.pop().expect("one response for each request"))
    }

    /// Renews leases together, with one confirmation of leadership for all of them.
    ///
    /// # Errors
    /// As [`Node::lease_keep_alive`]. Some of the leases may have been renewed all the same.
    pub async fn lease_keep_alive_all(
        &self,
        requests: Vec<LeaseKeepAliveRequest>,
        who: &AuthInfo,
    ) -> Result<Vec<LeaseKeepAliveResponse>, ApiError> {
        // As in etcd, the header is taken before the renewal.
        let header = self.header();
        let ids: Vec<LeaseId> = requests.iter().map(|request| LeaseId(request.id)).collect();
        self.check_lease_rights(Some(&ids), who, Access::Write)
            .await?;
        let ttls = self.renew_all(&ids).await?;
        let responses = ids
            .iter()
            .zip(ttls)
            .map(|(id, ttl)| LeaseKeepAliveResponse {
                header: Some(header),
                id: id.get(),
                ttl,
            });
        Ok(responses.collect())
    }

    /// Renews leases here if this member leads, else on the leader.
    async fn renew_all(&self, ids: &[LeaseId]) -> Result<Vec<i64>, ApiError> {
        loop {
            let ask = |leader| self.forward_renewals(leader, ids.to_vec());
            if let Some(ttls) = self.forward(OnNewLeader::Repeat, ask).await? {
                return Ok(ttls);
            }
            tokio::select! {
                renewed = self.renew_witnessed(ids, None) => return renewed,
                () = self.follows() => {}
            }
        }
    }

    /// Renews leases on this member, waiting until it leads. Returns each TTL in seconds, or 0 if the
    /// lease does not exist. Leases that can be renewed at once are not delayed by others that have to wait.
    /// A witness may save the round that confirms leadership.
    ///
    /// # Errors
    /// If this member does not become leader in time, or the request times out.
    pub async fn renew_witnessed(
        &self,
        ids: &[LeaseId],
        witness: Option<Witness>,
    ) -> Result<Vec<i64>, ApiError> {
        let mut ttls = vec![0; ids.len()];
        let mut left: Vec<usize> = (0..ids.len()).collect();
        let mut confirmed = false;
        loop {
            if self.mailboxes().is_stopping() {
                return Err(ApiError::Stopped);
            }
            let pass = self.try_renewals(ids, &left, confirmed, &mut ttls)?;
            if pass.left.is_empty() {
                return Ok(ttls);
            }
            left = pass.left;
            if pass.urgent
                && let Some(batch) = self.lessor().batch()
            {
                self.mailboxes().request(batch);
            }
            confirmed = pass.wakeups.is_empty();
            if confirmed {
                // If leadership was lost meanwhile, the lessor notices at the retry.
                let leases = left.iter().map(|at| ids[*at]).collect();
                let read = |waiter| Input::ReadLeases {
                    leases,
                    witness,
                    waiter,
                };
                self.barrier(read).await?;
            }
            for wakeup in pass.wakeups {
                self.wait_for_lessor(Some(wakeup)).await?;
            }
        }
    }

    /// Tries to renew the leases at the positions `open` of `ids`, without waiting.
    fn try_renewals(
        &self,
        ids: &[LeaseId],
        open: &[usize],
        confirmed: bool,
        ttls: &mut [i64],
    ) -> Result<Pass, ApiError> {
        let now_ms = self.now_ms();
        let mut pass = Pass::default();
        for (n, &at) in open.iter().enumerate() {
            let mut kept = None;
            let renewal = self.lessor().renew(ids[at], now_ms, confirmed, || {
                let (waiter, receiver) = TaskWaiter::new();
                kept = Some(receiver);
                waiter
            });
            match renewal {
                Renewal::Renewed(ttl_s) => ttls[at] = ttl_s,
                Renewal::NotFound => ttls[at] = 0,
                Renewal::Refused(error) => return Err(error),
                // The result would be the same for the rest.
                Renewal::Unsure => {
                    pass.left.extend(&open[n..]);
                    break;
                }
                Renewal::Waits { urgent } => {
                    pass.urgent |= urgent;
                    pass.wakeups.extend(kept);
                    if !self.lessor().leads() {
                        pass.left.extend(&open[n..]);
                        break;
                    }
                    pass.left.push(at);
                }
            }
        }
        Ok(pass)
    }

    /// Waits until the lessor completes the waiter of `kept`.
    async fn wait_for_lessor(&self, kept: Option<Answered>) -> Result<(), ApiError> {
        let answered = kept.expect("the lessor asked for a waiter");
        // A waiter that was registered after the lessor had stopped is never completed.
        if self.mailboxes().is_stopping() {
            return Err(ApiError::Stopped);
        }
        answered.result().await.map(drop)
    }

    /// The remaining TTL of a lease, which is negative if its revoke is overdue. A lease that does
    /// not exist has -1, and a granted TTL of 0.
    ///
    /// # Errors
    /// If there is no leader, or the request times out.
    pub async fn lease_time_to_live(
        &self,
        request: LeaseTimeToLiveRequest,
        who: &AuthInfo,
    ) -> Result<LeaseTimeToLiveResponse, ApiError> {
        let (id, keys) = (LeaseId(request.id), request.keys);
        if keys {
            self.check_lease_rights(Some(&[id]), who, Access::Read)
                .await?;
        }
        loop {
            let ask = |leader| self.forward_time_to_live(leader, id, keys);
            let forwarded = self.forward(OnNewLeader::Repeat, ask);
            match forwarded.await {
                Ok(Some(response)) => {
                    let header = Some(self.header());
                    return Ok(LeaseTimeToLiveResponse { header, ..response });
                }
                Err(ApiError::LeaseNotFound) => {
                    return Ok(LeaseTimeToLiveResponse {
                        header: Some(self.header()),
                        id: request.id,
                        ttl: -1,
                        ..LeaseTimeToLiveResponse::default()
                    });
                }
                Err(error) => return Err(error),
                Ok(None) => {}
            }
            tokio::select! {
                answered = self.time_to_live_here(request) => return answered,
                () = self.follows() => {}
            }
        }
    }

    /// Like [`Node::lease_time_to_live`], answered by this member, waiting until it leads.
    ///
    /// # Errors
    /// If the request times out, or leadership changes meanwhile.
    pub async fn time_to_live_here(
        &self,
        request: LeaseTimeToLiveRequest,
    ) -> Result<LeaseTimeToLiveResponse, ApiError> {
        let id = LeaseId(request.id);
        let mut response = LeaseTimeToLiveResponse {
            id: request.id,
            ttl: -1,
            ..LeaseTimeToLiveResponse::default()
        };
        let term = self.progress().term();
        if let Some((remaining_s, granted_s)) = self.remaining(id).await? {
            let keys = if request.keys {
                self.lease_keys(id).await?
            } else {
                Some(Vec::new())
            };
            if self.progress().term() != term {
                return Err(ApiError::LeaderChanged);
            }
            // No keys: the lease was revoked meanwhile.
            if let Some(keys) = keys {
                response.ttl = remaining_s;
                response.granted_ttl = granted_s;
                response.keys = keys;
            }
        }
        response.header = Some(self.header());
        Ok(response)
    }

    async fn remaining(&self, id: LeaseId) -> Result<Option<(i64, i64)>, ApiError> {
        loop {
            self.read_barrier().await?;
            if self.mailboxes().is_stopping() {
                return Err(ApiError::Stopped);
            }
            let mut kept = None;
            let remaining = self.lessor().remaining(id, self.now_ms(), || {
                let (waiter, receiver) = TaskWaiter::new();
                kept = Some(receiver);
                waiter
            });
            match remaining {
                Remaining::Found {
                    remaining_s,
                    granted_s,
                } => return Ok(Some((remaining_s, granted_s))),
                Remaining::NotFound => return Ok(None),
                Remaining::Refused(error) => return Err(error),
                Remaining::Waits => self.wait_for_lessor(kept).await?,
            }
        }
    }

    async fn lease_keys(&self, id: LeaseId) -> Result<Option<Vec<bytes::Bytes>>, ApiError> {
        match self
            .ask_applier(|waiter| ApplyInput::LeaseKeys(id, waiter))
            .await?
        {
            Outcome::LeaseKeys(keys) => Ok(keys),
            other => unreachable!("unexpected outcome of a question for keys: {other:?}"),
        }
    }

    /// All leases that this member knows, by deadline.
    ///
    /// # Errors
    /// If the user may not read all keys of all leases.
    pub async fn lease_leases(&self, who: &AuthInfo) -> Result<LeaseLeasesResponse, ApiError> {
        self.check_lease_rights(None, who, Access::Read).await?;
        let node = self.clone();
        let sort = move || node.lessor().by_deadline();
        let leases = self.cold_reads().run(sort).await?;
        Ok(LeaseLeasesResponse {
            header: Some(self.header()),
            leases: leases
                .into_iter()
                .map(|id| LeaseStatus { id: id.get() })
                .collect(),
        })
    }

    /// Checks the rights for all keys of the given leases, or of all leases, if authentication is
    /// enabled. Only the applier knows the keys.
    async fn check_lease_rights(
        &self,
        leases: Option<&[LeaseId]>,
        who: &AuthInfo,
        access: Access,
    ) -> Result<(), ApiError> {
        if self.has_known_rights(leases, who, access)? {
            return Ok(());
        }
        let (leases, who) = (leases.map(Vec::from), who.clone());
        let ask = |waiter| ApplyInput::LeaseRights(leases, who, access, waiter);
        self.ask_applier(ask).await.map(drop)
    }

    /// Whether the applier need not be asked for these rights. It may be busy for longer than a lease lasts.
    fn has_known_rights(
        &self,
        leases: Option<&[LeaseId]>,
        who: &AuthInfo,
        access: Access,
    ) -> Result<bool, ApiError> {
        let auth = &self.views().load().cluster.auth;
        let who = who.requester(auth)?;
        let may_renew = |leases| self.lessor().renewers().permit(leases, who, auth);
        Ok(auth.check_root(who).is_ok()
            || (access == Access::Write && leases.is_some_and(may_renew)))
    }

    /// The metrics of leases.
    pub fn lease_counts(&self) -> &LeaseCounts {
        self.lessor().counts()
    }
}
