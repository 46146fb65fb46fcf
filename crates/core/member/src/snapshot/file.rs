//! Writes a snapshot as a bbolt file, which etcd's tools and Tenet's can restore.
//!
//! The file has the state at one applied index. It is generated from an immutable view on a
//! blocking thread, while the applier continues. It is generated piece by piece: only one piece and
//! the pages that are being filled are in memory.

use super::SnapshotError;
use super::walk::{Sink, Walk};
use crate::snapshot::entries::SNAPSHOT_STEP_BYTES;
use bytes::Bytes;
use std::fmt;
use tenet_base::sizes::SNAPSHOT_BLOB_BYTES;
use tenet_bolt::{Plan, Planner, WriteError, Writer};
use tenet_state::{Export, TableBucket};

/// An iterator over the pieces of a snapshot file. The length of every piece but the last is a
/// multiple of `SNAPSHOT_BLOB_BYTES`.
pub struct SnapshotFile {
    walk: Walk,
    plan: Plan,
    /// `None` after the last piece.
    writer: Option<Writer>,
}

impl fmt::Debug for SnapshotFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SnapshotFile")
            .field("applied", &self.walk.export.applied)
            .field("plan", &self.plan)
            .finish_non_exhaustive()
    }
}

impl SnapshotFile {
    /// Computes the layout of the file, which visits every key.
    ///
    /// # Errors
    /// If an entry does not fit into the format.
    pub fn plan(export: Export) -> Result<Self, SnapshotError> {
        let walk = Walk::new(export);
        let mut planner = Planner::new();
        plan_tables(&mut planner, &walk.export.before_keys)?;
        planner.bucket(Export::KEYS.as_bytes());
        walk.keys
            .lengths(|key, value_len| planner.entry(key, value_len))?;
        plan_tables(&mut planner, &walk.export.after_keys)?;
        let plan = planner.finish()?;
        Ok(SnapshotFile {
            walk,
            plan,
            writer: Some(Writer::new(plan)),
        })
    }

    /// The length of the file.
    #[must_use]
    pub fn len_bytes(&self) -> u64 {
        self.plan.len_bytes()
    }

    /// The next piece. Returns the writer unless it was the last.
    fn piece(&mut self, mut writer: Writer) -> Result<(Bytes, Option<Writer>), SnapshotError> {
        match self.walk.fill(&mut writer)? {
            true => Ok((writer.take(SNAPSHOT_BLOB_BYTES), Some(writer))),
            false => Ok((writer.finish()?, None)),
        }
    }
}

impl Sink for Writer {
    fn bucket(&mut self, name: &str) -> Result<(), WriteError> {
        self.bucket(name.as_bytes())
    }

    fn entry(&mut self, key: &[u8], value: &[u8]) -> Result<(), WriteError> {
        self.entry(key, value)
    }

    fn is_full(&self) -> bool {
        self.ready_bytes() >= SNAPSHOT_STEP_BYTES
    }
}

impl Iterator for SnapshotFile {
    type Item = Result<Bytes, SnapshotError>;

    fn next(&mut self) -> Option<Self::Item> {
        let writer = self.writer.take()?;
        Some(self.piece(writer).map(|(bytes, writer)| {
            self.writer = writer;
            bytes
        }))
    }
}

fn plan_tables(planner: &mut Planner, buckets: &[TableBucket]) -> Result<(), WriteError> {
    for bucket in buckets {
        planner.bucket(bucket.name.as_bytes());
        for (key, value) in &bucket.entries {
            planner.entry(key, value.len())?;
        }
    }
    Ok(())
}
