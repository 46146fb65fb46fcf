//! Tests of what the process of `m3` does, for each state of its disk and of its peers.

use super::fixtures::{ids, member, running, running_but, urls};
use super::recovery::fence_of;
use super::*;
use crate::identity::Identity;
use std::assert_matches;
use tenet_base::{ClusterId, Index, MemberId, Term};
use tenet_state::Member;

fn promise(index: u64) -> Promise {
    Promise {
        term: Term(2),
        index: Index(index),
    }
}

fn sound() -> Data {
    Data::Sound {
        identity: ids(3),
        promise: promise(40),
        is_new: false,
    }
}

fn without_store() -> Data {
    Data::Log {
        identity: ids(3),
        promise: promise(40),
        needs: Index(30),
    }
}

/// With the flags that have founded the cluster.
fn m3(data: Data) -> Applicant {
    Applicant {
        name: "m3".to_owned(),
        spellings: vec![urls(3)],
        data,
        founding: Some(Founding {
            identity: ids(3),
            ids: (1..=3).map(MemberId).collect(),
        }),
        joins: false,
        repairs: true,
        has_met: false,
        reach: None,
    }
}

fn peers(change: impl Fn(&mut Standing)) -> [Standing; 2] {
    [1, 2].map(|number| running_but(number, &change))
}

fn replacing(replaces: Option<u64>) -> Plan {
    Plan::Enter {
        source: running(1).source,
        entrant: Entrant {
            name: "m3".to_owned(),
            peer_urls: urls(3),
            replaces: replaces.map(MemberId),
        },
    }
}

fn remove_m3(standing: &mut Standing) {
    standing.members.pop();
    standing.removed.push(MemberId(3));
}

#[test]
fn a_sound_member_starts_with_or_without_peers() {
    assert_eq!(m3(sound()).plan(&[], &urls(1)), Plan::Start);
    assert_eq!(m3(sound()).plan(&peers(|_| {}), &[]), Plan::Start);
}

#[test]
fn a_member_without_a_log_asks_for_a_new_id() {
    for data in [
        Data::Empty,
        Data::Unusable(Some(ids(3))),
        Data::Unusable(None),
    ] {
        assert_eq!(m3(data).plan(&peers(|_| {}), &[]), replacing(Some(3)));
    }
}

#[test]
fn a_founder_that_has_never_run_keeps_its_id() {
    let waiting = peers(|one| one.members[2].client_urls.clear());
    assert_eq!(m3(Data::Empty).plan(&waiting, &[]), Plan::Start);
}

#[test]
fn it_starts_as_the_successor_that_has_its_urls() {
    let successor = Member {
        id: tenet_state::Arrival::Voter.id(&urls(3), 0),
        client_urls: Vec::new(),
        ..member(3)
    };
    let replaced = peers(|one| {
        remove_m3(one);
        one.members.push(successor.clone());
    });
    let plan = m3(Data::Unusable(Some(ids(3)))).plan(&replaced, &[]);
    assert_matches!(plan, Plan::Join { identity, .. } if identity.member == successor.id);
    assert_matches!(m3(sound()).plan(&replaced, &[]), Plan::GiveUpData { .. });
}

#[test]
fn it_takes_no_id_from_a_peer_that_knows_only_the_founders() {
    let wiped = running_but(2, |one| {
        (one.leader, one.log.term) = (None, Term(1));
        one.members[2].client_urls.clear();
    });
    let plan = m3(Data::Unusable(Some(ids(9)))).plan(&[wiped], &urls(1));
    assert_matches!(plan, Plan::Wait(_));
}

#[test]
fn a_store_is_rebuilt_from_sound_peers_that_the_log_continues_followers_first() {
    let plan = |others: &[Standing]| m3(without_store()).plan(others, &[]);
    let from = |numbers: &[u64]| Plan::Rebuild(numbers.iter().flat_map(|n| urls(*n)).collect());
    assert_eq!(plan(&peers(|_| {})), from(&[2, 1]));
    assert_eq!(plan(&peers(|one| one.leader = None)), from(&[1, 2]));
    let damaged = running_but(2, |one| one.is_damaged = true);
    assert_eq!(plan(&[running(1), damaged]), from(&[1]));
    assert_matches!(plan(&peers(|one| one.applied = Index(29))), Plan::Wait(_));
}

#[test]
fn a_log_that_is_shorter_than_a_peer_knows_is_given_up_for_good() {
    let knowing = |index| peers(|one| _ = one.log.promises.insert(MemberId(3), promise(index)));
    for data in [sound(), without_store()] {
        let plan = m3(data).plan(&knowing(41), &[]);
        assert_matches!(
            plan,
            Plan::GiveUpData {
                is_lasting: true,
                ..
            }
        );
    }
    assert_eq!(m3(sound()).plan(&knowing(40), &[]), Plan::Start);
}

#[test]
fn one_peer_of_a_recovered_cluster_is_enough_to_give_the_data_up() {
    let fenced = running_but(1, |one| one.removed.push(fence_of(MemberId(3))));
    let plan = m3(sound()).plan(&[fenced, running(2)], &[]);
    assert_matches!(
        plan,
        Plan::GiveUpData {
            is_lasting: true,
            ..
        }
    );
}

