//! The part of a leaf that a range of keys covers.

use super::recent::NewKey;
use super::{KeyPlace, Leaf};
use tenet_store::Rev;

/// A range of keys in a leaf.
pub(super) struct Span<'a> {
    leaf: &'a Leaf,
    from: Option<KeyPlace<'a>>,
    to: Option<KeyPlace<'a>>,
    /// The number of the first key.
    pub(super) first: usize,
    /// The number of the key behind the last.
    pub(super) end: usize,
}

impl<'a> Span<'a> {
    /// The keys from `from` up to but not including `to`. `None` is an open end.
    #[inline]
    pub(super) fn new(leaf: &'a Leaf, from: Option<&'a [u8]>, to: Option<&'a [u8]>) -> Self {
        let [from, to] = [from, to].map(|edge| Some(leaf.keys().find(edge?)));
        Span {
            first: from.map_or(0, |from| from.number),
            end: to.map_or(leaf.key_count(), |to| to.number),
            leaf,
            from,
            to,
        }
    }

    /// The keys in it that were added in place up to revision `newest`, oldest first.
    #[inline]
    pub(super) fn new_keys(&self, newest: Rev) -> impl Iterator<Item = NewKey<'a>> {
        self.leaf.recent().up_to(newest).new_keys().filter(|new| {
            self.from.is_none_or(|from| new.cmp_place(from).is_ge())
                && self.to.is_none_or(|to| new.cmp_place(to).is_lt())
        })
    }
}
