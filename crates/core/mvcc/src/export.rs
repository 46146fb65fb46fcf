//! Exports the keys in the form of etcd's bucket `key`, for a snapshot that etcd can restore.
//!
//! The export holds what a finished compaction at the compact revision leaves, in revision order:
//! superseded revisions and tombstones above it are included, and the progress of the physical
//! compaction makes no difference. Both passes of a snapshot writer see the same entries, since
//! they read one immutable view.

use crate::View;
use crate::hash::kept_records;
use crate::record::bucket_key;
use std::ops::ControlFlow;
use std::sync::{Mutex, PoisonError};
use tenet_store::{ReadAhead, ReadError, RecordInfo, RecordSet, Rev};

/// The entries of one view.
#[derive(Debug)]
pub struct Export {
    store: tenet_store::View,
    compacted: i64,
    kept: RecordSet,
    /// What the last call of [`Export::entries`] has read ahead.
    ahead: Mutex<ReadAhead>,
}

/// Where to continue an [`Export`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExportPosition(Rev);

impl ExportPosition {
    /// Before the first entry.
    pub const START: ExportPosition = ExportPosition(Rev::MIN);
}

impl View {
    /// Starts an export. Reads the whole index, so it belongs on a thread that may be busy for
    /// long.
    #[must_use]
    pub fn export(&self) -> Export {
        Export {
            store: self.store.clone(),
            compacted: self.compacted,
            kept: kept_records(&self.tree, &self.store, self.compacted),
            ahead: Mutex::default(),
        }
    }
}

impl Export {
    fn shows(&self, info: &RecordInfo) -> bool {
        info.rev.main > self.compacted || self.kept.contains(info.place)
    }

    /// All entries in revision order, without their values.
    pub(crate) fn infos(&self) -> impl Iterator<Item = RecordInfo> + '_ {
        let infos = self.store.scan_infos(Rev::MIN);
        infos.filter(|info| self.shows(info))
    }

    /// Calls `see` with the key of each entry and the length of its value. Reads no value.
    ///
    /// # Errors
    /// The first error that `see` returns.
    pub fn lengths<E>(&self, mut see: impl FnMut(&[u8], usize) -> Result<(), E>) -> Result<(), E> {
        for info in self.infos() {
            let (key, len) = bucket_key(info.rev, info.tombstone);
            see(&key[..len], info.len)?;
        }
        Ok(())
    }

    /// Calls `see` with the entries from a position on. If `see` breaks, it has consumed that
    /// entry. Returns the position to continue from, `None` at the end.
    ///
    /// # Errors
    /// If a value cannot be read.
    ///
    /// # Panics
    /// If the bytes of a record have changed in memory: a backup must not spread the damage.
    pub fn entries(
        &self,
        from: ExportPosition,
        mut see: impl FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<Option<ExportPosition>, ReadError> {
        let ahead = || self.ahead.lock().unwrap_or_else(PoisonError::into_inner);
        let mut scan = self.store.scan_once(from.0, std::mem::take(&mut *ahead()));
        // Gigabytes may be compacted and not rewritten yet. A peer would not wait while they are read.
        while let Some(record) = scan.next_wanted(|info| self.shows(info)) {
            let record = record?;
            record.verify();
            let (key, len) = bucket_key(record.rev, record.tombstone);
            if see(&key[..len], &record.data).is_break() {
                *ahead() = scan.pause();
                let Rev { main, sub } = record.rev;
                return Ok(Some(ExportPosition(Rev::new(main, sub + 1))));
            }
        }
        Ok(None)
    }
}
