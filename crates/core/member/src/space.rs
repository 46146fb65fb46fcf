//! Decides from the free disk space when to reject writes and when to use the ballast file.
//!
//! Two amounts of space are protected from writes. The *reserve*: when less is free, writes are
//! rejected and the NOSPACE alarm is raised, so that writes under way, the next WAL segment and the
//! next flush still fit. The *ballast*: a file without content that is removed when the disk is
//! full all the same, for example because of other programs; its space is enough to delete keys,
//! compact, and rewrite files. It is created again when there is enough space for both. If the WAL
//! is on another file system, there is a second ballast there.
//!
//! Invariants: space is low as soon as less than reserve and ballast is available, until there is
//! an eighth more than both; the ballast is created only while space is not low.
//!
//! The amount of free space is an input; this module does not query it.

use crate::directory::Layout;
use tenet_base::disk::{DiskOp, DiskSpace, DiskView, FilePath};
use tenet_base::sizes::{SPACE_LOOK_MS, STORE_FLUSH_BYTES, WAL_SEGMENT_BYTES};

/// Free space of the file system below which writes are rejected, in addition to the size of the
/// next flush: the next segment of the WAL. An eighth of a small file system.
const SPACE_RESERVE_BYTES: u64 = tenet_base::sizes::WAL_SEGMENT_BYTES;
/// Size of the ballast file, which is removed when there is no space left, in addition to the size
/// of a flush. An eighth of a small file system.
const BALLAST_BYTES: u64 = 16 * 1024 * 1024;
/// The reserve and the ballast each take at most one part in so many of a file system.
const SPACE_PARTS_MIN: u64 = 8;
/// Shortest interval between checks of the free space, however little is left.
const SPACE_LOOK_MS_MIN: u64 = 10;
/// Bytes that a fast disk can write in a millisecond: the next check comes before the free space
/// can be used up.
const SPACE_TAKEN_PER_MS_MAX: u64 = 1024 * 1024;

/// The room that is kept for the segments of a flush.
const FLUSH_BYTES: u64 = 2 * STORE_FLUSH_BYTES;

/// The result of a check of the disk space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpaceReport {
    /// Whether there is so little space that writes are rejected.
    pub low: bool,
    /// Free bytes on the file system of the store or of the WAL, whichever has less.
    pub free_bytes: u64,
    /// Whether `low` has changed.
    pub changed: bool,
    /// Whether the ballast was removed since the last check.
    pub gave_up_ballast: bool,
    /// Divisor of the usual WAL segment size, so that the next segment and the next flush fit into
    /// the reserve. More than one on a small file system.
    pub segment_parts: u64,
    /// Time until the next check. Shorter if a fast disk could fill what is above the reserve
    /// before the usual time.
    pub next_check_ms: u64,
}

/// A file that only occupies space.
#[derive(Debug)]
pub(crate) struct Ballast {
    pub(crate) path: FilePath,
    /// Its length; zero if it is not there.
    pub(crate) bytes: u64,
}

impl Ballast {
    /// Creates it with this length, if it is shorter.
    fn make(&mut self, bytes: u64, ops: &mut Vec<DiskOp>) {
        if self.bytes >= bytes {
            return;
        }
        self.bytes = bytes;
        let path = self.path.clone();
        ops.push(DiskOp::Create {
            path: path.clone(),
            reserve_bytes: bytes,
        });
        ops.push(DiskOp::Close { path });
    }

    fn give_up(&mut self) -> Option<DiskOp> {
        let path = self.path.clone();
        (std::mem::take(&mut self.bytes) > 0).then_some(DiskOp::Remove { path })
    }
}

/// The state of the disk space and the ballast files.
#[derive(Debug)]
pub(crate) struct Space {
    /// On the file system of the store.
    ballast: Ballast,
    /// On the file system of the WAL, if that is another one.
    log_ballast: Ballast,
    /// Bytes of the side files of the last flush; the next one writes about as much.
    side_bytes: u64,
    low: bool,
    gave_up_ballast: bool,
}

impl Space {
    /// With the ballast files that exist at the start.
    pub(crate) fn new(ballast: Ballast, log_ballast: Ballast, side_bytes: u64) -> Self {
        Space {
            ballast,
            log_ballast,
            side_bytes,
            low: false,
            gave_up_ballast: false,
        }
    }

    /// Sets the length of the files that a flush writes beside the segments.
    pub(crate) fn set_side_bytes(&mut self, bytes: u64) {
        self.side_bytes = bytes;
    }

