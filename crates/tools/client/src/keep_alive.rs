//! Renews leases: one task and one stream for all leases of a client.
//!
//! A lease is renewed when a third of its time to live has passed since the last renewal was sent.
//! That ends when its [`LeaseKeepAlive`]s are dropped, when the server reports the lease as gone,
//! or when its time has passed without a response. The time to live counts from when a renewal was
//! sent. So a lease that is [alive](LeaseKeepAlive::is_alive) here has not expired on the server,
//! if both clocks run at the same speed and the server keeps its deadlines through changes of the
//! leader.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tenet_proto::etcdserverpb::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};
use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;

use crate::duplex::{Duplex, ReopenWait, is_transient};
use crate::schedule::RenewalSchedule;
use crate::services::lease_client::LeaseClient;
use crate::{Client, Error, Status};

/// Time that the client allows for the first renewal of a lease whose time to live it does not
/// know.
const CLIENT_KEEP_ALIVE_FIRST_MS: u64 = 5_000;
/// Responses of one lease's keep-alive that the client keeps for a caller that does not read. Later
/// ones are dropped; the lease is still renewed.
const CLIENT_KEEP_ALIVE_RESPONSES_MAX: usize = 16;

/// Keeps a lease alive as long as this value exists. Dropping it lets the lease expire.
///
/// ```no_run
/// # async fn example(client: tenet_client::Client) -> Result<(), Box<dyn std::error::Error>> {
/// use tenet_client::proto::{LeaseGrantRequest, PutRequest};
///
/// let lease = client.lease_grant(LeaseGrantRequest { ttl: 10, id: 0 }).await?.id;
/// let mut keep_alive = client.keep_alive(lease);
/// client.put(PutRequest { key: "here".into(), lease, ..Default::default() }).await?;
/// // … and much later:
/// let end = keep_alive.ended().await;
/// println!("the lease is lost: {end}");
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct LeaseKeepAlive {
    lease: i64,
    answers: mpsc::Receiver<LeaseKeepAliveResponse>,
    listener: Arc<Listener>,
    renewer: Arc<Renewer>,
}

/// Why a lease is no longer kept alive.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LeaseEnd {
    /// The server does not know the lease: it has expired or was revoked.
    #[error("the lease has run out or was revoked")]
    Gone,
    /// No renewal was answered in time, so the lease may have expired.
    #[error("no renewal of the lease was answered in time")]
    Late,
    /// Renewals fail permanently.
    #[error("{0}")]
    Failed(Error),
}

/// The task's end of a [`LeaseKeepAlive`].
#[derive(Debug)]
pub(crate) struct Listener {
    sender: mpsc::Sender<LeaseKeepAliveResponse>,
    end: Mutex<Option<LeaseEnd>>,
    alive: AtomicBool,
    ended: Notify,
}

impl Listener {
    #[cfg(test)]
    pub(crate) fn for_test() -> (Arc<Listener>, mpsc::Receiver<LeaseKeepAliveResponse>) {
        let (sender, answers) = mpsc::channel(1);
        let listener = Listener::new(sender);
        (Arc::new(listener), answers)
    }

    fn new(sender: mpsc::Sender<LeaseKeepAliveResponse>) -> Listener {
        Listener {
            sender,
            end: Mutex::default(),
            alive: AtomicBool::new(true),
            ended: Notify::new(),
        }
    }

    pub(crate) fn answer(&self, answer: LeaseKeepAliveResponse) {
        // Old responses are of no use, so one that does not fit is dropped.
        let _ = self.sender.try_send(answer);
    }

    pub(crate) fn end(&self, end: LeaseEnd) {
        self.end
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get_or_insert(end);
        self.alive.store(false, Ordering::Release);
        self.ended.notify_waiters();
    }

    pub(crate) fn ended_with(&self) -> Option<LeaseEnd> {
        self.end
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    async fn ended(&self) -> LeaseEnd {
        loop {
            let ended = self.ended.notified();
            tokio::pin!(ended);
            // Registered before the check, so that no end is missed.
            ended.as_mut().enable();
            if let Some(end) = self.ended_with() {
                return end;
            }
            ended.await;
        }
    }
}

impl Client {
    /// Keeps a lease alive in the background, starting now.
    #[must_use]
    pub fn keep_alive(&self, lease: i64) -> LeaseKeepAlive {
        let limit = Duration::from_millis(CLIENT_KEEP_ALIVE_FIRST_MS);
        self.keep_alive_until(lease, Instant::now() + limit)
    }

    /// Keeps a lease alive that is known not to expire before `deadline`.
    pub(crate) fn keep_alive_until(&self, lease: i64, deadline: Instant) -> LeaseKeepAlive {
        let (sender, answers) = mpsc::channel(CLIENT_KEEP_ALIVE_RESPONSES_MAX);
        let listener = Arc::new(Listener::new(sender));
        let renewer = self.shared.renewer.clone();
        renewer.add(self, lease, listener.clone(), deadline);
        LeaseKeepAlive {
            lease,
            answers,
            listener,
            renewer,
        }
    }
}

impl LeaseKeepAlive {
    /// The lease.
    #[must_use]
    pub fn lease(&self) -> i64 {
        self.lease
    }

