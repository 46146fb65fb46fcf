//! Whether a follower still hears from its leader.
//!
//! A write that is forwarded to a dead leader is lost, and cannot be sent again: it might be executed twice.
//! So writes stay queued as soon as the leader is in doubt, long before the election. Those that have
//! left are *stranded* if another term follows the silence, and fail early.
//!
//! Nothing here concerns safety: a proposal may always wait, and the error leaves its outcome open.

use tenet_base::Term;

/// The last contact with a leader.
#[derive(Debug)]
pub(super) struct LeaderContact {
    term: Term,
    silent_ticks: u64,
    /// The silence that puts the leader in doubt.
    doubt_ticks: u64,
    /// A message to it has failed since.
    is_unreachable: bool,
    /// Its process is gone.
    pub(super) is_gone: bool,
}

impl LeaderContact {
    pub(super) fn new(election_ticks: u64) -> Self {
        LeaderContact {
            term: Term::ZERO,
            silent_ticks: 0,
            // One tick passes between any two heartbeats.
            doubt_ticks: (election_ticks / 3).max(2),
            is_unreachable: false,
            is_gone: false,
        }
    }

    /// Notes a sign of the leader of `term`, which may be this member. Returns whether it replaces one that
    /// has fallen silent.
    pub(super) fn heard(&mut self, term: Term) -> bool {
        let is_successor = term > self.term && self.is_silent();
        (self.term, self.silent_ticks, self.is_unreachable) = (term, 0, false);
        self.is_gone = false;
        is_successor
    }

    pub(super) fn unreachable(&mut self) {
        self.is_unreachable = true;
    }

    pub(super) fn tick(&mut self) {
        self.silent_ticks += 1;
    }

    pub(super) fn is_in_doubt(&self) -> bool {
        self.is_unreachable || self.is_silent()
    }

    fn is_silent(&self) -> bool {
        self.is_gone || self.silent_ticks >= self.doubt_ticks
    }
}
