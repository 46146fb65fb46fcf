//! Builds an index from entries in order, for recovery.

use super::inner::Sep;
use super::{
    Child, Entry, INNER_CHILDREN_MAX, Inner, KeyRef, LEAF_ENTRIES_MAX, LEAF_KEY_BYTES_MAX, Leaf,
    Node, Summary, Tree, filled,
};
use tenet_store::Rev;

/// Builds leaves from entries in order of (key ascending, revision descending).
#[derive(Debug, Default)]
pub(crate) struct Builder {
    /// The keys of the current leaf, one after the other, and where each starts.
    key_bytes: Vec<u8>,
    key_starts: Vec<usize>,
    entries: Vec<Entry>,
    continues: bool,
    /// Finished leaves, each with the separator before it.
    leaves: Vec<(Option<Sep>, Child)>,
    /// The separator before the current leaf.
    sep: Option<Sep>,
}

impl Builder {
    /// Adds the next entry. `same` says whether the one before has the same key.
    #[inline(always)]
    pub(crate) fn push(&mut self, key: &[u8], same: bool, entry: Entry) {
        let full = self.entries.len() >= filled(LEAF_ENTRIES_MAX)
            || self.key_bytes.len() + key.len() > LEAF_KEY_BYTES_MAX;
        let overfull = self.entries.len() >= LEAF_ENTRIES_MAX;
        if !self.entries.is_empty() && ((full && !same) || overfull) {
            self.begin_leaf(key, same, entry.rev());
        }
        if !same || self.key_starts.is_empty() {
            self.key_starts.push(self.key_bytes.len());
            self.key_bytes.extend_from_slice(key);
        }
        self.entries.push(Entry {
            key: (self.key_starts.len() - 1) as u16,
            ..entry
        });
    }

    /// The key of the entry that was added last, which must exist.
    #[inline]
    pub(crate) fn last_key(&self) -> &[u8] {
        &self.key_bytes[self.key_starts[self.key_starts.len() - 1]..]
    }

    /// Ends the current leaf before this entry.
    fn begin_leaf(&mut self, key: &[u8], same: bool, rev: Rev) {
        let sep = Sep::between(KeyRef::of(self.last_key()), KeyRef::of(key), rev);
        self.end_leaf();
        (self.sep, self.continues) = (Some(sep), same);
    }

    fn end_leaf(&mut self) {
        let count = self.key_starts.len();
        self.key_starts.push(self.key_bytes.len());
        let key = |at| KeyRef::of(&self.key_bytes[self.key_starts[at]..self.key_starts[at + 1]]);
        let leaf = Leaf::of(count, key, &self.entries, self.continues);
        let sum = Summary::of(self.entries.drain(..), self.continues);
        self.leaves
            .push((self.sep.take(), Child::with_summary(sum, leaf.into())));
        self.key_starts.clear();
        self.key_bytes.clear();
    }

    /// The leaves of all entries added.
    pub(crate) fn finish(mut self) -> Built {
        if !self.entries.is_empty() {
            self.end_leaf();
        }
        Built(self.leaves)
    }
}

/// Leaves in order, each but the first with the separator before it.
#[derive(Debug, Default)]
pub(crate) struct Built(Vec<(Option<Sep>, Child)>);

impl Built {
    /// Adds the leaves of the next entries, which may go on with the history of the last key. If they do
    /// not come after these, the error is the revision of their first.
    pub(crate) fn append(&mut self, mut next: Built) -> Result<(), Rev> {
        if let (Some((_, last)), Some((sep, first))) = (self.0.last(), next.0.first_mut()) {
            let (Node::Leaf(left), Node::Leaf(right)) = (&last.node, &first.node) else {
                unreachable!("only leaves were built");
            };
            let (end, rev) = (left.entries().len() - 1, right.entries().at(0).rev());
            let order = left.key_of(end).cmp_bytes(&right.key_of(0).to_vec());
            if order.then(rev.cmp(&left.entries().at(end).rev())).is_ge() {
                return Err(rev);
            }
            *sep = Some(Sep::between(left.key_of(end), right.key_of(0), rev));
            if order.is_eq() {
                *first = Child::new(right.part(0..right.entries().len(), true));
            }
        }
        self.0.append(&mut next.0);
        Ok(())
    }

    /// The index of these leaves.
    pub(crate) fn into_tree(self) -> Tree {
        let mut level = self.0;
        while level.len() > 1 {
            level = parents(level);
        }
        level
            .pop()
            .map_or_else(Tree::default, |(_, root)| Tree::of(root))
    }
}

/// The inner nodes above a level, each with the separator before it.
fn parents(level: Vec<(Option<Sep>, Child)>) -> Vec<(Option<Sep>, Child)> {
    let mut above = Vec::with_capacity(level.len() / filled(INNER_CHILDREN_MAX) + 1);
    let mut rest = level.into_iter().peekable();
    while rest.peek().is_some() {
        let mut group: Vec<(Option<Sep>, Child)> =
            rest.by_ref().take(filled(INNER_CHILDREN_MAX)).collect();
        let before = group[0].0.take();
        let (seps, children): (Vec<Option<Sep>>, Vec<Child>) = group.into_iter().unzip();
        let seps = seps.iter().flatten().map(Sep::as_ref);
        above.push((before, Child::new(Inner::build(seps, children))));
    }
    above
}
