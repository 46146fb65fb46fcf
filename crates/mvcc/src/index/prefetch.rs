//! Loads the nodes that a group of writes will touch into the processor's cache.
//!
//! A write in a large index misses the cache several times on each level, one miss after the other,
//! since each load gives the address of the next. The paths of different keys do not depend on each
//! other. So they are walked together, one load of each at a time, and the processor overlaps the
//! misses. Nothing is changed, and nothing depends on what is read here.

use super::{Child, Entry, Node, Tree};
use std::hint::black_box;

/// The most keys that are prefetched together. Their nodes must still be cached when they are written.
pub const PREFETCH_KEYS_MAX: usize = 16;
/// With fewer entries the index stays in the cache anyway.
const ENTRIES_MIN: u64 = if cfg!(test) { 1 } else { 20_000 };
const CACHE_LINE_BYTES: usize = 64;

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
        let nodes = &mut [&*self.root.node; PREFETCH_KEYS_MAX][..keys.len()];
        // All leaves have the same depth.
        while let Node::Inner(_) = nodes[0] {
            // The upper levels are cached, and their paths are mostly the same.
            if !std::ptr::eq(nodes[0], nodes[nodes.len() - 1]) {
                load(nodes);
            }
            for (node, key) in nodes.iter_mut().zip(keys) {
                if let Node::Inner(inner) = node {
                    *node = &inner.children[inner.child_of_head(key)].node;
                }
            }
        }
        load(nodes);
        load_heads(nodes, keys);
    }
}

/// Loads the entries of leaves among which the heads of the keys are.
fn load_heads(leaves: &[&Node], keys: &[&[u8]]) {
    let mut around: [&[Entry]; PREFETCH_KEYS_MAX] = Default::default();
    for ((around, node), key) in around.iter_mut().zip(leaves).zip(keys) {
        if let Node::Leaf(leaf) = node {
            *around = leaf.around(leaf.keys.find(key).unwrap_or_else(|above| above));
        }
    }
    let entries = around.into_iter().flat_map(lines);
    black_box(entries.fold(0, |sum, entry| sum ^ entry.key));
}

/// Loads nodes: first what each points to, then what that points to.
fn load(nodes: &[&Node]) {
    let mut sum = 0;
    for node in nodes {
        sum += match node {
            Node::Inner(inner) => {
                let children = lines::<Child>(&inner.children);
                inner.seps.len() + children.fold(0, |sum, child| sum ^ child.sum.entries as usize)
            }
            Node::Leaf(leaf) => leaf.keys.len() + leaf.overwrites.load(),
        };
    }
    for node in nodes {
        sum ^= match node {
            Node::Inner(inner) => inner.seps.load(),
            Node::Leaf(leaf) => leaf.keys.load(),
        };
    }
    black_box(sum);
}

/// One element of each cache line.
#[inline]
pub(super) fn lines<T>(elements: &[T]) -> impl Iterator<Item = &T> {
    elements.iter().step_by(CACHE_LINE_BYTES / size_of::<T>())
}
