//! The metrics of the backup and of a stand-by. A member has those of the flags that it was started with.

use super::Backup;
use crate::Node;
use std::sync::atomic::Ordering;
use tenet_api::metrics::Page;
use tenet_backup::{Error, Flaw};

pub(crate) fn collect(node: &Node, page: &mut Page) {
    let now_s = node.both_clocks().unix_ms as f64 / 1e3;
    let age_s = |second: i64| (now_s - second as f64).max(0.0);
    if let Some(backup) = node.backup.get() {
        collect_backup(backup, page, age_s);
    }
    if let Some(following) = node.following.get() {
        let state = following.state();
        page.gauge(
            "tenet_standby_lag_seconds",
            "The age of the second that this stand-by has reached. An idle cluster marks every tenth.",
            state.second.map_or(following.started.elapsed().as_secs_f64(), age_s),
        );
        page.gauge(
            "tenet_standby_failing",
            "Whether it cannot read the next entries from the archive. The log says why.",
            f64::from(state.is_failing),
        );
    }
}

fn collect_backup(backup: &Backup, page: &mut Page, age_s: impl Fn(i64) -> f64) {
    let status = backup.board.status();
    page.gauge(
        "tenet_backup_age_seconds",
        "The age of the newest second that can be restored; the time since the start while none is known.",
        status.newest.map_or(backup.started.elapsed().as_secs_f64(), age_s),
    );
    page.gauge(
        "tenet_backup_restorable",
        "Whether any second of this cluster is known to be restorable.",
        f64::from(status.newest.is_some()),
    );
    page.gauge(
        "tenet_backup_shipping",
        "Whether this member writes the archive. In a shared one, one member does.",
        f64::from(status.is_shipping),
    );
    page.gauge(
        "tenet_backup_size_bytes",
        "The size of the archive.",
        status.bytes as f64,
    );
    page.counter(
        "tenet_backup_written_bytes_total",
        "Bytes that this member has written to the archive.",
        status.written_bytes,
    );
    page.counter(
        "tenet_backup_failures_total",
        "Attempts to write or maintain the archive that have failed.",
        backup.failures.load(Ordering::Relaxed),
    );
    let failing = status.failure.map(|error| match error {
        Error::Foreign(_) => "foreign",
        Error::Object(_, Flaw::Key(_)) => "key",
        _ => "archive",
    });
    let help = "Whether the last attempt to ship has failed for this cause. The log says more.";
    let mut rows = page.gauges("tenet_backup_failing", help);
    for cause in ["archive", "foreign", "key"] {
        rows.row(&[("cause", cause)], f64::from(failing == Some(cause)));
    }
    if let Some((_, has_passed)) = *backup.verified.lock() {
        page.gauge(
            "tenet_backup_verified",
            "Whether the last verification by this member has passed; absent before the first.",
            f64::from(has_passed),
        );
    }
}