#[test]
fn a_removed_member_stays_out_until_it_is_empty_and_told_to_join() {
    let without = peers(remove_m3);
    for data in [Data::Empty, without_store(), Data::Unusable(Some(ids(3)))] {
        let plan = m3(data).plan(&without, &[]);
        assert_matches!(plan, Plan::Refuse(why) if why.contains("permanently removed"));
    }
    let joining = Applicant {
        joins: true,
        ..m3(Data::Empty)
    };
    assert_eq!(joining.plan(&without, &[]), replacing(None));
}

#[test]
fn a_copy_of_a_running_member_does_not_start() {
    let plan = m3(sound()).plan(&[running(1), running(3)], &[]);
    assert_matches!(plan, Plan::Refuse(why) if why.contains("or a copy of it"));
    let plan = m3(Data::Empty).plan(&[running(1), running(3)], &[]);
    assert_matches!(plan, Plan::Refuse(why) if why.contains("answers at http://m3:2380"));
}

#[test]
fn a_member_takes_nothing_from_another_cluster() {
    let foreign = peers(|one| {
        let cluster = ClusterId(8);
        one.identity = one.identity.map(|ids| Identity { cluster, ..ids });
    });
    for data in [without_store(), Data::Unusable(Some(ids(3)))] {
        let plan = m3(data).plan(&foreign, &[]);
        assert_matches!(plan, Plan::NoRepair(why) if why.contains("another cluster"));
    }
}

#[test]
fn nothing_is_repaired_alone_among_etcd_or_against_the_flag() {
    let etcd = peers(|one| (one.stage, one.leader) = (Stage::Other, None));
    for data in [without_store(), Data::Unusable(Some(ids(3)))] {
        let unwilling = Applicant {
            repairs: false,
            ..m3(data.clone())
        };
        assert_matches!(unwilling.plan(&peers(|_| {}), &[]), Plan::NoRepair(_));
        assert_matches!(m3(data.clone()).plan(&[], &[]), Plan::NoRepair(_));
        assert_matches!(m3(data).plan(&etcd, &[]), Plan::NoRepair(why) if why.contains("etcd"));
    }
}

#[test]
fn without_a_leader_it_waits_and_names_the_way_out() {
    let plan = m3(Data::Empty).plan(&[running(2)], &urls(1));
    assert_matches!(plan, Plan::Wait(why) if why.contains("tenet recover") && why.contains("m1"));
}

#[test]
fn it_founds_no_cluster_when_the_one_that_it_has_met_falls_silent() {
    let mut m3 = m3(Data::Empty);
    assert_eq!(m3.plan(&[], &urls(2)), Plan::Start);
    m3.has_met = m3.meets(&[running(2)]);
    assert_matches!(m3.plan(&[], &urls(2)), Plan::Wait(_));
}

#[test]
fn with_join_a_cluster_is_founded_only_if_all_others_are_empty() {
    let joining = Applicant {
        joins: true,
        ..m3(Data::Empty)
    };
    let other = |stage| Standing {
        stage,
        ..Standing::default()
    };
    let empty = || other(Stage::Empty);
    assert_eq!(joining.plan(&[empty(), empty()], &[]), Plan::Start);
    assert_matches!(joining.plan(&[empty()], &urls(1)), Plan::Wait(_));
    for stage in [Stage::Starting, Stage::Repairing] {
        assert_matches!(joining.plan(&[empty(), other(stage)], &[]), Plan::Wait(_));
    }
}

#[test]
fn one_founder_restores_and_only_when_none_has_data() {
    let restoring = Applicant {
        reach: Some(Reach(1, 50, 60)),
        ..m3(Data::Empty)
    };
    let empty = |number, reach| Standing {
        source: urls(number).remove(0),
        name: format!("m{number}"),
        stage: Stage::Empty,
        reach,
        ..Standing::default()
    };
    let (same, further) = (Some(Reach(1, 50, 60)), Some(Reach(1, 50, 61)));
    let waits = |others: &[Standing], silent: &[String], words: &str| {
        let plan = restoring.plan(others, silent);
        assert_matches!(plan, Plan::Wait(why) if why.contains(words));
    };
    assert_eq!(
        restoring.plan(&[empty(1, same), empty(2, same)], &[]),
        Plan::Restore
    );
    waits(&[empty(1, further), empty(2, same)], &[], "m1 restores");
    waits(
        &[empty(1, same), empty(2, None)],
        &[],
        "lacks --backup-restore",
    );
    waits(&[empty(1, same)], &urls(2), "waiting for http://m2");
    let begun = Standing {
        stage: Stage::Starting,
        ..empty(1, same)
    };
    waits(&[begun, empty(2, same)], &[], "m1 restores");
    let newcomer = running_but(1, |one| one.log.term = Term(1));
    waits(&[newcomer, empty(2, same)], &[], "has begun a new cluster");
    assert_matches!(
        m3(Data::Empty).plan(&[empty(1, same), empty(2, None)], &[]),
        Plan::Wait(_)
    );
    // The flag may stay: beside a running cluster, an empty member rejoins.
    assert_eq!(restoring.plan(&peers(|_| {}), &[]), replacing(Some(3)));
}
