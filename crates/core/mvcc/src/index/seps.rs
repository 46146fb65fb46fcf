//! The separators between the children of an inner node.
//!
//! A separator is a position (key, revision) above everything on its left and not above anything on
//! its right. One between two keys is the shortest prefix that distinguishes them, at [`Rev::MAX`], which
//! sorts before every revision of a key. One within the history of a key holds the whole key and a
//! revision. Versions of a node share the bytes of their separators until a child is added or removed.

use super::INNER_CHILDREN_MAX;
use std::ops::Range;
use std::sync::Arc;
use tenet_base::cache_lines::{prefetch, prefetch_start};
use tenet_base::key_head::{HEAD_BYTES, common_len, head};
use tenet_base::search::partition_point;
use tenet_store::Rev;

/// A separator outside a node.
#[derive(Clone, Debug)]
pub(super) struct Sep {
    pub(super) key: Vec<u8>,
    pub(super) rev: Rev,
}

/// A separator inside a node.
#[derive(Clone, Copy, Debug)]
pub(super) struct SepRef<'a> {
    pub(super) key: &'a [u8],
    pub(super) rev: Rev,
}

impl SepRef<'_> {
    /// Whether this separator is at or before the position (`key`, `rev`).
    pub(super) fn is_at_or_before(&self, key: &[u8], rev: Rev) -> bool {
        self.key.cmp(key).then_with(|| rev.cmp(&self.rev)).is_le()
    }

    pub(super) fn to_sep(self) -> Sep {
        Sep {
            key: self.key.to_vec(),
            rev: self.rev,
        }
    }

    /// Whether this separator is within the history of one key.
    pub(super) fn is_inside_key(&self) -> bool {
        self.rev != Rev::MAX
    }
}

impl Sep {
    pub(super) fn as_ref(&self) -> SepRef<'_> {
        SepRef {
            key: &self.key,
            rev: self.rev,
        }
    }

    /// The separator before a leaf whose first key has so many bytes in common with the last of the leaf before.
    pub(super) fn before(first_key: &[u8], shared: usize, first_rev: Rev) -> Sep {
        let (key, rev) = match first_key.get(..=shared) {
            Some(prefix) => (prefix.to_vec(), Rev::MAX),
            None => (first_key.to_vec(), first_rev),
        };
        Sep { key, rev }
    }
}

/// A position as a number, among positions with a common prefix. A smaller number is an earlier position.
///
/// Seven bytes are the next of the key, filled up with zeros. The last is twice their count, plus one
/// within the history of the key; or [`Head::LONG`] if the key has more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Head(u64);

impl Head {
    const LONG: u8 = 2 * HEAD_BYTES as u8;
    /// Above that of every position.
    const UNUSED: Head = Head(u64::MAX);

    #[inline]
    fn new(key: &[u8], common: usize, rev: Rev) -> Head {
        let rest = &key[common..];
        if rest.len() >= HEAD_BYTES {
            return Head(head(rest) & !0xff | u64::from(Head::LONG));
        }
        let bytes = match key.last_chunk() {
            // One load instead of a loop.
            Some(last) => {
                u64::from_be_bytes(*last).unbounded_shl(8 * (HEAD_BYTES - rest.len()) as u32)
            }
            None => head(rest),
        };
        Head(bytes | (2 * rest.len() as u64) | u64::from(rev != Rev::MAX))
    }

    /// The head of the bytes that the first one lacks.
    #[inline]
    fn second(key: &[u8], common: usize, rev: Rev) -> Head {
        Head::new(key, key.len().min(common + HEAD_BYTES - 1), rev)
    }

    /// Whether no other position has this number.
    fn is_exact(self) -> bool {
        let last = self.0 as u8;
        last != Head::LONG && last.is_multiple_of(2)
    }
}

/// The bytes of the revision that follows the key of a separator.
const REV_BYTES: usize = size_of::<i64>() + size_of::<u32>();

/// The separators of a node, one fewer than it has children.
///
/// A search first compares their heads, which are part of the node, so that it has the next node after
/// two cache misses. It reads whole separators only where the heads do not decide, as among the many pods
/// of one workload. That is one more miss, since the node knows where each is.
#[derive(Clone, Debug)]
pub(super) struct Seps {
    /// One more than usual, for a node that is about to be split.
    heads: [Head; INNER_CHILDREN_MAX],
    /// For equal heads, which are common where keys are paths of names.
    second_heads: [Head; INNER_CHILDREN_MAX],
    /// The key and the revision of each.
    bytes: Arc<[u8]>,
    /// Where each begins in these, and the last ends.
    starts: [u32; INNER_CHILDREN_MAX + 1],
    len: u8,
    /// The length of the prefix common to all separators.
    common: usize,
    /// Its [`last_bytes`].
    common_end: u64,
}

/// A rank that the heads of a node do not decide.
#[derive(Debug)]
pub(super) enum Undecided {
    /// The position lacks the common prefix, so it is before all separators or behind all.
    Outside,
    /// It has the same heads as these.
    Among(Range<usize>),
}

