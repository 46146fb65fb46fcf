//! The metrics of each peer, with the names under which etcd serves them.
//!
//! Known members have their own metrics. Traffic that names any other sender is counted together,
//! so that invalid requests cannot create labels.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tenet_base::MemberId;
use tenet_base::counters::{Counter, Gauge, Histogram, doubling};

/// Bounds of round trips in seconds: 0.1 ms doubling to 3.2768 s, as in etcd.
static ROUND_TRIP_SECONDS: [f64; 16] = doubling(0.0001);

/// Bounds of the snapshot histograms in seconds: 0.1 s doubling to 51.2 s, as in etcd.
static SNAPSHOT_SECONDS: [f64; 10] = doubling(0.1);

/// A number of operations in flight.
#[derive(Debug, Default)]
pub struct InFlight(AtomicU64);

impl InFlight {
    /// The current number.
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Counts one operation in an [`InFlight`] until it is dropped.
#[derive(Debug)]
pub(crate) struct InFlightGuard<F: Fn(&PeerCounts) -> &InFlight>(Arc<PeerCounts>, F);

impl<F: Fn(&PeerCounts) -> &InFlight> InFlightGuard<F> {
    pub(crate) fn new(counts: Arc<PeerCounts>, which: F) -> Self {
        which(&counts).0.fetch_add(1, Ordering::Relaxed);
        InFlightGuard(counts, which)
    }
}

impl<F: Fn(&PeerCounts) -> &InFlight> Drop for InFlightGuard<F> {
    fn drop(&mut self) {
        (self.1)(&self.0).0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The metrics of one peer.
#[derive(Debug)]
pub struct PeerCounts {
    /// `etcd_network_active_peers`: 1 while the peer is active.
    pub active: Gauge,
    /// `etcd_network_disconnected_peers_total`.
    pub disconnected: Counter,
    /// `etcd_network_peer_sent_bytes_total`.
    pub sent_bytes: Counter,
    /// `etcd_network_peer_received_bytes_total`.
    pub received_bytes: Counter,
    /// `etcd_network_peer_sent_failures_total`.
    pub sent_failures: Counter,
    /// `etcd_network_peer_received_failures_total`.
    pub received_failures: Counter,
    /// `etcd_network_peer_round_trip_time_seconds`.
    pub round_trips: Histogram,
    /// `etcd_network_snapshot_send_success`.
    pub snapshots_sent: Counter,
    /// `etcd_network_snapshot_send_failures`.
    pub snapshot_send_failures: Counter,
    /// `etcd_network_snapshot_send_inflights_total`.
    pub snapshots_being_sent: InFlight,
    /// `etcd_network_snapshot_send_total_duration_seconds`.
    pub snapshot_send_seconds: Histogram,
    /// `etcd_network_snapshot_receive_success`.
    pub snapshots_received: Counter,
    /// `etcd_network_snapshot_receive_failures`.
    pub snapshot_receive_failures: Counter,
    /// `etcd_network_snapshot_receive_inflights_total`.
    pub snapshots_being_received: InFlight,
    /// `etcd_network_snapshot_receive_total_duration_seconds`.
    pub snapshot_receive_seconds: Histogram,
}

impl Default for PeerCounts {
    fn default() -> Self {
        PeerCounts {
            active: Gauge::new(),
            disconnected: Counter::new(),
            sent_bytes: Counter::new(),
            received_bytes: Counter::new(),
            sent_failures: Counter::new(),
            received_failures: Counter::new(),
            round_trips: Histogram::new(&ROUND_TRIP_SECONDS),
            snapshots_sent: Counter::new(),
            snapshot_send_failures: Counter::new(),
            snapshots_being_sent: InFlight::default(),
            snapshot_send_seconds: Histogram::new(&SNAPSHOT_SECONDS),
            snapshots_received: Counter::new(),
            snapshot_receive_failures: Counter::new(),
            snapshots_being_received: InFlight::default(),
            snapshot_receive_seconds: Histogram::new(&SNAPSHOT_SECONDS),
        }
    }
}

/// The metrics of all peers.
#[derive(Debug, Default)]
pub struct Metrics {
    members: Mutex<BTreeMap<MemberId, Arc<PeerCounts>>>,
    others: Arc<PeerCounts>,
}

impl Metrics {
    /// Creates the metrics of a member. One that was removed and is added again keeps its counts.
    pub fn add(&self, id: MemberId) -> Arc<PeerCounts> {
        self.members.lock().entry(id).or_default().clone()
    }

    /// The metrics of a member, or those of unknown senders.
    pub(crate) fn of(&self, id: MemberId) -> Arc<PeerCounts> {
        self.members.lock().get(&id).unwrap_or(&self.others).clone()
    }

    /// The metrics of all known members, by id.
    pub fn members(&self) -> Vec<(MemberId, Arc<PeerCounts>)> {
        let members = self.members.lock();
        members
            .iter()
            .map(|(id, counts)| (*id, counts.clone()))
            .collect()
    }

    /// The metrics of unknown senders.
    pub fn others(&self) -> &PeerCounts {
        &self.others
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_senders_are_counted_together() {
        let metrics = Metrics::default();
        metrics.add(MemberId(1)).received_bytes.add(5);
        for id in 2..1_000 {
            metrics.of(MemberId(id)).received_bytes.add(1);
        }
        assert_eq!(metrics.members().len(), 1);
        assert_eq!(metrics.others().received_bytes.get(), 998);
        assert_eq!(metrics.add(MemberId(1)).received_bytes.get(), 5);
    }

    #[test]
    fn operations_in_flight_are_counted_until_they_are_dropped() {
        let counts = Arc::new(PeerCounts::default());
        let one = InFlightGuard::new(counts.clone(), |counts| &counts.snapshots_being_sent);
        assert_eq!(counts.snapshots_being_sent.get(), 1);
        drop(one);
        assert_eq!(counts.snapshots_being_sent.get(), 0);
    }
}
