//! Finds the process that has locked a file.

use std::fs::{self, File};
use std::io::Read as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The process that holds a lock on a file, from `/proc/locks`. Used for the error message only.
///
/// The list is consistent only within one `read`, so there is one; the rest of a longer list is
/// ignored.
#[must_use]
pub fn lock_holder(path: &Path) -> Option<u32> {
    let inode = fs::metadata(path).ok()?.ino();
    let mut locks = vec![0; 64 * 1024];
    let len = File::open("/proc/locks").ok()?.read(&mut locks).ok()?;
    parse_holder(&String::from_utf8_lossy(&locks[..len]), inode)
}

/// Lines are "1: FLOCK ADVISORY WRITE <pid> <major>:<minor>:<inode> 0 EOF".
fn parse_holder(locks: &str, inode: u64) -> Option<u32> {
    locks.lines().find_map(|line| {
        let mut words = line.split_whitespace().skip(1);
        let (kind, pid) = (words.next()?, words.nth(2)?);
        let place = words.next()?;
        let found = kind == "FLOCK" && place.rsplit(':').next()?.parse() == Ok(inode);
        if found { pid.parse().ok() } else { None }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holder_is_read_from_the_kernels_list() {
        let locks = "1: POSIX  ADVISORY  WRITE 11 fd:00:99 0 EOF\n\
                     2: FLOCK  ADVISORY  WRITE 1234 fd:00:4711 0 EOF\n";
        assert_eq!(parse_holder(locks, 4711), Some(1234));
        assert_eq!(parse_holder(locks, 99), None);
    }
}
