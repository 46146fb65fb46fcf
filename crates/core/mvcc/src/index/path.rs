//! The place of a key in the index, as the child that is taken on each level.
//!
//! A write follows it to its leaf, and again to update or copy the subtrees above. A path from before a
//! write is only a guess, and is confirmed before it is used. So is the one that a read guesses.

use super::{Child, INNER_CHILDREN_MAX, KeyPlace, Leaf, Node};
use tenet_base::cache_lines::prefetch;

/// Bits of a path for each inner node.
const TURN_BITS: u32 = INNER_CHILDREN_MAX.next_power_of_two().ilog2();
const TURNS_MAX: u8 = (u64::BITS / TURN_BITS) as u8;

/// The way to the leaf where the head of a key was, or would have been.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Path {
    /// The child that is taken on each level, that of the root in the lowest bits.
    turns: u64,
    /// The number of turns.
    len: u8,
}

/// A path that leads to its key, and where it ends.
#[derive(Clone, Copy)]
pub(super) struct Located<'a, 'k> {
    pub(super) path: Path,
    pub(super) end: &'a Child,
    pub(super) leaf: &'a Leaf,
    pub(super) place: KeyPlace<'k>,
}

impl<'k> Located<'_, 'k> {
    /// What does not borrow the tree. It is right until the next write.
    #[inline(always)]
    pub(super) fn target(self) -> (Path, KeyPlace<'k>) {
        (self.path, self.place)
    }
}

impl Path {
    /// Searches the path to `key`. `None` if a path cannot be that long.
    #[inline]
    pub(super) fn to<'a, 'k>(root: &'a Child, key: &'k [u8]) -> Option<Located<'a, 'k>> {
        let (mut path, mut end) = (Path::default(), root);
        for _ in 0..TURNS_MAX {
            match &end.node {
                Node::Inner(inner) => {
                    let turn = inner.child_of_head(key);
                    path.push(turn);
                    end = &inner.children[turn];
                    end.node.prefetch();
                }
                Node::Leaf(leaf) => {
                    let place = leaf.keys().find(key);
                    return Some(Located {
                        path,
                        end,
                        leaf,
                        place,
                    });
                }
            }
        }
        None
    }

    /// Nearly always the path to `key`, with one wait for memory on each level instead of three: the
    /// common prefix of a node is not read, and all of its children are loaded with its separators.
    #[inline]
    pub(super) fn guess(root: &Child, key: &[u8]) -> Path {
        let (mut path, mut node) = (Path::default(), &root.node);
        while let Node::Inner(inner) = node {
            prefetch(&inner.children);
            let turn = inner.seps.guess_rank(key);
            path.push(turn);
            node = &inner.children[turn].node;
            node.prefetch();
        }
        path
    }

    /// This path, if it certainly leads to `key`.
    #[inline(always)]
    pub(super) fn confirmed<'a, 'k>(
        self,
        root: &'a Child,
        key: &'k [u8],
    ) -> Option<Located<'a, 'k>> {
        let end = self.end(root)?;
        let Node::Leaf(leaf) = &end.node else {
            return None;
        };
        let (path, place) = (self, leaf.keys().find(key));
        let is_right = match place.number {
            0 => place.new.is_none() && !leaf.continues(),
            number => number < leaf.key_count() || self.is_below_next_leaf(root, key),
        };
        is_right.then_some(Located {
            path,
            end,
            leaf,
            place,
        })
    }

    /// Whether `key` is below the separator behind its leaf, as keys in ascending order are.
    fn is_below_next_leaf(self, root: &Child, key: &[u8]) -> bool {
        let mut turns = self;
        let right_seps = self.follow(root).filter_map(|child| match &child.node {
            Node::Inner(inner) => inner.seps.get(turns.pop_front()?),
            Node::Leaf(_) => None,
        });
        right_seps.last().is_none_or(|sep| key < sep.key)
    }

    /// Its last subtree, if the tree has that.
    #[inline(always)]
    pub(super) fn end(mut self, mut child: &Child) -> Option<&Child> {
        while let Some(turn) = self.pop_front() {
            child = child.node.child(turn)?;
        }
        Some(child)
    }

    /// The subtrees on it, from the root on, as far as the tree has them.
    #[inline]
    pub(super) fn follow(mut self, root: &Child) -> impl Iterator<Item = &Child> {
        std::iter::successors(Some(root), move |child| child.node.child(self.pop_front()?))
    }

    /// Adds the child that is taken on the next level, unless a path cannot be that long.
    #[inline]
    pub(super) fn push(&mut self, turn: usize) {
        if self.len < TURNS_MAX {
            self.turns |= (turn as u64) << (u32::from(self.len) * TURN_BITS);
            self.len += 1;
        }
    }

    /// Removes the first turn, which leaves the path from that child on.
    #[inline(always)]
    pub(super) fn pop_front(&mut self) -> Option<usize> {
        self.len = self.len.checked_sub(1)?;
        let turn = self.turns as usize % (1 << TURN_BITS);
        self.turns >>= TURN_BITS;
        Some(turn)
    }
}
