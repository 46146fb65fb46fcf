//! Checks every invariant of an index, for tests.

use super::recent::Write;
use super::seps::SepRef;
use super::{Child, INNER_CHILDREN_MAX, LEAF_ENTRIES_MAX, Leaf, Node, Summary, Tree};
use tenet_store::Rev;

/// The number of nodes and levels of an index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Shape {
    pub(crate) depth: usize,
    pub(crate) leaves: usize,
    pub(crate) inners: usize,
    /// The overwrites that were added in place.
    pub(crate) overwrites: usize,
    /// The tombstones among them.
    pub(crate) tombstones: usize,
    /// The new keys that were added in place.
    pub(crate) new_keys: usize,
}

/// Checks the whole index.
///
/// # Panics
/// If an invariant is violated.
pub(crate) fn check(tree: &Tree) -> Shape {
    let mut check = Check {
        newest: tree.newest,
        liveness_changed: tree.root.sum.get().liveness_changed,
        ..Check::default()
    };
    let (depth, _) = check.child(&tree.root, None, None, true);
    assert_eq!(check.entries, tree.entries());
    Shape {
        depth,
        ..check.shape
    }
}

#[derive(Default)]
struct Check {
    shape: Shape,
    newest: Rev,
    liveness_changed: i64,
    /// The keys so far that were created or deleted in place after the tree was shared.
    later_keys: usize,
    entries: u64,
    /// The last entry so far.
    last: Option<(Vec<u8>, Rev)>,
}

impl Check {
    fn child(
        &mut self,
        child: &Child,
        lower: Option<SepRef<'_>>,
        upper: Option<SepRef<'_>>,
        root: bool,
    ) -> (usize, Summary) {
        let overwrites_before = self.shape.overwrites;
        // Read before the leaves, so that these have every key that it counts.
        let (stored, later_before) = (child.sum.get(), self.later_keys);
        let (depth, sum) = match &child.node {
            Node::Leaf(leaf) => {
                self.shape.leaves += 1;
                assert!(root || leaf.entries().len() > 0, "an empty leaf");
                check_starts(leaf);
                self.shape.overwrites += leaf.recent().up_to(self.newest).overwrites().count();
                self.shape.new_keys += leaf.recent().up_to(self.newest).new_keys().count();
                let overwrites = leaf.recent().up_to(self.newest).overwrites();
                self.shape.tombstones += overwrites.filter(|one| one.tombstone).count();
                let later = leaf.recent().all().filter(|write| match write {
                    Write::NewKey(new) => new.rev > self.newest,
                    Write::Overwrite(one) => one.tombstone && one.rev > self.newest,
                });
                self.later_keys += later.count();
                self.leaf(&leaf.as_of(self.newest), lower, upper);
                (1, leaf.summary(self.newest))
            }
            Node::Inner(inner) => {
                self.shape.inners += 1;
                assert!(inner.children.len() <= INNER_CHILDREN_MAX);
                assert!(
                    inner.children.len() > usize::from(root),
                    "a root with one child"
                );
                assert_eq!(inner.seps.len() + 1, inner.children.len());
                let (mut depths, mut all) = (Vec::new(), Summary::default());
                for (at, child) in inner.children.iter().enumerate() {
                    let lower = at.checked_sub(1).map_or(lower, |at| inner.seps.get(at));
                    let (depth, sum) = self.child(child, lower, inner.upper(at, upper), false);
                    depths.push(depth);
                    all.add(&sum);
                }
                depths.dedup();
                assert_eq!(depths.len(), 1, "leaves at different depths");
                (depths[0] + 1, all)
            }
        };
        if self.later_keys == later_before {
            assert_eq!(stored, sum, "a wrong summary");
        } else if stored.liveness_changed <= self.liveness_changed {
            // The writer may be halfway through an update, and counts the new entry first.
            let entries = sum.entries;
            assert_eq!(Summary { entries, ..stored }, sum, "a wrong summary");
        }
        assert!(
            self.shape.overwrites == overwrites_before || child.overwritten.is_set(),
            "a compaction would skip overwrites"
        );
        (depth, sum)
    }

    fn leaf(&mut self, leaf: &Leaf, lower: Option<SepRef<'_>>, upper: Option<SepRef<'_>>) {
        assert!(leaf.entries().len() <= LEAF_ENTRIES_MAX);
        check_starts(leaf);
        check_keys(leaf);
        self.entries += leaf.entries().len() as u64;
        let used: Vec<u16> = leaf.entries().iter().map(|entry| entry.key).collect();
        assert!(used.is_sorted(), "keys out of order");
        let mut distinct = used.clone();
        distinct.dedup();
        assert_eq!(distinct.len(), leaf.key_count(), "a key without entry");
        let continues = match (&self.last, leaf.entries().iter().next()) {
            (Some((last, _)), Some(_)) => leaf.first_key() == last,
            _ => false,
        };
        assert_eq!(
            leaf.continues(),
            continues,
            "a leaf is wrong about its first key"
        );
        for entry in leaf.entries().iter() {
            let key = leaf.keys().whole(entry.key.into());
            assert!(entry.main > 1 && (entry.tombstone || entry.create <= entry.main));
            assert_eq!(entry.tombstone, entry.version == 0);
            if let Some((last, rev)) = &self.last {
                let ordered = *last < key || (*last == key && *rev > entry.rev());
                assert!(ordered, "{last:?} {rev} before {key:?} {}", entry.rev());
            }
            let above = lower.is_none_or(|lower| is_before(lower, &key, entry.rev()));
            let below = upper.is_none_or(|upper| !is_before(upper, &key, entry.rev()));
            assert!(
                above && below,
                "{key:?} {} outside its separators",
                entry.rev()
            );
            self.last = Some((key, entry.rev()));
        }
    }
}

fn check_keys(leaf: &Leaf) {
    let mut last = Vec::new();
    for (at, stored) in leaf.keys().iter().enumerate() {
        let key = leaf.keys().whole(at);
        assert_eq!(stored, super::Delta::between(&last, &key));
        last = key;
    }
}

fn check_starts(leaf: &Leaf) {
    for key in 0..=leaf.key_count() {
        let before = leaf.entries().keys().filter(|its| usize::from(*its) < key);
        assert_eq!(leaf.start_of(key), before.count());
    }
}

fn is_before(sep: SepRef<'_>, key: &[u8], rev: Rev) -> bool {
    sep.key < key || (sep.key == key && sep.rev >= rev)
}

/// The summary of the whole index, for comparison with a model.
pub(crate) fn totals(tree: &Tree) -> (u64, u64, i64) {
    (
        tree.entries(),
        tree.live(),
        tree.root.sum.get().liveness_changed,
    )
}
