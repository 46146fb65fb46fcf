//! Loads the nodes that a group of writes will touch into the processor's cache.
//!
//! A write in a large index misses the cache several times on each level, one miss after the other,
//! since each load gives the address of the next. The paths of different keys do not depend on each
//! other. So they are walked together, one load of each at a time, and the processor overlaps the
//! misses. Nothing is changed, and nothing depends on what is read here.

use super::{Child, Entry, Node, Tree};
use std::hint::black_box;
use std::sync::Arc;
use tenet_store::Rev;

/// The most keys that are prefetched together. Their nodes must still be cached when they are written.
pub const PREFETCH_KEYS_MAX: usize = 16;
/// With fewer live keys their paths stay in the cache anyway.
const KEYS_MIN: u64 = if cfg!(test) { 1 } else { 20_000 };
const CACHE_LINE_BYTES: usize = 64;

impl Tree {
    /// Prefetches the paths to the heads of keys, the first [`PREFETCH_KEYS_MAX`] of them.
    pub(crate) fn prefetch(&self, keys: &[&[u8]]) {
        let keys = &keys[..keys.len().min(PREFETCH_KEYS_MAX)];
        if keys.len() < 2 || self.live() < KEYS_MIN {
            return;
        }
        let nodes = &mut [&*self.root.node; PREFETCH_KEYS_MAX][..keys.len()];
        // All leaves have the same depth.
        while let Node::Inner(_) = nodes[0] {
            // The upper levels are cached, and their paths are mostly the same.
            if !std::ptr::eq(nodes[0], nodes[nodes.len() - 1]) {
                load(nodes);
            }
            for (node, key) in nodes.iter_mut().zip(keys) {
                if let Node::Inner(inner) = node {
                    *node = &inner.children[inner.child_at(key, Rev::MAX)].node;
                }
            }
        }
        load(nodes);
    }
}

/// Loads nodes: first what each points to, then what that points to.
fn load(nodes: &[&Node]) {
    let mut sum = 0;
    for node in nodes {
        sum += match node {
            Node::Inner(inner) => {
                let children = lines::<Child>(&inner.children);
                Arc::strong_count(&inner.seps)
                    + inner.seps.len()
                    + children.fold(0, |sum, child| sum ^ child.sum.entries as usize)
            }
            Node::Leaf(leaf) => {
                let entries = lines::<Entry>(&leaf.entries);
                Arc::strong_count(&leaf.keys)
                    + leaf.keys.len()
                    + entries.fold(0, |sum, entry| sum ^ usize::from(entry.key))
            }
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
