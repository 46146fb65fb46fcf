//! The records in files that the durable index lacks, which a start adds to it.

use super::Store;
use crate::directory::Directory;
use crate::file::{FileId, SegmentMeta};
use crate::hints::{HintOf, HintReader};
use crate::{ReadError, Rev, View};
use std::ops::Range;
use tenet_base::disk::DiskView;

/// The records of one file that are newer than the durable index. There is at least one.
#[derive(Debug)]
pub struct Unindexed<'a> {
    view: &'a View,
    directory: &'a Directory,
    slots: Range<usize>,
    hints: Option<HintReader>,
}

impl Store {
    /// Makes later jobs write hint files, with which [`Unindexed::visit`] reads less.
    pub fn set_hint_of(&mut self, hint_of: HintOf) {
        self.hints.hint_of = Some(hint_of);
    }

    /// The files with records that are newer than the durable index, oldest first.
    #[must_use]
    pub fn unindexed(&self, disk: &dyn DiskView) -> Vec<Unindexed<'_>> {
        let files = self.unindexed_files().map(|(meta, directory)| Unindexed {
            view: &self.list,
            directory,
            slots: directory.lower_bound(self.first_unindexed())..directory.len(),
            hints: self
                .hints
                .files
                .get(&meta.id)
                .and_then(|_| HintReader::open(disk, &self.dir, *meta)),
        });
        files.collect()
    }

    /// Bytes of the records that are newer than the durable index.
    #[must_use]
    pub fn bytes_behind_index(&self) -> u64 {
        self.list.data_bytes_from(self.first_unindexed()) + self.pending.data_bytes() as u64
    }

    /// Keeps a hint file that was found at the start, if it is still needed.
    pub(crate) fn keep_hints(&mut self, segment: FileId) -> bool {
        let is_needed = self.unindexed_files().any(|(meta, _)| meta.id == segment);
        is_needed && self.hints.files.insert(segment)
    }

    fn first_unindexed(&self) -> Rev {
        Rev::new(self.manifest.index.revision.get().saturating_add(1), 0)
    }

    fn unindexed_files(&self) -> impl Iterator<Item = (&SegmentMeta, &Directory)> {
        let files = self.manifest.segments.iter().zip(&*self.list.sealed);
        let files = files.map(|(meta, placed)| (meta, placed.segment.directory()));
        files.filter(|(_, directory)| directory.last_main() > self.manifest.index.revision.get())
    }
}

impl Unindexed<'_> {
    /// How many there are.
    #[must_use]
    pub fn records(&self) -> usize {
        self.slots.len()
    }

    /// Passes each to `visit`, oldest first: its revision, whether it is a tombstone, and its hint or else all
    /// its bytes.
    ///
    /// # Errors
    /// The first of `visit`, or if a record without a hint cannot be read.
    pub fn visit(
        &self,
        mut visit: impl FnMut(Rev, bool, &[u8]) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let directory = self.directory;
        let visit_hints = |hints: &[&[u8]]| {
            let mut slots = self.slots.clone();
            slots.try_for_each(|at| visit(directory.rev(at), directory.is_tombstone(at), hints[at]))
        };
        if let Some(visited) = self.hints.as_ref().and_then(|file| file.read(visit_hints)) {
            return visited;
        }
        let records = self.view.scan(directory.rev(self.slots.start));
        for record in records.take(self.records()) {
            let record = record?;
            visit(record.rev, record.tombstone, &record.data)?;
        }
        Ok(())
    }
}
