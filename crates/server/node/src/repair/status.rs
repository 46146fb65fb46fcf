//! What a process knows about its own repairs: for its log, its metrics, and its peers.

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::rand::{SecureRandom as _, SystemRandom};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenet_api::metrics::Page;
use tenet_base::Clock as _;
use tenet_base::disk::{DiskError, DiskOp};
use tenet_base::limits::{JOIN_TOKEN_MS, JOIN_TOKENS_MAX};
use tenet_disk::{RealDisk, Roots};
use tenet_member::repair::Standing;
use tenet_member::repair::files::{Part, mark};
use tenet_member::repair::journal::{Journal, Line, Step};
use tenet_runtime::SystemClock;
use tokio::sync::watch;

/// The settings of repairs and joins, from flags.
#[derive(Clone, Debug)]
pub struct RepairSettings {
    /// The name of this member.
    pub name: String,
    /// Its advertised peer URLs, sorted.
    pub peer_urls: Vec<String>,
    /// Whether a flag gives them. The default must never replace those that the cluster has.
    pub has_peer_urls: bool,
    /// Where its files are.
    pub roots: Roots,
    /// `--repair`.
    pub is_on: bool,
    /// `--max-learners`.
    pub learners_max: usize,
    /// Whether every caller on a peer port has shown a certificate of a trusted authority.
    pub checks_peers: bool,
    /// Whether clients have to show a certificate.
    pub checks_clients: bool,
}

/// What a process knows about its own repairs.
#[derive(Debug)]
pub struct Repairs {
    pub(crate) settings: RepairSettings,
    /// Sent with requests. Its hash is public, so a peer can check at which URL the caller listens.
    pub(crate) secret: String,
    journal: Mutex<Journal>,
    /// What was last said about each step that is under way, and whether that is an obstacle.
    said: Mutex<BTreeMap<Step, (String, bool)>>,
    /// The hashes of the tokens for `--join` that this process has issued, with the time.
    tokens: Mutex<VecDeque<(String, Instant)>>,
    restart: watch::Sender<bool>,
}

fn random_text() -> String {
    let mut bytes = [0; 18];
    SystemRandom::new()
        .fill(&mut bytes)
        .expect("the system has random numbers");
    URL_SAFE_NO_PAD.encode(bytes)
}

/// The public name of a secret.
pub(super) fn hash_of(secret: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, secret.as_bytes()))
}

fn unix_ms() -> u64 {
    SystemClock::default().unix_ms()
}

impl Repairs {
    /// Reads the journal of the data directory.
    #[must_use]
    pub fn new(settings: RepairSettings) -> Arc<Repairs> {
        let disk = RealDisk::new(settings.roots.clone(), Arc::default(), true);
        Arc::new(Repairs {
            journal: Mutex::new(Journal::read(&disk)),
            settings,
            secret: random_text(),
            said: Mutex::default(),
            tokens: Mutex::default(),
            restart: watch::Sender::new(false),
        })
    }

    /// Adds what only the process knows to a standing.
    pub(super) fn sign(&self, standing: Standing) -> Box<Standing> {
        Box::new(Standing {
            process: hash_of(&self.secret),
            name: self.settings.name.clone(),
            peer_urls: self.settings.peer_urls.clone(),
            ..standing
        })
    }

    /// Whether this process has answered.
    pub(super) fn is_own(&self, standing: &Standing) -> bool {
        standing.process == hash_of(&self.secret)
    }

    /// Logs what a step does now, unless that was said last.
    pub(crate) fn say(&self, step: Step, text: &str) {
        if self.note(step, text, false) {
            tracing::warn!(repair = step.name(), "{text}");
        }
    }

    /// Logs what keeps a step from going on, unless that was said last.
    pub(crate) fn say_blocked(&self, step: Step, text: &str) {
        if self.note(step, text, true) {
            tracing::error!(repair = step.name(), "{text}");
        }
    }

    fn note(&self, step: Step, text: &str, is_blocked: bool) -> bool {
        let before = self.said.lock().insert(step, (text.to_owned(), is_blocked));
        before.is_none_or(|(said, _)| said != text)
    }

    pub(super) fn is_under_way(&self, step: Step) -> bool {
        self.said.lock().contains_key(&step)
    }

    /// Ends a step. Returns whether it was under way.
    pub(crate) fn end(&self, step: Step) -> bool {
        self.said.lock().remove(&step).is_some()
    }

