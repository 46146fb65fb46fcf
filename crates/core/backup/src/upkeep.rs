//! The slow work of the member that ships: bases, merges, expiry, and hashes for `verify`.
//!
//! It runs beside the [`Shipper`](crate::Shipper), so a large base delays no run. Each step is small, and
//! the process may end after any of them.
//!
//! Invariant: nothing is deleted before what replaces it was read back.

use crate::archive::Archive;
use crate::base::{Upload, check_of};
use crate::board::{Board, Now};
use crate::catalog::{Catalog, Chain, missing};
use crate::error::Error;
use crate::log::Source;
use crate::name::{Name, timeline_of};
use crate::tidy::Policy;
use std::collections::VecDeque;
use tenet_base::incidents::{Incident, planted};
use tenet_state::Authorized;

/// The pause after an error.
const RETRY_MS: u64 = 3_000;
/// The attempts at a part of a base. Its state keeps files from being removed, so it cannot wait for ever.
const ATTEMPTS_MAX: u32 = 20;
/// The objects that one step deletes.
const DELETED_MAX: usize = 1_000;

#[derive(Debug)]
enum Job {
    Base,
    Upload(Box<Upload>, u32),
    Merge(Vec<Name>),
    /// Reads an object that has to be sound, or the jobs after it are dropped.
    Prove(Name),
    Delete(Vec<Name>),
}

/// See the module.
#[derive(Debug, Default)]
pub struct Upkeep {
    jobs: VecDeque<Job>,
    /// Nothing is done before the first time, and no round begins before the second unless a base is lacking.
    resumes_ms: u64,
    round_ms: u64,
    /// When the keys were last hashed, and their revision.
    checked: (u64, i64),
    /// The first part of the base that was last read back.
    proven: Option<Name>,
}

/// What a step works with.
#[derive(Clone, Copy)]
struct Scene<'a> {
    source: &'a dyn Source,
    archive: &'a Archive,
    board: &'a Board,
    policy: &'a Policy,
    now: &'a dyn Fn() -> Now,
}

impl Upkeep {
    /// Does the next piece of work. Returns the bytes that it has handled, for the budget of background work,
    /// or `None` if there was none; then it is due again in a second.
    ///
    /// # Errors
    /// If the archive fails. A later step tries again.
    pub fn step(
        &mut self,
        source: &dyn Source,
        archive: &Archive,
        board: &Board,
        policy: &Policy,
        now: &dyn Fn() -> Now,
    ) -> Result<Option<u64>, Error> {
        let scene = Scene {
            source,
            archive,
            board,
            policy,
            now,
        };
        let (now_ms, notes) = (now().ms, board.lock());
        let is_due = notes.status.is_shipping && (notes.lacks_base || now_ms >= self.round_ms);
        drop(notes);
        let stepped = match self.jobs.pop_front_if(|_| now_ms >= self.resumes_ms) {
            Some(job) => self.run(scene, job),
            None if is_due && now_ms >= self.resumes_ms => self.plan(scene),
            None => return Ok(None),
        };
        stepped.map(Some).inspect_err(|error| {
            board.note(error);
            self.resumes_ms = now().ms + RETRY_MS;
        })
    }

    fn plan(&mut self, scene: Scene<'_>) -> Result<u64, Error> {
        let Scene { board, policy, .. } = scene;
        let (all, now) = (scene.archive.catalog()?, (scene.now)());
        let view = scene.source.frontend().views().load().clone();
        self.round_ms = now.ms + policy.round_ms;
        let mut notes = board.lock();
        notes.lacks_base = false;
        notes.unusable.retain(|name| all.objects.contains_key(name));
        let usable = all.clone().without(&notes.unusable);
        let unusable_part = notes
            .unusable
            .iter()
            .rfind(|name| name.start().is_none())
            .copied();
        drop(notes);
        let mut chains = usable.chains();
        chains.retain(|chain| chain.timeline == timeline_of(view.revision().get()));
        let Some(last) = chains.last() else {
            return Ok(0);
        };
        // Expiry comes first, since the archive may be full.
        if let Some((base, expired)) = policy.expired(&all, &chains, now.second()) {
            if self.proven != base.parts.first().copied() {
                self.jobs
                    .extend(base.parts.into_iter().rev().map(Job::Prove));
            }
            self.jobs.push_back(Job::Delete(expired));
        }
        let left = leftovers(&all, &chains, scene.source);
        self.jobs
            .extend((!left.is_empty()).then_some(Job::Delete(left)));
        // An earlier base cannot stand in for a damaged one: no trial restore would cover what follows it.
        let has_lost_base = unusable_part.is_some_and(|part| part.timeline == last.timeline)
            && unusable_part > last.bases.last().map(|base| base.parts[0]);
        if has_lost_base || policy.wants_base(last, view.size().db_in_use_bytes) {
            self.jobs.push_back(Job::Base);
        }
        let merges = chains
            .iter()
            .flat_map(|one| policy.merges(one, now.second()));
        self.jobs.extend(merges.map(Job::Merge));
        if now.ms >= self.checked.0 + policy.check_ms && view.revision().get() != self.checked.1 {
            let check = check_of(view.keys(Authorized::internal()));
            self.checked = (now.ms, check.revision);
            board.lock().check = Some(check);
        }
        Ok(0)
    }

