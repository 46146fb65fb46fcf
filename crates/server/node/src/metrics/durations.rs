//! Writes how long the work of the member takes.

use tenet_api::metrics::Page;
use tenet_member::operation_name;
use tenet_runtime::Metrics;

/// Writes the histograms of the member.
pub(super) fn collect(metrics: &Metrics, page: &mut Page) {
    let disk = &metrics.disk;
    let compaction = &metrics.compaction;
    for (name, help, histogram) in [
        (
            "etcd_disk_wal_fsync_duration_seconds",
            "Duration of a sync of the WAL.",
            disk.wal_sync.histogram(),
        ),
        (
            "etcd_disk_wal_write_duration_seconds",
            "Duration of a write to the WAL.",
            disk.wal_write.histogram(),
        ),
        (
            "etcd_disk_backend_commit_duration_seconds",
            "Duration of the sync that commits a flush of the store.",
            disk.commit.histogram(),
        ),
        (
            "etcd_disk_backend_snapshot_duration_seconds",
            "Duration of a snapshot for a client.",
            metrics.snapshots.histogram(),
        ),
        (
            "etcd_disk_backend_defrag_duration_seconds",
            "Duration of a defragmentation, which blocks nothing.",
            metrics.defragment.histogram(),
        ),
        (
            "etcd_mvcc_hash_duration_seconds",
            "Duration of a hash of the whole state.",
            metrics.hashes.histogram(),
        ),
        (
            "etcd_mvcc_hash_rev_duration_seconds",
            "Duration of a hash of the keys up to a revision.",
            metrics.revision_hashes.histogram(),
        ),
        (
            "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
            "Duration of a compaction, during which requests go on.",
            &compaction.total_ms,
        ),
        (
            "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
            "Duration of a step of a compaction, during which nothing is applied.",
            &compaction.pause_ms,
        ),
    ] {
        page.histogram(name, help, &[], histogram);
    }
    page.gauge(
        "tenet_snapshot_age_seconds",
        "Time since a client received a whole snapshot, or else since the start.",
        metrics.last_snapshot.lock().elapsed().as_secs_f64(),
    );
    collect_requests(metrics, page);
}

/// Writes the histograms that are split by the result. A series appears once it has counted.
fn collect_requests(metrics: &Metrics, page: &mut Page) {
    for (success, histogram) in metrics.reads().durations.histograms() {
        if histogram.cumulative().1 > 0 {
            let name = "etcd_server_range_duration_seconds";
            let help = "Duration of a read of keys, after a leader was confirmed.";
            page.histogram(name, help, &[("success", success)], histogram);
        }
    }
    let mut operations: Vec<_> = metrics.apply.iter().enumerate().collect();
    operations.sort_by_key(|(operation, _)| operation_name(*operation));
    for (operation, outcomes) in operations {
        for (success, histogram) in outcomes.histograms() {
            if histogram.cumulative().1 > 0 {
                let labels = [
                    ("op", operation_name(operation)),
                    ("success", success),
                    ("version", "v3"),
                ];
                let name = "etcd_server_apply_duration_seconds";
                let help = "Duration of the apply of a request. Those of one batch count alike.";
                page.histogram(name, help, &labels, histogram);
            }
        }
    }
}
