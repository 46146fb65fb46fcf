//! Tests of the lessor with explicit time, entries and renewals.

use super::*;
use tenet_base::sizes::LEASE_REVOKES_IN_FLIGHT_MAX;

const TERM: Term = Term(3);
const MEMBER: MemberId = MemberId(7);
const OPTIONS: LeaseOptions = LeaseOptions {
    extension_ms: 1_000,
    request_ms: 7_000,
    checkpoints: true,
};

type TestLessor = Lessor<&'static str>;

fn idle(leases: &[(i64, i64, i64)], options: LeaseOptions) -> (TestLessor, Arc<Progress>) {
    let progress = Arc::new(Progress::default());
    let ids = Arc::new(RequestIds::new(MEMBER, 0));
    let leases = leases
        .iter()
        .map(|&(id, ttl, left)| (LeaseId(id), ttl, left));
    let lessor = Lessor::new(MEMBER, options, Arc::clone(&progress), ids, leases);
    (lessor, progress)
}

/// A lessor that leads, at time zero.
fn leading(leases: &[(i64, i64, i64)]) -> (TestLessor, Arc<Progress>) {
    let (lessor, progress) = idle(leases, OPTIONS);
    progress.set_leadership(TERM, MEMBER);
    lessor.term_began(TERM, &mut Vec::new());
    assert_eq!(proposals(&lessor, 0), []);
    (lessor, progress)
}

#[derive(Debug, PartialEq)]
enum Proposal {
    Revoke(i64),
    Checkpoint(Vec<(i64, i64)>),
}

fn decode(input: Option<Input<&'static str>>) -> Vec<Proposal> {
    let Some(input) = input else {
        return Vec::new();
    };
    let Input::ProposeInTerm { term, data } = input else {
        panic!("not a proposal: {input:?}")
    };
    assert_eq!(term, TERM);
    let proposal = |data: Bytes| {
        let request = InternalRaftRequest::decode(data).expect("our own");
        assert!(request.header.is_some_and(|header| header.id != 0));
        match (request.lease_revoke, request.lease_checkpoint) {
            (Some(revoke), None) => Proposal::Revoke(revoke.id),
            (None, Some(checkpoint)) => {
                let pair = |c: &LeaseCheckpoint| (c.id, c.remaining_ttl);
                Proposal::Checkpoint(checkpoint.checkpoints.iter().map(pair).collect())
            }
            _ => panic!("another request"),
        }
    };
    data.into_iter().map(proposal).collect()
}

fn proposals(lessor: &TestLessor, now_ms: u64) -> Vec<Proposal> {
    decode(lessor.advance(now_ms).0)
}

fn renew(lessor: &TestLessor, id: i64, now_ms: u64) -> Renewal {
    lessor.renew(LeaseId(id), now_ms, true, || "client")
}

fn left_s(lessor: &TestLessor, id: i64, now_ms: u64) -> i64 {
    match lessor.remaining(LeaseId(id), now_ms, || "client") {
        Remaining::Found { remaining_s, .. } => remaining_s,
        other => panic!("{other:?}"),
    }
}

/// Applies a checkpoint of one lease. Returns the waiters that can retry.
fn checkpoint(lessor: &TestLessor, id: i64, remaining_ttl: i64) -> Vec<&'static str> {
    let mut retries = Vec::new();
    let checkpoints = vec![LeaseCheckpoint { id, remaining_ttl }];
    let request = LeaseCheckpointRequest { checkpoints };
    lessor.checkpointed(lessor.ids.next(), &request, &mut retries);
    retries
}

