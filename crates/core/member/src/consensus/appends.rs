//! Appends that the log writer has not finished, and the detection of a stalled disk.
//!
//! Invariants: appends are completed in the order in which the core produced them; responses that
//! promise durability are sent with the completion, never before. An append with a snapshot goes to
//! the log writer only once the store has the snapshot, and all later ones wait behind it. It is
//! complete only when the state machine was replaced by that of the snapshot.

use crate::messages::{LogAppend, Notice, Outputs};
use std::collections::VecDeque;
use tenet_base::Index;
use tenet_proto::raftpb::{HardState, Message, Snapshot};
use tenet_raft::{Append, AppendDone, DiskNews, DiskWatch, MemoryLog, Raft};
use tenet_wal::Position;

/// The stage of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// It is with the log writer, or held until a snapshot is stored.
    Writing,
    /// Durable, or without anything that has to be durable.
    Written,
    /// Durable; the state machine is being replaced by that of the snapshot.
    Switching,
}

#[derive(Debug)]
struct Outstanding {
    stage: Stage,
    since_tick: u64,
    snapshot: Option<Snapshot>,
    hard_state: Option<HardState>,
    responses: Vec<Message>,
    done: AppendDone,
}

/// The appends that are not complete.
#[derive(Debug, Default)]
pub(super) struct Appends {
    outstanding: VecDeque<Outstanding>,
    /// The append with a snapshot and those after it, held until the store has the snapshot.
    held: Option<VecDeque<LogAppend>>,
    disk: DiskWatch,
}

impl Appends {
    /// Sends an append to the log writer, unless nothing in it has to be durable: a new commit
    /// index alone is written with the next append.
    pub(super) fn start<W>(
        &mut self,
        append: Append,
        now_tick: u64,
        raft: &mut Raft<MemoryLog>,
        out: &mut Outputs<W>,
    ) {
        let Append {
            hard_state,
            entries,
            snapshot,
            must_sync,
            responses,
            done,
        } = append;
        if snapshot.is_some() {
            self.held = Some(VecDeque::new());
        }
        if must_sync {
            let for_writer = LogAppend {
                position: None,
                hard_state: raft.hard_state(),
                entries,
            };
            match &mut self.held {
                Some(held) => held.push_back(for_writer),
                None => out.appends.push(for_writer),
            }
        }
        self.outstanding.push_back(Outstanding {
            stage: if must_sync {
                Stage::Writing
            } else {
                Stage::Written
            },
            since_tick: now_tick,
            snapshot,
            hard_state,
            responses,
            done,
        });
        self.complete(raft, out);
    }

    /// Whether a snapshot is being installed.
    pub(super) fn is_installing(&self) -> bool {
        self.outstanding
            .iter()
            .any(|append| append.snapshot.is_some())
    }

    /// The store has the snapshot at `position`: sends the held appends to the log writer.
    pub(super) fn stored<W>(&mut self, position: Position, out: &mut Outputs<W>) {
        let mut held = self.held.take().expect("a snapshot is being installed");
        let first = held
            .front_mut()
            .expect("the append of the snapshot is held");
        first.position = Some(position);
        out.appends.extend(held);
    }

    /// The log writer has made `count` more appends durable.
    pub(super) fn written<W>(
        &mut self,
        count: usize,
        raft: &mut Raft<MemoryLog>,
        out: &mut Outputs<W>,
    ) {
        let writing = self.outstanding.iter_mut();
        let mut writing = writing.filter(|append| append.stage == Stage::Writing);
        for _ in 0..count {
            let first = writing.next();
            first.expect("the append is outstanding").stage = Stage::Written;
        }
        self.complete(raft, out);
    }

    /// The state machine was replaced by that of the snapshot at `index`.
    pub(super) fn installed<W>(
        &mut self,
        index: Index,
        raft: &mut Raft<MemoryLog>,
        out: &mut Outputs<W>,
    ) {
        let front = self.outstanding.pop_front();
        let front = front.expect("the append of the snapshot is outstanding");
        let is_its = front.stage == Stage::Switching
            && front.snapshot.as_ref().map(Snapshot::index) == Some(index.get());
        assert!(
            is_its,
            "installed a snapshot at {index} that was not requested"
        );
        finish(front, raft, out);
        self.complete(raft, out);
    }

    /// Completes written appends in order, up to one with a snapshot.
    fn complete<W>(&mut self, raft: &mut Raft<MemoryLog>, out: &mut Outputs<W>) {
        while let Some(front) = self.outstanding.front_mut() {
            if front.stage != Stage::Written {
                return;
            }
            if let Some(snapshot) = &front.snapshot {
                front.stage = Stage::Switching;
                out.switch = Some(Index(snapshot.index()));
                return;
            }
            let front = self.outstanding.pop_front().expect("just seen");
            finish(front, raft, out);
        }
    }

    /// Checks how long the oldest append has been waiting for the disk. An append with a snapshot
    /// does not count, since installing it may take long.
    pub(super) fn tick<W>(
        &mut self,
        now_tick: u64,
        raft: &mut Raft<MemoryLog>,
        out: &mut Outputs<W>,
    ) {
        let front = self.outstanding.front();
        let oldest = front.filter(|append| append.snapshot.is_none());
        let age = oldest.map_or(0, |append| now_tick - append.since_tick);
        out.notices.extend(match self.disk.tick(age, raft) {
            Some(DiskNews::Answers) => Some(Notice::DiskAnswers),
            Some(DiskNews::Slow) => Some(Notice::DiskSlow { ticks: age }),
            Some(DiskNews::Hangs) => Some(Notice::DiskHangs { ticks: age }),
            None => None,
        });
    }
}

fn finish<W>(append: Outstanding, raft: &mut Raft<MemoryLog>, out: &mut Outputs<W>) {
    let log = raft.log_mut();
    if let Some(snapshot) = append.snapshot
        && let Err(error) = log.apply_snapshot(snapshot)
    {
        unreachable!("the log rejects a snapshot that the core has accepted: {error}")
    }
    if let Some(state) = append.hard_state {
        log.set_hard_state(state);
    }
    raft.append_done_and_store(append.done);
    out.messages.extend(append.responses);
}
