//! Reads many pages at once while a reader takes them in the order of the file.

use super::{Source, SourceError};
use bytes::Bytes;
use std::sync::{Mutex, PoisonError};

/// The most bytes that are read at once: they stay in the cache of the processor.
const CHUNK_BYTES_MAX: usize = 128 * 1024;

/// Reads ahead while the pages are in order, each time twice as far. In the database of an etcd that
/// has run for long, many are not.
#[derive(Debug)]
pub struct ReadAhead<S> {
    source: S,
    chunk: Mutex<Chunk>,
}

#[derive(Debug, Default)]
struct Chunk {
    offset: u64,
    bytes: Bytes,
}

impl<S> ReadAhead<S> {
    /// Has the same bytes as `source`.
    pub fn new(source: S) -> Self {
        let chunk = Mutex::default();
        ReadAhead { source, chunk }
    }
}

impl<S: Source> Source for ReadAhead<S> {
    fn len_bytes(&self) -> u64 {
        self.source.len_bytes()
    }

    fn read_at(&self, offset: u64, len: usize) -> Result<Bytes, SourceError> {
        let mut chunk = self.chunk.lock().unwrap_or_else(PoisonError::into_inner);
        let start = offset.checked_sub(chunk.offset);
        let known = start.and_then(|start| chunk.bytes.get(usize::try_from(start).ok()?..));
        if let Some(found) = known.and_then(|known| known.get(..len)) {
            return Ok(chunk.bytes.slice_ref(found));
        }
        // A page with overflow may begin in the last chunk.
        let ahead = known.map_or(0, |_| (2 * chunk.bytes.len()).min(CHUNK_BYTES_MAX));
        let ahead = self.len_bytes().saturating_sub(offset).min(ahead as u64) as usize;
        // What cannot be read may be a page that nothing needs.
        let more = (ahead > len).then(|| self.source.read_at(offset, ahead));
        let bytes = match more {
            Some(Ok(bytes)) => bytes,
            _ => self.source.read_at(offset, len)?,
        };
        let found = bytes.slice(..len.min(bytes.len()));
        *chunk = Chunk { offset, bytes };
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::RefCell;

    const PAGE: usize = 4096;
    const PAGES: usize = 300;

    /// Notes the length of each read.
    struct File {
        bytes: Bytes,
        unreadable_page: usize,
        reads: RefCell<Vec<usize>>,
    }

    impl Source for File {
        fn len_bytes(&self) -> u64 {
            self.bytes.len_bytes()
        }

        fn read_at(&self, offset: u64, len: usize) -> Result<Bytes, SourceError> {
            let range = offset as usize..offset as usize + len;
            self.reads.borrow_mut().push(len);
            match range.contains(&(self.unreadable_page * PAGE)) {
                true => Err(SourceError("input/output error".to_owned())),
                false => Ok(self.bytes.slice(range)),
            }
        }
    }

    /// Asks for so many pages from each number on. Returns the reads of the file.
    fn reads(unreadable_page: usize, asked: impl Iterator<Item = (usize, usize)>) -> Vec<usize> {
        let ahead = ReadAhead::new(File {
            bytes: (0..PAGES * PAGE).map(|at| (at % 251) as u8).collect(),
            unreadable_page,
            reads: RefCell::default(),
        });
        for (page, count) in asked {
            let expected = &ahead.source.bytes[page * PAGE..][..count * PAGE];
            let found = ahead.read_at((page * PAGE) as u64, count * PAGE).ok();
            assert!(found.as_deref() == (page != unreadable_page).then_some(expected));
        }
        ahead.source.reads.into_inner()
    }

    #[test]
    fn pages_in_order_are_read_together_also_with_overflow() {
        for count in [1, 3, 5] {
            let firsts = (0..PAGES).step_by(count);
            let reads = reads(PAGES, firsts.flat_map(|page| [(page, 1), (page, count)]));
            assert!(reads.len() < 16, "{reads:?}");
            assert_eq!(reads.iter().max(), Some(&CHUNK_BYTES_MAX));
        }
    }

    #[test]
    fn scattered_pages_are_read_alone() {
        let scattered = (0..PAGES).map(|nth| (nth * 77 % PAGES, 1));
        assert_eq!(reads(PAGES, scattered), [PAGE; PAGES]);
    }

    #[test]
    fn an_unreadable_page_fails_no_other() {
        assert!(reads(100, (0..PAGES).map(|page| (page, 1))).len() < PAGES / 3);
    }
}
