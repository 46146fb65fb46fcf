//! A radix tree: a map that finds the values of all prefixes of a key in one pass over it.
//!
//! Invariant: each node but the root has a value or several children. Clients decide the depth, so nothing here
//! recurses.

use std::mem::take;
use tenet_base::key_head::common_len;

/// A value, of which the default stands for none.
pub(super) trait Value: Default {
    fn is_empty(&self) -> bool;
}

#[derive(Debug, Default)]
pub(super) struct Trie<V>(Node<V>);

#[derive(Debug, Default)]
struct Node<V> {
    /// What its key has behind that of the parent and the byte that leads here.
    label: Box<[u8]>,
    /// The bytes that lead to a child.
    branches: ByteSet,
    /// In the order of these. They lie together, so that each level costs one cache miss.
    children: Vec<Node<V>>,
    value: V,
}

impl<V: Value> Trie<V> {
    /// Calls `see` with the values of the prefixes of `key`, the shortest first, and whether that is all of
    /// `key`. Some are empty.
    #[inline]
    pub(super) fn along<'a>(&'a self, mut key: &[u8], mut see: impl FnMut(&'a V, bool)) {
        let mut node = &self.0;
        loop {
            see(&node.value, key.is_empty());
            let Some(byte) = key.split_off_first() else {
                return;
            };
            let Ok(at) = node.branches.rank(*byte) else {
                return;
            };
            node = &node.children[at];
            if !node.label.is_empty() && key.split_off(..node.label.len()) != Some(&node.label) {
                return;
            }
        }
    }

    /// Lets `edit` change the value of `key`, which may be empty before or after.
    pub(super) fn change<R>(&mut self, mut key: &[u8], edit: impl FnOnce(&mut V) -> R) -> R {
        let (mut parent, mut is_root) = (&mut self.0, true);
        while let Some((&byte, rest)) = key.split_first() {
            let at = parent.make_child(byte, rest);
            key = &rest[parent.children[at].label.len()..];
            if key.is_empty() {
                let result = edit(&mut parent.children[at].value);
                parent.tidy_child(byte, at);
                if !is_root {
                    parent.absorb_only_child();
                }
                return result;
            }
            (parent, is_root) = (&mut parent.children[at], false);
        }
        edit(&mut parent.value)
    }
}

impl<V> Drop for Trie<V> {
    fn drop(&mut self) {
        let mut nodes = take(&mut self.0.children);
        while let Some(node) = nodes.pop() {
            nodes.extend(node.children);
        }
    }
}

impl<V: Value> Node<V> {
    /// The position of the child for `byte`. It is created or split, so that `rest` begins with its label.
    fn make_child(&mut self, byte: u8, rest: &[u8]) -> usize {
        let at = self.branches.rank(byte).unwrap_or_else(|at| {
            self.insert(byte, at, Node::default()).label = rest.into();
            at
        });
        let child = &mut self.children[at];
        let common = common_len(&child.label, rest);
        if let Some(&next) = child.label.get(common) {
            let mut lower = take(child);
            lower.label = lower.label[common + 1..].into();
            child.label = rest[..common].into();
            child.insert(next, 0, lower);
        }
        at
    }

    fn insert(&mut self, byte: u8, at: usize, child: Node<V>) -> &mut Node<V> {
        self.branches.toggle(byte);
        self.children.reserve_exact(1);
        self.children.insert(at, child);
        &mut self.children[at]
    }

    /// Removes a child that is no longer needed, and keeps what is below it.
    fn tidy_child(&mut self, byte: u8, at: usize) {
        let child = &mut self.children[at];
        child.absorb_only_child();
        if child.value.is_empty() && child.children.is_empty() {
            self.branches.toggle(byte);
            self.children.remove(at);
            self.children.shrink_to_fit();
        }
    }

    fn absorb_only_child(&mut self) {
        if self.value.is_empty() && self.children.len() == 1 {
            let child = self.children.remove(0);
            let label = [&self.label[..], &[self.branches.first()], &child.label];
            let label = label.concat().into();
            *self = Node { label, ..child };
        }
    }
}

/// A bit for each byte.
#[derive(Debug, Default)]
struct ByteSet([u128; 2]);

impl ByteSet {
    /// The number of lower bytes in the set; as an error if `byte` is not.
    #[inline]
    fn rank(&self, byte: u8) -> Result<usize, usize> {
        let ([low, high], bit) = (self.0, 1 << (byte % 128));
        let (half, before) = if byte < 128 {
            (low, 0)
        } else {
            (high, low.count_ones())
        };
        let rank = (before + (half & (bit - 1)).count_ones()) as usize;
        if half & bit != 0 { Ok(rank) } else { Err(rank) }
    }

    fn toggle(&mut self, byte: u8) {
        self.0[usize::from(byte / 128)] ^= 1 << (byte % 128);
    }

    /// The lowest byte, which there must be.
    fn first(&self) -> u8 {
        match self.0 {
            [0, high] => 128 + high.trailing_zeros() as u8,
            [low, _] => low.trailing_zeros() as u8,
        }
    }
}

#[cfg(test)]
impl<V: Value> Trie<V> {
    /// Checks the invariant, and returns the values that are not empty.
    pub(super) fn check(&self) -> Vec<&V> {
        let (mut nodes, mut values) = (vec![&self.0], Vec::new());
        while let Some(node) = nodes.pop() {
            let branches = (0..=u8::MAX).filter_map(|byte| node.branches.rank(byte).ok());
            assert!(branches.eq(0..node.children.len()));
            let is_needed = |child: &Node<V>| !child.value.is_empty() || child.children.len() > 1;
            assert!(node.children.iter().all(is_needed));
            values.extend(Some(&node.value).filter(|value| !value.is_empty()));
            nodes.extend(&node.children);
        }
        values
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Value for bool {
        fn is_empty(&self) -> bool {
            !self
        }
    }

    #[test]
    fn keys_that_are_prefixes_of_each_other_do_not_use_up_the_stack() {
        let (mut trie, key) = (Trie::default(), vec![7; 60_000]);
        for len in (1..=key.len()).rev() {
            trie.change(&key[..len], |value| *value = true);
        }
        assert!(trie.change(&key, take));
        let mut found = 0;
        trie.along(&key, |value, _| found += usize::from(*value));
        assert_eq!(found, key.len() - 1);
    }
}
