//! Brings a process to the point where it can start its member: examines its data, asks its peers, and
//! carries out the [`Plan`] until one says to start.

use super::survey::{Survey, survey, urls_of};
use super::{Desk, Repairs};
use crate::backup::Restoring;
use crate::options::Options;
use crate::peers::{Joined, already_bootstrapped, parse, pass_on};
use crate::snapshot::SNAPSHOT_STEPS_WAITING_MAX;
use crate::start::{Locked, member_options, open};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenet_backup::{ARCHIVE_LEADER, Point};
use tenet_base::Index;
use tenet_base::sizes::PEER_DIAL_INTERVAL_MS;
use tenet_datadir::{DataDir, RebuildError, StartError};
use tenet_disk::Pacer;
use tenet_member::Identity;
use tenet_member::repair::files::{Part, mark};
use tenet_member::repair::journal::Step;
use tenet_member::repair::recovery::Recovery;
use tenet_member::repair::succession::is_placeholder;
use tenet_member::repair::{
    Applicant, Data, Entrant, Founding, Plan, Reach, Reply, Request, Stage, Standing, diagnose,
};
use tenet_peer::Client;
use tenet_runtime::TaskWaiter;
use tenet_state::Member;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// Time between two rounds of questions.
const ROUND: Duration = Duration::from_millis(PEER_DIAL_INTERVAL_MS);
/// Time in which a member calls each peer that it has.
const CALLS_HEARD: Duration = Duration::from_millis(3 * PEER_DIAL_INTERVAL_MS);
/// Time after which a wait is an obstacle. An election, or the start of the other founders, is not.
const BLOCKED: Duration = Duration::from_secs(3);
/// Time from a peer's consent to the beginning of its state.
const STATE_BEGINS: Duration = Duration::from_secs(10);

/// A process on its way into its cluster.
#[derive(Debug)]
pub struct Admission<'a> {
    /// The options of its member.
    pub options: &'a Options,
    /// What answers on its ports.
    pub desk: &'a Desk,
    /// For questions that need no work.
    pub quick: Client,
    /// For requests that change members or prepare a state.
    pub patient: Client,
    /// The peer URLs of other members, by its flags.
    pub seeds: Vec<String>,
    /// See [`Applicant::spellings`].
    pub spellings: Vec<Vec<String>>,
    /// See [`Applicant::founding`].
    pub founding: Option<Founding>,
    /// Whether it has `--join`.
    pub joins: bool,
    /// `--join-token`.
    pub token: Option<String>,
    /// Whether it may have peers that its flags do not name, so that it listens for them before it
    /// founds a cluster.
    pub listens_first: bool,
    /// Present with `--backup-restore`.
    pub restoring: Option<Restoring>,
}

/// How a process starts its member.
#[derive(Debug)]
pub enum Cleared<'a> {
    /// From its data.
    Restart(Box<Locked<'a>>),
    /// Without data, as its flags say.
    New,
    /// Without data, as this member of a running cluster.
    Join(Joined),
}

/// What a look at the data directory has found.
struct Found<'a> {
    data: Data,
    /// Why the member does not start from it: the cause alone, and with what an operator can do.
    cause: String,
    fault: String,
    /// One of the two holds the lock, unless there is no data.
    locked: Option<Locked<'a>>,
    directory: Option<Arc<DataDir>>,
    /// Whether it takes the place of a member that has run.
    replaces: bool,
    /// See [`Applicant::has_met`].
    has_met: bool,
    /// What `--backup-restore` would restore, once the archive was read.
    point: Option<Result<Point, String>>,
}

impl Found<'_> {
    fn step(&self) -> Step {
        match self.data {
            Data::Log { .. } => Step::Rebuild,
            _ => Step::Rejoin,
        }
    }
}

/// What is left after a plan was carried out.
enum Then<'a> {
    Start(Cleared<'a>),
    Examine,
    Ask,
    Wait(String),
}

impl<'a> Admission<'a> {
    fn repairs(&self) -> &Repairs {
        &self.desk.repairs
    }