    pub(crate) fn run(&self, ops: Vec<DiskOp>) -> Result<(), DiskError> {
        RealDisk::new(self.settings.roots.clone(), Arc::default(), true).run(ops)
    }

    /// Adds a rebuild or a rejoin to the journal.
    pub(super) fn record(&self, step: Step, reason: &str) {
        let (unix_ms, reason) = (unix_ms(), reason.to_owned());
        let ops = self.journal.lock().add(Line {
            unix_ms,
            step,
            reason,
        });
        if let Err(error) = self.run(ops) {
            tracing::warn!(%error, "failed to write the list of repairs");
        }
    }

    /// Why no further rebuild or rejoin is begun, if there were too many.
    pub(super) fn objection(&self) -> Option<String> {
        self.journal.lock().objection(unix_ms())
    }

    /// Restarts the process, after marking the part of its data that the start has to replace.
    pub(crate) async fn restart(self: &Arc<Self>, part: Option<Part>, reason: &str) {
        if *self.restart.borrow() {
            return;
        }
        tracing::error!(reason, "restarting to repair this member");
        if let Some(part) = part {
            let (repairs, ops) = (Arc::clone(self), mark(part, reason));
            // The peers still know the reason, so the start may find it without the mark.
            if let Ok(Err(error)) = tokio::task::spawn_blocking(move || repairs.run(ops)).await {
                tracing::error!(%error, "failed to mark the data directory");
            }
        }
        self.restart_now();
    }

    /// Restarts the process.
    pub(crate) fn restart_now(&self) {
        self.restart.send_replace(true);
    }

    /// Completes when the process has to restart.
    pub async fn restart_wanted(&self) {
        // This cannot fail: `self` holds the sender.
        let _ = self
            .restart
            .subscribe()
            .wait_for(|is_wanted| *is_wanted)
            .await;
    }

    /// Issues a token for `--join`.
    pub(crate) fn issue_token(&self) -> String {
        // A dash at its beginning would look like a flag.
        let token = format!("join-{}", random_text());
        let mut tokens = self.tokens.lock();
        if tokens.len() == JOIN_TOKENS_MAX {
            tokens.pop_front();
        }
        tokens.push_back((hash_of(&token), Instant::now()));
        token
    }

    pub(super) fn has_issued(&self, token: &str) -> bool {
        let (hash, valid) = (hash_of(token), Duration::from_millis(JOIN_TOKEN_MS));
        self.tokens
            .lock()
            .iter()
            .any(|(issued, at)| *issued == hash && at.elapsed() < valid)
    }

    /// Writes the metrics. `running` has the steps that the actors run: whether each is under way, and
    /// how often it was done.
    pub(crate) fn collect(&self, page: &mut Page, running: &[(Step, bool, u64)]) {
        let (said, journal) = (self.said.lock().clone(), self.journal.lock().clone());
        let of_actors = |step| running.iter().find(move |(other, ..)| *other == step);
        let lines = |step| journal.0.iter().filter(move |line| line.step == step);
        let mut family = |name, help, value: &dyn Fn(Step) -> Option<f64>| {
            let mut rows = page.gauges(name, help);
            for step in Step::ALL {
                value(step).inspect(|value| rows.row(&[("step", step.name())], *value));
            }
        };
        let flag = |is_set: bool| Some(f64::from(u8::from(is_set)));
        family(
            "tenet_repair_under_way",
            "Whether this member is at this step of a repair.",
            &|step| flag(said.contains_key(&step) || of_actors(step).is_some_and(|one| one.1)),
        );
        family(
            "tenet_repair_blocked",
            "Whether the step cannot go on by itself. The log says why.",
            &|step| flag(said.get(&step).is_some_and(|(_, is_blocked)| *is_blocked)),
        );
        family(
            "tenet_repair_age_seconds",
            "Seconds since the last rebuild or rejoin; absent if there was none.",
            &|step| Some(unix_ms().saturating_sub(lines(step).next_back()?.unix_ms) as f64 / 1e3),
        );
        let mut rows = page.counters(
            "tenet_repairs_total",
            "Values fetched and logs mended since the start; rebuilds and rejoins in this data directory.",
        );
        for step in [Step::Fetch, Step::Log, Step::Rebuild, Step::Rejoin] {
            let count = of_actors(step).map_or(lines(step).count() as u64, |one| one.2);
            rows.row(&[("step", step.name())], count as f64);
        }
    }
}
