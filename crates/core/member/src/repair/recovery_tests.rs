//! Tests of the choice among the survivors of five members. The simulator tests what follows.

use super::fixtures::{ids, member, running_but};
use super::recovery::{Objection, Recovery};
use super::{Stage, Standing};
use std::assert_matches;
use tenet_base::{ClusterId, Index, MemberId, Term};

fn survivor(number: u64, term: u64, index: u64) -> Standing {
    running_but(number, |one| {
        one.leader = None;
        one.members = (1..=5).map(member).collect();
        (one.log.term, one.log.last) = (Term(term), (Term(term), Index(index)));
    })
}

#[test]
fn the_latest_term_beats_the_longest_log() {
    let recovery = Recovery::choose(&[survivor(1, 2, 90), survivor(2, 3, 60)]).unwrap();
    assert_eq!((recovery.keeps, recovery.term), (ids(2), Term(3)));
    assert_eq!(recovery.rejoining, [member(1)]);
    assert_eq!(recovery.lost, [3, 4, 5].map(member));
}

#[test]
fn a_survivor_with_damage_or_that_was_removed_is_not_kept() {
    let spoilers: [fn(&mut [Standing; 2]); 3] = [
        |both| both[0].is_damaged = true,
        |both| both[0].stage = Stage::Repairing,
        |both| both[1].removed.push(MemberId(1)),
    ];
    for spoil in spoilers {
        let mut both = [survivor(1, 2, 90), survivor(2, 2, 60)];
        spoil(&mut both);
        assert_eq!(Recovery::choose(&both).unwrap().keeps, ids(2));
    }
}

#[test]
fn nothing_is_recovered_while_a_quorum_is_left_or_a_survivor_is_unknown() {
    let three = [1, 2, 3].map(|number| survivor(number, 2, 50));
    assert_eq!(Recovery::choose(&three), Err(Objection::HasQuorum(3, 5)));
    assert_eq!(Recovery::choose(&[]), Err(Objection::NoData));
    let with = |change: fn(&mut Standing)| {
        let mut other = survivor(2, 2, 50);
        change(&mut other);
        Recovery::choose(&[survivor(1, 2, 50), other])
    };
    assert_matches!(
        with(|one| one.leader = one.id()),
        Err(Objection::HasLeader(_))
    );
    assert_matches!(
        with(|one| one.stage = Stage::Starting),
        Err(Objection::Starting(_))
    );
    assert_matches!(
        with(|one| one.stage = Stage::Other),
        Err(Objection::Other(_))
    );
    assert_matches!(
        with(|one| one.identity.as_mut().unwrap().cluster = ClusterId(8)),
        Err(Objection::OtherClusters(..))
    );
}

#[test]
fn an_order_lapses_when_a_quorum_is_back() {
    let recovery = Recovery::choose(&[survivor(1, 2, 50)]).unwrap();
    let members = survivor(1, 2, 50).members;
    let others = [2, 3].map(|number| survivor(number, 2, 50));
    assert!(!recovery.is_overtaken(&members, &others[..1]));
    assert!(recovery.is_overtaken(&members, &others));
}

#[test]
fn a_member_that_has_started_anew_is_no_part_of_a_quorum() {
    let all = [survivor(1, 2, 50), survivor(2, 2, 50), survivor(3, 1, 5)];
    let recovery = Recovery::choose(&all).unwrap();
    assert!(!recovery.is_overtaken(&all[0].members, &all));
}
