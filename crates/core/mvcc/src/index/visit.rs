//! Iterates over the index in order.

use super::leaf_keys::Keys;
use super::recent::RECENT_BYTES;
use super::seps::SepRef;
use super::span::Span;
use super::{Child, Delta, Entry, Inner, KeyRange, Leaf, Node, Tree};
use std::ops::{ControlFlow, Range};
use tenet_store::Rev;

/// Space for the key that is visited, so that it seldom has to grow.
const USUAL_KEY_BYTES: usize = 256;

impl Tree {
    /// Calls `see` with each key of the range that has an entry up to main revision `at`, in order,
    /// and with the newest such entry, tombstones included.
    pub(crate) fn visit_all<B>(
        &self,
        range: KeyRange<'_>,
        at: i64,
        see: impl FnMut(&[u8], &Entry) -> ControlFlow<B>,
    ) -> ControlFlow<B> {
        self.walk(range, at, None, see)
    }

    /// The same without subtrees that have no live key, so that the deleted keys of a lock or a queue
    /// cost nothing. The other tombstones are shown, for callers that limit their work.
    pub(crate) fn visit<B>(
        &self,
        range: KeyRange<'_>,
        at: i64,
        see: impl FnMut(&[u8], &Entry) -> ControlFlow<B>,
    ) -> ControlFlow<B> {
        self.visit_after(range, at, 0, see)
    }

    /// The same, behind the first `skipped` live keys. These take the time of a [count](Tree::count).
    pub(crate) fn visit_after<B>(
        &self,
        range: KeyRange<'_>,
        at: i64,
        skipped: u64,
        see: impl FnMut(&[u8], &Entry) -> ControlFlow<B>,
    ) -> ControlFlow<B> {
        self.walk(range, at, Some(skipped), see)
    }

    fn walk<B>(
        &self,
        range: KeyRange<'_>,
        at: i64,
        skipped: Option<u64>,
        mut see: impl FnMut(&[u8], &Entry) -> ControlFlow<B>,
    ) -> ControlFlow<B> {
        let to_skip = skipped.unwrap_or(0);
        let (from, to) = match range {
            KeyRange::From(from, to) => (from, to),
            KeyRange::One(key) => {
                return match self.find(key, at).filter(|_| to_skip == 0) {
                    Some(entry) => see(key, &entry),
                    None => ControlFlow::Continue(()),
                };
            }
        };
        if to.is_some_and(|to| to <= from) {
            return ControlFlow::Continue(());
        }
        let mut walk = Walk {
            at,
            visible: self.newest.min(Rev::new(at, u32::MAX)),
            from: Some(from),
            key: Vec::with_capacity(USUAL_KEY_BYTES),
            to,
            found: false,
            summarized: skipped.map(|_| self.summarized(at)),
            to_skip,
            see,
        };
        match walk.node(&self.root.node, None) {
            ControlFlow::Break(Stop::Seen(value)) => ControlFlow::Break(value),
            ControlFlow::Break(Stop::End) | ControlFlow::Continue(()) => ControlFlow::Continue(()),
        }
    }

    /// Calls `see` with every entry from key `from` on, in order, with its key and whether it is
    /// the key's head.
    pub(crate) fn visit_entries<B>(
        &self,
        from: &[u8],
        mut see: impl FnMut(&[u8], &Entry, bool) -> ControlFlow<B>,
    ) -> ControlFlow<B> {
        entries(
            &self.root.node,
            self.newest,
            Some(from),
            &mut Vec::with_capacity(USUAL_KEY_BYTES),
            &mut see,
        )
    }
}

/// The leaves of an index in order. Each is released once it was visited, so that a long iteration
/// keeps only the rest in memory while the writer goes on.
#[derive(Debug)]
pub(crate) struct Leaves {
    rest: Vec<Node>,
    newest: Rev,
}

impl Leaves {
    pub(crate) fn new(tree: &Tree) -> Self {
        Leaves {
            rest: vec![tree.root.node.clone()],
            newest: tree.newest,
        }
    }
}

impl Iterator for Leaves {
    type Item = WholeLeaf;

