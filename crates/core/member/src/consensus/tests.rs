//! Tests of a leader and of its learner. The test writes the messages of the other one.

use super::*;
use std::assert_matches;
use tenet_base::Term;
use tenet_base::sizes::SNAPSHOT_CATCHUP_ENTRIES;
use tenet_proto::raftpb::{ConfChange, HardState};
use tenet_raft::confchange::as_v2;

const WINDOW: u64 = 10;
const REQUEST_TICKS: u64 = 70;
const LEADER: MemberId = MemberId(1);
const LEARNER: MemberId = MemberId(2);

#[derive(Debug)]
pub(super) struct Nobody;

impl Waiter for Nobody {
    fn complete(self, _: Result<Outcome, ApiError>) {}
}

fn actor(id: MemberId) -> Consensus<Nobody> {
    let conf = ConfState {
        voters: vec![LEADER.get()],
        learners: vec![LEARNER.get()],
        ..ConfState::default()
    };
    let start = (Index::ZERO, Term::ZERO);
    let log = MemoryLog::with_state(HardState::default(), conf.clone(), start, Vec::new());
    let raft = Raft::new(limited_config(id), log).unwrap();
    Consensus::new(raft, conf, Arc::default(), start.0, options(WINDOW, true))
}

pub(super) fn options(catchup_entries: u64, eager: bool) -> ConsensusOptions {
    ConsensusOptions {
        tick_ms: 100,
        request_ticks: REQUEST_TICKS,
        catchup_entries,
        read_id_seed: 0,
        eager,
        pre_vote: true,
        lag: LagLimits::default(),
    }
}

struct Leader {
    actor: Consensus<Nobody>,
    snapshots: usize,
    notices: Vec<Notice>,
    /// The entries that were sent to the learner.
    sent: Vec<Entry>,
}

impl Leader {
    /// The only voter, which has begun to send a snapshot to its learner.
    fn sending() -> Leader {
        let mut leader = Leader {
            actor: actor(LEADER),
            snapshots: 0,
            notices: Vec::new(),
            sent: Vec::new(),
        };
        leader.run(Input::Tick);
        leader.write(100, 1);
        leader.hear(MessageType::HeartbeatResp, Index::ZERO);
        assert_eq!(leader.snapshots, 1);
        leader
    }

    /// Handles an input, with a log writer and an applier that are done at once.
    fn run(&mut self, input: Input<Nobody>) {
        self.run_all(vec![input]);
    }

    fn run_all(&mut self, mut inputs: Vec<Input<Nobody>>) {
        while !inputs.is_empty() {
            let mut out = Outputs::default();
            self.actor.handle(&mut inputs, &mut out);
            self.snapshots += out.snapshots.len();
            self.notices.append(&mut out.notices);
            let messages = out.messages.into_iter();
            self.sent
                .extend(messages.flat_map(|message| message.entries));
            inputs.extend(out.appends.iter().map(|_| Input::Appended(1)));
            let last = out
                .committed
                .iter()
                .filter_map(|batch| batch.entries.last());
            inputs.extend(last.map(|entry| Input::Applied(entry.index())));
        }
    }

    fn write(&mut self, count: u64, bytes: usize) {
        let data = Bytes::from(vec![1; bytes]);
        (0..count).for_each(|_| self.run(Input::ProposeOwn(data.clone())));
    }

    fn hear(&mut self, kind: MessageType, index: Index) {
        self.run(Input::Peer(Box::new(Message {
            msg_type: kind.into(),
            from: LEARNER.get(),
            to: LEADER.get(),
            term: self.actor.raft.term().get(),
            index: index.get(),
            ..Message::default()
        })));
    }

    fn kept(&self) -> u64 {
        self.actor.applied.get() + 1 - self.actor.raft.log().first_index().get()
    }
}

#[test]
fn one_snapshot_is_enough_however_long_it_takes() {
    let mut leader = Leader::sending();
    let exported = leader.actor.applied;
    // While it is sent, the learner is too busy to answer.
    for is_installing in [false, true] {
        for _ in 0..2 * REQUEST_TICKS {
            leader.write(1, 1 << 19);
            leader.run(Input::Tick);
            if is_installing {
                leader.hear(MessageType::HeartbeatResp, Index::ZERO);
            }
        }
        leader.run(Input::SnapshotSent {
            to: LEARNER,
            ok: true,
        });
    }
    leader.hear(MessageType::AppResp, exported);
    assert_eq!(leader.snapshots, 1);
    leader.hear(MessageType::AppResp, leader.actor.applied);
    leader.write(100, 1);
    assert!(leader.kept() <= 2 * WINDOW, "it has caught up");
}

