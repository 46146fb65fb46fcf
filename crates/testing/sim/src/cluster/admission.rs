//! Starts a member as a server does: diagnoses its disk, asks the reachable others, and carries out the
//! [`Plan`]. The power may fail at any step.
//!
//! Checked here: a member that has lost nothing gives up nothing, and one that has forgotten a promise
//! does not start if a peer that it reaches knows.

use super::clients::OPERATOR;
use super::{Cluster, NodeState, TICK_MS};
use crate::disk::Survival;
use crate::member::{Client, ClientResults, SimMember};
use tenet_base::Rng as _;
use tenet_base::disk::{Completion, Disk as _, DiskOp, Token};
use tenet_base::memory_drafts::MemoryDrafts;
use tenet_member::founding::founding_identity;
use tenet_member::repair::files::{self, Part};
use tenet_member::repair::succession::{Next, Right};
use tenet_member::repair::{Applicant, Data, Entrant, Founding, Plan, Standing, diagnose};
use tenet_member::{
    Identity, JobResult, JobRunner, Options, Receiver, StoreJob, boot, is_initialized,
};
use tenet_state::{Version, bootstrap_member_id};

pub(super) fn url_of(at: usize) -> String {
    format!("http://m{at}:2380")
}

impl Cluster {
    /// Makes one attempt to start a member. Unless it runs then, the next is scheduled.
    pub(super) fn start(&mut self, at: usize) {
        self.nodes[at].starts_at = self.now + TICK_MS;
        let options = Options {
            joins: self.nodes[at].joins,
            ..self.settings.options(at, self.now)
        };
        let examined = self.recover(at, &options);
        let Some(data) = examined.and_then(|()| self.examine(at, &options)) else {
            return;
        };
        let (others, silent) = self.survey(at);
        let mut applicant = self.applicant(at, data);
        let mut plan = match self.settings.trusts_newcomers {
            true => Plan::Start,
            false => applicant.plan(&others, &silent),
        };
        if let Plan::GiveUpData { reason, is_lasting } = &plan {
            if !self.give_up(at, is_lasting.then_some(Part::Member), reason) {
                return;
            }
            applicant.data = Data::Unusable(applicant.data.identity());
            plan = applicant.plan(&others, &silent);
        }
        if matches!(plan, Plan::Start | Plan::Rebuild(_))
            && self.has_forgotten(at, &applicant.data, &others)
        {
            return;
        }
        self.carry_out(at, plan, &applicant.data, options);
    }

    fn carry_out(&mut self, at: usize, plan: Plan, data: &Data, options: Options) {
        match plan {
            Plan::Start => self.launch(at, &options),
            Plan::Join { identity, .. } => self.join(at, identity, options),
            Plan::Enter { source, entrant } => self.enter(self.place_of(&source), &entrant),
            Plan::Rebuild(sources) => {
                let identity = data.identity().expect("its log has one");
                // A server goes on to the next if one fails.
                let tried = self.rng.below(sources.len() as u64) as usize;
                let source = self.place_of(&sources[tried]);
                if self.rebuild(at, source, identity, &options).is_some() {
                    self.healed.rebuilt += 1;
                    if let Err(error) = boot::<Client>(&self.nodes[at].disk, &options) {
                        self.expect_damage(
                            at,
                            &format!("cannot start after a rebuild: {error}"),
                            true,
                        );
                    }
                }
            }
            Plan::Wait(_) => {}
            Plan::NoRepair(_) if !self.settings.repairs => self.reject(at),
            other => self
                .violations
                .push(format!("member {at} stays out: {other:?}")),
        }
    }

    /// A violation unless the member was damaged, and if `in_log`, unless it has a flipped bit left.
    fn expect_damage(&mut self, at: usize, what: &str, in_log: bool) {
        let node = &self.nodes[at];
        let has_rot = node
            .rot
            .iter()
            .any(|(path, _)| path.as_str().ends_with(".wal"));
        if node.state == NodeState::Intact || (in_log && !has_rot) {
            self.violations.push(format!("member {at} {what}"));
        }
    }

