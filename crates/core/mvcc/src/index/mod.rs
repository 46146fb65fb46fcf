//! The ordered index: the revisions of each key.
//!
//! A path-copying B+tree over (key ascending, revision descending), with one entry per revision of
//! a key. [`TreeWriter::share`] costs nothing and what it returns never changes, so readers never wait. The
//! writer adds most writes in place, where readers ignore them ([`recent`]). For any other it replaces
//! the leaf ([`copy`]). It copies each inner node above once, and then edits it until the tree is shared again.
//!
//! Every parent knows three things of each subtree: the number of entries, the number of live keys,
//! and the newest revision at which a key was created or deleted. So the live keys of a range are
//! counted in logarithmic time, also at an old revision wherever no key was created or deleted
//! since; overwrites do not matter.
//!
//! Invariants (all verified by the `check` module in tests): entries are strictly ordered; the
//! older entries of a key are removed before its newer ones, so a leaf that continues the history
//! of a key always follows one that ends with it; the head of a key is in the leaf where its next
//! entry will go. Summaries count the keys that were created or deleted in place, also after a reader's
//! tree was shared ([`summary`]), but not the entries of such overwrites. In the writer's tree, each subtree
//! with these is flagged, so that a compaction finds them.
//!
//! The index knows no values, only revisions.

mod build;
#[cfg(test)]
pub(crate) mod check;
mod copy;
mod count;
mod entries;
mod inner;
mod key;
mod leaf;
mod leaf_keys;
#[cfg(test)]
mod loom_tests;
mod merge;
mod path;
mod prefetch;
mod prune;
mod recent;
#[cfg(test)]
mod recent_tests;
mod seps;
mod span;
mod starts;
mod stats;
mod summary;
#[cfg(test)]
mod tests;
mod visit;
mod writer;

pub(crate) use build::{Builder, Built};
use inner::Inner;
use key::KeyPlace;
pub(crate) use key::{Delta, KeyRange};
use leaf::Leaf;
use path::Located;
pub(crate) use path::Path;
pub use prefetch::PREFETCH_KEYS_MAX;
pub(crate) use prefetch::Paths;
pub(crate) use prune::PruneAt;
use recent::Overwrite;
pub use stats::IndexStats;
// `loom_tests` includes `recent` and `summary` again, with loom's atomics under this name.
use std::sync::{Arc, atomic};
use summary::{Flag, SharedSummary, Summary};
use tenet_base::cache_lines::prefetch_start;
use tenet_store::Rev;
pub(crate) use visit::{Leaves, WholeLeaf};
use writer::Sole;
pub(crate) use writer::TreeWriter;

/// A leaf with more entries is split when a write replaces it. Larger leaves cost more to copy, smaller ones
/// more to find. Unit tests use small nodes, so that small histories make deep trees; integration tests use the
/// real size.
const LEAF_ENTRIES_FULL: usize = if cfg!(test) { 8 } else { 64 };
/// Maximum entries and recent writes of a leaf. A full leaf still takes all the writes that fit in place.
const LEAF_ENTRIES_MAX: usize = LEAF_ENTRIES_FULL + recent::WRITES_MAX;
/// Bytes of keys at which a leaf with several entries is split.
const LEAF_KEY_BYTES_MAX: usize = if cfg!(test) { 256 } else { 8 * 1024 };
/// Maximum children of an inner node. Copying a node touches the reference count of each child.
const INNER_CHILDREN_MAX: usize = if cfg!(test) { 5 } else { 16 };

/// How full nodes are made of keys in order. Some space is left, or the first writes would split every
/// node.
const fn filled(max: usize) -> usize {
    max - max / 8
}

/// One revision of a key. A tombstone has no create revision and no version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) main: i64,
    pub(crate) create: i64,
    pub(crate) version: i64,
    pub(crate) sub: u32,
    /// The number of the key in the leaf.
    key: u16,
    pub(crate) tombstone: bool,
}

impl Entry {
    /// An entry that is not in a leaf.
    pub(crate) const fn new(rev: Rev, create: i64, version: i64, tombstone: bool) -> Self {
        Entry {
            main: rev.main,
            create,
            version,
            sub: rev.sub,
            key: 0,
            tombstone,
        }
    }

    /// The entry that creates a key.
    const fn first(rev: Rev) -> Self {
        Entry::new(rev, rev.main, 1, false)
    }

    /// The entry of a put of a key whose newest entry is `head`.
    fn after(head: Option<&Entry>, rev: Rev) -> Self {
        match head {
            Some(head) if !head.tombstone => Entry::new(rev, head.create, head.version + 1, false),
            _ => Entry::first(rev),
        }
    }

    pub(crate) const fn rev(&self) -> Rev {
        Rev::new(self.main, self.sub)
    }
}

/// A pointer to a node. Its kind is known without a load from the node.
#[derive(Clone, Debug)]
enum Node {
    Leaf(Leaf),
    Inner(Arc<Inner>),
}

impl From<Leaf> for Node {
    fn from(leaf: Leaf) -> Node {
        Node::Leaf(leaf)
    }
}

impl From<Inner> for Node {
    fn from(inner: Inner) -> Node {
        Node::Inner(Arc::new(inner))
    }
}

impl Node {
    /// Prefetches what a search of the node reads.
    #[inline(always)]
    fn prefetch(&self) {
        match self {
            Node::Leaf(leaf) => leaf.prefetch(),
            Node::Inner(inner) => inner.prefetch(),
        }
    }

    /// Prefetches its reference count, which is right before it.
    #[inline(always)]
    fn prefetch_count(&self) {
        match self {
            Node::Leaf(leaf) => leaf.prefetch_count(),
            Node::Inner(inner) => prefetch_start(&**inner),
        }
    }

