//! The inner nodes of the index.
//!
//! Between two children is a separator: a position (key, revision) above everything on its left and
//! not above anything on its right. A separator between two keys is the shortest prefix that
//! distinguishes them, at [`Rev::MAX`], which sorts before every revision of a key. One within the
//! history of a key holds the whole key and a revision. Versions of a node share their separators
//! until a child is added or removed.

use super::{Child, INNER_CHILDREN_MAX, Node, Summary};
use arrayvec::ArrayVec;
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

/// The separators of a node, one fewer than it has children.
///
/// A search first compares their heads, which are part of the node, so that it has the next node after
/// two cache misses. It reads whole separators only where the heads do not decide.
#[derive(Clone, Debug)]
pub(super) struct Seps {
    /// One more than usual, for a node that is about to be split.
    heads: [Head; INNER_CHILDREN_MAX],
    /// For equal heads, which are common where keys are paths of names.
    second_heads: [Head; INNER_CHILDREN_MAX],
    bytes: Arc<[u8]>,
    items: Arc<[(u32, Rev)]>,
    /// The length of the prefix common to all separators.
    common: usize,
    /// Its [`last_bytes`].
    common_end: u64,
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

impl Seps {
    pub(super) fn len(&self) -> usize {
        self.items.len()
    }

    pub(super) fn get(&self, at: usize) -> Option<SepRef<'_>> {
        let (end, rev) = *self.items.get(at)?;
        let start = if at == 0 { 0 } else { self.items[at - 1].0 };
        Some(SepRef {
            key: &self.bytes[start as usize..end as usize],
            rev,
        })
    }

    fn iter(&self) -> impl Iterator<Item = SepRef<'_>> {
        (0..self.len()).filter_map(|at| self.get(at))
    }

    pub(super) fn build<'a>(seps: impl Iterator<Item = SepRef<'a>> + Clone) -> Seps {
        let edges = seps.clone().next().zip(seps.clone().last());
        let common = edges.map_or(0, |(first, last)| common_len(first.key, last.key));
        let [mut heads, mut second_heads] = [[Head::UNUSED; INNER_CHILDREN_MAX]; 2];
        let mut bytes = Vec::with_capacity(seps.clone().map(|sep| sep.key.len()).sum());
        let mut items = Vec::with_capacity(INNER_CHILDREN_MAX);
        for (at, sep) in seps.enumerate() {
            heads[at] = Head::new(sep.key, common, sep.rev);
            second_heads[at] = Head::second(sep.key, common, sep.rev);
            bytes.extend_from_slice(sep.key);
            items.push((offset(bytes.len()), sep.rev));
        }
        Seps {
            heads,
            second_heads,
            common_end: last_bytes(&bytes[..common]),
            bytes: bytes.into(),
            items: items.into(),
            common,
        }
    }

    /// Adds one as number `at`. The others keep their heads if it has their common prefix.
    fn insert(&mut self, at: usize, sep: SepRef<'_>) {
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
        let (before, after) = self.items.split_at(at);
        let start = before.last().map_or(0, |(end, _)| *end);
        let (front, back) = self.bytes.split_at(start as usize);
        self.bytes = [front, sep.key, back].concat().into();
        let moved = |&(end, rev): &(u32, Rev)| (offset(end as usize + sep.key.len()), rev);
        let own = [moved(&(start, sep.rev))];
        let items = before.iter().copied().chain(own);
        self.items = items.chain(after.iter().map(moved)).collect();
    }

    /// Nearly always the rank of the head of `key`. A key that has the end of the common prefix is taken
    /// to have all of it, which saves the cache miss for its bytes.
    #[inline]
    pub(super) fn guess_rank(&self, key: &[u8]) -> usize {
        match key.get(..self.common).map(last_bytes) == Some(self.common_end) {
            true => self.rank_behind_prefix(key, Rev::MAX),
            false => self.rank(key, Rev::MAX),
        }
    }

    /// The number of separators at or before the position.
    fn rank(&self, key: &[u8], rev: Rev) -> usize {
        let common = &self.bytes[..self.common];
        if !key.starts_with(common) {
            return if key < common { 0 } else { self.len() };
        }
        self.rank_behind_prefix(key, rev)
    }

    #[inline(always)]
    fn rank_behind_prefix(&self, key: &[u8], rev: Rev) -> usize {
        let wanted = Head::new(key, self.common, rev);
        let high = self.heads.partition_point(|&head| head <= wanted);
        if wanted.is_exact() || self.heads[..high].last() != Some(&wanted) {
            return high;
        }
        self.rank_among_equal_heads(key, rev, high)
    }

    /// The rank of a position that has the same head as the separator before number `high`.
    fn rank_among_equal_heads(&self, key: &[u8], rev: Rev, high: usize) -> usize {
        let wanted = self.heads[high - 1];
        let low = self.heads[..high].partition_point(|&head| head < wanted);
        let sep = |at| self.get(at).expect("in range");
        let second = Head::second(key, self.common, rev);
        partition_point(low..high, |at| match self.second_heads[at] == second {
            true => second.is_exact() || sep(at).is_at_or_before(key, rev),
            false => self.second_heads[at] < second,
        })
    }
}

