//! The key ranges that a user has permissions for, and whether they cover a request.
//!
//! Whether keys are covered does not depend on how the ranges are kept. But a request whose end is
//! not above its key has no keys, and etcd's response to it depends on the shape of its tree. Such a
//! request may stand in a transaction that writes something else, so members must decide alike.
//! Hence this is the same tree: an interval tree over a red-black tree (Cormen et al.,
//! "Introduction to Algorithms", chapters 13 and 14.3), whose shape depends on the order of
//! insertion.
//!
//! It knows nothing of users and roles, and accepts every range: older versions of etcd have stored
//! permissions with an empty key or with an end below the key.

use bytes::Bytes;
use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;
use tenet_base::key_head::head;

const LEFT: usize = 0;
const RIGHT: usize = 1;

/// The ranges, in the order of insertion, linked to a tree by their indexes.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct KeyRanges {
    nodes: Vec<Node>,
    root: Option<usize>,
}

#[derive(Clone, Debug, PartialEq)]
struct Node {
    begin: Arc<[u8]>,
    end: Arc<[u8]>,
    /// The heads of `begin` and `end`, which decide most comparisons.
    heads: (u64, u64),
    /// The highest end in the subtree of this node.
    end_max: Arc<[u8]>,
    red: bool,
    parent: Option<usize>,
    children: [Option<usize>; 2],
}

/// A key as a place in the key space. The empty key is the end of the key space, even where a
/// range begins with it.
type Place<'a> = (bool, &'a [u8]);

/// The places from `begin` up to, but without, `end`. Ranges are sorted by their begin, then by
/// their end.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
struct Range<'a> {
    begin: Place<'a>,
    end: Place<'a>,
}

impl KeyRanges {
    /// Adds the range of a permission. An empty end means the key alone, and a zero byte the end of
    /// the key space.
    pub(crate) fn insert(&mut self, key: &[u8], range_end: &[u8]) {
        let begin: Arc<[u8]> = key.into();
        let end: Arc<[u8]> = match range_end {
            [] => [key, &[0]].concat().into(),
            [0] => Arc::default(),
            _ => range_end.into(),
        };
        let range = Range::new(&begin, &end);
        let (mut parent, mut side, mut next) = (None, LEFT, self.root);
        while let Some(index) = next {
            let node = &mut self.nodes[index];
            if place(&node.end_max) < range.end {
                node.end_max = end.clone();
            }
            side = if range < node.range() { LEFT } else { RIGHT };
            parent = next;
            next = node.children[side];
        }
        let new = self.nodes.len();
        self.nodes.push(Node {
            end_max: end.clone(),
            heads: (place_head(&begin), place_head(&end)),
            begin,
            end,
            red: true,
            parent: None,
            children: [None; 2],
        });
        self.link(parent, side, Some(new));
        self.balance(new);
    }

    /// Whether the ranges cover a request, whose end has the same forms as that of a permission.
    pub(crate) fn cover(&self, key: &[u8], range_end: &[u8]) -> bool {
        match range_end {
            [] => self.covering(place(key)).is_some(),
            [0] => self.cover_range(Range::new(key, &[])),
            _ => self.cover_range(Range::new(key, range_end)),
        }
    }

    /// Whether the ranges cover all of these keys. It looks at one key for each range, since every put
    /// with a lease and every renewal asks this of all keys of the lease.
    pub(crate) fn cover_all(&self, keys: &BTreeSet<Bytes>) -> bool {
        let mut next = keys.first();
        while let Some(key) = next {
            let Some(Node { end, .. }) = self.covering(place(key)) else {
                return false;
            };
            if keys.last().is_some_and(|last| place(last) < place(end)) {
                break;
            }
            let rest = (Bound::Included(&**end), Bound::Unbounded);
            next = keys.range::<[u8], _>(rest).next();
        }
        true
    }

    /// One of the ranges that have this key.
    fn covering(&self, key: Place) -> Option<&Node> {
        let (mut next, head) = (self.get(self.root), place_head(key.1));
        while let Some(node) = next {
            let (begin, end) = node.heads;
            let is_below = |own: u64, bound| head < own || (head == own && key < place(bound));
            if !is_below(begin, &node.begin) && is_below(end, &node.end) {
                return Some(node);
            }
            let [left, right] = node.children;
            next = self
                .get(left)
                .filter(|left| key < place(&left.end_max))
                .or_else(|| self.get(right));
        }
        None
    }

