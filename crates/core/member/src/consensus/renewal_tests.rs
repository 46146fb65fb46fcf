//! Tests of what a renewal waits for on a leader whose applier is behind.

use super::*;
use tenet_base::Term;
use tenet_proto::etcdserverpb::{self as pb, InternalRaftRequest};
use tenet_proto::prost::Message as _;
use tenet_proto::raftpb::HardState;

const LEARNER: u64 = 9;
const TERM: u64 = 1;
/// A follower in that term.
const FOLLOWER: Option<(u64, u64)> = Some((2, TERM));

#[derive(Debug, PartialEq)]
enum Waits {
    Not,
    ForQuorum,
    ForApplier,
}

struct Leader {
    actor: Consensus<tests::Nobody>,
    voters: u64,
}

impl Leader {
    /// Member 1, which has committed its first entry and applied none.
    fn elected(voters: u64) -> Leader {
        let conf = ConfState {
            voters: (1..=voters).collect(),
            learners: vec![LEARNER],
            ..ConfState::default()
        };
        let start = (Index::ZERO, Term::ZERO);
        let log = MemoryLog::with_state(HardState::default(), conf.clone(), start, Vec::new());
        let mut raft = Raft::new(limited_config(MemberId(1)), log).unwrap();
        raft.campaign();
        let actor = Consensus::new(
            raft,
            conf,
            Arc::default(),
            start.0,
            super::tests::options(10, false),
        );
        let mut leader = Leader { actor, voters };
        leader.run(Input::Tick, true);
        assert_eq!(leader.actor.progress.committed(), Index(1));
        leader
    }

    fn ready(voters: u64) -> Leader {
        let mut leader = Leader::elected(voters);
        leader.apply(1);
        leader
    }

    fn apply(&mut self, index: u64) {
        self.actor.progress.set_applied(Index(index));
        self.run(Input::Applied(Index(index)), true);
    }

    /// Runs until all voters have agreed to everything. Returns what a renewal has waited for.
    fn run(&mut self, input: Input<tests::Nobody>, syncs: bool) -> Option<Waits> {
        let (mut inputs, mut waits, mut is_first) = (vec![input], None, true);
        while !inputs.is_empty() {
            let mut out = Outputs::default();
            self.actor.handle(&mut inputs, &mut out);
            match (&out.answers[..], &out.reads[..]) {
                ([], []) => {}
                ([(_, Ok(_))], []) if is_first => waits = Some(Waits::Not),
                ([(_, Ok(_))], []) => waits = Some(Waits::ForQuorum),
                ([], [_]) => waits = Some(Waits::ForApplier),
                other => panic!("{other:?}"),
            }
            inputs.extend(
                out.appends
                    .iter()
                    .filter(|_| syncs)
                    .map(|_| Input::Appended(1)),
            );
            let sent = out
                .messages
                .into_iter()
                .filter(|sent| sent.to <= self.voters);
            inputs.extend(sent.map(|sent| Input::Peer(Box::new(agreement(sent)))));
            is_first = false;
        }
        waits
    }

    fn commit(&mut self, request: InternalRaftRequest, syncs: bool) {
        let data = InternalRaftRequest { id: 1, ..request }.encode_to_vec();
        self.run(Input::ProposeOwn(data.into()), syncs);
    }

    fn renew(&mut self, leases: &[i64], witness: Option<(u64, u64)>) -> Waits {
        let input = Input::ReadLeases {
            leases: leases.iter().copied().map(LeaseId).collect(),
            witness: witness.map(|(member, term)| Witness {
                member: MemberId(member),
                term: Term(term),
            }),
            waiter: tests::Nobody,
        };
        self.run(input, true).unwrap()
    }
}

fn agreement(sent: Message) -> Message {
    let kind = match sent.msg_type.try_into().unwrap() {
        MessageType::PreVote => MessageType::PreVoteResp,
        MessageType::Vote => MessageType::VoteResp,
        MessageType::App => MessageType::AppResp,
        _ => MessageType::HeartbeatResp,
    };
    Message {
        msg_type: kind.into(),
        from: sent.to,
        to: sent.from,
        term: sent.term,
        index: sent.index + sent.entries.len() as u64,
        context: sent.context,
        ..Message::default()
    }
}

#[test]
fn only_a_witness_of_this_term_that_makes_a_quorum_saves_the_round() {
    for (voters, witness, expected) in [
        (2, FOLLOWER, Waits::Not),
        (3, FOLLOWER, Waits::Not),
        (4, FOLLOWER, Waits::ForQuorum),
        (3, None, Waits::ForQuorum),
        (3, Some((2, TERM + 1)), Waits::ForQuorum),
        (3, Some((1, TERM)), Waits::ForQuorum),
        (3, Some((LEARNER, TERM)), Waits::ForQuorum),
    ] {
        assert_eq!(
            Leader::ready(voters).renew(&[1], witness),
            expected,
            "{voters} {witness:?}"
        );
    }
}

#[test]
fn a_new_leader_first_applies_the_entries_of_earlier_terms() {
    assert_eq!(Leader::elected(3).renew(&[1], FOLLOWER), Waits::ForApplier);
}

#[test]
fn only_a_grant_or_revoke_of_its_own_lease_makes_a_renewal_wait_for_the_applier() {
    let mut leader = Leader::ready(3);
    let [mut put, mut grant, mut revoke] = <[InternalRaftRequest; 3]>::default();
    put.put.get_or_insert_default().lease = 1;
    grant.lease_grant = Some(pb::LeaseGrantRequest { ttl: 1, id: 2 }.into());
    revoke.lease_revoke = Some(pb::LeaseRevokeRequest { id: -3 }.into());
    leader.commit(put, true);
    leader.commit(grant, true);
    assert_eq!(leader.renew(&[1, -3], None), Waits::ForQuorum);
    // The followers commit it before it is durable here.
    leader.commit(revoke, false);
    let waiting = |leader: &mut Leader| {
        let all = [1, 2, -3].into_iter();
        Vec::from_iter(all.filter(|id| leader.renew(&[7, *id], FOLLOWER) == Waits::ForApplier))
    };
    assert_eq!(waiting(&mut leader), [2, -3]);
    leader.apply(3);
    leader.run(Input::Tick, true);
    assert_eq!(waiting(&mut leader), [-3]);
    leader.run(Input::Appended(1), true);
    leader.apply(4);
    assert_eq!(leader.renew(&[1, 2, -3], FOLLOWER), Waits::Not);
}
