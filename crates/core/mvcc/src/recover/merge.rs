//! Builds the leaves for a part of the index: entries of its file, and between them the newer ones of the runs.
//!
//! A part has the newer entries of the keys above its first one, up to and including the first key of the next
//! part. So each is checked against the next older entry of its key, and parts need nothing else of each other.

use super::entries::is_mark;
use super::run::{Merged, Run};
use crate::index::{Builder, Built, Delta, Entry};

/// The leaves of a part so far.
pub(super) struct Merge<'a> {
    builder: Builder,
    newer: Merged<'a>,
    /// The [`Delta::code`] of the next newer key, whose base is the last key. A lower key leaves it as it is.
    newer_code: i64,
}

impl<'a> Merge<'a> {
    /// For the part with this first key, or for the one before all entries of the file.
    pub(super) fn new(runs: &'a [Run], first_key: Option<&[u8]>) -> Self {
        let newer = Merged::above(runs, first_key);
        Merge {
            builder: Builder::default(),
            newer_code: newer
                .peek()
                .map_or(i64::MAX, |(key, _)| Delta::of(key, 0).code()),
            newer,
        }
    }

    /// The key of the last entry of the file.
    #[inline(always)]
    pub(super) fn last_key(&self) -> &[u8] {
        self.builder.last_key()
    }

    /// Adds the next entry of the file, with the difference of its key from the last.
    #[inline(always)]
    pub(super) fn push(&mut self, mut key: Delta<'_>, entry: Entry) -> Result<(), String> {
        if key.code() >= self.newer_code {
            key = self.add_newer(key, entry)?;
        }
        self.builder.push_delta(key, entry);
        Ok(())
    }

    /// Ends the part before the next entry of the file, if there is one.
    pub(super) fn finish(mut self, next: Option<(&[u8], Entry)>) -> Result<Built, String> {
        match next {
            // Parts that are out of order are rejected when they are joined.
            Some((key, _)) if key < self.last_key() => {}
            Some((key, entry)) => {
                _ = self.add_newer(Delta::between(self.last_key(), key), entry)?
            }
            None => {
                while self.newer.peek().is_some() {
                    self.add_history(None)?;
                }
            }
        }
        Ok(self.builder.finish())
    }

    /// Adds the newer entries that come before the next one of the file. Returns its key with the new last one
    /// as its base.
    fn add_newer<'k>(&mut self, mut next: Delta<'k>, entry: Entry) -> Result<Delta<'k>, String> {
        self.newer_code = i64::MAX;
        while let Some((key, _)) = self.newer.peek() {
            let newer = Delta::between(self.last_key(), key);
            if next < newer {
                self.newer_code = newer.after(next).code();
                break;
            }
            next = next.after(newer);
            self.add_history(next.suffix.is_empty().then_some(entry))?;
        }
        Ok(next)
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
    if (entry.create, entry.version) == (create, version) || is_mark(key.len(), entry) {
        return Ok(());
    }
    Err(format!(
        "record {rev} is version {} of a key created at {}, but the index before it says {version} \
         and {create}",
        entry.version, entry.create
    ))
}

#[cfg(test)]
mod tests {
    use super::super::run::Unsorted;
    use super::super::run::tests::key;
    use super::*;
    use std::cmp::Reverse;
    use std::ops::ControlFlow;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;
    use tenet_store::Rev;

    type Put = (Vec<u8>, Entry);

    fn history(rng: &mut SplitMix64) -> Vec<Put> {
        let mut puts = Vec::<Put>::new();
        for main in 2..3 + rng.below(150) as i64 {
            let key = key(rng);
            let older = puts.iter().rfind(|(its_key, _)| *its_key == key);
            let (create, version) = older.map_or((main, 0), |(_, old)| (old.create, old.version));
            puts.push((
                key,
                Entry::new(Rev::new(main, 0), create, version + 1, false),
            ));
        }
        puts
    }

    fn sort(puts: &mut [Put]) {
        puts.sort_by_key(|(key, entry)| (key.clone(), Reverse(entry.main)));
    }

    fn run_of(puts: &[Put]) -> Run {
        let mut unsorted = Unsorted::with_capacity(0);
        puts.iter()
            .for_each(|(key, entry)| unsorted.push(key, *entry));
        unsorted.into_run()
    }

    fn merged(part: &[Put], next: Option<&Put>, runs: &[Run]) -> Built {
        let mut merge = Merge::new(runs, part.first().map(|(key, _)| &key[..]));
        for (key, entry) in part {
            let key = Delta::between(merge.last_key(), key);
            merge.push(key, *entry).unwrap();
        }
        merge
            .finish(next.map(|(key, entry)| (&key[..], *entry)))
            .unwrap()
    }

    #[test]
    fn the_parts_together_are_the_sorted_history() {
        let mut rng = SplitMix64::new(1);
        for part_len in (1..60).cycle().take(1_000) {
            let mut puts = history(&mut rng);
            let indexed = rng.below(puts.len() as u64 + 1) as usize;
            let (file, newer) = puts.split_at_mut(indexed);
            sort(file);
            let runs = Vec::from_iter(newer.chunks(40).map(run_of));
            let mut all = merged(&[], file.first(), &runs);
            for (part, nth) in file.chunks(part_len).zip(1..) {
                all.append(merged(part, file.get(nth * part_len), &runs))
                    .unwrap();
            }
            sort(&mut puts);
            let mut expected = puts.iter().map(|(key, entry)| (&key[..], entry.main));
            let tree = all.into_tree();
            crate::index::check::check(&tree);
            let _: ControlFlow<()> = tree.visit_entries(&[], |key, entry, _| {
                assert_eq!(Some((key, entry.main)), expected.next());
                ControlFlow::Continue(())
            });
            assert_eq!(expected.next(), None);
        }
    }
}