#[test]
fn the_entries_after_a_snapshot_are_sent_once_and_no_more_at_a_time_than_can_be_queued() {
    let mut leader = Leader::sending();
    let mut has = leader.actor.applied;
    leader.sent.clear();
    let entries = (3 * limits::PEER_QUEUE_BYTES_MAX as u64) >> 16;
    leader.write(entries, 1 << 16);
    leader.run(Input::SnapshotSent {
        to: LEARNER,
        ok: true,
    });
    while has < leader.actor.applied {
        leader.hear(MessageType::AppResp, has);
        let sent = std::mem::take(&mut leader.sent);
        let bytes: usize = sent.iter().map(|entry| entry.data.len()).sum();
        assert!(bytes < limits::PEER_QUEUE_BYTES_MAX / 4, "{bytes}");
        assert_eq!(sent[0].index(), has.next());
        has = sent[sent.len() - 1].index();
    }
}

#[test]
fn a_follower_that_pauses_needs_a_snapshot_only_beyond_the_memory_of_the_log() {
    for (missed_mib, snapshots) in [(50, 0), (100, 1)] {
        let mut leader = Leader::sending();
        leader.hear(MessageType::AppResp, leader.actor.applied);
        leader.snapshots = 0;
        leader.write(missed_mib, 1 << 20);
        assert!(leader.kept() << 20 <= limits::LOG_MEMORY_BYTES_MAX);
        while let Some(last) = std::mem::take(&mut leader.sent).last() {
            leader.hear(MessageType::AppResp, last.index());
        }
        assert_eq!(leader.snapshots, snapshots);
        leader.write(WINDOW, 1);
        assert!(snapshots > 0 || leader.kept() < 2 * WINDOW);
    }
}

#[test]
fn nothing_is_kept_for_a_member_that_is_gone() {
    let mut leader = Leader::sending();
    leader.write(100, 1);
    assert!(leader.kept() > 100);
    leader.run(Input::SnapshotSent {
        to: LEARNER,
        ok: false,
    });
    (0..REQUEST_TICKS).for_each(|_| leader.run(Input::Tick));
    leader.write(1, 1);
    assert!(leader.kept() <= 2 * WINDOW);
}

#[test]
fn what_was_kept_is_freed_in_steps_also_without_further_writes() {
    let mut leader = Leader::sending();
    let payloads = Vec::from_iter((0..50_000).map(|_| Bytes::from(vec![1])));
    for data in &payloads {
        leader.run(Input::ProposeOwn(data.clone()));
    }
    leader.write(2 * WINDOW, 1);
    leader.run(Input::SnapshotSent {
        to: LEARNER,
        ok: false,
    });
    (0..REQUEST_TICKS).for_each(|_| leader.run(Input::Tick));
    assert!(leader.kept() <= 2 * WINDOW);
    let freed = || payloads.iter().filter(|data| data.is_unique()).count();
    assert!(freed() < 10_000, "{} at once", freed());
    (0..20).for_each(|_| leader.run(Input::Tick));
    assert_eq!(freed(), payloads.len());
}

#[test]
fn what_is_kept_has_a_limit() {
    let mut leader = Leader::sending();
    leader.write((limits::LOG_CATCH_UP_BYTES_MAX >> 20) + 1, 1 << 20);
    assert!(leader.kept() <= 2 * WINDOW);
    assert_matches!(leader.notices.last(), Some(Notice::TooFarBehind(LEARNER)));
}

