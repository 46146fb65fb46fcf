//! Restores a state: loads a base, and applies the runs after it.
//!
//! Changes of members are left out, since a restored state gets other members. The physical work of
//! compactions waits for the end, so that each value is written once.
//!
//! Invariant: at each mark the state has the revision that the cluster had.

use crate::catalog::{Base, Chain};
use crate::error::{Error, Flaw};
use crate::name::{Mark, Name};
use crate::object::{Check, Header, Link, Object};
use crate::reader::{Point, Reader};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::OnceLock;
use tenet_base::MemberId;
use tenet_base::cores::{Cores, OneCore};
use tenet_base::disk::{DiskError, Scratch};
use tenet_member::{Logged, StreamImport, TakeInError};
use tenet_mvcc::PREFETCH_KEYS_MAX;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_proto::nested::written_key;
use tenet_proto::raftpb::Entry;
use tenet_state::{Config, Import, State};
use tenet_store::Store;

/// Where a state is restored.
pub trait Workplace {
    /// An empty store, and space for its values unless they are to stay in memory.
    ///
    /// # Errors
    /// If there is no space.
    fn begin(&mut self) -> Result<(Store, Option<Box<dyn Scratch>>), String>;

    /// The cores that can read ahead.
    fn cores(&self) -> &'static dyn Cores;

    /// Reports that an object of `bytes` was handled, and which share of the work is done.
    fn advanced(&mut self, bytes: u64, share: f64) {
        let _ = (bytes, share);
    }
}

/// A place in memory, for the simulator, tests and the fuzzer.
#[derive(Clone, Copy, Debug)]
pub struct InMemory;

impl Workplace for InMemory {
    fn begin(&mut self) -> Result<(Store, Option<Box<dyn Scratch>>), String> {
        Ok((Store::default(), None))
    }

    fn cores(&self) -> &'static dyn Cores {
        &OneCore
    }
}

/// Sees the requests of a replay.
pub(crate) trait Observer {
    /// A request was applied, during this second.
    fn applied(&mut self, _: &State, _: &InternalRaftRequest, _second: i64) {}

    /// The entries of a run were applied and published.
    fn ended(&mut self, _: &State, _: &Name, _: Option<Check>) -> Result<(), Error> {
        Ok(())
    }
}

impl Observer for () {}

/// A state that was restored from an archive.
#[derive(Debug)]
pub struct Replay {
    /// The state. It is published.
    pub state: State,
    /// The last second that the state is known for.
    pub second: i64,
    /// The entries that were applied after the base.
    pub entries: u64,
    pub(crate) base: Name,
    /// The header of the base, but with the link to the last entry.
    pub(crate) header: Header,
    /// The members that were added after the base.
    pub(crate) added: BTreeSet<MemberId>,
    scratch: Option<Box<dyn Scratch>>,
    /// The stored bytes that were read, and all that have to be.
    progress: (u64, u64),
}

impl Replay {
    /// Restores a point.
    ///
    /// # Errors
    /// If it cannot be reached, with the nearest second that can.
    pub fn to(
        reader: &mut Reader<'_>,
        point: &Point,
        place: &mut dyn Workplace,
    ) -> Result<Replay, Error> {
        let mut replay = loop {
            let base = reader.base_of(point)?;
            match Replay::load(reader, &base, point, place) {
                Ok(replay) => break replay,
                Err(error) => reader.skip(error)?,
            }
        };
        replay.advance(reader, point, place, &mut ())?;
        replay.second = point.second.unwrap_or(replay.second);
        Ok(replay)
    }

    /// The number of runs and the stored bytes of all objects that a restore of a point reads, and the mark of
    /// its base.
    ///
    /// # Errors
    /// If the point cannot be reached.
    pub fn plan(reader: &Reader<'_>, point: &Point) -> Result<(Mark, usize, u64), Error> {
        let base = reader.base_of(point)?;
        let runs = path(reader, base.mark.index, point);
        let bytes = size(reader, &base.parts) + size(reader, &runs);
        Ok((base.mark, runs.len(), bytes))
    }

