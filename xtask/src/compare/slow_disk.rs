//! Limits the writes of a server to its disk for a while, with a cgroup.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use super::server::Server;
use crate::Failure;

/// For each version of the kernel's interface: the root, the name of the hierarchy in
/// `/proc/PID/cgroup`, the file of the limit, and what stands before the number there.
const VERSIONS: [[&str; 4]; 2] = [
    [
        "/sys/fs/cgroup/blkio",
        ":blkio:",
        "blkio.throttle.write_iops_device",
        "",
    ],
    ["/sys/fs/cgroup", "0::", "io.max", "wiops="],
];

/// Runs `work` while the server may make so many writes a second.
pub(super) fn with_slow_disk<T>(
    server: &Server,
    writes_per_second: u32,
    work: impl FnOnce() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let process = server.process_id().to_string();
    let limit = || -> std::io::Result<(PathBuf, PathBuf)> {
        let is_mounted = |[root, ..]: &[&str; 4]| Path::new(root).join("cgroup.procs").exists();
        let version = VERSIONS.into_iter().find(is_mounted);
        let [root, hierarchy, file, name] = version.ok_or(std::io::ErrorKind::Unsupported)?;
        let groups = fs::read_to_string(format!("/proc/{process}/cgroup"))?;
        let own = groups.lines().find_map(|line| line.split_once(hierarchy));
        let before = PathBuf::from(format!("{root}{}", own.map_or("", |(_, path)| path)));
        let slow = Path::new(root).join(format!("tenet-compare-disk-{process}"));
        fs::create_dir_all(&slow)?;
        let disk = disk_of(&server.data())?;
        fs::write(slow.join(file), format!("{disk} {name}{writes_per_second}"))?;
        fs::write(slow.join("cgroup.procs"), &process)?;
        Ok((before, slow))
    };
    let failure = |source| Failure::File {
        path: "a cgroup that limits the disk (this needs root, and a controller for I/O)".into(),
        source,
    };
    let (before, slow) = limit().map_err(failure)?;
    let result = work();
    fs::write(before.join("cgroup.procs"), &process).map_err(failure)?;
    fs::remove_dir(slow).map_err(failure)?;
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
