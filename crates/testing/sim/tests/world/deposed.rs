//! Tests of a leader that comes back after two others have gone on without it.
//!
//! Random clusters rarely reach these moments, so the test decides who hears whom.

use crate::scene::{Fingerprint, founder_of, new_disk};
use std::ops::Range;
use tenet_base::world::SplitMix64;
use tenet_member::Write;
use tenet_proto::etcdserverpb::PutRequest;
use tenet_proto::raftpb::{Entry, Message, MessageType};
use tenet_sim::disk::{SimDisk, Survival};
use tenet_sim::member::{ClientResults, SentState, SimMember};

const ALL: Range<usize> = 0..3;
const OTHERS: Range<usize> = 1..3;

struct Node {
    member: SimMember,
    disk: SimDisk,
    answers: ClientResults,
    rng: SplitMix64,
}

impl Node {
    fn start(at: usize, mut disk: SimDisk) -> Node {
        let answers = ClientResults::default();
        let member = SimMember::start(&mut disk, &founder_of(3, at), answers.clone()).unwrap();
        let rng = SplitMix64::new(disk.digest());
        let mut node = Node {
            member,
            disk,
            answers,
            rng,
        };
        node.settle();
        node
    }

    fn settle(&mut self) {
        self.member.settle(&mut self.disk, &mut self.rng);
        assert_eq!(self.member.ended(), None);
    }

    /// The first member as it would be after a loss of power now.
    fn after_crash(&mut self, survival: Survival) -> Node {
        let mut disk = self.disk.clone();
        disk.crash(survival, &mut self.rng);
        Node::start(0, disk)
    }

    fn put(&mut self, requests: Range<u64>) {
        for request in requests {
            let put = PutRequest {
                key: request.to_string().into(),
                ..PutRequest::default()
            };
            self.member.write(request, Write::Put(put)).unwrap();
        }
    }

    fn receive(&mut self, snapshot: &(Message, SentState)) {
        let (message, state) = snapshot.clone();
        self.member
            .deliver_snapshot(message, state, &mut self.disk)
            .unwrap();
    }
}

struct Three(Vec<Node>);

impl Three {
    /// The first member has led, and has so many entries that no other has. Now the second leads.
    fn with_lost(entries: u64) -> Three {
        let mut three = Three(ALL.map(|at| Node::start(at, new_disk(1))).collect());
        three.0.iter_mut().for_each(|node| node.member.take_part());
        three.elect(0, ALL);
        three.0[0].put(0..entries);
        three.exchange(0..1);
        // The third votes only after it has missed the leader.
        (0..30).for_each(|_| three.0[2].member.tick());
        three.exchange(2..3);
        three.elect(1, OTHERS);
        three
    }

    fn elect(&mut self, at: usize, among: Range<usize>) {
        (0..30).for_each(|_| self.tick(at, among.clone()));
        assert_eq!(self.0[at].member.take_led().len(), 1);
    }

    fn tick(&mut self, at: usize, among: Range<usize>) {
        self.0[at].member.tick();
        self.exchange(among);
    }

    /// Delivers the messages among some members, and drops their others.
    fn exchange(&mut self, among: Range<usize>) {
        let nodes = &mut self.0[among];
        loop {
            nodes.iter_mut().for_each(Node::settle);
            let sent = Vec::from_iter(nodes.iter_mut().flat_map(|n| n.member.take_messages()));
            if sent.is_empty() {
                return;
            }
            for Node { member, .. } in &mut *nodes {
                let id = member.frontend().identity().member.get();
                let own = sent.iter().filter(|message| message.to == id);
                own.for_each(|message| member.deliver(message.clone()));
            }
        }
    }

    /// Writes until the first member needs a snapshot, and returns that.
    fn snapshot(&mut self) -> (Message, SentState) {
        self.0[1].put(100..130);
        (0..3).for_each(|_| self.tick(1, OTHERS));
        self.tick(1, ALL);
        self.0[1].member.take_snapshots().remove(0)
    }
}

/// The message that appends and commits the entry after a snapshot.
fn entry_after(snapshot: &Message) -> Message {
    let Message { from, to, term, .. } = *snapshot;
    let index = snapshot.snapshot.as_ref().unwrap().index();
    Message {
        msg_type: MessageType::App.into(),
        from,
        to,
        term,
        index,
        log_term: term,
        commit: index + 1,
        entries: vec![Entry {
            term,
            index: index + 1,
            ..Entry::default()
        }],
        ..Message::default()
    }
}

/// The old log ends before the snapshot, or contradicts it. The snapshot is the first news of its term.
#[test]
fn the_power_may_fail_at_each_step_of_a_snapshot() {
    for lost in [0, 60] {
        let mut three = Three::with_lost(lost);
        let mut node = three.0[0].after_crash(Survival::Everything);
        let snapshot = three.snapshot();
        let (next, expected) = (entry_after(&snapshot.0), three.0[1].member.state());
        node.receive(&snapshot);
        while node.member.step(&mut node.disk, &mut node.rng) {
            for survival in [Survival::Nothing, Survival::Random, Survival::Everything] {
                let mut once = node.after_crash(survival);
                for mut again in [once.after_crash(survival), once] {
                    let term = again.member.frontend().progress().term();
                    assert!(term >= again.member.state().applied().1);
                    again.receive(&snapshot);
                    again.member.deliver(next.clone());
                    again.settle();
                    let last = again.after_crash(survival).member;
                    assert_eq!(last.state().applied().0.get(), next.commit);
                    assert_eq!(Fingerprint::of(last.state()), Fingerprint::of(expected));
                }
            }
        }
        assert_eq!(node.member.installed(), 1);
    }
}

#[test]
fn a_snapshot_without_its_state_does_not_hold_up_the_next() {
    let mut three = Three::with_lost(0);
    let snapshot = three.snapshot();
    let node = &mut three.0[0];
    node.member.deliver(snapshot.0.clone());
    node.settle();
    node.receive(&snapshot);
    node.settle();
    assert_eq!(node.member.installed(), 1);
}

/// Either would make it look like a member with a past at its next start.
#[test]
fn without_its_disk_it_neither_campaigns_nor_takes_a_snapshot() {
    let mut wiped = Node::start(0, new_disk(2));
    wiped.receive(&Three::with_lost(0).snapshot());
    (0..30).for_each(|_| wiped.member.tick());
    wiped.settle();
    assert_eq!(wiped.member.take_messages(), []);
    assert!(wiped.after_crash(Survival::Everything).member.is_newcomer());
}

#[test]
fn when_it_leads_again_only_its_new_writes_succeed() {
    let mut three = Three::with_lost(60);
    three.tick(1, ALL);
    let first = three.0[0].member.frontend().identity().member;
    three.0[1].member.transfer(0, Some(first));
    three.exchange(ALL);
    assert_eq!(three.0[0].member.take_led().len(), 1);
    three.0[0].put(100..101);
    three.exchange(ALL);
    let answers = three.0[0].answers.lock().unwrap();
    let succeeded = answers.iter().filter(|answer| answer.result.is_ok());
    assert_eq!(
        Vec::from_iter(succeeded.map(|answer| answer.request)),
        [100]
    );
}
