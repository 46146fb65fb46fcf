//! The counters and histograms of a running member.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tenet_base::counters::{Counter, Gauge, Histogram, Timer, doubling};
use tenet_disk::DiskMetrics;
use tenet_member::{AppliedOperations, OPERATIONS_COUNT};
use tenet_proto::etcdserverpb::TxnResponse;
use thread_local::ThreadLocal;

// The bounds of the histograms, as in etcd.
static WORK_SECONDS: [f64; 20] = doubling(0.0001);
static DEFRAGMENT_SECONDS: [f64; 13] = doubling(0.1);
static SNAPSHOT_SECONDS: [f64; 17] = doubling(0.01);
static HASH_SECONDS: [f64; 15] = doubling(0.01);
static COMPACTION_MS: [f64; 14] = doubling(100.0);
static PAUSE_MS: [f64; 13] = doubling(1.0);

/// Histograms of durations: of what failed, and of what succeeded.
#[derive(Debug)]
pub struct Outcomes([Timer; 2]);

impl Outcomes {
    fn new(bounds: &'static [f64]) -> Self {
        Outcomes([Timer::new(bounds), Timer::new(bounds)])
    }

    pub(crate) fn record(&self, succeeded: bool, took: Duration) {
        self.0[usize::from(succeeded)].record(took);
    }

    /// The histograms in seconds, each with the value of etcd's label `success`.
    pub fn histograms(&self) -> impl Iterator<Item = (&'static str, &Histogram)> {
        let labels = ["false", "true"].into_iter();
        labels.zip(self.0.iter().map(Timer::histogram))
    }
}

/// The metrics of reads outside the log. [`tenet_state::Counts`] has the others.
#[derive(Debug)]
#[repr(align(128))] // Those of two threads never share a cache line.
pub struct ReadMetrics {
    /// Reads of keys and ranges.
    pub ranges: Counter,
    /// Transactions with more than one range.
    pub txns: Counter,
    /// Their durations, without the wait for a leader's confirmation.
    pub durations: Outcomes,
}

impl Default for ReadMetrics {
    fn default() -> Self {
        ReadMetrics {
            ranges: Counter::new(),
            txns: Counter::new(),
            durations: Outcomes::new(&WORK_SECONDS),
        }
    }
}

/// The metrics of compactions.
#[derive(Debug)]
pub struct CompactionMetrics {
    /// Milliseconds from the begin to the end of a compaction.
    pub total_ms: Histogram,
    /// Milliseconds of each of its steps, during which nothing is applied.
    pub pause_ms: Histogram,
    /// The time of the end of the last one, in seconds since 1970.
    pub last_unix_s: Gauge,
    since: Mutex<Option<Instant>>,
}

impl CompactionMetrics {
    /// A step has ended. `left` says whether the compaction has more.
    pub(crate) fn step(&self, took: Duration, left: bool) {
        self.pause_ms.record(took.as_secs_f64() * 1e3);
        let mut since = self.since.lock();
        let begun = *since.get_or_insert_with(|| Instant::now() - took);
        if !left {
            *since = None;
            self.total_ms.record(begun.elapsed().as_secs_f64() * 1e3);
            let now = SystemTime::now().duration_since(UNIX_EPOCH);
            self.last_unix_s
                .set(now.map_or(0, |since_1970| since_1970.as_secs()));
        }
    }
}

/// The metrics of the requests and actors of a member.
#[derive(Debug)]
pub struct Metrics {
    /// The disk.
    pub disk: Arc<DiskMetrics>,
    /// Each thread counts its own reads, or the counters would move between the cores for every get.
    reads: ThreadLocal<ReadMetrics>,
    /// Proposals that were rejected or timed out.
    pub proposals_failed: Counter,
    /// Batches of entries whose apply was slow.
    pub slow_applies: Counter,
    /// Durations of applied requests, by operation: see [`tenet_member::operation_name`]. Those of
    /// one batch count as equally long.
    pub apply: Vec<Outcomes>,
    /// Linearizable reads that failed.
    pub read_indexes_failed: Counter,
    /// Linearizable reads whose confirmation took so long that it was requested again.
    pub slow_read_indexes: Counter,
    /// Heartbeats that this member sent much too late as the leader.
    pub late_heartbeats: Counter,
    /// Promotions of learners by this member as the leader.
    pub promotions: Counter,
    /// The rejected ones, by the text of the error.
    pub failed_promotions: Mutex<BTreeMap<&'static str, u64>>,
    /// Snapshots for clients.
    pub snapshots: Timer,
    /// When a client last received a whole snapshot, or else when the member started.
    pub last_snapshot: Mutex<Instant>,
    /// Hashes of the whole state.
    pub hashes: Timer,
    /// Hashes of the keys up to a revision.
    pub revision_hashes: Timer,
    /// Defragmentations.
    pub defragment: Timer,
    /// Those that are running.
    pub defragmenting: Arc<()>,
    /// Compactions.
    pub compaction: CompactionMetrics,
    /// Requests and writes of the WAL that have waited for the store.
    pub delayed_writes: Counter,
    /// Bytes of the store that the scrub has checked.
    pub scrubbed_bytes: Counter,
    /// Damaged records that it has found.
    pub damages_found: Counter,
}

