//! The place of a key in the index, as the child that is taken on each level.
//!
//! A put follows it to its leaf, and again to update the subtrees above. A path from before a write is
//! only a guess, and is confirmed before it is used.

use super::{Child, INNER_CHILDREN_MAX, Node};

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
            match &child.node {
                Node::Inner(inner) => {
                    let turn = inner.child_of_head(key);
                    path.set_turn(level, turn);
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
        let Node::Leaf(leaf) = &end.node else {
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
            let Node::Inner(inner) = &child.node else {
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

    /// Sets the child that is taken on a level, unless a path cannot be that long.
    #[inline]
    pub(super) fn set_turn(&mut self, level: u32, turn: usize) {
        self.turns |= (turn as u64).unbounded_shl(level * TURN_BITS);
    }

    #[inline]
    pub(super) fn set_place(&mut self, place: Result<usize, usize>) {
        self.number = place.unwrap_or_else(|above| above) as u16;
        self.is_found = place.is_ok();
    }
}