/// An inner node.
#[derive(Debug)]
#[repr(C)] // What a search reads before it knows its child lies together, behind the reference count.
pub(super) struct Inner {
    pub(super) seps: Seps,
    /// One more than usual fits, for a node that is about to be split. They are part of the node, since
    /// each further page on a path costs a search a miss in the TLB.
    pub(super) children: ArrayVec<Child, { INNER_CHILDREN_MAX + 1 }>,
}

impl Clone for Inner {
    fn clone(&self) -> Self {
        self.prefetch_counts();
        Inner {
            seps: self.seps.clone(),
            children: self.children.clone(),
        }
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.prefetch_counts();
    }
}

impl Inner {
    /// Prefetches what a search reads before it knows its child: the heads, and the number of children.
    #[inline(always)]
    pub(super) fn prefetch(&self) {
        prefetch(&self.seps);
        prefetch_start(&self.children);
    }

    /// Prefetches the reference counts that a copy or a drop changes, since each atomic operation waits for its
    /// cache miss.
    #[inline]
    pub(super) fn prefetch_counts(&self) {
        prefetch_start(&*self.seps.items);
        prefetch_start(&*self.seps.bytes);
        for child in &self.children {
            child.node.prefetch_count();
        }
    }

    /// Builds a node from its children and the separators between them.
    pub(super) fn build<'a>(
        seps: impl Iterator<Item = SepRef<'a>> + Clone,
        children: impl IntoIterator<Item = Child>,
    ) -> Inner {
        let (seps, children) = (Seps::build(seps), ArrayVec::from_iter(children));
        assert!(
            seps.len() + 1 == children.len(),
            "an index node of {} children got {} separators",
            children.len(),
            seps.len()
        );
        Inner { seps, children }
    }

    /// The number of the child for this position.
    pub(super) fn child_at(&self, key: &[u8], rev: Rev) -> usize {
        self.seps.rank(key, rev)
    }

    /// The number of the child for the head of `key`, and so for its next entry.
    pub(super) fn child_of_head(&self, key: &[u8]) -> usize {
        self.seps.rank(key, Rev::MAX)
    }

    /// The separator after child `at`, or `upper`, the one after the node.
    pub(super) fn upper<'a>(&'a self, at: usize, upper: Option<SepRef<'a>>) -> Option<SepRef<'a>> {
        self.seps.get(at).or(upper)
    }

    /// Inserts a child after child `at`.
    pub(super) fn insert(&mut self, at: usize, sep: &Sep, child: Child) {
        self.seps.insert(at, sep.as_ref());
        self.children.insert(at + 1, child);
    }

    pub(super) fn is_too_large(&self) -> bool {
        self.children.len() > INNER_CHILDREN_MAX
    }

    /// Splits off the right part of the node, at the shortest separator near the middle. If the new child is the
    /// last one, only that moves, so that keys in ascending order fill the nodes.
    pub(super) fn split(&mut self, new: usize) -> (Sep, Inner) {
        let len = self.children.len();
        let sep = |at: usize| self.seps.get(at).expect("in range");
        let near = len / 2 - len / 8..=len / 2 + len / 8;
        let shortest = near.min_by_key(|at| (sep(at - 1).key.len(), at.abs_diff(len / 2)));
        let at = shortest.filter(|_| new != len - 1).unwrap_or(len - 1);
        let right = Inner::build((at..len - 1).map(sep), self.children.drain(at..));
        let between = sep(at - 1).to_sep();
        self.seps = Seps::build((0..at - 1).map(sep));
        (between, right)
    }

    /// Joins this node with its right neighbour. `seam`, if given, replaces the last child of this
    /// one and the first of the other.
    pub(super) fn join(&self, sep: SepRef<'_>, next: &Inner, seam: Option<Child>) -> Inner {
        let cut = usize::from(seam.is_some());
        let left = self.children[..self.children.len() - cut].iter().cloned();
        let children = left.chain(seam).chain(next.children[cut..].iter().cloned());
        let between = (cut == 0).then_some(sep);
        let seps = self.seps.iter().chain(between).chain(next.seps.iter());
        Inner::build(seps.collect::<Vec<_>>().into_iter(), children)
    }

    pub(super) fn heap_bytes(&self) -> usize {
        size_of_val(&*self.seps.bytes) + size_of_val(&*self.seps.items)
    }

    pub(super) fn summary(&self) -> Summary {
        let mut sum = Summary::default();
        for child in &self.children {
            sum.add(&child.sum.get());
        }
        sum
    }

    /// The first leaf below.
    pub(super) fn first_leaf(&self) -> &super::Leaf {
        match &self.children[0].node {
            Node::Leaf(leaf) => leaf,
            Node::Inner(inner) => inner.first_leaf(),
        }
    }

    /// The last leaf below.
    pub(super) fn last_leaf(&self) -> &super::Leaf {
        match &self.children[self.children.len() - 1].node {
            Node::Leaf(leaf) => leaf,
            Node::Inner(inner) => inner.last_leaf(),
        }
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
