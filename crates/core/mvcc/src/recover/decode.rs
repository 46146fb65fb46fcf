//! Decodes the chunks of an index file. Each needs only the first entry of the next, so any core can do it.

use super::damaged;
use super::entries::{first, is_possible, take_step};
use super::merge::Merge;
use super::named::{Names, Numbering};
use super::run::Run;
use crate::index::{Built, Entry};
use crate::index_file::{KIND_END, KIND_ENTRIES, KIND_HEAD};
use tenet_base::disk::FilePath;
use tenet_store::chunk::Chunk;
use tenet_store::{ReadError, Rev};

const UNDECODABLE: &str = "an entry cannot be decoded";
/// Few entries of a large index take fewer bytes.
const SHORT_ENTRY_BYTES: usize = 8;

/// The state that the file shows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Head {
    pub(super) revision: i64,
    pub(super) compacted: i64,
}

/// What a chunk adds to the index.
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

/// Decodes a chunk, and adds the entries of the `runs` that belong between its first one and the first of the
/// payload `next`. Those below all entries of the file come with the head.
pub(super) fn body(
    path: &FilePath,
    chunk: &Chunk,
    next: &[u8],
    (numbering, runs): (Numbering<'_>, &[Run]),
) -> Result<Body, ReadError> {
    whole(path, chunk, |cursor| match chunk.kind {
        KIND_HEAD => {
            cursor.rest = &[];
            entries(cursor, first(next), numbering, runs)
        }
        KIND_ENTRIES => entries(cursor, first(next), numbering, runs),
        _ => {
            let entries = cursor.fixed().ok_or("the end is too short")?;
            Ok(Body::End { entries })
        }
    })
}

/// Rejects a chunk behind the head that [`body`] cannot take, or whose first entry the one before cannot use.
pub(super) fn check_beginning(path: &FilePath, chunk: &Chunk) -> Result<(), ReadError> {
    let reason = match chunk.kind {
        KIND_ENTRIES if first(&chunk.payload).is_none() => UNDECODABLE.to_owned(),
        KIND_ENTRIES | KIND_END => return Ok(()),
        kind => misplaced(kind),
    };
    Err(damaged(path, chunk.offset, reason))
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

fn entries(
    cursor: &mut Cursor<'_>,
    next: Option<(&[u8], Entry)>,
    numbering: Numbering<'_>,
    runs: &[Run],
) -> Result<Body, String> {
    let mut merge = Merge::new(runs, first(cursor.rest).map(|(key, _)| key));
    let mut names = Names::with_capacity(cursor.rest.len() / SHORT_ENTRY_BYTES);
    let (mut rest, mut last_rev) = (cursor.rest, Rev::MAX);
    while !rest.is_empty() {
        let step = take_step(&mut rest, merge.last_key());
        let step = step.filter(|step| is_possible(step.key.key_len(), &step.entry));
        let step = step.ok_or(UNDECODABLE)?;
        let rev = step.entry.rev();
        if step.order.then_with(|| rev.cmp(&last_rev)).is_ge() {
            return Err(unordered(rev));
        }
        names.push(numbering, rev, step.entry.tombstone)?;
        merge.push(step.key, step.entry)?;
        (last_rev, cursor.rest) = (rev, rest);
    }
    names.search(numbering)?;
    Ok(Body::Entries(merge.finish(next)?, names))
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

    fn fixed(&mut self) -> Option<u64> {
        let bytes = self.rest.split_off(..8)?;
        Some(u64::from_le_bytes(bytes.try_into().ok()?))
    }
}