impl Metrics {
    /// The sum of the reads of all threads.
    pub fn reads(&self) -> ReadMetrics {
        let sum = ReadMetrics::default();
        for part in &self.reads {
            sum.ranges.add(part.ranges.get());
            sum.txns.add(part.txns.get());
            for (sum, part) in sum.durations.0.iter().zip(&part.durations.0) {
                sum.histogram().add(part.histogram());
            }
        }
        sum
    }

    /// Records a read that has begun at `begin`.
    pub fn read(&self, succeeded: bool, begin: Instant) {
        let own = self.reads.get_or_default();
        own.ranges.add(1);
        own.durations.record(succeeded, begin.elapsed());
    }

    /// Counts a read in chunks, whose duration depends on its client.
    pub fn read_stream(&self) {
        self.reads.get_or_default().ranges.add(1);
    }

    /// Records a transaction that only reads.
    pub fn read_txn(&self, result: Option<&TxnResponse>, begin: Instant) {
        let ranges = result.map_or(1, |done| done.responses.len());
        let own = self.reads.get_or_default();
        own.ranges.add(ranges as u64);
        own.txns.add(u64::from(ranges > 1));
        own.durations.record(result.is_some(), begin.elapsed());
    }

    /// Records the durations of the requests that one call of the applier has applied.
    pub(crate) fn applied(&self, operations: &AppliedOperations, took: Duration) {
        if operations.total() == 0 {
            return;
        }
        let each_s = took.as_secs_f64() / f64::from(operations.total());
        for (operation, succeeded, count) in operations.iter() {
            let histogram = self.apply[operation].0[usize::from(succeeded)].histogram();
            histogram.record_many(each_s, count.into());
        }
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Metrics {
            disk: Arc::default(),
            reads: ThreadLocal::new(),
            proposals_failed: Counter::new(),
            slow_applies: Counter::new(),
            apply: (0..OPERATIONS_COUNT)
                .map(|_| Outcomes::new(&WORK_SECONDS))
                .collect(),
            read_indexes_failed: Counter::new(),
            slow_read_indexes: Counter::new(),
            late_heartbeats: Counter::new(),
            promotions: Counter::new(),
            failed_promotions: Mutex::default(),
            snapshots: Timer::new(&SNAPSHOT_SECONDS),
            last_snapshot: Mutex::new(Instant::now()),
            hashes: Timer::new(&HASH_SECONDS),
            revision_hashes: Timer::new(&HASH_SECONDS),
            defragment: Timer::new(&DEFRAGMENT_SECONDS),
            defragmenting: Arc::default(),
            compaction: CompactionMetrics {
                total_ms: Histogram::new(&COMPACTION_MS),
                pause_ms: Histogram::new(&PAUSE_MS),
                last_unix_s: Gauge::new(),
                since: Mutex::default(),
            },
            delayed_writes: Counter::new(),
            scrubbed_bytes: Counter::new(),
            damages_found: Counter::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reads_of_all_threads_are_added_up() {
        let (metrics, begin) = (Metrics::default(), Instant::now());
        let two_ranges = Some(TxnResponse {
            responses: vec![Default::default(); 2],
            ..TxnResponse::default()
        });
        let count = || {
            metrics.read(false, begin);
            metrics.read_stream();
            metrics.read_txn(two_ranges.as_ref(), begin);
        };
        count();
        std::thread::scope(|scope| drop(scope.spawn(count)));
        let sum = metrics.reads();
        assert_eq!((sum.ranges.get(), sum.txns.get()), (8, 2));
        let histograms = sum.durations.histograms();
        let counts = Vec::from_iter(histograms.map(|(_, one)| one.cumulative().1));
        assert_eq!(counts, [2, 2]);
    }
}