    fn run(&mut self, scene: Scene<'_>, job: Job) -> Result<u64, Error> {
        match job {
            Job::Base => {
                let upload = Upload::begin(scene.source, scene.now)?;
                self.jobs.push_front(Job::Upload(Box::new(upload), 1));
                Ok(0)
            }
            Job::Upload(upload, attempt) => self.upload(scene, upload, attempt),
            Job::Merge(names) => merge(scene, &names),
            Job::Prove(name) => {
                let part = scene.archive.read(&name).inspect_err(|_| {
                    let is_proof = |job: &mut Job| matches!(job, Job::Prove(_));
                    while self.jobs.pop_front_if(is_proof).is_some() {}
                    self.jobs.pop_front();
                })?;
                self.proven = Some(name);
                Ok(part.piece.len() as u64)
            }
            Job::Delete(mut names) => {
                // The oldest go first, so what is left has no hole.
                let later = names.split_off(names.len().min(DELETED_MAX));
                scene.archive.delete(&names)?;
                if !later.is_empty() {
                    self.jobs.push_front(Job::Delete(later));
                }
                Ok(0)
            }
        }
    }

    fn upload(
        &mut self,
        scene: Scene<'_>,
        mut upload: Box<Upload>,
        attempt: u32,
    ) -> Result<u64, Error> {
        match upload.write(scene.archive, scene.policy.run_bytes) {
            Ok((plain_bytes, stored_bytes, is_last)) => {
                let mut notes = scene.board.lock();
                notes.status.written_bytes += stored_bytes;
                match is_last {
                    true => (notes.has_news, notes.lacks_base) = (true, false),
                    false => self.jobs.push_front(Job::Upload(upload, 1)),
                }
                Ok(plain_bytes)
            }
            Err(error) => {
                let may_retry = matches!(error, Error::Bucket(_)) && attempt < ATTEMPTS_MAX;
                self.jobs.push_front(match may_retry {
                    true => Job::Upload(upload, attempt + 1),
                    false => Job::Delete(upload.parts),
                });
                Err(error)
            }
        }
    }
}

/// The parts of bases that this member began before it was killed, once it has completed a later one.
fn leftovers(all: &Catalog, chains: &[Chain], source: &dyn Source) -> Vec<Name> {
    let own = source.frontend().identity().member;
    let bases = chains.iter().flat_map(|chain| &chain.bases);
    let Some(newest) = bases.map(|base| base.parts[0]).max() else {
        return Vec::new();
    };
    let is_left = |parts: &Vec<Name>| {
        let first = parts[0];
        (first.writer, first.timeline) == (own, newest.timeline)
            && first < newest
            && missing(parts).is_some()
    };
    all.parts().into_iter().filter(is_left).flatten().collect()
}

/// Replaces runs by one. Returns its plain size.
fn merge(scene: Scene<'_>, names: &[Name]) -> Result<u64, Error> {
    let archive = scene.archive;
    let mut merged = archive.read(&names[0])?;
    for name in &names[1..] {
        let appended = merged.append(&archive.read(name)?);
        appended.map_err(|flaw| Error::of(name, flaw))?;
    }
    let own = scene.source.frontend().identity().member;
    let name = merged.name(own, (scene.now)().unix_ms);
    let (name, bytes) = archive.write(name, &merged)?;
    scene.board.lock().status.written_bytes += bytes;
    if !planted(Incident::MergeUnproven) {
        archive.read(&name)?;
    }
    archive.delete(&Vec::from_iter(
        names.iter().copied().filter(|old| *old != name),
    ))?;
    Ok(name.start().map_or(0, |start| start.bytes))
}
