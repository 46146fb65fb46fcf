//! Recovers the index from its file (see [`crate::index_file`] for the format) and from the records
//! after it.
//!
//! Checked are the checksums and numbering of chunks, the order of entries, that the store has a
//! record for each, and that every record after the index follows from the previous state of its
//! key. The records that the index names are not read: that would make a start as slow as reading
//! everything.

mod behind;
mod decode;
mod file;
mod named;

use crate::Mvcc;
use behind::Behind;
use tenet_base::disk::{DiskView, FilePath};
use tenet_base::incidents::{Incident, planted};
use tenet_store::{Opened, ReadError};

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
        let (head, mut tree, mut live) = file::read(disk, &path, &view, records)?;
        let cut = manifest.cut;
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
        let behind = Behind {
            view: &view,
            path: &path,
            index_revision: head.revision,
            cut_revision: cut.revision.get(),
        };
        let (mut behind_index, mut newest_put) = (0, head.revision);
        behind.add_to(&mut tree, disk.cores(), |change| {
            live.insert(change.place);
            behind_index += 1;
            if !change.tombstone {
                newest_put = change.rev.main;
            }
        })?;
        store.recovered(&live, behind_index);
        let revision = match planted(Incident::RevisionOfKeys) {
            true => newest_put,
            false => cut.revision.get(),
        };
        let mut mvcc = Mvcc::from_parts(tree, store, revision, compacted);
        if compacted > head.compacted {
            mvcc.maintenance.resume(compacted);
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
