//! A connection per endpoint, each kept open by its own task. Calls rotate over those that are up.
//!
//! Invariant: a task connects again whenever its connection ends, with growing pauses while that
//! fails. It ends with the pool, or when its endpoint is replaced.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tenet_tls::ClientTls;
use tokio::sync::Notify;
use tokio::task::AbortHandle;

use super::connection::Connection;
use super::endpoint::Endpoint;
use super::page;
use crate::KeepAlive;

/// Longest wait of the client between two attempts to connect to one endpoint.
const CLIENT_CONNECT_WAIT_MS_MAX: u64 = 5_000;

pub(crate) struct Pool {
    /// The first endpoint of the settings. It names the cluster in logs and headers.
    first: Endpoint,
    tls: Option<ClientTls>,
    keep_alive: Option<KeepAlive>,
    slots: Mutex<Slots>,
    next: AtomicUsize,
    /// Notified of every change of a slot.
    changed: Notify,
    /// The last failure to connect.
    failure: Mutex<Option<String>>,
}

struct Slots {
    all: Vec<Arc<Slot>>,
    /// Whether the slots have tasks.
    started: bool,
}

struct Slot {
    endpoint: Endpoint,
    tls: Option<ClientTls>,
    connection: Mutex<Option<Connection>>,
    task: OnceLock<AbortHandle>,
}

/// Ignores poisoning: these plain values cannot be half-written by a thread that panicked.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Slot {
    fn new(endpoint: Endpoint, tls: Option<&ClientTls>) -> Arc<Slot> {
        Arc::new(Slot {
            tls: tls.filter(|_| endpoint.tls != Some(false)).cloned(),
            endpoint,
            connection: Mutex::new(None),
            task: OnceLock::new(),
        })
    }

    fn start(self: &Arc<Self>, pool: &Arc<Pool>) {
        let task = tokio::spawn(keep_connected(Arc::downgrade(pool), self.clone()));
        let _ = self.task.set(task.abort_handle());
    }
}

impl Pool {
    /// A pool that connects when the first connection is requested. `endpoints` must not be empty.
    pub(crate) fn new(
        endpoints: Vec<Endpoint>,
        tls: Option<ClientTls>,
        keep_alive: Option<KeepAlive>,
    ) -> Arc<Pool> {
        let first = endpoints[0].clone();
        let slots = endpoints.into_iter();
        let all = slots.map(|endpoint| Slot::new(endpoint, tls.as_ref()));
        Arc::new(Pool {
            first,
            keep_alive,
            slots: Mutex::new(Slots {
                all: all.collect(),
                started: false,
            }),
            tls,
            next: AtomicUsize::new(0),
            changed: Notify::new(),
            failure: Mutex::default(),
        })
    }

    /// Uses other endpoints from now on. A connection to one that is not among them is closed once
    /// its calls have ended.
    pub(crate) fn replace(self: &Arc<Self>, endpoints: Vec<Endpoint>, tls: Option<&ClientTls>) {
        let mut slots = lock(&self.slots);
        let old = std::mem::take(&mut slots.all);
        for endpoint in endpoints {
            let kept = old.iter().find(|slot| slot.endpoint == endpoint);
            let slot = kept.cloned().unwrap_or_else(|| Slot::new(endpoint, tls));
            if kept.is_none() && slots.started {
                slot.start(self);
            }
            slots.all.push(slot);
        }
        for slot in old {
            if !slots.has(&slot) {
                *lock(&slot.connection) = None;
            }
        }
    }

    pub(crate) fn len(&self) -> usize {
        lock(&self.slots).all.len()
    }

    /// The first endpoint of the settings, without its scheme.
    pub(crate) fn target(&self) -> &str {
        &self.first.target
    }

    /// Gets a page from the first endpoint of the settings; see [`page::get`].
    pub(crate) async fn page(&self, path: &str) -> Result<Bytes, String> {
        page::get(&self.first, self.tls.clone(), path).await
    }

    /// The last failure to connect, if there was one.
    pub(crate) fn failure(&self) -> Option<String> {
        lock(&self.failure).clone()
    }

