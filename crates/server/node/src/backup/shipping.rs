//! The threads that write the archive: one ships, and one does the upkeep and verifies.
//!
//! A task samples the newest entry just before each full second, and wakes both. Nothing waits for them
//! but the stop of the process, for a moment.

use super::past::Past;
use super::source::OwnSource;
use super::{BackupSettings, Trouble};
use crate::Node;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tenet_archive::Scratchpad;
use tenet_backup::{Board, Policy, Shipper, Upkeep, timeline_of, verify_newest};
use tenet_runtime::background;
use tokio::runtime::Handle;
use tokio::sync::watch;

/// So long before a full second its sample is due, so that a late wake-up rarely misses it.
const SAMPLE_EARLY_MS: u64 = 20;
/// The time that a stop leaves for the last run.
const LAST_RUN: Duration = Duration::from_secs(1);
/// The pause after an error of the archive.
const RETRY: Duration = Duration::from_secs(2);
/// Time between two reads of the key file.
const KEYS_RELOADED: Duration = Duration::from_secs(10);
/// The first verification is due after this time at the latest, or restarts could put it off for ever. It is
/// also repeated after this time if it has failed.
const VERIFIED_SOON: Duration = Duration::from_secs(3_600);

/// The backup of a running member.
#[derive(Debug)]
pub(crate) struct Backup {
    pub(super) settings: BackupSettings,
    pub(super) board: Board,
    pub(super) past: Past,
    pub(super) started: Instant,
    pub(super) failures: AtomicU64,
    /// When the last verification ended, and whether it passed.
    pub(super) verified: Mutex<Option<(Instant, bool)>>,
    policy: Policy,
    /// The number of the last sample, and of the last one that the shipper has dealt with.
    sampled: watch::Sender<u64>,
    shipped: watch::Sender<u64>,
}

impl Node {
    /// Starts to write the archive. Must be called within a Tokio runtime.
    ///
    /// # Errors
    /// If a thread cannot be started.
    pub fn start_backup(&self, settings: BackupSettings) -> Result<(), String> {
        tracing::info!(url = %settings.archive.location, "backing up continuously");
        let backup = self.backup.get_or_init(|| {
            Arc::new(Backup {
                policy: Policy::keeping(settings.retention.as_secs() as i64),
                settings,
                board: Board::default(),
                past: Past::default(),
                started: Instant::now(),
                failures: AtomicU64::new(0),
                verified: Mutex::default(),
                sampled: watch::Sender::default(),
                shipped: watch::Sender::default(),
            })
        });
        let spawn = |name, run: fn(&Backup, &Node)| {
            let (backup, node) = (Arc::clone(backup), self.clone());
            background::spawn(name, move || run(&backup, &node))
        };
        let spawned = spawn("shipper", Backup::ship).and(spawn("upkeep", Backup::keep_up));
        tokio::spawn(Arc::clone(backup).keep_sampling(self.clone()));
        spawned.map_err(|_| "cannot start the threads of the backup".to_owned())
    }

    /// Ships the last entries before a stop, if that is quick.
    pub async fn finish_backup(&self) {
        if let Some(backup) = self.backup.get() {
            let (last, mut shipped) = (backup.sample(self), backup.shipped.subscribe());
            let _ = tokio::time::timeout(LAST_RUN, shipped.wait_for(|done| *done >= last)).await;
        }
    }
}

impl Backup {
    fn sample(&self, node: &Node) -> u64 {
        self.board.sample(&node.frontend, || node.both_clocks());
        self.sampled.send_modify(|number| *number += 1);
        *self.sampled.borrow()
    }

    async fn keep_sampling(self: Arc<Self>, node: Node) {
        while !node.threads.mailboxes.is_stopping() {
            let past_ms = (node.both_clocks().unix_ms + SAMPLE_EARLY_MS) % 1_000;
            tokio::time::sleep(Duration::from_millis(1_000 - past_ms)).await;
            self.sample(&node);
        }
    }

