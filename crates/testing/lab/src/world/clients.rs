//! Simulated clients and their requests.
//!
//! A member holds a request until it knows a leader, then proposes or forwards it, and answers once
//! it has applied the entry itself. A client gives up after [`PATIENCE_US`]. The outcome of a write
//! that was proposed is unknown then.

use std::collections::{BTreeMap, BTreeSet};

use tenet_proto::raftpb::Entry;
use tenet_raft::ProposeError;

use super::{Due, TICK_US, World};
use crate::entry::Put;
use crate::tell::{Cause, said};
use crate::trace::{ClientOp, Condition, Outcome};

/// The time after which a client gives up, which is the default of `etcdctl`.
const PATIENCE_US: u64 = 5_000_000;
/// The time after which a member repeats an unanswered ReadIndex request.
const READ_RETRY_US: u64 = 5 * TICK_US;

/// The requests of all clients.
#[derive(Debug, Default)]
pub(super) struct Clients {
    /// All requests by number, from 1.
    all: BTreeMap<u64, Client>,
    /// The numbers of the requests without an answer.
    waiting: BTreeSet<u64>,
    /// The request of each ReadIndex round, by the unique number of the round.
    reads: BTreeMap<u64, u64>,
}

#[derive(Debug)]
struct Client {
    op: ClientOp,
    at: usize,
    wish: Wish,
}

#[derive(Clone, Debug)]
enum Wish {
    Write {
        key: String,
        value: String,
        /// Whether a core has appended or forwarded it.
        proposed: bool,
    },
    Read {
        key: String,
        /// When the last ReadIndex request was made.
        asked_us: Option<u64>,
        /// The index that must be applied before the read is answered.
        index: Option<u64>,
    },
}

impl Clients {
    fn waiting_at(&self, at: usize) -> Vec<u64> {
        let waiting = self.waiting.iter().copied();
        waiting.filter(|id| self.all[id].at == at).collect()
    }
}

