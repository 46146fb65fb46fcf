//! Elects a new leader at once when the process of the old one is gone.
//!
//! If the leader has closed its connections and its port refuses new ones, there is no need to wait
//! for an election timeout. The follower forgets the leader, and the followers take turns at a
//! pre-vote, in the order of their ids, so that they do not split the votes. The first turns may fail:
//! another follower has not noticed yet, or has a longer log.
//!
//! A leader that lives is not deposed. A pre-vote changes no term, and fails as long as a quorum still
//! follows the leader. So without pre-votes nothing is done here.

use tenet_base::{MemberId, Term};
use tenet_raft::{MemoryLog, Raft};

/// Turns in a heartbeat interval, which is set to more than a round trip.
const TURNS_PER_TICK: u64 = 5;
/// The first turn begins after this part of a turn, in which the others notice too.
const FIRST_TURN_PARTS: u64 = 10;
/// Turns of each follower. After them the election timeout decides.
const ROUNDS: u32 = 4;

/// The turns of this member after its leader has gone.
#[derive(Debug)]
pub(super) struct Failover {
    term: Term,
    pub(super) turn_us: u64,
    round_us: u64,
    rounds_left: u32,
}

impl Failover {
    /// Begins the turns without `leader`. `None` for a learner.
    pub(super) fn begin(
        raft: &Raft<MemoryLog>,
        leader: MemberId,
        now_us: u64,
        tick_us: u64,
    ) -> Option<Failover> {
        let mut followers = raft.tracker().configuration.conf_state().voters;
        followers.retain(|id| *id != leader.get());
        followers.sort_unstable();
        let rank = followers.iter().position(|id| *id == raft.id().get())?;
        let turn_us = tick_us / TURNS_PER_TICK;
        Some(Failover {
            term: raft.term(),
            turn_us: now_us + turn_us / FIRST_TURN_PARTS + rank as u64 * turn_us,
            round_us: followers.len() as u64 * turn_us,
            rounds_left: ROUNDS,
        })
    }

    /// Starts a pre-vote if it is this member's turn. Returns whether the turns are over.
    pub(super) fn go_on(&mut self, raft: &mut Raft<MemoryLog>, now_us: u64) -> bool {
        // In a later term, an election is under way.
        if raft.term() != self.term || !raft.leader().is_zero() {
            return true;
        }
        if now_us >= self.turn_us {
            raft.campaign();
            self.turn_us = now_us + self.round_us;
            self.rounds_left -= 1;
        }
        self.rounds_left == 0
    }
}
