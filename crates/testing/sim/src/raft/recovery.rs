//! The recovery at the end of a simulation: without faults, the cluster must elect a leader, and
//! every voter must apply a new proposal within a limited time.

use bytes::Bytes;
use tenet_base::MemberId;
use tenet_check::raft::{Property, Violation};
use tenet_proto::raftpb::ConfChangeV2;
use tenet_raft::{Raft, Role};

use super::{EventKind, World};

/// Ticks in which a cluster with a short log must recover. Elections among seven members with
/// colliding timeouts take the longest.
const RECOVERY_TICKS: u64 = 2_000;
/// Rounds of messages within a tick.
const EXCHANGES: u64 = 20;

impl World {
    /// Ends all faults.
    pub(super) fn end_faults(&mut self) {
        self.settings.loss_percent = 0;
        self.settings.repeat_percent = 0;
        self.settings.delay_percent = 0;
        self.calm();
    }

    /// Runs a tick of the recovery. Returns whether another is needed. One case does not count as a
    /// violation, but as one of [`Counts::deadlocks`](super::Counts::deadlocks): a leader that
    /// steps down after its own removal, before the others know of it.
    pub(super) fn recover_on(&mut self, tick: u64) -> Result<bool, Violation> {
        if tick == RECOVERY_TICKS / 4 && self.waits_for_a_removed_member() {
            self.counts.deadlocks += 1;
            return Ok(false);
        }
        // With the smallest messages and windows, a member catches up by three entries in a tick.
        if tick == RECOVERY_TICKS + self.proposals {
            return Err(Violation::new(
                Property::Progress,
                format!(
                    "nothing is committed {tick} ticks after the faults have stopped: {}",
                    self.describe()
                ),
            ));
        }
        self.let_a_tick_pass();
        self.verdict()?;
        let Some(leader) = self.group.leader() else {
            return Ok(true);
        };
        if tick.is_multiple_of(20) {
            self.accepted |= self.nudge(leader);
        }
        let done = self.accepted && self.is_settled(leader);
        self.verdict()?;
        Ok(!done)
    }

    /// Restores all links, members and disks.
    pub(super) fn calm(&mut self) {
        self.network.mend();
        for at in 0..self.group.members.len() {
            self.group.members[at].slow = false;
            self.restart(at);
            self.recover(at);
        }
    }

    /// Runs a tick, and all work that can be done before the next one.
    fn let_a_tick_pass(&mut self) {
        for at in 0..self.group.members.len() {
            self.with(at, EventKind::Tick, Raft::tick);
        }
        for _ in 0..EXCHANGES {
            for envelope in self.network.take_all() {
                self.deliver(envelope);
            }
            for at in 0..self.group.members.len() {
                self.sync(at);
                self.apply(at);
            }
        }
    }

    /// Helps the cluster as a driver would: flushes the leader, completes a joint configuration,
    /// and proposes data. Returns whether the proposal was accepted.
    fn nudge(&mut self, leader: usize) -> bool {
        // An older snapshot may lack a member that has to receive it.
        self.group.members[leader].cut();
        let mut accepted = false;
        self.with(leader, EventKind::Proposed, |raft| {
            let configuration = raft.tracker().configuration.clone();
            if configuration.voters.is_joint() && !configuration.auto_leave {
                let _ = raft.propose_conf_change(ConfChangeV2::default());
            }
            // A leader that was removed rejects proposals, so it has to transfer leadership.
            let removed = !configuration.voters.contains(raft.id());
            if let Some(other) = raft.best_transferee().filter(|_| removed) {
                raft.transfer_leader(other);
            }
            let afterwards = vec![Bytes::from_static(b"afterwards")];
            accepted = raft.propose(afterwards).is_ok();
        });
        accepted
    }

    /// Whether every voter has applied everything.
    fn is_settled(&self, leader: usize) -> bool {
        let raft = self.group.members[leader]
            .raft
            .as_ref()
            .expect("a leader runs");
        let voters = &raft.tracker().configuration.voters;
        let (last, term) = (raft.status().last, raft.term());
        // Without pre-vote and check-quorum, a member of a later term does not respond to a leader
        // of an earlier term (as in etcd, whose servers always use both). If it knows too few of
        // the current voters to win an election, it stays behind.
        let config = &self.settings.config;
        let silent = !config.pre_vote && !config.check_quorum;
        let has_all = |id: &MemberId| {
            let member = &self.group.members[id.get() as usize - 1];
            let later = member.raft.as_ref().is_some_and(|raft| raft.term() > term);
            member.machine.applied == last || (silent && later)
        };
        !voters.is_joint() && voters.incoming.ids().iter().all(has_all)
    }

    /// Detects the one deadlock, which exists in etcd, too: a leader has committed and applied its
    /// own removal and stepped down, but the others do not know of it. They still need its vote,
    /// which they do not get because its log is longer, and it does not campaign any more. Drivers
    /// avoid this by transferring leadership before a leader is removed.
    fn waits_for_a_removed_member(&self) -> bool {
        let running = self.group.members.iter().filter_map(|m| m.raft.as_ref());
        let status: Vec<_> = running.map(Raft::status).collect();
        let leaderless = status.iter().all(|status| status.role != Role::Leader);
        let mut removed = status
            .iter()
            .filter(|s| !s.configuration.voters.contains(s.id));
        leaderless
            && removed.any(|gone| {
                let mut others = status.iter();
                others.any(|left| {
                    left.configuration.voters.contains(gone.id) && left.commit < gone.commit
                })
            })
    }

    fn describe(&self) -> String {
        let running = self.group.members.iter().filter_map(|m| {
            let status = m.raft.as_ref()?.status();
            Some(format!("\n{status:?} {:?}", m.machine))
        });
        running.collect()
    }
}
