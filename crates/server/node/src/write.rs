//! Writes: checked and encoded on the calling task, then proposed and awaited.
//!
//! Thousands wait at once, so their futures are kept small: rare steps are boxed, and a request is
//! captured by a block, since an `async fn` would store it twice.

use crate::node::Node;
use crate::reads::{ColdReads, Unread};
use bytes::Bytes;
use std::sync::Arc;
use tenet_base::counters::Counter;
use tenet_member::{AuthInfo, Input, Outcome, Prepared, Proposal, Write};
use tenet_proto::etcdserverpb::{AlarmRequest, AlarmType, InternalRaftRequest, alarm_request};
use tenet_proto::nested::first_key;
use tenet_proto::{ApiError, Code};
use tenet_runtime::Answered;
use tenet_state::{Response, needs_records};

/// How often a write is proposed again because users or roles have changed meanwhile.
const REVISION_RETRIES_MAX: usize = 10;

/// Counts a proposal as failed when it is dropped: also if the client has stopped waiting.
struct Pending<'a>(&'a Counter);

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        self.0.add(1);
    }
}

impl Node {
    /// Runs a write of the member itself, or one for which the rights were checked already.
    pub(crate) async fn write_as_member(&self, write: Write) -> Result<Response, ApiError> {
        self.write(write, &AuthInfo::Member).await
    }

    pub(crate) async fn write(&self, write: Write, who: &AuthInfo) -> Result<Response, ApiError> {
        self.write_and(write, who, |response, _| response).await
    }

    /// Runs a write, and returns what `unpack` makes of its response. That of a delete or a
    /// transaction may be left unread.
    pub(crate) fn write_and<T>(
        &self,
        write: Write,
        who: &AuthInfo,
        unpack: impl FnOnce(Response, Unread) -> T,
    ) -> impl Future<Output = Result<T, ApiError>> {
        let name = write.name();
        async move {
            if self.frontend().would_raise_quota_alarm(&write) {
                Box::pin(self.await_true_size()).await?;
            }
            let mut prepared = self.prepare(write, who)?;
            if let Err(error) = self.frontend().check_rights(&prepared) {
                Box::pin(self.confirm_rejection(&prepared, error, who)).await?;
            }
            if needs_records(&prepared.request) {
                prepared = Box::pin(self.read_needed(prepared)).await?;
            }
            let again = match self.propose(prepared).await {
                Ok((Outcome::Outdated(data), _)) => Box::pin(self.propose_again(data, who)),
                outcome => return self.response_of(name, outcome, unpack),
            };
            self.response_of(name, again.await, unpack)
        }
    }

    #[inline]
    fn prepare(&self, write: Write, who: &AuthInfo) -> Result<Prepared, ApiError> {
        self.frontend().prepare(write, who).inspect_err(|error| {
            if *error == ApiError::NoSpace {
                self.raise_space_alarm();
            }
        })
    }

