//! The faults of a simulation and their counts; crashes, hanging disks and partitions.

use tenet_base::Rng;

use super::{Disk, EventKind, MEMBERS_MAX, Sabotage, World};
use tenet_raft::Raft;

/// A fault or another rare event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A message is lost.
    Lost,
    /// A message is duplicated.
    Repeated,
    /// A message is delayed.
    Delayed,
    /// A message overtakes an older one of the same link.
    Reordered,
    /// A message is lost between two partitions.
    Split,
    /// A message is lost because one direction of a link is cut.
    OneWay,
    /// A message is lost between two partitions that share one member.
    Bridge,
    /// A member crashes.
    Crash,
    /// A crash loses unsynced appends.
    UnsyncedLost,
    /// A crash leaves a part of an append.
    TornAppend,
    /// A disk becomes slow, or fast again.
    SlowDisk,
    /// A disk hangs.
    HungDisk,
    /// A snapshot replaces the log of a member.
    Snapshot,
    /// A configuration change is proposed.
    ConfChange,
    /// A transfer of leadership is requested.
    Transfer,
    /// A follower forgets its leader.
    LeaderForgotten,
    /// The transport reports a member as unreachable.
    Unreachable,
}

impl Fault {
    /// All of them.
    pub const ALL: [Fault; 17] = [
        Fault::Lost,
        Fault::Repeated,
        Fault::Delayed,
        Fault::Reordered,
        Fault::Split,
        Fault::OneWay,
        Fault::Bridge,
        Fault::Crash,
        Fault::UnsyncedLost,
        Fault::TornAppend,
        Fault::SlowDisk,
        Fault::HungDisk,
        Fault::Snapshot,
        Fault::ConfChange,
        Fault::Transfer,
        Fault::LeaderForgotten,
        Fault::Unreachable,
    ];
}

/// The counts of one or more simulations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Number of each fault, in the order of [`Fault::ALL`].
    pub faults: [u64; Fault::ALL.len()],
    /// Committed entries.
    pub committed: u64,
    /// Confirmed reads that were checked.
    pub reads: u64,
    /// Runs that ended in the deadlock of a removed leader, which exists in etcd, too.
    pub deadlocks: u64,
}

impl Counts {
    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Counts) {
        for (total, count) in self.faults.iter_mut().zip(other.faults) {
            *total += count;
        }
        self.committed += other.committed;
        self.reads += other.reads;
        self.deadlocks += other.deadlocks;
    }

    /// The rarest fault and its count.
    #[must_use]
    pub fn rarest(&self) -> (Fault, u64) {
        let counts = Fault::ALL.into_iter().zip(self.faults);
        counts
            .min_by_key(|(_, count)| *count)
            .expect("there are faults")
    }
}

impl World {
    /// Crashes a member. Any prefix of its pending appends may be on disk, with a part of the next
    /// one.
    pub(super) fn crash(&mut self, at: usize) {
        if self.group.members[at].raft.is_none() {
            return;
        }
        self.count(Fault::Crash);
        self.record_event(at, EventKind::Crash);
        let sabotage = self.settings.sabotage;
        let member = &mut self.group.members[at];
        let writing = member.stop();
        let whole = self.rng.below(writing.len() as u64 + 1) as usize;
        for append in writing.iter().take(whole) {
            member.disk.write(append, sabotage);
        }
        let mut torn = false;
        if let Some(append) = writing.get(whole).filter(|w| w.snapshot.is_none()) {
            let count = append.entries.len() as u64;
            let kept = self.rng.below(count + 1);
            torn = 0 < kept && kept < count;
            member.disk.write_entries(&append.entries[..kept as usize]);
        }
        if sabotage == Some(Sabotage::DiskLost) && self.rng.below(2) == 0 {
            member.disk = Disk::default();
        }
        if whole < writing.len() {
            self.count(Fault::UnsyncedLost);
        }
        if torn {
            self.count(Fault::TornAppend);
        }
    }

    pub(super) fn restart(&mut self, at: usize) {
        if self.group.members[at].raft.is_none() {
            let config = self.config_of(self.group.members[at].id);
            self.group.members[at].start(config);
            self.trace.note("start", &[at as u64]);
            self.record_event(at, EventKind::Start);
            self.settle(at);
        }
    }

    /// Partitions the cluster: completely, in one direction, or with one member that reaches both
    /// sides. Often the leader is alone, or with one other member.
    pub(super) fn partition(&mut self) {
        let mut side: Vec<u64> = (0..MEMBERS_MAX).map(|_| self.rng.below(2)).collect();
        if self.percent(40)
            && let Some(leader) = self.group.leader()
        {
            side = vec![0; MEMBERS_MAX as usize];
            side[leader] = 1;
            if self.percent(50) {
                side[self.any()] = 1;
            }
        }
        let kind = match self.rng.below(4) {
            0..2 => Fault::Split,
            2 => Fault::OneWay,
            _ => Fault::Bridge,
        };
        let bridge = self.any();
        self.network.mend();
        for (from, a) in side.iter().enumerate() {
            for (to, b) in side.iter().enumerate() {
                let apart = match kind {
                    Fault::OneWay => a < b,
                    Fault::Bridge => a != b && from != bridge && to != bridge,
                    _ => a != b,
                };
                if apart {
                    self.network.cut(from, to, kind);
                }
            }
        }
    }

    pub(super) fn hang(&mut self, at: usize) {
        if self.group.members[at].raft.is_some() {
            self.count(Fault::HungDisk);
            self.group.members[at].hangs = true;
            if self.percent(50) {
                self.with(
                    at,
                    EventKind::Other("gives up on its disk"),
                    Raft::disk_stalled,
                );
            }
        }
    }

    pub(super) fn recover(&mut self, at: usize) {
        self.group.members[at].hangs = false;
        self.with(
            at,
            EventKind::Other("trusts its disk"),
            Raft::disk_recovered,
        );
    }
}
