//! Iterates over a state in the order of both snapshot forms: bucket by bucket, as in etcd's
//! database.

use super::SnapshotError;
use std::ops::ControlFlow;
use tenet_bolt::WriteError;
use tenet_mvcc::ExportPosition;
use tenet_state::{Export, TableBucket};

/// The destination of a state.
pub(super) trait Sink {
    /// Starts a bucket.
    fn bucket(&mut self, name: &str) -> Result<(), WriteError>;
    /// Adds an entry to the bucket.
    fn entry(&mut self, key: &[u8], value: &[u8]) -> Result<(), WriteError>;
    /// Whether a piece is ready.
    fn is_full(&self) -> bool;
}

/// One pass over a state.
#[derive(Debug)]
pub(super) struct Walk {
    pub(super) export: Export,
    pub(super) keys: tenet_mvcc::Export,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    BeforeKeys,
    Keys(ExportPosition),
    AfterKeys,
    Done,
}

impl Walk {
    /// Starts a pass, which visits the whole index.
    pub(super) fn new(export: Export) -> Self {
        Walk {
            keys: export.keys.export(),
            export,
            stage: Stage::BeforeKeys,
        }
    }

    /// Writes until the sink is full. Returns whether there is more.
    pub(super) fn fill(&mut self, sink: &mut impl Sink) -> Result<bool, SnapshotError> {
        while !sink.is_full() {
            self.stage = match self.stage {
                Stage::BeforeKeys => {
                    write_tables(sink, &self.export.before_keys)?;
                    sink.bucket(Export::KEYS)?;
                    Stage::Keys(ExportPosition::START)
                }
                Stage::Keys(from) => match write_keys(sink, &self.keys, from)? {
                    Some(next) => Stage::Keys(next),
                    None => Stage::AfterKeys,
                },
                Stage::AfterKeys => {
                    write_tables(sink, &self.export.after_keys)?;
                    Stage::Done
                }
                Stage::Done => return Ok(false),
            };
        }
        Ok(true)
    }
}

fn write_tables(sink: &mut impl Sink, buckets: &[TableBucket]) -> Result<(), WriteError> {
    for bucket in buckets {
        sink.bucket(bucket.name)?;
        for (key, value) in &bucket.entries {
            sink.entry(key, value)?;
        }
    }
    Ok(())
}

/// Writes keys until the sink is full. Returns the position to continue from.
fn write_keys(
    sink: &mut impl Sink,
    keys: &tenet_mvcc::Export,
    from: ExportPosition,
) -> Result<Option<ExportPosition>, SnapshotError> {
    let mut failed = None;
    let next = keys.entries(from, |key, value| {
        if let Err(error) = sink.entry(key, value) {
            failed = Some(error);
            return ControlFlow::Break(());
        }
        match sink.is_full() {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    });
    match failed {
        Some(error) => Err(error.into()),
        None => Ok(next?),
    }
}
