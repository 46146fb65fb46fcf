//! A core that stores its entries by itself does the same as one whose driver stores them.

use crate::native::{message, raft};
use bytes::Bytes;
use proptest::prelude::*;
use std::collections::{BTreeMap, VecDeque};
use tenet_base::Index;
use tenet_proto::raftpb::{ConfState, Entry, Message, MessageType, Snapshot, SnapshotMetadata};
use tenet_raft::{Append, LogStore as _, MemoryLog, Raft};

/// What happens to a member. Places are counted back from the end of its leader's log.
#[derive(Clone, Copy, Debug)]
enum Event {
    /// The leader appends an entry.
    Grows,
    /// It sends the entries after a place, and commits all but so many.
    Entries {
        back: u64,
        uncommitted: u64,
    },
    Snapshot {
        back: u64,
    },
    /// Its successor lacks so many of the member's entries, unless they are committed.
    NextTerm {
        lacks: u64,
    },
    /// The member leads, and proposes an entry.
    Elected,
    Written,
}

fn event() -> impl Strategy<Value = Event> {
    let entries = (0..5u64, 0..9u64);
    prop_oneof![
        6 => Just(Event::Grows),
        5 => entries.prop_map(|(back, uncommitted)| Event::Entries { back, uncommitted }),
        1 => (0..4u64).prop_map(|back| Event::Snapshot { back }),
        2 => (0..4u64).prop_map(|lacks| Event::NextTerm { lacks }),
        1 => Just(Event::Elected),
        3 => Just(Event::Written),
    ]
}

struct Driver {
    raft: Raft<MemoryLog>,
    core_stores: bool,
    writing: VecDeque<Append>,
    /// The terms of the entries that were given out, by index.
    terms: BTreeMap<u64, u64>,
    /// Those in the log of its leader.
    leader: BTreeMap<u64, u64>,
    /// Whether another member leads the present term. Two leaders of one term would break log matching.
    has_leader: bool,
    /// All work so far, as text.
    work: Vec<String>,
}

impl Driver {
    fn new(core_stores: bool) -> Driver {
        let terms = BTreeMap::from([(1, 1), (2, 1), (3, 1)]);
        Driver {
            raft: raft(1, 3),
            core_stores,
            writing: VecDeque::new(),
            leader: terms.clone(),
            terms,
            has_leader: true,
            work: Vec::new(),
        }
    }

    fn meet(&mut self, event: Event) {
        let status = self.raft.status();
        let (term, end) = (self.raft.term().get(), *self.leader.keys().last().unwrap());
        match event {
            Event::Grows | Event::Entries { .. } | Event::Snapshot { .. } if !self.has_leader => {}
            Event::Grows => drop(self.leader.insert(end + 1, term)),
            Event::Entries { back, uncommitted } => {
                let [after, commit] = [back, uncommitted].map(|back| end.saturating_sub(back));
                self.step(self.entries(after, commit));
            }
            Event::Snapshot { back } => {
                let (index, its_term) = self
                    .leader
                    .iter()
                    .rev()
                    .take(back as usize + 1)
                    .min()
                    .unwrap();
                self.step(snapshot(term, *index, *its_term));
            }
            Event::NextTerm { lacks } => {
                let has = (status.last.get().saturating_sub(lacks)).max(status.commit.get());
                (self.leader, self.has_leader) = (self.terms.clone(), true);
                self.leader.retain(|index, _| *index <= has);
                self.step(message(MessageType::Heartbeat, term + 1));
            }
            Event::Elected => {
                self.has_leader = false;
                self.raft.campaign();
                self.take_work();
                self.write_all();
                self.step(message(MessageType::VoteResp, term + 1));
                let _ = self.raft.propose(vec![Bytes::from("x")]);
            }
            Event::Written => self.write_one(),
        }
        self.take_work();
    }

    fn entries(&self, after: u64, commit: u64) -> Message {
        let entry = |(&index, &term)| Entry {
            term,
            index,
            ..Entry::default()
        };
        Message {
            index: after,
            log_term: self.leader.get(&after).copied().unwrap_or(0),
            entries: self.leader.range(after + 1..).map(entry).collect(),
            commit,
            ..message(MessageType::App, self.raft.term().get())
        }
    }

    fn step(&mut self, message: Message) {
        let result = self.raft.step(message);
        self.work.push(format!("{result:?}"));
    }

    fn take_work(&mut self) {
        while self.raft.has_output() {
            let output = self.raft.take_output();
            self.work.push(format!("{output:?}"));
            if let Some(append) = output.append {
                let snapshot = append.snapshot.iter().map(|one| (one.index(), one.term()));
                let entries = append.entries.iter().map(|one| (one.index, one.term));
                self.terms.extend(snapshot.chain(entries));
                self.writing.push_back(append);
            }
            if let Some(last) = output.committed.last() {
                self.raft.apply_done(last.index());
            }
        }
    }

    fn write_one(&mut self) {
        let Some(append) = self.writing.pop_front() else {
            return;
        };
        if let Some(snapshot) = append.snapshot {
            self.raft.log_mut().apply_snapshot(snapshot).unwrap();
        }
        if self.core_stores {
            self.raft.append_done_and_store(append.done);
        } else {
            self.raft.log_mut().append(append.entries);
            self.raft.append_done(append.done);
        }
        self.take_work();
    }

    fn write_all(&mut self) {
        while !self.writing.is_empty() {
            self.write_one();
        }
    }

    fn stored(&self) -> (Index, Vec<Entry>) {
        let (log, mut entries) = (self.raft.log(), Vec::new());
        let (first, end) = (log.first_index(), log.last_index().next());
        log.entries(first, end, u64::MAX, &mut entries).unwrap();
        (first, entries)
    }
}

fn snapshot(leader_term: u64, index: u64, term: u64) -> Message {
    let conf_state = Some(ConfState {
        voters: vec![1, 2, 3],
        ..ConfState::default()
    });
    let snapshot = Snapshot {
        metadata: Some(SnapshotMetadata {
            conf_state,
            index,
            term,
        }),
        ..Snapshot::default()
    };
    Message {
        snapshot: Some(Box::new(snapshot)),
        ..message(MessageType::Snap, leader_term)
    }
}

#[test]
fn entries_that_come_before_and_after_a_snapshot_are_stored_after_it() {
    let mut driver = Driver::new(true);
    driver.meet(Event::NextTerm { lacks: 0 });
    driver.leader.extend([(4, 1), (5, 1), (6, 2)]);
    driver.step(driver.entries(3, 0));
    driver.take_work();
    // The leader contradicts itself.
    driver.leader.insert(5, 2);
    driver.step(snapshot(2, 5, 2));
    driver.step(driver.entries(5, 0));
    driver.take_work();
    driver.write_all();
    assert_eq!(driver.stored(), (Index(6), driver.entries(5, 0).entries));
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 10_000,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn both_give_the_same_work_and_end_with_the_same_log(
        events in prop::collection::vec(event(), 1..40),
    ) {
        let [theirs, own] = [false, true].map(|core_stores| {
            let mut driver = Driver::new(core_stores);
            events.iter().for_each(|event| driver.meet(*event));
            driver.write_all();
            driver
        });
        prop_assert_eq!(own.stored(), theirs.stored());
        prop_assert_eq!(own.work, theirs.work);
    }
}
