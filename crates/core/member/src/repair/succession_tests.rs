//! Tests of the changes that a leader makes for an entrant, and unasked.

use super::Entrant;
use super::fixtures::{member, urls};
use super::succession::*;
use std::assert_matches;
use tenet_base::{Index, MemberId};
use tenet_proto::raftpb::{ConfChange, ConfChangeType};
use tenet_state::{Arrival, ClusterView, Member};

/// Three voters. Only `active` members are connected.
struct Cluster {
    view: ClusterView,
    active: Vec<MemberId>,
    has_room: bool,
}

impl Cluster {
    fn without_m3() -> Cluster {
        let state = tenet_state::State::new(tenet_state::Config {
            member: MemberId(1),
            min_lease_ttl_s: 2,
            quota_bytes: 1 << 20,
            learners_max: 1,
        });
        let view = ClusterView {
            members: (1..=3).map(member).collect(),
            ..ClusterView::clone(&state.views().load().cluster)
        };
        Cluster {
            view,
            active: vec![MemberId(1), MemberId(2)],
            has_room: true,
        }
    }

    fn seats<T>(&self, look: impl FnOnce(Seats<'_>) -> T) -> T {
        look(Seats {
            cluster: &self.view,
            is_active: &|id| self.active.contains(&id),
            has_room: self.has_room,
        })
    }

    fn next(&self, entrant: &Entrant, right: Right) -> Next {
        self.seats(|seats| seats.next(entrant, right))
    }

    fn apply(&mut self, change: &ConfChange) -> ConfChangeType {
        let (id, members) = (MemberId(change.node_id), &mut self.view.members);
        let described = || Member::from_json(&change.context).unwrap();
        let kind = ConfChangeType::try_from(change.change_type).unwrap();
        match (kind, members.iter().position(|one| one.id == id)) {
            (ConfChangeType::AddLearnerNode, None) => members.push(described()),
            (ConfChangeType::UpdateNode, Some(at)) => members[at].peer_urls = described().peer_urls,
            (ConfChangeType::RemoveNode, Some(at)) => self.view.removed.push(members.remove(at).id),
            other => panic!("{other:?}"),
        }
        kind
    }

    /// Makes all changes for an entrant. Returns their kinds, and the member that it becomes.
    fn admit(&mut self, entrant: &Entrant, right: Right) -> (Vec<ConfChangeType>, Member) {
        let mut kinds = Vec::new();
        loop {
            match self.next(entrant, right) {
                Next::Change(change, _) => kinds.push(self.apply(&change)),
                Next::Ready(member) => return (kinds, member),
                other => panic!("{other:?} after {kinds:?}"),
            }
        }
    }

    /// Lets the member that was added last run.
    fn start_last(&mut self) -> MemberId {
        let last = self.view.members.last_mut().unwrap();
        last.client_urls = vec!["http://client:2379".to_owned()];
        self.active.push(last.id);
        last.id
    }
}

fn entrant(name: &str, at: u64, replaces: Option<u64>) -> Entrant {
    Entrant {
        name: name.to_owned(),
        peer_urls: urls(at),
        replaces: replaces.map(MemberId),
    }
}

#[test]
fn the_successor_is_added_before_the_old_member_is_removed() {
    use ConfChangeType::{AddLearnerNode, RemoveNode, UpdateNode};
    let mut cluster = Cluster::without_m3();
    let (kinds, successor) = cluster.admit(&entrant("m3", 3, Some(3)), Right::OwnPlace);
    assert_eq!(kinds, [AddLearnerNode, RemoveNode, UpdateNode]);
    assert_eq!(cluster.view.removed, [MemberId(3)]);
    assert!(is_due(&successor) && successor.peer_urls == urls(3));
}

#[test]
fn the_successor_of_a_learner_stays_one() {
    let mut cluster = Cluster::without_m3();
    cluster.view.members[2].is_learner = true;
    let (_, successor) = cluster.admit(&entrant("m3", 3, Some(3)), Right::OwnPlace);
    assert_eq!(Arrival::of(successor.id), Some(Arrival::Learner));
    assert!(!is_due(&successor));
}

#[test]
fn a_member_that_answers_is_not_replaced() {
    let cluster = Cluster::without_m3();
    for right in [Right::OwnPlace, Right::Root] {
        assert_matches!(
            cluster.next(&entrant("m2", 2, Some(2)), right),
            Next::Wait(_)
        );
    }
}

#[test]
fn only_root_gives_the_place_of_a_member_to_another_name_or_url() {
    for other in [entrant("m3", 4, Some(3)), entrant("m4", 3, Some(3))] {
        let mut cluster = Cluster::without_m3();
        assert_matches!(cluster.next(&other, Right::Join), Next::Refuse(_));
        assert_eq!(
            cluster.admit(&other, Right::Root).1.peer_urls,
            other.peer_urls
        );
    }
}

#[test]
fn a_new_member_needs_a_right_and_a_name_and_urls_of_its_own() {
    let mut cluster = Cluster::without_m3();
    for (entrant, right, words) in [
        (entrant("m4", 4, None), Right::OwnPlace, "no right"),
        (entrant("m2", 4, None), Right::Join, "the name"),
        (entrant("m4", 2, None), Right::Join, "its peer URL"),
        (entrant("m9", 9, Some(9)), Right::Join, "was removed"),
    ] {
        assert_matches!(cluster.next(&entrant, right), Next::Refuse(why) if why.contains(words));
    }
    let (kinds, _) = cluster.admit(&entrant("m4", 4, None), Right::Join);
    assert_eq!(kinds, [ConfChangeType::AddLearnerNode]);
}

#[test]
fn entrants_wait_for_one_that_catches_up_but_not_for_one_that_is_gone() {
    let mut cluster = Cluster::without_m3();
    let m5 = entrant("m5", 5, None);
    cluster.admit(&entrant("m4", 4, None), Right::Join);
    assert_matches!(cluster.next(&m5, Right::Join), Next::Change(..));
    cluster.has_room = false;
    assert_matches!(cluster.next(&m5, Right::Join), Next::Wait(_));
    cluster.has_room = true;
    cluster.start_last();
    assert_matches!(cluster.next(&m5, Right::Join), Next::Wait(why) if why.contains("m4"));
}

#[test]
fn a_learner_is_promoted_after_a_short_round() {
    let mut cluster = Cluster::without_m3();
    cluster.admit(&entrant("m4", 4, None), Right::Join);
    let (learner, mut steward) = (cluster.start_last(), Steward::default());
    let mut due = |leader_has, learner_has, now_ms| {
        let matched = [
            (MemberId(1), Index(leader_has)),
            (learner, Index(learner_has)),
        ];
        let due = cluster.seats(|seats| steward.due(seats, &matched, now_ms, 1_000));
        due.map(|(change, _)| MemberId(change.node_id))
    };
    assert_eq!(due(100, 0, 0), None);
    assert_eq!(due(900, 100, 5_000), None, "the round was long");
    assert_eq!(due(950, 899, 5_500), None, "the round is not over");
    assert_eq!(due(990, 900, 5_900), Some(learner));
}

#[test]
fn a_successor_is_withdrawn_if_the_old_member_returns() {
    let mut cluster = Cluster::without_m3();
    let Next::Change(added, _) = cluster.next(&entrant("m3", 3, Some(3)), Right::OwnPlace) else {
        panic!("it is not added")
    };
    cluster.apply(&added);
    let due = |cluster: &Cluster| cluster.seats(|seats| Steward::default().due(seats, &[], 0, 1));
    assert_eq!(due(&cluster), None);
    cluster.active.push(MemberId(3));
    cluster.apply(&due(&cluster).unwrap().0);
    assert_eq!(cluster.view.removed, [MemberId(added.node_id)]);
}
