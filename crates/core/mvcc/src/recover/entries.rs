//! Reads entries in the encoding of [`crate::index_file`], from bytes that may be damaged.

use crate::index::{Delta, Entry};
use std::cmp::Ordering;
use tenet_store::{Rev, varint};

/// An entry, and how its key relates to the one before.
#[derive(Clone, Copy)]
pub(super) struct Step<'a> {
    pub(super) entry: Entry,
    pub(super) key: Delta<'a>,
    /// The order of the key before to this one.
    pub(super) order: Ordering,
}

/// Decodes the entry that follows one of `last_key`.
#[inline(always)]
pub(super) fn take_step<'a>(bytes: &mut &'a [u8], last_key: &[u8]) -> Option<Step<'a>> {
    let (mut shared, mut suffix) = take_key(bytes)?;
    let mut before = last_key.get(shared..)?;
    // The format allows an entry to share less than it could.
    while !suffix.is_empty() && before.first() == suffix.first() {
        (shared, before, suffix) = (shared + 1, &before[1..], &suffix[1..]);
    }
    Some(Step {
        key: Delta { shared, suffix },
        order: before.first().cmp(&suffix.first()),
        entry: take_entry(bytes)?,
    })
}

/// The entry at the beginning of `bytes`, if there is one whose key shares no bytes.
#[inline]
pub(super) fn first(mut bytes: &[u8]) -> Option<(&[u8], Entry)> {
    let (_, key) = take_key(&mut bytes).filter(|(shared, _)| *shared == 0)?;
    Some((key, take_entry(&mut bytes)?))
}

/// The number of shared bytes, and the rest.
#[inline(always)]
pub(super) fn take_key<'a>(bytes: &mut &'a [u8]) -> Option<(usize, &'a [u8])> {
    let shared = usize::try_from(varint::take(bytes)?).ok()?;
    let len = usize::try_from(varint::take(bytes)?).ok()?;
    Some((shared, bytes.split_off(..len)?))
}

/// Decodes what follows the key of an entry.
#[inline(always)]
pub(super) fn take_entry(bytes: &mut &[u8]) -> Option<Entry> {
    let main = varint::take(bytes)? as i64;
    let sub = varint::take(bytes)?;
    let rev = Rev::new(main, u32::try_from(sub >> 1).ok()?);
    if sub & 1 != 0 {
        return Some(Entry::new(rev, 0, 0, true));
    }
    let create = main.wrapping_sub(varint::take(bytes)? as i64);
    Some(Entry::new(rev, create, varint::take(bytes)? as i64, false))
}

/// Whether some history has such an entry.
#[inline(always)]
pub(super) fn is_possible(key_len: usize, entry: &Entry) -> bool {
    let is_put = (2..=entry.main).contains(&entry.create) && entry.version > 0;
    is_put || (entry.main > 1 && (entry.tombstone || is_mark(key_len, entry)))
}

/// Whether it is the marker that a restore with a raised revision leaves.
#[inline(always)]
pub(super) fn is_mark(key_len: usize, entry: &Entry) -> bool {
    key_len == 0 && *entry == Entry::new(entry.rev(), 0, 0, false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::index_file::{put_key, put_numbers};

    #[test]
    fn an_entry_shares_all_that_it_can_whatever_the_file_says() {
        for (key, said) in ["ab", "abb", "abc", "abcd", "abd"]
            .into_iter()
            .flat_map(|key| [(key, 0), (key, 2)])
        {
            let (mut bytes, key) = (Vec::new(), key.as_bytes());
            put_key(&mut bytes, Delta::of(key, said));
            put_numbers(&mut bytes, &Entry::new(Rev::new(2, 0), 2, 1, false));
            let step = take_step(&mut &bytes[..], b"abc").unwrap();
            assert_eq!(step.key, Delta::between(b"abc", key));
            assert_eq!(step.order, b"abc"[..].cmp(key));
        }
    }
}