    /// Loads a base, on the way to a point.
    pub(crate) fn load(
        reader: &Reader<'_>,
        base: &Base,
        point: &Point,
        place: &mut dyn Workplace,
    ) -> Result<Replay, Error> {
        let all = size(reader, &base.parts) + size(reader, &path(reader, base.mark.index, point));
        let (mut loading, mut progress) = (None, (0, all));
        each(reader, &base.parts, place.cores(), |name, part| {
            let (header, import) = match &mut loading {
                Some(loading) => loading,
                None => loading.insert((part.header.clone(), import(&part.header, place)?)),
            };
            if *header != part.header {
                return Err(Error::of(name, Flaw::Foreign));
            }
            import.push(&part.piece).map_err(rejected(name))?;
            report(
                &mut progress,
                size(reader, &[*name]),
                part.piece.len(),
                place,
            );
            Ok(ControlFlow::Continue(()))
        })?;
        let ((header, import), first) = (loading.expect("a base has a part"), base.parts[0]);
        let mut import = import.into_import().map_err(rejected(&first))?;
        let scratch = import.take_scratch().map_err(unwritten)?;
        let state = import.finish_of_leader();
        if !Link::without_hash(state.applied()).matches(&header.link)
            || state.revision().get() != base.mark.revision
        {
            return Err(invalid(&first, "it has another state than its name says"));
        }
        Ok(Replay {
            state,
            second: base.mark.second,
            entries: 0,
            base: first,
            header,
            added: BTreeSet::new(),
            scratch,
            progress,
        })
    }

    fn has_reached(&self, point: &Point) -> bool {
        match point.index {
            Some(index) => self.state.applied().0.get() >= index,
            None => self.state.revision().get() >= point.revision,
        }
    }

    /// Applies runs up to a point.
    pub(crate) fn advance(
        &mut self,
        reader: &mut Reader<'_>,
        point: &Point,
        place: &mut dyn Workplace,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        while !self.has_reached(point) {
            let after = self.header.link.index;
            let runs = path(reader, after, point);
            if runs.is_empty() {
                let cause = format!("the entries after {after} are missing");
                return Err(reader.unreachable(cause, point));
            }
            let mut is_applying = false;
            let played = each(reader, &runs, place.cores(), |name, run| {
                let entries = run.after(self.header.cluster, &self.header.link);
                let entries = entries.map_err(|flaw| Error::of(name, flaw))?;
                is_applying = true;
                self.play(name, entries, &run.header.marks, point, observer)?;
                observer.ended(&self.state, name, run.header.check)?;
                is_applying = false;
                let plain_bytes = name.start().map_or(0, |start| start.bytes as usize);
                report(
                    &mut self.progress,
                    size(reader, &[*name]),
                    plain_bytes,
                    place,
                );
                Ok(match self.has_reached(point) {
                    true => ControlFlow::Break(()),
                    false => ControlFlow::Continue(()),
                })
            });
            match played {
                Ok(()) => {}
                // A part of the run was applied, so no other can take its place.
                Err(error) if is_applying => {
                    reader.skip(error)?;
                    return Err(reader.unreachable(String::new(), point));
                }
                Err(error) => reader.skip(error)?,
            }
        }
        Ok(())
    }

    /// Applies the next entries, up to a point.
    fn play(
        &mut self,
        name: &Name,
        entries: &[Entry],
        marks: &[Mark],
        point: &Point,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let (mut next, mut last) = (0, None);
        for (at, entry) in entries.iter().enumerate() {
            if self.has_reached(point) {
                break;
            }
            if at.is_multiple_of(PREFETCH_KEYS_MAX) {
                let ahead = entries[at..].iter().take(PREFETCH_KEYS_MAX);
                self.state
                    .prefetch(ahead.filter_map(|one| written_key(&one.data)));
            }
            while marks.get(next).is_some_and(|mark| mark.index < entry.index) {
                next += 1;
            }
            // An entry happened in the second before its mark. That mark may be in the next run.
            self.second = marks
                .get(next)
                .map_or(name.end.second, |mark| mark.second - 1);
            self.apply(name, entry, observer)?;
            let mark = marks.get(next).filter(|mark| mark.index == entry.index);
            if mark.is_some_and(|mark| mark.revision != self.state.revision().get()) {
                return Err(invalid(
                    name,
                    "it leads to another revision than the cluster had",
                ));
            }
            last = Some(entry);
        }
        if let Some(last) = last {
            self.header.link = Link::to(last);
        }
        self.state.publish();
        Ok(())
    }