    /// Evaluates the space of the store's and the WAL's file systems. Returns operations on the
    /// ballast files, and the result.
    pub(crate) fn check(&mut self, store: DiskSpace, log: DiskSpace) -> (Vec<DiskOp>, SpaceReport) {
        let flush_bytes = FLUSH_BYTES + self.side_bytes;
        let (reserve, ballast_bytes) = reserve_and_ballast(store, flush_bytes);
        let wanted = reserve + ballast_bytes;
        let log_ballast_bytes = match log.file_system == store.file_system {
            true => 0,
            false => part(log, BALLAST_BYTES),
        };
        let log_reserve = part(log, SPACE_RESERVE_BYTES);
        let log_wanted = log_reserve + log_ballast_bytes;
        let free = store.free_bytes.saturating_add(self.ballast.bytes);
        let log_free = log.free_bytes.saturating_add(self.log_ballast.bytes);

        let was_low = self.low;
        let margin = |bytes: u64| if was_low { bytes + bytes / 8 } else { bytes };
        self.low = free < margin(wanted) || log_free < margin(log_wanted);
        let mut ops = Vec::new();
        if !self.low {
            self.ballast.make(ballast_bytes, &mut ops);
            self.log_ballast.make(log_ballast_bytes, &mut ops);
        }
        let segment_bytes = match log.file_system == store.file_system {
            true => reserve.saturating_sub(flush_bytes).max(reserve / 2),
            false => log_reserve,
        };
        let above = (free.saturating_sub(wanted)).min(log_free.saturating_sub(log_wanted));
        let report = SpaceReport {
            low: self.low,
            segment_parts: WAL_SEGMENT_BYTES
                .div_ceil(segment_bytes.max(1))
                .next_power_of_two(),
            next_check_ms: match self.low {
                true => SPACE_LOOK_MS,
                false => (above / SPACE_TAKEN_PER_MS_MAX).clamp(SPACE_LOOK_MS_MIN, SPACE_LOOK_MS),
            },
            free_bytes: store.free_bytes.min(log.free_bytes),
            changed: self.low != was_low,
            gave_up_ballast: std::mem::take(&mut self.gave_up_ballast),
        };
        (ops, report)
    }

    /// Removes the ballast files because a write has found no space.
    pub(crate) fn ran_out(&mut self) -> Vec<DiskOp> {
        let ballasts = [&mut self.ballast, &mut self.log_ballast];
        let ops: Vec<DiskOp> = ballasts.into_iter().filter_map(Ballast::give_up).collect();
        self.gave_up_ballast |= !ops.is_empty();
        ops
    }

    /// The ballast files could not be created.
    pub(crate) fn not_made(&mut self) {
        (self.ballast.bytes, self.log_ballast.bytes) = (0, 0);
    }
}

/// The free bytes of the store's file system that others can take without making its space low.
///
/// It leaves space for a ballast beside the one that is there, which is a margin for the side files.
#[must_use]
pub fn spare_bytes(store: DiskSpace) -> u64 {
    let (reserve, ballast_bytes) = reserve_and_ballast(store, FLUSH_BYTES);
    store.free_bytes.saturating_sub(reserve + ballast_bytes)
}

/// The size of the first segment of a new log. On a small file system the usual one would leave no
/// room for the reserve, and the first write would be rejected.
pub fn first_segment(
    view: &dyn DiskView,
    layout: &Layout,
    usual: tenet_wal::Options,
) -> tenet_wal::Options {
    let room = view.space(&layout.wal).ok();
    let known = room.filter(|room| room.capacity_bytes > 0);
    known.map_or(usual, |room| tenet_wal::Options {
        segment_bytes: part(room, usual.segment_bytes),
    })
}

/// Their sizes on the file system of the store. Each has room for a flush.
fn reserve_and_ballast(store: DiskSpace, flush_bytes: u64) -> (u64, u64) {
    (
        part(store, SPACE_RESERVE_BYTES + flush_bytes),
        part(store, BALLAST_BYTES + flush_bytes),
    )
}

