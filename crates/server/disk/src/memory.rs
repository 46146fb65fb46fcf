//! Decides how many bytes of values a member brings into the page cache ahead of their use.
//!
//! They get a share of the memory that is available to the process. Only speed depends on it.

use std::fs;
use std::path::Path;

/// The preload after a start and a received snapshot put at most `--preload-bytes` into the page cache, and
/// at most one in so many bytes of the available memory.
const PRELOAD_MEMORY_SHARE: u64 = 2;

/// How many of `wanted_bytes` may be brought into the page cache now.
#[must_use]
pub fn cached_bytes_max(wanted_bytes: u64) -> u64 {
    let memory = available_bytes(|path| fs::read_to_string(path).ok());
    wanted_bytes.min(memory / PRELOAD_MEMORY_SHARE)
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
}
