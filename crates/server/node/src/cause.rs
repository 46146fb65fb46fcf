//! Picks the error of a write that timed out: a lost leader, a lost connection, or a plain timeout.
//! The rules are etcd's.

use crate::node::Node;
use std::time::Duration;
use tenet_base::MemberId;
use tenet_proto::ApiError;

impl Node {
    /// Replaces a timeout by the error that names its likely cause. Returns other errors unchanged.
    pub(crate) fn with_cause(&self, error: ApiError) -> ApiError {
        if error != ApiError::Timeout {
            return error;
        }
        let view = self.views().load();
        let voters = view.cluster.members.iter();
        let voters: Vec<MemberId> = voters.map(|member| member.id).collect();
        let connected_for = |id| self.connected_for(id);
        cause(&Situation {
            // No request times out earlier.
            waited: self.request_timeout(),
            election_timeout: self.election_timeout(),
            local: self.identity().member,
            leader: self.leader(),
            led_for: self.mailboxes().led_for(),
            members: &voters,
            connected_for: &connected_for,
        })
    }
}

/// What this member knows when a request times out.
struct Situation<'a> {
    waited: Duration,
    election_timeout: Duration,
    local: MemberId,
    leader: Option<MemberId>,
    /// How long the current leader has been known.
    led_for: Option<Duration>,
    members: &'a [MemberId],
    connected_for: &'a dyn Fn(MemberId) -> Option<Duration>,
}

fn cause(now: &Situation<'_>) -> ApiError {
    // The request may have gone to the previous leader, shortly before this one was elected.
    let before_leader = now.led_for.and_then(|led| now.waited.checked_sub(led));
    if before_leader.is_some_and(|before| before < 2 * now.election_timeout) {
        return ApiError::TimeoutDueToLeaderFail;
    }
    let was_connected =
        |id: MemberId| (now.connected_for)(id).is_some_and(|time| time > now.waited);
    let was_reached = match now.leader {
        None => true,
        Some(leader) if leader == now.local => {
            let others = now.members.iter().filter(|id| **id != now.local);
            1 + others.filter(|id| was_connected(**id)).count() > now.members.len() / 2
        }
        Some(leader) => was_connected(leader),
    };
    match was_reached {
        true => ApiError::Timeout,
        false => ApiError::TimeoutDueToConnectionLost,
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
        cause(&Situation {
            waited: Duration::from_secs(7),
            election_timeout: Duration::from_secs(1),
            local: MemberId(1),
            leader: (leader > 0).then_some(MemberId(leader)),
            led_for: (leader > 0).then(|| Duration::from_secs(led_s)),
            members: MEMBERS,
            connected_for: &connected_for,
        })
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