    fn next(&mut self) -> Option<WholeLeaf> {
        loop {
            match self.rest.pop()? {
                Node::Inner(inner) => {
                    let children = inner.children.iter().rev();
                    self.rest.extend(children.map(|child| child.node.clone()));
                }
                Node::Leaf(leaf) => {
                    if let Some(Node::Leaf(next)) = self.rest.last() {
                        next.prefetch();
                    }
                    return Some(WholeLeaf(leaf.as_of(self.newest).into_owned()));
                }
            }
        }
    }
}

/// A leaf that has the recent writes of its tree among its entries.
pub(crate) struct WholeLeaf(Leaf);

impl WholeLeaf {
    /// Calls `see` with every entry in order, and whether it is the head of its key. The key comes as its
    /// difference from that of the entry before; the first is whole.
    #[inline(always)]
    pub(crate) fn for_each(&self, mut see: impl FnMut(Delta<'_>, &Entry, bool)) {
        let (mut keys, entries) = (self.0.keys(), self.0.entries());
        let (mut before, mut key) = (self.0.key_number_before(0), Delta::of(&[], 0));
        for at in 0..entries.len() {
            let entry = entries.at(at);
            let head = before.replace(entry.key) != Some(entry.key);
            key = match head || at == 0 {
                true => keys.take_first().expect("each entry has a key"),
                false => Delta {
                    shared: key.shared + key.suffix.len(),
                    suffix: &[],
                },
            };
            see(key, &entry, head);
        }
    }
}

/// `key` is space for each key.
fn entries<B>(
    node: &Node,
    newest: Rev,
    from: Option<&[u8]>,
    key: &mut Vec<u8>,
    see: &mut impl FnMut(&[u8], &Entry, bool) -> ControlFlow<B>,
) -> ControlFlow<B> {
    match node {
        Node::Leaf(leaf) => {
            let leaf = leaf.as_of(newest);
            let start = from.map_or(0, |key| leaf.lower_bound(key, Rev::MAX));
            let mut before = leaf.key_number_before(start);
            let mut keys = leaf.keys();
            if let Some(from) = from
                && start < leaf.entries().len()
            {
                keys.take(leaf.entries().key(start).into());
                from.clone_into(key);
            }
            for at in start..leaf.entries().len() {
                let entry = leaf.entries().at(at);
                let head = before != Some(entry.key);
                before = Some(entry.key);
                if head || at == start {
                    keys.take_first().expect("each entry has a key").apply(key);
                }
                see(key, &entry, head)?;
            }
        }
        Node::Inner(inner) => {
            let start = from.map_or(0, |key| inner.child_of_head(key));
            for (at, child) in inner.children.iter().enumerate().skip(start) {
                entries(&child.node, newest, from.filter(|_| at == start), key, see)?;
            }
        }
    }
    ControlFlow::Continue(())
}

/// Why an iteration stops before the end of the tree.
enum Stop<B> {
    /// The range has ended.
    End,
    /// The visitor has stopped it.
    Seen(B),
}

struct Walk<'a, F> {
    at: i64,
    /// The newest write in place that matters.
    visible: Rev,
    /// The start of the range; `None` once the iteration is inside it.
    from: Option<&'a [u8]>,
    to: Option<&'a [u8]>,
    /// The key that was reached last.
    key: Vec<u8>,
    /// Whether the last key of the previous leaf had an entry up to `at`, so that its entries in
    /// the next leaf are superseded.
    found: bool,
    /// See [`Tree::summarized`]; `None` if every tombstone is wanted.
    summarized: Option<i64>,
    /// The number of live keys that are still to be passed.
    to_skip: u64,
    see: F,
}

