//! Runs the steps of [a repair](tenet_member::repair) on a data directory that no member runs on.

use crate::DataDir;
use crate::error::{RestoreError, StartError};
use crate::new_cluster::NewDirectory;
use crate::restore::write_files;
use bytes::Bytes;
use std::sync::Arc;
use tenet_base::disk::{DiskError, DiskOp};
use tenet_disk::{LateWrites, RealDisk, ScratchFile};
use tenet_member::repair::files;
use tenet_member::repair::recovery::Recovery;
use tenet_member::{
    Identity, JobRunner, Options, Receiver, StoreJob, TakeInError, Waiter, store_dir,
};
use tenet_proto::raftpb::Snapshot;

/// Why a store was not rebuilt.
#[derive(Debug, thiserror::Error)]
pub enum RebuildError {
    /// What the peer has sent is incomplete or invalid.
    #[error(transparent)]
    Received(TakeInError),
    /// This member's own disk has failed, or is full.
    #[error("{0}; {remedy}", remedy = .0.remedy())]
    Disk(#[from] RestoreError),
}

impl DataDir {
    /// Its files, to be read.
    #[must_use]
    pub fn view(&self) -> RealDisk {
        RealDisk::new(self.roots.clone(), Arc::default(), true)
    }

    /// Runs operations on files that no actor has open.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn run(&self, ops: Vec<DiskOp>) -> Result<(), DiskError> {
        self.view().run(ops)
    }

    /// Sets all data of the member aside.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn set_member_aside(&self) -> Result<(), DiskError> {
        loop {
            match files::set_member_aside(&self.view())? {
                ops if ops.is_empty() => return Ok(()),
                ops => self.run(ops)?,
            }
        }
    }

    /// Sets the store aside, and writes a new one from the `pieces` of a peer's state.
    ///
    /// # Errors
    /// See [`RebuildError`]. The next start finds that the store still has to be rebuilt.
    pub fn rebuild(
        &self,
        options: &Options,
        identity: Identity,
        snapshot: &Snapshot,
        mut pieces: impl Iterator<Item = Bytes>,
    ) -> Result<(), RebuildError> {
        let begun = files::begin_rebuild(&self.view()).and_then(|ops| self.run(ops));
        begun.map_err(RestoreError::from)?;
        let writes = LateWrites::default();
        let receiver = Receiver::new(options.state_config(identity.member), identity);
        let mut import = receiver.incoming(self.scratch(&writes)?);
        let pushed = pieces.try_for_each(|piece| import.push(&piece));
        let state = pushed.and_then(|()| import.finish(snapshot));
        writes.wait().map_err(RestoreError::from)?;
        let mut state = state.map_err(|error| match error {
            TakeInError::Scratch(error) => RebuildError::Disk(error.into()),
            error => RebuildError::Received(error),
        })?;
        let (flush, last) = files::finish_rebuild(&mut state, identity, options);
        Ok(self.flush(flush, last, &writes)?)
    }

    /// Makes the member the first of a recovered cluster.
    ///
    /// # Errors
    /// If its data is damaged, or the disk fails. Then the data is as before, and the order stays.
    pub fn recover<W: Waiter>(
        &mut self,
        recovery: &Recovery,
        options: &Options,
    ) -> Result<(), StartError> {
        // This completes a takeover, and removes what an earlier attempt has left.
        let mut disk = self.view();
        let prepare = self.read::<W>(&mut disk, options)?.prepare;
        self.prepare(&mut disk, prepare)?;
        let failed = |error| StartError::NotRecovered(Box::new(error));
        let writes = LateWrites::default();
        let scratch = self.scratch(&writes).map_err(failed)?;
        match recovery.carry_out(&disk, options, scratch)? {
            Some((_state, flush)) => self
                .flush(flush, Recovery::withdraw(), &writes)
                .map_err(failed),
            None => Ok(self.run(Recovery::withdraw())?),
        }
    }

    fn scratch(&self, writes: &LateWrites) -> Result<Box<ScratchFile>, RestoreError> {
        let path = self.roots.locate(&store_dir().join("scratch.draft"));
        match ScratchFile::create(&path) {
            Ok(file) => Ok(Box::new(file.of_member(self.roots.clone(), 0, writes))),
            Err(error) => Err(RestoreError::Io { path, error }),
        }
    }

    fn flush(
        &self,
        flush: StoreJob,
        last: Vec<DiskOp>,
        writes: &LateWrites,
    ) -> Result<(), RestoreError> {
        let steps = NewDirectory {
            prepare: Vec::new(),
            runner: JobRunner::of_new_directory(),
            flush,
            log: last,
        };
        write_files(steps, writes, &mut self.view())
    }
}
