//! The leases of the lessor, by id and by the small tokens that the timer [`Wheel`] uses.

use super::wheel::Wheel;
use crate::slab::Slab;
use std::collections::BTreeMap;
use tenet_base::LeaseId;

/// The phase of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// It was granted. Its deadline counts from the next update of the lessor's clock: the last one
    /// may be a while ago, and no lease may expire early.
    Fresh,
    /// It has a deadline.
    Running,
    /// Its deadline has passed, and its revoke is not proposed yet.
    Due,
    /// Its revoke was proposed at this time. It cannot be renewed any more.
    Proposed { at_ms: u64 },
}

/// The TTL that a lease would get after a restart or an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckpointState {
    /// The full TTL: no checkpoint applies.
    Clean,
    /// The remaining TTL of a checkpoint, which was applied or proposed. This is less than a
    /// renewal promises, so a renewal succeeds only after another checkpoint has reset it.
    Active,
    /// The checkpoint that resets it is proposed.
    Resetting,
}

/// A lease as the lessor sees it.
#[derive(Clone, Debug)]
pub(super) struct Timed {
    pub(super) id: LeaseId,
    pub(super) ttl_s: i64,
    /// The remaining TTL of the last applied checkpoint; zero if there is none.
    pub(super) remaining_s: i64,
    pub(super) deadline_ms: u64,
    /// When the next checkpoint is due.
    pub(super) checkpoint_ms: u64,
    pub(super) phase: Phase,
    pub(super) checkpoint: CheckpointState,
}

/// The leases and their timers.
#[derive(Debug)]
pub(super) struct Table {
    tokens: BTreeMap<LeaseId, u32>,
    leases: Slab<Timed>,
    wheel: Wheel,
}

impl Table {
    pub(super) fn new(now_ms: u64) -> Self {
        Table {
            tokens: BTreeMap::new(),
            leases: Slab::default(),
            wheel: Wheel::new(now_ms),
        }
    }

    /// Adds a lease, or replaces the one with the same id.
    pub(super) fn insert(&mut self, lease: Timed) {
        if let Some(old) = self.tokens.insert(lease.id, self.leases.insert(lease)) {
            self.release(old);
        }
    }

    pub(super) fn remove(&mut self, id: LeaseId) -> Option<Timed> {
        let token = self.tokens.remove(&id)?;
        Some(self.release(token))
    }

    fn release(&mut self, token: u32) -> Timed {
        self.wheel.remove(token);
        self.leases.remove(token)
    }

    pub(super) fn get_mut(&mut self, id: LeaseId) -> Option<&mut Timed> {
        let token = *self.tokens.get(&id)?;
        Some(self.leases.get_mut(token))
    }

    pub(super) fn get(&self, id: LeaseId) -> Option<&Timed> {
        let token = *self.tokens.get(&id)?;
        Some(self.leases.get(token))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Timed> {
        self.leases.iter()
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Timed> {
        self.leases.iter_mut()
    }

    pub(super) fn len(&self) -> usize {
        self.tokens.len()
    }

    /// Sets the timer of a lease, so that [`Table::each_woken`] finds it once `at_ms` has passed.
    pub(super) fn wake_at(&mut self, id: LeaseId, at_ms: u64) {
        if let Some(token) = self.tokens.get(&id) {
            self.wheel.set(*token, at_ms);
        }
    }

    /// Calls `see` with each lease, and sets its timer to the time that is returned. It searches for none,
    /// since a new leader sends no heartbeat meanwhile.
    pub(super) fn each(&mut self, mut see: impl FnMut(&mut Timed) -> Option<u64>) {
        for token in self.tokens.values() {
            if let Some(at_ms) = see(self.leases.get_mut(*token)) {
                self.wheel.set(*token, at_ms);
            }
        }
    }

    /// The same for those whose timers have expired. After an election that can be all at once.
    pub(super) fn each_woken(
        &mut self,
        now_ms: u64,
        mut see: impl FnMut(&mut Timed) -> Option<u64>,
    ) {
        let mut tokens = Vec::new();
        self.wheel.turn(now_ms, &mut tokens);
        for token in tokens {
            if let Some(at_ms) = see(self.leases.get_mut(token)) {
                self.wheel.set(token, at_ms);
            }
        }
    }
}