/// The last bytes of a prefix, as a number.
#[inline]
fn last_bytes(prefix: &[u8]) -> u64 {
    head(&prefix[prefix.len().saturating_sub(HEAD_BYTES)..])
}

#[inline]
fn offset(bytes: usize) -> u32 {
    u32::try_from(bytes).expect("separators fit in 4 GB")
}

/// Appends what [`Seps::get`] reads.
#[inline]
fn append(sep: SepRef<'_>, bytes: &mut Vec<u8>) {
    bytes.extend_from_slice(sep.key);
    bytes.extend_from_slice(&sep.rev.main.to_le_bytes());
    bytes.extend_from_slice(&sep.rev.sub.to_le_bytes());
}

impl Seps {
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.len.into()
    }

    #[inline]
    pub(super) fn get(&self, at: usize) -> Option<SepRef<'_>> {
        let bytes = (at < self.len()).then(|| self.bytes_of(at..at + 1))?;
        let (bytes, sub) = bytes.split_last_chunk()?;
        let (key, main) = bytes.split_last_chunk()?;
        let rev = Rev::new(i64::from_le_bytes(*main), u32::from_le_bytes(*sub));
        Some(SepRef { key, rev })
    }

    #[inline(always)]
    fn bytes_of(&self, seps: Range<usize>) -> &[u8] {
        &self.bytes[self.starts[seps.start] as usize..self.starts[seps.end] as usize]
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = SepRef<'_>> {
        (0..self.len()).filter_map(|at| self.get(at))
    }

    pub(super) fn build<'a>(seps: impl Iterator<Item = SepRef<'a>> + Clone) -> Seps {
        let edges = seps.clone().next().zip(seps.clone().last());
        let common = edges.map_or(0, |(first, last)| common_len(first.key, last.key));
        let [mut heads, mut second_heads] = [[Head::UNUSED; INNER_CHILDREN_MAX]; 2];
        let (mut starts, mut len) = ([0; INNER_CHILDREN_MAX + 1], 0);
        let mut bytes = Vec::with_capacity(seps.clone().map(|sep| sep.key.len() + REV_BYTES).sum());
        for (at, sep) in seps.enumerate() {
            heads[at] = Head::new(sep.key, common, sep.rev);
            second_heads[at] = Head::second(sep.key, common, sep.rev);
            append(sep, &mut bytes);
            (starts[at + 1], len) = (offset(bytes.len()), len + 1);
        }
        Seps {
            heads,
            second_heads,
            common_end: last_bytes(&bytes[..common]),
            bytes: bytes.into(),
            starts,
            len,
            common,
        }
    }

    /// Adds one as number `at`. The others keep their heads if it has their common prefix.
    pub(super) fn insert(&mut self, at: usize, sep: SepRef<'_>) {
        let (len, common) = (self.len(), self.common);
        if len == 0 || !sep.key.starts_with(&self.bytes[..common]) {
            let old = |at| self.get(at).expect("in range");
            *self = Seps::build((0..at).map(old).chain([sep]).chain((at..len).map(old)));
            return;
        }
        self.heads.copy_within(at..len, at + 1);
        self.heads[at] = Head::new(sep.key, common, sep.rev);
        self.second_heads.copy_within(at..len, at + 1);
        self.second_heads[at] = Head::second(sep.key, common, sep.rev);
        let added = sep.key.len() + REV_BYTES;
        let mut bytes = Vec::with_capacity(self.bytes.len() + added);
        bytes.extend_from_slice(self.bytes_of(0..at));
        append(sep, &mut bytes);
        bytes.extend_from_slice(self.bytes_of(at..len));
        self.bytes = bytes.into();
        for at in (at..=len).rev() {
            self.starts[at + 1] = offset(self.starts[at] as usize + added);
        }
        self.len += 1;
    }

    /// The number of separators at or before the position.
    pub(super) fn rank(&self, key: &[u8], rev: Rev) -> usize {
        let by_heads = match key.starts_with(&self.bytes[..self.common]) {
            true => self.rank_by_heads(key, rev),
            false => Err(Undecided::Outside),
        };
        by_heads.unwrap_or_else(|undecided| self.decide(undecided, key, rev))
    }

    /// Nearly always the rank of the head of `key`. A key that has the end of the common prefix is taken
    /// to have all of it, which saves the cache miss for its bytes.
    #[inline]
    pub(super) fn guess_rank(&self, key: &[u8]) -> usize {
        let by_heads = self.guess_by_heads(key);
        by_heads.unwrap_or_else(|undecided| self.decide(undecided, key, Rev::MAX))
    }

    /// The part of [`Seps::guess_rank`] that reads nothing outside the node.
    #[inline(always)]
    pub(super) fn guess_by_heads(&self, key: &[u8]) -> Result<usize, Undecided> {
        match key.get(..self.common).map(last_bytes) == Some(self.common_end) {
            true => self.rank_by_heads(key, Rev::MAX),
            false => Err(Undecided::Outside),
        }
    }

    /// The rank of a position that has the common prefix.
    #[inline(always)]
    fn rank_by_heads(&self, key: &[u8], rev: Rev) -> Result<usize, Undecided> {
        let wanted = Head::new(key, self.common, rev);
        let high = self.heads.partition_point(|&head| head <= wanted);
        if wanted.is_exact() || self.heads[..high].last() != Some(&wanted) {
            return Ok(high);
        }
        self.rank_by_second_heads(key, rev, high)
    }

    /// The same for one that has the same head as the separator before number `high`.
    fn rank_by_second_heads(&self, key: &[u8], rev: Rev, high: usize) -> Result<usize, Undecided> {
        let (first, wanted) = (self.heads[high - 1], Head::second(key, self.common, rev));
        let low = self.heads.partition_point(|&head| head < first);
        let seconds = &self.second_heads[low..high];
        let end = seconds.partition_point(|&head| head <= wanted);
        if wanted.is_exact() || seconds[..end].last() != Some(&wanted) {
            return Ok(low + end);
        }
        let start = seconds.partition_point(|&head| head < wanted);
        Err(Undecided::Among(low + start..low + end))
    }

    /// Prefetches what [`Seps::decide`] reads.
    #[inline]
    pub(super) fn prefetch_undecided(&self, undecided: &Undecided) {
        prefetch(match undecided {
            Undecided::Outside => &self.bytes[..self.common],
            Undecided::Among(seps) => &self.bytes_of(seps.clone())[self.common..],
        });
    }

    /// Finds the rank of a position by whole comparisons.
    pub(super) fn decide(&self, undecided: Undecided, key: &[u8], rev: Rev) -> usize {
        match undecided {
            Undecided::Outside if key < &self.bytes[..self.common] => 0,
            Undecided::Outside => self.len(),
            Undecided::Among(seps) => partition_point(seps, |at| {
                let mut sep = self.get(at).expect("in range");
                sep.key = &sep.key[self.common..];
                sep.is_at_or_before(&key[self.common..], rev)
            }),
        }
    }

    /// Prefetches the reference count of the bytes.
    #[inline]
    pub(super) fn prefetch_count(&self) {
        prefetch_start(&*self.bytes);
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.bytes.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cmp::Reverse;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    /// Keys with zeros, and with lengths around those of one and two heads, behind prefixes of any length.
    #[test]
    fn a_search_ranks_a_position_as_whole_comparisons_do() {
        let mut rng = SplitMix64::new(1);
        for count in (0..=INNER_CHILDREN_MAX).cycle().take(30_000) {
            let prefix = vec![1; rng.below(12) as usize];
            let mut position = || {
                let mut key = prefix.clone();
                key.extend(vec![0; 7 * rng.below(2) as usize]);
                key.extend((0..rng.below(11)).map(|_| [0, 0, 0, 0, 1, 255][rng.below(6) as usize]));
                let revs = [Rev::MAX, Rev::new(2, 0), Rev::new(2, 1), Rev::new(9, 0)];
                let rev = revs[rng.below(4) as usize];
                Sep { key, rev }
            };
            let mut all = Vec::from_iter((0..INNER_CHILDREN_MAX + 4).map(|_| position()));
            all.sort_by_key(|sep| (sep.key.clone(), Reverse(sep.rev)));
            let seps = Seps::build(all[2..][..count].iter().map(Sep::as_ref));
            for (at, last) in seps.iter().enumerate() {
                let mut others = Vec::from_iter(seps.iter());
                others.remove(at);
                let mut grown = Seps::build(others.into_iter());
                grown.insert(at, last);
                assert_eq!(format!("{grown:?}"), format!("{seps:?}"));
            }
            for Sep { key, rev } in all.iter().cloned().chain((0..12).map(|_| position())) {
                let before = seps.iter().filter(|sep| sep.is_at_or_before(&key, rev));
                assert_eq!(
                    seps.rank(&key, rev),
                    before.count(),
                    "{key:?} {rev} {seps:?}"
                );
            }
        }
    }

    #[test]
    fn a_guess_is_wrong_only_for_a_key_that_differs_early_in_the_prefix() {
        let seps = ["/b/replicas-3", "/b/replicas-6"].map(|key| SepRef {
            key: key.as_bytes(),
            rev: Rev::MAX,
        });
        let seps = Seps::build(seps.into_iter());
        for (key, rank, guess) in [
            ("/b", 0, 0),
            ("/b/replicas-2", 0, 0),
            ("/b/replicas-4", 1, 1),
            ("/b/replicas-6", 2, 2),
            ("/b/services-4", 2, 2),
            ("/c/replicas-4", 2, 1),
        ] {
            let key = key.as_bytes();
            assert_eq!(
                (seps.rank(key, Rev::MAX), seps.guess_rank(key)),
                (rank, guess)
            );
        }
    }
}
