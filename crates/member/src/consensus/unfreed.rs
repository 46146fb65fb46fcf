//! Entries that have left the log and still take memory.
//!
//! Millions may have been kept for a follower. No write would be ordered while they are freed at once,
//! so each batch of the actor frees some.

use std::collections::VecDeque;
use tenet_base::Index;
use tenet_proto::raftpb::Entry;
use tenet_raft::{LogError, LogStore as _, MemoryLog};

/// Entries that are freed at once.
const STEP_ENTRIES: u64 = 4_096;

/// The entries that are still to be freed.
#[derive(Debug, Default)]
pub(super) struct Unfreed(Vec<VecDeque<Entry>>);

impl Unfreed {
    /// Compacts the log through `index`, and keeps the entries if they are many.
    pub(super) fn compact(&mut self, log: &mut MemoryLog, index: Index) -> Result<(), LogError> {
        if index.get() < log.first_index().get() + STEP_ENTRIES {
            return log.compact(index);
        }
        self.0.push(log.take_through(index)?);
        Ok(())
    }

    /// Frees a step more than were just applied, so that they do not pile up under any load.
    pub(super) fn free_some(&mut self, just_applied: u64) {
        let mut left = (just_applied + STEP_ENTRIES) as usize;
        while let Some(run) = self.0.pop_if(|run| run.len() <= left) {
            left -= run.len();
        }
        if let Some(run) = self.0.last_mut() {
            run.drain(..left);
        }
    }
}
