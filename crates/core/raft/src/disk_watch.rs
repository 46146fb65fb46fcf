//! Gives up leadership when the disk hangs.
//!
//! Ticks and messages do not wait for the disk, so a leader with a hung disk would stay leader for
//! ever. When its disk has been behind for an election timeout, the leader tries to transfer
//! leadership; after two it steps down. It is behind while the others have committed entries that it
//! has not written. If they have not, all disks are as slow, or too few others are left: no leader
//! could do better, and a new one for every append would commit nothing at all. A sole voter waits.

use crate::raft::{Raft, Role};
use crate::store::LogStore;

/// The state of the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Disk {
    #[default]
    Answers,
    /// No response for one election timeout.
    Slow,
    /// No response for two election timeouts; the core was informed.
    Hangs,
}

/// Watches the age of the oldest append.
#[derive(Clone, Debug, Default)]
pub struct DiskWatch {
    disk: Disk,
    /// Leader: the ticks since the others began to commit without this disk.
    behind: u64,
}

/// A change of the disk's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskNews {
    /// An append takes longer than one election timeout.
    Slow,
    /// An append takes longer than two election timeouts: this member no longer leads, and does not
    /// campaign.
    Hangs,
    /// The disk responds again, and the member can campaign.
    Answers,
}

impl DiskWatch {
    /// Must be called with every tick of `raft`. `age` is the number of ticks since the oldest
    /// append that is not durable yet was started, or zero.
    pub fn tick<S: LogStore>(&mut self, age: u64, raft: &mut Raft<S>) -> Option<DiskNews> {
        let leads = raft.role() == Role::Leader;
        let behind = leads && raft.others_commit_alone();
        self.behind = if behind { self.behind + 1 } else { 0 };
        let election_ticks = raft.election_ticks();
        if age < election_ticks {
            let was = std::mem::take(&mut self.disk);
            if was != Disk::Hangs {
                return None;
            }
            raft.disk_recovered();
            return Some(DiskNews::Answers);
        }
        if raft.tracker().configuration.is_sole_voter(raft.id()) {
            return None;
        }
        let harmful = if leads { age.min(self.behind) } else { age };
        match self.disk {
            Disk::Hangs => None,
            _ if harmful >= 2 * election_ticks => {
                self.disk = Disk::Hangs;
                raft.disk_stalled();
                Some(DiskNews::Hangs)
            }
            was => {
                if harmful >= election_ticks
                    && let Some(to) = raft.best_transferee()
                {
                    raft.transfer_leader(to);
                }
                self.disk = Disk::Slow;
                (was == Disk::Answers).then_some(DiskNews::Slow)
            }
        }
    }
}
