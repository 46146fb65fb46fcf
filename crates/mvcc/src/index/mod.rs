//! The ordered index: the revisions of each key.
//!
//! A path-copying B+tree over (key ascending, revision descending), with one entry per revision of
//! a key. [`Tree::share`] costs nothing and what it returns never changes, so readers never wait. The
//! writer adds most overwrites in place, where readers ignore them ([`overwrites`]). For any other
//! write it copies each node that it touches once, and then edits it until the tree is shared again.
//!
//! Every parent knows three things of each subtree: the number of entries, the number of live keys,
//! and the newest revision at which a key was created or deleted. So the live keys of a range are
//! counted in logarithmic time, also at an old revision wherever no key was created or deleted
//! since; overwrites do not matter.
//!
//! Invariants (all verified by the `check` module in tests): entries are strictly ordered; the
//! older entries of a key are removed before its newer ones, so a leaf that continues the history
//! of a key always follows one that ends with it; the head of a key is in the leaf where its next
//! entry will go. Summaries do not count overwrites that were added in place. In the writer's tree,
//! each subtree with some is flagged, so that a compaction finds them.
//!
//! The index knows no values, only revisions.

mod build;
#[cfg(test)]
pub(crate) mod check;
mod count;
mod entries;
mod inner;
mod key;
mod leaf;
mod leaf_keys;
mod overwrites;
mod prefetch;
mod prune;
mod starts;
mod stats;
#[cfg(test)]
mod tests;
mod visit;

pub(crate) use build::Builder;
use inner::{Inner, Sep};
pub(crate) use key::{KeyRange, KeyRef};
use leaf::Leaf;
use overwrites::Flag;
pub use prefetch::PREFETCH_KEYS_MAX;
pub(crate) use prefetch::{Path, Paths};
pub(crate) use prune::PruneAt;
pub use stats::IndexStats;
use std::ops::Deref;
use std::sync::Arc;
use tenet_store::Rev;
pub(crate) use visit::{Leaves, Position};

/// Maximum entries of a leaf. Larger leaves cost more to copy, smaller ones more to find. Unit
/// tests use small nodes, so that small histories make deep trees; integration tests use the real
/// size.
const LEAF_ENTRIES_MAX: usize = if cfg!(test) { 8 } else { 64 };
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

    pub(crate) const fn rev(&self) -> Rev {
        Rev::new(self.main, self.sub)
    }

    /// The entry of the `nth` write after this one, at `rev`, with no deletion in between.
    fn overwritten(&self, rev: Rev, nth: usize) -> Entry {
        Entry {
            main: rev.main,
            sub: rev.sub,
            version: self.version + nth as i64,
            ..*self
        }
    }
}

/// What a parent knows of a subtree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Summary {
    /// The number of entries, without the overwrites that were added in place.
    entries: u64,
    /// The number of live keys whose head is in the subtree.
    live: u64,
    /// The newest revision at which a key was created or deleted, according to the entries here.
    liveness_changed: i64,
}

impl Summary {
    /// That of a leaf. `continues` says that the head of its first key is in another one.
    #[inline]
    fn of(entries: impl Iterator<Item = Entry>, continues: bool) -> Summary {
        let (mut sum, mut last) = (Summary::default(), continues.then_some(0));
        for entry in entries {
            sum.add_entry(&entry, last.replace(entry.key) != Some(entry.key));
        }
        sum
    }

    fn add_entry(&mut self, entry: &Entry, head: bool) {
        self.entries += 1;
        self.live += u64::from(head && !entry.tombstone);
        let liveness_changed = if entry.tombstone {
            entry.main
        } else {
            entry.create
        };
        self.liveness_changed = self.liveness_changed.max(liveness_changed);
    }

    fn add(&mut self, other: &Summary) {
        self.entries += other.entries;
        self.live += other.live;
        self.liveness_changed = self.liveness_changed.max(other.liveness_changed);
    }
}

#[derive(Clone, Debug)]
enum Node {
    Leaf(Leaf),
    Inner(Inner),
}

impl Node {
    fn summary(&self) -> Summary {
        match self {
            Node::Leaf(leaf) => leaf.summary(),
            Node::Inner(inner) => inner.summary(),
        }
    }

    fn is_overwritten(&self) -> bool {
        match self {
            Node::Leaf(leaf) => leaf.overwrites.count() > 0,
            Node::Inner(inner) => inner.children.iter().any(|one| one.overwritten.is_set()),
        }
    }
}

