//! Builds the recorded state of members, and its changes since the last event.
//!
//! Logs are compared from the end: if two entries have the same index and term, all entries before
//! them are the same (log matching, which the checkers verify). The keys of a member follow from
//! its applied index, since all members apply the same entries. Nothing here changes a member.

use std::collections::BTreeMap;

use tenet_base::Index;
use tenet_proto::raftpb::Entry;
use tenet_raft::tracker::{self, ProgressState};
use tenet_sim::raft::Member;

use crate::entry::{self, Put};
use crate::input::DiskState;
use crate::trace::{
    Cell, Change, Condition, LogChange, NodeState, Place, Progress, Role, Sending, Timer, Vitals,
};

/// The state of a member outside its consensus core.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Around {
    pub(crate) condition: Condition,
    pub(crate) disk: DiskState,
    pub(crate) timer: Option<Timer>,
}

/// The current state of a member.
pub(crate) fn vitals(member: &Member, around: Around) -> Vitals {
    let (first, last) = bounds(member);
    let snapshot = Place {
        index: first - 1,
        term: term(member, first - 1).unwrap_or_default(),
    };
    let common = Vitals {
        state: around.condition,
        disk: around.disk,
        timer: around.timer,
        applied: member.machine.applied.get(),
        synced: member.disk.last().get().min(last),
        writing: member.writing.len() as u64,
        first,
        snapshot,
        ..Vitals::default()
    };
    let Some(raft) = &member.raft else {
        let (hard, cut) = (&member.disk.hard_state, &member.disk.cut);
        return Vitals {
            term: hard.term,
            vote: hard.vote,
            commit: hard.commit.max(cut.applied.get()),
            applied: cut.applied.get(),
            voters: cut.conf_state.voters.clone(),
            learners: cut.conf_state.learners.clone(),
            ..common
        };
    };
    let status = raft.status();
    let configuration = &status.configuration;
    let ids = |set: &tenet_raft::quorum::MemberSet| set.ids().iter().map(|id| id.get()).collect();
    let role = match status.role {
        tenet_raft::Role::Follower if configuration.learners.contains(status.id) => Role::Learner,
        tenet_raft::Role::Follower => Role::Follower,
        tenet_raft::Role::PreCandidate => Role::PreCandidate,
        tenet_raft::Role::Candidate => Role::Candidate,
        tenet_raft::Role::Leader => Role::Leader,
    };
    let progress = || {
        let all = status.progress.iter();
        all.map(|(id, progress)| (id.get(), progress_of(progress)))
            .collect()
    };
    let votes = || {
        let votes = raft.tracker().votes().iter();
        votes.map(|(id, yes)| (id.get(), *yes)).collect()
    };
    Vitals {
        role,
        term: status.term.get(),
        vote: status.vote.get(),
        leader: status.leader.get(),
        commit: status.commit.get(),
        progress: (role == Role::Leader).then(progress),
        votes: matches!(role, Role::Candidate | Role::PreCandidate).then(votes),
        voters: ids(&configuration.voters.incoming),
        learners: ids(&configuration.learners),
        joint: configuration
            .voters
            .is_joint()
            .then(|| ids(&configuration.voters.outgoing)),
        ..common
    }
}

fn progress_of(progress: &tracker::Progress) -> Progress {
    Progress {
        matched: progress.matched.get(),
        next: progress.next.get(),
        state: match progress.state {
            ProgressState::Probe => Sending::Probe,
            ProgressState::Replicate => Sending::Replicate,
            ProgressState::Snapshot => Sending::Snapshot,
        },
        active: progress.recent_active,
    }
}

/// The first and last index of a member's log, or of its disk while it is down.
fn bounds(member: &Member) -> (u64, u64) {
    let disk = (member.disk.base.0.get() + 1, member.disk.last().get());
    match member.raft {
        None => disk,
        Some(_) => (
            disk.0.max(member.log.base().get() + 1),
            member.log.last().get(),
        ),
    }
}

/// The term of an entry, or of the index before the first one.
pub(crate) fn term(member: &Member, index: u64) -> Option<u64> {
    let term = match member.raft {
        None if index == member.disk.base.0.get() => Some(member.disk.base.1),
        None => member.disk.term(Index(index)),
        Some(_) => member.log.term(Index(index)),
    };
    term.map(|term| term.get())
}

/// An entry of a member's log, whether it is durable yet or not.
pub(crate) fn entry(member: &Member, index: u64) -> Option<&Entry> {
    let writing = member.writing.iter().rev().map(|w| &w.entries);
    let found = |entries: &'_ Vec<Entry>| {
        let first = entries.first()?.index;
        index
            .checked_sub(first)
            .filter(|at| *at < entries.len() as u64)
    };
    for entries in writing.chain([&member.disk.entries]) {
        if let Some(at) = found(entries) {
            return entries.get(at as usize);
        }
    }
    None
}

