//! Reads the values that the response to a write returns: previous ones, and those of its ranges.
//!
//! They may be on the disk, and every write and linearizable read would wait for it with the applier. So
//! that leaves placeholders, and whoever waits for the response reads them.
//!
//! The exception is a range that is sorted by value: the applier needs the values to order the
//! keys.

use std::sync::Arc;
use tenet_mvcc::View;
use tenet_state::{ReadFailure, Response};
use tenet_store::ReadMode;

/// The values for the responses of one publication. A later view might have lost them to a compaction.
#[derive(Debug)]
pub struct UnreadValues {
    pub(crate) view: Arc<View>,
}

impl UnreadValues {
    /// The view that has them.
    #[must_use]
    pub fn view(&self) -> &Arc<View> {
        &self.view
    }

    /// Replaces the placeholders in one of these responses. Returns false if some are left, since `mode`
    /// does not allow waiting for them.
    ///
    /// # Errors
    /// If a value is damaged. The write has taken effect.
    pub fn read_into(&self, response: &mut Response, mode: ReadMode) -> Result<bool, ReadFailure> {
        match response.read_placeholders(&self.view, mode) {
            Ok(()) => Ok(true),
            Err(error) if error.is_cold() => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}