#[test]
fn a_follower_repeats_an_acknowledgement_only_after_a_tick_a_rejection_or_an_election() {
    let mut learner = actor(LEARNER);
    let mut responses = |input: Input<Nobody>| {
        let out = handle(&mut learner, input);
        Vec::from_iter(out.messages.iter().map(|sent| (sent.index, sent.reject)))
    };
    // The leader of `term` sends the entries of term 1 after `index` up to `last`.
    let append = |term, index: u64, last, commit| {
        let entry = |index| Entry {
            term: 1,
            index,
            ..Entry::default()
        };
        Input::Peer(Box::new(Message {
            msg_type: MessageType::App.into(),
            from: LEADER.get(),
            to: LEARNER.get(),
            term,
            index,
            log_term: index.min(1),
            entries: (index + 1..=last).map(entry).collect(),
            commit,
            ..Message::default()
        }))
    };
    assert_eq!(responses(append(1, 0, 1, 0)), [(1, false)]);
    assert_eq!(responses(append(1, 1, 1, 1)), []);
    assert_eq!(responses(append(1, 1, 2, 1)), [(2, false)]);
    assert_eq!(responses(Input::Tick), []);
    assert_eq!(responses(append(1, 2, 2, 1)), [(2, false)]);
    for _ in 0..2 {
        assert_eq!(responses(append(1, 5, 5, 1)), [(5, true)]);
    }
    assert_eq!(responses(append(1, 2, 2, 1)), [(2, false)]);
    assert_eq!(responses(append(2, 2, 2, 1)), [(2, false)]);
}

#[test]
fn a_follower_that_was_down_needs_a_snapshot_only_if_it_has_missed_much() {
    let usual = SNAPSHOT_CATCHUP_ENTRIES;
    for (window, store_mib, missed_mib, snapshots) in [
        (usual, 1_000, 200, 0),
        (usual, 700, 200, 1),
        (usual, 9_000, 300, 1),
        (WINDOW, 1_000, 200, 1),
    ] {
        let mut leader = Leader::sending();
        leader.hear(MessageType::AppResp, leader.actor.applied);
        (leader.snapshots, leader.actor.catchup_entries) = (0, window);
        leader.actor.progress.set_store_bytes(store_mib << 20);
        leader.run(Input::Unreachable(LEARNER));
        leader.write(missed_mib, 1 << 20);
        leader.run(Input::Tick);
        leader.sent.clear();
        leader.hear(MessageType::HeartbeatResp, Index::ZERO);
        while let Some(last) = std::mem::take(&mut leader.sent).last() {
            leader.hear(MessageType::AppResp, last.index());
        }
        assert_eq!(leader.snapshots, snapshots, "{store_mib} {missed_mib}");
        leader.run(Input::Tick);
        assert!(leader.actor.raft.log().bytes() <= limits::LOG_MEMORY_BYTES_MAX);
    }
}

/// Handles an input, with a log writer that is done at once and without an applier.
fn handle(actor: &mut Consensus<Nobody>, input: Input<Nobody>) -> Outputs<Nobody> {
    let (mut inputs, mut out) = (vec![input], Outputs::default());
    while !inputs.is_empty() {
        actor.handle(&mut inputs, &mut out);
        inputs.extend(out.appends.drain(..).map(|_| Input::Appended(1)));
    }
    out
}

fn from_leader(kind: MessageType, term: u64) -> Box<Message> {
    Box::new(Message {
        msg_type: kind.into(),
        from: LEADER.get(),
        to: LEARNER.get(),
        term,
        ..Message::default()
    })
}

fn sends(out: &Outputs<Nobody>, kind: MessageType) -> bool {
    out.messages.iter().any(|sent| sent.kind() == Some(kind))
}

fn heartbeat(term: u64) -> Input<Nobody> {
    Input::Peer(from_leader(MessageType::Heartbeat, term))
}

#[test]
fn writes_are_not_forwarded_while_the_leader_is_silent_or_unreachable() {
    let cases = [
        (vec![Input::Tick, Input::Tick], false),
        (
            vec![Input::Tick, Input::Tick, Input::Tick, heartbeat(1)],
            true,
        ),
        (vec![Input::Unreachable(LEADER)], true),
        (vec![Input::Unreachable(MemberId(3))], false),
    ];
    for (inputs, is_held) in cases {
        let mut learner = actor(LEARNER);
        let mut forwards = |input| sends(&handle(&mut learner, input), MessageType::Prop);
        assert!(![heartbeat(2)].into_iter().chain(inputs).any(&mut forwards));
        assert_eq!(forwards(Input::ProposeOwn("write".into())), !is_held);
        assert_eq!(forwards(heartbeat(2)), is_held);
    }
}

#[test]
fn writes_are_stranded_only_if_a_new_term_follows_a_silence() {
    for (ticks, term, stranded) in [(10, 3, Some(Term(3))), (10, 2, None), (1, 3, None)] {
        let mut learner = actor(LEARNER);
        handle(&mut learner, heartbeat(2));
        (0..ticks).for_each(|_| drop(handle(&mut learner, Input::Tick)));
        assert_eq!(
            handle(&mut learner, heartbeat(term)).stranded_before,
            stranded
        );
    }
}