/// The description of an entry.
pub(crate) fn cell(member: &Member, index: u64) -> Option<Cell> {
    entry(member, index).map(entry::cell)
}

/// The terms of the entries of a log, as last recorded.
#[derive(Clone, Debug, Default)]
pub(crate) struct Terms {
    first: u64,
    terms: Vec<u64>,
}

impl Terms {
    pub(crate) fn last(&self) -> u64 {
        self.first + self.terms.len() as u64 - 1
    }

    pub(crate) fn term(&self, index: u64) -> Option<u64> {
        let at = index.checked_sub(self.first)?;
        self.terms.get(at as usize).copied()
    }

    /// Updates to the current log of `member`. Returns the change, if there is one.
    fn follow(&mut self, member: &Member) -> Option<LogChange> {
        let (first, last) = bounds(member);
        if first < self.first || first > self.last() + 1 {
            self.terms.clear();
        } else {
            self.terms.drain(..(first - self.first) as usize);
        }
        self.first = first;
        let mut common = last.min(self.last());
        while common >= first && self.term(common) != term(member, common) {
            common -= 1;
        }
        if common == last && common == self.last() {
            return None;
        }
        self.terms.truncate((common + 1 - first) as usize);
        let known = |index| cell(member, index).expect("a log is on its disk or on its way there");
        let cells: Vec<_> = (common + 1..=last).map(known).collect();
        self.terms.extend(cells.iter().map(|cell| cell.term));
        Some(LogChange {
            from: common + 1,
            cells,
        })
    }
}

/// The writes that members apply, by index. Other entries are `None`.
#[derive(Clone, Debug, Default)]
pub(crate) struct History(Vec<Option<Put>>);

impl History {
    /// Adds the entries that `member` was the first to apply.
    pub(crate) fn learn(&mut self, member: &Member) {
        let known = self.0.len() as u64;
        for index in known + 1..=member.machine.applied.get() {
            self.0.push(entry(member, index).and_then(Put::decode));
        }
    }

    /// The keys written by the entries after `from` up to `to`.
    pub(crate) fn between(&self, from: u64, to: u64) -> BTreeMap<String, String> {
        let to = (to as usize).min(self.0.len());
        let puts = self.0[(from as usize).min(to)..to].iter().flatten();
        puts.map(|put| (put.key.clone(), put.value.clone()))
            .collect()
    }

    /// The value of a key after the entry `applied`.
    pub(crate) fn value(&self, key: &str, applied: u64) -> Option<&str> {
        let until = (applied as usize).min(self.0.len());
        let mut puts = self.0[..until].iter().rev().flatten();
        puts.find(|put| put.key == key)
            .map(|put| put.value.as_str())
    }

    /// The newest value of a key.
    pub(crate) fn newest(&self, key: &str) -> Option<&str> {
        self.value(key, self.0.len() as u64)
    }
}

/// The last recorded state of a member.
#[derive(Clone, Debug, Default)]
pub(crate) struct Shown {
    pub(crate) vitals: Vitals,
    pub(crate) log: Terms,
}

impl Shown {
    /// Records the complete state of a member.
    pub(crate) fn whole(member: &Member, around: Around, history: &History) -> (Shown, NodeState) {
        let mut shown = Shown {
            vitals: vitals(member, around),
            log: Terms {
                first: 1,
                terms: Vec::new(),
            },
        };
        let log = shown.log.follow(member);
        let state = NodeState {
            kv: history.between(0, shown.vitals.applied),
            vitals: shown.vitals.clone(),
            log: log.map_or(Vec::new(), |change| change.cells),
        };
        (shown, state)
    }

    /// Updates to the current state of the member and adds the differences to `change`. Returns the
    /// number of entries and keys that were added.
    pub(crate) fn follow(
        &mut self,
        member: &Member,
        now: Vitals,
        history: &History,
        change: &mut Change,
    ) -> usize {
        let id = member.id.get();
        if now.state == Condition::Absent {
            self.vitals = now;
            return 0;
        }
        let mut vitals = self.vitals.change_to(&now);
        if self.vitals.state == Condition::Absent {
            vitals = now.as_change();
            let empty = LogChange {
                from: now.first,
                cells: Vec::new(),
            };
            change.logs.insert(id, empty);
        }
        let mut size = 0;
        let (before, after) = (self.vitals.applied, now.applied);
        if after < before {
            let kv = history.between(0, after);
            size += kv.len();
            vitals.kv = Some(kv);
        } else if after > before {
            let puts = history.between(before, after);
            size += puts.len();
            if !puts.is_empty() {
                change.puts.insert(id, puts);
            }
        }
        if vitals != Default::default() {
            change.nodes.insert(id, vitals);
        }
        if let Some(log) = self.log.follow(member) {
            size += log.cells.len();
            change.logs.insert(id, log);
        }
        self.vitals = now;
        size
    }
}
