//! The clients of a simulated cluster, whose requests and responses are recorded for the checkers.
//!
//! Each client has one request at a time. A request without a response is recorded with an unknown
//! outcome. A watch whose member is down is resumed at another member.

use super::{Cluster, NodeState};
use crate::history::{answer_of, everything, kv_of, next_request, range_of, watch_response_of};
use crate::history::{watch_request, write_of};
use crate::member::{ClientResult, SimMember, pull_whole};
use bytes::Bytes;
use std::collections::BTreeMap;
use tenet_base::{LeaseId, Rng as _, limits};
use tenet_check::history::{
    self as h, Answer, Line, Operation, RangeAnswer, Refusal, Request, Watch,
};
use tenet_member::{AuthInfo, Forwarding, OnNewLeader, Pulled, Renewals, WatchSession, Witness};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tenet_proto::etcdserverpb::{WatchProgressRequest, WatchRequest, WatchResponse};
use tenet_proto::prost::Message as _;

/// First id of requests of the operator, whose results are ignored.
pub(super) const OPERATOR: u64 = 1 << 40;
/// Number of clients. Each has one request at a time.
const CLIENTS: u64 = 12;
/// Number of leases in use.
const LEASES: usize = 8;

#[derive(Debug)]
struct Following {
    at: usize,
    watch: Watch,
    session: WatchSession,
}

/// The clients and the recorded history.
#[derive(Debug, Default)]
pub(super) struct Clients {
    pub(super) lines: Vec<Line>,
    pending: BTreeMap<u64, Pending>,
    /// A lease whose grant or revoke was acknowledged since the last request.
    just_changed: Option<i64>,
    following: Vec<Following>,
    /// Watches whose member is down.
    stranded: Vec<Watch>,
    /// Leases in use.
    leases: Vec<i64>,
    count: u64,
    pub(super) answered: u64,
}

/// A request without a response yet.
#[derive(Debug)]
struct Pending {
    /// The position of the member.
    at: usize,
    operation: Operation,
    renewing: Option<Renewing>,
}

/// The state of a renewal.
#[derive(Debug)]
struct Renewing {
    renewal: Renewals,
    forwarding: Forwarding,
    /// When it is forwarded again, if the leader could not be reached.
    retry_ms: Option<u64>,
    /// The follower that has forwarded it.
    witness: Option<Witness>,
}

impl Clients {
    fn wait(&mut self, mut pending: Pending, renewing: Renewing) {
        pending.renewing = Some(renewing);
        self.pending.insert(pending.operation.id, pending);
    }

    pub(super) fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    fn next(&mut self) -> u64 {
        self.count += 1;
        self.count
    }

    /// A client without a pending request.
    fn idle_client(&self) -> u64 {
        let waits = |client: &u64| {
            let mut pending = self.pending.values();
            pending.any(|pending| pending.operation.client == *client)
        };
        (0..=CLIENTS)
            .find(|client| !waits(client))
            .unwrap_or(CLIENTS)
    }
}

impl Cluster {
    /// Sends a random request to a member, unless all clients are busy.
    pub(super) fn ask(&mut self, at: usize) {
        let newest = self.newest_revision();
        if self.clients.pending.len() as u64 >= CLIENTS {
            return;
        }
        let id = self.clients.next();
        // This is when a leader that is behind, or was replaced, would give a wrong response.
        if let Some(lease) = self.clients.just_changed.take() {
            return self.ask_for(at, id, Request::KeepAlive(h::LeaseName { lease }));
        }
        let member = self.nodes[at].member.as_mut();
        if let Some(revision) = member.and_then(SimMember::take_due_compaction) {
            let revision = revision.get();
            return self.ask_for(at, id, self.seen(Request::Compact(h::Compact { revision })));
        }
        let request = match self.rng.below(20) {
            0..=5 => Request::Range(h::Range {
                serializable: self.rng.below(3) == 0,
                revision: match self.rng.below(3) {
                    0 => (newest - self.rng.below(30) as i64).max(0),
                    _ => 0,
                },
                ..everything()
            }),
            6..=8 => self.lease_request(id),
            _ => {
                let request = next_request(&mut self.rng, id, newest);
                self.on_some_lease(request)
            }
        };
        self.ask_for(at, id, self.seen(request));
    }

