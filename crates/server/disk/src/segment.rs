//! The WAL segment that is being written.
//!
//! Only a follower that lags and the next start read it again, so it is kept out of the page cache.
//! Where the file system allows it, appends bypass the cache (`O_DIRECT`): that takes less CPU time
//! than filling pages, writing them back and evicting them. Elsewhere synced pages are evicted.
//!
//! A direct write covers whole blocks, as the write-back of a page does: the bytes of the last block that
//! were written before, and zeros behind the new ones. So it may be used only for appends to a file that
//! has zeros behind its end. It is durable only after a sync, like any write.
//!
//! The first write to a block of reserved space changes the file's metadata, so its sync has to commit
//! the journal of the file system as well. That takes several times as long, and with values of a few
//! kilobytes it would be every sync. So zeros are written ahead of small appends, for many blocks at once.
//! They change no byte of the file, and touch no block that has records.
//!
//! A direct write that the system rejects for its alignment is not a failure of the disk, so it
//! does not end the process. The append is written through the page cache instead.

use crate::system::{DIRECT_BYTES, open_direct, read_past_cache};
use rustix::fs::{Advice, fadvise};
use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind};
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};
use tenet_base::disk::FilePath;

/// Bytes of one write to the WAL that bypasses the page cache. A larger batch takes several.
const WAL_DIRECT_WRITE_BYTES_MAX: usize = 1024 * 1024;
/// Largest append to the WAL after which zeros are written ahead. Larger ones would gain little, and
/// write every block twice.
const WAL_ZEROED_APPEND_BYTES_MAX: usize = 16 * 1024;
/// Zeros that are written ahead of the WAL at once. An append may have to wait for them.
const WAL_ZEROED_AHEAD_BYTES: usize = 128 * 1024;

/// Pages are evicted in batches of this size: one system call for many costs less.
const EVICT_BYTES: u64 = 1024 * 1024;
/// Small appends in a row after which zeros are written. Under load a small batch between large ones is common.
const SMALL_APPENDS_MIN: u32 = 4;

/// A segment, from some offset on.
#[derive(Debug)]
pub(crate) struct OpenSegment {
    path: FilePath,
    /// Offset behind the last write.
    end: u64,
    /// Offset up to which the page cache has nothing of the file.
    evicted: u64,
    direct: Option<Direct>,
    /// The time of direct writes since the last sync.
    waited: Duration,
}

impl OpenSegment {
    /// Begins to write at `offset` through the page cache.
    pub(crate) fn cached(path: FilePath, offset: u64) -> OpenSegment {
        OpenSegment {
            path,
            end: offset,
            evicted: 0,
            direct: None,
            waited: Duration::ZERO,
        }
    }

    /// Begins to append at `offset`, past the page cache if the file system can. `full` is the real path.
    pub(crate) fn direct(path: FilePath, full: &Path, offset: u64) -> io::Result<OpenSegment> {
        Ok(OpenSegment {
            direct: Direct::open(full, offset)?,
            ..OpenSegment::cached(path, offset)
        })
    }

    pub(crate) fn path(&self) -> &FilePath {
        &self.path
    }

    #[cfg(test)]
    pub(crate) fn is_direct(&self) -> bool {
        self.direct.is_some()
    }

    /// Takes the new name, if it is this segment's. Opening it again would read its last block.
    pub(crate) fn follow_rename(&mut self, from: &FilePath, to: &FilePath) {
        if self.path == *from {
            self.path = to.clone();
        }
    }

    /// Writes zeros behind the end, if the next append is likely to be small and to reach a new block.
    pub(crate) fn zero_ahead(&mut self) -> io::Result<()> {
        let direct = self.direct.as_mut();
        direct.map_or(Ok(()), |direct| direct.zero_ahead(self.end))
    }

    /// Whether a write follows the last one.
    pub(crate) fn is_continued_by(&self, path: &FilePath, offset: u64) -> bool {
        self.end == offset && self.path == *path
    }

    /// Whether a write at `offset` of `path` would replace bytes that were appended here.
    pub(crate) fn is_overwritten_by(&self, path: &FilePath, offset: u64) -> bool {
        offset < self.end && self.path == *path
    }

