//! Decodes the chunks of an index file. Each is decoded without the others, so any core can do it.

use super::damaged;
use super::named::{Names, Numbering};
use crate::index::{Builder, Built, Entry};
use crate::index_file::{KIND_END, KIND_ENTRIES, KIND_HEAD};
use std::cmp::Ordering;
use tenet_base::disk::FilePath;
use tenet_store::chunk::Chunk;
use tenet_store::{ReadError, Rev, varint};

/// The state that the file shows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Head {
    pub(super) revision: i64,
    pub(super) compacted: i64,
}

/// What a chunk behind the head holds.
pub(super) enum Body {
    Entries(Built, Names),
    End { entries: u64 },
}

/// Decodes the first chunk.
pub(super) fn head(path: &FilePath, chunk: &Chunk) -> Result<Head, ReadError> {
    whole(path, chunk, |cursor| {
        if chunk.kind != KIND_HEAD {
            return Err(misplaced(chunk.kind));
        }
        let mut number = || cursor.fixed().ok_or("the head is too short");
        let (revision, compacted) = (number()? as i64, number()? as i64);
        let (_applied, _term) = (number()?, number()?);
        if revision < 1 || compacted < -1 || compacted > revision {
            return Err(format!(
                "revision {revision} cannot be compacted at {compacted}"
            ));
        }
        Ok(Head {
            revision,
            compacted,
        })
    })
}

/// Decodes any other chunk.
pub(super) fn body(
    path: &FilePath,
    chunk: &Chunk,
    numbering: Numbering<'_>,
) -> Result<Body, ReadError> {
    whole(path, chunk, |cursor| match chunk.kind {
        KIND_ENTRIES => entries(cursor, numbering),
        KIND_END => {
            let entries = cursor.fixed().ok_or("the end is too short")?;
            Ok(Body::End { entries })
        }
        kind => Err(misplaced(kind)),
    })
}

pub(super) fn misplaced(kind: u8) -> String {
    format!("a chunk of kind {kind} does not belong here")
}

pub(super) fn unordered(rev: Rev) -> String {
    format!("entry {rev} is out of order")
}

/// Lets `read` decode all of a chunk.
#[inline]
fn whole<T>(
    path: &FilePath,
    chunk: &Chunk,
    read: impl FnOnce(&mut Cursor<'_>) -> Result<T, String>,
) -> Result<T, ReadError> {
    let mut cursor = Cursor::new(chunk);
    let read = read(&mut cursor).and_then(|read| match cursor.rest.len() {
        0 => Ok(read),
        rest => Err(format!("the chunk has {rest} bytes too many")),
    });
    read.map_err(|reason| damaged(path, cursor.offset(), reason))
}

#[inline]
fn entries(cursor: &mut Cursor<'_>, numbering: Numbering<'_>) -> Result<Body, String> {
    let (mut builder, mut names) = (Builder::default(), Names::default());
    let (mut key, mut last_rev) = (Vec::new(), Rev::MAX);
    while !cursor.rest.is_empty() {
        let taken = take_key(cursor, &mut key).zip(take_entry(cursor, &key));
        let (order, entry) = taken.ok_or("an entry cannot be decoded")?;
        let rev = entry.rev();
        if order.then_with(|| rev.cmp(&last_rev)).is_ge() {
            return Err(unordered(rev));
        }
        names.push(numbering, rev, entry.tombstone)?;
        builder.push(&key, order.is_eq(), entry);
        last_rev = rev;
    }
    Ok(Body::Entries(builder.finish(), names))
}

/// A position in a chunk, for reading and for errors.
struct Cursor<'a> {
    rest: &'a [u8],
    end: u64,
}

impl<'a> Cursor<'a> {
    fn new(chunk: &'a Chunk) -> Self {
        Cursor {
            rest: &chunk.payload,
            end: chunk.offset + chunk.payload.len() as u64,
        }
    }

    fn offset(&self) -> u64 {
        self.end - self.rest.len() as u64
    }

    #[inline(always)]
    fn number(&mut self) -> Option<u64> {
        varint::take(&mut self.rest)
    }

    fn fixed(&mut self) -> Option<u64> {
        let bytes = self.bytes(8)?;
        Some(u64::from_le_bytes(bytes.try_into().ok()?))
    }

    fn bytes(&mut self, len: u64) -> Option<&'a [u8]> {
        let (bytes, rest) = self.rest.split_at_checked(usize::try_from(len).ok()?)?;
        self.rest = rest;
        Some(bytes)
    }
}

/// Replaces the previous key by the next one. Returns the order of the previous to the next.
#[inline]
fn take_key(cursor: &mut Cursor<'_>, key: &mut Vec<u8>) -> Option<Ordering> {
    let shared = usize::try_from(cursor.number()?).ok();
    let shared = shared.filter(|shared| *shared <= key.len())?;
    let rest = cursor.number()?;
    let rest = cursor.bytes(rest)?;
    // Within a chunk the first byte decides.
    let order = key[shared..].iter().cmp(rest);
    key.truncate(shared);
    key.extend_from_slice(rest);
    Some(order)
}

/// Decodes what follows the key of an entry.
#[inline]
fn take_entry(cursor: &mut Cursor<'_>, key: &[u8]) -> Option<Entry> {
    let main = i64::try_from(cursor.number()?).ok()?;
    let sub = cursor.number()?;
    let tombstone = sub & 1 != 0;
    let (age, version) = if tombstone {
        (main, 0)
    } else {
        let age = i64::try_from(cursor.number()?).ok()?;
        (age, i64::try_from(cursor.number()?).ok()?)
    };
    let create = main.checked_sub(age)?;
    // The marker that a restore with a raised revision leaves has neither.
    let is_mark = key.is_empty() && create == 0 && version == 0;
    let sane = main > 1 && (tombstone || is_mark || (create > 1 && version > 0));
    let rev = Rev::new(main, u32::try_from(sub >> 1).ok()?);
    sane.then_some(Entry::new(rev, create, version, tombstone))
}
