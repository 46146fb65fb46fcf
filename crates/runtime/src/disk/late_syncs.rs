//! Syncs a file on another thread while the next one is made.
//!
//! Invariant: once a sync has failed, every wait fails. The data of that file may be in memory no more.

use super::disk_error;
use std::fs::File;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use tenet_base::disk::{DiskError, FilePath};

/// At most one sync under way. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct LateSyncs(Arc<Mutex<Syncs>>);

#[derive(Debug, Default)]
struct Syncs {
    running: Option<JoinHandle<Result<(), DiskError>>>,
    failed: Option<DiskError>,
}

impl LateSyncs {
    /// Begins a sync once the last has ended. `file` must be the descriptor that was written to.
    pub(super) fn begin(&self, path: FilePath, file: File) {
        let (mut syncs, file) = (self.idle(), Arc::new(file));
        let sync = move || {
            let synced = file.sync_data();
            synced.map_err(|error| disk_error("sync", path, &error))
        };
        let syncer = thread::Builder::new().name("syncer".to_owned());
        match syncer.spawn(sync.clone()) {
            Ok(running) => syncs.running = Some(running),
            Err(_) => syncs.ended(sync()),
        }
    }

    /// Waits until all files are durable.
    ///
    /// # Errors
    /// That of the first sync that has failed.
    pub(crate) fn wait(&self) -> Result<(), DiskError> {
        self.idle().failed.clone().map_or(Ok(()), Err)
    }

    fn idle(&self) -> MutexGuard<'_, Syncs> {
        let mut syncs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(running) = syncs.running.take() {
            syncs.ended(running.join().expect("a sync does not panic"));
        }
        syncs
    }
}

impl Syncs {
    fn ended(&mut self, result: Result<(), DiskError>) {
        self.failed = self.failed.take().or(result.err());
    }
}

#[cfg(test)]
impl LateSyncs {
    /// Begins the sync of a pipe, which fails.
    pub(crate) fn fail(&self) {
        let pipe = std::os::fd::OwnedFd::from(std::io::pipe().unwrap().1);
        self.begin(FilePath::new("pipe"), pipe.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_reported_also_after_later_syncs() {
        let syncs = LateSyncs::default();
        let succeed = || syncs.begin(FilePath::new("file"), tempfile::tempfile().unwrap());
        succeed();
        assert_eq!(syncs.wait(), Ok(()));
        syncs.clone().fail();
        for _ in 0..2 {
            succeed();
            assert_eq!(syncs.wait().unwrap_err().path.as_str(), "pipe");
        }
    }
}
