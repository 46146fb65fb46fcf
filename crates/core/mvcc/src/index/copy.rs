//! Writes that do not fit in place: they replace their leaf, and copy the shared nodes above it.
//!
//! A copy of an inner node changes the reference count of each child, and so does the drop of the original.
//! That costs more than a new leaf. So once the parent of a leaf is copied, its other leaves that would soon
//! need the same are replaced too.

use super::inner::Inner;
use super::seps::Sep;
use super::{Change, Child, Entry, INNER_CHILDREN_MAX, KeyPlace, Leaf, Node, Path};
use std::sync::Arc;
use tenet_store::Rev;

/// The new right neighbour of a subtree, with the separator before it.
pub(super) type Split = (Sep, Child);

/// Inserts a new head of `key` into the subtree. It is searched from where `path` ends, and in its leaf unless
/// its place is given.
pub(super) fn write(
    child: &mut Child,
    key: &[u8],
    (mut path, place): (Path, Option<KeyPlace<'_>>),
    make: impl FnOnce(Option<&Entry>) -> Entry,
) -> (Change, Option<Split>) {
    let inner = match &mut child.node {
        Node::Inner(inner) => inner,
        Node::Leaf(leaf) => {
            let place = place.unwrap_or_else(|| leaf.keys().find(key));
            debug_assert_eq!(place, leaf.keys().find(key));
            let head = leaf.head(place, Rev::MAX);
            let superseded = head.filter(|head| !head.tombstone).map(|head| head.rev());
            let entry = make(head.as_ref());
            let change = Change { entry, superseded };
            *leaf = leaf.with_head(place, entry);
            if leaf.is_too_large() {
                let last = leaf.entries().at(leaf.entries().len() - 1);
                let split = leaf.split_off(last.rev() == entry.rev());
                child.summarize();
                return (change, Some(split));
            }
            child.sum.edit(|sum| {
                sum.live -= u64::from(superseded.is_some());
                sum.add_entry(&entry, true);
                sum.entries = leaf.entries().len() as u64;
            });
            return (change, None);
        }
    };
    let is_shared = Arc::strong_count(inner) > 1;
    let inner = Arc::make_mut(inner);
    let at = path.pop_front().unwrap_or_else(|| inner.child_of_head(key));
    debug_assert_eq!(at, inner.child_of_head(key));
    let before = inner.children[at].sum.get();
    let (change, split) = write(&mut inner.children[at], key, (path, place), make);
    let replaces_leaves = is_shared && matches!(inner.children[at].node, Node::Leaf(_));
    if split.is_none() && !replaces_leaves {
        let after = inner.children[at].sum.get();
        child.sum.edit(|sum| {
            sum.entries += after.entries - before.entries;
            sum.live = sum.live + after.live - before.live;
            sum.liveness_changed = sum.liveness_changed.max(after.liveness_changed);
        });
        return (change, None);
    }
    if let Some((sep, right)) = split {
        inner.insert(at, &sep, right);
    }
    if replaces_leaves {
        replace_used_leaves(inner);
    }
    let split = inner.is_too_large().then(|| {
        let (sep, right) = inner.split(at + 1);
        (sep, Child::new(right))
    });
    child.summarize();
    (change, split)
}

/// Whether a leaf is replaced ahead of time: it has little space left for writes in place. One that would be split
/// is left as it is if its parent, which has so many children, would have to be split too.
#[inline]
fn is_due(leaf: &Leaf, children: usize) -> bool {
    leaf.recent().is_mostly_used() && (children < INNER_CHILDREN_MAX || !leaf.is_too_large())
}

/// Replaces the leaves that are due, and splits those that are too large.
fn replace_used_leaves(parent: &mut Inner) {
    for child in &parent.children {
        if let Node::Leaf(leaf) = &child.node
            && is_due(leaf, parent.children.len())
        {
            leaf.prefetch();
        }
    }
    // From the last on, since a split moves the later ones.
    for at in (0..parent.children.len()).rev() {
        let children = parent.children.len();
        let child = &mut parent.children[at];
        let leaf = match &mut child.node {
            Node::Leaf(leaf) if is_due(leaf, children) => leaf,
            _ => continue,
        };
        let old = std::mem::replace(leaf, leaf.as_of(Rev::MAX).into_owned());
        if old.is_too_large() {
            let (sep, right) = leaf.split_off(old.was_appended_to());
            child.summarize();
            parent.insert(at, &sep, right);
        } else {
            // Overwrites in place were not counted.
            let entries = leaf.entries().len() as u64;
            child.sum.edit(|sum| sum.entries = entries);
        }
    }
}
