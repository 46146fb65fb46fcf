//! Loads the values of the store into the page cache, while the member already serves.
//!
//! After a reboot each value would cost a read of its own, and a disk that is attached over the network
//! allows only a few thousand a second. In order, each read brings many values.
//!
//! Nothing depends on the result. No file stays open between two steps, so a rewrite frees its space as
//! usual; a file that cannot be read is skipped, and reported by whoever needs it.

use crate::node::Node;
use std::sync::Arc;
use std::time::Instant;
use tenet_base::disk::DiskView;
use tenet_disk::{RealDisk, is_store_segment};
use tenet_runtime::background;

/// Bytes that the preload reads at a time. A sync of the WAL may wait for them.
const PRELOAD_STEP_BYTES: u64 = 512 * 1024;

impl Node {
    /// Starts to load the newest files of the store into the page cache, up to
    /// [`Options::preload_bytes`](crate::Options::preload_bytes). Needs a Tokio runtime.
    pub fn preload(&self) {
        let node = self.clone();
        // The failure is logged, and only makes the first reads slower.
        let _ = background::spawn("preload", move || run(&node));
    }
}

fn run(node: &Node) {
    let (begin, metrics) = (Instant::now(), &node.threads.metrics.disk);
    let disk = RealDisk::new(node.directory.roots().clone(), Arc::clone(metrics), false);
    let bytes_max = tenet_disk::cached_bytes_max(node.preload_bytes);
    let mut bytes = 0;
    for loaded in node.pacer.paced(steps(&disk, bytes_max), |bytes| *bytes) {
        if node.threads.mailboxes.is_stopping() {
            return;
        }
        bytes += loaded;
    }
    if bytes > 0 {
        let took = begin.elapsed();
        tracing::info!(
            bytes,
            "max-bytes" = bytes_max,
            ?took,
            "loaded values into the page cache"
        );
    }
}

/// Loads segments, the newest first. Each item is one step, and says how many bytes it has loaded.
fn steps(disk: &impl DiskView, bytes_max: u64) -> impl Iterator<Item = u64> {
    let dir = tenet_member::store_dir();
    let mut names = disk.list(&dir).ok().flatten().unwrap_or_default();
    names.retain(|name| is_store_segment(name));
    names.sort_unstable();
    let mut left = bytes_max;
    names.into_iter().rev().flat_map(move |name| {
        let path = dir.join(&name);
        let len = left.min(disk.len(&path).ok().flatten().unwrap_or(0));
        left -= len;
        let starts = (0..len).step_by(PRELOAD_STEP_BYTES as usize);
        starts.map_while(move |start| {
            let end = len.min(start + PRELOAD_STEP_BYTES);
            // Advice copies nothing, so a file that is cached already costs little.
            disk.read_ahead(&path, start, end - start);
            // This waits for the disk, so that the log is never behind more than a step.
            disk.read_at(&path, end - 1, 1).ok().map(|_| end - start)
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use tenet_disk::Roots;

    #[test]
    fn the_newest_segments_are_loaded_up_to_the_limit_unless_they_are_gone() {
        const STEP: u64 = PRELOAD_STEP_BYTES;
        let dir = tempfile::tempdir().unwrap();
        let roots = Roots {
            data_dir: dir.path().to_owned(),
            wal_dir: None,
        };
        let disk = RealDisk::new(roots, Arc::default(), false);
        let loaded = |bytes_max| Vec::from_iter(steps(&disk, bytes_max));
        assert!(loaded(u64::MAX).is_empty());

        let store = dir.path().join("member/store");
        fs::create_dir_all(&store).unwrap();
        let file = |end: &str| store.join(format!("00000000000000{end}"));
        for (name, len) in [("09.segment", 9), ("0a.segment", STEP + 1), ("0b.index", 5)] {
            fs::write(file(name), vec![0; len as usize]).unwrap();
        }
        assert_eq!(loaded(u64::MAX), [STEP, 1, 9]);
        assert_eq!(loaded(STEP + 4), [STEP, 1, 3]);
        assert!(loaded(0).is_empty());

        let mut begun = steps(&disk, u64::MAX);
        assert_eq!(begun.next(), Some(STEP));
        fs::remove_file(file("0a.segment")).unwrap();
        assert_eq!(Vec::from_iter(begun), [9]);
    }
}
