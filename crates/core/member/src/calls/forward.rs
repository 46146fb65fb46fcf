//! The steps of a request that only the leader can serve: whom to ask, how long to wait for the
//! response, and whether to ask again.

use tenet_base::MemberId;
use tenet_base::sizes::LEADER_RETRY_MS;
use tenet_proto::ApiError;

/// Time between two checks whether the leader that has not responded still leads.
const LEADER_CHECK_MS: u64 = 200;

/// Why a forwarded request has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ForwardError {
    /// The leader has rejected it; a retry would not help.
    Refused(ApiError),
    /// The member does not lead or cannot be reached; a retry may succeed.
    Unavailable(String),
}

/// What becomes of a request without a response once another member leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnNewLeader {
    /// It goes to the new leader. The old one may have stopped without closing its connections.
    Repeat,
    /// It waits on, since it may have had an effect that makes a repetition fail.
    Wait,
}

/// A request that is forwarded until there is a response.
#[derive(Clone, Copy, Debug)]
pub struct Forwarding {
    /// This member.
    pub local: MemberId,
    /// Whether the request follows a new leader.
    pub on_new_leader: OnNewLeader,
    /// When the request times out.
    pub deadline_ms: u64,
}

impl Forwarding {
    /// The member to ask. `None` if this member leads or knows no leader: then the request runs
    /// here.
    #[must_use]
    pub fn target(&self, leader: Option<MemberId>) -> Option<MemberId> {
        leader.filter(|id| *id != self.local)
    }

    /// How long to wait for the response of `asked` before this is called again. `None` ends the
    /// attempt.
    #[must_use]
    pub fn wait_ms(&self, asked: MemberId, leader: Option<MemberId>, now_ms: u64) -> Option<u64> {
        let is_outdated =
            self.on_new_leader == OnNewLeader::Repeat && leader.is_some_and(|id| id != asked);
        (now_ms < self.deadline_ms && !is_outdated)
            .then(|| LEADER_CHECK_MS.min(self.deadline_ms - now_ms))
    }

    /// The pause before the next attempt, after one that has failed or got no response.
    ///
    /// # Errors
    /// The error for the client, if there is no next attempt.
    pub fn pause_ms(&self, failure: Option<&ForwardError>, now_ms: u64) -> Result<u64, ApiError> {
        match failure {
            Some(ForwardError::Refused(error)) => Err(*error),
            _ if now_ms >= self.deadline_ms => Err(ApiError::Timeout),
            _ => Ok(LEADER_RETRY_MS),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEADLINE_MS: u64 = 7_010;

    fn forwarding(on_new_leader: OnNewLeader) -> Forwarding {
        Forwarding {
            local: MemberId(1),
            on_new_leader,
            deadline_ms: DEADLINE_MS,
        }
    }

    #[test]
    fn a_response_is_awaited_until_the_deadline_or_a_new_leader() {
        // When the attempt ends if member 2 is replaced by `next` after a second.
        let ends_ms = |on_new_leader, next: Option<u64>| {
            let leader = |now_ms| if now_ms < 1_000 { Some(2) } else { next }.map(MemberId);
            let (forwarding, mut now_ms) = (forwarding(on_new_leader), 0);
            while let Some(ms) = forwarding.wait_ms(MemberId(2), leader(now_ms), now_ms) {
                now_ms += ms;
            }
            now_ms
        };
        let noticed_ms = 1_000_u64.next_multiple_of(LEADER_CHECK_MS);
        assert_eq!(ends_ms(OnNewLeader::Repeat, Some(3)), noticed_ms);
        assert_eq!(ends_ms(OnNewLeader::Repeat, Some(2)), DEADLINE_MS);
        assert_eq!(ends_ms(OnNewLeader::Repeat, None), DEADLINE_MS);
        assert_eq!(ends_ms(OnNewLeader::Wait, Some(3)), DEADLINE_MS);
    }

    #[test]
    fn an_attempt_is_repeated_until_the_deadline_unless_the_leader_refuses() {
        let forwarding = forwarding(OnNewLeader::Repeat);
        let unavailable = ForwardError::Unavailable(String::new());
        for failure in [None, Some(&unavailable)] {
            assert!(forwarding.pause_ms(failure, DEADLINE_MS - 1).is_ok());
            assert_eq!(
                forwarding.pause_ms(failure, DEADLINE_MS),
                Err(ApiError::Timeout)
            );
        }
        let refused = ForwardError::Refused(ApiError::LeaseNotFound);
        assert_eq!(
            forwarding.pause_ms(Some(&refused), 0),
            Err(ApiError::LeaseNotFound)
        );
    }
}
