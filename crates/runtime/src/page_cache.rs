//! Decides how many bytes of values a member brings into the page cache ahead of their use.
//!
//! It goes by what Linux says about the machine. Nothing but speed depends on the answers.

use crate::node::Node;
use std::fs;
use std::path::Path;
use tenet_base::limits::{PRELOAD_MEMORY_SHARE, SNAPSHOT_CACHED_RECLAIMED_BYTES_MAX};

/// The bit of free page reporting among the features of a virtio balloon.
const REPORTING_FEATURE: usize = 5;

impl Node {
    /// How many bytes of values may be brought into the page cache now.
    pub(crate) fn cached_bytes_max(&self) -> u64 {
        let memory = available_bytes(|path| fs::read_to_string(path).ok());
        self.preload_bytes().min(memory / PRELOAD_MEMORY_SHARE)
    }

    /// How many bytes of a snapshot may stay there while it is received.
    pub(crate) fn snapshot_cached_bytes_max(&self) -> u64 {
        snapshot_bytes_max(self.cached_bytes_max(), Path::new("/"))
    }
}

/// Lowers `bytes_max` if the cache of the machine whose files are below `root` goes to its host.
fn snapshot_bytes_max(bytes_max: u64, root: &Path) -> u64 {
    if bytes_max <= SNAPSHOT_CACHED_RECLAIMED_BYTES_MAX || !goes_to_host(root) {
        return bytes_max;
    }
    tracing::info!(
        "max-bytes" = SNAPSHOT_CACHED_RECLAIMED_BYTES_MAX,
        "keeping little of the snapshot in the page cache, which this machine hands back to its host"
    );
    SNAPSHOT_CACHED_RECLAIMED_BYTES_MAX
}

/// Whether this is a virtual machine that reclaims memory without need, and reports free pages to its host.
/// There idle files leave the page cache early, and the disk may stop while the host takes their memory.
///
/// Either alone is common and does no such harm.
fn goes_to_host(root: &Path) -> bool {
    let text = |path: &Path| fs::read_to_string(path).unwrap_or_default();
    let balloons = fs::read_dir(root.join("sys/bus/virtio/drivers/virtio_balloon"));
    let reports = balloons.into_iter().flatten().flatten().any(|balloon| {
        let features = text(&balloon.path().join("features"));
        features.chars().nth(REPORTING_FEATURE) == Some('1')
    });
    let counters = text(&root.join("proc/vmstat"));
    let reclaimed_pages = counters
        .lines()
        .find_map(|line| line.strip_prefix("pgsteal_proactive "));
    reports && reclaimed_pages.is_some_and(|pages| pages != "0")
}

/// The memory that the machine has available, or the lowest limit of a cgroup of this process if that is
/// less. Zero if the system says neither.
fn available_bytes(read: impl Fn(&Path) -> Option<String>) -> u64 {
    let text = |path: &Path| read(path).unwrap_or_default();
    let number = |text: &str| text.split_whitespace().next()?.parse::<u64>().ok();
    let machine = text(Path::new("/proc/meminfo"));
    let machine_kib = machine
        .split_once("MemAvailable:")
        .and_then(|(_, rest)| number(rest));
    let mut limits = Vec::from_iter(machine_kib.map(|kib| kib.saturating_mul(1024)));
    for line in text(Path::new("/proc/self/cgroup")).lines() {
        let (root, own, file) = match (line.strip_prefix("0::/"), line.split_once(":memory:/")) {
            (Some(own), _) => ("/sys/fs/cgroup", own, "memory.max"),
            (_, Some((_, own))) => ("/sys/fs/cgroup/memory", own, "memory.limit_in_bytes"),
            _ => continue,
        };
        // A container may see its own group as the root.
        for group in Path::new(own).ancestors() {
            limits.extend(number(&text(&Path::new(root).join(group).join(file))));
        }
    }
    limits.into_iter().min().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_memory_counts() {
        let available = |groups: &str| {
            available_bytes(|path| {
                Some(String::from(match path.to_str()? {
                    "/proc/meminfo" => "MemFree:  2 kB\nMemAvailable:   8 kB\nBuffers: 1 kB\n",
                    "/proc/self/cgroup" => groups,
                    "/sys/fs/cgroup/pod/memory.max" => "5000\n",
                    "/sys/fs/cgroup/pod/etcd/memory.max" => "max\n",
                    "/sys/fs/cgroup/large/memory.max" => "9000\n",
                    "/sys/fs/cgroup/memory/memory.limit_in_bytes" => "3000\n",
                    _ => return None,
                }))
            })
        };
        assert_eq!(available("0::/large\n"), 8_192);
        assert_eq!(available("0::/pod/etcd\n"), 5_000);
        assert_eq!(available("5:cpu:/pod\n4:memory:/docker/1\n0::/\n"), 3_000);
        assert_eq!(available_bytes(|_| None), 0);
    }

    #[test]
    fn the_cache_goes_to_the_host_only_with_both_reclaim_and_reports() {
        let root = tempfile::tempdir().unwrap();
        assert!(!goes_to_host(root.path()));
        let driver = root.path().join("sys/bus/virtio/drivers/virtio_balloon");
        fs::create_dir_all(driver.join("virtio3")).unwrap();
        fs::write(driver.join("uevent"), "").unwrap();
        fs::create_dir(root.path().join("proc")).unwrap();
        for (features, counter, expected) in [
            ("01100101", "pgsteal_proactive 160768", true),
            ("01100101", "pgsteal_proactive 0", false),
            ("01100101", "pgsteal_direct 160768", false),
            ("11111011", "pgsteal_proactive 160768", false),
        ] {
            fs::write(driver.join("virtio3/features"), features).unwrap();
            let counters = format!("pgsteal_kswapd 7\n{counter}\npgscan_proactive 9\n");
            fs::write(root.path().join("proc/vmstat"), counters).unwrap();
            assert_eq!(goes_to_host(root.path()), expected, "{features} {counter}");
            let kept = [0, 1 << 30].map(|bytes| snapshot_bytes_max(bytes, root.path()));
            assert_eq!(kept, [0, if expected { 64 << 20 } else { 1 << 30 }]);
        }
    }
}