    fn examine(&mut self, at: usize, options: &Options) -> Option<Data> {
        let disk = &self.nodes[at].disk;
        if matches!(is_initialized(disk), Ok(false)) {
            return Some(Data::Empty);
        }
        let error = match boot::<Client>(disk, options) {
            Ok(booted) => return Some(booted.data()),
            Err(error) => error,
        };
        let data = diagnose(disk, &error);
        match data {
            Some(_) => self.expect_damage(at, &format!("failed to start: {error}"), false),
            None => self
                .violations
                .push(format!("member {at} failed to start: {error}")),
        }
        data
    }

    pub(super) fn applicant(&self, at: usize, data: Data) -> Applicant {
        let options = self.settings.options(at, 0);
        let (founders, token) = (&options.initial_cluster, &options.initial_cluster_token);
        let founding = Founding {
            identity: founding_identity(founders, &options.name, token).expect("it is one of them"),
            ids: founders
                .iter()
                .map(|one| bootstrap_member_id(&one.peer_urls, token))
                .collect(),
        };
        Applicant {
            spellings: vec![vec![url_of(at)]],
            data,
            founding: self.nodes[at].joins.is_none().then_some(founding),
            joins: false,
            repairs: options.repairs,
            has_met: false,
            reach: None,
            name: options.name,
        }
    }

    /// The standings of the members that `at` reaches, and the URLs of the others.
    pub(super) fn survey(&mut self, at: usize) -> (Vec<Standing>, Vec<String>) {
        let (mut standings, mut silent) = (Vec::new(), Vec::new());
        for other in (0..self.nodes.len()).filter(|other| *other != at) {
            let (source, answers) = (url_of(other), self.reaches(at, other));
            match self.nodes[other].member.as_mut().filter(|_| answers) {
                Some(member) => standings.push(Standing {
                    source,
                    ..member.standing()
                }),
                None => silent.push(source),
            }
        }
        (standings, silent)
    }

