//! Recovers the index from its file (see [`crate::index_file`] for the format) and from the records
//! after it. These are sorted first, and merged with the file while it is decoded: each leaf is built once.
//!
//! Checked are the checksums and numbering of chunks, the order of entries, that the store has a
//! record for each, and that every record after the index follows from the previous state of its
//! key. The records that the index names are not read: that would make a start as slow as reading
//! everything. Neither are later ones that have hints.

mod behind;
mod decode;
mod entries;
mod file;
mod merge;
mod named;
mod run;

use crate::Mvcc;
use behind::Behind;
use file::IndexFile;
use tenet_base::disk::{DiskView, FilePath};
use tenet_base::incidents::{Incident, planted};
use tenet_store::{Opened, ReadError, Rev};

impl Mvcc {
    /// Recovers the store at its cut and publishes it.
    ///
    /// # Errors
    /// If a file cannot be read, is damaged, or does not match the others.
    pub fn recover(disk: &dyn DiskView, opened: Opened) -> Result<Mvcc, ReadError> {
        let Opened {
            mut store,
            manifest,
            index: path,
            ..
        } = opened;
        let view = store.view();
        let records = manifest.segments.iter().map(|file| file.records).sum();
        let file = IndexFile::open(disk, &path)?;
        let (head, cut) = (file.head, manifest.cut);
        let compacted = cut.compacted.map_or(-1, |at| at.get());
        if head.revision != manifest.index.revision.get()
            || head.revision > cut.revision.get()
            || head.compacted > compacted
        {
            let reason = format!(
                "it is of revision {} compacted at {}, the manifest says {} for a store at {} \
                 compacted at {compacted}",
                head.revision, head.compacted, manifest.index.revision, cut.revision
            );
            return Err(damaged(&path, 0, reason));
        }
        let (runs, behind_index) = Behind {
            files: &store.unindexed(disk),
            path: &path,
            cut_revision: cut.revision.get(),
        }
        .runs(disk.cores())?;
        let (tree, live) = file.merge((&runs, behind_index), &view, records)?;
        assert_eq!(
            tree.entries(),
            live.len() as u64,
            "the index has not one entry for each record: its merge has lost or repeated some"
        );
        store.recovered(&live, behind_index);
        let revision = match planted(Incident::RevisionOfKeys) {
            true => {
                let later = view.scan_infos(Rev::new(head.revision + 1, 0));
                let newest_put = later.filter(|info| !info.tombstone).last();
                newest_put.map_or(head.revision, |info| info.rev.main)
            }
            false => cut.revision.get(),
        };
        let mut mvcc = Mvcc::from_parts(tree, store, revision, compacted);
        if compacted > head.compacted {
            mvcc.maintenance.resume(compacted, mvcc.added_entries());
        }
        mvcc.publish(cut.applied, cut.term);
        Ok(mvcc)
    }
}

fn damaged(path: &FilePath, offset: u64, reason: impl Into<String>) -> ReadError {
    ReadError::Damaged {
        path: path.clone(),
        offset,
        reason: reason.into(),
    }
}