    fn apply(
        &mut self,
        name: &Name,
        entry: &Entry,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let (index, term) = (entry.index(), entry.term());
        let logged = Logged::decode(entry);
        match logged.ok_or_else(|| invalid(name, &format!("entry {index} cannot be decoded")))? {
            Logged::Request(request) if !is_about_members(&request) => {
                let applied = self.state.apply_unasked(index, term, &request);
                applied.map_err(|error| invalid(name, &error.to_string()))?;
                observer.applied(&self.state, &request, self.second);
            }
            other => {
                if let Logged::Change(change) = other {
                    self.added.insert(MemberId(change.node_id));
                }
                self.state.apply_empty(index, term);
            }
        }
        self.entries += 1;
        match &mut self.scratch {
            Some(scratch) => self.state.spill(scratch.as_mut()).map_err(unwritten),
            None => Ok(()),
        }
    }
}

pub(crate) fn is_about_members(request: &InternalRaftRequest) -> bool {
    request.cluster_member_attr_set.is_some()
}

fn import(header: &Header, place: &mut dyn Workplace) -> Result<StreamImport, Error> {
    let config = Config {
        member: MemberId::ZERO,
        min_lease_ttl_s: header.min_lease_ttl_s,
        quota_bytes: -1,
        learners_max: 0,
    };
    let (store, scratch) = place.begin().map_err(Error::Scratch)?;
    let import = Import::of_leader(config, store);
    Ok(StreamImport::over(match scratch {
        Some(scratch) => import.with_scratch(scratch),
        None => import,
    }))
}

fn unwritten(error: DiskError) -> Error {
    Error::Scratch(error.to_string())
}

fn invalid(name: &Name, what: &str) -> Error {
    Error::of(name, Flaw::Invalid(what.to_owned()))
}

fn rejected(name: &Name) -> impl Fn(TakeInError) -> Error {
    |error| match error {
        TakeInError::Scratch(error) => unwritten(error),
        error => invalid(name, &error.to_string()),
    }
}

/// The runs from an entry to a point.
fn path(reader: &Reader<'_>, after: u64, point: &Point) -> Vec<Name> {
    let chains = reader.catalog().chains();
    let chain = chains.iter().find(|chain| chain.has(point.timeline, after));
    let runs = |chain: &Chain| chain.path(after, point.index.unwrap_or(u64::MAX));
    let mut names = Vec::from_iter(chain.into_iter().flat_map(runs).map(|run| run.name));
    if point.index.is_none() {
        names.truncate(names.partition_point(|name| name.end.revision < point.revision) + 1);
    }
    names
}

fn size(reader: &Reader<'_>, names: &[Name]) -> u64 {
    let sizes = &reader.catalog().objects;
    names.iter().filter_map(|name| sizes.get(name)).sum()
}

fn report(progress: &mut (u64, u64), stored: u64, plain: usize, place: &mut dyn Workplace) {
    progress.0 += stored;
    let share = progress.0 as f64 / progress.1.max(1) as f64;
    place.advanced(plain as u64, share.min(1.0));
}

/// Calls `take` for each object, while another core reads the next.
fn each(
    reader: &Reader<'_>,
    names: &[Name],
    cores: &dyn Cores,
    mut take: impl FnMut(&Name, Object) -> Result<ControlFlow<()>, Error>,
) -> Result<(), Error> {
    let (archive, mut ahead) = (reader.archive, OnceLock::new());
    for (at, name) in names.iter().enumerate() {
        let mut object = Some(ahead.take().unwrap_or_else(|| archive.read(name))?);
        let mut taken = Ok(ControlFlow::Continue(()));
        let next = names.get(at + 1);
        let read_next = || {
            next.map(|next| ahead.get_or_init(|| archive.read(next)));
        };
        let helpers = cores.helpers().min(next.into_iter().len());
        cores.together(helpers, &read_next, &mut || {
            taken = take(name, object.take().expect("it is called once"));
        });
        if taken?.is_break() {
            break;
        }
    }
    Ok(())
}
