//! The one writer of the index.
//!
//! Most writes go into nodes that readers share, with plain loads and stores that a second writer would
//! race with. So each method that changes a shared node takes `&mut Sole`. Only a [`TreeWriter`] has a
//! [`Sole`], it cannot be cloned, and it is only made of new nodes. A reader's [`Tree`] never becomes one.

use super::{
    Change, Child, Entry, Inner, KeyPlace, Leaf, Located, Overwrite, Path, Summary, Tree, copy,
};
use std::ops::Deref;
use tenet_store::Rev;

/// The index, for its owner. It reads as the [`Tree`] of the last write.
#[derive(Debug)]
pub(crate) struct TreeWriter {
    pub(super) tree: Tree,
    sole: Sole,
}

/// The right to change nodes that readers share.
#[derive(Debug)]
#[cfg_attr(test, derive(Default))]
pub(super) struct Sole(());

impl Default for TreeWriter {
    fn default() -> Self {
        TreeWriter::of(Child::new(Leaf::new()))
    }
}

impl Deref for TreeWriter {
    type Target = Tree;

    fn deref(&self) -> &Tree {
        &self.tree
    }
}

impl TreeWriter {
    /// The writer of new nodes.
    pub(super) fn of(root: Child) -> TreeWriter {
        let tree = Tree {
            newest: Rev::MIN,
            entries: root.sum.get().entries,
            root,
        };
        let sole = Sole(());
        TreeWriter { tree, sole }
    }

    /// The index as it is now, for readers.
    pub(crate) fn share(&self) -> Tree {
        self.tree.clone()
    }

    /// Writes `key` at `rev`, which must be above all revisions in the tree. `guess` saves a search if it
    /// is right.
    pub(crate) fn put(&mut self, key: &[u8], rev: Rev, guess: Option<Path>) -> Change {
        let located = self.tree.locate(key, guess);
        if let Some(change) = located.and_then(|at| self.tree.put_in_place(at, rev, &mut self.sole))
        {
            self.count_write(rev);
            return change;
        }
        self.write(key, rev, located.map(Located::target), |head| {
            Entry::after(head, rev)
        })
    }

    /// Writes a tombstone for `key`, if it is alive. `guess` saves a search if it is right.
    /// Also returns where the key was.
    pub(crate) fn delete(
        &mut self,
        key: &[u8],
        rev: Rev,
        guess: Option<Path>,
    ) -> Option<(Change, Option<Path>)> {
        let located = self.tree.locate(key, guess);
        let path = located.map(|at| at.path);
        if let Some(change) =
            located.and_then(|at| self.tree.delete_in_place(at, rev, &mut self.sole))
        {
            self.count_write(rev);
            return Some((change, path));
        }
        self.tree
            .newest_at(key, located)
            .filter(|head| !head.tombstone)?;
        let tombstone = Entry::new(rev, 0, 0, true);
        let change = self.write(key, rev, located.map(Located::target), |_| tombstone);
        Some((change, path))
    }

    /// Writes the entry that `judge` makes of the newest one of `key`, tombstones included. It must be above all
    /// revisions in the tree.
    /// It searches once, unless `guess` is right, and adds a usual put or deletion in place.
    pub(crate) fn set_judged<E>(
        &mut self,
        key: &[u8],
        guess: Option<Path>,
        judge: impl FnOnce(Option<&Entry>) -> Result<Entry, E>,
    ) -> Result<(), E> {
        let located = self.tree.locate(key, guess);
        let head = self.tree.newest_at(key, located);
        let entry = judge(head.as_ref())?;
        let rev = entry.rev();
        let in_place = match located {
            Some(at) if entry.tombstone => self.tree.delete_in_place(at, rev, &mut self.sole),
            Some(at) if entry == Entry::after(head.as_ref(), rev) => {
                self.tree.put_in_place(at, rev, &mut self.sole)
            }
            _ => None,
        };
        if in_place.is_some() {
            self.count_write(rev);
        } else {
            self.write(key, rev, located.map(Located::target), |_| entry);
        }
        Ok(())
    }

    #[inline]
    fn count_write(&mut self, rev: Rev) {
        (self.tree.newest, self.tree.entries) = (rev, self.tree.entries + 1);
    }

    /// Writes by copying. `target` must be right, if there is one.
    pub(super) fn write(
        &mut self,
        key: &[u8],
        rev: Rev,
        target: Option<(Path, KeyPlace<'_>)>,
        make: impl FnOnce(Option<&Entry>) -> Entry,
    ) -> Change {
        let (path, place) = target.unzip();
        let known = (path.unwrap_or_default(), place);
        let (change, split) = copy::write(&mut self.tree.root, key, known, make);
        self.count_write(rev);
        if let Some((sep, right)) = split {
            let left = std::mem::replace(&mut self.tree.root, right.clone());
            let seps = std::iter::once(sep.as_ref());
            self.tree.root = Child::new(Inner::build(seps, [left, right]));
        }
        change
    }
}

impl Tree {
    /// The newest entry of `key`, tombstones included.
    #[inline]
    fn newest_at(&self, key: &[u8], located: Option<Located<'_, '_>>) -> Option<Entry> {
        match located {
            Some(at) => at.leaf.head(at.place, Rev::MAX),
            None => self.find(key, i64::MAX),
        }
    }

    #[inline(always)]
    fn locate<'k>(&self, key: &'k [u8], guess: Option<Path>) -> Option<Located<'_, 'k>> {
        self.confirm(key, guess)
            .or_else(|| Path::to(&self.root, key))
    }

    #[inline(always)]
    fn put_in_place(&self, at: Located<'_, '_>, rev: Rev, sole: &mut Sole) -> Option<Change> {
        let Some(key) = at.place.new else {
            return self.overwrite_in_place(at, rev, false, sole);
        };
        let (entry, superseded) = (at.leaf.add_key(at.place.number, key, rev, sole)?, None);
        self.update_summaries(at.path, sole, |sum| sum.add_entry(&entry, true));
        Some(Change { entry, superseded })
    }

    #[inline(always)]
    fn delete_in_place(&self, at: Located<'_, '_>, rev: Rev, sole: &mut Sole) -> Option<Change> {
        let change = self.overwrite_in_place(at, rev, true, sole)?;
        self.update_summaries(at.path, sole, |sum| sum.delete_key(rev));
        Some(change)
    }

    /// Adds an overwrite to its leaf, and flags the path to it. `None` is always safe: the leaf is copied then.
    #[inline(always)]
    fn overwrite_in_place(
        &self,
        at: Located<'_, '_>,
        rev: Rev,
        tombstone: bool,
        sole: &mut Sole,
    ) -> Option<Change> {
        let key = at.place.new.is_none().then_some(at.place.number as u16)?;
        let change = at.leaf.overwrite(
            Overwrite {
                rev,
                key,
                tombstone,
            },
            sole,
        )?;
        if !at.end.overwritten.is_set() {
            let subtrees = at.path.follow(&self.root);
            subtrees.for_each(|child| child.overwritten.set(sole));
        }
        Some(change)
    }

    #[inline]
    fn update_summaries(&self, path: Path, sole: &mut Sole, change: impl Fn(&mut Summary)) {
        path.follow(&self.root)
            .for_each(|child| child.sum.update(sole, &change));
    }
}
