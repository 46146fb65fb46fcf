//! One simulated member: its Raft core, disk and state machine.
//!
//! A crash loses all or a part of the unsynced appends. The caller decides when appends are durable
//! and entries are applied. The member can make deliberate mistakes (see [`Sabotage`]).

use std::collections::VecDeque;

use prost::Message as _;
use tenet_base::{Index, MemberId};
use tenet_check::raft::Log;
use tenet_proto::raftpb::{ConfChange, ConfChangeV2, Entry, EntryType, HardState, Message};
use tenet_raft::{Append, AppendDone, Config, MemoryLog, Raft, confchange};

use super::Sabotage;
use super::disk::{Disk, Machine, Writing, machine_of};

/// A simulated member.
#[derive(Debug)]
pub struct Member {
    /// Its id.
    pub id: MemberId,
    /// `None` while it is down.
    pub raft: Option<Raft<MemoryLog>>,
    /// Its durable state.
    pub disk: Disk,
    /// Its log in the form of the checkers.
    pub log: Log,
    /// Appends that are not durable yet, oldest first.
    pub writing: VecDeque<Writing>,
    /// Batches of committed entries that are not applied yet.
    pub applying: VecDeque<Vec<Entry>>,
    /// Its state machine.
    pub machine: Machine,
    /// Whether the disk hangs.
    pub hangs: bool,
    /// Whether the disk is slow.
    pub slow: bool,
}

impl Member {
    /// Creates a member that has never run.
    #[must_use]
    pub fn new(id: MemberId) -> Self {
        let disk = Disk::default();
        Member {
            id,
            raft: None,
            log: log_of(&disk),
            disk,
            writing: VecDeque::new(),
            applying: VecDeque::new(),
            machine: Machine::default(),
            hangs: false,
            slow: false,
        }
    }

    /// Starts from the durable state.
    ///
    /// # Panics
    /// If that is not valid, because of a mistake of the driver.
    pub fn start(&mut self, config: Config) {
        let disk = &self.disk;
        let cut = &disk.cut;
        assert!(
            cut.applied <= disk.last(),
            "{} has applied {}, its log ends at {}",
            self.id,
            cut.applied,
            disk.last()
        );
        let hard_state = HardState {
            commit: disk.hard_state.commit.max(cut.applied.get()),
            ..disk.hard_state
        };
        let base = (disk.base.0, disk.base.1);
        let entries = disk.entries.clone();
        let mut log = MemoryLog::with_state(hard_state, cut.conf_state.clone(), base, entries);
        offer_snapshot(&mut log, cut);
        self.log = log_of(disk);
        self.machine = cut.clone();
        let config = Config {
            applied: cut.applied,
            ..config
        };
        // Mixed, as in a cluster with members of etcd.
        let has_short_reads = (config.seed ^ config.id.get()).is_multiple_of(2);
        let raft = Raft::new(config, log).expect("the durable state is valid");
        self.raft = Some(match has_short_reads {
            true => raft.with_short_reads(),
            false => raft,
        });
    }

    /// Stops at once. Returns the appends that were not durable, oldest first; the caller decides
    /// which of them reach the disk.
    pub fn stop(&mut self) -> VecDeque<Writing> {
        self.raft = None;
        self.applying.clear();
        self.hangs = false;
        std::mem::take(&mut self.writing)
    }

    /// Queues an append of the core.
    pub(super) fn write(&mut self, append: Append, sabotage: Option<Sabotage>) {
        let mut writing = Writing {
            hard_state: append.hard_state,
            entries: append.entries,
            snapshot: append.snapshot,
            must_sync: append.must_sync,
            responses: append.responses,
            done: None,
        };
        if sabotage == Some(Sabotage::DoneBeforeDurable) {
            self.report(&writing, append.done);
        } else {
            writing.done = Some(append.done);
        }
        self.writing.push_back(writing);
    }

    /// Makes the oldest append durable. Returns the messages that may be sent now.
    pub(super) fn sync_one(&mut self, sabotage: Option<Sabotage>) -> Vec<Message> {
        let Some(mut writing) = self.writing.pop_front() else {
            return Vec::new();
        };
        self.disk.write(&writing, sabotage);
        if let Some(done) = writing.done.take() {
            self.report(&writing, done);
        }
        writing.responses
    }

    fn report(&mut self, writing: &Writing, done: AppendDone) {
        let raft = self.raft.as_mut().expect("only a running member writes");
        let log = raft.log_mut();
        if let Some(state) = writing.hard_state {
            log.set_hard_state(state);
        }
        if let Some(snapshot) = &writing.snapshot {
            log.apply_snapshot(snapshot.clone())
                .expect("snapshots only go forward");
            self.machine = machine_of(snapshot);
        }
        log.append(writing.entries.clone());
        raft.append_done(done);
    }

    /// Applies the oldest batch. Returns whether there was one.
    ///
    /// # Panics
    /// If the core has skipped an entry.
    pub fn apply_one(&mut self) -> bool {
        let Some(batch) = self.applying.pop_front() else {
            return false;
        };
        let raft = self.raft.as_mut().expect("only a running member applies");
        for entry in &batch {
            // A snapshot may have overtaken the batch.
            if entry.index() <= self.machine.applied {
                continue;
            }
            let (index, next) = (entry.index(), self.machine.applied.next());
            assert_eq!(index, next, "{} skips entries", self.id);
            self.machine.state = self.machine.state.then(entry);
            self.machine.applied = index;
            if let Some(change) = conf_change(entry) {
                self.machine.conf_state = raft
                    .apply_conf_change(&change)
                    .expect("proposed changes are valid");
            }
        }
        raft.apply_done(batch.last().expect("batches are not empty").index());
        true
    }

    /// Flushes the state machine, if the durable log has all entries that it has applied.
    pub fn cut(&mut self) {
        if let Some(raft) = &mut self.raft
            && self.machine.applied <= self.disk.last()
        {
            self.disk.cut = self.machine.clone();
            offer_snapshot(raft.log_mut(), &self.disk.cut);
        }
    }

    /// Gives the core a snapshot of the current state machine, to be sent to slow followers.
    pub fn offer(&mut self) {
        if let Some(raft) = &mut self.raft {
            offer_snapshot(raft.log_mut(), &self.machine);
        }
    }

    /// Compacts the log up to `index`, but not beyond the last flush of the state machine.
    pub fn compact(&mut self, index: Index) {
        let Some(raft) = &mut self.raft else { return };
        let index = index.min(self.disk.cut.applied);
        if index > self.disk.base.0 && raft.log_mut().compact(index).is_ok() {
            self.disk.compact(index);
        }
    }
}

fn log_of(disk: &Disk) -> Log {
    let (index, term, chain) = disk.base;
    Log::new(index, term, chain).with_entries(&disk.entries)
}

fn offer_snapshot(log: &mut MemoryLog, cut: &Machine) {
    let state = cut.state.0.to_le_bytes().to_vec().into();
    // An error is fine: there is a later snapshot already, or the index is compacted.
    let _ = log.create_snapshot(cut.applied, cut.conf_state.clone(), state);
}

fn conf_change(entry: &Entry) -> Option<ConfChangeV2> {
    match EntryType::try_from(entry.entry_type).expect("only known entries are proposed") {
        EntryType::Normal => None,
        EntryType::ConfChange => {
            let change = ConfChange::decode(entry.data.clone()).expect("a change");
            Some(confchange::as_v2(&change))
        }
        EntryType::ConfChangeV2 => {
            Some(ConfChangeV2::decode(entry.data.clone()).expect("a change"))
        }
    }
}
