//! The durations and bytes of the disk's work.

use tenet_base::counters::{Counter, Timer, doubling};

/// The bounds of the histograms, as in etcd.
static DISK_SECONDS: [f64; 14] = doubling(0.001);

/// The metrics of the disk.
#[derive(Debug)]
pub struct DiskMetrics {
    /// Duration of each sync of the WAL.
    pub wal_sync: Timer,
    /// Duration of each write to the WAL.
    pub wal_write: Timer,
    /// Bytes written to the WAL.
    pub wal_bytes: Counter,
    /// Duration of the sync that commits a flush of the store, after its data was synced.
    pub commit: Timer,
}

impl Default for DiskMetrics {
    fn default() -> Self {
        DiskMetrics {
            wal_sync: Timer::new(&DISK_SECONDS),
            wal_write: Timer::new(&DISK_SECONDS),
            wal_bytes: Counter::new(),
            commit: Timer::new(&DISK_SECONDS),
        }
    }
}
