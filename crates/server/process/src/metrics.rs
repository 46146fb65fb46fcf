//! The metrics of this process, under the names that etcd's Prometheus client gives them.

use crate::Process;
use rustix::process::{Resource, getrlimit};
use std::fs;
use std::time::UNIX_EPOCH;

/// A metric without labels. It is a counter if its name ends in `_total`, and otherwise a gauge.
#[derive(Debug)]
pub struct Metric {
    /// Its name in Prometheus.
    pub name: &'static str,
    /// What it measures.
    pub help: &'static str,
    /// Its value now.
    pub value: f64,
}

/// The `process_*` and `os_fd_*` families, and the clock.
pub fn metrics() -> impl Iterator<Item = Metric> {
    // Counted first, since `Process` holds a descriptor.
    let open = fs::read_dir("/proc/self/fd").map(|all| all.count() as f64);
    let (open, open_max) = (open.ok(), Some(descriptors_max() as f64));
    let own = Process::own();
    let stat = own.as_ref().and_then(|own| own.0.stat().ok());
    let seconds = |ticks: u64| ticks as f64 / procfs::ticks_per_second() as f64;
    let start = stat.as_ref().zip(procfs::boot_time_secs().ok());
    let netstat = fs::read_to_string("/proc/self/net/netstat").unwrap_or_default();
    let all = [
        (
            "tenet_time_seconds",
            "The clock of this machine, in seconds since 1970.",
            Some(UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64()),
        ),
        (
            "process_cpu_seconds_total",
            "Processor time used, in seconds.",
            stat.as_ref().map(|stat| seconds(stat.utime + stat.stime)),
        ),
        (
            "process_start_time_seconds",
            "When the process began, in unix seconds.",
            start.map(|(stat, boot)| boot as f64 + seconds(stat.starttime)),
        ),
        (
            "process_virtual_memory_bytes",
            "Virtual memory in use, in bytes.",
            stat.map(|stat| stat.vsize as f64),
        ),
        (
            "process_resident_memory_bytes",
            "Memory in use, in bytes.",
            own.and_then(|own| Some(own.memory()?.resident_kib as f64 * 1024.0)),
        ),
        ("os_fd_used", "File descriptors in use.", open),
        (
            "os_fd_limit",
            "File descriptors that may be in use.",
            open_max,
        ),
        ("process_open_fds", "File descriptors in use.", open),
        (
            "process_max_fds",
            "File descriptors that may be in use.",
            open_max,
        ),
        (
            "process_virtual_memory_max_bytes",
            "Virtual memory that may be in use, in bytes.",
            Some(soft_limit(Resource::As) as f64),
        ),
        (
            "process_network_receive_bytes_total",
            "Bytes received over the network.",
            ip_counter(&netstat, "InOctets"),
        ),
        (
            "process_network_transmit_bytes_total",
            "Bytes sent over the network.",
            ip_counter(&netstat, "OutOctets"),
        ),
    ];
    let known =
        |(name, help, value): (_, _, Option<f64>)| value.map(|value| Metric { name, help, value });
    all.into_iter().filter_map(known)
}

/// The number of file descriptors that this process may open.
#[must_use]
pub fn descriptors_max() -> u64 {
    soft_limit(Resource::Nofile)
}

fn soft_limit(resource: Resource) -> u64 {
    getrlimit(resource).current.unwrap_or(u64::MAX)
}

/// A counter of `netstat`, which `procfs` does not read. A line of names precedes a line of values.
fn ip_counter(netstat: &str, name: &str) -> Option<f64> {
    let mut lines = netstat.lines().filter(|line| line.starts_with("IpExt:"));
    let at = lines.next()?.split(' ').position(|found| found == name)?;
    lines.next()?.split(' ').nth(at)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_process_describes_itself() {
        let all = Vec::from_iter(metrics());
        let value = |name| all.iter().find(|one| one.name == name).expect(name).value;
        assert!(value("process_resident_memory_bytes") > 1e6);
        assert!(value("process_virtual_memory_bytes") > value("process_resident_memory_bytes"));
        let age_s = value("tenet_time_seconds") - value("process_start_time_seconds");
        assert!(age_s.abs() < 86_400.0, "{age_s}");
        assert!((3.0..=value("os_fd_limit")).contains(&value("os_fd_used")));
        assert!(value("process_cpu_seconds_total") >= 0.0);
        assert!(value("process_network_receive_bytes_total") >= 0.0);
    }
}
