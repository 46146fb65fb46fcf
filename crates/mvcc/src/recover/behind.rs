//! Adds the records that are newer than the index file to the index.
//!
//! They are read and checked in pieces, on any core. Only their keys and numbers wait for their turn.

use super::damaged;
use crate::import::is_mark;
use crate::index::{Entry, PREFETCH_KEYS_MAX, Paths, Tree};
use crate::record::{self, Numbers};
use std::ops::{Range, RangeInclusive};
use tenet_base::cores::{Cores, map_in_order};
use tenet_base::disk::FilePath;
use tenet_store::{Place, ReadError, Rev, View};

/// A piece ends once it has so many records, or so many bytes.
const PIECE_RECORDS: usize = 2_048;
const PIECE_BYTES: usize = 2 * 1024 * 1024;

/// The records behind an index file.
pub(super) struct Behind<'a> {
    pub(super) view: &'a View,
    /// The index file, for errors.
    pub(super) path: &'a FilePath,
    pub(super) index_revision: i64,
    pub(super) cut_revision: i64,
}

/// A record without its value.
pub(super) struct Change {
    pub(super) rev: Rev,
    pub(super) tombstone: bool,
    pub(super) place: Place,
    /// Where its key is in the piece.
    key: Range<usize>,
    numbers: Numbers,
    is_mark: bool,
}

/// Neighbouring records.
struct Piece {
    keys: Vec<u8>,
    changes: Vec<Change>,
}

impl Behind<'_> {
    /// Adds all to the tree, oldest first, and shows each to `added`.
    pub(super) fn add_to(
        &self,
        tree: &mut Tree,
        cores: &dyn Cores,
        mut added: impl FnMut(&Change),
    ) -> Result<(), ReadError> {
        let read = |revs| self.read(&revs);
        map_in_order(cores, self.pieces(), read, |piece| {
            let Piece { keys, changes } = piece?;
            let key_of = |change: &Change| &keys[change.key.clone()];
            for group in changes.chunks(PREFETCH_KEYS_MAX) {
                let mut paths = tree.prefetch(group.iter().map(key_of));
                for change in group {
                    let followed = follow(tree, &mut paths, key_of(change), change);
                    followed.map_err(|reason| damaged(self.path, 0, reason))?;
                    added(change);
                }
            }
            Ok(())
        })
    }

    /// The first and the last record of each piece.
    fn pieces(&self) -> impl Iterator<Item = RangeInclusive<Rev>> {
        let mut infos = self.view.scan_infos(Rev::new(self.index_revision + 1, 0));
        std::iter::from_fn(move || {
            let first = infos.next()?;
            let (mut last, mut bytes) = (first.rev, first.len);
            for info in infos.by_ref().take(PIECE_RECORDS - 1) {
                (last, bytes) = (info.rev, bytes + info.len);
                if bytes >= PIECE_BYTES {
                    break;
                }
            }
            Some(first.rev..=last)
        })
    }

    fn read(&self, revs: &RangeInclusive<Rev>) -> Result<Piece, ReadError> {
        let (mut keys, mut changes) = (Vec::new(), Vec::with_capacity(PIECE_RECORDS));
        let mut scan = self.view.scan(*revs.start());
        while let Some(found) = scan.next_wanted(|info| info.rev <= *revs.end()) {
            let found = found?;
            let (rev, cut) = (found.rev, self.cut_revision);
            let wrong = |what: &str| damaged(self.path, 0, format!("record {rev} is {what}"));
            let parts = record::parse(&found.data).ok_or_else(|| wrong("not a key-value"))?;
            if rev.main > cut {
                return Err(wrong(&format!("above revision {cut} of the cut")));
            }
            changes.push(Change {
                rev,
                tombstone: found.tombstone,
                place: found.place,
                key: keys.len()..keys.len() + parts.key.len(),
                numbers: parts.numbers,
                is_mark: is_mark(&parts),
            });
            keys.extend_from_slice(parts.key);
            // The scan would look at all later records for another wanted one.
            if rev == *revs.end() {
                break;
            }
        }
        Ok(Piece { keys, changes })
    }
}

/// Adds a change, which must follow from the previous state of its key.
fn follow(tree: &mut Tree, paths: &mut Paths, key: &[u8], change: &Change) -> Result<(), String> {
    let Change { rev, numbers, .. } = *change;
    if change.tombstone {
        if tree.head_by(key, paths.peek(key)).is_none() {
            return Err(format!("record {rev} deletes a key that does not exist"));
        }
        tree.delete(key, rev, paths.take(key));
        return Ok(());
    }
    if change.is_mark {
        tree.set(key, rev, Entry::new(rev, 0, 0, false));
        return Ok(());
    }
    let entry = tree.put(key, rev, paths.take(key)).entry;
    if (numbers.create, numbers.modified, numbers.version)
        != (entry.create, rev.main, entry.version)
    {
        return Err(format!(
            "record {rev} is version {} of a key created at {}, but the index before it says {} \
             and {}",
            numbers.version, numbers.create, entry.version, entry.create
        ));
    }
    Ok(())
}