/// A subtree, as stored in its parent.
#[derive(Clone, Debug)]
struct Child {
    node: Arc<Node>,
    sum: Summary,
    /// Whether overwrites were added in place. It may stay set after they have become entries.
    overwritten: Flag,
}

impl Child {
    fn new(node: Node) -> Self {
        Child::with_summary(node.summary(), node)
    }

    fn with_summary(sum: Summary, node: Node) -> Self {
        Child {
            sum,
            overwritten: Flag::new(node.is_overwritten()),
            node: Arc::new(node),
        }
    }

    /// Updates what the parent knows, after the node or one of its children was split.
    fn summarize(&mut self) {
        self.sum = self.node.summary();
        self.overwritten = Flag::new(self.node.is_overwritten());
    }

    /// Whether it has an entry or an overwrite that is not the head of a live key, for the writer.
    fn has_superseded(&self) -> bool {
        self.sum.entries != self.sum.live || self.overwritten.is_set()
    }

    /// This subtree and those below it that `turn` picks, down to a leaf or a child that is missing.
    #[inline]
    fn descend(
        &self,
        mut turn: impl FnMut(&Inner) -> usize + Clone,
    ) -> impl Iterator<Item = &Child> + Clone {
        std::iter::successors(Some(self), move |child| match &*child.node {
            Node::Leaf(_) => None,
            Node::Inner(inner) => inner.children.get(turn(inner)),
        })
    }
}

/// The index. It has no `Clone`, since two writers would add to the same leaves.
#[derive(Debug)]
pub(crate) struct Tree {
    root: Child,
    /// The revision of the last write. Later overwrites in its leaves are not part of this tree.
    newest: Rev,
    entries: u64,
}

impl Default for Tree {
    fn default() -> Self {
        Tree::of(Child::new(Node::Leaf(Leaf::new())))
    }
}

/// A state of the index that can only be read.
#[derive(Debug, Default)]
pub(crate) struct SharedTree(Tree);

impl Clone for SharedTree {
    fn clone(&self) -> Self {
        self.0.share()
    }
}

impl Deref for SharedTree {
    type Target = Tree;

    fn deref(&self) -> &Tree {
        &self.0
    }
}

/// The result of a write into a subtree.
struct Written {
    entry: Entry,
    split: Option<(Sep, Child)>,
}

impl Tree {
    /// The tree of new nodes.
    fn of(root: Child) -> Tree {
        Tree {
            newest: Rev::MIN,
            entries: root.sum.entries,
            root,
        }
    }

    /// The number of live keys.
    pub(crate) fn live(&self) -> u64 {
        self.root.sum.live
    }

    /// The number of entries.
    pub(crate) fn entries(&self) -> u64 {
        self.entries
    }

    /// The index as it is now, for readers.
    pub(crate) fn share(&self) -> SharedTree {
        SharedTree(Tree {
            root: self.root.clone(),
            ..*self
        })
    }

