//! The part of a leaf that a range of keys covers.

use super::Leaf;
use super::recent::NewKey;
use std::cmp::Ordering;
use tenet_store::Rev;

/// A range of keys in a leaf.
pub(super) struct Span<'a> {
    leaf: &'a Leaf,
    from: Option<&'a [u8]>,
    to: Option<&'a [u8]>,
    /// The number of the first key.
    pub(super) first: usize,
    /// The number of the key behind the last.
    pub(super) end: usize,
}

impl<'a> Span<'a> {
    /// The keys from `from` up to but not including `to`. `None` is an open end.
    #[inline]
    pub(super) fn new(leaf: &'a Leaf, from: Option<&'a [u8]>, to: Option<&'a [u8]>) -> Self {
        let find = |key: &[u8]| leaf.keys().find(key).unwrap_or_else(|above| above);
        Span {
            first: from.map_or(0, find),
            end: to.map_or(leaf.keys().len(), find),
            leaf,
            from,
            to,
        }
    }

    /// The keys in it that were added in place up to revision `newest`, oldest first.
    #[inline]
    pub(super) fn new_keys(&self, newest: Rev) -> impl Iterator<Item = NewKey<'a>> {
        self.leaf.recent().up_to(newest).new_keys().filter(|new| {
            let is_before = |edge, number| match new.position().cmp(&number) {
                // Only a key in the same gap as the edge has to be compared with it.
                Ordering::Equal => self.is_below(new, edge),
                other => other.is_lt(),
            };
            self.from.is_none_or(|from| !is_before(from, self.first))
                && self.to.is_none_or(|to| is_before(to, self.end))
        })
    }

    fn is_below(&self, new: &NewKey<'_>, key: &[u8]) -> bool {
        let rest = new.rest();
        self.leaf.keys().with_prefix(&rest).cmp_bytes(key).is_lt()
    }
}
