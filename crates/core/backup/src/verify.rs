//! Restores an archive from each base to the next, and compares the hashes that the cluster has recorded.

use crate::archive::Archive;
use crate::base::{check_of, tables_of};
use crate::board::Board;
use crate::catalog::Base;
use crate::error::Error;
use crate::name::{Mark, Name};
use crate::object::{Check, Header};
use crate::reader::{Point, Reader};
use crate::replay::{Observer, Replay, Workplace};
use tenet_state::{Authorized, State};

/// How much of an archive is verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// All that can be restored.
    All,
    /// The newest base of a timeline, and what follows it.
    Newest(u64),
}

/// What was verified.
#[derive(Debug)]
pub struct Verified {
    /// The number of bases, of entries, and of hashes that were compared.
    pub bases: u64,
    #[allow(missing_docs)]
    pub entries: u64,
    #[allow(missing_docs)]
    pub hashes: u64,
    /// The newest state.
    pub last: Replay,
}

/// A base, and the end of what is replayed after it: the next base, or the end of its chain.
pub(crate) struct Leg {
    pub(crate) base: Base,
    pub(crate) end: Mark,
    next: Option<Name>,
}

impl Leg {
    pub(crate) fn all(reader: &Reader<'_>) -> Vec<Leg> {
        let mut legs = Vec::new();
        for chain in reader.catalog().chains() {
            for (at, base) in chain.bases.iter().enumerate() {
                let next = chain.bases.get(at + 1).map(|next| next.parts[0]);
                legs.push(Leg {
                    base: base.clone(),
                    end: next.unwrap_or_else(|| chain.head()).end,
                    next,
                });
            }
        }
        legs
    }

    pub(crate) fn point(&self) -> Point {
        Point {
            timeline: self.base.parts[0].timeline,
            revision: self.end.revision,
            index: Some(self.end.index),
            second: Some(self.end.second),
        }
    }

    pub(crate) fn load(
        &self,
        reader: &mut Reader<'_>,
        place: &mut dyn Workplace,
    ) -> Result<Replay, Error> {
        Replay::load(reader, &self.base, &self.point(), place).or_else(|error| {
            let cause = error.to_string();
            reader.skip(error)?;
            Err(reader.unreachable(cause, &self.point()))
        })
    }
}

/// Counts the hashes that were equal.
struct Comparer(u64);

impl Comparer {
    /// Compares the keys with a hash of the same or an earlier entry, unless a compaction came in between.
    fn compare_keys(&mut self, state: &State, name: &Name, check: Check) -> Result<(), Error> {
        let view = state.views().load();
        let keys = view.keys(Authorized::internal());
        let own = match check.index == keys.applied().get() {
            true => check_of(keys).hash,
            false => match keys.hash_kv(check.revision) {
                Ok(own) if own.compact_revision == check.compact_revision => own.hash,
                _ => return Ok(()),
            },
        };
        // At a compacted revision, `hash_kv` is the hash of that compaction.
        if check.index != keys.applied().get() && check.revision <= check.compact_revision {
            return Ok(());
        }
        self.0 += 1;
        let what = || {
            format!(
                "the hash of revision {} is {own}, not {}",
                check.revision, check.hash
            )
        };
        (own == check.hash).ok_or_else(|| Error::Differs(Box::new(*name), what()))
    }

    /// Compares a state with the base of the same entry.
    fn compare_all(&mut self, replay: &mut Replay, base: &Header) -> Result<(), Error> {
        if let Some(check) = base.check {
            self.compare_keys(&replay.state, &replay.base, check)?;
        }
        let what = || format!("leases, users or roles at entry {}", base.link.index);
        (tables_of(&replay.state.export()) == base.tables)
            .ok_or_else(|| Error::Differs(Box::new(replay.base), what()))
    }
}

impl Observer for Comparer {
    fn ended(&mut self, state: &State, name: &Name, check: Option<Check>) -> Result<(), Error> {
        let check = check.filter(|check| check.index <= state.applied().0.get());
        check.map_or(Ok(()), |check| self.compare_keys(state, name, check))
    }
}

/// See the module.
///
/// # Errors
/// At the first part that cannot be restored, or whose hash differs. An object that others stand in for is no
/// error: see [`Reader::flaws`].
pub fn verify(
    reader: &mut Reader<'_>,
    scope: Scope,
    place: &mut dyn Workplace,
) -> Result<Verified, Error> {
    let mut legs = Leg::all(reader);
    if let Scope::Newest(timeline) = scope {
        legs.retain(|leg| leg.point().timeline == timeline);
        legs.drain(..legs.len().saturating_sub(1));
    }
    let (mut comparer, mut entries, mut last) = (Comparer(0), 0, None);
    for leg in &legs {
        // Two states at once would need twice the space.
        drop(last.take());
        let mut replay = leg.load(reader, place)?;
        let header = replay.header.clone();
        comparer.compare_all(&mut replay, &header)?;
        replay.advance(reader, &leg.point(), place, &mut comparer)?;
        // If the next base is unusable, its own leg says so.
        if let Some(next) = leg.next.and_then(|next| reader.archive.read(&next).ok()) {
            comparer.compare_all(&mut replay, &next.header)?;
        }
        (entries, replay.second) = (entries + replay.entries, leg.end.second);
        last = Some(replay);
    }
    let no_base = || Error::Unavailable {
        cause: "there is no complete base yet".to_owned(),
        nearest: None,
    };
    Ok(Verified {
        bases: legs.len() as u64,
        entries,
        hashes: comparer.0,
        last: last.ok_or_else(no_base)?,
    })
}

/// The trial restore of the member that ships. What it finds unusable is written again, or replaced by a new base.
///
/// # Errors
/// As [`verify`].
pub fn verify_newest(
    archive: &Archive,
    board: &Board,
    timeline: u64,
    place: &mut dyn Workplace,
) -> Result<Verified, Error> {
    let mut reader = Reader::open(archive)?;
    let verified = verify(&mut reader, Scope::Newest(timeline), place);
    reader.flaws().iter().for_each(|flaw| board.note(flaw));
    verified.inspect_err(|error| board.note(error))
}
