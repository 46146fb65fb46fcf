//! Drafts for a disk in memory or a simulated one, which cannot be shared with the code that writes
//! them. They are collected here as operations, for the owner of the disk to run.

use crate::disk::{DRAFT_ENDING, DiskError, DiskOp, Drafts, FilePath, FileReader, Scratch};
use crate::memory_disk::{MemoryFile, MemoryScratch};
use bytes::Bytes;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// The drafts of one disk.
#[derive(Clone, Debug, Default)]
pub struct MemoryDrafts(Arc<Mutex<Files>>);

#[derive(Debug, Default)]
struct Files {
    written: u64,
    ops: Vec<DiskOp>,
    readers: Vec<(FilePath, Weak<MemoryFile>)>,
}

#[derive(Debug)]
struct Writer {
    drafts: MemoryDrafts,
    room_bytes: usize,
    rest: MemoryScratch,
}

impl MemoryDrafts {
    /// Scratch space that writes so many bytes as drafts, and keeps the rest in memory.
    #[must_use]
    pub fn scratch(&self, room_bytes: usize) -> Box<dyn Scratch> {
        Box::new(Writer {
            drafts: self.clone(),
            room_bytes,
            rest: MemoryScratch {
                room_bytes: usize::MAX,
            },
        })
    }

    /// The operations that write the new drafts, without a sync, and remove those without a reader.
    #[must_use]
    pub fn take_ops(&self) -> Vec<DiskOp> {
        let Files { ops, readers, .. } = &mut *self.files();
        let gone = readers.extract_if(.., |(_, reader)| reader.strong_count() == 0);
        ops.extend(gone.map(|(path, _)| DiskOp::Remove { path }));
        std::mem::take(ops)
    }

    fn files(&self) -> MutexGuard<'_, Files> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Scratch for Writer {
    fn keep(&mut self, bytes: &[u8]) -> Result<(Arc<dyn FileReader>, u64), DiskError> {
        self.rest.keep(bytes)
    }

    fn drafts(&mut self) -> Option<&mut dyn Drafts> {
        (self.room_bytes > 0).then_some(self)
    }
}

impl Drafts for Writer {
    fn write(
        &mut self,
        dir: &FilePath,
        pieces: &[Bytes],
    ) -> Result<(FilePath, Arc<dyn FileReader>), DiskError> {
        let mut files = self.drafts.files();
        files.written += 1;
        let path = dir.join(&format!("{}{DRAFT_ENDING}", files.written));
        let bytes = pieces.concat();
        let left = std::mem::take(&mut self.room_bytes).checked_sub(bytes.len());
        self.room_bytes = left.ok_or_else(|| crate::memory_disk::no_space(&path))?;
        files.ops.push(DiskOp::Create {
            path: path.clone(),
            reserve_bytes: 0,
        });
        files.ops.push(DiskOp::Write {
            path: path.clone(),
            offset: 0,
            data: bytes.clone().into(),
        });
        let reader = MemoryFile::of(path.clone(), bytes);
        files.readers.push((path.clone(), Arc::downgrade(&reader)));
        Ok((path, reader))
    }
}
