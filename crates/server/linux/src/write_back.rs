//! Sends the dirty pages of a file to the disk before its sync.

#![allow(unsafe_code)]

use std::io;
use std::ops::Range;
use std::os::fd::{AsFd, AsRawFd as _};

/// Starts to write a range of a file to the disk, and does not wait for that. The pages stay in the cache.
///
/// This makes nothing durable. A write that fails later is reported by the next sync. Where the system
/// lacks or forbids the call, nothing happens.
///
/// # Errors
/// If the write cannot be started.
pub fn start_write_back(file: impl AsFd, range: Range<u64>) -> io::Result<()> {
    // A length of zero would stand for the rest of the file.
    if range.is_empty() {
        return Ok(());
    }
    let signed = |number: u64| number.try_into().map_err(|_| io::ErrorKind::InvalidInput);
    let (offset, len) = (signed(range.start)?, signed(range.end - range.start)?);
    let file = file.as_fd();
    // SAFETY: it takes no pointer, and the descriptor is open while it is borrowed.
    let result = unsafe {
        libc::sync_file_range(file.as_raw_fd(), offset, len, libc::SYNC_FILE_RANGE_WRITE)
    };
    if result == 0 {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    match error.raw_os_error() {
        Some(libc::ENOSYS | libc::EPERM | libc::EOPNOTSUPP) => Ok(()),
        _ => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{self, File};
    use std::os::unix::fs::FileExt as _;

    const MIB: u64 = 1 << 20;

    /// Writes 8 MiB, and returns how many of them were not dirty before.
    fn newly_dirty_mib(file: &File) -> u64 {
        let counted_bytes = || {
            let text = fs::read_to_string("/proc/thread-self/io").expect("counters");
            let line = text
                .lines()
                .find_map(|one| one.strip_prefix("write_bytes: "));
            line.expect("a line").parse::<u64>().expect("a number")
        };
        let before = counted_bytes();
        for at in 0..8 {
            let written = file.write_all_at(&vec![7; MIB as usize], at * MIB);
            written.expect("space");
        }
        (counted_bytes() - before) / MIB
    }

    #[test]
    fn the_pages_of_the_range_are_clean_afterwards() {
        // The usual temporary directory may be in memory, where no page counts as dirty.
        let program = std::env::current_exe().expect("a path");
        let file = tempfile::tempfile_in(program.parent().expect("a folder")).expect("a file");
        let all_mib = newly_dirty_mib(&file);
        start_write_back(&file, 2 * MIB..6 * MIB).expect("started");
        // More, if the system has written some by itself.
        assert!(newly_dirty_mib(&file) >= all_mib / 2);
    }

    #[test]
    fn what_cannot_be_written_back_is_an_error() {
        let (_reader, pipe) = io::pipe().expect("a pipe");
        let kind = |range| start_write_back(&pipe, range).map_err(|error| error.kind());
        assert_eq!(kind(0..1), Err(io::ErrorKind::NotSeekable));
        assert_eq!(kind(0..u64::MAX), Err(io::ErrorKind::InvalidInput));
        assert_eq!(kind(1..1), Ok(()));
    }
}
