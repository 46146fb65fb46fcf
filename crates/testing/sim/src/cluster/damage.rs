//! Damages the disks of members: flips a bit or spoils a sector in a file, empties a disk, or puts an older copy back.
//!
//! Only a minority is damaged at any time, and only members that all others know. A member that is
//! being repaired may be damaged again.

use super::{Cluster, Fault, NodeState};
use crate::disk::{Config, SimDisk, Survival};
use bytes::Bytes;
use tenet_base::Rng as _;
use tenet_base::disk::{DiskView as _, FilePath};

const SECTOR: usize = 512;

/// What happens to a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    /// A bit flips in a file whose path has this text.
    Flip(&'static str),
    /// A sector of such a file was never written, or has what was meant for the sector before.
    Stray(&'static str),
    /// It is replaced by an empty one.
    Wipe,
    /// It is replaced by an earlier copy of itself.
    RollBack,
}

impl Harm {
    /// A flip in each kind of file.
    pub const FLIPS: [Harm; 6] = [
        Harm::Flip(".wal"),
        Harm::Flip(".segment"),
        Harm::Flip(".index"),
        Harm::Flip(".tables"),
        Harm::Flip("MANIFEST"),
        Harm::Flip("snap/db"),
    ];
}

/// A file with a flipped bit, and its content up to that bit.
pub(super) type Rot = (FilePath, Bytes);

impl Cluster {
    /// Does the damage to a disk that a fault stands for, if any. Returns false if that is not possible now.
    pub(super) fn damage(&mut self, at: usize, fault: Fault) -> bool {
        match fault {
            Fault::Wiped => self.harm(at, Harm::Wipe),
            Fault::Rot | Fault::RolledBack if !self.settings.repairs => false,
            Fault::Rot => {
                // Most bytes are values.
                let strays = [Harm::Stray(".wal"), Harm::Stray(".segment")];
                let harm = Harm::FLIPS
                    .iter()
                    .chain(&strays)
                    .nth(self.rng.below(11) as usize);
                self.harm(at, *harm.unwrap_or(&Harm::Flip(".segment")))
            }
            Fault::RolledBack if self.nodes[at].copy.is_some() => self.harm(at, Harm::RollBack),
            Fault::RolledBack => {
                (0..self.nodes.len()).for_each(|at| self.copy_disk(at));
                false
            }
            _ => true,
        }
    }

    /// Damages the disk of a running member. Returns false if this is not allowed or possible now.
    pub(super) fn harm(&mut self, at: usize, harm: Harm) -> bool {
        if !self.may_harm(at) {
            return false;
        }
        let is_done = match harm {
            Harm::Flip(kind) => self.flip(at, kind, false),
            Harm::Stray(kind) => self.flip(at, kind, true),
            Harm::Wipe => {
                let empty = SimDisk::new(self.settings.seed ^ self.now, Config::default());
                self.exchange_disk(at, empty)
            }
            Harm::RollBack => {
                let copy = self.nodes[at].copy.take();
                copy.is_some_and(|copy| self.exchange_disk(at, copy))
            }
        };
        if is_done && self.nodes[at].state == NodeState::Intact {
            self.nodes[at].state = NodeState::Damaged;
        }
        is_done
    }

    fn may_harm(&self, at: usize) -> bool {
        if self.nodes[at].state != NodeState::Intact {
            return self.settings.repairs;
        }
        let damaged = self
            .nodes
            .iter()
            .filter(|node| node.state != NodeState::Intact);
        // For a member that has not applied a promotion, this one may be more than a minority of the voters.
        let is_voter = |id| {
            self.nodes
                .iter()
                .all(|node| node.id != id || node.state == NodeState::Intact)
        };
        let mut running = (0..self.nodes.len()).filter(|other| self.nodes[*other].member.is_some());
        let is_behind = |other| {
            self.members_at(other)
                .iter()
                .any(|one| one.is_learner && is_voter(one.id))
        };
        damaged.count() < (self.nodes.len() - 1) / 2 && self.is_known(at) && !running.any(is_behind)
    }

    /// Copies the disk of a member, as a snapshot of its volume would.
    pub(super) fn copy_disk(&mut self, at: usize) {
        let mut copy = self.nodes[at].disk.clone();
        copy.resume();
        copy.heal();
        copy.crash(Survival::Random, &mut self.rng);
        self.nodes[at].copy = (self.nodes[at].state == NodeState::Intact).then_some(copy);
    }

    fn exchange_disk(&mut self, at: usize, disk: SimDisk) -> bool {
        self.stop(at, false);
        let node = &mut self.nodes[at];
        (node.disk, node.disk_fails) = (disk, false);
        node.rot.clear();
        true
    }

    fn flip(&mut self, at: usize, kind: &str, is_sector: bool) -> bool {
        let node = &mut self.nodes[at];
        let dirs = ["member/wal", "member/store", "member/snap"].map(FilePath::new);
        let in_dir = |dir: &FilePath| {
            let names = node.disk.list(dir).ok().flatten().unwrap_or_default();
            Vec::from_iter(names.iter().map(|name| dir.join(name)))
        };
        let mut paths: Vec<FilePath> = dirs.iter().flat_map(in_dir).collect();
        paths.retain(|path| path.as_str().ends_with(kind));
        let Some(path) = paths.get(self.rng.below(paths.len().max(1) as u64) as usize) else {
            return false;
        };
        let bytes = node.disk.read_at(path, 0, 1 << 24).unwrap_or_default();
        // Space that is only reserved is left alone.
        let Some(last) = bytes.iter().rposition(|byte| *byte != 0) else {
            return false;
        };
        let (offset, bit) = (self.rng.below(last as u64 + 1) as usize, self.rng.below(8));
        let sector = offset / SECTOR * SECTOR..(last + 1).min((offset / SECTOR + 1) * SECTOR);
        let stray = |at: usize| {
            at.checked_sub(SECTOR)
                .filter(|_| bit < 4)
                .map_or(0, |from| bytes[from])
        };
        let changes = match is_sector {
            true => sector.map(|at| (at, bytes[at] ^ stray(at))).collect(),
            false => vec![(offset, 1 << bit)],
        };
        for (at, bits) in &changes {
            let bits = (0..8).filter(|bit| bits >> bit & 1 == 1);
            bits.for_each(|bit| node.disk.flip_bit(path, *at as u64, bit));
        }
        let flipped = node.disk.read_at(path, 0, changes[changes.len() - 1].0 + 1);
        node.rot.push((path.clone(), flipped.unwrap_or_default()));
        true
    }

    /// Counts a member as intact again once it runs under its old id, and its flipped bits are gone.
    pub(super) fn note_recoveries(&mut self) {
        for node in self
            .nodes
            .iter_mut()
            .filter(|node| node.state != NodeState::Intact)
        {
            let disk = &node.disk;
            node.rot
                .retain(|(path, bytes)| disk.read_at(path, 0, bytes.len()).as_ref() == Ok(bytes));
            let is_well = node.member.as_ref().is_some_and(|member| {
                let progress = member.frontend().progress();
                !member.is_newcomer() && progress.is_published() && progress.lost_values() == 0
            });
            let is_well = is_well && !self.fenced.contains(&node.id);
            if node.state == NodeState::Damaged && node.rot.is_empty() && is_well {
                node.state = NodeState::Intact;
            }
        }
    }

    /// Whether all members run, can read all their values, and know of no damage.
    pub(super) fn is_healed(&mut self) -> bool {
        self.nodes.iter_mut().all(|node| {
            node.member.as_mut().is_some_and(|member| {
                let progress = member.frontend().progress();
                let is_sound = progress.lost_values() == 0 && progress.damaged_segment().is_none();
                is_sound && (node.rot.is_empty() || member.export().is_some())
            })
        })
    }
}
