//! The continuous backup of a simulated cluster, and the check of its archives.
//!
//! The model is what the members have served: the keys at each revision, which the history checker
//! vouches for. At the end, a restore to a revision or a second must equal the model there, and the
//! newest state must be restorable with its leases. Only a bucket that has lied excuses a restore that fails.

use super::bucket::{Conduct, SimBucket};
use super::{Cluster, TICK_MS};
use crate::disk::SimDisk;
use crate::member::SimMember;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;
use tenet_backup::{
    Archive, Board, Error, InMemory, Keys, MemoryBucket, Now, Policy, Reader, Replay, Scope,
    Shipper, Source, Span, Target, Upkeep, verify, verify_newest,
};
use tenet_base::disk::DiskView;
use tenet_base::world::SplitMix64;
use tenet_base::{Index, Rng as _};
use tenet_member::Frontend;
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::mvccpb::KeyValue;
use tenet_state::{Authorized, Export, ExportJob, State};

/// The wall clock at the beginning of a run.
const EPOCH_MS: u64 = 1_800_000_000_000;
const VERIFIED_MS: u64 = 15_000;
/// The time in which the archives must catch up at the end.
const CATCH_UP_MS: u64 = 200_000;

/// The backup of a run.
#[derive(Clone, Debug)]
pub struct Archiving {
    /// Whether all members write one archive, or each its own.
    pub is_shared: bool,
    /// How their buckets behave.
    pub conduct: Conduct,
    /// The seconds that stay restorable.
    pub retention_s: i64,
    /// How many revisions are restored at the end; all if there are no more.
    pub restores: usize,
    /// What is in each bucket at the beginning.
    pub found: Option<Arc<MemoryBucket>>,
}

impl Archiving {
    pub(super) fn from_seed(seed: u64) -> Option<Archiving> {
        let mut rng = SplitMix64::new(seed ^ 0xa2c4_17e0);
        let conduct = [Conduct::Sound, Conduct::Failing, Conduct::Lying][rng.below(3) as usize];
        // Nobody can keep the retention with objects that are secretly damaged.
        let expires = rng.below(2) == 0 && conduct != Conduct::Lying;
        let archiving = Archiving {
            is_shared: rng.below(3) > 0,
            conduct,
            retention_s: if expires { 16 } else { 3_600 },
            restores: 8,
            found: None,
        };
        (rng.below(2) == 0).then_some(archiving)
    }
}

/// What the check of the archives has found.
#[derive(Clone, Debug, Default)]
pub struct Archived {
    /// Restores that were equal to the model.
    pub restored: u64,
    /// Restores that have failed, after a lie of the bucket.
    pub failed: u64,
    /// Gaps in the archives, except where a snapshot had replaced the log of every member.
    pub gaps: u64,
    /// Members that have refused their archive.
    pub refusals: u64,
    /// The objects of the first archive.
    pub objects: BTreeMap<String, bytes::Bytes>,
}

/// The backup of one process.
#[derive(Debug, Default)]
struct Process {
    started_at: u64,
    board: Board,
    shipper: Shipper,
    upkeep: Upkeep,
    sampled_s: u64,
    verified_ms: u64,
}

#[derive(Debug)]
pub(super) struct Archives {
    settings: Archiving,
    policy: Policy,
    buckets: Vec<(Arc<SimBucket>, Archive)>,
    processes: Vec<Option<Process>>,
    has_refused: Vec<Cell<bool>>,
    steps_at: u64,
    model: BTreeMap<i64, Vec<KeyValue>>,
    /// The highest index that any member has applied, and when each revision first was.
    applied: Index,
    applied_ms: BTreeMap<i64, u64>,
    /// For each member: the second and the index of the snapshots that it has installed.
    installed: Vec<Vec<(i64, Index)>>,
}

struct SimSource<'a> {
    member: &'a SimMember,
    disk: &'a SimDisk,
    export: Cell<Option<ExportJob>>,
    applied: Index,
    has_refused: (&'a [Cell<bool>], usize),
}

impl Source for SimSource<'_> {
    fn frontend(&self) -> &Frontend {
        self.member.frontend()
    }

    fn disk(&self) -> &dyn DiskView {
        self.disk
    }

    fn locate(&self, lo: Index, hi: Index) -> Option<tenet_wal::Span> {
        self.member.log_writer().locate(lo, hi)
    }

    fn catch_up(&self) -> bool {
        self.frontend().progress().applied() >= self.applied
    }

    fn export(&self) -> Option<Export> {
        self.export.take().map(ExportJob::run)
    }

    fn min_lease_ttl_s(&self) -> i64 {
        2
    }

    fn has_refused(&self) -> bool {
        self.has_refused.0[self.has_refused.1].get()
    }

    fn peer_has_refused(&self) -> bool {
        self.has_refused.0.iter().any(Cell::get)
    }

    fn set_refused(&self, is_refused: bool) {
        self.has_refused.0[self.has_refused.1].set(is_refused);
    }
}

