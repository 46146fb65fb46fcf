//! System calls on files that handle interruption by signals, partial reads, and file systems that
//! lack a feature.

use bytes::{Bytes, BytesMut};
use nix::fcntl::{FallocateFlags, FcntlArg, fallocate, fcntl};
use rustix::process::{Resource, getrlimit, setrlimit};
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::Path;
use tenet_base::disk::DiskSpace;

/// Repeats a call while signals interrupt it. The standard library does so for most calls, but not
/// for all.
pub fn uninterrupted<T>(mut call: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    loop {
        match call() {
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            result => return result,
        }
    }
}

/// Fills `buffer` by repeated calls of `read`, up to the end of the file. `read` gets the unfilled
/// rest of the buffer and the number of bytes read so far. Returns how many bytes were read.
pub(crate) fn fill(
    buffer: &mut [u8],
    mut read: impl FnMut(&mut [u8], u64) -> io::Result<usize>,
) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        match uninterrupted(|| read(&mut buffer[filled..], filled as u64))? {
            0 => break,
            more => filled += more,
        }
    }
    Ok(filled)
}

/// Treats a missing file as a success.
pub fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

pub(crate) fn create_dir(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
}

pub(crate) fn list(path: &Path) -> io::Result<Option<Vec<String>>> {
    let entries = match uninterrupted(|| fs::read_dir(path)) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut names = Vec::new();
    for entry in entries {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.sort();
    Ok(Some(names))
}

/// The space of the file system that has `path`.
pub fn space(path: &Path) -> io::Result<DiskSpace> {
    let found = uninterrupted(|| Ok(rustix::fs::statvfs(path)?))?;
    Ok(DiskSpace {
        free_bytes: found.f_bavail.saturating_mul(found.f_frsize),
        capacity_bytes: found.f_blocks.saturating_mul(found.f_frsize),
        file_system: path.metadata()?.dev(),
    })
}

/// Creates a file for its owner alone. Fails if it exists.
pub(crate) fn create_new(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    let options = options.read(true).write(true).create_new(true);
    options.mode(0o600).open(path)
}

/// Reserves space so that a later sync need not allocate. Where the file system cannot reserve,
/// only the length is set.
pub(crate) fn reserve(file: &File, bytes: u64) -> io::Result<()> {
    let reserved = uninterrupted(|| Ok(fallocate(file, FallocateFlags::empty(), 0, bytes as i64)?));
    match reserved.as_ref().map_err(io::Error::raw_os_error) {
        Err(Some(nix::libc::EOPNOTSUPP | nix::libc::ENOSYS)) => file.set_len(bytes),
        _ => reserved,
    }
}

/// Locks a WAL segment as etcd does: an open-file-description write lock over the whole file.
pub(crate) fn lock(file: &File) -> io::Result<()> {
    let whole = nix::libc::flock {
        l_type: nix::libc::F_WRLCK as i16,
        l_whence: nix::libc::SEEK_SET as i16,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    };
    let locked = uninterrupted(|| Ok(fcntl(file, FcntlArg::F_OFD_SETLK(&whole))?));
    match locked.as_ref().map_err(io::Error::raw_os_error) {
        Err(Some(nix::libc::EAGAIN | nix::libc::EACCES)) => {
            Err(io::Error::other("the file is locked by another process"))
        }
        _ => locked.map(drop),
    }
}

/// Opens a file for many small reads, which then need not check its time of access. Only its owner may
/// ask for that.
pub(crate) fn open_without_access_times(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    let opened = options
        .read(true)
        .custom_flags(nix::libc::O_NOATIME)
        .open(path);
    opened.or_else(|_| File::open(path))
}

/// Alignment of offsets, lengths and buffers of direct reads and writes.
pub(crate) const DIRECT_BYTES: usize = 4096;

/// Opens a file with `O_DIRECT`. `None` if the file system cannot.
pub(crate) fn open_direct(options: &mut OpenOptions, path: &Path) -> io::Result<Option<File>> {
    match options.custom_flags(nix::libc::O_DIRECT).open(path) {
        Err(error) if error.kind() == ErrorKind::InvalidInput => Ok(None),
        opened => opened.map(Some),
    }
}

/// Reads with `O_DIRECT`, which bypasses the page cache. `None` if the file system cannot.
pub(crate) fn read_past_cache(path: &Path, offset: u64, len: usize) -> io::Result<Option<Bytes>> {
    let Some(file) = open_direct(OpenOptions::new().read(true), path)? else {
        return Ok(None);
    };
    let rest = file.metadata()?.len().saturating_sub(offset);
    let len = len.min(usize::try_from(rest).unwrap_or(usize::MAX));
    let skip = (offset % DIRECT_BYTES as u64) as usize;
    let span = (skip + len).next_multiple_of(DIRECT_BYTES);
    let mut buffer = BytesMut::zeroed(span + DIRECT_BYTES);
    let aligned = buffer.as_ptr().align_offset(DIRECT_BYTES);
    let (begin, mut filled) = (offset - skip as u64, 0);
    while filled < skip + len {
        let target = &mut buffer[aligned + filled..aligned + span];
        match uninterrupted(|| file.read_at(target, begin + filled as u64)) {
            Ok(0) => break,
            Ok(read) if read % DIRECT_BYTES == 0 || filled + read >= skip + len => filled += read,
            // A direct read returns whole blocks, except at the end of the file.
            Ok(_) => return Ok(None),
            Err(error) if error.kind() == ErrorKind::InvalidInput => return Ok(None),
            Err(error) => return Err(error),
        }
    }
    let bytes = buffer.freeze();
    let end = filled.min(skip + len).max(skip);
    Ok(Some(bytes.slice(aligned + skip..aligned + end)))
}

/// Raises the file descriptor limit to its maximum, as Go programs do: each connection and each file of the
/// store needs one.
pub fn raise_descriptor_limit() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    // If this fails, the limit stays as it is.
    let _ = setrlimit(Resource::Nofile, limit);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn interrupted() -> io::Error {
        ErrorKind::Interrupted.into()
    }

    #[test]
    fn an_interrupted_call_is_repeated_and_any_other_failure_is_returned() {
        let mut results = vec![Ok(7), Err(interrupted()), Err(interrupted())];
        assert_eq!(uninterrupted(|| results.pop().unwrap()).unwrap(), 7);
        let mut results = vec![
            Ok(7),
            Err(ErrorKind::StorageFull.into()),
            Err(interrupted()),
        ];
        let error = uninterrupted(|| results.pop().unwrap()).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::StorageFull);
    }

    #[test]
    fn short_and_interrupted_reads_are_put_together_up_to_the_end_of_the_file() {
        let file: Vec<u8> = (0..100).collect();
        let read_by = |step: usize, len: usize| {
            let mut buffer = vec![0; len];
            let mut calls = 0;
            let filled = fill(&mut buffer, |target, at| {
                calls += 1;
                if calls % 3 == 0 {
                    return Err(interrupted());
                }
                let rest = &file[file.len().min(at as usize)..];
                let len = step.min(target.len()).min(rest.len());
                target[..len].copy_from_slice(&rest[..len]);
                Ok(len)
            });
            buffer.truncate(filled.unwrap());
            buffer
        };
        for step in [1, 7, 100] {
            assert_eq!(read_by(step, 60), file[..60]);
            assert_eq!(read_by(step, 200), file);
        }
        let failed = fill(&mut [0; 4], |_, _| Err(ErrorKind::NotFound.into()));
        assert_eq!(failed.unwrap_err().kind(), ErrorKind::NotFound);
    }
}