    #[inline]
    fn response_of<T>(
        &self,
        name: &str,
        outcome: Result<(Outcome, Unread), ApiError>,
        unpack: impl FnOnce(Response, Unread) -> T,
    ) -> Result<T, ApiError> {
        match outcome {
            Ok((Outcome::Applied(mut response), unread)) => {
                self.frontend().complete(&mut response);
                Ok(unpack(response, unread))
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

    /// Waits until the size of the store is that of the present, without compacted revisions. Under
    /// load one compaction may follow the other, so that part has a time limit.
    async fn await_true_size(&self) -> Result<(), ApiError> {
        self.read_barrier().await?;
        let compacted = self.until(|now| !now.is_compacting());
        let _ = tokio::time::timeout(2 * self.election_timeout(), compacted).await;
        Ok(())
    }

    /// Proposes at once, not at the first poll.
    #[inline]
    fn propose(
        &self,
        prepared: Prepared,
    ) -> impl Future<Output = Result<(Outcome, Unread), ApiError>> {
        let pending = Pending(&self.metrics().proposals_failed);
        let answered = self.send(|waiter| Input::Propose(Proposal { prepared, waiter }));
        async move {
            let outcome = open(answered, self.cold_reads()).await;
            // Other errors are results of an applied entry.
            if !matches!(&outcome, Err(error) if error.code() == Code::Unavailable) {
                std::mem::forget(pending);
            }
            outcome
        }
    }

    /// Proposes a write again whose entry was rejected, without effect, because the users had
    /// changed since it was proposed.
    async fn propose_again(
        &self,
        data: Bytes,
        who: &AuthInfo,
    ) -> Result<(Outcome, Unread), ApiError> {
        if !who.outlives_revisions() {
            return Err(ApiError::AuthOldRevision);
        }
        for _ in 0..REVISION_RETRIES_MAX {
            let prepared = self.frontend().prepare_again(data.clone(), who)?;
            match self.propose(prepared).await {
                Ok((Outcome::Outdated(_), _)) => {}
                outcome => return outcome,
            }
        }
        Err(ApiError::AuthOldRevision)
    }

    /// Checks a rejected write again once this member has every right that was granted before the
    /// request. A write that is too old only because users have just changed is not rejected: it
    /// will be proposed again.
    async fn confirm_rejection(
        &self,
        write: &Prepared,
        error: ApiError,
        who: &AuthInfo,
    ) -> Result<(), ApiError> {
        let checked = if error == ApiError::AuthOldRevision {
            Err(error)
        } else {
            self.read_barrier().await?;
            self.frontend().check_rights(write)
        };
        match checked {
            Err(ApiError::AuthOldRevision) if who.outlives_revisions() => Ok(()),
            Err(ApiError::PermissionDenied) => {
                let (name, (key, range_end)) = first_written(&write.request);
                self.denied(who, name, key, range_end);
                checked
            }
            _ => checked,
        }
    }

    /// Checks that every value that a write depends on can be read. A read that has to wait for the
    /// medium waits here, so that the applier does not.
    async fn read_needed(&self, write: Prepared) -> Result<Prepared, ApiError> {
        let node = self.clone();
        let read = move |write: &mut Prepared, mode| node.frontend().read_needed(write, mode);
        self.cold_reads().read_for(write, read).await
    }

    /// Proposes the NOSPACE alarm for the whole cluster. The result is not awaited.
    fn raise_space_alarm(&self) {
        let frontend = self.frontend();
        if frontend.has_space_alarm() {
            return;
        }
        let alarm = AlarmRequest {
            action: alarm_request::AlarmAction::Activate.into(),
            member_id: frontend.identity().member.get(),
            alarm: AlarmType::Nospace.into(),
        };
        tracing::warn!(
            "quota-size-bytes" = self.quota_bytes_shown(),
            error = ApiError::NoSpace.text(),
            "message exceeded backend quota; raising alarm"
        );
        if let Ok(prepared) = frontend.prepare(Write::Alarm(alarm), &AuthInfo::Member) {
            drop(self.send(|waiter| Input::Propose(Proposal { prepared, waiter })));
        }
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

/// Reads the values of a short response. A long one keeps its placeholders, and comes with their view.
async fn open(answered: Answered, cold_reads: &ColdReads) -> Result<(Outcome, Unread), ApiError> {
    let read = match answered.with_unread().await? {
        (Outcome::Applied(mut response), Some(unread)) => {
            if !matches!(response, Response::Put(_)) && response.is_long(unread.view()) {
                return Ok((Outcome::Applied(response), Some(Arc::clone(unread.view()))));
            }
            let read = move |response: &mut Response, mode| unread.read_into(response, mode);
            Box::pin(cold_reads.read_for(response, read))
        }
        (outcome, _) => return Ok((outcome, None)),
    };
    Ok((Outcome::Applied(read.await?), None))
}
