//! Hashes and checks passwords with bcrypt, on threads of their own.
//!
//! A hash takes about 50 ms by design. A client waits for it, so it has the priority of other calls,
//! unless its address keeps sending wrong passwords.
//!
//! The result of a check is remembered for a short time, under a keyed hash of the password: clients
//! that reconnect all at once, or try the same wrong password again and again, cost one check. A new
//! password has another stored hash, so old results do not apply to it.

use aws_lc_rs::digest::SHA256_OUTPUT_LEN;
use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};
use tenet_base::limits::{PASSWORDS_CHECKED_MAX, PASSWORDS_WAITING_MAX};
use tenet_proto::ApiError;
use tokio::sync::{oneshot, watch};

/// How long a right password need not be checked again.
const RIGHT_FOR: Duration = Duration::from_secs(60);
/// How long a wrong password is rejected without a check.
const WRONG_FOR: Duration = Duration::from_secs(10);
/// Niceness that [`Priority::Low`] adds: a tenth of the share of others on a busy machine.
const NICENESS: i32 = 10;
/// Each priority gets half of the cores, rounded up.
const CORES_PER_THREAD: usize = 2;

type Job = Box<dyn FnOnce() + Send>;
/// A password for a stored hash, as a keyed hash of both.
type Digest = [u8; SHA256_OUTPUT_LEN];
/// The result of a check; `None` while it runs.
type Verdict = watch::Receiver<Option<bool>>;

/// How much CPU time a hash gets on a busy machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Priority {
    Normal,
    /// It does not delay other calls, and may take longer than a client waits.
    Low,
}

/// See the module.
pub(super) struct Passwords {
    cost: u32,
    key: hmac::Key,
    checked: Mutex<HashMap<Digest, (Instant, Verdict)>>,
    /// By priority, since a thread cannot raise its own again. Started with their first job.
    workers: [OnceLock<SyncSender<Job>>; 2],
}

impl std::fmt::Debug for Passwords {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Passwords").finish_non_exhaustive()
    }
}

impl Passwords {
    pub(super) fn new(cost: u32) -> Self {
        let key = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new());
        Passwords {
            cost,
            key: key.expect("the system has random numbers"),
            checked: Mutex::default(),
            workers: Default::default(),
        }
    }

    /// Hashes a new password in etcd's form.
    ///
    /// # Errors
    /// If it is longer than bcrypt supports, or too many passwords wait.
    pub(super) async fn hash(&self, password: String) -> Result<String, HashError> {
        if password.len() > PASSWORD_BYTES_MAX {
            return Err(HashError::TooLong);
        }
        let cost = self.cost;
        let hash = move || {
            let hashed = bcrypt::hash_with_result(password, cost).expect("the cost was checked");
            hashed.format_for_version(bcrypt::Version::TwoA)
        };
        Ok(self.run(hash).await?)
    }

    /// Whether `password` belongs to the stored hash, if that is known without a check.
    pub(super) fn known(&self, stored: &[u8], password: &str) -> Option<bool> {
        let digest = self.digest(stored, password);
        let checked = self.checked.lock();
        let (since, verdict) = checked.get(&digest)?;
        let right = (*verdict.borrow())?;
        (since.elapsed() < lifetime(right)).then_some(right)
    }

    /// Whether `password` belongs to the stored hash.
    ///
    /// # Errors
    /// If too many passwords wait.
    pub(super) async fn check(
        &self,
        stored: &[u8],
        password: String,
        priority: Priority,
    ) -> Result<bool, ApiError> {
        let digest = self.digest(stored, &password);
        let mut verdict = match self.begin(digest) {
            Begun::Other(verdict) => verdict,
            Begun::Here(sender) => {
                let stored = String::from_utf8_lossy(stored).into_owned();
                let verify = move || {
                    // A stored hash that is malformed fits no password, as in etcd.
                    let right = bcrypt::verify(password, &stored).unwrap_or(false);
                    sender.send_replace(Some(right));
                    right
                };
                return self.run_at(priority, verify).await;
            }
        };
        let known = verdict.wait_for(Option::is_some).await;
        known.map_or(Err(ApiError::RequestTooManyRequests), |known| {
            Ok(*known == Some(true))
        })
    }

    /// Joins the check of the same password, or begins one.
    fn begin(&self, digest: Digest) -> Begun {
        let mut checked = self.checked.lock();
        if let Some((since, verdict)) = checked.get(&digest) {
            let is_valid = match *verdict.borrow() {
                Some(right) => since.elapsed() < lifetime(right),
                // Its sender is gone if the check was rejected.
                None => verdict.has_changed().is_ok(),
            };
            if is_valid {
                return Begun::Other(verdict.clone());
            }
        }
        if checked.len() >= PASSWORDS_CHECKED_MAX {
            checked.retain(|_, (since, _)| since.elapsed() < WRONG_FOR);
        }
        let (sender, verdict) = watch::channel(None);
        if checked.len() < PASSWORDS_CHECKED_MAX {
            checked.insert(digest, (Instant::now(), verdict));
        }
        Begun::Here(sender)
    }

    fn digest(&self, stored: &[u8], password: &str) -> Digest {
        let mut context = hmac::Context::with_key(&self.key);
        context.update(stored);
        context.update(&[0]);
        context.update(password.as_bytes());
        let tag = context.sign();
        *tag.as_ref()
            .first_chunk()
            .expect("the tag has the length of SHA-256")
    }

    /// Runs other slow work on these threads.
    ///
    /// # Errors
    /// If too much of it waits.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        self.run_at(Priority::Normal, work).await
    }

    async fn run_at<T: Send + 'static>(
        &self,
        priority: Priority,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let (sender, receiver) = oneshot::channel();
        let job = Box::new(move || {
            // The client may have gone.
            let _ = sender.send(work());
        });
        let workers = self.workers[priority as usize].get_or_init(|| start_workers(priority));
        workers
            .try_send(job)
            .map_err(|_| ApiError::RequestTooManyRequests)?;
        receiver.await.map_err(|_| ApiError::Stopped)
    }
}

