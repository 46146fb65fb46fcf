//! Checks whether a change of members is safe before it is proposed.
//!
//! The checks depend on which members are started and connected now, so that a mistake does not
//! cost the cluster its quorum. The rules are etcd's (`--strict-reconfig-check`). Once a change is
//! committed, every member validates it again by the replicated state alone (`tenet_state`).
//!
//! A member counts as connected once it has been reachable for a while; this member always does.

use tenet_base::MemberId;
use tenet_proto::ApiError;
use tenet_state::Member;

/// The members of a cluster and their connections, as seen by this member.
pub struct ClusterHealth<'a> {
    /// This member.
    pub local: MemberId,
    /// All members.
    pub members: &'a [Member],
    /// How long a member has been reachable, in milliseconds; `None` if it is not.
    pub connected_ms: &'a dyn Fn(MemberId) -> Option<u64>,
    /// The time after which a reachable member counts as connected, in milliseconds.
    pub healthy_ms: u64,
}

impl ClusterHealth<'_> {
    fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| !member.is_learner)
    }

    fn is_connected(&self, id: MemberId) -> bool {
        id == self.local || (self.connected_ms)(id).is_some_and(|ms| ms >= self.healthy_ms)
    }

    fn connected(&self) -> usize {
        self.voters().filter(|m| self.is_connected(m.id)).count()
    }

    /// Checks whether a member may be added, as a learner or as a voter.
    ///
    /// # Errors
    /// The error that etcd returns if not.
    pub fn check_add(&self, as_learner: bool) -> Result<(), ApiError> {
        let voters = self.voters().count();
        let started = self.voters().filter(|member| member.is_started()).count();
        // The quorum after the change.
        let quorum = voters.div_ceil(2) + 1;
        let alone = voters == 1 && started == 1;
        if !(as_learner || alone) && started < quorum {
            return Err(ApiError::MemberNotEnoughStarted);
        }
        if voters > 1 && self.connected() < quorum {
            return Err(ApiError::Unhealthy);
        }
        Ok(())
    }

    /// Checks whether a member may be removed.
    ///
    /// # Errors
    /// The error that etcd returns if not.
    pub fn check_remove(&self, id: MemberId) -> Result<(), ApiError> {
        let is_learner = |member: &Member| member.id == id && member.is_learner;
        if self.members.iter().any(is_learner) {
            return Ok(());
        }
        let rest = self.voters().filter(|member| member.id != id);
        let (count, started) = rest.fold((0, 0), |(count, started), member| {
            (count + 1, started + usize::from(member.is_started()))
        });
        if started < count / 2 + 1 {
            return Err(ApiError::MemberNotEnoughStarted);
        }
        // Removing an unreachable member does not reduce the connected ones.
        if id != self.local && (self.connected_ms)(id).is_none() {
            return Ok(());
        }
        let voters = self.voters().count();
        if self.connected().saturating_sub(1) < 1 + voters.saturating_sub(1) / 2 {
            return Err(ApiError::Unhealthy);
        }
        Ok(())
    }

    /// Checks whether a learner may be promoted, given the index up to which its log matches and
    /// the last index of the leader.
    ///
    /// # Errors
    /// The error that etcd returns if not.
    pub fn check_promote(&self, id: MemberId, matched: u64, leader: u64) -> Result<(), ApiError> {
        let member = self.members.iter().find(|member| member.id == id);
        let member = member.ok_or(ApiError::MemberNotFound)?;
        if !member.is_learner {
            return Err(ApiError::MemberNotLearner);
        }
        // As in etcd, it needs nine tenths of the leader's log.
        if matched.saturating_mul(10) < leader.saturating_mul(9) {
            return Err(ApiError::LearnerNotReady);
        }
        let voters = self.voters().count() + 1;
        let started = 1 + self.voters().filter(|member| member.is_started()).count();
        if started < voters / 2 + 1 {
            return Err(ApiError::MemberNotEnoughStarted);
        }
        Ok(())
    }
}

impl std::fmt::Debug for ClusterHealth<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClusterHealth")
            .field("local", &self.local)
            .field("members", &self.members)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: u64, started: bool, learner: bool) -> Member {
        Member {
            id: MemberId(id),
            name: if started {
                format!("m{id}")
            } else {
                String::new()
            },
            is_learner: learner,
            ..Member::default()
        }
    }

    /// Calls `ask` for started members 1 to `count`, of which 1 to `connected` are reachable.
    fn with_health<T>(count: u64, connected: u64, ask: impl Fn(&ClusterHealth<'_>) -> T) -> T {
        let members: Vec<Member> = (1..=count).map(|id| member(id, true, false)).collect();
        let reach = |id: MemberId| (id.get() <= connected).then_some(9_000);
        ask(&ClusterHealth {
            local: MemberId(1),
            members: &members,
            connected_ms: &reach,
            healthy_ms: 5_000,
        })
    }

    #[test]
    fn a_member_is_added_only_if_the_quorum_survives_that_it_never_starts() {
        let add = |health: &ClusterHealth<'_>| health.check_add(false);
        assert_eq!(with_health(1, 1, add), Ok(()));
        assert_eq!(with_health(2, 2, add), Ok(()));
        assert_eq!(with_health(3, 3, add), Ok(()));
        assert_eq!(with_health(3, 2, add), Err(ApiError::Unhealthy));
        assert_eq!(with_health(2, 1, add), Err(ApiError::Unhealthy));
        let members = [member(1, true, false), member(2, false, false)];
        let unstarted = ClusterHealth {
            local: MemberId(1),
            members: &members,
            connected_ms: &|_| Some(9_000),
            healthy_ms: 5_000,
        };
        assert_eq!(
            unstarted.check_add(false),
            Err(ApiError::MemberNotEnoughStarted)
        );
        assert_eq!(unstarted.check_add(true), Ok(()));
    }

    #[test]
    fn a_member_is_removed_only_if_the_rest_is_a_quorum() {
        let remove = |id: u64| move |health: &ClusterHealth<'_>| health.check_remove(MemberId(id));
        assert_eq!(
            with_health(1, 1, remove(1)),
            Err(ApiError::MemberNotEnoughStarted)
        );
        assert_eq!(with_health(2, 2, remove(2)), Ok(()));
        assert_eq!(with_health(3, 3, remove(2)), Ok(()));
        // The unreachable member may be removed. A reachable one may not: that would leave two
        // members, one of them unreachable.
        assert_eq!(with_health(3, 2, remove(3)), Ok(()));
        assert_eq!(with_health(3, 2, remove(2)), Err(ApiError::Unhealthy));
    }

    #[test]
    fn a_learner_votes_once_it_has_nine_tenths() {
        let members = [member(1, true, false), member(2, true, true)];
        let health = ClusterHealth {
            local: MemberId(1),
            members: &members,
            connected_ms: &|_| Some(9_000),
            healthy_ms: 5_000,
        };
        let promote = |id, matched| health.check_promote(MemberId(id), matched, 100);
        assert_eq!(promote(2, 90), Ok(()));
        assert_eq!(promote(2, 89), Err(ApiError::LearnerNotReady));
        assert_eq!(promote(1, 100), Err(ApiError::MemberNotLearner));
        assert_eq!(promote(3, 100), Err(ApiError::MemberNotFound));
    }
}
