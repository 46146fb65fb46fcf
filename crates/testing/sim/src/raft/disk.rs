//! The durable state of a member: hard state, log, and the last flush of its state machine.
//!
//! Invariant: the entries follow the base without a gap. There are no files and no formats.

use tenet_base::{Index, Term};
use tenet_check::raft::Chain;
use tenet_proto::raftpb::{ConfState, Entry, HardState, Message, Snapshot};
use tenet_raft::AppendDone;

use super::Sabotage;

/// The state machine at one index.
#[derive(Clone, Debug, Default)]
pub struct Machine {
    /// The applied index.
    pub applied: Index,
    /// The state, as a hash of all applied entries.
    pub state: Chain,
    /// The configuration.
    pub conf_state: ConfState,
}

/// An append that is not durable yet.
#[derive(Debug)]
pub struct Writing {
    /// Term, vote and commit index, if they have changed.
    pub hard_state: Option<HardState>,
    /// Entries. They replace everything in the log from the index of the first one on.
    pub entries: Vec<Entry>,
    /// A snapshot that replaces the whole log.
    pub snapshot: Option<Snapshot>,
    /// Whether it has to be synced.
    pub must_sync: bool,
    /// Messages to be sent once it is durable.
    pub responses: Vec<Message>,
    pub(super) done: Option<AppendDone>,
}

/// The state that survives a crash.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// Term, vote and commit index.
    pub hard_state: HardState,
    /// Index, term and hash before the first entry.
    pub base: (Index, Term, Chain),
    /// The log after that.
    pub entries: Vec<Entry>,
    /// The last flush of the state machine.
    pub cut: Machine,
}

impl Disk {
    pub(super) fn write(&mut self, append: &Writing, sabotage: Option<Sabotage>) {
        if let Some(state) = append.hard_state
            && sabotage != Some(Sabotage::HardStateForgotten)
        {
            self.hard_state = state;
        }
        if let Some(snapshot) = &append.snapshot {
            let machine = machine_of(snapshot);
            self.base = (machine.applied, Term(snapshot.term()), machine.state);
            self.entries.clear();
            self.cut = machine;
        }
        self.write_entries(&append.entries);
    }

    pub(super) fn write_entries(&mut self, entries: &[Entry]) {
        if let Some(first) = entries.first() {
            self.entries
                .truncate((first.index - self.base.0.get() - 1) as usize);
            self.entries.extend_from_slice(entries);
        }
    }

    /// The last index of the log.
    #[must_use]
    pub fn last(&self) -> Index {
        Index(self.base.0.get() + self.entries.len() as u64)
    }

    /// The term of the entry at `index`.
    #[must_use]
    pub fn term(&self, index: Index) -> Option<Term> {
        let at = index.get().checked_sub(self.base.0.get() + 1)?;
        self.entries.get(at as usize).map(Entry::term)
    }

    /// Drops the entries up to `index`.
    pub(super) fn compact(&mut self, index: Index) {
        let count = (index.get() - self.base.0.get()) as usize;
        let term = self.entries[count - 1].term();
        let dropped = self.entries.drain(..count);
        let chain = dropped.fold(self.base.2, |chain, entry| chain.then(&entry));
        self.base = (index, term, chain);
    }
}

/// The state in a snapshot.
pub(super) fn machine_of(snapshot: &Snapshot) -> Machine {
    let metadata = snapshot.metadata.clone().expect("a snapshot has metadata");
    let state = snapshot.data.as_ref().try_into().expect("eight bytes");
    Machine {
        applied: Index(metadata.index),
        state: Chain(u64::from_le_bytes(state)),
        conf_state: metadata.conf_state.unwrap_or_default(),
    }
}