    /// The newest entry of `key` up to main revision `at`, tombstones included.
    pub(crate) fn find(&self, key: &[u8], at: i64) -> Option<Entry> {
        let wanted = Rev::new(at, u32::MAX);
        let mut node = &*self.root.node;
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
                }
            }
        };
        // The misses of the search overlap this way.
        std::hint::black_box(leaf.keys.load());
        let visible = wanted.min(self.newest);
        let end = match leaf.keys.find(key) {
            Ok(number) => match leaf.find(number, wanted, visible) {
                Some(entry) => return Some(entry),
                None => number + 1,
            },
            Err(above) => above,
        };
        let leaf = match next.filter(|_| end == leaf.keys.len())? {
            Node::Leaf(leaf) => leaf,
            Node::Inner(inner) => inner.first_leaf(),
        };
        let is_first = leaf.key_of(0).cmp_bytes(key).is_eq();
        is_first.then(|| leaf.find(0, wanted, visible)).flatten()
    }

    /// The newest entry of `key`, if the key is alive.
    pub(crate) fn head(&self, key: &[u8]) -> Option<Entry> {
        self.find(key, i64::MAX).filter(|entry| !entry.tombstone)
    }

    /// Writes `key` at `rev`, which must be above all revisions in the tree. Returns the new entry.
    /// `guess` saves a search if it is right.
    pub(crate) fn put(&mut self, key: &[u8], rev: Rev, guess: Option<Path>) -> Entry {
        if let Some(entry) = self.overwrite(key, rev, guess) {
            (self.newest, self.entries) = (rev, self.entries + 1);
            return entry;
        }
        self.write(key, rev, |head| match head {
            Some(head) if !head.tombstone => Entry::new(rev, head.create, head.version + 1, false),
            _ => Entry::new(rev, rev.main, 1, false),
        })
    }

    /// Writes a live key in place. `None` is always safe: its leaf is copied then.
    fn overwrite(&self, key: &[u8], rev: Rev, guess: Option<Path>) -> Option<Entry> {
        if let Some(path) = guess {
            let number = path.key?.into();
            let check = |leaf: &Leaf| leaf.has_head(number, key).then_some(number);
            if let Some(entry) = overwrite(path.follow(&self.root), check, rev) {
                return Some(entry);
            }
        }
        let path = self.root.descend(|inner| inner.child_of_head(key));
        overwrite(path, |leaf| leaf.keys.find(key).ok(), rev)
    }

    /// Writes a tombstone for `key`, which must be alive.
    pub(crate) fn delete(&mut self, key: &[u8], rev: Rev) {
        self.write(key, rev, |head| {
            assert!(
                head.is_some_and(|head| !head.tombstone),
                "tombstone at {rev} for a key that is not alive"
            );
            Entry::new(rev, 0, 0, true)
        });
    }

    /// Writes an entry of `key` that the caller has validated, above all revisions in the tree.
    pub(crate) fn set(&mut self, key: &[u8], rev: Rev, entry: Entry) {
        self.write(key, rev, |_| entry);
    }

    fn write(&mut self, key: &[u8], rev: Rev, make: impl FnOnce(Option<&Entry>) -> Entry) -> Entry {
        let written = write(&mut self.root, key, make);
        (self.newest, self.entries) = (rev, self.entries + 1);
        if let Some((sep, right)) = written.split {
            let left = std::mem::replace(&mut self.root, right.clone());
            let seps = std::iter::once(sep.as_ref());
            self.root = Child::new(Node::Inner(Inner::build(seps, vec![left, right])));
        }
        written.entry
    }
}

/// Adds an overwrite to the leaf at the end of a path, and flags the path. `find` returns the number of the
/// key if the leaf has its head.
#[inline]
fn overwrite<'a>(
    path: impl Iterator<Item = &'a Child> + Clone,
    find: impl FnOnce(&Leaf) -> Option<usize>,
    rev: Rev,
) -> Option<Entry> {
    let last = path.clone().last()?;
    let Node::Leaf(leaf) = &*last.node else {
        return None;
    };
    let entry = leaf.overwrite(find(leaf)?, rev)?;
    if !last.overwritten.is_set() {
        path.for_each(|child| child.overwritten.set());
    }
    Some(entry)
}

/// Inserts a new head of `key` into the subtree.
fn write(child: &mut Child, key: &[u8], make: impl FnOnce(Option<&Entry>) -> Entry) -> Written {
    match Arc::make_mut(&mut child.node) {
        Node::Leaf(leaf) => {
            leaf.merge_overwrites();
            let (mut entry, mut was_live) = (None, false);
            leaf.insert(key, |head| {
                was_live = head.is_some_and(|head| !head.tombstone);
                *entry.insert(make(head))
            });
            let entry = entry.expect("made above");
            if leaf.is_too_large() {
                let right = leaf.split(key);
                let left_end = leaf.key_of(leaf.entries.len() - 1);
                let sep = Sep::between(left_end, right.key_of(0), right.entries.at(0).rev());
                let split = Some((sep, Child::new(Node::Leaf(right))));
                child.summarize();
                return Written { entry, split };
            }
            child.sum.live -= u64::from(was_live);
            child.sum.add_entry(&entry, true);
            child.sum.entries = leaf.entries.len() as u64;
            Written { entry, split: None }
        }
        Node::Inner(inner) => {
            let at = inner.child_of_head(key);
            let before = inner.children[at].sum;
            let Written { entry, split } = write(&mut inner.children[at], key, make);
            let Some((sep, right)) = split else {
                let after = inner.children[at].sum;
                child.sum.entries += after.entries - before.entries;
                child.sum.live = child.sum.live + after.live - before.live;
                child.sum.liveness_changed = child.sum.liveness_changed.max(after.liveness_changed);
                return Written { entry, split: None };
            };
            inner.insert(at, &sep, right);
            let split = inner.is_too_large().then(|| {
                let (sep, right) = inner.split(at + 1);
                (sep, Child::new(Node::Inner(right)))
            });
            child.summarize();
            Written { entry, split }
        }
    }
}