/// Entries of term 1 that exceed the limit of unapplied ones.
fn too_many_entries() -> Vec<Entry> {
    let data = Bytes::from(vec![1; 1 << 20]);
    let entry = |index| Entry {
        term: 1,
        index,
        data: data.clone(),
        ..Entry::default()
    };
    (1..=limits::LOG_UNAPPLIED_BYTES_MAX >> 20)
        .map(entry)
        .collect()
}

#[test]
fn a_follower_acknowledges_nothing_while_its_applier_is_far_behind() {
    let (mut learner, mut append) = (actor(LEARNER), from_leader(MessageType::App, 1));
    append.entries = too_many_entries();
    append.commit = append.entries.len() as u64;
    let out = handle(&mut learner, Input::Peer(append.clone()));
    assert!(!sends(&out, MessageType::AppResp));
    assert_eq!(out.notices.last(), Some(&Notice::ApplierFarBehind));
    let out = handle(&mut learner, heartbeat(1));
    assert!(sends(&out, MessageType::HeartbeatResp) && out.notices.is_empty());
    handle(&mut learner, Input::Applied(Index(5)));
    assert!(sends(
        &handle(&mut learner, Input::Peer(append)),
        MessageType::AppResp
    ));
}

#[test]
fn a_leader_drops_forwarded_writes_while_its_applier_is_far_behind() {
    let mut leader = actor(LEADER);
    handle(&mut leader, Input::Tick);
    let is_logged = |leader: &mut Consensus<Nobody>| {
        let last = leader.raft.log().last_index();
        let forwarded = Message {
            msg_type: MessageType::Prop.into(),
            from: LEARNER.get(),
            to: LEADER.get(),
            entries: too_many_entries(),
            ..Message::default()
        };
        handle(leader, Input::Peer(Box::new(forwarded)));
        leader.raft.log().last_index() > last
    };
    assert!(is_logged(&mut leader));
    assert!(!is_logged(&mut leader));
    handle(&mut leader, Input::Applied(Index(5)));
    assert!(is_logged(&mut leader));
}

#[test]
fn writes_that_are_forwarded_during_a_transfer_go_to_the_next_leader() {
    let mut leader = actor(LEADER);
    handle(&mut leader, Input::Tick);
    let promotion = ConfChange {
        node_id: LEARNER.get(),
        ..ConfChange::default()
    };
    handle(&mut leader, Input::ConfChanged(as_v2(&promotion)));
    let (to, waiter) = (Some(LEARNER), Nobody);
    handle(&mut leader, Input::TransferLeader { to, waiter });
    let write = vec![Entry {
        data: "write".into(),
        ..Entry::default()
    }];
    let from_successor = |kind: MessageType, term, entries| {
        Input::Peer(Box::new(Message {
            msg_type: kind.into(),
            from: LEARNER.get(),
            to: LEADER.get(),
            term,
            entries,
            ..Message::default()
        }))
    };
    handle(
        &mut leader,
        from_successor(MessageType::Prop, 0, write.clone()),
    );
    let out = handle(
        &mut leader,
        from_successor(MessageType::Heartbeat, 9, Vec::new()),
    );
    assert!(out.messages.iter().any(|sent| sent.entries == write));
}

/// Such as the revoke of a lease, which another leader may have renewed meanwhile.
#[test]
fn a_proposal_for_one_term_is_not_appended_in_another() {
    for is_in_doubt in [false, true] {
        let mut leader = Leader::sending();
        let (term, before) = (leader.actor.raft.term(), leader.actor.applied);
        let proposal = || Input::ProposeInTerm {
            term,
            data: vec!["revoke".into()],
        };
        let successor = Box::new(Message {
            msg_type: MessageType::Heartbeat.into(),
            from: LEARNER.get(),
            to: LEADER.get(),
            term: term.get() + 1,
            ..Message::default()
        });
        let mut batch = vec![proposal(), Input::Peer(successor)];
        batch.extend(is_in_doubt.then_some(Input::Unreachable(LEARNER)));
        leader.run_all(batch);
        leader.run(Input::Advance(100));
        leader.run(proposal());
        assert_eq!(leader.actor.raft.role(), Role::Leader);
        assert_eq!(leader.actor.applied, before.next(), "only the empty entry");
    }
}