impl<B, F: FnMut(&[u8], &Entry) -> ControlFlow<B>> Walk<'_, F> {
    fn node(&mut self, node: &Node, upper: Option<SepRef<'_>>) -> ControlFlow<Stop<B>> {
        match node {
            Node::Leaf(leaf) => self.leaf(leaf),
            Node::Inner(inner) => self.inner(inner, upper),
        }
    }

    fn inner(&mut self, inner: &Inner, upper: Option<SepRef<'_>>) -> ControlFlow<Stop<B>> {
        let start = self.from.map_or(0, |from| inner.child_of_head(from));
        for (at, child) in inner.children.iter().enumerate().skip(start) {
            let child_upper = inner.upper(at, upper);
            if at > start {
                let lower = inner.seps.get(at - 1).expect("one before each child");
                if self.to.is_some_and(|to| lower.key >= to) {
                    return ControlFlow::Break(Stop::End);
                }
                if self.skips_history(lower, child_upper) {
                    continue;
                }
            }
            if !self.skip_by_summary(child) {
                // Not for the first, with which most ranges end.
                if let Some(next) = inner.children.get(at + 1).filter(|_| self.from.is_none()) {
                    next.node.prefetch();
                }
                self.node(&child.node, child_upper)?;
            }
        }
        ControlFlow::Continue(())
    }

    /// Passes a child that has no live keys but those to be skipped. Returns whether it did.
    fn skip_by_summary(&mut self, child: &Child) -> bool {
        let sum = child.sum.get();
        let holds = self
            .summarized
            .is_some_and(|last| sum.liveness_changed <= last);
        // The summary does not count a key whose head is in an earlier leaf, so that one must be done.
        // None is before the first leaf, where the range may begin in the middle.
        let skips = holds && self.found && sum.live <= self.to_skip;
        if skips {
            self.to_skip -= sum.live;
        }
        skips
    }

    #[inline]
    fn show(&mut self, entry: &Entry) -> ControlFlow<Stop<B>> {
        if self.to_skip > 0 {
            self.to_skip -= u64::from(!entry.tombstone);
            return ControlFlow::Continue(());
        }
        (self.see)(&self.key, entry).map_break(Stop::Seen)
    }

    /// Whether a child between these separators holds only entries of one key that are all too old
    /// or too new. So long histories are skipped, not visited.
    fn skips_history(&self, lower: SepRef<'_>, upper: Option<SepRef<'_>>) -> bool {
        upper.is_some_and(|upper| {
            lower.is_inside_key()
                && upper.is_inside_key()
                && lower.key == upper.key
                && (self.found || upper.rev.main > self.at)
        })
    }

    fn leaf(&mut self, leaf: &Leaf) -> ControlFlow<Stop<B>> {
        if let Some(from) = self.from {
            from.clone_into(&mut self.key);
        }
        let span = Span::new(leaf, self.from.take(), self.to);
        let (new, mut free) = (span.new_keys(self.visible), &mut [0; RECENT_BYTES][..]);
        let mut new =
            Vec::from_iter(new.map(|new| (new.position(), new.delta(&mut free), new.rev)));
        new.sort_unstable();
        let (mut keys, mut next) = (leaf.keys(), span.first);
        keys.take(next);
        for (position, key, rev) in new {
            self.keys(leaf, &mut keys, next..position)?;
            key.apply(&mut self.key);
            self.show(&Entry::first(rev))?;
            next = position;
        }
        self.keys(leaf, &mut keys, next..span.end)?;
        if span.end < leaf.key_count() {
            return ControlFlow::Break(Stop::End);
        }
        ControlFlow::Continue(())
    }

    /// Visits the keys of a leaf with these numbers, which are the first of `keys`.
    fn keys(
        &mut self,
        leaf: &Leaf,
        keys: &mut Keys<'_>,
        numbers: Range<usize>,
    ) -> ControlFlow<Stop<B>> {
        let wanted = Rev::new(self.at, u32::MAX);
        for (key, start) in numbers.clone().zip(leaf.starts_from(numbers.start)) {
            keys.take_first()
                .expect("a leaf has this key")
                .apply(&mut self.key);
            if key == 0 && leaf.continues() && self.found {
                continue;
            }
            let entry = leaf.find_from(start, wanted, self.visible);
            self.found = entry.is_some();
            if let Some(entry) = entry {
                self.show(&entry)?;
            }
        }
        ControlFlow::Continue(())
    }
}
