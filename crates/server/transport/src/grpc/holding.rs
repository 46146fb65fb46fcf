//! What a call or a connection is charged while its client does not read.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Context;
use tenet_api::{Budget, Caller, Hold, Status};

/// The hold of one sender. It has none while its client reads.
#[derive(Debug, Default)]
pub(super) struct Holding(Option<Hold>);

impl Holding {
    /// Charges the bytes that wait for the client. `has_read` says whether it has taken some since the last
    /// call.
    ///
    /// # Errors
    /// If the hold is not admitted, or was evicted. The task is woken for that.
    pub(super) fn wait(
        &mut self,
        budget: &Budget,
        (bytes, has_read): (usize, bool),
        cx: &Context<'_>,
    ) -> Result<(), Status> {
        match &self.0 {
            Some(hold) if !has_read => {
                return hold.renew(bytes).then_some(()).ok_or(Status::UNREAD);
            }
            None if !budget.admits(bytes) => return Err(Status::UNREAD),
            _ => self.release(),
        }
        self.0 = Some(budget.hold(bytes, cx.waker()));
        Ok(())
    }

    #[inline]
    pub(super) fn release(&mut self) {
        self.0 = None;
    }
}

/// Counts a whole response as unsent on its connection, where further calls wait if there are many.
pub(super) struct Unsent(Arc<Caller>, usize);

impl Unsent {
    pub(super) fn new(caller: &Arc<Caller>, bytes: usize) -> Unsent {
        caller.unsent_bytes.fetch_add(bytes, Ordering::Relaxed);
        Unsent(Arc::clone(caller), bytes)
    }
}

impl Drop for Unsent {
    fn drop(&mut self) {
        self.0.unsent_bytes.fetch_sub(self.1, Ordering::Relaxed);
    }
}
