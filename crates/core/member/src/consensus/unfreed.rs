//! Entries that have left the log and still take memory.
//!
//! Millions may have been kept for a follower. To free them at once would stall a thread, so each batch of
//! the actor passes some on.

use std::collections::VecDeque;
use tenet_base::Index;
use tenet_proto::raftpb::Entry;
use tenet_raft::{LogError, MemoryLog};

/// Entries that are freed at once.
const STEP_ENTRIES: u64 = 4_096;

/// The entries that are still to be freed.
#[derive(Debug, Default)]
pub(super) struct Unfreed(Vec<VecDeque<Entry>>);

impl Unfreed {
    /// Compacts the log through `index`, and keeps the entries.
    pub(super) fn compact(&mut self, log: &mut MemoryLog, index: Index) -> Result<(), LogError> {
        self.0.push(log.take_through(index)?);
        Ok(())
    }

    /// Passes on a step more than were just applied, so that they do not pile up under any load.
    pub(super) fn take_some(&mut self, just_applied: u64, into: &mut Vec<VecDeque<Entry>>) {
        let mut left = (just_applied + STEP_ENTRIES) as usize;
        while let Some(run) = self.0.pop_if(|run| run.len() <= left) {
            left -= run.len();
            into.push(run);
        }
        if let Some(run) = self.0.last_mut() {
            into.push(run.drain(..left).collect());
        }
    }
}
