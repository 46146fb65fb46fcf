//! Reads a bbolt file.
//!
//! Nothing is trusted: every number is checked against the file before it is used, a page is read
//! only once, and the depth is limited. So hostile bytes can cause nothing worse than an error.

mod ahead;
mod page;
mod walk;

use crate::error::{BoltError, SourceError};
use crate::format::{HEADER_BYTES, META_BYTES, Meta, PAGE_BYTES_MAX, PAGE_BYTES_MIN};
use crate::read::walk::BOLT_DEPTH_MAX;
pub use ahead::ReadAhead;
use bytes::Bytes;
use page::Page;
use std::fmt;
pub use walk::{Bucket, Content, Entry, Walk};

/// Errors in a bbolt file after which its check stops.
const BOLT_ERRORS_MAX: usize = 1_000;

/// The bytes of a file.
pub trait Source {
    /// The number of bytes.
    fn len_bytes(&self) -> u64;

    /// Exactly `len` bytes from `offset`, which are within the file.
    ///
    /// # Errors
    /// If they cannot be read.
    fn read_at(&self, offset: u64, len: usize) -> Result<Bytes, SourceError>;
}

impl Source for Bytes {
    fn len_bytes(&self) -> u64 {
        self.len() as u64
    }

    fn read_at(&self, offset: u64, len: usize) -> Result<Bytes, SourceError> {
        let start = usize::try_from(offset).ok();
        let range = start.and_then(|start| Some(start..start.checked_add(len)?));
        match range.filter(|range| range.end <= self.len()) {
            Some(range) => Ok(self.slice(range)),
            None => Err(SourceError("the range is beyond the end".to_owned())),
        }
    }
}

/// An open file.
pub struct Db<S> {
    source: S,
    meta: Meta,
}

impl<S> fmt::Debug for Db<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Db").field("meta", &self.meta).finish()
    }
}

impl<S: Source> Db<S> {
    /// Finds the current meta page.
    ///
    /// # Errors
    /// If there is none, or the file is shorter than it says.
    pub fn open(source: S) -> Result<Self, BoltError> {
        let meta = newest_meta(&source)?;
        let len_bytes = source.len_bytes();
        let needed_bytes = meta.end.saturating_mul(u64::from(meta.page_bytes));
        if needed_bytes > len_bytes {
            return Err(BoltError::Truncated {
                len_bytes,
                needed_bytes,
            });
        }
        Ok(Db { source, meta })
    }

    /// The size of the pages in use, which is bbolt's size of the database.
    #[must_use]
    pub fn len_bytes(&self) -> u64 {
        self.meta.end * u64::from(self.meta.page_bytes)
    }

    /// The bucket that contains all others.
    #[must_use]
    pub fn root(&self) -> Bucket {
        Bucket::at_page(self.meta.root)
    }

    /// The bucket with this name among those at the root.
    ///
    /// # Errors
    /// If the root is damaged.
    pub fn bucket(&self, name: &[u8]) -> Result<Option<Bucket>, BoltError> {
        let mut found = None;
        for entry in self.walk(&self.root()) {
            let entry = entry?;
            if let Content::Bucket(bucket) = entry.content
                && entry.key == name
            {
                found = Some(bucket);
            }
        }
        Ok(found)
    }

