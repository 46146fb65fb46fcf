//! Limits the use of a disk for a while, with a cgroup.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use crate::Failure;

/// The root of the first version of the kernel's interface.
const ROOT_V1: &str = "/sys/fs/cgroup/blkio";

/// The usual volume of a cloud.
pub(super) const CLOUD_DISK: [(Limit, u32); 2] =
    [(Limit::Reads, 3_000), (Limit::ReadBytes, 125 << 20)];

/// What is limited per second.
#[derive(Clone, Copy)]
pub(super) enum Limit {
    Writes,
    WrittenBytes,
    Reads,
    ReadBytes,
}

impl Limit {
    /// The file of the limit, and what stands before the number there.
    fn names(self, is_v1: bool) -> (&'static str, &'static str) {
        let (file, name) = match self {
            Limit::Writes => ("blkio.throttle.write_iops_device", "wiops="),
            Limit::WrittenBytes => ("blkio.throttle.write_bps_device", "wbps="),
            Limit::Reads => ("blkio.throttle.read_iops_device", "riops="),
            Limit::ReadBytes => ("blkio.throttle.read_bps_device", "rbps="),
        };
        if is_v1 { (file, "") } else { ("io.max", name) }
    }
}

/// Runs `work` while a process, and those that it starts, have limits on the disk of `folder`.
pub(super) fn with_slow_disk<T>(
    process: u32,
    folder: &Path,
    limits: &[(Limit, u32)],
    work: impl FnOnce() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let is_v1 = Path::new(ROOT_V1).join("cgroup.procs").exists();
    let (root, hierarchy) = match is_v1 {
        true => (ROOT_V1, ":blkio:"),
        false => ("/sys/fs/cgroup", "0::"),
    };
    let slow = Path::new(root).join(format!("tenet-compare-disk-{process}"));
    let enter = || -> std::io::Result<PathBuf> {
        fs::metadata(Path::new(root).join("cgroup.procs"))?;
        let groups = fs::read_to_string(format!("/proc/{process}/cgroup"))?;
        let own = groups.lines().find_map(|line| line.split_once(hierarchy));
        fs::create_dir_all(&slow)?;
        let disk = disk_of(folder)?;
        for (limit, per_second) in limits {
            let (file, name) = limit.names(is_v1);
            fs::write(slow.join(file), format!("{disk} {name}{per_second}"))?;
        }
        fs::write(slow.join("cgroup.procs"), process.to_string())?;
        Ok(format!("{root}{}", own.map_or("", |(_, path)| path)).into())
    };
    let leave = |before: &Path| {
        for process in fs::read_to_string(slow.join("cgroup.procs"))?.lines() {
            fs::write(before.join("cgroup.procs"), process)?;
        }
        fs::remove_dir(&slow)
    };
    let failure = |source| Failure::File {
        path: "a cgroup that limits the disk (this needs root, and a controller for I/O)".into(),
        source,
    };
    let before = enter().map_err(failure)?;
    let result = work();
    leave(&before).map_err(failure)?;
    result
}

/// `MAJOR:MINOR` of the whole disk that has a file.
fn disk_of(path: &Path) -> std::io::Result<String> {
    let device = fs::metadata(path)?.dev();
    let (major, minor) = (device >> 8 & 0xfff, device & 0xff | device >> 12 & 0xf_ff00);
    let folder = PathBuf::from(format!("/sys/dev/block/{major}:{minor}"));
    let is_part = folder.join("partition").exists();
    let numbers = fs::read_to_string(folder.join(if is_part { "../dev" } else { "dev" }))?;
    Ok(numbers.trim().to_owned())
}