    /// The next connection that is up. Waits until there is one.
    pub(crate) async fn connection(self: &Arc<Self>) -> Connection {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            // Registered before the check, so that no change is missed.
            changed.as_mut().enable();
            if let Some(connection) = self.ready() {
                return connection;
            }
            changed.await;
        }
    }

    fn ready(self: &Arc<Self>) -> Option<Connection> {
        let mut slots = lock(&self.slots);
        if !std::mem::replace(&mut slots.started, true) {
            slots.all.iter().for_each(|slot| slot.start(self));
        }
        let start = self.next.fetch_add(1, Ordering::Relaxed);
        let count = slots.all.len();
        (0..count).find_map(|offset| {
            let slot = &slots.all[start.wrapping_add(offset) % count];
            let connection = lock(&slot.connection);
            connection
                .as_ref()
                .filter(|connection| connection.is_open())
                .cloned()
        })
    }

    /// Changes the connection of a slot, unless its endpoint was replaced. Then it returns false.
    fn set(&self, slot: &Arc<Slot>, connection: Option<Connection>) -> bool {
        let slots = lock(&self.slots);
        let is_used = slots.has(slot);
        if is_used {
            *lock(&slot.connection) = connection;
            self.changed.notify_waiters();
        }
        is_used
    }
}

impl Slots {
    fn has(&self, slot: &Arc<Slot>) -> bool {
        self.all.iter().any(|other| Arc::ptr_eq(other, slot))
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        for slot in &lock(&self.slots).all {
            if let Some(task) = slot.task.get() {
                task.abort();
            }
        }
    }
}

async fn keep_connected(pool: Weak<Pool>, slot: Arc<Slot>) {
    let mut wait = ConnectWait::default();
    loop {
        let settings = pool.upgrade();
        let settings = settings.map(|pool| (pool.first.authority.clone(), pool.keep_alive));
        let Some((authority, keep_alive)) = settings else {
            return;
        };
        let began = Instant::now();
        let tls = slot.tls.clone();
        let result = Connection::open(&slot.endpoint, &authority, tls, keep_alive).await;
        let Some(live) = pool.upgrade() else { return };
        match result {
            Ok((connection, driver)) => {
                if !live.set(&slot, Some(connection)) {
                    return;
                }
                drop(live);
                // The calls on the connection report why it ended.
                let _ = driver.await;
                let Some(live) = pool.upgrade() else { return };
                if !live.set(&slot, None) {
                    return;
                }
                // A server that closes every connection at once must not cause a tight loop.
                if began.elapsed() >= wait.first() {
                    wait = ConnectWait::default();
                    continue;
                }
            }
            Err(failure) => {
                *lock(&live.failure) = Some(failure);
                if !live.set(&slot, None) {
                    return;
                }
                // A pool that waits to connect must be able to end.
                drop(live);
            }
        }
        tokio::time::sleep(wait.next()).await;
    }
}

/// Pauses between attempts to connect. They double up to a limit, and vary by a fifth so that many
/// clients do not connect at once.
#[derive(Default)]
struct ConnectWait {
    failures: u32,
}

impl ConnectWait {
    const FIRST: Duration = Duration::from_millis(100);

    fn first(&self) -> Duration {
        Self::FIRST
    }

    fn next(&mut self) -> Duration {
        let limit = Duration::from_millis(CLIENT_CONNECT_WAIT_MS_MAX);
        let base = Self::FIRST
            .saturating_mul(1 << self.failures.min(16))
            .min(limit);
        self.failures += 1;
        jitter(base, 0.2)
    }
}

/// A duration that differs from `base` by at most `part`, at random.
pub(crate) fn jitter(base: Duration, part: f64) -> Duration {
    // Every RandomState has its own keys, which is random enough for this.
    let chance = f64::from((RandomState::new().hash_one(0) >> 32) as u32) / f64::from(u32::MAX);
    base.mul_f64(1.0 + part * (2.0 * chance - 1.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_grow_to_a_limit() {
        let mut wait = ConnectWait::default();
        let waits: Vec<Duration> = (0..20).map(|_| wait.next()).collect();
        let limit = Duration::from_millis(CLIENT_CONNECT_WAIT_MS_MAX);
        assert!(waits[0] < waits[2] && waits[2] < waits[19], "{waits:?}");
        assert!((limit / 2..limit * 2).contains(&waits[19]), "{waits:?}");
    }
}
