//! The calls of a simulated member: writes, renewals, ranges and pulls of watches.
//!
//! This file executes the same steps of `tenet-member` as the tasks of a server do, and decides
//! nothing. Where a task awaits a waiter, a call goes on after the step that has completed the waiter.

use super::{Client, SimMember};
use bytes::Bytes;
use std::sync::{Arc, Mutex};
use std::task::Waker;
use tenet_base::LeaseId;
use tenet_member::{
    ApplyInput, AuthInfo, Input, Outcome, Prepared, Proposal, Pulled, RenewalStep, Renewals,
    Waiter as _, WatchSession, Witness, Write, WriteRetries, WriteStep,
};
use tenet_mvcc::{Opened, View};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{RangeRequest, RangeResponse};
use tenet_proto::prost::Message as _;
use tenet_state::ReadFailure;
use tenet_store::ReadMode;

const WHO: &AuthInfo = &AuthInfo::Member;
/// So little that a long range takes many pieces.
const PIECE_BYTES: usize = 1_000;

/// What a write waits for.
#[derive(Debug)]
pub(super) enum Writing {
    Size(Box<Write>),
    Rights(Prepared),
    Result(WriteRetries),
}

/// Writes that go on, each with its request number and the outcome that it has waited for.
pub(super) type Resumed = Arc<Mutex<Vec<(u64, Writing, Outcome)>>>;

impl SimMember {
    /// Sends a write as request number `request`.
    ///
    /// # Errors
    /// If it is rejected before it has to wait for anything.
    pub fn write(&mut self, request: u64, write: Write) -> Result<(), ApiError> {
        self.run_step(request, WriteStep::first(&self.frontend, write, WHO))?;
        self.resume_writes();
        Ok(())
    }

    /// Proposes a write without reading the values that it depends on, like one that another member
    /// has checked.
    ///
    /// # Errors
    /// If it is not admitted.
    pub fn write_unchecked(&mut self, request: u64, write: Write) -> Result<(), ApiError> {
        let prepared = self.frontend.prepare(write, WHO)?;
        self.run_step(request, WriteStep::Propose(prepared))
    }

    fn run_step(&mut self, request: u64, step: WriteStep) -> Result<(), ApiError> {
        match step {
            WriteStep::Propose(prepared) => {
                self.propose(request, prepared, WriteRetries::default())
            }
            WriteStep::ReadValues(prepared) => {
                let read = self.frontend.read_needed(&prepared, ReadMode::Blocking);
                self.check_damage(read)?;
                self.propose(request, prepared, WriteRetries::default());
            }
            WriteStep::AwaitSize(write) => {
                self.read_barrier(self.writer(request, Writing::Size(write)))
            }
            WriteStep::AwaitRights(prepared) => {
                self.read_barrier(self.writer(request, Writing::Rights(prepared)))
            }
            WriteStep::RaiseAlarm(alarm) => {
                let waiter = Client::nobody();
                let proposal = alarm.map(|prepared| Proposal { prepared, waiter });
                self.to_consensus.extend(proposal.map(Input::Propose));
                return Err(ApiError::NoSpace);
            }
            WriteStep::Deny(_) => return Err(ApiError::PermissionDenied),
            WriteStep::Reject(error) => return Err(error),
        }
        Ok(())
    }

    fn propose(&mut self, request: u64, prepared: Prepared, retries: WriteRetries) {
        let waiter = self.writer(request, Writing::Result(retries));
        self.to_consensus
            .push(Input::Propose(Proposal { prepared, waiter }));
    }

    fn writer(&self, request: u64, writing: Writing) -> Client {
        Client {
            write: Some((writing, Arc::clone(&self.resumed))),
            ..self.client(request)
        }
    }

