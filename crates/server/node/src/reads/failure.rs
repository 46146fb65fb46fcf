//! Turns a failed read into the error for its client, and tells the applier of damaged values.
//!
//! Invariant: however many reads fail, the applier gets at most one message in [`REPORT_DELAY`], and
//! each failure is followed by a message.

use crate::Node;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tenet_member::ApplyInput;
use tenet_proto::ApiError;
use tenet_state::ReadFailure;

/// Failures within this time share a message.
const REPORT_DELAY: Duration = Duration::from_millis(10);

impl Node {
    /// Like [`read_error`], and tells the applier of a damaged value.
    pub(crate) fn failed_read(&self, error: impl Into<ReadFailure>) -> ApiError {
        let error = error.into();
        match read_error(error) {
            ApiError::Corrupt => self.report_damage(),
            other => other,
        }
    }

    /// Whether this member gets damaged values from peers.
    pub(crate) fn fetches_values(&self) -> bool {
        let is_on = self
            .peers
            .get()
            .is_some_and(|peers| peers.repairs.settings.is_on);
        is_on && self.views().load().cluster.members.len() > 1
    }

    /// Tells the applier soon that a value is damaged. Returns the error for the client, which makes
    /// etcd's clients try again if that may help.
    pub(crate) fn report_damage(&self) -> ApiError {
        if !self.reports_damage.swap(true, Ordering::AcqRel) {
            self.tell_damage_soon();
        }
        match self.fetches_values() {
            true => ApiError::DamagedValue,
            false => ApiError::Corrupt,
        }
    }

    fn tell_damage_soon(&self) {
        // A strong reference would keep the data directory locked after a stop.
        let node = Arc::downgrade(&self.0);
        tokio::spawn(async move {
            tokio::time::sleep(REPORT_DELAY).await;
            if let Some(node) = node.upgrade() {
                node.reports_damage.store(false, Ordering::Release);
                node.threads.mailboxes.tell_applier(ApplyInput::DamageSeen);
            }
        });
    }
}

/// The error that a client gets for a failed read. An error of the store is logged, since the
/// client does not get its text.
pub(crate) fn read_error(error: ReadFailure) -> ApiError {
    if let ReadFailure::Store(error) = &error {
        tracing::error!(%error, "failed to read a value from the store");
    }
    error.into()
}
