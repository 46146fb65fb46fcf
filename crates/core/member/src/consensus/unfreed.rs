//! Entries that have left the log and still take memory.
//!
//! Millions may have been kept for a follower. To free them at once would stall a thread, so each batch of
//! the actor frees some.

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_entries_are_freed_in_steps_that_outpace_the_writes() {
        let run = |count: u64| VecDeque::from(vec![Entry::default(); count as usize]);
        let mut unfreed = Unfreed(vec![run(2 * STEP_ENTRIES), run(10)]);
        let left = [7, 0, 0].map(|just_applied| {
            unfreed.free_some(just_applied);
            unfreed.0.iter().map(VecDeque::len).sum::<usize>() as u64
        });
        assert_eq!(left, [STEP_ENTRIES + 3, 3, 0]);
    }
}
