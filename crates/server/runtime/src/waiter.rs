//! The waiter of a task, through which an actor wakes it with its result.

use crate::hand_over::hand_over_long;
use crate::steps::{self, Steps};
use std::sync::Arc;
use std::time::Instant;
use tenet_member::{Outcome, UnreadValues, Waiter};
use tenet_proto::ApiError;
use tenet_state::{ExportJob, LeaseKeys, Response};
use tokio::sync::oneshot;

/// From this number on, a blocking thread lists the keys of a lease.
const HANDED_OVER_KEYS_MIN: usize = 256;

type Unread = Option<Arc<UnreadValues>>;
type Answer = (Result<Outcome, ApiError>, Unread, Option<Steps>);

/// The waiter of a task.
#[derive(Debug)]
pub struct TaskWaiter {
    sender: oneshot::Sender<Answer>,
    /// When the consensus thread took it, if it waits for a write.
    proposed: Option<Instant>,
}

/// The other end of a [`TaskWaiter`].
pub struct Answered(oneshot::Receiver<Answer>);

impl TaskWaiter {
    /// A waiter, and the end that its task awaits.
    pub fn new() -> (Self, Answered) {
        let (sender, receiver) = oneshot::channel();
        let waiter = TaskWaiter {
            sender,
            proposed: None,
        };
        (waiter, Answered(receiver))
    }

    /// Notes that the consensus thread has taken its write.
    pub(crate) fn propose(&mut self, now: Instant) {
        self.proposed = Some(now);
    }

    fn answer(self, result: Result<Outcome, ApiError>, unread: Unread, committed: Option<Instant>) {
        let steps = self.proposed.zip(committed);
        let steps = steps.map(|(proposed, committed)| Steps {
            proposed,
            committed,
        });
        // The receiver is gone if the client has disconnected.
        let _ = self.sender.send((result, unread, steps));
    }
}

impl Answered {
    /// Waits for the result, which is [`ApiError::Stopped`] if the member stops before.
    /// It must not be that of a write with key-values in its response.
    pub async fn result(self) -> Result<Outcome, ApiError> {
        self.0.await.map_err(|_| ApiError::Stopped)?.0
    }

    /// The same for any write, with the values for the placeholders in its response, and with when it
    /// reached its steps.
    pub async fn of_write(self) -> Answer {
        self.0.await.unwrap_or((Err(ApiError::Stopped), None, None))
    }
}

impl Waiter for TaskWaiter {
    fn complete(self, result: Result<Outcome, ApiError>) {
        self.answer(result, None, steps::batch_taken());
    }

    fn is_canceled(&self) -> bool {
        self.sender.is_closed()
    }

    fn complete_unread(self, response: Response, unread: Arc<UnreadValues>) {
        self.answer(
            Ok(Outcome::Applied(response)),
            Some(unread),
            steps::batch_taken(),
        );
    }

    fn complete_export(self, job: ExportJob) {
        hand_over_long(move || self.complete(Ok(Outcome::Export(Box::new(job.run())))));
    }

    fn complete_lease_keys(self, keys: LeaseKeys) {
        let are_many = keys.cost() >= HANDED_OVER_KEYS_MIN;
        let deliver = move || self.complete(Ok(Outcome::LeaseKeys(Some(keys.to_vec()))));
        match are_many {
            true => hand_over_long(deliver),
            false => deliver(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;
    use tenet_base::{LeaseId, MemberId, Term};
    use tenet_proto::etcdserverpb::{InternalRaftRequest, LeaseGrantRequest, PutRequest};
    use tenet_state::{Config, State};

    fn lease_with(count: usize) -> LeaseKeys {
        let mut state = State::new(Config {
            member: MemberId(1),
            min_lease_ttl_s: 2,
            quota_bytes: 0,
            learners_max: 1,
        });
        let grant = InternalRaftRequest {
            lease_grant: Some(LeaseGrantRequest { ttl: 60, id: 7 }.into()),
            ..InternalRaftRequest::default()
        };
        let puts = (0..count).map(|number| InternalRaftRequest {
            put: Some(PutRequest {
                key: number.to_string().into(),
                lease: 7,
                ..PutRequest::default()
            }),
            ..InternalRaftRequest::default()
        });
        for request in [grant].into_iter().chain(puts) {
            let request = InternalRaftRequest { id: 1, ..request };
            state
                .apply(state.applied().0.next(), Term(1), &request)
                .unwrap();
        }
        state.lease_keys(LeaseId(7)).unwrap()
    }

    #[test]
    fn only_many_keys_of_a_lease_are_listed_on_a_blocking_thread() {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.max_blocking_threads(1).build().unwrap();
        let _inside = runtime.enter();
        for count in [3, HANDED_OVER_KEYS_MIN] {
            let (release, held) = std::sync::mpsc::channel::<()>();
            runtime.spawn_blocking(move || held.recv());
            let (waiter, Answered(answer)) = TaskWaiter::new();
            waiter.complete_lease_keys(lease_with(count));
            assert_eq!(answer.is_empty(), count == HANDED_OVER_KEYS_MIN);
            drop(release);
            let (result, ..) = runtime.block_on(answer).unwrap();
            assert_matches!(result, Ok(Outcome::LeaseKeys(Some(keys))) if keys.len() == count);
        }
    }
}
