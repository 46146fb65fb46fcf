//! The steps in which a leader renews several leases together.
//!
//! One confirmation of leadership serves all leases. A lease that can be renewed at once is not
//! delayed by another that has to wait.
//!
//! Invariant: a confirmation counts only for the attempt that follows it directly.

use crate::lease::{Lessor, Renewal};
use crate::messages::Input;
use tenet_base::LeaseId;
use tenet_proto::ApiError;

/// Leases that are being renewed.
#[derive(Debug)]
pub struct Renewals {
    /// The leases that are not renewed yet, with their positions in `ttls`.
    left: Vec<(usize, LeaseId)>,
    ttls: Vec<i64>,
    is_confirmed: bool,
}

/// What to do after [`Renewals::attempt`].
#[derive(Debug)]
pub enum RenewalStep<W> {
    /// Respond with these TTLs in seconds. A lease that does not exist has 0.
    Done(Vec<i64>),
    /// Confirm leadership with [`Input::ReadLeases`] for these leases, and attempt again.
    Confirm(Vec<LeaseId>),
    /// Send this proposal of the lessor, if there is one. Attempt again once all waiters are
    /// completed.
    Wait(Option<Input<W>>),
}

impl Renewals {
    /// Begins to renew these leases.
    #[must_use]
    pub fn new(ids: &[LeaseId]) -> Renewals {
        Renewals {
            left: ids.iter().copied().enumerate().collect(),
            ttls: vec![0; ids.len()],
            is_confirmed: false,
        }
    }

    /// Renews what can be renewed at `now_ms`. Calls `waiter` for each lease that has to wait.
    ///
    /// # Errors
    /// If too many requests wait. Some leases may have been renewed.
    pub fn attempt<W>(
        &mut self,
        lessor: &Lessor<W>,
        now_ms: u64,
        mut waiter: impl FnMut() -> W,
    ) -> Result<RenewalStep<W>, ApiError> {
        let (mut waits, mut is_urgent) = (false, false);
        let mut untried = std::mem::take(&mut self.left).into_iter();
        for (at, id) in untried.by_ref() {
            let is_same_for_rest = match lessor.renew(id, now_ms, self.is_confirmed, &mut waiter) {
                Renewal::Renewed(ttl_s) => {
                    self.ttls[at] = ttl_s;
                    continue;
                }
                Renewal::NotFound => continue,
                Renewal::Refused(error) => return Err(error),
                Renewal::Unsure => true,
                Renewal::Waits { urgent } => {
                    (waits, is_urgent) = (true, is_urgent || urgent);
                    !lessor.leads()
                }
            };
            self.left.push((at, id));
            if is_same_for_rest {
                break;
            }
        }
        self.left.extend(untried);
        // If leadership is lost during the confirmation, the lessor notices at the next attempt.
        self.is_confirmed = !waits;
        Ok(if self.left.is_empty() {
            RenewalStep::Done(std::mem::take(&mut self.ttls))
        } else if waits {
            RenewalStep::Wait(is_urgent.then(|| lessor.batch()).flatten())
        } else {
            RenewalStep::Confirm(self.left.iter().map(|(_, id)| *id).collect())
        })
    }
}
