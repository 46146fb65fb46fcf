//! Forwards requests that only the leader can serve, and repeats them until it responds.

use crate::{ForwardError, Node, ResponseFuture};
use std::time::Duration;
use tenet_base::{MemberId, limits};
use tenet_proto::ApiError;
use tokio::time::{Instant, sleep, timeout_at};

/// What becomes of a request without a response once another member leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnNewLeader {
    /// It goes to that one. The old leader may have stopped without closing its connections.
    Repeat,
    /// It waits on, since it may have had an effect that makes a repetition fail.
    Wait,
}

impl Node {
    /// Forwards a request to the leader, and retries until there is a response or the request times
    /// out. `None` if this member leads, or no leader is known.
    pub(crate) async fn forward<T>(
        &self,
        on_new_leader: OnNewLeader,
        ask: impl Fn(MemberId) -> ResponseFuture<Result<T, ForwardError>>,
    ) -> Result<Option<T>, ApiError> {
        let deadline = Instant::now() + self.request_timeout();
        while let Some(leader) = self.other_leader() {
            let is_outdated = || {
                on_new_leader == OnNewLeader::Repeat && self.leader().is_some_and(|id| id != leader)
            };
            match await_response(ask(leader), deadline, is_outdated).await {
                Some(Ok(response)) => return Ok(Some(response)),
                Some(Err(ForwardError::Refused(error))) => return Err(error),
                Some(Err(ForwardError::Unavailable(why))) => {
                    tracing::debug!(%leader, why, "failed to forward a request; retrying");
                }
                None => {}
            }
            if Instant::now() >= deadline {
                return Err(ApiError::Timeout);
            }
            sleep(Duration::from_millis(limits::LEADER_RETRY_MS)).await;
        }
        Ok(None)
    }

    /// Waits until another member leads.
    pub(crate) async fn follows(&self) {
        while self.other_leader().is_none() {
            sleep(Duration::from_millis(limits::LEADER_RETRY_MS)).await;
        }
    }

    fn other_leader(&self) -> Option<MemberId> {
        self.leader().filter(|id| *id != self.identity().member)
    }
}

/// `None` at the deadline, or once the request is outdated.
async fn await_response<T>(
    mut response: ResponseFuture<T>,
    deadline: Instant,
    is_outdated: impl Fn() -> bool,
) -> Option<T> {
    loop {
        let next = deadline.min(Instant::now() + Duration::from_millis(limits::LEADER_CHECK_MS));
        match timeout_at(next, &mut response).await {
            Ok(response) => return Some(response),
            Err(_) if next == deadline || is_outdated() => return None,
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::limits::LEADER_CHECK_MS;

    #[tokio::test(start_paused = true)]
    async fn a_response_is_awaited_until_the_deadline_or_a_new_leader() {
        let (deadline_ms, never_ms, ms) = (7_010, 60_000, Duration::from_millis);
        for (responds_ms, replaced_ms, expected) in [
            (3_000, never_ms, (Some(()), 3_000)),
            (5, 0, (Some(()), 5)),
            (
                never_ms,
                2 * LEADER_CHECK_MS + 1,
                (None, 3 * LEADER_CHECK_MS),
            ),
            (never_ms, never_ms, (None, deadline_ms)),
        ] {
            let began = Instant::now();
            let is_outdated = || began.elapsed() >= ms(replaced_ms);
            let response = Box::pin(sleep(ms(responds_ms)));
            let result = await_response(response, began + ms(deadline_ms), is_outdated).await;
            assert_eq!((result, began.elapsed().as_millis() as u64), expected);
        }
    }
}