impl World<'_> {
    fn client(&mut self, node: u64, what: String, wish: Wish) -> u64 {
        let id = self.clients.all.len() as u64 + 1;
        let op = ClientOp {
            id,
            node,
            what,
            at_us: self.recorder.time(self.now_us),
            state: Outcome::Waiting,
            answer: None,
            stale: false,
            done_us: None,
        };
        self.recorder.show_client(op.clone());
        let at = node as usize - 1;
        self.clients.all.insert(id, Client { op, at, wish });
        self.clients.waiting.insert(id);
        self.schedule(self.now_us + PATIENCE_US, Due::GiveUp(id));
        id
    }

    pub(super) fn write(&mut self, node: u64, key: String, value: String) {
        let what = format!("{key}={value}");
        let text = format!("A client asks node {node} to write {what}");
        let wish = Wish::Write {
            key,
            value,
            proposed: false,
        };
        let id = self.client(node, format!("write {what}"), wish);
        self.record(Some(node as usize - 1), None, said("write", text, ""));
        self.begin_request(id);
    }

    pub(super) fn read(&mut self, node: u64, key: String, linearizable: bool) {
        let at = node as usize - 1;
        let how = match linearizable {
            true => "and wants the newest",
            false => "and takes what it has",
        };
        let text = format!("A client asks node {node} for {key} {how}");
        let wish = Wish::Read {
            key,
            asked_us: None,
            index: (!linearizable).then_some(0),
        };
        let what = match &wish {
            Wish::Read { key, .. } if linearizable => format!("read {key}"),
            Wish::Read { key, .. } => format!("read {key} here"),
            Wish::Write { .. } => unreachable!("a read"),
        };
        let id = self.client(node, what, wish);
        self.record(Some(at), None, said("read", text, ""));
        self.begin_request(id);
    }

    /// Hands a new request to its member. A paused member serves it later; without a running member
    /// it fails.
    fn begin_request(&mut self, id: u64) {
        let at = self.clients.all[&id].at;
        match self.nodes[at].condition {
            Condition::Up => self.serve(id),
            Condition::Paused => {}
            condition => {
                let why = super::members::reason(condition, at as u64 + 1);
                self.finish(id, Outcome::Refused, "nobody answers", why);
            }
        }
    }

    /// Hands the waiting requests to the core again, since it may know a leader now.
    pub(super) fn ask_again(&mut self, at: usize) {
        for id in self.clients.waiting_at(at) {
            self.serve(id);
        }
    }

    fn serve(&mut self, id: u64) {
        let Client { at, wish, .. } = &self.clients.all[&id];
        let (at, now_us) = (*at, self.now_us);
        match wish.clone() {
            Wish::Write { proposed: true, .. } => {}
            Wish::Write { key, value, .. } => self.propose(id, at, key, value),
            Wish::Read { index: Some(_), .. } => self.maybe_answer_read(id),
            Wish::Read { asked_us, .. } => {
                if asked_us.is_none_or(|asked_us| now_us >= asked_us + READ_RETRY_US) {
                    self.ask_for_read(id, at, asked_us.is_none());
                }
            }
        }
    }

    fn propose(&mut self, id: u64, at: usize, key: String, value: String) {
        let put = Put {
            client: id,
            key: key.clone(),
            value: value.clone(),
        };
        let proposed = self.core(at, |raft| raft.propose(vec![put.encode().into()]));
        match proposed {
            Some(Ok(_)) => {
                self.set_wish(
                    id,
                    Wish::Write {
                        key,
                        value,
                        proposed: true,
                    },
                );
                self.tell(at, &Cause::Proposed, None);
            }
            Some(Err(ProposeError::Removed)) => {
                let why = "it was removed from the configuration";
                self.finish(id, Outcome::Refused, "refused", why);
            }
            // The request waits for a leader until the client gives up.
            Some(Err(_)) | None => {}
        }
    }

    fn ask_for_read(&mut self, id: u64, at: usize, is_first: bool) {
        let leaderless = |raft: &mut tenet_raft::Raft<_>| raft.leader().is_zero();
        if self.core(at, leaderless) != Some(false) {
            return;
        }
        let number = self.number();
        self.clients.reads.insert(number, id);
        self.group.read_begins(number);
        let context = number.to_le_bytes().to_vec().into();
        self.core(at, |raft| raft.read_index(context));
        if let Some(client) = self.clients.all.get_mut(&id)
            && let Wish::Read { asked_us, .. } = &mut client.wish
        {
            *asked_us = Some(self.now_us);
        }
        match is_first {
            true => self.tell(at, &Cause::Asked, None),
            false => self.tell(at, &Cause::Tick(None), None),
        }
    }

    fn set_wish(&mut self, id: u64, wish: Wish) {
        if let Some(client) = self.clients.all.get_mut(&id) {
            client.wish = wish;
        }
    }

    /// Notes the indexes of confirmed reads, and answers them if these are applied already.
    pub(super) fn may_read(&mut self, at: usize, reads: &[(u64, u64)]) {
        for (number, confirmed) in reads {
            let Some(id) = self.clients.reads.remove(number) else {
                continue;
            };
            if let Some(client) = self.clients.all.get_mut(&id)
                && let Wish::Read { index, .. } = &mut client.wish
                && index.is_none()
                && client.at == at
            {
                *index = Some(*confirmed);
                self.maybe_answer_read(id);
            }
        }
    }

    fn maybe_answer_read(&mut self, id: u64) {
        let Client { at, wish, .. } = &self.clients.all[&id];
        let Wish::Read {
            key,
            index,
            asked_us,
        } = wish
        else {
            return;
        };
        let applied = self.group.members[*at].machine.applied.get();
        let Some(needed) = index.filter(|index| *index <= applied) else {
            return;
        };
        if !self.clients.waiting.contains(&id) {
            return;
        }
        let (key, linearizable) = (key.clone(), asked_us.is_some());
        let history = &self.recorder.history;
        let found = history.value(&key, applied).map(str::to_owned);
        let newest = history.newest(&key).map(str::to_owned);
        let say = |value: &Option<String>| match value {
            Some(value) => format!("{key}={value}"),
            None => format!("{key} is not set"),
        };
        let stale = !linearizable && found != newest;
        let why = match (linearizable, stale) {
            (true, _) => format!(
                "everything up to entry {needed} was committed when it was asked for, and this \
                 member has applied it"
            ),
            (false, true) => format!(
                "it has asked nobody, and has applied entries up to {applied}: by now {}",
                say(&newest)
            ),
            (false, false) => format!(
                "it has asked nobody, and has applied entries up to {applied}: this may be old"
            ),
        };
        let answer = found.unwrap_or_else(|| "not set".to_owned());
        if let Some(client) = self.clients.all.get_mut(&id) {
            client.op.stale = stale;
        }
        self.finish(id, Outcome::Done, &answer, why);
    }

    /// Answers the clients of a member whose writes it has applied.
    pub(super) fn answer_clients(&mut self, at: usize, applied: &[Entry]) {
        for entry in applied {
            let Some(put) = Put::decode(entry) else {
                continue;
            };
            let waits = self.clients.waiting.contains(&put.client);
            if waits && self.clients.all[&put.client].at == at {
                let why = format!("entry {} is committed and applied here", entry.index);
                self.finish(put.client, Outcome::Done, "written", why);
            }
        }
        self.ask_again(at);
    }

    pub(super) fn give_up(&mut self, id: u64) {
        if !self.clients.waiting.contains(&id) {
            return;
        }
        let (state, why) = match &self.clients.all[&id].wish {
            Wish::Write { proposed: true, .. } => (
                Outcome::Unknown,
                "after 5 s the entry is not known to be committed: it may be lost, or committed \
                 later",
            ),
            Wish::Write { .. } => (
                Outcome::Refused,
                "after 5 s there is no leader to take it, so it is not written",
            ),
            Wish::Read { .. } => (
                Outcome::Refused,
                "after 5 s nobody has confirmed what is committed, and what is old is not given",
            ),
        };
        self.finish(id, state, "timed out", why);
    }

    /// Fails the waiting requests at a member that has ended.
    pub(super) fn disappoint_clients(&mut self, at: usize) {
        for id in self.clients.waiting_at(at) {
            let taken = matches!(
                self.clients.all[&id].wish,
                Wish::Write { proposed: true, .. }
            );
            let (state, why) = match taken {
                true => (
                    Outcome::Unknown,
                    "the member is gone; others may have the entry",
                ),
                false => (
                    Outcome::Refused,
                    "the member is gone before it could do anything",
                ),
            };
            self.finish(id, state, "connection lost", why);
        }
    }

    /// Ends a request with an outcome.
    fn finish(&mut self, id: u64, state: Outcome, answer: &str, why: impl Into<String>) {
        let done_us = self.recorder.time(self.now_us);
        self.clients.waiting.remove(&id);
        let Some(client) = self.clients.all.get_mut(&id) else {
            return;
        };
        client.op.state = state;
        client.op.answer = Some(answer.to_owned());
        client.op.done_us = Some(done_us);
        let (op, at) = (client.op.clone(), client.at);
        let (node, what) = (op.node, &op.what);
        let kind = match &client.wish {
            Wish::Write { .. } => "write",
            Wish::Read { .. } => "read",
        };
        let text = match (state, kind) {
            (Outcome::Done, "read") if op.stale => {
                format!("Node {node} answers with what is old ({what}: {answer})")
            }
            (Outcome::Done, "read") => format!("Node {node} answers ({what}: {answer})"),
            (Outcome::Done, _) => format!("Node {node} tells its client that it is done ({what})"),
            (Outcome::Unknown, _) => {
                format!("The client of node {node} does not know whether it is done ({what})")
            }
            _ => format!("The client of node {node} gets nothing ({what})"),
        };
        self.recorder.show_client(op);
        self.record(Some(at), None, said(kind, text, why));
    }
}
