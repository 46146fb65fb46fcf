//! Runs three members whose disks need about as long as an election timeout, or longer. They must
//! elect a leader and commit all the same.

use crate::native::write;
use bytes::Bytes;
use std::collections::VecDeque;
use tenet_base::world::{Rng as _, SplitMix64};
use tenet_base::{Index, MemberId};
use tenet_proto::raftpb::Message;
use tenet_raft::{Append, Config, DiskWatch, MemoryLog, Raft, Role};

/// The ticks of an election timeout.
const ELECTION_TICKS: u64 = 10;

struct Member {
    raft: Raft<MemoryLog>,
    watch: DiskWatch,
    /// Appends that are not durable yet, each with the tick at which it was made.
    appends: VecDeque<(u64, Append)>,
    /// How many of them the disk is writing, and the tick at which it is done.
    writing: (usize, u64),
}

struct Cluster {
    members: Vec<Member>,
    now: u64,
    /// The fewest and the most ticks that a write takes.
    write_ticks: (u64, u64),
    rng: SplitMix64,
}

impl Cluster {
    fn new(write_ticks: (u64, u64), seed: u64) -> Cluster {
        let ids: Vec<_> = (1..=3).map(|id| (MemberId(id), Bytes::new())).collect();
        let member = |(id, _): &(MemberId, Bytes)| {
            let config = Config {
                seed,
                election_ticks: ELECTION_TICKS as u32,
                pre_vote: true,
                check_quorum: true,
                ..Config::new(*id)
            };
            let mut raft = Raft::new(config, MemoryLog::new()).expect("a fresh member");
            raft.bootstrap(&ids).expect("an empty log");
            Member {
                raft,
                watch: DiskWatch::default(),
                appends: VecDeque::new(),
                writing: (0, 0),
            }
        };
        Cluster {
            members: ids.iter().map(member).collect(),
            now: 0,
            write_ticks,
            rng: SplitMix64::new(seed),
        }
    }

    fn leader(&mut self) -> Option<&mut Raft<MemoryLog>> {
        let members = self.members.iter_mut().map(|member| &mut member.raft);
        members
            .filter(|raft| raft.role() == Role::Leader)
            .max_by_key(|raft| raft.term())
    }

    fn committed(&self) -> Index {
        let commits = self.members.iter().map(|m| m.raft.status().commit);
        commits.max().expect("three members")
    }

    /// One tick, with a proposal to the leader, and all that follows without waiting for a disk.
    fn tick(&mut self) {
        self.now += 1;
        if let Some(leader) = self.leader() {
            // Rejected during a transfer.
            let _ = leader.propose(vec![Bytes::from_static(b"data")]);
        }
        for member in &mut self.members {
            member.raft.tick();
            let oldest = member.appends.front();
            let age = oldest.map_or(0, |(since, _)| self.now - since);
            member.watch.tick(age, &mut member.raft);
        }
        loop {
            let sent: Vec<Message> = (0..self.members.len())
                .flat_map(|at| self.run(at))
                .collect();
            if sent.is_empty() {
                return;
            }
            for message in sent {
                let to = &mut self.members[message.to as usize - 1].raft;
                to.step(message).expect("messages of members are valid");
            }
        }
    }

    /// Lets a member and its disk work. Returns what the member sends.
    fn run(&mut self, at: usize) -> Vec<Message> {
        let member = &mut self.members[at];
        let mut sent = Vec::new();
        let (count, done_at) = member.writing;
        if count > 0 && self.now >= done_at {
            for (_, append) in member.appends.drain(..count) {
                sent.extend(write(&mut member.raft, append));
            }
            member.writing.0 = 0;
        }
        while member.raft.has_output() {
            let output = member.raft.take_output();
            sent.extend(output.messages);
            if let Some(last) = output.committed.last() {
                member.raft.apply_done(last.index());
            }
            match output.append {
                Some(append) if append.must_sync || !member.appends.is_empty() => {
                    member.appends.push_back((self.now, append));
                }
                Some(append) => sent.extend(write(&mut member.raft, append)),
                None => {}
            }
        }
        if member.writing.0 == 0 && !member.appends.is_empty() {
            let (least, most) = self.write_ticks;
            let takes = least + self.rng.below(most - least + 1);
            member.writing = (member.appends.len(), self.now + takes);
        }
        sent
    }
}

#[test]
fn members_elect_and_commit_however_slow_their_disks_are() {
    let mut slowest = 0;
    for (least, most) in [(1, 2), (8, 12), (11, 11), (11, 14), (15, 25), (21, 21)] {
        for seed in 0..50 {
            let mut cluster = Cluster::new((least, most), seed);
            let mut before = cluster.committed();
            for round in 0..10 {
                let begin = cluster.now;
                while cluster.committed() == before {
                    cluster.tick();
                    let waited = cluster.now - begin;
                    assert!(
                        waited < 20 * (ELECTION_TICKS + most),
                        "disks of {least} to {most} ticks, seed {seed}, round {round}: nothing was \
                         committed for {waited} ticks"
                    );
                }
                slowest = slowest.max((cluster.now - begin) / most);
                before = cluster.committed();
                // Now and then leadership goes to another member.
                if round % 3 == 2
                    && let Some(leader) = cluster.leader()
                {
                    let next = MemberId(leader.id().get() % 3 + 1);
                    leader.transfer_leader(next);
                }
            }
        }
    }
    println!("the longest pause was {slowest} writes long");
}
