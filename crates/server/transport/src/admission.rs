//! Limits the connections of clients, so that they cannot take the file descriptors of the member.
//!
//! A member that cannot create a file of its log has to stop. So all listeners share one limit, and each
//! has only a few connections beyond it: probes and operators get through while another listener is
//! full. Further connections wait in the accept queue of the kernel.

use std::sync::Arc;
use std::time::{Duration, Instant};
use tenet_api::metrics::{Collectors, Page};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// File descriptors reserved for the member itself; the store and client connections share the rest.
const DESCRIPTORS_RESERVED: u64 = 150;
/// Bytes of the quota for which the store gets a descriptor: half a file, since old and new files are
/// open together while a snapshot is sent or received.
const DESCRIPTOR_QUOTA_BYTES: u64 = tenet_base::sizes::STORE_FLUSH_BYTES / 2;
/// At most one in so many descriptors is reserved for the store.
const DESCRIPTORS_STORE_SHARE: u64 = 4;
/// Connections of each listener beyond those that all share; part of `DESCRIPTORS_RESERVED`.
const LISTENER_OWN_CONNECTIONS: usize = 8;
/// Time after which a full listener is logged again.
const CONNECTIONS_LOG_AGAIN_SECONDS: u64 = 30;

/// The maximum number of client connections: the limit of file descriptors minus those reserved for
/// internal use.
///
/// # Errors
/// If the limit is not above the reserve. The text is etcd's.
pub fn connections_max() -> Result<usize, String> {
    let limit = tenet_process::descriptors_max();
    if limit <= DESCRIPTORS_RESERVED {
        return Err(format!(
            "file descriptor limit[{limit}] of etcd process is too low, and should be set higher \
             than {DESCRIPTORS_RESERVED} to ensure internal usage"
        ));
    }
    Ok(usize::try_from(limit - DESCRIPTORS_RESERVED).unwrap_or(usize::MAX))
}

/// What is left of [`connections_max`] beside a store with this quota, which keeps its files open. Logs a
/// warning if too few descriptors can be reserved for it.
#[must_use]
pub fn connections_beside_store(available: usize, quota_bytes: Option<u64>) -> usize {
    let most = available as u64 / DESCRIPTORS_STORE_SHARE;
    let wanted = quota_bytes.map_or(most, |bytes| bytes.div_ceil(DESCRIPTOR_QUOTA_BYTES));
    if wanted > most {
        tracing::warn!(
            "recommended-limit" = wanted * DESCRIPTORS_STORE_SHARE + DESCRIPTORS_RESERVED,
            "file descriptor limit is low for --quota-backend-bytes; the member stops if its files \
             find no descriptor. Raise the limit (LimitNOFILE= in systemd)"
        );
    }
    available - wanted.min(most) as usize
}

/// The connections that all listeners share. Adds their metrics to `collectors`.
pub(crate) fn shared_connections(limit: usize, collectors: &mut Collectors) -> Arc<Semaphore> {
    let limit = limit.min(Semaphore::MAX_PERMITS);
    let shared = Arc::new(Semaphore::new(limit));
    let counted = shared.clone();
    collectors.add(move |page: &mut Page| {
        page.gauge(
            "tenet_client_connections_used",
            "Client connections that count against the limit, and the next one of each listener.",
            (limit - counted.available_permits()) as f64,
        );
        page.gauge(
            "tenet_client_connections_limit",
            "Client connections that all listeners share.",
            limit as f64,
        );
    });
    shared
}

/// The connections that one listener may accept.
pub(crate) struct Admission {
    shared: Arc<Semaphore>,
    own: Arc<Semaphore>,
    logged: Option<Instant>,
}

impl Admission {
    pub(crate) fn new(shared: Arc<Semaphore>) -> Admission {
        Admission {
            shared,
            own: Arc::new(Semaphore::new(LISTENER_OWN_CONNECTIONS)),
            logged: None,
        }
    }

    /// Waits until the listener at `address` may accept a connection, which then keeps the permit.
    pub(crate) async fn permit(&mut self, address: &str) -> Option<OwnedSemaphorePermit> {
        let is_full = self.shared.available_permits() == 0 && self.own.available_permits() == 0;
        let again = Duration::from_secs(CONNECTIONS_LOG_AGAIN_SECONDS);
        if is_full && self.logged.is_none_or(|logged| logged.elapsed() >= again) {
            self.logged = Some(Instant::now());
            tracing::warn!(
                address,
                "too many client connections; new ones wait. Look for a client that leaks them, or \
                 raise the file descriptor limit (LimitNOFILE= in systemd)"
            );
        }
        tokio::select! {
            // Its own come last, so that they are still free when another listener has taken the rest.
            biased;
            permit = self.shared.clone().acquire_owned() => permit.ok(),
            permit = self.own.clone().acquire_owned() => permit.ok(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    #[test]
    fn the_store_gets_descriptors_for_its_quota_and_clients_keep_most() {
        let reserved = |available, quota_gib: Option<u64>| {
            available - connections_beside_store(available, quota_gib.map(|gib| gib << 30))
        };
        assert_eq!(reserved(65_000, Some(2)), 512);
        assert_eq!(reserved(65_000, Some(8)), 2_048);
        assert_eq!(reserved(65_000, None), 16_250);
        assert_eq!(reserved(800, Some(2)), 200);
        assert_eq!(reserved(1, Some(u64::MAX)), 0);
    }

    #[test]
    fn a_full_listener_leaves_another_its_own_connections() {
        let shared = Arc::new(Semaphore::new(5));
        let [mut busy, mut other] = [shared.clone(), shared].map(Admission::new);
        let admit = |listener: &mut Admission, most| {
            let permits = std::iter::from_fn(|| listener.permit("").now_or_never()?);
            Vec::from_iter(permits.take(most))
        };
        let earlier = admit(&mut other, 2);
        let taken = [&mut busy, &mut other].map(|listener| admit(listener, 100));
        assert_eq!(taken[0].len(), 3 + LISTENER_OWN_CONNECTIONS);
        assert_eq!(taken[1].len(), LISTENER_OWN_CONNECTIONS);
        drop(earlier);
        assert_eq!(admit(&mut busy, 100).len(), 2);
    }
}
