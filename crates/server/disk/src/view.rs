//! Reads the real file system, on the calling thread. It knows nothing of the files that are open for writing.
//!
//! A read that fails is tried again a few times. Its error would otherwise count as damage, which
//! stops the writes of the whole cluster, and many errors pass: a path to a disk that is switched, or
//! a moment without memory or file descriptors.

use crate::closer::ClosedLater;
use crate::cores::RealCores;
use crate::system::{fill, list, open_without_access_times, read_past_cache, space};
use crate::{RealDisk, disk_error};
use bytes::{Bytes, BytesMut};
use rustix::fs::{Advice, fadvise};
use rustix::io::{Errno, ReadWriteFlags};
use std::fs::{self, File};
use std::io::{self, ErrorKind, IoSliceMut};
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tenet_base::cores::Cores;
use tenet_base::disk::{DiskError, DiskSpace, DiskView, FilePath, FileReader};

/// `RWF_DONTCACHE` of Linux 6.14. Pages that such a read loads do not stay in the page cache, if the
/// kernel and the file system support the flag.
const DONT_CACHE: ReadWriteFlags = ReadWriteFlags::from_bits_retain(0x80);
/// Linux shortens longer advice to the largest request or read-ahead of the disk, by default at least this.
const ADVICE_BYTES: u64 = 128 * 1024;

/// The pauses before a read is tried again.
const RETRY_PAUSES_MS: [u64; 3] = [10, 100, 500];

/// Runs `read`, and again after an error that may pass.
fn with_retries<T>(
    operation: &'static str,
    path: &FilePath,
    mut read: impl FnMut() -> io::Result<T>,
) -> Result<T, DiskError> {
    let mut pauses_ms = RETRY_PAUSES_MS.into_iter();
    loop {
        let error = match read() {
            Ok(found) => return Ok(found),
            Err(error) => error,
        };
        let lasts = matches!(
            error.kind(),
            ErrorKind::NotFound | ErrorKind::PermissionDenied | ErrorKind::UnexpectedEof
        );
        let Some(pause_ms) = pauses_ms.next().filter(|_| !lasts) else {
            return Err(disk_error(operation, path.clone(), &error));
        };
        tracing::warn!(%path, %error, "failed to {operation} a file; trying again");
        std::thread::sleep(Duration::from_millis(pause_ms));
    }
}

impl DiskView for RealDisk {
    fn list(&self, dir: &FilePath) -> Result<Option<Vec<String>>, DiskError> {
        list(&self.roots.locate(dir)).map_err(|error| disk_error("list", dir.clone(), &error))
    }

    fn len(&self, path: &FilePath) -> Result<Option<u64>, DiskError> {
        match fs::metadata(self.roots.locate(path)) {
            Ok(metadata) => Ok(Some(metadata.len())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(disk_error("read length of", path.clone(), &error)),
        }
    }

    fn read_at(&self, path: &FilePath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let read = || -> io::Result<Bytes> {
            let file = File::open(self.roots.locate(path))?;
            // Never allocate what the file does not hold.
            let rest = file.metadata()?.len().saturating_sub(offset);
            let mut buffer = BytesMut::zeroed(len.min(rest as usize));
            let filled = fill(&mut buffer, |target, at| file.read_at(target, offset + at))?;
            buffer.truncate(filled);
            Ok(buffer.freeze())
        };
        with_retries("read", path, read)
    }

    fn open(&self, path: &FilePath) -> Result<Arc<dyn FileReader>, DiskError> {
        let full = self.roots.locate(path);
        let file = with_retries("open", path, || open_without_access_times(&full))?;
        let file = ClosedLater::paced(file, &self.pacer);
        Ok(Arc::new(OpenFile {
            path: path.clone(),
            file,
        }))
    }

    fn read_medium(&self, path: &FilePath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let full = self.roots.locate(path);
        match with_retries("read", path, || read_past_cache(&full, offset, len))? {
            Some(bytes) => Ok(bytes),
            None => self.read_at(path, offset, len),
        }
    }

    fn read_ahead(&self, path: &FilePath, offset: u64, len: u64) {
        // The read itself reports errors.
        let Ok(file) = File::open(self.roots.locate(path)) else {
            return;
        };
        let mut end = offset.saturating_add(len);
        if len > ADVICE_BYTES {
            end = end.min(file.metadata().map_or(0, |metadata| metadata.len()));
        }
        for from in (offset..end).step_by(ADVICE_BYTES as usize) {
            // The first asks for all, so that a disk that takes large requests gets them.
            let most = if from == offset { len } else { ADVICE_BYTES };
            let len = NonZeroU64::new(most.min(end - from));
            let _ = fadvise(&file, from, len, Advice::WillNeed);
        }
    }

    fn cores(&self) -> &dyn Cores {
        &RealCores
    }

    fn space(&self, path: &FilePath) -> Result<DiskSpace, DiskError> {
        let full = self.roots.locate(path);
        // A missing file counts to the file system of its closest existing ancestor.
        let there = full.ancestors().find(|place| place.exists());
        let there = there.unwrap_or(Path::new("/"));
        space(there).map_err(|error| disk_error("read free space for", path.clone(), &error))
    }
}

/// A file that is open for reading.
#[derive(Debug)]
pub(crate) struct OpenFile {
    pub(crate) path: FilePath,
    pub(crate) file: ClosedLater,
}

impl FileReader for OpenFile {
    fn read(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let mut buffer = BytesMut::zeroed(len);
        with_retries("read", &self.path, || {
            self.file.read_exact_at(&mut buffer, offset)
        })?;
        Ok(buffer.freeze())
    }

    fn read_once(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let mut buffer = BytesMut::zeroed(len);
        let slices = &mut [IoSliceMut::new(&mut buffer)];
        match rustix::io::preadv2(&*self.file, slices, offset, DONT_CACHE) {
            Ok(read) if read == len => Ok(buffer.freeze()),
            // Older systems lack the flag. Any other error comes again.
            _ => self.read(offset, len),
        }
    }

    fn read_cached(&self, offset: u64, len: usize) -> Result<Option<Bytes>, DiskError> {
        let mut buffer = BytesMut::zeroed(len);
        let slices = &mut [IoSliceMut::new(&mut buffer)];
        match rustix::io::preadv2(&*self.file, slices, offset, ReadWriteFlags::NOWAIT) {
            Ok(read) if read == len => Ok(Some(buffer.freeze())),
            // The file system does not support `NOWAIT`: read with waiting.
            Err(Errno::OPNOTSUPP | Errno::NOSYS | Errno::INVAL) => self.read(offset, len).map(Some),
            // Not all of it is in the page cache. An error is left to the read that may wait.
            Ok(_) | Err(_) => Ok(None),
        }
    }
}
