//! Drops the entries that a compaction supersedes, in steps.
//!
//! For each key the newest entry up to the compact revision is kept, unless it is a tombstone below
//! it; older ones are dropped. Subtrees in which every entry is a live head are skipped.
//!
//! The older entries of a key are dropped before its newer ones. So a tombstone whose history
//! continues in the next leaf stays until that history is gone; otherwise the key would be alive
//! again in between.
//!
//! Nodes are rebuilt, not edited, so unchanged ones stay shared with the readers' trees.

use super::seps::SepRef;
use super::{
    Child, Entry, INNER_CHILDREN_MAX, Inner, LEAF_ENTRIES_FULL, LEAF_KEY_BYTES_MAX, Leaf, Node,
    Summary, TreeWriter,
};
use tenet_store::Rev;

/// Where to continue pruning.
#[derive(Clone, Debug)]
pub(crate) struct PruneAt {
    /// The position of the next entry.
    key: Vec<u8>,
    rev: Rev,
    /// If the position is within the history of `key`: whether the entry to keep was already found.
    found: bool,
    /// A tombstone of `key` to be dropped once its history is gone.
    tombstone: Option<(Vec<u8>, Rev)>,
}

impl Default for PruneAt {
    fn default() -> Self {
        PruneAt {
            key: Vec::new(),
            rev: Rev::MAX,
            found: false,
            tombstone: None,
        }
    }
}

/// The result of a pruning step.
#[derive(Debug)]
pub(crate) struct Pruned {
    /// Where to continue; `None` at the end.
    pub(crate) next: Option<PruneAt>,
    /// The dropped entries.
    pub(crate) dropped: Vec<Rev>,
    /// The cost of the step, in entries examined.
    pub(crate) looked: usize,
}

impl TreeWriter {
    /// Drops what is superseded at main revision `at`, examining about `budget` entries.
    pub(crate) fn prune(&mut self, at: i64, from: PruneAt, budget: usize) -> Pruned {
        let mut prune = Prune {
            at,
            budget,
            looked: 0,
            found: from.found,
            tombstones: from.tombstone.into_iter().collect(),
            dropped: Vec::new(),
            entries: Vec::new(),
            stop: None,
        };
        let change = prune.child(&self.tree.root, Some((&from.key, from.rev)), None);
        self.replace_root(change);
        let mut next = prune.stop;
        for (key, rev) in prune.tombstones {
            match &mut next {
                Some(next) if next.rev != Rev::MAX && next.key == key => {
                    next.tombstone = Some((key, rev));
                }
                _ => {
                    prune.dropped.push(rev);
                    let change = remove(&self.tree.root, &key, rev);
                    self.replace_root(change);
                }
            }
        }
        self.tree.entries -= prune.dropped.len() as u64;
        Pruned {
            next,
            dropped: prune.dropped,
            looked: prune.looked.max(1),
        }
    }

    fn replace_root(&mut self, change: Change) {
        match change {
            Change::None => return,
            Change::To(child) => self.tree.root = child,
            Change::Gone => self.tree.root = Child::new(Leaf::new()),
        }
        while let Node::Inner(inner) = &self.tree.root.node {
            let [only] = &inner.children[..] else { break };
            self.tree.root = only.clone();
        }
    }
}

/// The effect of a change on a subtree.
enum Change {
    None,
    To(Child),
    Gone,
}

struct Prune {
    at: i64,
    budget: usize,
    looked: usize,
    /// Whether the entry to keep was found for the last key examined.
    found: bool,
    tombstones: Vec<(Vec<u8>, Rev)>,
    dropped: Vec<Rev>,
    /// Space for those of a leaf.
    entries: Vec<Entry>,
    stop: Option<PruneAt>,
}