fn keys_at(state: &State, revision: i64) -> Option<Vec<KeyValue>> {
    let all = RangeRequest {
        key: vec![0].into(),
        range_end: vec![0].into(),
        revision,
        ..RangeRequest::default()
    };
    Some(
        state
            .views()
            .load()
            .keys(Authorized::internal())
            .range(&all)
            .ok()?
            .kvs,
    )
}

impl Archives {
    pub(super) fn new(settings: Archiving, seed: u64, members: usize) -> Archives {
        let keys = match seed % 2 {
            0 => Keys::default(),
            _ => Keys::parse(&"k".repeat(32)).expect("it is long enough"),
        };
        let bucket = |at: u64| {
            let bucket = Arc::new(SimBucket::new(
                seed ^ at << 32,
                settings.conduct,
                settings.retention_s,
            ));
            if let Some(found) = &settings.found {
                *bucket.objects.0.lock() = found.0.lock().clone();
            }
            (Arc::clone(&bucket), Archive::new(bucket, keys.clone()))
        };
        let count = if settings.is_shared {
            1
        } else {
            members as u64
        };
        Archives {
            policy: Policy {
                retention_s: settings.retention_s,
                run_bytes: 4_000,
                replay_bytes: 200_000,
                merged_s: [20, 5],
                round_ms: 3_000,
                check_ms: 5_000,
            },
            buckets: (0..count).map(bucket).collect(),
            processes: (0..members).map(|_| None).collect(),
            has_refused: vec![Cell::new(false); members],
            steps_at: 0,
            model: BTreeMap::new(),
            applied: Index::ZERO,
            applied_ms: BTreeMap::new(),
            installed: vec![Vec::new(); members],
            settings,
        }
    }

    /// Adds the revisions that a member has just applied to the model.
    pub(super) fn observe(&mut self, state: &State, now_ms: u64) {
        let view = state.views().load();
        self.applied = self.applied.max(view.applied().0);
        let known = self
            .applied_ms
            .last_key_value()
            .map_or(0, |(revision, _)| *revision);
        for revision in known + 1..=view.revision().get() {
            self.applied_ms.insert(revision, now_ms);
            self.model
                .extend(keys_at(state, revision).map(|keys| (revision, keys)));
        }
    }

    /// Notes that a snapshot has replaced the log of the member at position `at`.
    pub(super) fn note_snapshot(&mut self, at: usize, state: &State, now_ms: u64) {
        let second = (EPOCH_MS + now_ms) / 1_000;
        self.installed[at].push((second as i64, state.applied().0));
    }

    /// Whether entries are missing between two spans that a member could have kept.
    fn is_avoidable(&self, [before, after]: &[Span; 2]) -> bool {
        let is_within = |(second, index): &(i64, Index)| {
            *second <= after.from.second && index.get() > before.to.index
        };
        after.follows_gap && !self.installed.iter().all(|own| own.iter().any(is_within))
    }

    /// Runs what is due in the process at position `at`.
    fn step(
        &mut self,
        at: usize,
        member: &mut SimMember,
        disk: &SimDisk,
        (started_at, now_ms): (u64, u64),
    ) {
        self.processes[at].take_if(|process| process.started_at != started_at);
        let process = self.processes[at].get_or_insert_with(|| Process {
            started_at,
            ..Process::default()
        });
        let source = SimSource {
            export: Cell::new(member.export_now()),
            member,
            disk,
            applied: self.applied,
            has_refused: (&self.has_refused, at),
        };
        let (archive, board) = (&self.buckets[at % self.buckets.len()].1, &process.board);
        let now = Now {
            ms: now_ms - started_at,
            unix_ms: EPOCH_MS + now_ms,
        };
        let second = (now_ms + 2 * TICK_MS) / 1_000 + 1;
        if std::mem::replace(&mut process.sampled_s, second) != second {
            board.sample(source.frontend(), || now);
            while process
                .shipper
                .step(&source, archive, board, &self.policy, now)
                == Ok(true)
            {}
        }
        // The next step tries again, and the check at the end shows if none succeeds.
        let _ = process
            .upkeep
            .step(&source, archive, board, &self.policy, &|| now);
        if board.status().is_shipping && now.ms >= process.verified_ms + VERIFIED_MS {
            process.verified_ms = now.ms;
            if let Err(error @ Error::Differs(..)) = verify_newest(archive, board, 1, &mut InMemory)
            {
                self.buckets[0].0.violations.lock().push(error.to_string());
            }
        }
    }

    fn restore(archive: &Archive, target: Target) -> Result<Replay, Error> {
        let mut reader = Reader::open(archive)?;
        let point = reader.locate(target)?;
        Replay::to(&mut reader, &point, &mut InMemory)
    }