    /// The next response to a renewal; `None` once the lease is lost. A few unread responses are
    /// kept, and later ones are dropped.
    pub async fn next(&mut self) -> Option<LeaseKeepAliveResponse> {
        if let Ok(answer) = self.answers.try_recv() {
            return Some(answer);
        }
        tokio::select! {
            biased;
            answer = self.answers.recv() => answer,
            _ = self.listener.ended() => self.answers.try_recv().ok(),
        }
    }

    /// Whether the lease is alive, as far as the client can tell.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        self.listener.alive.load(Ordering::Acquire)
    }

    /// Waits until the lease is lost, and returns why.
    pub async fn ended(&self) -> LeaseEnd {
        self.listener.ended().await
    }
}

impl Drop for LeaseKeepAlive {
    fn drop(&mut self) {
        self.renewer.remove(self.lease, &self.listener);
    }
}

/// The state that the task shares with the [`LeaseKeepAlive`]s.
#[derive(Default)]
pub(crate) struct Renewer {
    state: Mutex<State>,
    /// Each wakes one half of the task.
    deadlines_changed: Notify,
    renewals_changed: Notify,
}

impl std::fmt::Debug for Renewer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Renewer").finish_non_exhaustive()
    }
}

#[derive(Default)]
struct State {
    schedule: RenewalSchedule,
    running: bool,
}

type Stream = Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;

/// Opens a stream for renewals.
pub(crate) fn open(client: &Client, require_leader: bool) -> Stream {
    let method = "/etcdserverpb.Lease/LeaseKeepAlive";
    Duplex::open(
        client,
        method,
        require_leader,
        |channel, requests| async move { LeaseClient::new(channel).lease_keep_alive(requests).await },
    )
}

impl Renewer {
    pub(crate) fn new() -> Arc<Renewer> {
        Arc::new(Renewer::default())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(
        self: &Arc<Self>,
        client: &Client,
        lease: i64,
        listener: Arc<Listener>,
        deadline: Instant,
    ) {
        let mut state = self.state();
        state
            .schedule
            .add(lease, listener, Instant::now(), deadline);
        if !std::mem::replace(&mut state.running, true) {
            tokio::spawn(self.clone().run(client.without_deadline()));
        }
        drop(state);
        self.deadlines_changed.notify_one();
        self.renewals_changed.notify_one();
    }

    fn remove(&self, lease: i64, listener: &Arc<Listener>) {
        self.state().schedule.remove(lease, listener);
        self.deadlines_changed.notify_one();
    }

    async fn run(self: Arc<Self>, client: Client) {
        let mut wait = ReopenWait::default();
        loop {
            let failed = tokio::select! {
                // Runs beside the stream, since leases also expire while no server can be reached.
                () = self.until_empty() => None,
                status = self.stream(&client, &mut wait) => Some(status),
            };
            {
                let mut state = self.state();
                if let Some(status) = &failed
                    && !is_transient(status)
                    && !client.wants_new_token(status.api_error())
                {
                    let error = Error::from(status.clone());
                    state.schedule.end_all(&LeaseEnd::Failed(error));
                }
                state.schedule.disconnect(Instant::now());
                if state.schedule.is_empty() {
                    state.running = false;
                    return;
                }
            }
            let pause = wait.next();
            tokio::select! {
                () = self.until_empty() => {}
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    /// Ends the leases whose time has passed. Returns when none is left.
    async fn until_empty(&self) {
        loop {
            let next = {
                let mut state = self.state();
                state.schedule.end_late(Instant::now());
                if state.schedule.is_empty() {
                    return;
                }
                state.schedule.next_deadline()
            };
            // Responses only move deadlines later, so it is enough to wake at the earliest one.
            tokio::select! {
                () = sleep_until(next) => {}
                () = self.deadlines_changed.notified() => {}
            }
        }
    }

    /// Renews leases over one stream, and returns how the stream ended.
    async fn stream(&self, client: &Client, wait: &mut ReopenWait) -> Status {
        if let Err(error) = client.renew_token(None).await {
            return error.into_status();
        }
        let mut stream = open(client, true);
        loop {
            let now = Instant::now();
            let (due, next) = {
                let state = self.state();
                (state.schedule.is_due(now), state.schedule.next_renewal())
            };
            let permit = stream.reserve_if(due);
            tokio::select! {
                permit = permit => {
                    if let Some(id) = self.state().schedule.take_due(Instant::now()) {
                        permit.send(LeaseKeepAliveRequest { id });
                    }
                }
                answer = stream.answer() => match answer {
                    Ok(answer) => {
                        wait.reset();
                        let mut state = self.state();
                        state.schedule.receive(answer);
                        if state.schedule.is_empty() {
                            self.deadlines_changed.notify_one();
                        }
                    }
                    Err(status) => return status,
                },
                () = sleep_until(next), if !due => {}
                () = self.renewals_changed.notified() => {}
            }
        }
    }
}

async fn sleep_until(instant: Option<Instant>) {
    match instant {
        Some(instant) => tokio::time::sleep_until(instant).await,
        None => std::future::pending().await,
    }
}
