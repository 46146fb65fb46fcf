//! Executes the steps of a write ([`WriteStep`]) on the calling task, proposes it, and awaits its result.
//!
//! Thousands wait at once, so their futures are kept small: rare steps are boxed, and a request is
//! captured by a block, since an `async fn` would store it twice.

use crate::node::Node;
use bytes::Bytes;
use std::sync::Arc;
use tenet_api::Call;
use tenet_base::MemberId;
use tenet_base::counters::Counter;
use tenet_member::{
    AuthInfo, Input, Outcome, Prepared, Proposal, Situation, UnreadValues, Write, WriteRetries,
    WriteStep,
};
use tenet_mvcc::View;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_proto::nested::first_key;
use tenet_proto::{ApiError, Code};
use tenet_runtime::Answered;
use tenet_state::Response;

/// The view that has the values of a long response; `None` if the response is complete.
pub(crate) type Unread = Option<Arc<View>>;

/// The message in a [`Response`] whose kind follows from the request.
macro_rules! unpack {
    ($kind:ident, $response:expr) => {
        match $response {
            tenet_state::Response::$kind(response) => response,
            other => unreachable!("the response belongs to another request: {other:?}"),
        }
    };
}
pub(crate) use unpack;

/// Counts a proposal as failed when it is dropped: also if the client has stopped waiting.
struct Pending<'a>(&'a Counter);

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        self.0.add(1);
    }
}

impl Node {
    /// Runs a write. The response of a delete or a transaction may be left unread. `call` is told when
    /// the write reached its steps.
    pub(crate) fn write(
        &self,
        write: Write,
        who: &AuthInfo,
        call: Option<&Call>,
    ) -> impl Future<Output = Result<(Response, Unread), ApiError>> {
        let name = write.name();
        async move {
            let prepared = match WriteStep::first(&self.frontend, write, who) {
                WriteStep::Propose(prepared) => prepared,
                step => Box::pin(self.run_steps(step, who)).await?,
            };
            let again = match self.propose(prepared, call).await {
                Ok((Outcome::Outdated(data), _)) => Box::pin(self.propose_again(data, who, call)),
                outcome => return self.response_of(name, outcome),
            };
            self.response_of(name, again.await)
        }
    }

    /// Runs a write of the member itself, or one for which the rights were checked already.
    pub(crate) async fn write_as_member(&self, write: Write) -> Result<Response, ApiError> {
        Ok(self.write(write, &AuthInfo::Member, None).await?.0)
    }

    /// Executes the steps of a write that cannot be proposed at once.
    async fn run_steps(&self, mut step: WriteStep, who: &AuthInfo) -> Result<Prepared, ApiError> {
        loop {
            step = match step {
                WriteStep::Propose(prepared) => return Ok(prepared),
                WriteStep::ReadValues(prepared) => return self.read_needed(prepared).await,
                WriteStep::AwaitSize(write) => {
                    self.read_barrier().await?;
                    // Under load one compaction may follow the other.
                    let compacted = self.until(|now| !now.is_compacting());
                    let _ = tokio::time::timeout(2 * self.election_timeout, compacted).await;
                    WriteStep::after_size(&self.frontend, *write, who)
                }
                WriteStep::AwaitRights(prepared) => {
                    self.read_barrier().await?;
                    WriteStep::after_rights(&self.frontend, prepared, who)
                }
                WriteStep::RaiseAlarm(alarm) => {
                    tracing::warn!(
                        "quota-size-bytes" = self.quota_bytes_shown,
                        error = ApiError::NoSpace.text(),
                        "message exceeded backend quota; raising alarm"
                    );
                    drop(alarm.map(|alarm| self.send_proposal(alarm)));
                    return Err(ApiError::NoSpace);
                }
                WriteStep::Deny(prepared) => {
                    let (name, (key, range_end)) = first_written(&prepared.request);
                    self.denied(who, name, key, range_end);
                    return Err(ApiError::PermissionDenied);
                }
                WriteStep::Reject(error) => return Err(error),
            };
        }
    }

    /// A read that has to wait for the medium waits here, so that the applier does not.
    async fn read_needed(&self, write: Prepared) -> Result<Prepared, ApiError> {
        let node = self.clone();
        let read = move |write: &mut Prepared, mode| node.frontend.read_needed(write, mode);
        let read = self.cold_reads.read_for(write, read).await;
        read.map_err(|error| self.failed_read(error))
    }

