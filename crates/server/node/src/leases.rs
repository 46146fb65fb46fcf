//! The Lease service, and the renewals of keep-alive streams.
//!
//! Grants and revokes are writes. Renewals and queries go to the lessor of the leader, on the
//! calling task: it answers at once, or registers a waiter that is completed when a retry makes
//! sense.

use crate::node::Node;
use crate::task::own_task;
use crate::write::unpack;
use tenet_api::policy::Rights;
use tenet_api::{Backend as _, Call, LeaseService, Status};
use tenet_base::LeaseId;
use tenet_member::{
    ApplyInput, AuthInfo, Input, Outcome, Remaining, RenewalStep, Renewals, Witness, Write,
};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb as pb;
use tenet_runtime::{Answered, TaskWaiter};
use tenet_state::Access;

impl LeaseService for Node {
    async fn lease_grant(
        &self,
        call: &Call,
        request: pb::LeaseGrantRequest,
    ) -> Result<pb::LeaseGrantResponse, Status> {
        let written = self.write(Write::LeaseGrant(request), &AuthInfo::Member, Some(call));
        Ok(unpack!(LeaseGrant, written.await?.0))
    }

    async fn lease_revoke(
        &self,
        call: &Call,
        request: pb::LeaseRevokeRequest,
    ) -> Result<pb::LeaseRevokeResponse, Status> {
        self.check_rights(call, Rights::User).await?;
        let who = self.user_of(call);
        let written = self.write(Write::LeaseRevoke(request), &who, Some(call));
        Ok(unpack!(LeaseRevoke, written.await?.0))
    }

    /// The TTL is negative if the revoke is overdue. A lease that does not exist has -1, and a granted
    /// TTL of 0.
    async fn lease_time_to_live(
        &self,
        call: &Call,
        request: pb::LeaseTimeToLiveRequest,
    ) -> Result<pb::LeaseTimeToLiveResponse, Status> {
        self.check_rights(call, Rights::User).await?;
        let (id, keys) = (LeaseId(request.id), request.keys);
        let _turn;
        if keys {
            _turn = self.listings.acquire().await;
            let who = self.user_of(call);
            self.check_lease_rights(Some(&[id]), &who, Access::Read)
                .await?;
        }
        let response = self.on_leader(
            |peers, leader| peers.ask_time_to_live(leader, id, keys),
            || self.time_to_live_here(id, keys),
        );
        let mut response = match response.await {
            Err(ApiError::LeaseNotFound) => pb::LeaseTimeToLiveResponse {
                id: request.id,
                ttl: -1,
                ..pb::LeaseTimeToLiveResponse::default()
            },
            response => response?,
        };
        response.header = Some(self.header());
        Ok(response)
    }

    /// All leases that this member knows, by deadline. Runs in a separate task, since that may take long.
    async fn lease_leases(
        &self,
        call: &Call,
        _: pb::LeaseLeasesRequest,
    ) -> Result<pb::LeaseLeasesResponse, Status> {
        let _turn = self.listings.acquire().await;
        let (node, who) = (self.clone(), self.user_of(call).into_owned());
        let list = own_task(async move {
            node.check_lease_rights(None, &who, Access::Read).await?;
            let lessor = std::sync::Arc::clone(&node.lessor);
            let leases = node.cold_reads.run(move || lessor.by_deadline()).await?;
            let leases = leases
                .into_iter()
                .map(|id| pb::LeaseStatus { id: id.get() });
            Ok(pb::LeaseLeasesResponse {
                header: Some(node.header()),
                leases: leases.collect(),
            })
        });
        list.await
    }
}

impl Node {
    /// Renews the leases of a client together. A lease that does not exist gets a TTL of 0, as in etcd.
    pub(crate) async fn renew_for(
        &self,
        call: &Call,
        requests: Vec<pb::LeaseKeepAliveRequest>,
    ) -> Result<Vec<pb::LeaseKeepAliveResponse>, Status> {
        self.check_signed_login(call)?;
        let who = self.user_of(call);
        // As in etcd, the header is taken before the renewal.
        let header = Some(self.header());
        let ids: Vec<LeaseId> = requests.iter().map(|request| LeaseId(request.id)).collect();
        self.check_lease_rights(Some(&ids), &who, Access::Write)
            .await?;
        let ttls = self.on_leader(
            |peers, leader| peers.ask_to_renew(leader, ids.clone()),
            || self.renew_here(&ids, None),
        );
        let response = |(id, ttl): (&LeaseId, i64)| pb::LeaseKeepAliveResponse {
            header,
            id: id.get(),
            ttl,
        };
        Ok(ids.iter().zip(ttls.await?).map(response).collect())
    }