    /// The entries of a bucket, in the order of their keys.
    #[must_use]
    pub fn walk(&self, bucket: &Bucket) -> Walk<'_, S> {
        Walk::new(self, bucket, walk::Seen::new(self.meta.end))
    }

    /// Checks every reachable page, including those of nested buckets. Returns the errors, up to a
    /// limit.
    #[must_use]
    pub fn check(&self) -> Vec<BoltError> {
        let errors = self.walk_all().filter_map(Result::err);
        errors.take(BOLT_ERRORS_MAX).collect()
    }

    /// All entries, those of a bucket right after it, and between them the errors of [`Db::check`]. Each
    /// comes with its depth, which is zero at the root.
    pub fn walk_all(&self) -> impl Iterator<Item = Result<(usize, Entry), BoltError>> {
        let freelist = (self.meta.freelist != u64::MAX).then(|| self.check_freelist());
        let mut walks = vec![self.walk(&self.root())];
        let entries = std::iter::from_fn(move || self.next_of_all(&mut walks));
        freelist
            .and_then(Result::err)
            .map(Err)
            .into_iter()
            .chain(entries)
    }

    /// `walks` are those of the buckets from the root to the current one, which has the visited pages.
    fn next_of_all<'a>(
        &'a self,
        walks: &mut Vec<Walk<'a, S>>,
    ) -> Option<Result<(usize, Entry), BoltError>> {
        let entry = loop {
            match walks.last_mut()?.next() {
                Some(Ok(entry)) => break entry,
                Some(Err(error)) => return Some(Err(error)),
                None => {
                    let seen = walks.pop()?.into_seen();
                    walks.last_mut()?.give_seen(seen);
                }
            }
        };
        let depth = walks.len() - 1;
        if let Content::Bucket(bucket) = &entry.content {
            if walks.len() >= BOLT_DEPTH_MAX {
                walks.clear();
                return Some(Err(BoltError::damaged(
                    entry.offset,
                    "buckets are nested too deep",
                )));
            }
            let seen = walks[depth].take_seen();
            walks.push(Walk::new(self, bucket, seen));
        }
        Some(Ok((depth, entry)))
    }

    /// Checks the position of the list of free pages. Its contents are needed only for changing the
    /// file, not for reading it.
    fn check_freelist(&self) -> Result<(), BoltError> {
        let id = self.meta.freelist;
        let offset = id.saturating_mul(u64::from(self.meta.page_bytes));
        if !(2..self.meta.end).contains(&id) {
            let reason = format!("page {id} cannot be the list of free pages");
            return Err(BoltError::damaged(0, reason));
        }
        let header = self.read(offset, HEADER_BYTES)?;
        match crate::format::Header::read(&header) {
            Some(header) if header.flags == crate::format::FREELIST && header.id == id => Ok(()),
            _ => Err(BoltError::damaged(
                offset,
                "this page is not a list of free pages",
            )),
        }
    }

    fn page(&self, id: u64) -> Result<Page, BoltError> {
        Page::read(self, id)
    }

    fn read(&self, offset: u64, len: usize) -> Result<Bytes, BoltError> {
        read(&self.source, offset, len)
    }
}

fn read(source: &impl Source, offset: u64, len: usize) -> Result<Bytes, BoltError> {
    let bytes = source
        .read_at(offset, len)
        .map_err(|error| BoltError::Source { offset, error })?;
    if bytes.len() == len {
        return Ok(bytes);
    }
    let error = SourceError(format!("{} bytes instead of {len}", bytes.len()));
    Err(BoltError::Source { offset, error })
}

/// Returns the valid meta page with the later transaction. If the first one is damaged, the page
/// size is unknown, so all sizes are tried.
fn newest_meta(source: &impl Source) -> Result<Meta, BoltError> {
    let first = meta_at(source, 0)?.filter(|meta| is_page_size(meta.page_bytes));
    let second = match &first {
        Some(meta) => meta_at(source, u64::from(meta.page_bytes))?,
        None => {
            let sizes = (PAGE_BYTES_MIN.ilog2()..=PAGE_BYTES_MAX.ilog2()).map(|bits| 1 << bits);
            let mut found = None;
            for size in sizes {
                found = meta_at(source, u64::from(size))?.filter(|meta| meta.page_bytes == size);
                if found.is_some() {
                    break;
                }
            }
            found
        }
    };
    let second =
        second.filter(|meta| first.is_none_or(|first| first.page_bytes == meta.page_bytes));
    let both = [first, second].into_iter().flatten();
    both.max_by_key(|meta| meta.transaction)
        .ok_or(BoltError::NotADatabase)
}

fn meta_at(source: &impl Source, page: u64) -> Result<Option<Meta>, BoltError> {
    let len = HEADER_BYTES + META_BYTES;
    if source.len_bytes() < page + len as u64 {
        return Ok(None);
    }
    let bytes = read(source, page, len)?;
    Ok(Meta::read(&bytes[HEADER_BYTES..]))
}

fn is_page_size(bytes: u32) -> bool {
    bytes.is_power_of_two() && (PAGE_BYTES_MIN..=PAGE_BYTES_MAX).contains(&bytes)
}
