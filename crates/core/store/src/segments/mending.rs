//! Mends files with damaged records: lists what is needed of a peer, takes its copies, and says when
//! a file can be rewritten.
//!
//! Invariant: a copy is taken only if it has the length and checksum that this store has recorded.

use super::Store;
use crate::Rev;
use bytes::Bytes;
use tenet_base::crc;
use tenet_base::incidents::{Incident, planted};

/// What a store lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Losses {
    /// The records that cannot be read and are still needed, with their lengths.
    pub records: Vec<(Rev, usize)>,
    /// A file has too much damage to be mended record by record.
    pub is_overrun: bool,
}

/// A file that can be rewritten without its damage.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mendable {
    pub(super) number: usize,
    /// Released records of it are damaged, so they have to be left out.
    pub(super) drops: bool,
}

impl Store {
    /// Looks through all files for records that readers, jobs or the scrub have failed on.
    pub fn losses(&mut self) -> Losses {
        let mut losses = Losses::default();
        self.has_damaged_records = false;
        for placed in &self.list.sealed[..self.stored] {
            let Some(damage) = placed.segment.damage() else {
                continue;
            };
            self.has_damaged_records = true;
            losses.is_overrun |= damage.is_overrun();
            let directory = placed.segment.directory();
            let lost = damage.unfetched().into_iter();
            let lost = lost.map(|at| (directory.rev(at), directory.span(at).len()));
            losses
                .records
                .extend(lost.filter(|(rev, _)| !self.is_released(*rev)));
        }
        losses
    }

    /// Takes a peer's copy of a damaged record. All views of its file return the copy from now on.
    /// Returns whether it was needed and is the right one.
    pub fn mend(&self, rev: Rev, copy: Bytes) -> bool {
        let Some((number, at)) = self.list.place(rev) else {
            return false;
        };
        let segment = self.list.segment(number).expect("just found");
        let own = segment.info(number, at);
        let is_proven = own.crc == crc::crc32c(&copy) || planted(Incident::FetchUnproven);
        let damage = segment.damage();
        own.len == copy.len() && is_proven && damage.is_some_and(|all| all.replace(at, copy))
    }

    /// The first damaged file whose needed records can all be read or have copies.
    pub(super) fn mendable(&self) -> Option<Mendable> {
        if self.damaged_frames.is_empty() && !self.has_damaged_records {
            return None;
        }
        (0..self.stored).find_map(|number| {
            let segment = &self.list.sealed[number].segment;
            let Some(damage) = segment.damage() else {
                let id = self.manifest.segments[number].id;
                let drops = false;
                return (self.damaged_frames.contains(&id)).then_some(Mendable { number, drops });
            };
            let lost = damage.unfetched();
            let is_released = |at: &usize| self.is_released(segment.directory().rev(*at));
            let drops = !lost.is_empty();
            (!damage.is_overrun() && lost.iter().all(is_released))
                .then_some(Mendable { number, drops })
        })
    }
}
