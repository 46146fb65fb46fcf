//! Decides how much of a snapshot is written to a file between two syncs.
//!
//! The log of a member on the same disk waits behind these bytes. So they are few, unless every sync is so
//! slow that small steps would hold up the snapshot.

use std::fs::File;
use std::io;
use std::time::{Duration, Instant};
use tenet_base::limits::{SNAPSHOT_BLOB_BYTES, STORE_UNSYNCED_BYTES_MAX};

/// The first writes, which are synced one by one to learn what a sync itself takes. That of a whole
/// step is slow for its bytes, so large steps would keep themselves large.
const PROBES: u64 = 4;
/// They may all have met a stall, so while steps are large, one in so many syncs is another probe.
const SYNCS_PER_PROBE: u64 = 16;

/// The bytes since the last sync, and the speed of the disk.
#[derive(Debug)]
pub struct StreamSteps {
    bytes_per_ms: u64,
    unsynced_bytes: u64,
    syncs: u64,
    fastest_sync: Duration,
}

impl StreamSteps {
    /// Steps have `bytes_per_ms` for each millisecond that a sync takes at best, and at least.
    #[must_use]
    pub fn new(bytes_per_ms: u64) -> StreamSteps {
        StreamSteps {
            bytes_per_ms,
            unsynced_bytes: 0,
            syncs: 0,
            fastest_sync: Duration::MAX,
        }
    }

    /// Counts a write, and returns whether a sync is due.
    pub fn ends_with(&mut self, bytes: u64) -> bool {
        self.unsynced_bytes += bytes;
        self.unsynced_bytes >= self.step_bytes()
    }

    /// Syncs the file, and begins the next step.
    ///
    /// # Errors
    /// If the sync fails.
    pub fn sync(&mut self, file: &File) -> io::Result<()> {
        let began = Instant::now();
        file.sync_data()?;
        self.synced(began.elapsed());
        Ok(())
    }

    /// Cuts from the front of `bytes` what still belongs to this step.
    pub(crate) fn cut<'a>(&self, bytes: &mut &'a [u8]) -> &'a [u8] {
        let left = (self.step_bytes() - self.unsynced_bytes) as usize;
        let (now, later) = bytes.split_at(left.min(bytes.len()));
        *bytes = later;
        now
    }

    fn step_bytes(&self) -> u64 {
        let most = STORE_UNSYNCED_BYTES_MAX / self.bytes_per_ms;
        let sync_ms = self.fastest_sync.as_millis().clamp(1, most.into()) as u64;
        match self.syncs < PROBES || (sync_ms > 1 && self.syncs.is_multiple_of(SYNCS_PER_PROBE)) {
            true => SNAPSHOT_BLOB_BYTES as u64,
            false => sync_ms * self.bytes_per_ms,
        }
    }

    fn synced(&mut self, took: Duration) {
        self.unsynced_bytes = 0;
        self.syncs += 1;
        self.fastest_sync = self.fastest_sync.min(took);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BYTES_PER_MS: u64 = 512 * 1024;

    /// The last step on a disk whose syncs take a fixed time, and that of their bytes.
    fn settled_kib(mut steps: StreamSteps, fixed_us: u64, mb_per_s: u64) -> u64 {
        let mut bytes = 0;
        for _ in 0..20 {
            while !steps.ends_with(SNAPSHOT_BLOB_BYTES as u64) {}
            bytes = steps.unsynced_bytes;
            steps.synced(Duration::from_micros(fixed_us + bytes / mb_per_s));
        }
        bytes / 1024
    }

    #[test]
    fn steps_are_large_only_where_each_sync_is_slow_whatever_the_bandwidth() {
        for mb_per_s in [125, 500, 3_000] {
            let settled = |us| settled_kib(StreamSteps::new(BYTES_PER_MS), us, mb_per_s);
            let kib = [100, 2_000, 20_000].map(settled);
            assert_eq!(kib, [512, 1_024, 4_096], "{mb_per_s} MB/s");
        }
    }

    #[test]
    fn steps_become_small_after_a_stall_of_the_first_syncs() {
        let mut steps = StreamSteps::new(BYTES_PER_MS);
        for _ in 0..PROBES {
            steps.synced(Duration::from_millis(60));
        }
        assert_eq!(settled_kib(steps, 100, 125), 512);
    }

    #[test]
    fn a_long_write_is_cut_where_steps_end() {
        let mut steps = StreamSteps::new(BYTES_PER_MS);
        let len = PROBES * SNAPSHOT_BLOB_BYTES as u64 + 2 * BYTES_PER_MS + 7;
        let bytes = Vec::from_iter((0..len).map(|at| (at % 251) as u8));
        let mut written = Vec::new();
        for mut piece in [&bytes[..5], &bytes[5..]] {
            while !piece.is_empty() {
                let now = steps.cut(&mut piece);
                written.extend_from_slice(now);
                if steps.ends_with(now.len() as u64) {
                    steps.synced(Duration::ZERO);
                }
            }
        }
        assert_eq!((steps.syncs, steps.unsynced_bytes), (PROBES + 2, 7));
        assert!(written == bytes);
    }
}
