//! A group of Raft cores with their disks and state machines, and the checkers of their behaviour.
//!
//! The caller drives the group: it passes inputs to the cores, calls [`Group::turn`] until there is
//! no output left, delivers the messages, and decides when disks and state machines make progress.
//! The group has no time and no network.

use tenet_base::{Index, MemberId, Term};
use tenet_check::raft::{
    Chain, Commits, Durable, Elections, Log, Logs, OneChange, Property, Reads, Verdict, Violation,
    Voters, counted,
};
use tenet_proto::raftpb::Message;
use tenet_raft::{ReadState, Role, StepError};

use super::disk::machine_of;
use super::{Member, Sabotage};

/// The checkers. Properties that need the same state share one.
#[derive(Debug, Default)]
struct Checkers {
    elections: Elections,
    logs: Logs,
    commits: Commits,
    reads: Reads,
}

/// A group of members with its checkers.
#[derive(Debug)]
pub struct Group {
    /// The members, ordered by id from 1 on.
    pub members: Vec<Member>,
    /// A deliberate mistake of the driver.
    pub(super) sabotage: Option<Sabotage>,
    checkers: Checkers,
    broken: Option<Violation>,
}

/// The outputs of a core that the caller has to handle.
#[derive(Debug, Default)]
pub struct Turn {
    /// Messages to be sent now.
    pub messages: Vec<Message>,
    /// Whether a snapshot replaces the log of the core.
    pub takes_snapshot: bool,
    /// Confirmed reads, by number, with the index that must be applied first.
    pub reads: Vec<(u64, Index)>,
}

/// The number of the read with this context.
pub(super) fn read_number(context: &[u8]) -> u64 {
    u64::from_le_bytes(context.try_into().expect("eight bytes"))
}

impl Group {
    /// Creates a group of new members.
    #[must_use]
    pub fn new(count: u64, sabotage: Option<Sabotage>) -> Self {
        Group {
            members: (1..=count).map(MemberId).map(Member::new).collect(),
            sabotage,
            checkers: Checkers::default(),
            broken: None,
        }
    }

    /// Carries out the next output of a core. `None` if there is none.
    pub fn turn(&mut self, at: usize) -> Option<Turn> {
        let raft = self.members[at].raft.as_mut()?;
        if !raft.has_output() {
            return None;
        }
        let leads = raft.role() == Role::Leader;
        let output = raft.take_output();
        let mut turn = Turn {
            messages: output.messages,
            ..Turn::default()
        };
        let id = self.members[at].id;
        if let Some(mut append) = output.append {
            if let Some(snapshot) = &append.snapshot {
                turn.takes_snapshot = true;
                let machine = machine_of(snapshot);
                let term = Term(snapshot.term());
                self.members[at].log = Log::new(machine.applied, term, machine.state);
            }
            let log = &mut self.members[at].log;
            let verdict = self.checkers.logs.appends(id, leads, log, &append.entries);
            self.record(verdict);
            if self.sabotage == Some(Sabotage::ResponsesAtOnce) {
                turn.messages.append(&mut append.responses);
            }
            self.members[at].write(append, self.sabotage);
        }
        if !output.committed.is_empty() {
            self.members[at].applying.push_back(output.committed);
        }
        let reads = output.read_states.iter();
        turn.reads = reads.map(|read| self.read_ends(at, read)).collect();
        Some(turn)
    }

    /// Makes the oldest append of a member durable. Returns the messages that may be sent now.
    pub fn sync(&mut self, at: usize) -> Vec<Message> {
        self.members[at].sync_one(self.sabotage)
    }

    /// Registers a read. Its number must be new and is the context of the request to the core.
    pub fn read_begins(&mut self, number: u64) {
        self.checkers.reads.begins(number, self.committed());
    }

    fn read_ends(&mut self, at: usize, read: &ReadState) -> (u64, Index) {
        let number = read_number(&read.context);
        let member = &self.members[at];
        let raft = member.raft.as_ref().expect("it has just answered");
        let (id, term) = (member.id, raft.term());
        let verdict = self.checkers.reads.ends(id, number, read.index);
        self.record(verdict);
        if let Some(commit_term) = self.checkers.commits.term_of(read.index) {
            self.record(Reads::in_term(id, term, commit_term));
        }
        (number, read.index)
    }

