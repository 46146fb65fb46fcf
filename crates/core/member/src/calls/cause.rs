//! Picks the error of a write that timed out: a lost leader, a lost connection, or a plain timeout.
//! The rules are etcd's.

use std::time::Duration;
use tenet_base::MemberId;
use tenet_proto::ApiError;

/// What this member knows when a request times out.
pub struct Situation<'a> {
    /// How long the request has waited.
    pub waited: Duration,
    /// `--election-timeout`.
    pub election_timeout: Duration,
    /// This member.
    pub local: MemberId,
    /// The leader, if one is known.
    pub leader: Option<MemberId>,
    /// How long the current leader has been known.
    pub led_for: Option<Duration>,
    /// All members, this one among them.
    pub members: &'a [MemberId],
    /// How long a member has been connected; `None` if it is not.
    pub connected_for: &'a dyn Fn(MemberId) -> Option<Duration>,
}

impl Situation<'_> {
    /// The error that names the likely cause of the timeout.
    #[must_use]
    pub fn cause(&self) -> ApiError {
        // The request may have gone to the previous leader, shortly before this one was elected.
        let before_leader = self.led_for.and_then(|led| self.waited.checked_sub(led));
        if before_leader.is_some_and(|before| before < 2 * self.election_timeout) {
            return ApiError::TimeoutDueToLeaderFail;
        }
        let was_connected =
            |id: MemberId| (self.connected_for)(id).is_some_and(|time| time > self.waited);
        let was_reached = match self.leader {
            None => true,
            Some(leader) if leader == self.local => {
                let others = self.members.iter().filter(|id| **id != self.local);
                1 + others.filter(|id| was_connected(**id)).count() > self.members.len() / 2
            }
            Some(leader) => was_connected(leader),
        };
        match was_reached {
            true => ApiError::Timeout,
            false => ApiError::TimeoutDueToConnectionLost,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEMBERS: &[MemberId] = &[MemberId(1), MemberId(2), MemberId(3)];

    /// The error that member 1 returns after 7 s. Members 2 and 3 have been connected for
    /// `connected_s`.
    fn case(leader: u64, led_s: u64, connected_s: [u64; 2]) -> ApiError {
        let connected_for = |id: MemberId| {
            let seconds = connected_s[id.get() as usize - 2];
            (seconds > 0).then(|| Duration::from_secs(seconds))
        };
        Situation {
            waited: Duration::from_secs(7),
            election_timeout: Duration::from_secs(1),
            local: MemberId(1),
            leader: (leader > 0).then_some(MemberId(leader)),
            led_for: (leader > 0).then(|| Duration::from_secs(led_s)),
            members: MEMBERS,
            connected_for: &connected_for,
        }
        .cause()
    }

    #[test]
    fn lost_leaders_and_connections_are_named() {
        assert_eq!(case(2, 60, [60, 60]), ApiError::Timeout);
        assert_eq!(case(2, 6, [60, 60]), ApiError::TimeoutDueToLeaderFail);
        assert_eq!(case(2, 4, [60, 60]), ApiError::Timeout);
        assert_eq!(case(2, 60, [3, 60]), ApiError::TimeoutDueToConnectionLost);
        assert_eq!(case(2, 60, [0, 60]), ApiError::TimeoutDueToConnectionLost);
        assert_eq!(case(1, 60, [0, 60]), ApiError::Timeout);
        assert_eq!(case(1, 60, [0, 0]), ApiError::TimeoutDueToConnectionLost);
        assert_eq!(case(0, 0, [0, 0]), ApiError::Timeout);
    }
}
