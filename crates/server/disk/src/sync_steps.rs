//! Decides when a file of the store is sent to the disk, or synced, earlier than the store asks for.
//!
//! A sync of the log waits behind the bytes of the store's sync, so these should be few. But where every
//! sync is slow, or clients write much, small steps would make flushes fall behind. Durability never
//! depends on these syncs.
//!
//! To start writing waits for nothing, so that is done in smaller pieces, and also while clients write much.
//! The log's writes then pass between the pieces, and the sync finds little left to do. The caller leaves
//! that out while the log is slow.

use std::ops::Range;
use std::time::{Duration, Instant};
use tenet_base::limits::{
    STORE_SYNC_STEP_BYTES, STORE_WRITE_BACK_BYTES, WAL_BUSY_BYTES_PER_SECOND,
};

/// The bytes since the last sync, and the speed of the disk.
#[derive(Debug, Default)]
pub(crate) struct SyncSteps {
    unsynced_bytes: u64,
    /// How long the sync of a small file takes; at least a millisecond.
    latency: Option<Duration>,
    /// The last call of [`SyncSteps::logged`].
    logged: Option<(Instant, u64)>,
    is_log_busy: bool,
}

impl SyncSteps {
    /// Notes how long the sync of a small file took. One slow sync changes little, since it may have
    /// waited behind other work.
    pub(crate) fn measured(&mut self, took: Duration) {
        let most = self.latency.map_or(took, |before| before * 3 / 2);
        self.latency = Some(took.min(most).max(Duration::from_millis(1)));
    }

    /// Notes the bytes that have been written to the WAL since the start.
    pub(crate) fn logged(&mut self, now: Instant, bytes: u64) {
        if let Some((then, before)) = self.logged.replace((now, bytes)) {
            let busy_bytes = (now - then).as_secs_f64() * WAL_BUSY_BYTES_PER_SECOND as f64;
            self.is_log_busy = (bytes - before) as f64 > busy_bytes;
        }
    }

    /// Notes a write, and returns the pieces of the file that it has completed. They end with a page, so
    /// that none is written twice. A slow disk gets larger ones, as it may count each.
    pub(crate) fn wrote(&mut self, range: Range<u64>) -> Range<u64> {
        self.unsynced_bytes += range.end - range.start;
        let Some(latency) = self.latency else {
            return 0..0;
        };
        let piece_bytes = latency.as_millis() as u64 * STORE_WRITE_BACK_BYTES;
        let piece_start = |offset: u64| offset - offset % piece_bytes;
        piece_start(range.start)..piece_start(range.end)
    }

    pub(crate) fn synced(&mut self) {
        self.unsynced_bytes = 0;
    }

    pub(crate) fn is_due(&self) -> bool {
        let steps = u128::from(self.unsynced_bytes / STORE_SYNC_STEP_BYTES);
        !self.is_log_busy && self.latency.is_some_and(|took| steps >= took.as_millis())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::limits::STORE_UNSYNCED_BYTES_MAX;

    /// The added syncs between two of the store's own, after small syncs of these durations.
    fn added_syncs(measured_us: &[u64]) -> usize {
        const PIECE_BYTES: u64 = 256 * 1024;
        let mut steps = SyncSteps::default();
        for us in measured_us {
            steps.measured(Duration::from_micros(*us));
        }
        let mut syncs = 0;
        for _ in 0..STORE_UNSYNCED_BYTES_MAX / PIECE_BYTES {
            if steps.is_due() {
                steps.synced();
                syncs += 1;
            }
            steps.wrote(0..PIECE_BYTES);
        }
        syncs
    }

    #[test]
    fn each_whole_piece_is_sent_once_and_a_slow_disk_gets_few() {
        let sent_kib = |measured_ms: Option<u64>| {
            let mut steps = SyncSteps::default();
            if let Some(ms) = measured_ms {
                steps.measured(Duration::from_millis(ms));
            }
            let writes = [0..100, 100..300, 300..512, 512..1_100];
            let sent = writes.map(|kib| steps.wrote(kib.start << 10..kib.end << 10));
            let sent = sent.into_iter().filter(|range| !range.is_empty());
            Vec::from_iter(sent.map(|range| (range.start >> 10, range.end >> 10)))
        };
        assert_eq!(sent_kib(Some(0)), [(0, 256), (256, 512), (512, 1_024)]);
        assert_eq!(sent_kib(Some(3)), [(0, 768)]);
        assert_eq!(sent_kib(Some(20)), []);
        assert_eq!(sent_kib(None), []);
    }

    #[test]
    fn no_sync_is_added_while_the_log_is_busy() {
        let (mut steps, start) = (SyncSteps::default(), Instant::now());
        steps.measured(Duration::ZERO);
        steps.wrote(0..STORE_SYNC_STEP_BYTES);
        let due = [(0, 5), (1, 7), (4, 9)].map(|(second, busy_seconds)| {
            let now = start + Duration::from_secs(second);
            steps.logged(now, busy_seconds * WAL_BUSY_BYTES_PER_SECOND);
            steps.is_due()
        });
        assert_eq!(due, [true, false, true]);
    }

    #[test]
    fn syncs_are_added_only_while_the_disk_is_known_to_be_fast() {
        assert_eq!(added_syncs(&[]), 0);
        assert_eq!(added_syncs(&[0]), 3);
        assert_eq!(added_syncs(&[2_000]), 1);
        assert_eq!(added_syncs(&[9_000]), 0);
        assert_eq!(added_syncs(&[300, 9_000]), 3);
        assert_eq!(added_syncs(&[300, 9_000, 9_000, 9_000, 9_000]), 0);
        assert_eq!(added_syncs(&[9_000, 300]), 3);
    }
}
