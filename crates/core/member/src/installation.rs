//! The installation of a snapshot from the leader, stage by stage.
//!
//! The core has accepted the snapshot. First the store is replaced by its content on disk, while
//! the old state still serves reads. Then the log gets a snapshot record, and then the new state
//! replaces the old one in memory. After the first stage there is no way back: a restart finds the
//! snapshot in the store and completes the installation.
//!
//! Invariants: the files of the store belong to one state at any time; no other job is started
//! while a snapshot is being installed.

use crate::store_jobs::StoreJob;
use tenet_base::Index;
use tenet_state::State;

#[derive(Debug)]
enum Stage {
    /// A job on the old files has to end first.
    Waiting,
    /// The keeper is writing it.
    Writing,
    /// It is in the store, but not in the log yet.
    Stored,
    /// It is in the store and in the log.
    Due,
}

/// The snapshot that is being installed, if there is one.
#[derive(Debug, Default)]
pub(crate) struct Installation {
    installing: Option<(Box<State>, Stage)>,
}

impl Installation {
    /// Starts to install the state of a snapshot that the core has accepted.
    pub(crate) fn install(&mut self, state: Box<State>) {
        assert!(
            self.installing.is_none(),
            "a snapshot arrived while another is being installed"
        );
        self.installing = Some((state, Stage::Waiting));
    }

    /// Whether a snapshot is being installed.
    pub(crate) fn is_under_way(&self) -> bool {
        self.installing.is_some()
    }

    /// The job that writes the snapshot, if it was not started. The keeper must be idle.
    pub(crate) fn next_job(&mut self, old: &State) -> Option<StoreJob> {
        let (state, stage) = self.installing.as_mut()?;
        matches!(stage, Stage::Waiting).then(|| {
            *stage = Stage::Writing;
            StoreJob::install(state, old)
        })
    }

    /// Handles the end of a job. Returns the new state if the job was its own, `None` if it belongs
    /// to the old state.
    pub(crate) fn job_done(&mut self) -> Option<&mut State> {
        let (state, stage) = self.installing.as_mut()?;
        if !matches!(stage, Stage::Writing) {
            return None;
        }
        *stage = Stage::Stored;
        Some(state)
    }

    /// Handles an abandoned job. Returns the new state if the job was its own, which is then
    /// retried; `None` if it belongs to the old state.
    pub(crate) fn job_abandoned(&mut self) -> Option<&mut State> {
        let (state, stage) = self.installing.as_mut()?;
        if !matches!(stage, Stage::Writing) {
            return None;
        }
        *stage = Stage::Waiting;
        Some(state)
    }

    /// The snapshot is in the log, too.
    pub(crate) fn switch(&mut self, index: Index) {
        match &mut self.installing {
            Some((state, stage @ Stage::Stored)) if state.applied().0 == index => {
                *stage = Stage::Due;
            }
            other => panic!("the log has a snapshot at {index}, but the installation is {other:?}"),
        }
    }

    /// Takes the new state once it is durable in the store and the log.
    pub(crate) fn take(&mut self) -> Option<Box<State>> {
        let due = self
            .installing
            .take_if(|(_, stage)| matches!(stage, Stage::Due));
        due.map(|(state, _)| state)
    }
}