    /// Executes the steps of [`Renewals`] on this member, waiting until it leads. A witness may save the
    /// round that confirms leadership.
    pub(crate) async fn renew_here(
        &self,
        ids: &[LeaseId],
        witness: Option<Witness>,
    ) -> Result<Vec<i64>, ApiError> {
        let mut renewals = Renewals::new(ids);
        while !self.threads.mailboxes.is_stopping() {
            let mut wakeups = Vec::new();
            match renewals.attempt(&self.lessor, self.now_ms(), || new_waiter(&mut wakeups))? {
                RenewalStep::Done(ttls) => return Ok(ttls),
                RenewalStep::Confirm(leases) => {
                    self.barrier(|waiter| Input::ReadLeases {
                        leases,
                        witness,
                        waiter,
                    })
                    .await?;
                }
                RenewalStep::Wait(proposal) => {
                    if let Some(proposal) = proposal {
                        self.threads.mailboxes.request(proposal);
                    }
                    self.wait_for_lessor(wakeups).await?;
                }
            }
        }
        Err(ApiError::Stopped)
    }

    async fn wait_for_lessor(&self, wakeups: Vec<Answered>) -> Result<(), ApiError> {
        for wakeup in wakeups {
            // A waiter that was registered after the lessor had stopped is never completed.
            if self.threads.mailboxes.is_stopping() {
                return Err(ApiError::Stopped);
            }
            wakeup.result().await?;
        }
        Ok(())
    }

    /// The remaining TTL of a lease as this member knows it, waiting until it leads.
    ///
    /// # Errors
    /// `LeaseNotFound`; or if the request times out, or leadership changes meanwhile.
    pub(crate) async fn time_to_live_here(
        &self,
        id: LeaseId,
        keys: bool,
    ) -> Result<pb::LeaseTimeToLiveResponse, ApiError> {
        let term = self.progress().term();
        let (ttl, granted_ttl) = self.remaining(id).await?;
        let keys = match keys {
            true => self.lease_keys(id).await?,
            false => Some(Vec::new()),
        };
        if self.progress().term() != term {
            return Err(ApiError::LeaderChanged);
        }
        Ok(pb::LeaseTimeToLiveResponse {
            header: Some(self.header()),
            id: id.get(),
            ttl,
            granted_ttl,
            // No keys: the lease was revoked meanwhile.
            keys: keys.ok_or(ApiError::LeaseNotFound)?,
        })
    }

    /// The remaining and the granted TTL in seconds.
    async fn remaining(&self, id: LeaseId) -> Result<(i64, i64), ApiError> {
        loop {
            self.read_barrier().await?;
            if self.threads.mailboxes.is_stopping() {
                return Err(ApiError::Stopped);
            }
            let mut wakeups = Vec::new();
            match self
                .lessor
                .remaining(id, self.now_ms(), || new_waiter(&mut wakeups))
            {
                Remaining::Found {
                    remaining_s,
                    granted_s,
                } => return Ok((remaining_s, granted_s)),
                Remaining::NotFound => return Err(ApiError::LeaseNotFound),
                Remaining::Refused(error) => return Err(error),
                Remaining::Waits => self.wait_for_lessor(wakeups).await?,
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
        let may_renew = |leases| self.lessor.renewers().permit(leases, who, auth);
        Ok(auth.check_root(who).is_ok()
            || (access == Access::Write && leases.is_some_and(may_renew)))
    }
}

/// A waiter, whose other end is added to `wakeups`.
fn new_waiter(wakeups: &mut Vec<Answered>) -> TaskWaiter {
    let (waiter, answered) = TaskWaiter::new();
    wakeups.push(answered);
    waiter
}