/// So many bytes, or fewer on a small file system.
fn part(room: DiskSpace, bytes: u64) -> u64 {
    bytes.min(room.capacity_bytes / SPACE_PARTS_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    const MB: u64 = 1 << 20;

    fn disk_space(free_mb: u64) -> DiskSpace {
        DiskSpace {
            free_bytes: free_mb * MB,
            capacity_bytes: 10_000 * MB,
            file_system: 1,
        }
    }

    fn space() -> Space {
        let ballast = |path| Ballast {
            path: FilePath::new(path),
            bytes: 0,
        };
        Space::new(ballast("ballast"), ballast("log"), 0)
    }

    #[test]
    fn space_is_not_low_when_what_can_be_spared_is_taken() {
        for capacity_bytes in [100 * MB, 10_000 * MB] {
            let mut disk = DiskSpace {
                capacity_bytes,
                ..disk_space(capacity_bytes / MB)
            };
            disk.free_bytes -= spare_bytes(disk);
            assert!(!space().check(disk, disk).1.low);
            disk.free_bytes -= 1;
            assert!(space().check(disk, disk).1.low, "without a ballast");
        }
    }

    #[test]
    fn a_log_on_another_file_system_has_a_ballast_there() {
        let mut space = space();
        let log = |free_mb| DiskSpace {
            file_system: 2,
            ..disk_space(free_mb)
        };
        let (ops, _) = space.check(disk_space(1_000), log(1_000));
        let made = DiskOp::Create {
            path: FilePath::new("log"),
            reserve_bytes: BALLAST_BYTES,
        };
        assert!(ops.contains(&made), "{ops:?}");
        assert!(
            !space.check(disk_space(1_000), log(62)).1.low,
            "its own ballast counts"
        );
        assert!(space.check(disk_space(1_000), log(61)).1.low);
        let gone = DiskOp::Remove {
            path: FilePath::new("log"),
        };
        assert!(space.ran_out().contains(&gone));
    }

    #[test]
    fn the_ballast_is_made_once_and_again_after_it_was_given_up() {
        let mut space = space();
        let (ops, report) = space.check(disk_space(1_000), disk_space(1_000));
        let made = DiskOp::Create {
            path: FilePath::new("ballast"),
            reserve_bytes: 32 * MB,
        };
        assert_eq!(ops[0], made);
        assert!(!report.low && !report.changed);
        assert_eq!(space.check(disk_space(968), disk_space(968)).0, []);
        assert_eq!(space.ran_out().len(), 1);
        assert_eq!(space.ran_out(), [], "it is gone");
        let (ops, report) = space.check(disk_space(32), disk_space(32));
        assert!(ops.is_empty() && report.low && report.changed && report.gave_up_ballast);
        let (ops, _) = space.check(disk_space(1_000), disk_space(1_000));
        assert_eq!(ops[0], made);
    }

    #[test]
    fn low_begins_at_reserve_and_ballast_and_ends_an_eighth_above() {
        let mut space = space();
        let wanted = (SPACE_RESERVE_BYTES + BALLAST_BYTES + 4 * STORE_FLUSH_BYTES).div_ceil(MB);
        let mut low = |free_mb| {
            // There is no ballast, and it cannot be created.
            let report = space.check(disk_space(free_mb), disk_space(free_mb)).1;
            space.not_made();
            report.low
        };
        assert!(!low(wanted));
        assert!(low(wanted - 1));
        assert!(low(wanted + wanted / 8 - 1));
        assert!(!low(wanted + wanted / 8 + 1));
        assert!(!low(wanted));
    }

    #[test]
    fn the_next_look_comes_before_a_fast_disk_can_be_full() {
        let mut space = space();
        let mut next_ms = |free_mb| {
            space
                .check(disk_space(free_mb), disk_space(free_mb))
                .1
                .next_check_ms
        };
        assert_eq!(next_ms(9_000), SPACE_LOOK_MS);
        assert_eq!(
            next_ms(312),
            234,
            "77 MB are the reserve; the ballast exists by now"
        );
        assert_eq!(next_ms(81), SPACE_LOOK_MS_MIN);
        assert_eq!(next_ms(70), SPACE_LOOK_MS, "writes are rejected already");
    }

    #[test]
    fn the_reserve_holds_the_next_segment_of_the_log_beside_a_flush() {
        let parts = |capacity_mb| {
            let all = DiskSpace {
                free_bytes: capacity_mb * MB,
                capacity_bytes: capacity_mb * MB,
                file_system: 1,
            };
            space().check(all, all).1.segment_parts
        };
        assert_eq!(parts(10_000), 1);
        assert_eq!(parts(260), 4, "32 MB are kept free, 16 of them for the log");
        assert_eq!(parts(120), 16);
    }

    #[test]
    fn a_small_file_system_has_a_small_reserve_and_the_log_counts_apart() {
        let small = |free_mb| DiskSpace {
            free_bytes: free_mb * MB,
            capacity_bytes: 80 * MB,
            file_system: 1,
        };
        let mut space = space();
        let (ops, report) = space.check(small(20), small(20));
        assert!(!report.low, "ten for each");
        assert_matches!(ops[0], DiskOp::Create { reserve_bytes, .. } if reserve_bytes == 10 * MB);
        assert!(!space.check(small(10), disk_space(1_000)).1.low);
        assert!(space.check(small(10), disk_space(61)).1.low);
        assert!(space.check(small(9), disk_space(1_000)).1.low);
    }
}
