//! Builds the leaves for a part of the index: entries of its file, and between them the newer ones of the runs.
//!
//! A part has the newer entries of the keys above its first one, up to and including the first key of the next
//! part. So each is checked against the next older entry of its key, and parts need nothing else of each other.

use super::entries::{Step, is_mark};
use super::run::{Merged, Run};
use crate::index::{Builder, Built, Entry};
use tenet_base::key_head::common_len;

/// The leaves of a part so far.
pub(super) struct Merge<'a> {
    builder: Builder,
    newer: Merged<'a>,
    /// A key that shares so many bytes with the last one of the file is also below the next newer entry.
    deciding_bytes: usize,
}

impl<'a> Merge<'a> {
    /// For the part with this first key, or for the one before all entries of the file.
    pub(super) fn new(runs: &'a [Run], first_key: Option<&[u8]>) -> Self {
        Merge {
            builder: Builder::default(),
            newer: Merged::above(runs, first_key),
            deciding_bytes: usize::MAX,
        }
    }

    /// Adds the next entry of the file.
    #[inline(always)]
    pub(super) fn push(&mut self, key: &[u8], step: Step<'_>) -> Result<(), String> {
        if step.key.shared < self.deciding_bytes && step.order.is_ne() {
            self.add_newer(Some((key, step.entry)))?;
            self.builder.push(key, step.entry);
        } else {
            self.builder.push_delta(step.key, step.entry);
        }
        Ok(())
    }

    /// Ends the part before the next entry of the file, if there is one.
    pub(super) fn finish(mut self, next: Option<(&[u8], Entry)>) -> Result<Built, String> {
        self.add_newer(next)?;
        Ok(self.builder.finish())
    }

    /// Adds the newer entries that come before the next one of the file.
    fn add_newer(&mut self, next: Option<(&[u8], Entry)>) -> Result<(), String> {
        while let Some((key, _)) = self.newer.peek() {
            let mut older = None;
            if let Some((next_key, next_entry)) = next {
                let common = common_len(next_key, key);
                let order = next_key.get(common).cmp(&key.get(common));
                if order.is_lt() {
                    self.deciding_bytes = common + 1;
                    return Ok(());
                }
                older = order.is_eq().then_some(next_entry);
            }
            self.add_history(older)?;
            if older.is_some() {
                self.deciding_bytes = usize::MAX;
                return Ok(());
            }
        }
        self.deciding_bytes = 0;
        Ok(())
    }

    /// Adds all newer entries of the next key. `in_file` is its newest one in the file.
    #[inline]
    fn add_history(&mut self, in_file: Option<Entry>) -> Result<(), String> {
        let mut next = self.newer.peek();
        while let Some((key, entry)) = next {
            self.builder.push(key, entry);
            self.newer.advance();
            let key = self.builder.last_key();
            next = self.newer.peek().filter(|(next_key, _)| *next_key == key);
            check_follows(key, &entry, next.map(|(_, older)| older).or(in_file))?;
        }
        Ok(())
    }
}

/// Checks that an entry follows from the previous state of its key.
#[inline]
fn check_follows(key: &[u8], entry: &Entry, older: Option<Entry>) -> Result<(), String> {
    let (rev, alive) = (entry.rev(), older.filter(|older| !older.tombstone));
    if entry.tombstone {
        let missing = || format!("record {rev} deletes a key that does not exist");
        return alive.map(drop).ok_or_else(missing);
    }
    let (create, version) = alive.map_or((rev.main, 1), |alive| {
        (alive.create, alive.version.wrapping_add(1))
    });
    if (entry.create, entry.version) == (create, version) || is_mark(key, entry) {
        return Ok(());
    }
    Err(format!(
        "record {rev} is version {} of a key created at {}, but the index before it says {version} \
         and {create}",
        entry.version, entry.create
    ))
}