    /// Runs until the member can start.
    ///
    /// # Errors
    /// If it cannot without an operator, with the cause and the remedy.
    pub async fn run(&self) -> Result<Cleared<'a>, String> {
        let mut found = self.examine().await?;
        let (began, mut waits_since) = (Instant::now(), None);
        loop {
            let heard = self.ask(&found).await;
            let plan = match self.read_archive(&mut found, &heard).await {
                Ok(()) => self.plan(&mut found, &heard)?,
                Err(why) => Plan::Wait(why),
            };
            let is_final = match plan {
                Plan::Start | Plan::Restore => found.data == Data::Empty && self.listens_first,
                ref other => matches!(other, Plan::NoRepair(_)),
            };
            if is_final && heard.standings.is_empty() && began.elapsed() < CALLS_HEARD {
                sleep(ROUND / 4).await;
                continue;
            }
            match self.carry_out(plan, &mut found, &heard).await? {
                Then::Start(cleared) => {
                    self.desk.set_stage(Stage::Starting, None);
                    self.repairs().end(Step::Rejoin);
                    return Ok(cleared);
                }
                Then::Examine => {
                    drop(found);
                    found = self.examine().await?;
                }
                Then::Ask => sleep(ROUND / 10).await,
                Then::Wait(why) => {
                    let since = *waits_since.get_or_insert_with(Instant::now);
                    self.wait(found.step(), &why, &heard, since.elapsed() >= BLOCKED)
                        .await;
                }
            }
        }
    }

    async fn wait(&self, step: Step, why: &str, heard: &Survey, is_blocked: bool) {
        self.desk.set_out_of_service(&format!("waiting: {why}"));
        if is_blocked {
            let causes = heard
                .silent
                .iter()
                .map(|(url, cause)| format!("; {url}: {cause}"));
            self.repairs().say_blocked(
                step,
                &format!("waiting: {why}{}", String::from_iter(causes)),
            );
        }
        sleep(if is_blocked { 5 * ROUND } else { ROUND }).await;
    }

    fn say(&self, step: Step, text: &str) {
        self.desk.set_out_of_service(text);
        self.repairs().say(step, text);
    }

    fn lock(&self) -> Result<DataDir, String> {
        DataDir::lock(self.repairs().settings.roots.clone()).map_err(|error| error.to_string())
    }

    async fn examine(&self) -> Result<Found<'a>, String> {
        let mut found = self.read()?;
        if self.recover(&mut found).await? {
            found = self.read()?;
        }
        let stage = match found.data {
            Data::Empty => Stage::Empty,
            Data::Sound { .. } => Stage::Starting,
            _ => Stage::Repairing,
        };
        self.desk.set_stage(stage, found.data.identity());
        Ok(found)
    }

    fn read(&self) -> Result<Found<'a>, String> {
        let Options {
            data_dir, wal_dir, ..
        } = self.options;
        let mut found = Found {
            data: Data::Empty,
            cause: "its data directory is empty".to_owned(),
            fault: String::new(),
            locked: None,
            directory: None,
            replaces: false,
            has_met: false,
            point: None,
        };
        // A start that fails leaves no directory behind.
        if let Ok(false) = tenet_datadir::is_initialized(data_dir, wal_dir.as_deref()) {
            return Ok(found);
        }
        match open(self.options) {
            Ok(locked) => (found.data, found.locked) = (locked.data(), Some(locked)),
            Err(StartError::Boot(error)) => {
                let directory = self.lock()?;
                (found.cause, found.fault) = (error.cause(), error.to_string());
                found.data = diagnose(&directory.view(), &error).ok_or(error.to_string())?;
                found.directory = Some(Arc::new(directory));
            }
            Err(error) => return Err(error.to_string()),
        }
        Ok(found)
    }

    /// Carries out the order of `tenet recover`, if there is one and the quorum is still lost. Returns
    /// whether it has.
    async fn recover(&self, found: &mut Found<'a>) -> Result<bool, String> {
        let Some(locked) = &found.locked else {
            return Ok(false);
        };
        let Some(recovery) = locked.recovery().map_err(|error| error.to_string())? else {
            return Ok(false);
        };
        let heard = self.ask(found).await;
        if recovery.is_overtaken(locked.members(), &heard.standings) {
            tracing::warn!("not recovering the cluster: it has a quorum again");
            let withdrawn = self.repairs().run(Recovery::withdraw());
            return withdrawn.map(|()| false).map_err(|error| error.to_string());
        }
        let text = match recovery.lost.iter().any(|lost| lost.id == ARCHIVE_LEADER) {
            true => "promoting this stand-by",
            false => {
                "recovering the cluster from the data of this member, as \"tenet recover\" has ordered"
            }
        };
        self.desk.set_out_of_service(text);
        tracing::warn!("{text}");
        found.locked = None;
        let mut options = member_options(self.options, &Pacer::default());
        options.force_new_cluster = false;
        let recovered = self.lock()?.recover::<TaskWaiter>(&recovery, &options);
        recovered.map_err(|error| error.to_string())?;
        tracing::warn!(
            "recovered the cluster: this member is its only voter until the other survivors have rejoined"
        );
        Ok(true)
    }

    async fn ask(&self, found: &Found<'_>) -> Survey {
        let own = &self.repairs().settings.peer_urls;
        let (mut urls, skipped) = match found.locked.as_ref().map(Locked::members) {
            // The flag has checks of its own.
            Some(_) if self.options.force_new_cluster => return Survey::default(),
            Some([] | [_]) => (Vec::new(), &own[..]),
            // At its own URL too: another process may run with a copy of this data.
            Some(members) => (urls_of(members).collect(), &[][..]),
            None => (self.seeds.clone(), &own[..]),
        };
        urls.extend(self.desk.callers());
        let mut heard = survey(&self.quick, urls, skipped).await;
        // The member that the cluster has at these URLs may be alive, and this process its twin.
        if heard
            .standings
            .iter()
            .any(|one| one.member_at(skipped).is_some())
        {
            let known = heard.standings.iter().flat_map(|one| urls_of(&one.members));
            let others: Vec<String> = known.filter(|url| !skipped.contains(url)).collect();
            let there = survey(&self.quick, skipped.to_vec(), &others).await;
            heard.standings.extend(there.standings);
        }
        heard.standings.retain(|one| !self.repairs().is_own(one));
        heard
    }

    /// Finds what `--backup-restore` would restore, unless there is a cluster to join.
    ///
    /// # Errors
    /// If the archive does not answer.
    async fn read_archive(&self, found: &mut Found<'_>, heard: &Survey) -> Result<(), String> {
        let is_due = found.data == Data::Empty
            && found.point.is_none()
            && !heard.standings.iter().any(Standing::runs);
        let Some(restoring) = self.restoring.as_ref().filter(|_| is_due) else {
            return Ok(());
        };
        let point = match restoring.locate().await {
            Err(error @ tenet_backup::Error::Bucket(_)) => return Err(restoring.failure(&error)),
            point => point.map_err(|error| restoring.failure(&error)),
        };
        if let (Err(error), false) = (&point, self.seeds.is_empty()) {
            tracing::error!(error, "this member has nothing to restore; another may");
        }
        let reach = |point: &Point| Reach(point.timeline, point.revision, point.index.unwrap_or(0));
        *self.desk.reach.lock() = Some(point.as_ref().map(reach).unwrap_or_default());
        found.point = Some(point);
        Ok(())
    }

    async fn restore(&self, found: &mut Found<'a>) -> Result<Then<'a>, String> {
        let (Some(restoring), Some(point)) = (&self.restoring, found.point.take()) else {
            return Ok(Then::Ask);
        };
        self.desk.set_stage(Stage::Starting, None);
        self.desk.set_out_of_service("restoring the archive");
        restoring.run(self.options, point?).await?;
        Ok(Then::Examine)
    }

    fn plan(&self, found: &mut Found<'a>, heard: &Survey) -> Result<Plan, String> {
        let mut applicant = Applicant {
            name: self.options.name.clone(),
            spellings: self.spellings.clone(),
            data: found.data.clone(),
            founding: self.founding.clone(),
            joins: self.joins,
            repairs: self.options.repairs,
            has_met: found.has_met,
            reach: (self.restoring.as_ref()).map(|_| self.desk.reach.lock().unwrap_or_default()),
        };
        found.has_met |= applicant.meets(&heard.standings);
        let silent: Vec<String> = heard.silent.iter().map(|(url, _)| url.clone()).collect();
        let plan = applicant.plan(&heard.standings, &silent);
        let Plan::GiveUpData { reason, is_lasting } = plan else {
            return Ok(plan);
        };
        applicant.data = Data::Unusable(found.data.identity());
        self.desk.set_stage(Stage::Repairing, found.data.identity());
        if is_lasting {
            let marked = self.repairs().run(mark(Part::Member, &reason));
            marked.map_err(|error| error.to_string())?;
            found.data = applicant.data.clone();
        }
        found.fault =
            format!("{reason}. Remove this member, and add it again with an empty data directory");
        found.cause = reason;
        Ok(applicant.plan(&heard.standings, &silent))
    }

    async fn carry_out(
        &self,
        plan: Plan,
        found: &mut Found<'a>,
        heard: &Survey,
    ) -> Result<Then<'a>, String> {
        match plan {
            Plan::Start => Ok(Then::Start(match found.locked.take() {
                Some(locked) => Cleared::Restart(Box::new(locked)),
                None => Cleared::New,
            })),
            Plan::Join { identity, members } => self.join(found, identity, members),
            Plan::Enter { source, entrant } => self.enter(found, source, entrant).await,
            Plan::Restore => self.restore(found).await,
            Plan::Rebuild(sources) => self.rebuild(found, &sources).await,
            Plan::Wait(why) if found.fault.is_empty() => Ok(Then::Wait(why)),
            Plan::Wait(why) => Ok(Then::Wait(format!(
                "{why}. Its own data is unusable: {}",
                found.cause
            ))),
            Plan::NoRepair(why) => Err(self.no_repair(found, heard, &why)),
            Plan::Refuse(why) => Err(why),
            Plan::GiveUpData { .. } => unreachable!("unusable data is not given up again"),
        }
    }

    /// The error of a member that cannot repair itself, which says what is left to do by hand.
    fn no_repair(&self, found: &Found<'_>, heard: &Survey, why: &str) -> String {
        let at_own =
            |urls: &Vec<String>| heard.standings.iter().find_map(|one| one.member_at(urls));
        let fault = match (&found.data, self.spellings.iter().find_map(at_own)) {
            (Data::Empty | Data::Sound { is_new: true, .. }, Some(listed)) => {
                already_bootstrapped(listed.id, &self.options.name, &listed.peer_urls)
            }
            (Data::Empty, None) => return format!("cannot join the cluster: {why}"),
            _ => found.fault.clone(),
        };
        format!("{fault}. This member does not repair itself: {why}")
    }

    fn check_journal(&self, found: &Found<'_>) -> Result<(), String> {
        match self.repairs().objection() {
            Some(why) => Err(format!("{}; {why}", found.cause)),
            None => Ok(()),
        }
    }

    async fn enter(
        &self,
        found: &mut Found<'a>,
        leader: String,
        entrant: Entrant,
    ) -> Result<Then<'a>, String> {
        let text = match entrant.replaces {
            Some(id) => {
                self.check_journal(found)?;
                found.replaces = true;
                format!(
                    "asking the leader to replace member {id} by a new one: {}",
                    found.cause
                )
            }
            None => "asking the leader for a place in the cluster".to_owned(),
        };
        if !self.repairs().is_under_way(Step::Rejoin) {
            self.say(Step::Rejoin, &text);
        }
        let request = Request::Enter {
            entrant,
            token: self.token.clone(),
        };
        match self.request(&leader, &request).await {
            Reply::Done => Ok(Then::Ask),
            Reply::Refuse(why) => Err(format!("the cluster does not admit this member: {why}")),
            Reply::Wait(why) => Ok(Then::Wait(why)),
            other => Ok(Then::Wait(format!(
                "unexpected reply of the leader: {other:?}"
            ))),
        }
    }

    async fn request(&self, url: &str, request: &Request) -> Reply {
        let urls = parse(&[url.to_owned()]).unwrap_or_default();
        match self
            .patient
            .repair(&urls, request, Some(&self.repairs().secret))
            .await
        {
            Ok(reply) => {
                reply.unwrap_or_else(|| Reply::Wait(format!("{url} takes no part in repairs")))
            }
            Err(error) => Reply::Wait(format!("{url} does not answer: {error}")),
        }
    }

    fn join(
        &self,
        found: &mut Found<'a>,
        identity: Identity,
        members: Vec<Member>,
    ) -> Result<Then<'a>, String> {
        if found.data != Data::Empty || found.replaces {
            (found.locked, found.directory) = (None, None);
            let directory = self.lock()?;
            self.repairs().record(Step::Rejoin, &found.cause);
            directory
                .set_member_aside()
                .map_err(|error| error.to_string())?;
        }
        if found.data != Data::Empty {
            let path = self.repairs().settings.roots.locate(&Part::Member.aside());
            tracing::warn!(repair = "rejoin", path = %path.display(), "set the old data aside");
        }
        tracing::info!("local-member-id" = %identity.member, "joining the cluster without data");
        let members = members
            .into_iter()
            .filter(|one| !is_placeholder(&one.peer_urls));
        let members = members
            .map(|member| (member.id, member.peer_urls))
            .collect();
        Ok(Then::Start(Cleared::Join(Joined { identity, members })))
    }

    async fn rebuild(&self, found: &Found<'a>, sources: &[String]) -> Result<Then<'a>, String> {
        let (
            Data::Log {
                identity, needs, ..
            },
            Some(directory),
        ) = (&found.data, &found.directory)
        else {
            unreachable!("only a member with a sound log rebuilds its store")
        };
        self.check_journal(found)?;
        let mut failure = String::new();
        for source in sources {
            self.say(
                Step::Rebuild,
                &format!("rebuilding the store from {source}: {}", found.cause),
            );
            let began = Instant::now();
            failure = match self.receive(directory, *identity, *needs, source).await {
                Ok(result) => {
                    self.repairs().record(Step::Rebuild, &found.cause);
                    let aside = directory.roots().locate(&Part::Store.aside());
                    let aside = aside.display();
                    result.map_err(|error| format!("cannot rebuild the store: {error}. The damaged one is in {aside}, and can be removed"))?;
                    self.repairs().end(Step::Rebuild);
                    tracing::warn!(repair = "rebuild", took = ?began.elapsed(), damaged = %aside, "rebuilt the store; check the disk");
                    return Ok(Then::Examine);
                }
                Err(why) => format!("{source} has not sent its state: {why}"),
            };
        }
        sleep(BLOCKED).await;
        Ok(Then::Wait(failure))
    }

    /// Has a peer send its state, and makes that the store. The outer error is the peer's, the inner one
    /// that of this member's disk.
    async fn receive(
        &self,
        directory: &Arc<DataDir>,
        identity: Identity,
        needs: Index,
        source: &str,
    ) -> Result<Result<(), String>, String> {
        let (awaited, member) = (self.desk.await_state(), identity.member);
        if let Reply::Wait(why) | Reply::Refuse(why) =
            self.request(source, &Request::State { member }).await
        {
            return Err(why);
        }
        let delivery = timeout(STATE_BEGINS, awaited)
            .await
            .ok()
            .and_then(Result::ok);
        let (message, state, done) = delivery.ok_or("it did not begin in time")?;
        let snapshot = message.snapshot.unwrap_or_default();
        if snapshot.index() < needs.get() {
            return Err(format!("it has only applied entry {}", snapshot.index()));
        }
        let (directory, options) = (
            Arc::clone(directory),
            member_options(self.options, &Pacer::default()),
        );
        let (to, mut pieces) = mpsc::channel(SNAPSHOT_STEPS_WAITING_MAX);
        let building = tokio::task::spawn_blocking(move || {
            let pieces = std::iter::from_fn(|| pieces.blocking_recv());
            directory.rebuild(&options, identity, &snapshot, pieces)
        });
        let (passed, built) = tokio::join!(pass_on(state, to), building);
        let built = built.map_err(|error| error.to_string())?;
        let _ = done.send(built.as_ref().map_err(ToString::to_string).copied());
        match built {
            Err(RebuildError::Received(error)) => Err(passed
                .err()
                .map_or(error.to_string(), |cause| cause.to_string())),
            built => Ok(built.map_err(|error| error.to_string())),
        }
    }
}
