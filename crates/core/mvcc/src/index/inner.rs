//! The inner nodes of the index: children, and the [separators](super::seps) between them.

use super::seps::{Sep, SepRef, Seps};
use super::{Child, INNER_CHILDREN_MAX, Node, Summary};
use arrayvec::ArrayVec;
use tenet_base::cache_lines::{prefetch, prefetch_start};
use tenet_store::Rev;

/// An inner node.
#[derive(Debug)]
#[repr(C)] // What a search reads before it knows its child lies together, behind the reference count.
pub(super) struct Inner {
    pub(super) seps: Seps,
    /// One more than usual fits, for a node that is about to be split. They are part of the node, since
    /// each further page on a path costs a search a miss in the TLB.
    pub(super) children: ArrayVec<Child, { INNER_CHILDREN_MAX + 1 }>,
}

impl Clone for Inner {
    fn clone(&self) -> Self {
        self.prefetch_counts();
        Inner {
            seps: self.seps.clone(),
            children: self.children.clone(),
        }
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.prefetch_counts();
    }
}

impl Inner {
    /// Prefetches what a search reads before it knows its child: the heads, and the number of children.
    #[inline(always)]
    pub(super) fn prefetch(&self) {
        prefetch(&self.seps);
        prefetch_start(&self.children);
    }

    /// Prefetches the reference counts that a copy or a drop changes, since each atomic operation waits for its
    /// cache miss.
    #[inline]
    pub(super) fn prefetch_counts(&self) {
        self.seps.prefetch_count();
        for child in &self.children {
            child.node.prefetch_count();
        }
    }

    /// Builds a node from its children and the separators between them.
    pub(super) fn build<'a>(
        seps: impl Iterator<Item = SepRef<'a>> + Clone,
        children: impl IntoIterator<Item = Child>,
    ) -> Inner {
        let (seps, children) = (Seps::build(seps), ArrayVec::from_iter(children));
        assert!(
            seps.len() + 1 == children.len(),
            "an index node of {} children got {} separators",
            children.len(),
            seps.len()
        );
        Inner { seps, children }
    }

    /// The number of the child for this position.
    pub(super) fn child_at(&self, key: &[u8], rev: Rev) -> usize {
        self.seps.rank(key, rev)
    }

    /// The number of the child for the head of `key`, and so for its next entry.
    pub(super) fn child_of_head(&self, key: &[u8]) -> usize {
        self.seps.rank(key, Rev::MAX)
    }

    /// The separator after child `at`, or `upper`, the one after the node.
    pub(super) fn upper<'a>(&'a self, at: usize, upper: Option<SepRef<'a>>) -> Option<SepRef<'a>> {
        self.seps.get(at).or(upper)
    }

    /// Inserts a child after child `at`.
    pub(super) fn insert(&mut self, at: usize, sep: &Sep, child: Child) {
        self.seps.insert(at, sep.as_ref());
        self.children.insert(at + 1, child);
    }

    pub(super) fn is_too_large(&self) -> bool {
        self.children.len() > INNER_CHILDREN_MAX
    }

    /// Splits off the right part of the node, at the shortest separator near the middle. If the new child is the
    /// last one, only that moves, so that keys in ascending order fill the nodes.
    pub(super) fn split(&mut self, new: usize) -> (Sep, Inner) {
        let len = self.children.len();
        let sep = |at: usize| self.seps.get(at).expect("in range");
        let near = len / 2 - len / 8..=len / 2 + len / 8;
        let shortest = near.min_by_key(|at| (sep(at - 1).key.len(), at.abs_diff(len / 2)));
        let at = shortest.filter(|_| new != len - 1).unwrap_or(len - 1);
        let right = Inner::build((at..len - 1).map(sep), self.children.drain(at..));
        let between = sep(at - 1).to_sep();
        self.seps = Seps::build((0..at - 1).map(sep));
        (between, right)
    }

    /// Joins this node with its right neighbour. `seam`, if given, replaces the last child of this
    /// one and the first of the other.
    pub(super) fn join(&self, sep: SepRef<'_>, next: &Inner, seam: Option<Child>) -> Inner {
        let cut = usize::from(seam.is_some());
        let left = self.children[..self.children.len() - cut].iter().cloned();
        let children = left.chain(seam).chain(next.children[cut..].iter().cloned());
        let between = (cut == 0).then_some(sep);
        let seps = self.seps.iter().chain(between).chain(next.seps.iter());
        Inner::build(seps.collect::<Vec<_>>().into_iter(), children)
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.seps.heap_bytes()
    }

    pub(super) fn summary(&self) -> Summary {
        let mut sum = Summary::default();
        for child in &self.children {
            sum.add(&child.sum.get());
        }
        sum
    }

    /// The first leaf below.
    pub(super) fn first_leaf(&self) -> &super::Leaf {
        match &self.children[0].node {
            Node::Leaf(leaf) => leaf,
            Node::Inner(inner) => inner.first_leaf(),
        }
    }

    /// The last leaf below.
    pub(super) fn last_leaf(&self) -> &super::Leaf {
        match &self.children[self.children.len() - 1].node {
            Node::Leaf(leaf) => leaf,
            Node::Inner(inner) => inner.last_leaf(),
        }
    }
}
