//! Decides whether a member that starts without data is new, or has lost its disk.
//!
//! A member that lost its disk has forgotten its votes and the entries that it acknowledged. If it
//! continued, it could vote twice in a term, or elect a leader that lacks acknowledged entries. Its
//! own data looks like that of a new member: its log is empty or that of a new cluster, and its
//! term is at most 1. So a member in this state neither votes nor acknowledges entries until it has
//! asked the others.
//!
//! Every member publishes its client URLs through the log when it first serves, so a quorum knows
//! them. If enough voters answer that at least one of them is in every quorum, and none of them
//! knows URLs of this member, then it is new. While no member has published URLs, the cluster is
//! still being founded; then a quorum that includes this member is enough, and members may start in
//! any order.
//!
//! Two cases are not detected: a disk that is lost moments after the first start, before the others
//! have applied the published URLs; and a member that lost its disk and starts together with one
//! that never ran, while all members that know it are down.

use std::collections::BTreeMap;
use tenet_base::MemberId;
use tenet_state::Member;

/// What the other members know about a member that starts without data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bootstrapped {
    /// It is new and may vote.
    No,
    /// It has run before and lost its data, so it must not continue.
    Yes,
    /// Not enough members have answered.
    Unknown,
}

/// Decides by the lists of members that other members have returned, by the id of the sender. An
/// empty list comes from a member that knows no more than this one.
#[must_use]
pub fn was_bootstrapped(own: MemberId, told: &BTreeMap<MemberId, Vec<Member>>) -> Bootstrapped {
    let told = || told.iter().filter(|(_, list)| !list.is_empty());
    let all = || told().flat_map(|(_, list)| list);
    if all().any(|member| member.id == own && member.has_published()) {
        return Bootstrapped::Yes;
    }
    let votes = |member: &&Member| !member.is_learner;
    let voters = told().map(|(_, list)| {
        let others = list.iter().filter(votes).filter(|member| member.id != own);
        others.count() + 1
    });
    let Some(voters) = voters.max() else {
        return Bootstrapped::Unknown;
    };
    let quorum = voters / 2 + 1;
    let needed = if all().any(Member::has_published) {
        voters - quorum + 1
    } else {
        quorum - 1
    };
    let is_voter = |id: &MemberId| all().filter(votes).any(|member| member.id == *id);
    if told().filter(|(by, _)| is_voter(by)).count() >= needed {
        Bootstrapped::No
    } else {
        Bootstrapped::Unknown
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The answers of members `by` in a cluster of `members`, of which `published` have client
    /// URLs.
    fn told(by: &[u64], members: u64, published: &[u64]) -> BTreeMap<MemberId, Vec<Member>> {
        let member = |id| Member {
            id: MemberId(id),
            client_urls: published
                .contains(&id)
                .then(|| "http://c".to_owned())
                .into_iter()
                .collect(),
            ..Member::default()
        };
        let list: Vec<Member> = (1..=members).map(member).collect();
        by.iter().map(|id| (MemberId(*id), list.clone())).collect()
    }

    fn past(by: &[u64], members: u64, published: &[u64]) -> Bootstrapped {
        was_bootstrapped(MemberId(1), &told(by, members, published))
    }

    #[test]
    fn a_member_that_has_published_is_not_new() {
        assert_eq!(past(&[2], 3, &[1, 2, 3]), Bootstrapped::Yes);
        assert_eq!(past(&[3], 3, &[1]), Bootstrapped::Yes);
        // One member that knows its URLs is enough.
        let mut mixed = told(&[2], 3, &[2]);
        mixed.extend(told(&[3], 3, &[1, 2]));
        assert_eq!(was_bootstrapped(MemberId(1), &mixed), Bootstrapped::Yes);
    }

    #[test]
    fn a_cluster_is_founded_by_a_quorum_in_any_order() {
        assert_eq!(past(&[], 3, &[]), Bootstrapped::Unknown);
        assert_eq!(
            past(&[2, 3], 0, &[]),
            Bootstrapped::Unknown,
            "they are only starting"
        );
        assert_eq!(past(&[2], 3, &[]), Bootstrapped::No);
        assert_eq!(past(&[2], 5, &[]), Bootstrapped::Unknown);
        assert_eq!(past(&[2, 5], 5, &[]), Bootstrapped::No);
        assert_eq!(past(&[2], 2, &[]), Bootstrapped::No);
    }

    #[test]
    fn in_a_cluster_that_has_run_every_quorum_must_be_met() {
        // Members 1 and 3 may have been a quorum without 2.
        assert_eq!(past(&[2], 3, &[2]), Bootstrapped::Unknown);
        assert_eq!(past(&[2, 3], 3, &[2, 3]), Bootstrapped::No);
        assert_eq!(past(&[2, 3], 5, &[2, 3, 4]), Bootstrapped::Unknown);
        assert_eq!(past(&[2, 3, 4], 5, &[2, 3, 4]), Bootstrapped::No);
        // Without the second member the first has no quorum.
        assert_eq!(past(&[2], 2, &[2]), Bootstrapped::No);
    }

    #[test]
    fn learners_do_not_count() {
        let mut lists = told(&[2, 3], 3, &[2]);
        for list in lists.values_mut() {
            list[2].is_learner = true;
        }
        assert_eq!(
            was_bootstrapped(MemberId(1), &lists),
            Bootstrapped::No,
            "of two voters, one has answered"
        );
        lists.remove(&MemberId(2));
        assert_eq!(was_bootstrapped(MemberId(1), &lists), Bootstrapped::Unknown);
    }
}
