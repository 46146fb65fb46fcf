//! Loads the nodes that a group of writes will touch into the processor's cache.
//!
//! A write in a large index misses the cache several times on each level, one miss after the other,
//! since each load gives the address of the next. The paths of different keys do not depend on each
//! other. So they are walked together, one load of each at a time, and the processor overlaps the
//! misses. The writes then follow these paths instead of searching again.
//!
//! A path is only a guess, since the index may have changed: a write checks that it leads to its key.

use super::{Child, INNER_CHILDREN_MAX, Node, Tree};
use std::hint::black_box;
use std::ops::Range;
use tenet_base::key_head::{HEAD_BYTES, head};

/// The most keys that are prefetched together. Their nodes must still be cached when they are written.
pub const PREFETCH_KEYS_MAX: usize = 16;
/// With fewer entries the index stays in the cache anyway.
const ENTRIES_MIN: u64 = if cfg!(test) { 1 } else { 20_000 };

/// Bits of a path for each inner node.
const TURN_BITS: u32 = INNER_CHILDREN_MAX.next_power_of_two().ilog2();

/// Where the head of a key was, or would have been.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Path {
    /// The child that is taken on each level, that of the root in the lowest bits.
    turns: u64,
    /// The number of the first key of the leaf that is not below the key.
    number: u16,
    is_found: bool,
}

impl Path {
    /// Searches the path to `key` and its last subtree. `None` if a path cannot be that long.
    #[inline]
    pub(super) fn to<'a>(root: &'a Child, key: &[u8]) -> Option<(Path, &'a Child)> {
        let (mut path, mut child) = (Path::default(), root);
        for level in 0..u64::BITS / TURN_BITS {
            match &*child.node {
                Node::Inner(inner) => {
                    let turn = inner.child_of_head(key);
                    path.turns |= (turn as u64) << (level * TURN_BITS);
                    child = &inner.children[turn];
                }
                Node::Leaf(leaf) => {
                    path.set_place(leaf.keys.find(key));
                    return Some((path, child));
                }
            }
        }
        None
    }

    /// This path and its last subtree, if it certainly leads to `key`.
    #[inline]
    pub(super) fn confirmed<'a>(self, root: &'a Child, key: &[u8]) -> Option<(Path, &'a Child)> {
        let end = self.follow(root).last()?;
        let Node::Leaf(leaf) = &*end.node else {
            return None;
        };
        let is_right = match self.place() {
            Ok(number) => leaf.has_head(number, key),
            Err(above) => leaf.keys.has_gap_at(above, key),
        };
        is_right.then_some((self, end))
    }

    /// The subtrees on it, from the root on, as far as the tree has them.
    #[inline]
    pub(super) fn follow(mut self, root: &Child) -> impl Iterator<Item = &Child> {
        std::iter::successors(Some(root), move |child| {
            let Node::Inner(inner) = &*child.node else {
                return None;
            };
            let turn = self.turns as usize % (1 << TURN_BITS);
            self.turns >>= TURN_BITS;
            inner.children.get(turn)
        })
    }

    /// The number of the key in its leaf, or as an error that of the first key above it.
    #[inline]
    pub(super) fn place(self) -> Result<usize, usize> {
        let number = self.number.into();
        if self.is_found {
            Ok(number)
        } else {
            Err(number)
        }
    }

    #[inline]
    fn set_place(&mut self, place: Result<usize, usize>) {
        self.number = place.unwrap_or_else(|above| above) as u16;
        self.is_found = place.is_ok();
    }
}

/// The paths of the keys that were prefetched last.
#[derive(Debug, Default)]
pub(crate) struct Paths {
    paths: [Path; PREFETCH_KEYS_MAX],
    /// The [`mark`] of each key.
    marks: [u64; PREFETCH_KEYS_MAX],
    /// Those that were neither taken nor passed over.
    left: Range<usize>,
}

