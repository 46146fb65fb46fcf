//! Followers that were sent a snapshot and still need the entries after it.
//!
//! A large snapshot takes longer than the usual window of entries lasts. If the leader dropped those
//! entries meanwhile, the follower would need the next snapshot, and so on while clients write.

use std::collections::BTreeMap;
use tenet_base::{Index, MemberId};

/// The followers for which entries are kept.
#[derive(Debug, Default)]
pub(super) struct CatchingUp(BTreeMap<MemberId, Follower>);

#[derive(Debug)]
struct Follower {
    /// It needs the entries after this one.
    has: Index,
    /// When it counts as gone, unless a message of it comes before.
    deadline_tick: u64,
    /// Its snapshot is on the way. Meanwhile the transport notices if it is gone.
    is_receiving: bool,
}

impl CatchingUp {
    /// Adds a follower whose snapshot has at least the entries up to `has`.
    pub(super) fn add(&mut self, id: MemberId, has: Index) {
        let follower = Follower {
            has,
            deadline_tick: 0,
            is_receiving: true,
        };
        self.0.insert(id, follower);
    }

    /// Notes that the snapshot of a follower has arrived or failed.
    pub(super) fn sent(&mut self, id: MemberId, deadline_tick: u64) {
        if let Some(follower) = self.0.get_mut(&id) {
            follower.is_receiving = false;
            follower.deadline_tick = deadline_tick;
        }
    }

    /// Notes a message of a member whose log matches up to `matched`. From `enough` on it has
    /// caught up.
    pub(super) fn heard(
        &mut self,
        id: MemberId,
        matched: Index,
        enough: Index,
        deadline_tick: u64,
    ) {
        if matched >= enough {
            self.0.remove(&id);
        } else if let Some(follower) = self.0.get_mut(&id) {
            follower.has = follower.has.max(matched);
            follower.deadline_tick = deadline_tick;
        }
    }

    /// Drops the followers that are silent.
    pub(super) fn tick(&mut self, now_tick: u64) {
        self.0
            .retain(|_, follower| follower.is_receiving || follower.deadline_tick > now_tick);
    }

    /// The last entry that none of them needs.
    pub(super) fn unneeded(&self) -> Option<Index> {
        self.0.values().map(|follower| follower.has).min()
    }

    /// Drops the follower that is furthest behind, and returns it.
    pub(super) fn give_up(&mut self) -> Option<MemberId> {
        let (&id, _) = self.0.iter().min_by_key(|(_, follower)| follower.has)?;
        self.0.remove(&id).map(|_| id)
    }
}