    /// Appends to `file`, the segment. Returns the time that it took.
    pub(crate) fn append(&mut self, file: &File, data: &[u8]) -> io::Result<Duration> {
        let (began, offset) = (Instant::now(), self.end);
        self.end += data.len() as u64;
        if let Some(direct) = &mut self.direct
            && direct.append(offset, data)?
        {
            let took = began.elapsed();
            (self.evicted, self.waited) = (self.end, self.waited + took);
            return Ok(took);
        }
        self.direct = None;
        file.write_all_at(data, offset)?;
        Ok(began.elapsed())
    }

    /// Writes the last, partial block of `file` again, through the page cache. To cut the file there, the
    /// system would otherwise read it, and the log would wait behind all reads of the disk.
    pub(crate) fn cache_last_block(self, file: &File) -> io::Result<()> {
        let start = block_start(self.end);
        let Some(mut direct) = self.direct.filter(|_| start < self.end) else {
            return Ok(());
        };
        let block = &mut direct.buffer[direct.aligned..][..DIRECT_BYTES];
        block[(self.end - start) as usize..].fill(0);
        file.write_all_at(block, start)
    }

    /// Notes a sync of a file of the WAL. Returns the time that writes have waited for the disk in its
    /// place, which belongs to it: alerts look for a slow disk in the duration of syncs.
    pub(crate) fn synced(&mut self, path: &FilePath, file: &File) -> Duration {
        if self.path != *path {
            return Duration::ZERO;
        }
        let len = self.end.saturating_sub(self.evicted);
        if len >= EVICT_BYTES {
            // An error is harmless.
            let _ = fadvise(file, self.evicted, NonZeroU64::new(len), Advice::DontNeed);
            // A partial last page is not evicted, so the next batch includes it.
            self.evicted = block_start(self.end);
        }
        std::mem::take(&mut self.waited)
    }
}

/// Writes past the page cache.
#[derive(Debug)]
struct Direct {
    file: File,
    /// The length of the file in whole blocks. A write beyond it would add its zeros to the file.
    room_bytes: u64,
    /// From `aligned` on: what the last, partial block has so far.
    buffer: Vec<u8>,
    aligned: usize,
    /// The offset up to which zeros were written ahead.
    zeroed: u64,
    /// Appends in a row that were small.
    small_appends: u32,
}

impl Direct {
    /// `None` if the file system has no direct writes.
    fn open(path: &Path, offset: u64) -> io::Result<Option<Direct>> {
        let Some(file) = open_direct(OpenOptions::new().write(true), path)? else {
            return Ok(None);
        };
        let len = (offset - block_start(offset)) as usize;
        let Some(last) = read_past_cache(path, block_start(offset), len)? else {
            return Ok(None);
        };
        let mut buffer = vec![0; WAL_DIRECT_WRITE_BYTES_MAX + DIRECT_BYTES];
        let aligned = buffer.as_ptr().align_offset(DIRECT_BYTES);
        buffer[aligned..][..last.len()].copy_from_slice(&last);
        Ok(Some(Direct {
            room_bytes: block_start(file.metadata()?.len()),
            file,
            buffer,
            aligned,
            zeroed: 0,
            small_appends: 0,
        }))
    }

    /// Writes behind the last write. Returns false if that cannot be done directly; a part may have been
    /// written then.
    fn append(&mut self, mut offset: u64, mut data: &[u8]) -> io::Result<bool> {
        if offset + data.len() as u64 > self.room_bytes {
            return Ok(false);
        }
        self.small_appends = match data.len() <= WAL_ZEROED_APPEND_BYTES_MAX {
            true => self.small_appends.saturating_add(1),
            false => 0,
        };
        let buffer = &mut self.buffer[self.aligned..][..WAL_DIRECT_WRITE_BYTES_MAX];
        while !data.is_empty() {
            let kept = (offset - block_start(offset)) as usize;
            let (piece, rest) = data.split_at(data.len().min(buffer.len() - kept));
            let end = kept + piece.len();
            let padded = end.next_multiple_of(DIRECT_BYTES);
            buffer[kept..end].copy_from_slice(piece);
            buffer[end..padded].fill(0);
            match self
                .file
                .write_all_at(&buffer[..padded], block_start(offset))
            {
                // The device needs another alignment, or a short write has ended inside a block.
                Err(error) if error.kind() == ErrorKind::InvalidInput => return Ok(false),
                written => written?,
            }
            buffer.copy_within(end - end % DIRECT_BYTES..end, 0);
            (offset, data) = (offset + piece.len() as u64, rest);
        }
        Ok(true)
    }