    /// Draws a request that grants, renews or revokes a lease.
    fn lease_request(&mut self, id: u64) -> Request {
        match self.some_lease() {
            Some(lease) if self.rng.below(10) == 0 => Request::Revoke(h::LeaseName { lease }),
            Some(lease) if self.rng.below(4) > 0 => Request::KeepAlive(h::LeaseName { lease }),
            _ => Request::Grant(h::Grant {
                lease: id as i64,
                ttl: 2 + self.rng.below(3) as i64,
            }),
        }
    }

    /// A random lease in use. Sometimes one is dropped, so that it expires.
    fn some_lease(&mut self) -> Option<i64> {
        let leases = &mut self.clients.leases;
        if leases.len() > LEASES || (leases.len() > 1 && self.rng.below(30) == 0) {
            leases.remove(0);
        }
        let count = leases.len() as u64;
        (count > 0).then(|| leases[self.rng.below(count) as usize])
    }

    /// Attaches the key of some puts to a lease.
    fn on_some_lease(&mut self, mut request: Request) -> Request {
        if let Request::Put(put) = &mut request
            && self.rng.below(4) == 0
        {
            put.lease = self.some_lease().unwrap_or(0);
        }
        request
    }

    /// Limits compactions to revisions that the watches have received. If a revision was compacted
    /// unseen, and requests were lost, there would be too many possible histories to check.
    fn seen(&self, request: Request) -> Request {
        let Request::Compact(compact) = request else {
            return request;
        };
        let following = self.clients.following.iter().map(|f| &f.watch);
        let all = following.chain(&self.clients.stranded);
        let starts = all.filter(|w| w.keys == everything().keys).map(|w| w.start);
        let least = starts.min().unwrap_or(1);
        Request::Compact(h::Compact {
            revision: compact.revision.min(least).max(1),
        })
    }

    /// Sends a put to a member.
    pub(super) fn ask_put(&mut self, at: usize) {
        let id = self.clients.next();
        let put = h::Put {
            key: format!("rest{at}"),
            value: format!("v{id}"),
            ..h::Put::default()
        };
        self.ask_for(at, id, Request::Put(put));
    }

    fn ask_for(&mut self, at: usize, id: u64, request: Request) {
        let now = self.ns();
        let operation = Operation {
            id,
            client: self.clients.idle_client(),
            call: now,
            returned: now,
            request,
            revision: 0,
            answer: None,
        };
        let awake = self.nodes[at].paused_until <= self.now;
        let Some(member) = self.nodes[at].member.as_mut() else {
            return;
        };
        let pending = Pending {
            at,
            operation: operation.clone(),
            renewing: None,
        };
        match &operation.request {
            Request::Range(range) if range.serializable => {
                if awake {
                    self.clients.pending.insert(id, pending);
                    self.record(at, id, Ok(None));
                }
                return;
            }
            Request::KeepAlive(name) => {
                let renewing = Renewing {
                    renewal: Renewals::new(&[LeaseId(name.lease)]),
                    forwarding: Forwarding {
                        local: self.nodes[at].id,
                        on_new_leader: OnNewLeader::Repeat,
                        deadline_ms: self.now + limits::REQUEST_TIMEOUT_BASE_MS,
                    },
                    retry_ms: None,
                    witness: None,
                };
                return self.forward(pending, renewing);
            }
            Request::Range(_) => member.ask_read(id),
            request => match member.write(id, write_of(request)) {
                Ok(()) => {}
                // Rejected before it was proposed, so it was not executed.
                Err(_) => return,
            },
        }
        self.clients.pending.insert(id, pending);
        self.collect(at);
    }

    /// Takes a renewal to the leader. A member that knows no other leader waits until it leads.
    fn forward(&mut self, mut pending: Pending, mut renewing: Renewing) {
        let member = self.nodes[pending.at].member.as_ref().expect("it runs");
        let (progress, forwarding) = (member.frontend().progress(), renewing.forwarding);
        let (leader, term) = (forwarding.target(progress.leader()), progress.term());
        let to = self.nodes.iter().position(|node| Some(node.id) == leader);
        if let Some(to) = to {
            if !self.network.reach(pending.at, to) || self.nodes[to].member.is_none() {
                if let Ok(pause_ms) = forwarding.pause_ms(None, self.now) {
                    renewing.retry_ms = Some(self.now + pause_ms);
                    self.clients.wait(pending, renewing);
                }
                return;
            }
            let member = forwarding.local;
            (pending.at, renewing.witness) = (to, Some(Witness { member, term }));
        }
        renewing.retry_ms = None;
        self.renew(pending, renewing);
    }

