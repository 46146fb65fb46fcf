//! What a call or a connection is charged while its client does not read.

use std::task::Context;
use tenet_api::{Budget, Hold, Status};

/// The hold of one sender. It has none while its client reads.
#[derive(Debug, Default)]
pub(crate) struct Holding(Option<Hold>);

impl Holding {
    /// Charges the bytes that wait for the client. `has_read` says whether it has taken some since the last
    /// call.
    ///
    /// # Errors
    /// If the hold was evicted. The task is woken for that.
    pub(crate) fn wait(
        &mut self,
        budget: &Budget,
        (bytes, has_read): (usize, bool),
        cx: &Context<'_>,
    ) -> Result<(), Status> {
        match &self.0 {
            Some(hold) if !has_read => {
                return hold.renew(bytes).then_some(()).ok_or(Status::UNREAD);
            }
            _ => self.release(),
        }
        self.0 = Some(budget.hold(bytes, cx.waker()));
        Ok(())
    }

    #[inline]
    pub(crate) fn release(&mut self) {
        self.0 = None;
    }
}