    /// `end` is the offset behind the last append.
    fn zero_ahead(&mut self, end: u64) -> io::Result<()> {
        let is_ahead = self.zeroed >= end + WAL_ZEROED_APPEND_BYTES_MAX as u64;
        if is_ahead || self.small_appends < SMALL_APPENDS_MIN {
            return Ok(());
        }
        let start = self.zeroed.max(end.next_multiple_of(DIRECT_BYTES as u64));
        let len = WAL_ZEROED_AHEAD_BYTES.min(self.room_bytes.saturating_sub(start) as usize);
        let zeros = &mut self.buffer[self.aligned + DIRECT_BYTES..][..len];
        zeros.fill(0);
        self.zeroed = start + len as u64;
        match self.file.write_all_at(zeros, start) {
            // As in `append`, which then turns to the page cache.
            Err(error) if error.kind() == ErrorKind::InvalidInput => Ok(()),
            written => written,
        }
    }
}

fn block_start(offset: u64) -> u64 {
    offset - offset % DIRECT_BYTES as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::dir_on_disk;
    use crate::view::OpenFile;
    use tenet_base::Rng as _;
    use tenet_base::disk::FileReader as _;
    use tenet_base::world::SplitMix64;

    #[test]
    fn synced_pages_are_evicted_and_read_back_from_the_medium() {
        let (file, path) = (tempfile::tempfile().unwrap(), FilePath::new("segment"));
        let mut segment = OpenSegment::cached(path.clone(), 0);
        let batch = vec![7; EVICT_BYTES as usize / 2 + 100];
        for _ in 0..4 {
            segment.append(&file, &batch).unwrap();
            file.sync_data().unwrap();
            assert!(segment.synced(&path, &file).is_zero());
        }
        assert_eq!(segment.evicted, block_start(segment.end));
        let mut all = vec![0; 4 * batch.len()];
        file.read_exact_at(&mut all, 0).unwrap();
        assert!(all.iter().all(|byte| *byte == 7));
    }

    #[test]
    fn a_write_that_is_rejected_for_its_alignment_goes_through_the_cache() {
        let dir = tempfile::tempdir().unwrap();
        let full = dir.path().join("segment");
        std::fs::write(&full, vec![0; 2 * DIRECT_BYTES]).unwrap();
        let file = OpenOptions::new().write(true).open(&full).unwrap();
        let mut segment = OpenSegment::direct(FilePath::new("segment"), &full, 0).unwrap();
        segment.append(&file, b"first").unwrap();
        if let Some(direct) = &mut segment.direct {
            let at = direct.aligned;
            direct.buffer.copy_within(at..at + DIRECT_BYTES, at + 1);
            direct.aligned += 1;
            // Some file systems take any alignment.
            let is_rejected = direct
                .file
                .write_at(&direct.buffer[at + 1..][..DIRECT_BYTES], 0)
                .is_err();
            segment.append(&file, b", ").unwrap();
            assert_eq!(segment.direct.is_none(), is_rejected);
        } else {
            segment.append(&file, b", ").unwrap();
        }
        segment.append(&file, b"second").unwrap();
        assert!(
            std::fs::read(&full)
                .unwrap()
                .starts_with(b"first, second\0")
        );
    }

    #[test]
    fn the_last_block_gets_into_the_cache_and_no_byte_changes() {
        let dir = dir_on_disk();
        let (full, reserved) = (dir.path().join("segment"), 3 * DIRECT_BYTES);
        for len in [1, DIRECT_BYTES, DIRECT_BYTES + 100, reserved - 1, reserved] {
            let mut expected = vec![0; reserved];
            std::fs::write(&full, &expected).unwrap();
            let file = File::options().read(true).write(true).open(&full).unwrap();
            let mut segment = OpenSegment::direct(FilePath::new("segment"), &full, 0).unwrap();
            expected.splice(..len, (1..=255).cycle().take(len));
            segment.append(&file, &expected[..len]).unwrap();
            segment.cache_last_block(&file).unwrap();
            let (path, file) = (FilePath::new("segment"), file.into());
            let last = OpenFile { path, file }.read_cached(len as u64 - 1, 1);
            assert!(last.unwrap().is_some() || len % DIRECT_BYTES == 0, "{len}");
            assert!(std::fs::read(&full).unwrap() == expected, "{len}");
        }
    }

    /// The file has ones in place of its zeros here, so that the writes can be seen.
    #[test]
    fn zeros_are_written_ahead_of_small_appends_and_never_beyond_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let (full, reserved) = (dir.path().join("segment"), 3 * WAL_ZEROED_AHEAD_BYTES + 100);
        for len in [3_000, WAL_ZEROED_APPEND_BYTES_MAX + 1] {
            std::fs::write(&full, vec![1; reserved]).unwrap();
            let file = OpenOptions::new().write(true).open(&full).unwrap();
            let mut segment = OpenSegment::direct(FilePath::new("segment"), &full, 0).unwrap();
            let zeroes = segment.direct.is_some() && len <= WAL_ZEROED_APPEND_BYTES_MAX;
            let mut ends_of_zeros = Vec::new();
            for count in 1..=(reserved - 100) / len {
                segment.append(&file, &vec![2; len]).unwrap();
                segment.zero_ahead().unwrap();
                let all = std::fs::read(&full).unwrap();
                let (records, rest) = all.split_at(count * len);
                assert!(records.iter().all(|byte| *byte == 2));
                let zeros = rest.iter().position(|byte| *byte == 1).unwrap();
                assert_eq!(all.len(), reserved);
                if zeroes && count >= SMALL_APPENDS_MIN as usize {
                    assert!(zeros >= WAL_ZEROED_APPEND_BYTES_MAX.min(rest.len() - 100));
                    ends_of_zeros.push(count * len + zeros);
                } else {
                    assert!(zeros < DIRECT_BYTES, "{zeros} after {count} appends");
                }
            }
            ends_of_zeros.dedup();
            assert_eq!(ends_of_zeros.len(), if zeroes { 3 } else { 0 });
        }
    }

    #[test]
    fn direct_appends_of_any_length_leave_what_plain_ones_would() {
        let dir = tempfile::tempdir().unwrap();
        let (full, mut rng) = (dir.path().join("segment"), SplitMix64::new(1));
        let reserved = 5 * WAL_DIRECT_WRITE_BYTES_MAX + 100;
        let mut twin = vec![0; reserved];
        let mut end = 5_000;
        twin[..end].fill(1);
        std::fs::write(&full, &twin).unwrap();
        let file = OpenOptions::new().write(true).open(&full).unwrap();
        let mut segment = OpenSegment::direct(FilePath::new("segment"), &full, 5_000).unwrap();
        let can = open_direct(OpenOptions::new().read(true), &full).unwrap();
        let mut lens = vec![3_192, DIRECT_BYTES, 1, 2 * WAL_DIRECT_WRITE_BYTES_MAX + 7];
        lens.extend((0..20).map(|_| 1 + rng.below(9_000) as usize));
        let left = reserved - end - lens.iter().sum::<usize>();
        // Into the partial last block of the file, and beyond its end.
        lens.extend([left - 50, 80]);
        for len in lens {
            let data = Vec::from_iter((0..len).map(|_| 1 + rng.below(255) as u8));
            segment.append(&file, &data).unwrap();
            segment.zero_ahead().unwrap();
            twin.resize(twin.len().max(end + len), 0);
            twin[end..][..len].copy_from_slice(&data);
            end += len;
            assert!(std::fs::read(&full).unwrap() == twin, "up to {end}");
            let is_direct = can.is_some() && end <= reserved - 100;
            assert_eq!(segment.direct.is_some(), is_direct, "up to {end}");
        }
        let mut waited = || segment.synced(&FilePath::new("segment"), &file);
        assert_eq!(
            [waited().is_zero(), waited().is_zero()],
            [can.is_none(), true]
        );
    }
}
