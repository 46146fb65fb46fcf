//! The place of a key in the index, as the child that is taken on each level.
//!
//! A write follows it to its leaf, and again to update or copy the subtrees above. A path from before a
//! write is only a guess, and is confirmed before it is used.

use super::{Child, INNER_CHILDREN_MAX, Leaf, Node};

/// Bits of a path for each inner node.
const TURN_BITS: u32 = INNER_CHILDREN_MAX.next_power_of_two().ilog2();
const TURNS_MAX: u8 = (u64::BITS / TURN_BITS) as u8;

/// Where the head of a key was, or would have been.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Path {
    /// The child that is taken on each level, that of the root in the lowest bits.
    turns: u64,
    /// The number of turns.
    len: u8,
    /// The number of the first key of the leaf that is not below the key.
    number: u16,
    is_found: bool,
}

/// A path that leads to its key, and where it ends.
#[derive(Clone, Copy)]
pub(super) struct Located<'a> {
    pub(super) path: Path,
    pub(super) end: &'a Child,
    pub(super) leaf: &'a Leaf,
}

impl Path {
    /// Searches the path to `key`. `None` if a path cannot be that long.
    #[inline]
    pub(super) fn to<'a>(root: &'a Child, key: &[u8]) -> Option<Located<'a>> {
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
                    path.set_place(leaf.keys().find(key));
                    return Some(Located { path, end, leaf });
                }
            }
        }
        None
    }

    /// This path or the one to the end of its leaf, if that certainly leads to `key`.
    #[inline(always)]
    pub(super) fn confirmed<'a>(self, root: &'a Child, key: &[u8]) -> Option<Located<'a>> {
        let end = self.end(root)?;
        let Node::Leaf(leaf) = &end.node else {
            return None;
        };
        let is_right = match self.place() {
            Ok(number) => leaf.has_head(number, key),
            Err(above) => leaf.keys().has_gap_at(above, key),
        };
        let path = match is_right {
            true => self,
            false => self.behind_last_key(root, leaf, key)?,
        };
        Some(Located { path, end, leaf })
    }

    /// The path to the end of its `leaf`, if `key` belongs there, as keys in ascending order do.
    fn behind_last_key(mut self, root: &Child, leaf: &Leaf, key: &[u8]) -> Option<Path> {
        let count = leaf.keys().len();
        if leaf
            .keys()
            .get(count.checked_sub(1)?)
            .cmp_bytes(key)
            .is_ge()
        {
            return None;
        }
        let mut turns = self;
        let right_seps = self.follow(root).filter_map(|child| match &child.node {
            Node::Inner(inner) => inner.seps.get(turns.pop_front()?),
            Node::Leaf(_) => None,
        });
        let is_below = right_seps.last().is_none_or(|sep| key < sep.key);
        self.set_place(Err(count));
        is_below.then_some(self)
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

    /// A guess for the key that follows in its leaf.
    pub(crate) fn next_key(self) -> Path {
        Path {
            number: self.number + u16::from(self.is_found),
            is_found: true,
            ..self
        }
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

    #[inline]
    pub(super) fn set_place(&mut self, place: Result<usize, usize>) {
        self.number = place.unwrap_or_else(|above| above) as u16;
        self.is_found = place.is_ok();
    }
}