/// Applies a batch of one entry with checkpoints. Returns the same.
fn apply(lessor: &TestLessor, batch: Option<Input<&'static str>>) -> Vec<&'static str> {
    let Some(Input::ProposeInTerm { data, .. }) = batch else {
        panic!("not a proposal: {batch:?}")
    };
    let request = InternalRaftRequest::decode(data[0].clone()).unwrap();
    let mut retries = Vec::new();
    let id = request.header.unwrap().id;
    lessor.checkpointed(id, &request.lease_checkpoint.unwrap(), &mut retries);
    retries
}

const WAITS: Renewal = Renewal::Waits { urgent: false };

#[test]
fn the_ttl_of_a_new_lease_counts_from_the_next_update_of_the_time() {
    let (lessor, _) = leading(&[]);
    // Granted at an unknown time after the last update.
    lessor.granted(LeaseId(1), 5);
    assert_eq!(proposals(&lessor, 100), []);
    assert_eq!(left_s(&lessor, 1, 100), 4);
    assert_eq!(left_s(&lessor, 1, 3_200), 1);
    let mut ended_ms = None;
    for now_ms in (200..=5_300).step_by(100) {
        let revokes = proposals(&lessor, now_ms);
        if revokes.contains(&Proposal::Revoke(1)) {
            ended_ms = Some(now_ms);
            break;
        }
    }
    assert_eq!(
        ended_ms,
        Some(5_200),
        "one tick for granting, one slot of the wheel"
    );
    assert_eq!(lessor.counts().expired.get(), 1);
}

#[test]
fn a_renewed_lease_has_its_full_ttl_again() {
    let (lessor, _) = leading(&[(1, 3, 0)]);
    for now_ms in (100..10_000).step_by(100) {
        assert_eq!(renew(&lessor, 1, now_ms), Renewal::Renewed(3));
        assert_eq!(proposals(&lessor, now_ms), []);
    }
    assert_eq!(left_s(&lessor, 1, 9_900), 2);
    assert_eq!(renew(&lessor, 2, 9_900), Renewal::NotFound);
    assert_eq!(lessor.counts().renewed.get(), 99);
}

#[test]
fn a_renewal_of_an_expired_lease_waits_for_its_revoke() {
    let (lessor, _) = leading(&[(1, 2, 0)]);
    // After the deadline (with the extension), but before the timer.
    assert_eq!(renew(&lessor, 1, 3_000), Renewal::Waits { urgent: true });
    assert_eq!(proposals(&lessor, 3_100), [Proposal::Revoke(1)]);
    assert_eq!(renew(&lessor, 1, 3_100), WAITS);
    let mut retries = Vec::new();
    lessor.revoked(LeaseId(1), &mut retries);
    assert_eq!(retries, ["client", "client"]);
    assert_eq!(renew(&lessor, 1, 3_100), Renewal::NotFound);
    assert!(lessor.is_empty());
}

#[test]
fn revokes_are_proposed_in_limited_batches_and_the_next_once_half_is_applied() {
    let max = LEASE_REVOKES_IN_FLIGHT_MAX;
    let leases: Vec<_> = (1..=2 * max as i64).map(|id| (id, 2, 0)).collect();
    let (lessor, _) = leading(&leases);
    let first = proposals(&lessor, 4_000);
    assert_eq!(first.len(), max);
    assert_eq!(
        proposals(&lessor, 4_100),
        [],
        "the most that may be in flight are"
    );
    let revoke = |proposal: &Proposal| {
        let Proposal::Revoke(id) = proposal else {
            panic!("{proposal:?}")
        };
        lessor.revoked(LeaseId(*id), &mut Vec::new());
    };
    first[..max / 2 - 1].iter().for_each(revoke);
    assert_eq!(decode(lessor.batch()), []);
    revoke(&first[max / 2 - 1]);
    assert_eq!(decode(lessor.batch()).len(), max / 2);
}

#[test]
fn a_revoke_that_is_not_applied_is_proposed_again() {
    let (lessor, _) = leading(&[(1, 2, 0)]);
    assert_eq!(proposals(&lessor, 3_100), [Proposal::Revoke(1)]);
    assert_eq!(proposals(&lessor, 6_000), []);
    assert_eq!(proposals(&lessor, 6_100), [Proposal::Revoke(1)]);
    lessor.revoked(LeaseId(1), &mut Vec::new());
    assert_eq!(proposals(&lessor, 60_000), []);
}

#[test]
fn a_lease_that_was_granted_again_is_not_revoked_for_its_old_deadline() {
    let (lessor, _) = leading(&[]);
    // One more than fits into a batch, so that the last waits.
    for id in 0..=LEASE_REVOKES_IN_FLIGHT_MAX as i64 {
        lessor.granted(LeaseId(100 + id), 2);
    }
    lessor.advance(100);
    let first = proposals(&lessor, 4_000);
    let waiting = (100..).find(|id| !first.contains(&Proposal::Revoke(*id)));
    let waiting = waiting.expect("one is left");
    lessor.revoked(LeaseId(waiting), &mut Vec::new());
    lessor.granted(LeaseId(waiting), 60);
    for proposal in first {
        let Proposal::Revoke(id) = proposal else {
            continue;
        };
        lessor.revoked(LeaseId(id), &mut Vec::new());
    }
    assert_eq!(decode(lessor.batch()), []);
    assert_eq!(proposals(&lessor, 4_100), []);
}

#[test]
fn checkpoints_come_after_half_of_the_ttl_and_then_every_eighth() {
    let (lessor, _) = leading(&[]);
    lessor.granted(LeaseId(1), 80);
    lessor.granted(LeaseId(2), 80);
    let mut seen = Vec::new();
    for now_ms in (100..=60_000).step_by(100) {
        // The second is kept alive.
        if now_ms % 25_000 == 0 {
            assert_eq!(renew(&lessor, 2, now_ms), Renewal::Renewed(80));
        }
        for proposal in proposals(&lessor, now_ms) {
            seen.push((now_ms / 1_000, proposal));
        }
    }
    let expected = [(40, 40), (50, 30)];
    let expected = expected.map(|(at_s, left)| (at_s, Proposal::Checkpoint(vec![(1, left)])));
    assert_eq!(seen, expected);
}

#[test]
fn after_an_election_the_first_checkpoint_comes_after_an_eighth() {
    let (lessor, _) = leading(&[(1, 80, 0)]);
    assert_eq!(proposals(&lessor, 10_900), []);
    let written = Proposal::Checkpoint(vec![(1, 70)]);
    assert_eq!(proposals(&lessor, 11_100), [written]);
}

#[test]
fn a_renewal_resets_the_checkpoint_before_it_succeeds() {
    let (lessor, _) = leading(&[(1, 80, 0)]);
    assert_eq!(
        proposals(&lessor, 45_000),
        [Proposal::Checkpoint(vec![(1, 36)])]
    );
    // The checkpoint is proposed and may be applied: a restart would give 36 seconds.
    let waits = Renewal::Waits { urgent: true };
    assert_eq!(renew(&lessor, 1, 45_000), waits);
    assert_eq!(checkpoint(&lessor, 1, 36), [""; 0]);
    assert_eq!(decode(lessor.batch()), [Proposal::Checkpoint(vec![(1, 0)])]);
    assert_eq!(
        renew(&lessor, 1, 45_100),
        WAITS,
        "the reset is proposed already"
    );
    assert_eq!(checkpoint(&lessor, 1, 0), ["client", "client"]);
    assert_eq!(renew(&lessor, 1, 45_200), Renewal::Renewed(80));
    assert_eq!(left_s(&lessor, 1, 45_200), 79);
}

#[test]
fn a_term_begins_with_the_remaining_ttl_of_the_checkpoint_and_an_extension() {
    let (lessor, progress) = idle(&[(1, 60, 10), (2, 60, 0)], OPTIONS);
    assert_eq!(renew(&lessor, 1, 0), WAITS, "there is no leader");
    progress.set_leadership(TERM, MEMBER);
    assert_eq!(
        renew(&lessor, 1, 0),
        WAITS,
        "the first entry is not applied"
    );
    let mut retries = Vec::new();
    lessor.term_began(TERM, &mut retries);
    assert_eq!(retries, ["client", "client"]);
    assert_eq!(proposals(&lessor, 5_000), []);
    assert_eq!(left_s(&lessor, 1, 5_000), 10);
    assert_eq!(left_s(&lessor, 2, 5_000), 60);
    assert_eq!(lessor.by_deadline(), [LeaseId(1), LeaseId(2)]);
    // A restart would give the ten seconds again, so a renewal resets the checkpoint.
    assert_eq!(renew(&lessor, 1, 5_000), Renewal::Waits { urgent: true });
    assert_eq!(checkpoint(&lessor, 1, 0), ["client"]);
    assert_eq!(renew(&lessor, 1, 5_000), Renewal::Renewed(60));
}

#[test]
fn a_lease_that_is_renewed_before_its_deadline_starts_still_expires() {
    for left_s in [0, 3] {
        let (lessor, progress) = idle(&[(1, 5, left_s)], OPTIONS);
        progress.set_leadership(TERM, MEMBER);
        lessor.term_began(TERM, &mut Vec::new());
        if renew(&lessor, 1, 50) != Renewal::Renewed(5) {
            assert_eq!(decode(lessor.batch()), [Proposal::Checkpoint(vec![(1, 0)])]);
            assert_eq!(checkpoint(&lessor, 1, 0), ["client"]);
            assert_eq!(renew(&lessor, 1, 50), Renewal::Renewed(5));
        }
        let mut ended = false;
        for now_ms in (100..=5_300).step_by(100) {
            let ends = proposals(&lessor, now_ms).contains(&Proposal::Revoke(1));
            assert!(!ends || now_ms >= 5_050, "early, at {now_ms} ms");
            ended |= ends;
        }
        assert!(ended, "of a lease with {left_s} s left");
    }
}

#[test]
fn without_leadership_no_lease_expires_and_a_new_term_restarts_deadlines() {
    let (lessor, progress) = leading(&[(1, 2, 0)]);
    progress.set_leadership(Term(4), MemberId(8));
    assert_eq!(proposals(&lessor, 10_000), []);
    assert_eq!(renew(&lessor, 1, 10_000), WAITS);
    let (batch, expired) = lessor.advance(17_000);
    assert!(batch.is_none());
    assert_eq!(expired, [("client", ApiError::Timeout)]);
    // This member leads again: the lease has its two seconds and the extension.
    progress.set_leadership(TERM, MEMBER);
    lessor.term_began(TERM, &mut Vec::new());
    assert_eq!(proposals(&lessor, 20_000), []);
    assert!(!proposals(&lessor, 22_900).contains(&Proposal::Revoke(1)));
    assert_eq!(proposals(&lessor, 23_100), [Proposal::Revoke(1)]);
}

#[test]
fn leadership_is_confirmed_unless_this_is_the_only_voter() {
    let (lessor, progress) = leading(&[(1, 60, 0)]);
    let ask = |id, confirmed| lessor.renew(LeaseId(id), 100, confirmed, || "client");
    for id in [1, 2] {
        assert_eq!(
            ask(id, false),
            Renewal::Unsure,
            "another leader may have revoked it"
        );
    }
    assert_eq!(ask(1, true), Renewal::Renewed(60));
    assert_eq!(ask(2, true), Renewal::NotFound);
    progress.set_alone(true);
    assert_eq!(ask(1, false), Renewal::Renewed(60));
}

#[test]
fn waiters_are_limited_and_returned_at_the_stop() {
    let (lessor, _) = idle(&[], OPTIONS);
    for _ in 0..tenet_base::limits::LEASE_WAITS_MAX {
        assert_eq!(renew(&lessor, 1, 0), WAITS);
    }
    let refused = Renewal::Refused(ApiError::RequestTooManyRequests);
    assert_eq!(renew(&lessor, 1, 0), refused);
    assert_eq!(lessor.stop().len(), tenet_base::limits::LEASE_WAITS_MAX);
    assert_eq!(renew(&lessor, 1, 0), WAITS);
}

#[test]
fn a_slow_reset_does_not_count_for_a_later_checkpoint() {
    let (lessor, _) = leading(&[(1, 20, 10)]);
    let urgent = Renewal::Waits { urgent: true };
    assert_eq!(renew(&lessor, 1, 0), urgent);
    let slow = lessor.batch();
    let (checkpoint, timed_out) = lessor.advance(11_000);
    assert_eq!(timed_out, [("client", ApiError::Timeout)]);
    assert_eq!(renew(&lessor, 1, 11_000), urgent);
    let reset = lessor.batch();
    // A restart after either of these could give 9 seconds.
    for early in [slow, checkpoint] {
        assert_eq!(apply(&lessor, early), [""; 0]);
    }
    assert_eq!(apply(&lessor, reset), ["client"]);
    assert_eq!(renew(&lessor, 1, 11_000), Renewal::Renewed(20));
}

#[test]
fn no_checkpoint_follows_a_reset_that_is_awaited() {
    let (lessor, _) = leading(&[(1, 10, 5)]);
    assert_eq!(renew(&lessor, 1, 0), Renewal::Waits { urgent: true });
    assert_eq!(decode(lessor.batch()), [Proposal::Checkpoint(vec![(1, 0)])]);
    assert_eq!(proposals(&lessor, 6_000), []);
}

#[test]
fn the_first_entry_of_an_earlier_term_does_not_wake_requests() {
    let (lessor, progress) = idle(&[(1, 10, 0)], OPTIONS);
    progress.set_leadership(TERM, MEMBER);
    assert_eq!(renew(&lessor, 1, 0), WAITS);
    let mut retries = Vec::new();
    lessor.term_began(Term(2), &mut retries);
    assert_eq!((retries.len(), renew(&lessor, 1, 0)), (0, WAITS));
}

#[test]
fn a_revoke_is_not_repeated_for_a_lease_that_was_granted_again() {
    let (lessor, _) = leading(&[(1, 2, 0)]);
    assert_eq!(proposals(&lessor, 3_100), [Proposal::Revoke(1)]);
    lessor.revoked(LeaseId(1), &mut Vec::new());
    lessor.granted(LeaseId(1), 60);
    assert_eq!(proposals(&lessor, 3_100 + REVOKE_RETRY_MS), []);
    assert_eq!(renew(&lessor, 1, 10_000), Renewal::Renewed(60));
}