    fn cover_range(&self, wanted: Range) -> bool {
        let mut joined = None;
        self.join(self.root, wanted, &mut joined)
            && joined.is_some_and(|all| all.begin <= wanted.begin && wanted.end <= all.end)
    }

    /// Joins the ranges of a subtree that overlap the wanted one, in ascending order. Returns false
    /// at the first gap.
    fn join<'a>(
        &'a self,
        subtree: Option<usize>,
        wanted: Range,
        joined: &mut Option<Range<'a>>,
    ) -> bool {
        let Some(node) = self.get(subtree) else {
            return true;
        };
        let [left, right] = node.children;
        let range = node.range();
        if wanted.is_before(range) {
            return self.join(left, wanted, joined);
        }
        if !wanted.is_after(range) {
            return self.join(left, wanted, joined)
                && extend(joined, range)
                && self.join(right, wanted, joined);
        }
        let subtree = Range::new(&node.begin, &node.end_max);
        subtree.is_before(wanted)
            || subtree.is_after(wanted)
            || self.join(left, wanted, joined) && self.join(right, wanted, joined)
    }

    /// Restores the invariants of the red-black tree after `node`, a red one, was added: the root is
    /// black, and so are the children of a red node.
    fn balance(&mut self, mut node: usize) {
        while let Some((parent, grandparent)) = self.red_parent(node) {
            let side = self.side(parent);
            self.nodes[grandparent].red = true;
            match self.nodes[grandparent].children[1 - side] {
                Some(uncle) if self.nodes[uncle].red => {
                    self.nodes[parent].red = false;
                    self.nodes[uncle].red = false;
                    node = grandparent;
                }
                _ => {
                    let top = if self.side(node) == side {
                        parent
                    } else {
                        self.lift(node);
                        node
                    };
                    self.nodes[top].red = false;
                    self.lift(top);
                    return;
                }
            }
        }
        if self.nodes[node].parent.is_none() {
            self.nodes[node].red = false;
        }
    }

    /// The parent of a node if it is red, and the grandparent, which then exists.
    fn red_parent(&self, node: usize) -> Option<(usize, usize)> {
        let parent = self.nodes[node].parent?;
        let grandparent = self.nodes[parent].parent?;
        self.nodes[parent].red.then_some((parent, grandparent))
    }

    /// Rotates a node and its parent, so that the node takes the parent's place.
    fn lift(&mut self, node: usize) {
        let Some(parent) = self.nodes[node].parent else {
            return;
        };
        let side = self.side(node);
        let inner = self.nodes[node].children[1 - side];
        self.link(self.nodes[parent].parent, self.side(parent), Some(node));
        self.link(Some(parent), side, inner);
        self.link(Some(node), 1 - side, Some(parent));
        self.nodes[node].end_max = self.nodes[parent].end_max.clone();
        self.nodes[parent].end_max = self.end_max(parent);
    }

    /// Makes `child` the child of `parent`, or the root if there is no parent.
    fn link(&mut self, parent: Option<usize>, side: usize, child: Option<usize>) {
        match parent {
            Some(parent) => self.nodes[parent].children[side] = child,
            None => self.root = child,
        }
        if let Some(child) = child {
            self.nodes[child].parent = parent;
        }
    }

    /// On which side of its parent a node is.
    fn side(&self, node: usize) -> usize {
        let parent = self.get(self.nodes[node].parent);
        let is_right = parent.is_some_and(|parent| parent.children[RIGHT] == Some(node));
        if is_right { RIGHT } else { LEFT }
    }

    /// The highest end of a node and its children.
    fn end_max(&self, node: usize) -> Arc<[u8]> {
        let node = &self.nodes[node];
        let children = node.children.iter().filter_map(|child| self.get(*child));
        let ends = children.map(|child| &child.end_max);
        let highest = ends.fold(&node.end, |a, b| if place(a) < place(b) { b } else { a });
        highest.clone()
    }

    fn get(&self, node: Option<usize>) -> Option<&Node> {
        node.map(|index| &self.nodes[index])
    }
}

