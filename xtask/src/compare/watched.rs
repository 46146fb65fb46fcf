//! Measures the resources of a server's process: its own memory, the bytes that it writes and, in a
//! memory cgroup, its share of the page cache.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::Failure;

/// How often the memory is sampled.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

/// Samples a process's own memory (`RssAnon`), until its peak is requested.
pub(super) struct Memory {
    before: u64,
    ended: Arc<AtomicBool>,
    watcher: JoinHandle<u64>,
}

impl Memory {
    pub(super) fn watch(process: u32) -> Memory {
        let before = anonymous_bytes(process).unwrap_or(0);
        let ended = Arc::new(AtomicBool::new(false));
        let until = Arc::clone(&ended);
        let watcher = thread::spawn(move || {
            let mut peak = before;
            while !until.load(Ordering::Relaxed) {
                peak = peak.max(anonymous_bytes(process).unwrap_or(0));
                thread::sleep(SAMPLE_INTERVAL);
            }
            peak
        });
        Memory {
            before,
            ended,
            watcher,
        }
    }

    /// The peak, and its difference to the first sample, in MiB.
    pub(super) fn peak_and_growth_mib(self) -> (f64, f64) {
        self.ended.store(true, Ordering::Relaxed);
        let peak = self.watcher.join().expect("it only reads numbers");
        (mib(peak), mib(peak - self.before))
    }
}

pub(super) fn mib(bytes: u64) -> f64 {
    bytes as f64 / 1_048_576.0
}

/// The process's own memory, without the page cache.
pub(super) fn anonymous_bytes(process: u32) -> Option<u64> {
    let kib = number_in(&format!("/proc/{process}/status"), "RssAnon:")?;
    Some(kib * 1024)
}

/// The bytes that a process has written to disk, including its WAL.
pub(super) fn written_bytes(process: u32) -> Option<u64> {
    number_in(&format!("/proc/{process}/io"), "write_bytes:")
}

fn number_in(path: &str, field: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(field))?;
    line.split_ascii_whitespace().next()?.parse().ok()
}

/// The disk space of a directory, without subdirectories named `except`.
pub(super) fn disk_bytes(folder: &Path, except: &str) -> u64 {
    use std::os::unix::fs::MetadataExt;
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(meta) if meta.is_dir() && entry.file_name() == except => 0,
        Ok(meta) if meta.is_dir() => disk_bytes(&entry.path(), except),
        Ok(meta) => meta.blocks() * 512,
        Err(_) => 0,
    });
    sizes.sum()
}

/// Drops the page cache.
pub(super) fn forget_files() -> Result<(), Failure> {
    // Pages that are not written yet cannot be dropped.
    let _ = Command::new("sync").status();
    let path = "/proc/sys/vm/drop_caches";
    fs::write(path, "3").map_err(|source| Failure::File {
        path: format!("{path} (dropping the page cache needs root)"),
        source,
    })
}

/// The file names of a memory cgroup, in one version of the kernel's interface.
struct Names {
    root: &'static str,
    limit: &'static str,
    peak: &'static str,
}

const NAMES: [Names; 2] = [
    Names {
        root: "/sys/fs/cgroup/memory",
        limit: "memory.limit_in_bytes",
        peak: "memory.max_usage_in_bytes",
    },
    Names {
        root: "/sys/fs/cgroup",
        limit: "memory.max",
        peak: "memory.peak",
    },
];

/// A memory cgroup for one server. It is deleted when this is dropped after the process has ended.
pub(super) struct Cgroup {
    folder: PathBuf,
    names: &'static Names,
}

impl Cgroup {
    /// Creates a cgroup, with a limit if one is given.
    pub(super) fn new(limit_mib: Option<u64>) -> Result<Cgroup, Failure> {
        let names = NAMES
            .iter()
            .find(|names| Path::new(names.root).join("cgroup.procs").exists())
            .ok_or_else(|| Failure::Text("this system has no memory cgroups".into()))?;
        let name = format!("tenet-compare-{}", std::process::id());
        // Below our own group its limits still hold. Only the first version allows that.
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let own = groups.lines().find_map(|line| line.split_once(":memory:/"));
        let own = own.map(|(_, own)| Path::new(names.root).join(own));
        let parent = own.filter(|own| own.exists());
        let cgroup = Cgroup {
            folder: parent.unwrap_or_else(|| names.root.into()).join(name),
            names,
        };
        let failure = |source| Failure::File {
            path: format!(
                "{} (this needs root, and an enabled memory controller)",
                cgroup.folder.display()
            ),
            source,
        };
        let _ = fs::remove_dir(&cgroup.folder);
        fs::create_dir(&cgroup.folder).map_err(failure)?;
        if let Some(mib) = limit_mib {
            let limit = (mib << 20).to_string();
            fs::write(cgroup.folder.join(names.limit), limit).map_err(failure)?;
        }
        Ok(cgroup)
    }

    /// The file to which a process writes its id to join.
    pub(super) fn procs_file(&self) -> PathBuf {
        self.folder.join("cgroup.procs")
    }

    /// The peak of the memory that was charged to it, including the page cache.
    pub(super) fn peak_bytes(&self) -> Option<u64> {
        let peak = fs::read_to_string(self.folder.join(self.names.peak)).ok()?;
        peak.trim().parse().ok()
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.folder);
    }
}
