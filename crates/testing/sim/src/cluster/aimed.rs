//! Faults at the moments that random times rarely hit: a member receives a snapshot, or learns of a new term.
//!
//! Either it stops within its next pieces of work, or one of its log, store and applier hangs while the others go on.
//! Now and then any other message has the same effect.

use super::{Cluster, Fault};
use crate::member::{LOG, STORE};
use tenet_base::Rng as _;
use tenet_proto::raftpb::Message;

/// More pieces of work than most snapshots need to be installed.
const WORK_MAX: u64 = 50;
/// Longer than an election, and than the shortest leases.
const HANG_MS_MAX: u64 = 5_000;

impl Cluster {
    fn aims(&self) -> bool {
        self.settings.aims_faults && self.now < self.settings.steps
    }

    /// May aim a fault at the member that is about to receive a message.
    pub(super) fn aim(&mut self, at: usize, message: &Message) {
        let (aims, node) = (self.aims(), &mut self.nodes[at]);
        let Some(member) = node.member.as_mut().filter(|_| aims) else {
            return;
        };
        let one_in = match message.snapshot {
            Some(_) => 2,
            None if message.term > member.frontend().progress().term().get() => 8,
            None => 1_000,
        };
        if self.rng.below(one_in) > 0 {
            return;
        }
        let hang_ms = 1 + self.rng.below(HANG_MS_MAX);
        let fault = match self.rng.below(8) {
            0..=2 => {
                node.stops_after = Some(self.rng.below(WORK_MAX));
                return;
            }
            3 | 4 => {
                member.occupy_applier(hang_ms.min(self.settings.steps - self.now));
                Fault::Paused
            }
            drawn => {
                node.disk.hang_only(if drawn == 5 { STORE } else { LOG });
                node.hangs_until = self.now + hang_ms;
                Fault::DiskHangs
            }
        };
        *self.faults.entry(fault).or_default() += 1;
    }

    /// Counts a piece of work of a member, and stops it if that was to be its last.
    pub(super) fn count_down(&mut self, at: usize) {
        let left = self.nodes[at].stops_after.filter(|_| self.aims());
        self.nodes[at].stops_after = left.and_then(|left| left.checked_sub(1));
        if left == Some(0) {
            let fault = [Fault::Killed, Fault::PowerLoss][self.rng.below(2) as usize];
            *self.faults.entry(fault).or_default() += 1;
            self.stop(at, fault == Fault::PowerLoss);
        }
    }
}