    /// Forwards the renewals again whose pause is over.
    pub(super) fn forward_again(&mut self) {
        let now = self.now;
        let is_due = |renewing: &Renewing| renewing.retry_ms.is_some_and(|ms| ms <= now);
        let due = (self.clients.pending).extract_if(.., |_, pending| {
            pending.renewing.as_ref().is_some_and(is_due)
        });
        for (_, mut pending) in Vec::from_iter(due) {
            let renewing = pending.renewing.take().expect("it is due");
            self.forward(pending, renewing);
        }
    }

    /// Attempts a renewal on the current or a former leader. One without a response is not recorded.
    fn renew(&mut self, mut pending: Pending, mut renewing: Renewing) {
        let node = &mut self.nodes[pending.at];
        let awake = node.paused_until <= self.now;
        let Some(member) = node.member.as_mut().filter(|_| awake) else {
            return;
        };
        let (id, now_ms) = (pending.operation.id, self.now - node.started_at);
        let ttl = match member.renew_at(id, &mut renewing.renewal, now_ms, renewing.witness) {
            Ok(Some(ttl)) => ttl,
            Ok(None) => return self.clients.wait(pending, renewing),
            Err(_) => return,
        };
        let answer = h::LeaseAnswer {
            ttl,
            ..h::LeaseAnswer::default()
        };
        pending.operation.returned = self.ns();
        pending.operation.answer = Some(Answer::Lease(answer));
        self.clients.answered += 1;
        self.clients.lines.push(Line::Op(pending.operation));
    }

    /// Records the results of a member since the last call.
    pub(super) fn collect(&mut self, at: usize) {
        let answers: Vec<ClientResult> = {
            let answers = &self.nodes[at].answers;
            let mut held = answers.lock().expect("no holder panics");
            held.drain(..).collect()
        };
        for answer in answers {
            if answer.request < OPERATOR {
                self.record(at, answer.request, answer.result);
            }
        }
    }

    fn record(
        &mut self,
        at: usize,
        id: u64,
        result: Result<Option<tenet_state::Response>, ApiError>,
    ) {
        let pending = self.clients.pending.remove(&id);
        let mut pending = pending.expect("a request completes once");
        if let Some(renewing) = pending.renewing.take() {
            // The lessor has completed the waiter: retry.
            if result.is_ok() {
                self.renew(pending, renewing);
            }
            return;
        }
        let mut op = pending.operation;
        op.returned = self.ns();
        match result {
            Ok(Some(mut response)) => {
                let header = response.header_mut().and_then(Option::take);
                op.revision = header.expect("every response has a revision").revision;
                op.answer = Some(answer_of(response));
                if let Some(Answer::Grant(grant)) = &op.answer {
                    self.clients.leases.push(grant.lease);
                    self.clients.just_changed = Some(grant.lease);
                } else if let Request::Revoke(name) = &op.request {
                    self.clients.just_changed = Some(name.lease);
                }
            }
            Ok(None) => self.read(at, &mut op),
            Err(ApiError::Compacted) => op.answer = Some(Answer::Refused(Refusal::Compacted)),
            Err(ApiError::FutureRevision) => op.answer = Some(Answer::Refused(Refusal::Future)),
            Err(ApiError::LeaseNotFound) => {
                op.answer = Some(Answer::Refused(Refusal::LeaseNotFound));
            }
            Err(
                ApiError::Timeout
                | ApiError::TimeoutDueToLeaderFail
                | ApiError::LeaderChanged
                | ApiError::RequestTooManyRequests
                | ApiError::Stopped,
            ) => {}
            Err(ApiError::Corrupt) if self.nodes[at].state != NodeState::Intact => {}
            Err(other) => panic!("unexpected error of request {id}: {other:?}"),
        }
        self.clients.answered += u64::from(op.answer.is_some());
        if op.answer.is_some() || changes(&op.request) {
            self.clients.lines.push(Line::Op(op));
        }
    }

    /// Runs a read on the newest view, which the member has confirmed.
    fn read(&mut self, at: usize, op: &mut Operation) {
        let member = self.nodes[at].member.as_mut();
        let member = member.expect("it has just answered");
        let Request::Range(range) = &op.request else {
            panic!("unexpected read result for {:?}", op.request);
        };
        let found = match member.range(&range_of(range)) {
            Ok(found) => found,
            Err(error) => {
                let refusal = match ApiError::from(error) {
                    ApiError::Compacted => Refusal::Compacted,
                    ApiError::FutureRevision => Refusal::Future,
                    ApiError::Corrupt if self.nodes[at].state != NodeState::Intact => return,
                    other => panic!("unexpected error of a read: {other:?}"),
                };
                op.answer = Some(Answer::Refused(refusal));
                return;
            }
        };
        op.revision = found.header.map_or(0, |header| header.revision);
        op.answer = Some(Answer::Range(RangeAnswer {
            kvs: found.kvs.into_iter().map(kv_of).collect(),
            count: found.count,
            more: found.more,
        }));
    }

