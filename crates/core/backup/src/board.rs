//! What the threads of a member's backup share: the time of each entry, and how the archive stands.
//!
//! Entries carry no time, so it is sampled just before each full second, away from the path of writes.
//! Invariant: a mark never has an entry that was committed after its second began.

use crate::catalog::Span;
use crate::error::Error;
use crate::name::{Mark, Name};
use crate::object::Check;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeSet, VecDeque};
use tenet_base::limits::ARCHIVE_SECONDS_MAX;
use tenet_base::{Index, Term};
use tenet_member::Frontend;

/// A pause between two samples, or a step of the clock, after which the time in between is unknown.
const BLIND_MS: u64 = 10_000;
const JUMP_MS: u64 = 2_000;

/// The time on both clocks of a member.
#[derive(Clone, Copy, Debug, Default)]
pub struct Now {
    /// The monotonic one.
    pub ms: u64,
    /// The wall clock.
    pub unix_ms: u64,
}

impl Now {
    /// The second that begins next.
    pub(crate) fn second(self) -> i64 {
        self.unix_ms.div_ceil(1_000) as i64
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample {
    pub(crate) mark: Mark,
    pub(crate) term: Term,
    pub(crate) taken: Now,
    /// The first of the samples that have followed each other evenly up to this one.
    pub(crate) since: Now,
}

/// How the archive stands, as one member sees it.
#[derive(Clone, Debug, Default)]
pub struct Status {
    /// Whether this member writes it. Otherwise another does, or none can.
    pub is_shipping: bool,
    /// The newest second of this cluster's timeline that can be restored.
    pub newest: Option<i64>,
    /// What could be restored at the last look, in all timelines.
    pub spans: Vec<Span>,
    /// The size of the archive.
    pub bytes: u64,
    /// The bytes that this member has written to it since its start.
    pub written_bytes: u64,
    /// Why the last step of the shipper has failed.
    pub failure: Option<Error>,
}

#[derive(Debug, Default)]
pub(crate) struct Notes {
    /// The samples in which the index has changed.
    pub(crate) samples: VecDeque<Sample>,
    pub(crate) latest: Option<Sample>,
    /// The commit index at the last attempt to sample.
    committed: Index,
    /// Objects that were found to be unusable. They count as missing, so what they had is written again.
    pub(crate) unusable: BTreeSet<Name>,
    /// For the next run.
    pub(crate) check: Option<Check>,
    /// The shipper has to list the archive again, and the upkeep has to make a base.
    pub(crate) has_news: bool,
    pub(crate) lacks_base: bool,
    pub(crate) status: Status,
}

/// See the module.
#[derive(Debug, Default)]
pub struct Board(Mutex<Notes>);

impl Board {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Notes> {
        self.0.lock()
    }

    /// How the archive stands.
    #[must_use]
    pub fn status(&self) -> Status {
        self.lock().status.clone()
    }

    /// Notes the newest entry; due once a second. `now` must be read after the call began. A member that is
    /// cut off or catching up notes nothing, since it does not know what is newest.
    pub fn sample(&self, member: &Frontend, now: impl FnOnce() -> Now) {
        let (progress, view) = (member.progress(), member.views().load());
        let (now, (index, term)) = (now(), view.applied());
        let mut notes = self.lock();
        let committed = std::mem::replace(&mut notes.committed, progress.committed());
        if progress.leader().is_none() || !progress.is_published() || index < committed {
            return;
        }
        let is_even = |last: &Sample| {
            let passed_ms = now.ms - last.taken.ms;
            passed_ms <= BLIND_MS && now.unix_ms.abs_diff(last.taken.unix_ms + passed_ms) <= JUMP_MS
        };
        let sample = Sample {
            mark: Mark {
                index: index.get(),
                second: now.second(),
                revision: view.revision().get(),
            },
            term,
            taken: now,
            since: notes.latest.filter(is_even).map_or(now, |last| last.since),
        };
        if notes
            .latest
            .is_none_or(|last| last.mark.index < index.get())
        {
            if notes.samples.len() == ARCHIVE_SECONDS_MAX {
                notes.samples.pop_front();
                // The time of the entries before it is unknown now.
                notes.samples[0].since = notes.samples[0].taken;
            }
            notes.samples.push_back(sample);
        }
        notes.latest = Some(sample);
    }

    /// Takes an object for missing from now on, if the error shows that nobody can use it.
    pub(crate) fn note(&self, error: &Error) {
        let name = match error {
            Error::Object(name, flaw) if flaw.is_lasting() => name,
            Error::Differs(name, _) => name,
            _ => return,
        };
        let mut notes = self.lock();
        notes.has_news |= notes.unusable.insert(**name);
    }
}

impl Notes {
    /// The samples with a later entry than `index`, and the latest.
    pub(crate) fn after(&self, index: u64) -> impl Iterator<Item = &Sample> {
        let first = self.samples.partition_point(|one| one.mark.index <= index);
        self.samples.range(first..).chain(&self.latest)
    }
}