impl Node {
    fn range(&self) -> Range<'_> {
        Range::new(&self.begin, &self.end)
    }
}

impl<'a> Range<'a> {
    fn new(begin: &'a [u8], end: &'a [u8]) -> Self {
        Range {
            begin: place(begin),
            end: place(end),
        }
    }

    // A range whose end is not above its begin can be both before and after another one. It then
    // counts as before.

    fn is_before(self, other: Range) -> bool {
        self.begin < other.begin && self.end <= other.begin
    }

    fn is_after(self, other: Range) -> bool {
        self.begin >= other.end
    }
}

fn place(key: &[u8]) -> Place<'_> {
    (key.is_empty(), key)
}

/// The head of a key in the order of places.
#[inline]
fn place_head(key: &[u8]) -> u64 {
    if key.is_empty() { u64::MAX } else { head(key) }
}

/// Extends what is joined by the next range. Returns false if there is a gap between them.
fn extend<'a>(joined: &mut Option<Range<'a>>, next: Range<'a>) -> bool {
    let Some(all) = joined else {
        *joined = Some(next);
        return true;
    };
    if all.end < next.begin {
        return false;
    }
    if all.end < next.end {
        all.end = next.end;
    }
    true
}

#[cfg(test)]
mod tests {
    use super::KeyRanges;
    use bytes::Bytes;
    use proptest::prelude::*;

    /// In ascending order.
    const KEYS: [&[u8]; 7] = [b"\0", b"a", b"a\0", b"ab", b"b", b"c", b"\xff"];

    /// A key and a range end, which is above the key or open. The end is empty for the key alone.
    fn ordinary() -> impl Strategy<Value = (&'static [u8], &'static [u8])> {
        (0..KEYS.len(), 0..KEYS.len() + 2).prop_map(|(key, end)| match end {
            0 => (KEYS[key], &[0][..]),
            _ => (
                KEYS[key],
                KEYS[key + 1..].get(end - 1).copied().unwrap_or_default(),
            ),
        })
    }

    fn has(key: &[u8], range_end: &[u8], at: &[u8]) -> bool {
        match range_end {
            b"" => at == key,
            b"\0" => at >= key,
            _ => key <= at && at < range_end,
        }
    }

    /// Also the empty one.
    fn any_key() -> impl Strategy<Value = Bytes> {
        (0..=KEYS.len()).prop_map(|at| KEYS.get(at).copied().unwrap_or_default().into())
    }

    proptest! {
        #[test]
        fn the_keys_of_a_lease_are_covered_if_each_is_whatever_the_ranges(
            ranges in prop::collection::vec((any_key(), any_key()), 0..12),
            leases in prop::collection::vec(prop::collection::btree_set(any_key(), 0..5), 50),
        ) {
            let mut tree = KeyRanges::default();
            for (key, end) in &ranges {
                tree.insert(key, end);
            }
            for keys in leases {
                let expected = keys.iter().all(|key| tree.cover(key, &[]));
                prop_assert_eq!(tree.cover_all(&keys), expected, "{:?}", keys);
            }
        }

        #[test]
        fn ordinary_requests_are_covered_if_each_key_is(
            ranges in prop::collection::vec(ordinary(), 0..20),
            requests in prop::collection::vec(ordinary(), 50),
        ) {
            // Ranges begin and end only at these places, so that they have all keys up to the next
            // place if they have the place.
            let places: Vec<_> = KEYS.iter().flat_map(|key| [key.to_vec(), [key, &b"\0"[..]].concat()]).collect();
            let mut tree = KeyRanges::default();
            for (key, end) in &ranges {
                tree.insert(key, end);
            }
            for (key, end) in requests {
                let covered = |at: &Vec<u8>| ranges.iter().any(|(key, end)| has(key, end, at));
                let expected = places.iter().filter(|at| has(key, end, at)).all(covered);
                prop_assert_eq!(tree.cover(key, end), expected, "{:?} {:?}", key, end);
            }
        }
    }
}