    #[inline(always)]
    fn child(&self, at: usize) -> Option<&Child> {
        match self {
            Node::Leaf(_) => None,
            Node::Inner(inner) => inner.children.get(at),
        }
    }

    /// The same for all pointers to a node.
    #[cfg(test)]
    fn address(&self) -> usize {
        match self {
            Node::Leaf(leaf) => leaf.address(),
            Node::Inner(inner) => Arc::as_ptr(inner).addr(),
        }
    }

    fn summary(&self) -> Summary {
        match self {
            Node::Leaf(leaf) => leaf.summary(Rev::MAX),
            Node::Inner(inner) => inner.summary(),
        }
    }

    fn is_overwritten(&self) -> bool {
        match self {
            Node::Leaf(leaf) => leaf.recent().all().overwrites().next().is_some(),
            Node::Inner(inner) => inner.children.iter().any(|one| one.overwritten.is_set()),
        }
    }
}

/// A subtree, as stored in its parent.
#[derive(Clone, Debug)]
struct Child {
    node: Node,
    sum: SharedSummary,
    /// Whether overwrites were added in place. It may stay set after they have become entries.
    overwritten: Flag,
}

impl Child {
    fn new(node: impl Into<Node>) -> Self {
        let node = node.into();
        Child::with_summary(node.summary(), node)
    }

    fn with_summary(sum: Summary, node: Node) -> Self {
        Child {
            sum: SharedSummary::new(sum),
            overwritten: Flag::new(node.is_overwritten()),
            node,
        }
    }

    /// Updates what the parent knows, after the node or one of its children was split.
    fn summarize(&mut self) {
        self.sum = SharedSummary::new(self.node.summary());
        self.overwritten = Flag::new(self.node.is_overwritten());
    }

    /// Whether it has an entry or an overwrite that is not the head of a live key, for the writer.
    fn has_superseded(&self) -> bool {
        let sum = self.sum.get();
        sum.entries != sum.live || self.overwritten.is_set()
    }
}

/// One state of the index, which can only be read. A clone shares all nodes.
#[derive(Clone, Debug)]
pub(crate) struct Tree {
    root: Child,
    /// The revision of the last write. Later writes in its leaves are not part of this tree.
    newest: Rev,
    entries: u64,
}

/// What a write has done to its key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change {
    pub(crate) entry: Entry,
    /// The revision that the key had, if it was alive.
    pub(crate) superseded: Option<Rev>,
}

impl Tree {
    /// The number of live keys.
    pub(crate) fn live(&self) -> u64 {
        self.root.sum.get().live
    }

    /// The number of entries.
    pub(crate) fn entries(&self) -> u64 {
        self.entries
    }

    /// The newest entry of `key` up to main revision `at`, tombstones included.
    pub(crate) fn find(&self, key: &[u8], at: i64) -> Option<Entry> {
        self.find_by(key, at, None)
    }

    /// Like [`Tree::find`]. `guess` saves a search if it is right, and the entry is in the leaf of the head.
    pub(crate) fn find_by(&self, key: &[u8], at: i64, guess: Option<Path>) -> Option<Entry> {
        let wanted = Rev::new(at, u32::MAX);
        let guess = guess.unwrap_or_else(|| Path::guess(&self.root, key));
        if let Some(Located { leaf, place, .. }) = guess.confirmed(&self.root, key) {
            let found = leaf.find_at(place, wanted, wanted.min(self.newest));
            let may_continue = place.new.is_none() && place.number + 1 == leaf.key_count();
            if found.is_some() || !may_continue {
                return found;
            }
        }
        self.search(key, wanted)
    }

    /// The newest entry of `key` up to revision `wanted`, found by whole comparisons.
    fn search(&self, key: &[u8], wanted: Rev) -> Option<Entry> {
        let mut node = &self.root.node;
        // If the position is at the end of a leaf, the entry may be the first of the next one.
        let mut next: Option<&Node> = None;
        let leaf = loop {
            match node {
                Node::Leaf(leaf) => break leaf,
                Node::Inner(inner) => {
                    let child = inner.child_at(key, wanted);
                    if let Some(right) = inner.children.get(child + 1) {
                        next = Some(&right.node);
                    }
                    node = &inner.children[child].node;
                    node.prefetch();
                }
            }
        };
        let visible = wanted.min(self.newest);
        let place = leaf.keys().find(key);
        if let Some(entry) = leaf.find_at(place, wanted, visible) {
            return Some(entry);
        }
        let end = place.number + usize::from(place.new.is_none());
        let leaf = match next.filter(|_| end == leaf.key_count())? {
            Node::Leaf(leaf) => leaf,
            Node::Inner(inner) => inner.first_leaf(),
        };
        let is_first = leaf.first_key() == key;
        is_first.then(|| leaf.find(0, wanted, visible)).flatten()
    }

    /// The newest entry of `key`, if the key is alive.
    pub(crate) fn head(&self, key: &[u8]) -> Option<Entry> {
        self.find(key, i64::MAX).filter(|entry| !entry.tombstone)
    }

    /// Like [`Tree::head`]. `guess` saves a search if it is right.
    pub(crate) fn head_by(&self, key: &[u8], guess: Option<Path>) -> Option<Entry> {
        let Some(Located { leaf, place, .. }) = self.confirm(key, guess) else {
            return self.head(key);
        };
        let head = leaf.head(place, self.newest);
        head.filter(|entry| !entry.tombstone)
    }

    #[inline(always)]
    fn confirm<'k>(&self, key: &'k [u8], guess: Option<Path>) -> Option<Located<'_, 'k>> {
        guess?.confirmed(&self.root, key)
    }
}