    /// Whether each archive restores this state.
    fn have(&self, state: &State) -> bool {
        let is_same = |replay: Replay| {
            (replay.state.revision() == state.revision())
                && keys_at(&replay.state, 0) == keys_at(state, 0)
                && replay.state.lease_times().eq(state.lease_times())
        };
        let mut newest = self
            .buckets
            .iter()
            .map(|(_, archive)| Archives::restore(archive, Target::Latest));
        newest.all(|replay| replay.is_ok_and(is_same))
    }

    /// Restores revisions and seconds of an archive. Returns what is wrong.
    fn check(
        &self,
        archive: &Archive,
        rng: &mut SplitMix64,
        found: &mut Archived,
    ) -> Result<(), String> {
        let mut reader = Reader::open(archive).map_err(|error| error.to_string())?;
        let (spans, has_lied) = (
            reader.catalog().spans(),
            self.settings.conduct == Conduct::Lying,
        );
        found.gaps += spans
            .array_windows()
            .filter(|pair| self.is_avoidable(pair))
            .count() as u64;
        let revisions = spans
            .iter()
            .flat_map(|span| span.from.revision..=span.to.revision);
        let seconds = spans
            .iter()
            .flat_map(|span| span.from.second..=span.to.second);
        let mut some = |mut all: Vec<Target>| {
            while all.len() > self.settings.restores {
                all.swap_remove(rng.below(all.len() as u64) as usize);
            }
            all
        };
        let targets = [
            some(revisions.map(Target::Revision).collect()),
            some(seconds.map(Target::Second).collect()),
        ];
        for target in targets.concat() {
            match Archives::restore(archive, target) {
                Ok(replay) => self
                    .compare(&replay.state, target)
                    .map(|()| found.restored += 1)?,
                Err(Error::Unavailable { .. }) if has_lied => found.failed += 1,
                Err(error) => return Err(format!("{target:?} cannot be restored: {error}")),
            }
        }
        match verify(&mut reader, Scope::All, &mut InMemory) {
            Err(error) if !has_lied || matches!(error, Error::Differs(..)) => {
                Err(error.to_string())
            }
            _ => Ok(()),
        }
    }

    fn compare(&self, state: &State, target: Target) -> Result<(), String> {
        let revision = state.revision().get();
        let is_right = match target {
            Target::Revision(wanted) => revision == wanted,
            Target::Second(second) => {
                EPOCH_MS + self.applied_ms[&revision] <= 1_000 * second as u64
            }
            Target::Latest => true,
        };
        let is_equal = self
            .model
            .get(&revision)
            .is_none_or(|keys| keys_at(state, 0).as_ref() == Some(keys));
        (is_right && is_equal).ok_or_else(|| {
            format!("a restore to {target:?} has a wrong state of revision {revision}")
        })
    }
}

impl Cluster {
    /// Lets each member that runs work on its archive, once in a tick.
    pub(super) fn back_up(&mut self) {
        let Some(archives) = self
            .archives
            .as_mut()
            .filter(|all| all.steps_at <= self.now)
        else {
            return;
        };
        archives.steps_at = self.now + TICK_MS;
        for (bucket, _) in &archives.buckets {
            bucket.pass_time(self.now);
            self.violations.append(&mut bucket.violations.lock());
        }
        for (at, node) in self.nodes.iter_mut().enumerate() {
            if let (Some(member), true) = (&mut node.member, node.paused_until <= self.now) {
                archives.step(at, member, &node.disk, (node.started_at, self.now));
            }
        }
    }

    /// Lets the archives catch up with a cluster that has converged, and checks them.
    pub(super) fn check_archives(&mut self) -> Archived {
        let mut found = Archived::default();
        let Some(archives) = &self.archives else {
            return found;
        };
        archives
            .buckets
            .iter()
            .for_each(|(bucket, _)| bucket.behave());
        let (is_own, deadline) = (archives.settings.found.is_none(), self.now + CATCH_UP_MS);
        while is_own && self.violations.is_empty() && !self.is_archived() {
            let next = self.now + 3_000;
            self.rounds("time stands still", |cluster| cluster.now >= next);
            if self.now > deadline {
                self.violations
                    .push("the archives do not catch up".to_owned());
            }
        }
        let (Some(archives), mut rng) = (&self.archives, SplitMix64::new(self.settings.seed))
        else {
            return found;
        };
        found.refusals = archives.has_refused.iter().filter(|has| has.get()).count() as u64;
        found.objects = archives.buckets[0].0.objects.0.lock().clone();
        for (_, archive) in archives.buckets.iter().filter(|_| is_own) {
            self.violations
                .extend(archives.check(archive, &mut rng, &mut found).err());
        }
        found
    }

    fn is_archived(&self) -> bool {
        let both = self.archives.as_ref().zip(self.nodes[0].member.as_ref());
        both.is_some_and(|(archives, member)| archives.have(member.state()))
    }
}
