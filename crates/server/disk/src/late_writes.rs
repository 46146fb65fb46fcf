//! Writes or syncs a file on another thread while the next one is made.
//!
//! Invariant: once a job has failed, every wait fails. The data of that file may be in memory no more.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use tenet_base::disk::DiskError;

/// At most one job under way. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct LateWrites(Arc<Mutex<Jobs>>);

#[derive(Debug, Default)]
struct Jobs {
    running: Option<JoinHandle<Result<(), DiskError>>>,
    failed: Option<DiskError>,
}

impl LateWrites {
    /// Begins a job once the last has ended, at the priority of this thread. It runs once: here, if no
    /// thread can be started.
    ///
    /// # Errors
    /// That of an earlier job. Then this one does not run.
    pub fn begin(
        &self,
        job: impl Fn() -> Result<(), DiskError> + Clone + Send + 'static,
    ) -> Result<(), DiskError> {
        let mut jobs = self.idle()?;
        let writer = thread::Builder::new().name("drafts".to_owned());
        match writer.spawn(job.clone()) {
            Ok(running) => jobs.running = Some(running),
            Err(_) => jobs.failed = job().err(),
        }
        Ok(())
    }

    /// Waits until all files are durable.
    ///
    /// # Errors
    /// That of the first job that has failed.
    pub fn wait(&self) -> Result<(), DiskError> {
        self.idle().map(drop)
    }

    fn idle(&self) -> Result<MutexGuard<'_, Jobs>, DiskError> {
        let mut jobs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(running) = jobs.running.take() {
            jobs.failed = running.join().expect("a write does not panic").err();
        }
        jobs.failed.clone().map_or(Ok(jobs), Err)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_a_failure_no_job_runs_and_every_wait_fails() {
        let writes = LateWrites::default();
        writes.begin(|| Ok(())).unwrap();
        assert_eq!(writes.wait(), Ok(()));
        let broken = std::io::Error::other("broken");
        let error = crate::disk_error("sync", tenet_base::disk::FilePath::new("pipe"), &broken);
        writes.clone().begin(move || Err(error.clone())).unwrap();
        for _ in 0..2 {
            assert!(writes.begin(|| panic!("it runs")).is_err());
            assert_eq!(writes.wait().unwrap_err().path.as_str(), "pipe");
        }
    }
}