    /// Goes on with the writes whose waiters were completed.
    pub(super) fn resume_writes(&mut self) {
        let resumed = std::mem::take(&mut *self.resumed.lock().expect("no holder panics"));
        for (request, writing, outcome) in resumed {
            let frontend = &self.frontend;
            let sent = match (writing, outcome) {
                (Writing::Size(write), _) => {
                    self.run_step(request, WriteStep::after_size(frontend, *write, WHO))
                }
                (Writing::Rights(prepared), _) => {
                    self.run_step(request, WriteStep::after_rights(frontend, prepared, WHO))
                }
                (Writing::Result(mut retries), Outcome::Outdated(data)) => {
                    let prepared = retries.again(frontend, data, WHO);
                    prepared.map(|prepared| self.propose(request, prepared, retries))
                }
                (Writing::Result(_), other) => panic!("unexpected outcome of a write: {other:?}"),
            };
            if let Err(error) = sent {
                self.client(request).complete(Err(error));
            }
        }
    }

    /// Attempts to renew a lease. Returns its TTL, which is 0 if it does not exist; or `None` if request
    /// number `request` completes when another attempt makes sense.
    ///
    /// # Errors
    /// If too many requests wait.
    pub fn renew(&mut self, request: u64, id: LeaseId) -> Result<Option<i64>, ApiError> {
        self.renew_at(request, &mut Renewals::new(&[id]), self.now_ms, None)
    }

    /// The same for a renewal of one lease that is under way, at a time that may be later than the last
    /// tick.
    pub(crate) fn renew_at(
        &mut self,
        request: u64,
        renewal: &mut Renewals,
        now_ms: u64,
        witness: Option<Witness>,
    ) -> Result<Option<i64>, ApiError> {
        let input = match renewal.attempt(&self.lessor, now_ms, || self.client(request))? {
            RenewalStep::Done(ttls) => return Ok(Some(ttls[0])),
            RenewalStep::Confirm(leases) => Some(Input::ReadLeases {
                leases,
                witness,
                waiter: self.client(request),
            }),
            RenewalStep::Wait(proposal) => proposal,
        };
        self.to_consensus.extend(input);
        Ok(None)
    }

    /// Runs a range on the newest published view.
    ///
    /// # Errors
    /// A compacted or future revision, or a damaged value.
    pub fn range(&mut self, request: &RangeRequest) -> Result<RangeResponse, ReadFailure> {
        let view = self
            .frontend
            .readable(&request.key, &request.range_end, WHO)?;
        Ok(RangeResponse {
            header: Some(self.frontend.header_at(view.revision())),
            ..self.check_damage(read_whole(&view, request))?
        })
    }

    fn check_damage<T>(&mut self, read: Result<T, ReadFailure>) -> Result<T, ReadFailure> {
        if let Err(ReadFailure::Store(_)) = &read {
            self.to_applier.push(ApplyInput::DamageSeen);
        }
        read
    }
}

/// Opens a range, and reads all its pieces. The response has no header.
fn read_whole(view: &View, request: &RangeRequest) -> Result<RangeResponse, ReadFailure> {
    let mut response = RangeResponse::default();
    let mut range = match view.open_range(request, ReadMode::Blocking)? {
        Opened::Whole(found) => {
            (response.kvs, response.more, response.count) = (found.kvs, found.more, found.count);
            return Ok(response);
        }
        Opened::Long(range) => *range,
        Opened::Sorted => view.sort_range(request)?.whole(),
    };
    let measured = range
        .measure(view, usize::MAX)
        .expect("one step has no limit");
    (response.more, response.count) = (measured.more, measured.count);
    loop {
        match range.plan_piece(view, PIECE_BYTES) {
            None => {}
            Some(0) => return Ok(response),
            Some(_) => {
                let piece = range.read_piece(view, ReadMode::Blocking)?;
                response.merge(piece).expect("it was just encoded");
            }
        }
    }
}

/// Pulls once from a session, and reads the long responses that follow.
pub fn pull_whole(session: &mut WatchSession, budget_bytes: usize, out: &mut Vec<Bytes>) -> Pulled {
    let mut parted = Vec::new();
    let pulled = session.pull(Waker::noop(), budget_bytes, ReadMode::Blocking, &mut parted);
    out.extend(parted.into_iter().map(Bytes::from));
    match session
        .take_long()
        .map(|long| long.read(ReadMode::Blocking))
    {
        None => pulled,
        Some(Err(error)) => Pulled::Unreadable(Box::new(error)),
        Some(Ok(responses)) => {
            out.extend(responses);
            Pulled::Part
        }
    }
}
