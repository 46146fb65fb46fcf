//! An ordered map of which a copy costs nothing, so that another thread can read it as it was.
//!
//! A B+tree whose nodes the copies share. A change copies the nodes on its path that are shared.
//!
//! Invariants: all leaves have the same depth; only the root may be empty; key `n` of an inner node is
//! above all keys of child `n`, and not above any of the next child.

mod keys;
#[cfg(test)]
mod tests;

use keys::Keys;
use std::hint::black_box;
use std::sync::Arc;
use tenet_base::cache_lines::{lines, load};
use tenet_mvcc::PREFETCH_KEYS_MAX;

/// Values or children at which a node is split. Larger nodes cost more to change, smaller ones more to
/// find.
const SPLIT_LEN: usize = if cfg!(test) { 12 } else { 64 };
/// Bytes of keys at which it is split earlier, if both parts get two.
const SPLIT_BYTES: usize = if cfg!(test) { 400 } else { 16 * 1024 };
/// A tree with so many levels has a few thousand keys at most.
const CACHED_LEVELS: usize = 2;

#[derive(Clone, Debug)]
pub(crate) struct SharedMap<V> {
    root: Arc<Node<V>>,
}

#[derive(Clone, Debug)]
struct Node<V> {
    keys: Keys,
    below: Below<V>,
}

#[derive(Clone, Debug)]
enum Below<V> {
    /// One for each key.
    Values(Vec<V>),
    /// One more than there are keys.
    Children(Vec<Arc<Node<V>>>),
}

/// The right part of a node that was split, and the key between the parts.
type Split<V> = (Vec<u8>, Arc<Node<V>>);

impl<V: Copy> SharedMap<V> {
    pub(crate) fn new() -> Self {
        let (keys, below) = (Keys::default(), Below::Values(Vec::new()));
        SharedMap {
            root: Arc::new(Node { keys, below }),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.root.len() == 0
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        let mut node = &self.root;
        while let Below::Children(children) = &node.below {
            node = &children[node.keys.rank(key)];
        }
        node.keys.find(key).is_ok()
    }

    /// Returns the value that the key had.
    pub(crate) fn insert(&mut self, key: &[u8], value: V) -> Option<V> {
        let (old, split) = Arc::make_mut(&mut self.root).insert(key, value);
        if let Some((between, right)) = split {
            let mut keys = Keys::default();
            keys.push(&between);
            let below = Below::Children(vec![Arc::clone(&self.root), right]);
            self.root = Arc::new(Node { keys, below });
        }
        old
    }

    /// Returns the value that the key had.
    pub(crate) fn remove(&mut self, key: &[u8]) -> Option<V> {
        self.shrink_leaf(key, |leaf| leaf.take(key))
    }

    /// Removes keys. If they ascend, it searches only once for those in one leaf.
    pub(crate) fn remove_all(&mut self, mut keys: &[impl AsRef<[u8]>]) {
        let mut prefetched_from = keys.len();
        // From the last on, which moves the fewest others.
        while let Some(last) = keys.split_off_last().map(AsRef::as_ref) {
            let before = keys.len();
            self.shrink_leaf(last, |leaf| {
                leaf.take(last);
                while let [rest @ .., next] = keys
                    && leaf.take(next.as_ref()).is_some()
                {
                    keys = rest;
                }
            });
            let was_alone = keys.len() == before;
            if was_alone && keys.len() <= prefetched_from {
                prefetched_from = keys.len().saturating_sub(PREFETCH_KEYS_MAX);
                self.prefetch(&keys[prefetched_from..]);
            }
        }
    }

    /// Removes the keys from `first` up to and including `last`, which must not be below it. Returns their
    /// values in any order.
    pub(crate) fn remove_range(&mut self, first: &[u8], last: &[u8]) -> Vec<V> {
        let mut removed = Vec::new();
        Arc::make_mut(&mut self.root).remove_range(first, last, &mut removed);
        self.lower_root();
        removed
    }

    /// Lets `shrink` take entries from the leaf for `key`.
    fn shrink_leaf<T>(&mut self, key: &[u8], shrink: impl FnOnce(&mut Node<V>) -> T) -> T {
        let result = Arc::make_mut(&mut self.root).shrink_leaf(key, shrink);
        self.lower_root();
        result
    }

    /// Replaces an inner root that has fewer than two children.
    fn lower_root(&mut self) {
        while let Below::Children(children) = &self.root.below {
            match &children[..] {
                [] => *self = SharedMap::new(),
                [only] => self.root = Arc::clone(only),
                _ => break,
            }
        }
    }

    /// Whether it is too large to stay in the processor's cache.
    pub(crate) fn is_large(&self) -> bool {
        let mut levels = std::iter::successors(Some(&self.root), |node| node.children().first());
        levels.nth(CACHED_LEVELS).is_some()
    }

    /// Loads the paths to at most [`PREFETCH_KEYS_MAX`] keys into that cache. They are walked together,
    /// one pointer further with each pass, so that their misses overlap.
    pub(crate) fn prefetch(&self, keys: &[impl AsRef<[u8]>]) {
        let nodes = &mut [&self.root; PREFETCH_KEYS_MAX][..keys.len()];
        while nodes
            .first()
            .is_some_and(|node| !node.children().is_empty())
        {
            for (node, key) in nodes.iter_mut().zip(keys) {
                *node = &node.children()[node.keys.rank(key.as_ref())];
            }
            load(&*nodes, |node| Arc::as_ptr(node).addr());
            load(&*nodes, |node| {
                Arc::strong_count(node) ^ node.keys.len() ^ node.len()
            });
            load(&*nodes, |node| {
                black_box(node.values().first().copied());
                node.keys.load_starts()
            });
            nodes.iter().for_each(|node| node.keys.load_heads());
        }
        for leaf in nodes {
            leaf.keys.load_bytes();
            for value in lines(leaf.values()) {
                black_box(*value);
            }
        }
    }

    /// All entries in order. The nodes that it has passed are shared no longer.
    pub(crate) fn into_entries(self) -> impl Iterator<Item = (Vec<u8>, V)> {
        let (mut next, mut at) = (vec![self.root], 0);
        std::iter::from_fn(move || {
            loop {
                let node = next.last()?;
                if let Some(value) = node.values().get(at) {
                    at += 1;
                    return Some((node.keys.get(at - 1), *value));
                }
                at = 0;
                let passed = next.pop()?;
                next.extend(passed.children().iter().rev().cloned());
            }
        })
    }
}

impl<V: Copy> Node<V> {
    fn len(&self) -> usize {
        self.values().len() + self.children().len()
    }