/// See [`Passwords::begin`].
enum Begun {
    Here(watch::Sender<Option<bool>>),
    Other(Verdict),
}

/// The longest password that bcrypt uses in full.
const PASSWORD_BYTES_MAX: usize = 72;

/// Why a password was not hashed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HashError {
    TooLong,
    Api(ApiError),
}

impl From<ApiError> for HashError {
    fn from(error: ApiError) -> Self {
        HashError::Api(error)
    }
}

fn lifetime(right: bool) -> Duration {
    if right { RIGHT_FOR } else { WRONG_FOR }
}

/// How many passwords of one priority are hashed at the same time.
pub(super) fn threads() -> usize {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    cores.div_ceil(CORES_PER_THREAD)
}

fn start_workers(priority: Priority) -> SyncSender<Job> {
    let (sender, receiver) = mpsc::sync_channel(PASSWORDS_WAITING_MAX);
    let receiver = Arc::new(Mutex::new(receiver));
    for _ in 0..threads() {
        let jobs = Arc::clone(&receiver);
        let thread = thread::Builder::new().name("passwords".to_owned());
        if let Err(error) = thread.spawn(move || work(&jobs, priority)) {
            tracing::error!(%error, "failed to start a thread for passwords");
        }
    }
    sender
}

fn work(jobs: &Mutex<Receiver<Job>>, priority: Priority) {
    if priority == Priority::Low
        && let Err(error) = rustix::process::nice(NICENESS)
    {
        tracing::debug!(%error, "failed to lower the priority of the thread for passwords");
    }
    loop {
        let job = jobs.lock().recv();
        match job {
            Ok(job) => job(),
            Err(_) => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Priority::{Low, Normal};
    use super::*;

    #[tokio::test]
    async fn only_low_priority_gives_way_to_other_threads() {
        let niceness = || rustix::process::getpriority_process(None).unwrap();
        let passwords = Passwords::new(4);
        let low = (rustix::process::nice(2).unwrap() + NICENESS).min(19);
        assert_eq!(passwords.run_at(Low, niceness).await, Ok(low));
        assert_eq!(passwords.run(niceness).await, Ok(niceness()));
    }

    #[tokio::test]
    async fn a_check_runs_on_the_threads_of_its_priority() {
        for (priority, started) in [(Normal, [true, false]), (Low, [false, true])] {
            let passwords = Passwords::new(4);
            passwords.check(b"", String::new(), priority).await.unwrap();
            assert_eq!(passwords.workers.map(|some| some.get().is_some()), started);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_password_is_checked_once_by_many() {
        let passwords = Arc::new(Passwords::new(4));
        let stored = passwords.hash("secret".to_owned()).await.unwrap();
        assert!(stored.starts_with("$2a$04$"), "{stored}");
        let stored = stored.into_bytes();
        assert_eq!(passwords.known(&stored, "secret"), None);
        let checks = (0..100).map(|n| {
            let (passwords, stored) = (Arc::clone(&passwords), stored.clone());
            let password = if n % 2 == 0 { "secret" } else { "wrong" };
            tokio::spawn(async move {
                (
                    n,
                    passwords.check(&stored, password.to_owned(), Normal).await,
                )
            })
        });
        for check in checks.collect::<Vec<_>>() {
            let (n, right) = check.await.unwrap();
            assert_eq!(right, Ok(n % 2 == 0), "{n}");
        }
        assert_eq!(passwords.checked.lock().len(), 2);
        assert_eq!(passwords.known(&stored, "secret"), Some(true));
        assert_eq!(passwords.known(&stored, "wrong"), Some(false));
        assert_eq!(passwords.known(b"another hash", "secret"), None);
    }

    #[tokio::test]
    async fn long_passwords_and_malformed_hashes() {
        let passwords = Passwords::new(4);
        let long = passwords.hash("x".repeat(73)).await;
        assert_eq!(long, Err(HashError::TooLong));
        let longest = "x".repeat(72);
        let stored = passwords.hash(longest.clone()).await.unwrap();
        assert_eq!(
            passwords.check(stored.as_bytes(), longest, Normal).await,
            Ok(true)
        );
        for stored in [&b""[..], b"plain", b"\xff"] {
            assert_eq!(
                passwords.check(stored, String::new(), Normal).await,
                Ok(false)
            );
        }
    }
}