    /// Checks the state of a member. To be called when its core has no outputs left.
    pub fn look_at(&mut self, at: usize) {
        let member = &self.members[at];
        let Some(raft) = &member.raft else { return };
        let (id, term, leads) = (member.id, raft.term(), raft.role() == Role::Leader);
        let commit = Index(raft.hard_state().commit);
        let machine = (member.machine.applied, member.machine.state);
        match self.checkers.commits.commits(id, term, commit, &member.log) {
            Err(violation) => return self.record(Err(violation)),
            Ok(news) if leads => self.leader_commits(at, term, &news),
            Ok(_) => {}
        }
        let verdict = self.checkers.commits.applied(id, machine.0, machine.1);
        self.record(verdict);
        if leads {
            let (checkers, log) = (&mut self.checkers, &self.members[at].log);
            let verdict = checkers
                .elections
                .leads(id, term, log, &checkers.commits)
                .and_then(|()| OneChange::holds(id, log, checkers.commits.last()));
            self.record(verdict);
        }
    }

    fn leader_commits(&mut self, at: usize, term: Term, news: &[(Index, Chain)]) {
        for (index, chain) in news {
            let verdict = self.checkers.elections.committed(term, *index, *chain);
            self.record(verdict);
        }
        let Some((last, _)) = news.last() else { return };
        let member = &self.members[at];
        let Some(entry_term) = member.log.term(*last) else {
            return;
        };
        let disk = |id: MemberId| {
            let disk = &self.members[id.get() as usize - 1].disk;
            Durable {
                id,
                term: disk.term(*last),
                in_snapshot: *last <= disk.base.0,
            }
        };
        let verdict = self
            .voters_of(at)
            .hold(member.id, *last, entry_term, disk)
            .and_then(|()| counted(member.id, term, *last, entry_term));
        self.record(verdict);
    }

    /// The configuration of a leader.
    pub(super) fn voters_of(&self, at: usize) -> Voters {
        let raft = self.members[at].raft.as_ref().expect("a leader runs");
        let halves = &raft.tracker().configuration.voters;
        Voters {
            incoming: halves.incoming.ids().to_vec(),
            outgoing: halves.outgoing.ids().to_vec(),
        }
    }

    /// Handles a message that a core has rejected. Rejected proposals, and messages from removed
    /// members, are normal; any other error is a violation.
    pub fn refused(&mut self, error: StepError) {
        let property = match error {
            StepError::Proposal(_) | StepError::UnknownPeer(_) => return,
            StepError::SecondLeader { .. } => Property::ElectionSafety,
            StepError::LostEntries { .. } => Property::CommittedIsDurable,
            StepError::ForkedLog { .. } => Property::LeaderCompleteness,
            other => panic!("a message of a member was rejected: {other}"),
        };
        self.record(Err(Violation::new(property, error.to_string())));
    }

    /// Keeps the first violation.
    pub(super) fn record(&mut self, verdict: Verdict) {
        if let (Err(violation), None) = (verdict, &self.broken) {
            self.broken = Some(violation);
        }
    }

    /// The first violation.
    #[must_use]
    pub fn broken(&self) -> Option<&Violation> {
        self.broken.as_ref()
    }

    /// The highest commit index of all members.
    #[must_use]
    pub fn committed(&self) -> Index {
        self.checkers.commits.last()
    }

    /// The latest term that has had a leader.
    #[must_use]
    pub fn latest_term(&self) -> Term {
        self.checkers.elections.latest_term()
    }

    /// Number of elections that were won.
    #[must_use]
    pub fn elections(&self) -> u64 {
        self.checkers.elections.count()
    }

    /// Number of confirmed reads.
    #[must_use]
    pub fn reads(&self) -> u64 {
        self.checkers.reads.answered()
    }

    /// The running member that leads the latest term.
    #[must_use]
    pub fn leader(&self) -> Option<usize> {
        let leads = |member: &Member| {
            let raft = member.raft.as_ref()?;
            (raft.role() == Role::Leader).then(|| raft.term())
        };
        let terms = self.members.iter().enumerate();
        let leaders = terms.filter_map(|(at, member)| Some((leads(member)?, at)));
        leaders.max().map(|(_, at)| at)
    }
}