    fn values(&self) -> &[V] {
        match &self.below {
            Below::Values(values) => values,
            Below::Children(_) => &[],
        }
    }

    fn children(&self) -> &[Arc<Self>] {
        match &self.below {
            Below::Values(_) => &[],
            Below::Children(children) => children,
        }
    }

    fn insert(&mut self, key: &[u8], value: V) -> (Option<V>, Option<Split<V>>) {
        let at = match &mut self.below {
            Below::Values(values) => match self.keys.find(key) {
                Ok(at) => return (Some(std::mem::replace(&mut values[at], value)), None),
                Err(at) => {
                    self.keys.insert(at, key);
                    values.insert(at, value);
                    at
                }
            },
            Below::Children(children) => {
                let at = self.keys.rank(key);
                let (old, split) = Arc::make_mut(&mut children[at]).insert(key, value);
                let Some((between, right)) = split else {
                    return (old, None);
                };
                self.keys.insert(at, &between);
                children.insert(at + 1, right);
                at + 1
            }
        };
        (None, self.split_if_full(at))
    }

    /// `new` is the number of the value or child that was just added.
    fn split_if_full(&mut self, new: usize) -> Option<Split<V>> {
        let len = self.len();
        if len < SPLIT_LEN && (len < 4 || self.keys.whole_bytes() < SPLIT_BYTES) {
            return None;
        }
        // Keys in ascending order fill the nodes instead of halving them.
        let at = match new + 1 == len {
            true => len - (len / 8).max(2),
            false => len / 2,
        };
        let (left_keys, below) = match &mut self.below {
            Below::Values(values) => (at, Below::Values(values.split_off(at))),
            Below::Children(children) => (at - 1, Below::Children(children.split_off(at))),
        };
        let between = self.keys.get(left_keys);
        let keys = self.keys.slice(at..self.keys.len());
        self.keys = self.keys.slice(0..left_keys);
        Some((between, Arc::new(Node { keys, below })))
    }

    /// Removes a key, if this is a leaf that has it.
    fn take(&mut self, key: &[u8]) -> Option<V> {
        let Below::Values(values) = &mut self.below else {
            return None;
        };
        let at = self.keys.find(key).ok()?;
        self.keys.remove(at);
        Some(values.remove(at))
    }

    fn shrink_leaf<T>(&mut self, key: &[u8], shrink: impl FnOnce(&mut Self) -> T) -> T {
        let Below::Children(children) = &mut self.below else {
            return shrink(self);
        };
        let at = self.keys.rank(key);
        let result = Arc::make_mut(&mut children[at]).shrink_leaf(key, shrink);
        Node::dissolve(&mut self.keys, children, at);
        result
    }

    fn remove_range(&mut self, first: &[u8], last: &[u8], removed: &mut Vec<V>) {
        let end = self.keys.rank(last);
        match &mut self.below {
            Below::Values(values) => {
                let start = self.keys.find(first).unwrap_or_else(|above| above);
                self.keys.remove_many(start..end);
                removed.extend(values.drain(start..end));
            }
            // From the last on, so that the others keep their numbers.
            Below::Children(children) => {
                for at in (self.keys.rank(first)..=end).rev() {
                    Arc::make_mut(&mut children[at]).remove_range(first, last, removed);
                    Node::dissolve(&mut self.keys, children, at);
                }
            }
        }
    }

    /// Removes a child that is empty, or joins a small one with a neighbour if they fill at most half of a node.
    fn dissolve(keys: &mut Keys, children: &mut Vec<Arc<Self>>, at: usize) {
        if children[at].len() > SPLIT_LEN / 4 {
            return;
        }
        if children[at].len() == 0 {
            children.remove(at);
            if !children.is_empty() {
                keys.remove(at.saturating_sub(1));
            }
            return;
        }
        let mut lefts = at.saturating_sub(1)..keys.len().min(at + 1);
        if let Some(left) = lefts.find(|left| children[*left].can_join(&children[left + 1])) {
            let right = children.remove(left + 1);
            Arc::make_mut(&mut children[left]).join(&keys.get(left), &right);
            keys.remove(left);
        }
    }

    fn can_join(&self, right: &Self) -> bool {
        self.len() + right.len() <= SPLIT_LEN / 2
            && self.keys.whole_bytes() + right.keys.whole_bytes() <= SPLIT_BYTES / 2
    }

    fn join(&mut self, between: &[u8], right: &Self) {
        match (&mut self.below, &right.below) {
            (Below::Values(values), Below::Values(more)) => values.extend_from_slice(more),
            (Below::Children(children), Below::Children(more)) => {
                self.keys.push(between);
                children.extend_from_slice(more);
            }
            _ => unreachable!("all leaves have the same depth"),
        }
        (0..right.keys.len()).for_each(|at| self.keys.push(&right.keys.get(at)));
    }
}
