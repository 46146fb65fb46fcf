//! Loads the nodes that a group of writes will touch into the processor's cache.
//!
//! A write in a large index misses the cache several times on each level, one miss after the other,
//! since each load gives the address of the next. The paths of different keys do not depend on each
//! other. So they are walked together, one load of each at a time, and the processor overlaps the
//! misses. Nothing is changed, and nothing depends on what is read here.

use super::{Child, Node, Tree};
use std::hint::black_box;

/// The most keys that are prefetched together. Their nodes must still be cached when they are written.
pub const PREFETCH_KEYS_MAX: usize = 16;
/// With fewer entries the index stays in the cache anyway.
const ENTRIES_MIN: u64 = if cfg!(test) { 1 } else { 20_000 };

impl Tree {
    /// Prefetches the paths to the heads of keys, the first [`PREFETCH_KEYS_MAX`] of them. Takes none
    /// from the iterator if the index is small.
    pub(crate) fn prefetch<'a>(&self, next: impl Iterator<Item = &'a [u8]>) {
        if self.entries() < ENTRIES_MIN {
            return;
        }
        let mut keys = [&[][..]; PREFETCH_KEYS_MAX];
        let places = keys.iter_mut().zip(next);
        let count = places.map(|(place, key)| *place = key).count();
        if count > 1 {
            self.load_paths(&keys[..count]);
        }
    }

    fn load_paths(&self, keys: &[&[u8]]) {
        let path = &mut [&self.root; PREFETCH_KEYS_MAX][..keys.len()];
        // All leaves have the same depth.
        while let Node::Inner(_) = &*path[0].node {
            for (child, key) in path.iter_mut().zip(keys) {
                if let Node::Inner(inner) = &*child.node {
                    *child = &inner.children[inner.child_of_head(key)];
                }
            }
            load_nodes(path);
        }
        load_heads(path, keys);
    }
}

/// Loads what a search of each child reads, one pointer further with each pass.
fn load_nodes(children: &[&Child]) {
    load(children, |child| {
        child.sum.entries as usize ^ std::ptr::from_ref(&*child.node).addr()
    });
    load(children, |child| match &*child.node {
        Node::Inner(inner) => inner.children.len() ^ inner.seps.load_heads(),
        Node::Leaf(leaf) => leaf.keys.len() ^ leaf.entries.len() ^ leaf.overwrites.load(),
    });
    load(children, |child| match &*child.node {
        Node::Inner(inner) => inner.seps.load_prefix(),
        Node::Leaf(leaf) => leaf.keys.load(),
    });
}

/// Loads the entries that are the heads of the keys, or are where these will be.
fn load_heads(leaves: &[&Child], keys: &[&[u8]]) {
    let mut heads = [None; PREFETCH_KEYS_MAX];
    for ((head, child), key) in heads.iter_mut().zip(leaves).zip(keys) {
        if let Node::Leaf(leaf) = &*child.node {
            let number = leaf.keys.find(key).unwrap_or_else(|above| above);
            *head = leaf.entries.get(leaf.start_of(number));
        }
    }
    load(&heads, |head| head.map_or(0, |entry| entry.key.into()));
}

/// Reads from all places in a loop that is so short that the processor has many reads under way.
#[inline]
fn load<T: Copy>(places: &[T], read: impl Fn(T) -> usize) {
    black_box(places.iter().fold(0, |sum, place| sum ^ read(*place)));
}