impl Prune {
    fn child(
        &mut self,
        child: &Child,
        from: Option<(&[u8], Rev)>,
        upper: Option<SepRef<'_>>,
    ) -> Change {
        if !child.has_superseded() {
            // Only the history of its last key needs to know, and its nodes are not in the cache.
            self.found = upper.is_some_and(|upper| upper.is_inside_key())
                && last_entry(child).is_some_and(|entry| entry.main <= self.at);
            self.looked += 1;
            return Change::None;
        }
        match &child.node {
            // With the keys as they are, one copy is enough.
            Node::Leaf(leaf)
                if from.is_none() && leaf.recent().all().new_keys().next().is_none() =>
            {
                self.leaf(leaf, None, upper)
            }
            Node::Leaf(leaf) => self.leaf(&leaf.as_of(Rev::MAX), from, upper),
            Node::Inner(inner) => self.inner(inner, from, upper),
        }
    }

    fn inner(
        &mut self,
        inner: &Inner,
        from: Option<(&[u8], Rev)>,
        upper: Option<SepRef<'_>>,
    ) -> Change {
        let start = from.map_or(0, |(key, rev)| inner.child_at(key, rev));
        let mut changes = Vec::new();
        for (at, child) in inner.children.iter().enumerate().skip(start) {
            if at > start && self.looked >= self.budget {
                let next = inner.seps.get(at - 1).expect("one before each child");
                self.stop.get_or_insert_with(|| PruneAt {
                    key: next.key.to_vec(),
                    rev: next.rev,
                    found: self.found,
                    tombstone: None,
                });
                break;
            }
            let mut later = inner.children[at + 1..].iter();
            if child.has_superseded()
                && let Some(next) = later.find(|next| next.has_superseded())
            {
                next.node.prefetch();
            }
            match self.child(child, from.filter(|_| at == start), inner.upper(at, upper)) {
                Change::None => {}
                Change::To(child) => changes.push((at, Some(child))),
                Change::Gone => changes.push((at, None)),
            }
        }
        rebuild(inner, changes)
    }

    fn leaf(
        &mut self,
        leaf: &Leaf,
        from: Option<(&[u8], Rev)>,
        upper: Option<SepRef<'_>>,
    ) -> Change {
        let start = from.map_or(0, |(key, rev)| leaf.lower_bound(key, rev));
        let mut entries = std::mem::take(&mut self.entries);
        leaf.list_entries(&mut entries);
        self.looked += entries.len() - start;
        let (mut current, mut kept) = (leaf.key_number_before(start), start);
        for at in start..entries.len() {
            let entry = entries[at];
            self.found &= current.replace(entry.key) == Some(entry.key);
            if self.keeps(leaf, &entry, upper) {
                entries[kept] = entry;
                kept += 1;
            } else {
                self.dropped.push(entry.rev());
            }
        }
        let change = match kept {
            0 => Change::Gone,
            _ if kept == entries.len() => Change::None,
            _ => {
                let leaf = leaf.with_only(&mut entries[..kept]);
                let sum = Summary::of(entries[..kept].iter().copied(), leaf.continues());
                Change::To(Child::with_summary(sum, leaf.into()))
            }
        };
        self.entries = entries;
        change
    }

    /// Decides whether to keep an entry. Must be called in order.
    fn keeps(&mut self, leaf: &Leaf, entry: &Entry, upper: Option<SepRef<'_>>) -> bool {
        if entry.main > self.at {
            return true;
        }
        if std::mem::replace(&mut self.found, true) {
            return false;
        }
        if !entry.tombstone || entry.main == self.at {
            return true;
        }
        let goes_on = entry.key as usize == leaf.key_count() - 1
            && upper.is_some_and(|upper| upper.is_inside_key() && leaf.last_key() == upper.key);
        if goes_on {
            self.tombstones.push((leaf.last_key(), entry.rev()));
        }
        goes_on
    }
}

fn last_entry(child: &Child) -> Option<Entry> {
    match &child.node {
        Node::Leaf(leaf) => leaf.entries().iter().next_back(),
        Node::Inner(inner) => inner.last_leaf().entries().iter().next_back(),
    }
}