    /// Calls `work` after each sample with its number, until the member stops.
    fn each_second(&self, node: &Node, mut work: impl FnMut(u64)) {
        let mut sampled = self.sampled.subscribe();
        while Handle::current().block_on(sampled.changed()).is_ok()
            && !node.threads.mailboxes.is_stopping()
        {
            let number = *sampled.borrow_and_update();
            work(number);
        }
    }

    fn ship(&self, node: &Node) {
        let (source, archive) = (OwnSource::new(node), &self.settings.archive);
        let (mut shipper, mut trouble) = (Shipper::default(), Trouble::of("write the archive"));
        shipper.hold(&source);
        let (mut was_shipping, mut resumes) = (false, Instant::now());
        let (mut keys_read, mut keys_trouble) = (Instant::now(), Trouble::of("read the key file"));
        self.each_second(node, |number| {
            if keys_read.elapsed() >= KEYS_RELOADED {
                keys_trouble.note(&archive.reload_keys());
                keys_read = Instant::now();
            }
            while Instant::now() >= resumes {
                let (board, now) = (&self.board, node.both_clocks());
                let stepped = shipper.step(&source, &archive.archive, board, &self.policy, now);
                trouble.note(&stepped);
                match stepped {
                    Ok(true) => {}
                    Ok(false) => break,
                    Err(_) => resumes = self.failed(),
                }
            }
            if self.board.status().is_shipping != was_shipping {
                was_shipping = !was_shipping;
                match was_shipping {
                    true => tracing::info!("this member writes the archive"),
                    false => tracing::info!("leaving the archive to another member"),
                }
            }
            self.shipped.send_replace(number);
        });
    }

    /// Counts a failure. Returns when to try again.
    fn failed(&self) -> Instant {
        self.failures.fetch_add(1, Ordering::Relaxed);
        Instant::now() + RETRY
    }

    fn keep_up(&self, node: &Node) {
        let (source, archive) = (OwnSource::new(node), &self.settings.archive.archive);
        let (mut upkeep, mut trouble) = (Upkeep::default(), Trouble::of("maintain the archive"));
        self.each_second(node, |_| {
            self.past.close_unused();
            while !node.threads.mailboxes.is_stopping() {
                let (began, now) = (Instant::now(), || node.both_clocks());
                let stepped = upkeep.step(&source, archive, &self.board, &self.policy, &now);
                match stepped {
                    Ok(None) => break,
                    Ok(Some(0)) => continue,
                    Ok(Some(bytes)) => node.pacer.spend(bytes, began.elapsed()),
                    Err(_) => drop(self.failed()),
                }
                trouble.note(&stepped);
            }
            if self.is_verification_due() {
                self.verify(node);
            }
        });
    }

    fn is_verification_due(&self) -> bool {
        let (status, Some(interval)) = (self.board.status(), self.settings.verify_interval) else {
            return false;
        };
        let (last, has_passed) = self.verified.lock().unwrap_or((self.started, false));
        let pause = if has_passed {
            interval
        } else {
            interval.min(VERIFIED_SOON)
        };
        status.is_shipping && status.newest.is_some() && last.elapsed() >= pause
    }

    fn verify(&self, node: &Node) {
        let timeline = timeline_of(node.views().load().revision().get());
        let mut began = Instant::now();
        let mut place = Scratchpad {
            directory: node.directory.roots().data_dir.clone(),
            is_beside_member: true,
            progress: &mut |bytes, _| {
                node.pacer.spend(bytes, began.elapsed());
                began = Instant::now();
            },
        };
        let verified = verify_newest(
            &self.settings.archive.archive,
            &self.board,
            timeline,
            &mut place,
        );
        match &verified {
            Ok(done) => tracing::info!(
                entries = done.entries,
                hashes = done.hashes,
                "verified the archive"
            ),
            Err(error) => tracing::error!(%error, "failed to verify the archive"),
        }
        *self.verified.lock() = Some((Instant::now(), verified.is_ok()));
    }
}