    /// Whether a request from one node to another would get an answer.
    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        let is_awake = self.nodes[to].member.is_some() && self.nodes[to].paused_until <= self.now;
        is_awake && self.network.carries(from, to) && self.network.carries(to, from)
    }

    fn place_of(&self, url: &str) -> usize {
        (0..self.nodes.len())
            .find(|at| url_of(*at) == url)
            .expect("it has answered")
    }

    /// Marks a part of the data as unusable, if one is given. Returns whether the process goes on.
    pub(super) fn give_up(&mut self, at: usize, part: Option<Part>, reason: &str) -> bool {
        self.expect_damage(
            at,
            &format!("gave up its data although it lost none: {reason}"),
            false,
        );
        part.is_none_or(|part| self.run_ops(at, files::mark(part, reason)).is_some())
    }

    /// Whether a log has less than its member has promised. If no peer that answers knows, nothing could
    /// tell that, and the directory is marked as if one had.
    fn has_forgotten(&mut self, at: usize, data: &Data, others: &[Standing]) -> bool {
        let (Data::Sound {
            identity,
            promise,
            is_new: false,
        }
        | Data::Log {
            identity, promise, ..
        }) = *data
        else {
            return false;
        };
        if self
            .promised
            .get(&identity.member)
            .is_none_or(|promised| *promised <= promise)
        {
            return false;
        }
        let mut known = others
            .iter()
            .filter_map(|one| one.log.promises.get(&identity.member));
        if known.any(|known| *known > promise) {
            self.violations.push(format!(
                "member {at} goes on, although a peer knows that it has forgotten"
            ));
        }
        self.healed.unwitnessed += 1;
        self.give_up(at, Some(Part::Member), "no witness");
        true
    }

    /// Counts a step of a repair. Returns whether the power fails before it.
    fn fails_now(&mut self, at: usize) -> bool {
        if self.nodes[at].state == NodeState::Intact {
            return false;
        }
        self.healed.steps += 1;
        match self.settings.script {
            Some(script) => script.crash_at == Some(self.healed.steps),
            None => self.now < self.settings.steps && self.rng.below(100) == 0,
        }
    }

    /// Runs the operations in the queue of a disk up to their completion. `None` if the process ends.
    fn complete(&mut self, at: usize) -> Option<Completion> {
        let completion = loop {
            if self.fails_now(at) {
                self.nodes[at].disk.crash(Survival::Random, &mut self.rng);
                self.healed.interrupted += 1;
                return None;
            }
            if let Some(completion) = self.nodes[at].disk.perform_next() {
                break completion;
            }
        };
        let Err(error) = &completion.result else {
            return Some(completion);
        };
        if !std::mem::take(&mut self.nodes[at].disk_fails) {
            self.violations
                .push(format!("member {at} failed to start: {error}"));
        }
        self.nodes[at].disk.end_process(&mut self.rng);
        None
    }

    pub(super) fn run_ops(&mut self, at: usize, ops: Vec<DiskOp>) -> Option<()> {
        self.nodes[at].disk.submit(Token(u64::MAX), ops);
        self.complete(at).map(drop)
    }

    fn launch(&mut self, at: usize, options: &Options) {
        let node = &mut self.nodes[at];
        node.answers = ClientResults::default();
        let member = SimMember::begin(&mut node.disk, options, node.answers.clone());
        let member = member.expect("its disk was just examined");
        if self.complete(at).is_some() {
            let node = &mut self.nodes[at];
            (node.started_at, node.ticks_at) = (self.now, self.now + 1);
            node.id = member.frontend().identity().member;
            node.member = Some(member);
        }
    }

    fn join(&mut self, at: usize, identity: Identity, options: Options) {
        loop {
            let ops = files::set_member_aside(&self.nodes[at].disk).expect("it can be listed");
            if ops.is_empty() {
                break;
            }
            if self.run_ops(at, ops).is_none() {
                return;
            }
        }
        // Without the old member, the cluster version may have gone up.
        (self.nodes[at].state, self.nodes[at].version) = (NodeState::Joining, Version::CLUSTER_MAX);
        let joins = Some(identity);
        self.launch(at, &Options { joins, ..options });
    }

    /// Has the leader make the next change for an entrant, after a linearizable read.
    fn enter(&mut self, leader: usize, entrant: &Entrant) {
        let newest = self.leaders.last_key_value().map(|(term, _)| *term);
        let member = self.nodes[leader].member.as_ref().expect("it has answered");
        let (progress, applied) = (
            member.frontend().progress(),
            member.frontend().views().load().applied(),
        );
        if Some(applied.1) != newest || applied.0 < progress.committed() {
            return;
        }
        match self.with_seats(leader, |seats| seats.next(entrant, Right::OwnPlace)) {
            Next::Change(mut change, _) => {
                change.id = OPERATOR
                    + self.now * 8
                    + self.place_of(&entrant.peer_urls[0]) as u64
                    + (1 << 40);
                if let Some(member) = &mut self.nodes[leader].member {
                    member.change(OPERATOR, change, true);
                }
                if self.fails_now(self.place_of(&entrant.peer_urls[0])) {
                    // The change may be anywhere between its proposal and its commit.
                    (0..self.rng.below(12)).for_each(|_| _ = self.work(leader));
                    self.stop(leader, true);
                    self.healed.interrupted += 1;
                }
            }
            Next::Refuse(why) => self
                .violations
                .push(format!("{} was refused: {why}", entrant.name)),
            Next::Ready(_) | Next::Wait(_) => {}
        }
    }

    fn rebuild(
        &mut self,
        at: usize,
        source: usize,
        identity: Identity,
        options: &Options,
    ) -> Option<()> {
        let (snapshot, sent) = self.nodes[source].member.as_mut()?.export()?;
        self.run_ops(
            at,
            files::begin_rebuild(&self.nodes[at].disk).expect("it can be listed"),
        )?;
        let receiver = Receiver::new(options.state_config(identity.member), identity);
        let drafts = MemoryDrafts::default();
        let state = sent.take_in(&receiver, &snapshot, drafts.scratch(1 << 24));
        let mut state = state.expect("it was just made");
        self.nodes[at].disk.run_now(&drafts.take_ops());
        let (flush, last) = files::finish_rebuild(&mut state, identity, options);
        self.flush(at, flush, last)
    }

    /// Writes a store, and then runs the `last` operations.
    pub(super) fn flush(&mut self, at: usize, flush: StoreJob, last: Vec<DiskOp>) -> Option<()> {
        let mut runner = JobRunner::of_new_directory();
        let mut result = runner
            .start(flush, &mut self.nodes[at].disk)
            .expect("it is in memory");
        while result.is_none() {
            let completion = self.complete(at)?;
            result = runner
                .completed(completion, &mut self.nodes[at].disk)
                .expect("it has not failed");
        }
        assert!(matches!(result, Some(JobResult::Done { .. })), "{result:?}");
        self.run_ops(at, last)
    }
}
