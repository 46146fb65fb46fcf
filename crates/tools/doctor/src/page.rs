//! The metrics of a member, as far as the doctor needs them.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

/// The histogram of the duration of a sync of the WAL.
const SYNC: &str = "etcd_disk_wal_fsync_duration_seconds_bucket";

/// How the names of all series begin that a finding depends on.
const NEEDED: [&str; 14] = [
    SYNC,
    "etcd_disk_backend_snapshot_duration_seconds_count",
    "etcd_server_has_leader",
    "etcd_server_leader_changes_seen_total",
    "os_fd_",
    "process_start_time_seconds",
    "tenet_backup_",
    "tenet_client_connections_",
    "tenet_out_of_service",
    "tenet_repair",
    "tenet_snapshot_age_seconds",
    "tenet_standby_",
    "tenet_time_seconds",
    "tenet_tls_",
];

/// The lines of a metrics page that findings depend on.
pub fn needed_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter(|line| NEEDED.iter().any(|name| line.starts_with(name)))
}

/// A metrics page, and when it was read.
#[derive(Clone, Debug, Default)]
pub struct Page {
    values: BTreeMap<String, f64>,
    read_unix_s: f64,
}

impl Page {
    /// Reads a page in the text format of Prometheus.
    #[must_use]
    pub fn parse(text: &str, now: SystemTime) -> Page {
        let values = needed_lines(text).filter_map(|line| {
            let (name, value) = line.rsplit_once(' ')?;
            Some((name.to_owned(), value.parse().ok()?))
        });
        Page {
            values: values.collect(),
            read_unix_s: now
                .duration_since(UNIX_EPOCH)
                .map_or(0.0, |since| since.as_secs_f64()),
        }
    }

    /// A series with its labels, as it stands on the page.
    pub(crate) fn value(&self, series: &str) -> Option<f64> {
        self.values.get(series).copied()
    }

    /// All series of a family, with their labels.
    pub(crate) fn family<'a>(&'a self, name: &'a str) -> impl Iterator<Item = (&'a str, f64)> {
        let from = self.values.range(name.to_owned()..);
        let family = from.take_while(move |(series, _)| series.starts_with(name));
        family.map(|(series, value)| (series.as_str(), *value))
    }

    /// Ascending bounds in seconds, each with the number of syncs of the WAL that took no longer.
    #[must_use]
    pub fn syncs(&self) -> Vec<(f64, f64)> {
        let bound = |series: &str| -> Option<f64> {
            let text = series.split("le=\"").nth(1)?.split('"').next()?;
            text.parse().ok()
        };
        let mut buckets: Vec<(f64, f64)> = self
            .family(SYNC)
            .filter_map(|(series, count)| Some((bound(series)?, count)))
            .collect();
        buckets.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        buckets
    }

    /// The time within which 99 of 100 syncs of the WAL ended, as the upper bound of its bucket.
    /// `None` if there were too few to tell.
    #[must_use]
    pub fn sync_p99_s(&self) -> Option<f64> {
        let buckets = self.syncs();
        let (_, total) = *buckets.last()?;
        let reached = buckets.iter().find(|(_, count)| *count >= total * 0.99);
        reached.filter(|_| total >= 100.0).map(|(bound, _)| *bound)
    }

    /// Whether the process runs no member, since it repairs its data or waits for its cluster.
    #[must_use]
    pub fn is_out_of_service(&self) -> bool {
        self.value("tenet_out_of_service").is_some()
    }

    /// Seconds since the start of the process.
    #[must_use]
    pub fn uptime_s(&self) -> Option<f64> {
        let start = self.value("process_start_time_seconds")?;
        Some((self.read_unix_s - start).max(0.0))
    }

    /// Seconds in which the member is known to have sent no snapshot. etcd only counts them.
    pub(crate) fn snapshot_age_s(&self) -> Option<f64> {
        let count = self.value("etcd_disk_backend_snapshot_duration_seconds_count");
        self.value("tenet_snapshot_age_seconds")
            .or_else(|| self.uptime_s().filter(|_| count == Some(0.0)))
    }

    /// Seconds by which the clock of the member is ahead of this machine's.
    pub(crate) fn clock_ahead_s(&self) -> Option<f64> {
        Some(self.value("tenet_time_seconds")? - self.read_unix_s)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn the_slow_hundredth_of_syncs_counts() {
        let text = |counts: [u32; 3]| {
            let [a, b, all] = counts;
            format!(
                "# TYPE {SYNC} histogram\n{SYNC}{{le=\"0.001\"}} {a}\n{SYNC}{{le=\"0.016\"}} {b}\n\
                 {SYNC}{{le=\"+Inf\"}} {all}\n"
            )
        };
        let p99 = |counts| Page::parse(&text(counts), UNIX_EPOCH).sync_p99_s();
        assert_eq!(p99([995, 999, 1000]), Some(0.001));
        assert_eq!(p99([900, 995, 1000]), Some(0.016));
        assert_eq!(p99([900, 900, 1000]), Some(f64::INFINITY));
        assert_eq!(p99([1, 2, 3]), None, "too few");
        assert_eq!(Page::default().sync_p99_s(), None);
    }

    #[test]
    fn clocks_are_compared_with_ours() {
        let now = UNIX_EPOCH + Duration::from_secs(1_000);
        let text = "process_start_time_seconds 400\ntenet_time_seconds 1.005e+03\n";
        let page = Page::parse(text, now);
        assert_eq!(
            (page.uptime_s(), page.clock_ahead_s()),
            (Some(600.0), Some(5.0))
        );
    }
}