    fn send_proposal(&self, prepared: Prepared) -> Answered {
        self.send(|waiter| Input::Propose(Proposal { prepared, waiter }))
    }

    /// Proposes at once, not at the first poll.
    #[inline]
    fn propose(
        &self,
        prepared: Prepared,
        call: Option<&Call>,
    ) -> impl Future<Output = Result<(Outcome, Unread), ApiError>> {
        let pending = Pending(&self.threads.metrics.proposals_failed);
        let answered = self.send_proposal(prepared);
        async move {
            let outcome = self.outcome(answered, call).await;
            // Other errors are results of an applied entry.
            if !matches!(&outcome, Err(error) if error.code() == Code::Unavailable) {
                std::mem::forget(pending);
            }
            outcome
        }
    }

    async fn outcome(
        &self,
        answered: Answered,
        call: Option<&Call>,
    ) -> Result<(Outcome, Unread), ApiError> {
        let read = {
            let (outcome, values, steps) = answered.of_write().await;
            if let (Some(call), Some(steps)) = (call, steps) {
                call.steps.set(steps.proposed, steps.committed);
            }
            match (outcome?, values) {
                (Outcome::Applied(response), Some(values)) => {
                    Box::pin(self.read_returned(response, values))
                }
                (outcome, _) => return Ok((outcome, None)),
            }
        };
        read.await
    }

    /// Reads the values of a short response. A long one keeps its placeholders, and comes with their view.
    async fn read_returned(
        &self,
        mut response: Response,
        values: Arc<UnreadValues>,
    ) -> Result<(Outcome, Unread), ApiError> {
        if !matches!(response, Response::Put(_)) && response.is_long(values.view()) {
            return Ok((Outcome::Applied(response), Some(Arc::clone(values.view()))));
        }
        let read = move |response: &mut Response, mode| values.read_into(response, mode);
        match self.cold_reads.read_for(response, read).await {
            Ok(response) => Ok((Outcome::Applied(response), None)),
            Err(error) => Err(self.failed_read(error)),
        }
    }

    async fn propose_again(
        &self,
        mut data: Bytes,
        who: &AuthInfo,
        call: Option<&Call>,
    ) -> Result<(Outcome, Unread), ApiError> {
        let mut retries = WriteRetries::default();
        loop {
            let prepared = retries.again(&self.frontend, data, who)?;
            match self.propose(prepared, call).await {
                Ok((Outcome::Outdated(outdated), _)) => data = outdated,
                outcome => return outcome,
            }
        }
    }

    #[inline]
    fn response_of(
        &self,
        name: &str,
        outcome: Result<(Outcome, Unread), ApiError>,
    ) -> Result<(Response, Unread), ApiError> {
        match outcome {
            Ok((Outcome::Applied(mut response), unread)) => {
                self.frontend.complete(&mut response);
                Ok((response, unread))
            }
            Ok(other) => unreachable!("unexpected outcome of a write: {other:?}"),
            Err(error) => {
                if error.code() != Code::Unavailable {
                    tracing::warn!(
                        request = name,
                        error = error.text(),
                        "failed to apply request"
                    );
                }
                Err(self.with_cause(error))
            }
        }
    }

    /// Replaces a timeout by the error that names its likely cause. Returns other errors unchanged.
    pub(crate) fn with_cause(&self, error: ApiError) -> ApiError {
        if error != ApiError::Timeout {
            return error;
        }
        let view = self.views().load();
        let members: Vec<MemberId> = view
            .cluster
            .members
            .iter()
            .map(|member| member.id)
            .collect();
        let situation = Situation {
            // No request times out earlier.
            waited: self.request_timeout(),
            election_timeout: self.election_timeout,
            local: self.identity().member,
            leader: self.progress().leader(),
            led_for: self.threads.mailboxes.led_for(),
            members: &members,
            connected_for: &|id| self.connected_for(id),
        };
        situation.cause()
    }
}

/// The name of a write and the first key or range that it names, for the log.
fn first_written(request: &InternalRaftRequest) -> (&'static str, (&[u8], &[u8])) {
    if let Some(put) = &request.put {
        ("put", (&put.key, &[]))
    } else if let Some(delete) = &request.delete_range {
        ("delete_range", (&delete.key, &delete.range_end))
    } else {
        let txn = request.txn.as_deref();
        ("txn", txn.map_or((&[], &[]), first_key))
    }
}
