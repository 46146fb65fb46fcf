//! Counts live keys without visiting each one.
//!
//! A put of a live key changes no count, so those that were added in place are not looked at.

use super::seps::SepRef;
use super::span::Span;
use super::{Child, Inner, KeyRange, Leaf, Node, Tree};
use tenet_store::Rev;

impl Tree {
    /// The number of keys in the range that are alive at main revision `at`, which must not be
    /// below the compact revision.
    ///
    /// A subtree in which no key was created or deleted after `at` has as many live keys at `at` as
    /// now. So only the edges of the range, and subtrees with keys created or deleted since, are
    /// visited.
    pub(crate) fn count(&self, range: KeyRange<'_>, at: i64) -> u64 {
        let (from, to) = match range {
            KeyRange::From(from, to) => (from, to),
            KeyRange::One(key) => {
                let alive = self.find(key, at).is_some_and(|entry| !entry.tombstone);
                return u64::from(alive);
            }
        };
        if to.is_some_and(|to| to <= from) {
            return 0;
        }
        let mut count = Count {
            summarized: self.summarized(at),
            visible: self.newest.min(Rev::new(at, u32::MAX)),
            at,
            to,
            settled: false,
            live: 0,
        };
        count.child(&self.root, Some(from), None);
        count.live
    }

    /// A summary holds for `at` if no key was created or deleted in its subtree after this revision.
    pub(super) fn summarized(&self, at: i64) -> i64 {
        // What was created or deleted later was added in place after this tree was shared.
        at.min(self.root.sum.get().liveness_changed)
    }
}

struct Count<'a> {
    at: i64,
    /// See [`Tree::summarized`].
    summarized: i64,
    /// The newest write in place that matters.
    visible: Rev,
    to: Option<&'a [u8]>,
    /// Whether the last key of the previous leaf is already counted, including its entries in the
    /// next leaf.
    settled: bool,
    live: u64,
}

impl Count<'_> {
    fn child(&mut self, child: &Child, from: Option<&[u8]>, upper: Option<SepRef<'_>>) {
        let whole = from.is_none_or(<[u8]>::is_empty)
            && match (self.to, upper) {
                (None, _) => true,
                (Some(to), Some(upper)) => upper.is_at_or_before(to, Rev::MAX),
                (Some(_), None) => false,
            };
        let sum = child.sum.get();
        if whole && sum.liveness_changed <= self.summarized {
            self.whole(child, sum.live);
            return;
        }
        match &child.node {
            Node::Leaf(leaf) => self.leaf(leaf, from),
            Node::Inner(inner) => self.inner(inner, from, upper),
        }
    }

    /// Counts a subtree that lies inside the range and is the same at `at` as now.
    fn whole(&mut self, child: &Child, live: u64) {
        self.live += live;
        if !self.settled {
            // The head of this key, newer than `at`, is in the previous leaf, so the summary does
            // not count it.
            let leaf = match &child.node {
                Node::Leaf(leaf) => leaf,
                Node::Inner(inner) => inner.first_leaf(),
            };
            let alive = leaf.continues() && !leaf.entries().at(0).tombstone;
            self.live += u64::from(alive);
        }
        self.settled = true;
    }

    fn inner(&mut self, inner: &Inner, from: Option<&[u8]>, upper: Option<SepRef<'_>>) {
        let start = from.map_or(0, |from| inner.child_of_head(from));
        for (at, child) in inner.children.iter().enumerate().skip(start) {
            if at > start {
                let lower = inner.seps.get(at - 1).expect("one before each child");
                if self.to.is_some_and(|to| lower.key >= to) {
                    return;
                }
            }
            self.child(child, from.filter(|_| at == start), inner.upper(at, upper));
        }
    }

    fn leaf(&mut self, leaf: &Leaf, from: Option<&[u8]>) {
        let span @ Span { first, end, .. } = Span::new(leaf, from, self.to);
        self.live += span.new_keys(self.visible).count() as u64;
        let mut settled = first == 0 && leaf.continues() && self.settled;
        let mut key = first;
        for entry in leaf
            .entries()
            .range(leaf.start_of(first)..leaf.start_of(end))
        {
            if entry.key as usize != key {
                key = entry.key as usize;
                settled = false;
            }
            if !settled && entry.main <= self.at {
                settled = true;
                self.live += u64::from(!entry.tombstone);
            }
        }
        let later = leaf.recent().up_to(self.visible).overwrites();
        let deleted = later.filter(|one| one.tombstone && (first..end).contains(&one.key.into()));
        self.live -= deleted.count() as u64;
        self.settled = settled;
    }
}