impl Paths {
    /// The path that was probably found for this key. Keys are asked for in their order, but not all.
    #[inline]
    pub(crate) fn take(&mut self, key: &[u8]) -> Option<Path> {
        let at = self.left.clone().find(|at| self.marks[*at] == mark(key))?;
        self.left.start = at + 1;
        Some(self.paths[at])
    }
}

/// A number that differs for most keys.
#[inline]
fn mark(key: &[u8]) -> u64 {
    let end = key.len().saturating_sub(HEAD_BYTES);
    head(&key[end..]) ^ head(&key[end / 2..]).rotate_left(29) ^ key.len() as u64
}

impl Tree {
    /// Prefetches the paths to the heads of keys, the first [`PREFETCH_KEYS_MAX`] of them. Takes none
    /// from the iterator if the index is small.
    pub(crate) fn prefetch<'a>(&self, next: impl Iterator<Item = &'a [u8]>) -> Paths {
        let mut found = Paths::default();
        if self.entries() < ENTRIES_MIN {
            return found;
        }
        let mut keys = [&[][..]; PREFETCH_KEYS_MAX];
        let places = keys.iter_mut().zip(next);
        let count = places.map(|(place, key)| *place = key).count();
        if count > 1 {
            self.load_paths(&keys[..count], &mut found.paths);
            (found.marks, found.left) = (keys.map(mark), 0..count);
        }
        found
    }

    fn load_paths(&self, keys: &[&[u8]], paths: &mut [Path]) {
        let children = &mut [&self.root; PREFETCH_KEYS_MAX][..keys.len()];
        let mut shift = 0;
        // All leaves have the same depth.
        while let Node::Inner(_) = &*children[0].node {
            for ((child, key), path) in children.iter_mut().zip(keys).zip(&mut *paths) {
                if let Node::Inner(inner) = &*child.node {
                    let turn = inner.seps.guess_rank(key);
                    path.turns |= (turn as u64).unbounded_shl(shift);
                    *child = &inner.children[turn];
                }
            }
            shift += TURN_BITS;
            load_nodes(children);
        }
        load_heads(children, keys, paths);
    }
}

/// Loads what a search of each child reads, one pointer further with each pass.
fn load_nodes(children: &[&Child]) {
    load(children, |child| {
        usize::from(child.overwritten.is_set()) ^ std::ptr::from_ref(&*child.node).addr()
    });
    load(children, |child| match &*child.node {
        Node::Inner(inner) => inner.children.len() ^ inner.seps.load_heads(),
        Node::Leaf(leaf) => leaf.keys.len() ^ leaf.entries.len() ^ leaf.recent.load(),
    });
}

/// Loads the entries that are the heads of the keys, or are where these will be.
fn load_heads(children: &[&Child], keys: &[&[u8]], paths: &mut [Path]) {
    let leaves = children.iter().map_while(|child| match &*child.node {
        Node::Inner(_) => None,
        Node::Leaf(leaf) => Some(leaf),
    });
    // The first load from a page is the slow one, and that of a whole block is too long a loop.
    load_edges(leaves.clone().map(|leaf| leaf.keys.edges()));
    black_box(leaves.clone().fold(0, |sum, leaf| sum ^ leaf.keys.load()));
    load_edges(leaves.zip(keys).zip(paths).map(|((leaf, key), path)| {
        path.set_place(leaf.keys.find(key));
        leaf.entries.edges(leaf.start_of(path.number.into()))
    }));
}

/// Loads two bytes for each key, once all their addresses are known.
#[inline]
fn load_edges<'a>(edges: impl Iterator<Item = [&'a u8; 2]>) {
    let mut all = [[&0; 2]; PREFETCH_KEYS_MAX];
    all.iter_mut()
        .zip(edges)
        .for_each(|(to, edges)| *to = edges);
    load(black_box(&all), |[first, last]| usize::from(first ^ last));
}

/// Reads from all places in a loop that is so short that the processor has many reads under way.
#[inline]
fn load<T: Copy>(places: &[T], read: impl Fn(T) -> usize) {
    black_box(places.iter().fold(0, |sum, place| sum ^ read(*place)));
}
