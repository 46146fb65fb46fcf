//! Builds an index from entries in order, for recovery.

use super::leaf_keys::{KeysBuilder, Piece};
use super::seps::Sep;
use super::{
    Child, Delta, Entry, INNER_CHILDREN_MAX, Inner, LEAF_ENTRIES_FULL, LEAF_KEY_BYTES_MAX, Leaf,
    Node, Summary, TreeWriter, filled,
};
use tenet_base::key_head::common_len;
use tenet_store::Rev;

/// Builds leaves from entries in order of (key ascending, revision descending).
#[derive(Debug, Default)]
pub(crate) struct Builder {
    /// Those of the current leaf.
    keys: KeysBuilder,
    entries: Vec<Entry>,
    continues: bool,
    last_key: Vec<u8>,
    /// Finished leaves, each with the separator before it.
    leaves: Vec<(Option<Sep>, Child)>,
    /// The separator before the current leaf.
    sep: Option<Sep>,
}

impl Builder {
    /// Adds the next entry.
    #[inline]
    pub(crate) fn push(&mut self, key: &[u8], entry: Entry) {
        self.push_delta(Delta::between(&self.last_key, key), entry);
    }

    /// Adds the next entry, with the difference of its key from the last.
    #[inline(always)]
    pub(crate) fn push_delta(&mut self, key: Delta<'_>, entry: Entry) {
        key.apply(&mut self.last_key);
        let is_new = !key.suffix.is_empty();
        let is_full = self.entries.len() >= filled(LEAF_ENTRIES_FULL)
            || self.keys.keys().byte_len() + key.suffix.len() > LEAF_KEY_BYTES_MAX;
        if (is_full && is_new) || !(1..LEAF_ENTRIES_FULL).contains(&self.entries.len()) {
            self.begin_leaf(key, entry.rev());
        } else if is_new {
            self.keys.push(key);
        }
        let key = self.keys.keys().len() as u16 - 1;
        self.entries.push(Entry { key, ..entry });
    }

    /// The key of the entry that was added last.
    #[inline]
    pub(crate) fn last_key(&self) -> &[u8] {
        &self.last_key
    }

    /// Begins a leaf for this entry of the last key.
    fn begin_leaf(&mut self, key: Delta<'_>, rev: Rev) {
        if !self.entries.is_empty() {
            self.end_leaf();
            self.sep = Some(Sep::before(&self.last_key, key.shared, rev));
            self.continues = key.suffix.is_empty();
        }
        self.keys.push(Delta::of(&self.last_key, 0));
    }

    fn end_leaf(&mut self) {
        let keys = [Piece::Many(self.keys.keys())];
        let leaf = Leaf::of(&keys, &self.entries, self.continues);
        let sum = Summary::of(self.entries.drain(..), self.continues);
        self.leaves
            .push((self.sep.take(), Child::with_summary(sum, leaf.into())));
        self.keys.clear();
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
            let (last_key, key) = (left.last_key(), right.first_key());
            let order = last_key[..].cmp(key);
            if order.then(rev.cmp(&left.entries().at(end).rev())).is_ge() {
                return Err(rev);
            }
            *sep = Some(Sep::before(key, common_len(&last_key, key), rev));
            if order.is_eq() {
                *first = Child::new(right.part(0..right.entries().len(), true));
            }
        }
        self.0.append(&mut next.0);
        Ok(())
    }

    /// The index of these leaves.
    pub(crate) fn into_tree(self) -> TreeWriter {
        let mut level = self.0;
        while level.len() > 1 {
            level = parents(level);
        }
        level
            .pop()
            .map_or_else(TreeWriter::default, |(_, root)| TreeWriter::of(root))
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
