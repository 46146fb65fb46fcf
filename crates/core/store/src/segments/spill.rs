//! Moves the records of a store that is filled at once out of memory, until its first flush.
//!
//! A *draft* is the file of a segment without its header, directory and footer: the flush adds
//! these and gives it its name, so the records are written once. Records in any other scratch space
//! are copied by the flush.

use super::{FILE_BYTES, Released, Store, runs};
use crate::directory::DirectoryBuilder;
use crate::file::HEADER_BYTES;
use crate::segment::{Segment, Stored};
use crate::view::Placed;
use bytes::Bytes;
use std::sync::Arc;
use tenet_base::disk::{DiskError, Drafts, FilePath, Scratch};

/// Bytes that are collected for a draft.
const DRAFT_BYTES: u64 = FILE_BYTES / if cfg!(test) { 16 } else { 1 };

impl Store {
    /// Moves whole segments out of memory until the next flush makes them durable. For a store that
    /// was never flushed. What a view shares stays in memory until that view is gone.
    ///
    /// # Errors
    /// If a segment cannot be written; it stays in memory then.
    pub fn spill(&mut self, scratch: &mut dyn Scratch) -> Result<(), DiskError> {
        if let Some(drafts) = scratch.drafts().filter(|_| self.releases == 0)
            && (self.bytes - self.drafted_bytes < DRAFT_BYTES || self.draft(drafts).is_ok())
        {
            return Ok(());
        }
        let sealed = Arc::make_mut(&mut self.list.sealed);
        for placed in sealed[self.stored..].iter_mut().rev() {
            if !placed.segment.spill(scratch)? {
                break;
            }
        }
        Ok(())
    }

    /// Moves the last records of a store that was filled with [`Store::spill`] into drafts.
    ///
    /// # Errors
    /// If a draft cannot be written; its records stay in memory then.
    pub fn spill_rest(&mut self, drafts: &mut dyn Drafts) -> Result<(), DiskError> {
        self.end_batch();
        self.draft(drafts)
    }

    /// Replaces the segments in memory at the end of the list by drafts.
    fn draft(&mut self, drafts: &mut dyn Drafts) -> Result<(), DiskError> {
        assert!(
            self.releases == 0,
            "a store was spilled after records were released"
        );
        self.seal_tail();
        let sealed = Arc::make_mut(&mut self.list.sealed);
        let outside = |placed: &Placed| !placed.segment.is_in_memory();
        let mut at = sealed.iter().rposition(outside).map_or(0, |last| last + 1);
        while let Some(run) = { runs(&sealed[at..]).next() } {
            let replaced = at..at + run.len();
            let draft = write_draft(run, &self.dir, drafts)?;
            sealed.splice(replaced.clone(), [Placed::new(draft, 0)]);
            self.released.splice(replaced, [Released::default()]);
            at += 1;
        }
        self.drafted_bytes = self.bytes;
        Ok(())
    }
}

/// Writes segments in memory as one draft.
fn write_draft(
    run: &[Placed],
    dir: &FilePath,
    drafts: &mut dyn Drafts,
) -> Result<Segment, DiskError> {
    let mut directory = DirectoryBuilder::default();
    let mut pieces = vec![Bytes::from_static(&[0; HEADER_BYTES as usize])];
    for Placed { segment, .. } in run {
        directory.extend(segment.directory());
        pieces.push(segment.verified_bytes());
    }
    let (path, reader) = drafts.write(dir, &pieces)?;
    let directory = directory.cut().expect("segments have records");
    Ok(Segment::stored(directory, Stored::draft(path, reader)))
}