/// Removes the one entry at (`key`, `rev`).
fn remove(child: &Child, key: &[u8], rev: Rev) -> Change {
    match &child.node {
        Node::Leaf(leaf) => {
            let leaf = leaf.as_of(Rev::MAX);
            let at = leaf.lower_bound(key, rev);
            let mut kept = Vec::from_iter(leaf.entries().iter());
            let entry = kept.get(at);
            assert!(
                entry.is_some_and(|entry| entry.rev() == rev),
                "tombstone {rev} is missing in the index; found {entry:?} in its place"
            );
            if leaf.entries().len() == 1 {
                return Change::Gone;
            }
            kept.remove(at);
            Change::To(Child::new(leaf.with_only(&mut kept)))
        }
        Node::Inner(inner) => {
            let at = inner.child_at(key, rev);
            match remove(&inner.children[at], key, rev) {
                Change::None => Change::None,
                Change::To(child) => rebuild(inner, vec![(at, Some(child))]),
                Change::Gone => rebuild(inner, vec![(at, None)]),
            }
        }
    }
}

/// Rebuilds an inner node of which some children changed or were removed. A changed child is joined
/// with a neighbour if both fit into one node with space to spare.
fn rebuild(inner: &Inner, changes: Vec<(usize, Option<Child>)>) -> Change {
    if changes.is_empty() {
        return Change::None;
    }
    inner.prefetch_counts();
    let mut changes = changes.into_iter().peekable();
    // Each child with the separator before it, which the first one does not need.
    let mut seps = Vec::with_capacity(inner.children.len());
    let mut children: Vec<Child> = Vec::with_capacity(inner.children.len());
    let mut last_changed = false;
    for (at, child) in inner.children.iter().enumerate() {
        let changed = changes.next_if(|(changed, _)| *changed == at);
        let is_changed = changed.is_some();
        let child = match changed {
            Some((_, Some(child))) => child,
            Some((_, None)) => continue,
            None => child.clone(),
        };
        let Some(last) = children.last_mut() else {
            children.push(child);
            last_changed = is_changed;
            continue;
        };
        let sep = inner.seps.get(at - 1).expect("one before each child");
        let joined = if is_changed || last_changed {
            join(last, sep, &child)
        } else {
            None
        };
        if let Some(joined) = joined {
            *last = joined;
            last_changed = true;
        } else {
            seps.push(sep);
            children.push(child);
            last_changed = is_changed;
        }
    }
    if children.is_empty() {
        return Change::Gone;
    }
    Change::To(Child::new(Inner::build(seps.iter().copied(), children)))
}

/// Joins two neighbours into one node, if that stays a quarter below the maximum size.
fn join(left: &Child, sep: SepRef<'_>, right: &Child) -> Option<Child> {
    let fits = |sum: usize, max: usize| sum <= max - max / 4;
    let node = match (&left.node, &right.node) {
        (Node::Leaf(left), Node::Leaf(right)) => {
            let entries = left.len() + right.len();
            let key_bytes = left.keys().byte_len() + right.keys().byte_len();
            if !fits(entries, LEAF_ENTRIES_FULL) || !fits(key_bytes, LEAF_KEY_BYTES_MAX) {
                return None;
            }
            Node::from(left.join(right))
        }
        (Node::Inner(left), Node::Inner(right)) => {
            let children = left.children.len() + right.children.len();
            if !fits(children - 1, INNER_CHILDREN_MAX) {
                return None;
            }
            // The two children at the seam may fit into one node in turn.
            let (last, first) = (&left.children[left.children.len() - 1], &right.children[0]);
            let seam = join(last, sep, first);
            if seam.is_none() && !fits(children, INNER_CHILDREN_MAX) {
                return None;
            }
            Node::from(left.join(sep, right, seam))
        }
        _ => unreachable!("all leaves of the index are at one depth"),
    };
    Some(Child::new(node))
}
