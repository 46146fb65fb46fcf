//! Loads the nodes that a group of writes or reads will touch into the processor's cache.
//!
//! A search in a large index misses the cache several times on each level, one miss after the other,
//! since each load gives the address of the next. The paths of different keys do not depend on each
//! other. So they are walked together, level by level, and the processor overlaps the misses.
//! The writes then follow these paths instead of searching again.

use super::{Child, Inner, Node, Path, Tree};
use arrayvec::ArrayVec;
use std::ops::Range;
use tenet_base::cache_lines::prefetch;
use tenet_base::key_head::{HEAD_BYTES, head};
use tenet_store::Rev;

/// The most keys that are prefetched together. Their nodes must still be cached when they are written.
pub const PREFETCH_KEYS_MAX: usize = 16;
/// With fewer entries the index stays in the cache anyway.
const ENTRIES_MIN: u64 = if cfg!(test) { 1 } else { 20_000 };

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
    /// The path that was probably found for this key. Keys are written in their order, but not all.
    #[inline]
    pub(crate) fn take(&mut self, key: &[u8]) -> Option<Path> {
        let at = self.position(key)?;
        self.left.start = at + 1;
        Some(self.paths[at])
    }

    /// The same for a read, which leaves it for the write.
    #[inline]
    pub(crate) fn peek(&self, key: &[u8]) -> Option<Path> {
        Some(self.paths[self.position(key)?])
    }

    #[inline]
    fn position(&self, key: &[u8]) -> Option<usize> {
        self.left.clone().find(|at| self.marks[*at] == mark(key))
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
        // All leaves have the same depth.
        while let Node::Inner(_) = &children[0].node {
            descend_level(children, keys, paths);
            children.iter().for_each(|child| child.node.prefetch());
        }
    }
}

/// Replaces each subtree by its child for the key. Keys that need whole separators come last, so that these
/// are loaded together too.
#[inline(always)]
fn descend_level(subtrees: &mut [&Child], keys: &[&[u8]], paths: &mut [Path]) {
    let mut later = ArrayVec::<_, PREFETCH_KEYS_MAX>::new();
    for ((subtree, key), path) in subtrees.iter_mut().zip(keys).zip(paths) {
        let Node::Inner(inner) = &subtree.node else {
            continue;
        };
        match inner.seps.guess_by_heads(key) {
            Ok(turn) => *subtree = take_child(inner, turn, path),
            Err(undecided) => {
                inner.seps.prefetch_undecided(&undecided);
                later.push((&**inner, undecided, key, subtree, path));
            }
        }
    }
    for (inner, undecided, key, subtree, path) in later.drain(..) {
        *subtree = take_child(inner, inner.seps.decide(undecided, key, Rev::MAX), path);
    }
}

/// Adds a turn to the path, and prefetches that child's pointer to its node.
#[inline(always)]
fn take_child<'a>(inner: &'a Inner, turn: usize, path: &mut Path) -> &'a Child {
    path.push(turn);
    let child = &inner.children[turn];
    prefetch(child);
    child
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A wrong path would change no result. The heads of a node do not decide within a group of these keys.
    #[test]
    fn a_prefetched_path_is_the_one_that_a_search_finds() {
        let key = |number: u32| {
            let group = char::from(b'a' + (number / 100) as u8).to_string();
            format!("{}{:02}", group.repeat(24), number % 100).into_bytes()
        };
        let scrambled = Vec::from_iter((0..2_000).map(|number| key(number * 377 % 2_000)));
        let mut tree = crate::index::TreeWriter::default();
        for (key, main) in scrambled.iter().step_by(2).zip(2..) {
            tree.put(key, Rev::new(main, 0), None);
        }
        for group in scrambled.chunks(PREFETCH_KEYS_MAX) {
            let mut paths = tree.prefetch(group.iter().map(Vec::as_slice));
            for key in group {
                let searched = Path::to(&tree.root, key).map(|found| found.path);
                assert_eq!(paths.take(key), searched, "{}", key.escape_ascii());
            }
        }
    }
}