    /// Handles the stop of a member: its requests have an unknown outcome, and its watches need
    /// another member.
    pub(super) fn strand(&mut self, at: usize) {
        self.collect(at);
        let lost = self
            .clients
            .pending
            .extract_if(.., |_, pending| pending.at == at);
        let lines = lost.filter_map(|(_, Pending { operation, .. })| {
            changes(&operation.request).then_some(Line::Op(operation))
        });
        self.clients.lines.extend(lines);
        let stranded = self.clients.following.extract_if(.., |f| f.at == at);
        self.clients.stranded.extend(stranded.map(|f| f.watch));
    }

    /// Resumes watches without a member at a running one.
    pub(super) fn follow_again(&mut self) {
        for watch in std::mem::take(&mut self.clients.stranded) {
            match self.some_running() {
                Some(at) => self.follow(at, watch),
                None => self.clients.stranded.push(watch),
            }
        }
    }

    /// Opens a watch at a member, from its `start` on, with a stream of its own.
    pub(super) fn follow(&mut self, at: usize, watch: Watch) {
        let resumes = (watch.id > 0).then_some(watch.id);
        let id = self.clients.next();
        let watch = Watch {
            id,
            stream: id,
            resumes,
            call: self.ns(),
            ..watch
        };
        let member = self.nodes[at].member.as_ref().expect("it runs");
        let mut session = member.watches().open();
        session.request(watch_request(&watch), &AuthInfo::Member);
        self.clients.lines.push(Line::Watch(watch.clone()));
        self.clients
            .following
            .push(Following { at, watch, session });
    }

    /// Reads some events of a random watch.
    pub(super) fn pull_some(&mut self) -> bool {
        let count = self.clients.following.len() as u64;
        if count > 0 {
            let which = self.rng.below(count) as usize;
            if self.rng.below(4) == 0 {
                let progress = WatchRequest {
                    request_union: Some(RequestUnion::ProgressRequest(WatchProgressRequest {})),
                };
                self.clients.following[which]
                    .session
                    .request(progress, &AuthInfo::Member);
            }
            self.pull(which, 2_000);
        }
        count > 0
    }

    /// The current time of the history, in nanoseconds.
    fn ns(&self) -> i64 {
        self.now as i64 * 1_000_000
    }

    /// Reads all events of all watches.
    pub(super) fn pull_all(&mut self) {
        let mut more = true;
        while std::mem::take(&mut more) {
            for which in 0..self.clients.following.len() {
                let id = self.clients.following[which].watch.id;
                more |= matches!(self.pull(which, 10_000), Pulled::Part);
                // A watch that was cancelled by a compaction was replaced by a new one.
                more |= self.clients.following[which].watch.id != id;
            }
        }
    }

    fn pull(&mut self, which: usize, budget: usize) -> Pulled {
        let mut out: Vec<Bytes> = Vec::new();
        let following = &mut self.clients.following[which];
        let pulled = pull_whole(&mut following.session, budget, &mut out);
        let mut ended = false;
        for response in out {
            let at = self.ns();
            let watch = &mut self.clients.following[which].watch;
            let response = WatchResponse::decode(&response[..]).expect("it was just encoded");
            let response = watch_response_of(watch, at, response);
            if let Some(last) = response.events.last() {
                watch.start = last.kv.modified + 1;
            }
            if response.canceled {
                watch.start = response.compacted;
                ended = true;
            }
            self.clients.lines.push(Line::WatchResponse(response));
        }
        if ended {
            let Following { at, watch, .. } = self.clients.following.remove(which);
            self.follow(at, Watch { id: 0, ..watch });
        } else if let Pulled::Unreadable(_) = pulled {
            // Its stream has ended, and its client resumes.
            let Following { at, watch, .. } = self.clients.following.remove(which);
            self.follow(at, watch);
        }
        pulled
    }
}

/// Whether the execution of a request is visible to others.
fn changes(request: &Request) -> bool {
    !matches!(request, Request::Range(_) | Request::KeepAlive(_))
}
