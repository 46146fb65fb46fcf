//! Writes the metrics of the member, with the names of etcd.

use super::durations;
use crate::Node;
use bytes::Bytes;
use std::sync::atomic::Ordering;
use tenet_api::Backend as _;
use tenet_api::metrics::Page;
use tenet_base::ids::{MemberId, Revision};
use tenet_base::limits::SNAPSHOTS_MAX;
use tenet_proto::etcdserverpb as pb;

/// Writes the metrics of the member.
pub(crate) fn collect(node: &Node, page: &mut Page) {
    let progress = node.progress();
    let status = node.own_status();
    let header = node.header();
    let is_leader = status.leader == header.member_id;
    let flag = |flag: bool| f64::from(u8::from(flag));
    if let Some(peers) = node.peers.get() {
        peers.collect_repairs(page);
    }
    crate::backup::collect(node, page);
    page.gauge(
        "etcd_server_has_leader",
        "Whether a leader is known.",
        flag(status.leader != 0),
    );
    page.gauge(
        "etcd_server_is_leader",
        "Whether this member is the leader.",
        flag(is_leader),
    );
    page.gauge(
        "etcd_server_is_learner",
        "Whether this member is a learner.",
        flag(status.is_learner),
    );
    page.counter(
        "etcd_server_leader_changes_seen_total",
        "Changes of the known leader.",
        progress.leader_changes(),
    );
    for (name, help, value) in [
        (
            "etcd_server_proposals_committed_total",
            "The index up to which entries are committed.",
            status.raft_index as f64,
        ),
        (
            "etcd_server_proposals_applied_total",
            "The index up to which entries are applied.",
            status.raft_applied_index as f64,
        ),
        (
            "etcd_server_proposals_pending",
            "Proposals that wait to be applied.",
            progress.proposals_in_flight() as f64,
        ),
        (
            "etcd_server_quota_backend_bytes",
            "The storage quota in bytes, above which writes are rejected.",
            status.db_size_quota as f64,
        ),
        (
            "etcd_mvcc_db_total_size_in_bytes",
            "The size of the store in bytes.",
            status.db_size as f64,
        ),
        (
            "etcd_mvcc_db_total_size_in_use_in_bytes",
            "The size of the live data in the store, in bytes.",
            status.db_size_in_use as f64,
        ),
        (
            "etcd_debugging_mvcc_current_revision",
            "The newest revision.",
            header.revision as f64,
        ),
    ] {
        page.gauge(name, help, value);
    }
    collect_state(node, page, MemberId(header.member_id));
    collect_counts(node, page);
    collect_watches(node, page);
    collect_leases(node, page);
    collect_names(node, page, header.member_id);
}

fn collect_leases(node: &Node, page: &mut Page) {
    let counts = node.lessor.counts();
    for (name, help, counter) in [
        (
            "etcd_debugging_lease_granted_total",
            "Leases granted.",
            &counts.granted,
        ),
        (
            "etcd_debugging_lease_revoked_total",
            "Leases revoked.",
            &counts.revoked,
        ),
        (
            "etcd_debugging_lease_renewed_total",
            "Leases renewed by this member as the leader.",
            &counts.renewed,
        ),
        (
            "etcd_debugging_server_lease_expired_total",
            "Leases expired.",
            &counts.expired,
        ),
    ] {
        page.counter(name, help, counter.get());
    }
    let name = "etcd_debugging_lease_ttl_total";
    page.histogram(
        name,
        "TTLs of granted leases, in seconds.",
        &[],
        &counts.ttl_s,
    );
}

/// Writes metrics of the applied state.
fn collect_state(node: &Node, page: &mut Page, local: MemberId) {
    let state = node.views().load();
    // The index stores counts, so counting all keys costs no more than finding one.
    let everything = pb::RangeRequest {
        key: Bytes::from_static(b"\0"),
        range_end: Bytes::from_static(b"\0"),
        count_only: true,
        ..pb::RangeRequest::default()
    };
    if let Ok(counted) = state
        .keys(tenet_state::Authorized::internal())
        .range(&everything)
    {
        let name = "etcd_debugging_mvcc_keys_total";
        page.gauge(name, "The number of keys.", counted.count as f64);
    }
    let compacted = state.compact_revision().map_or(-1, Revision::get);
    let name = "etcd_debugging_mvcc_compact_revision";
    page.gauge(
        name,
        "The compact revision, or -1 before the first compaction.",
        compacted as f64,
    );
    let auth = state.cluster.auth.revision();
    page.gauge(
        "etcd_debugging_auth_revision",
        "The revision of users and roles.",
        auth as f64,
    );
    page.counter(
        "tenet_auth_denied_total",
        "Requests for which the user had no right.",
        node.denials.load(Ordering::Relaxed),
    );
    for alarm in &state.cluster.alarms {
        let id = MemberId(alarm.member_id).to_string();
        let kind = alarm.alarm().as_str_name();
        page.gauges("etcd_debugging_server_alarms", "Active alarms, each 1.")
            .row(&[("alarm_type", kind), ("server_id", &id)], 1.0);
    }
    let local = local.to_string();
    let mut peers: Vec<_> = state
        .cluster
        .members
        .iter()
        .map(|m| m.id.to_string())
        .collect();
    peers.sort();
    let mut rows = page.gauges("etcd_network_known_peers", "Members of the cluster.");
    for peer in &peers {
        rows.row(&[("Local", &local), ("Remote", peer)], 1.0);
    }
}

fn collect_counts(node: &Node, page: &mut Page) {
    let metrics = &node.threads.metrics;
    let view = node.views().load();
    let (applied, reads) = (view.counts, metrics.reads());
    let dropped = view
        .keys(tenet_state::Authorized::internal())
        .dropped_revisions();
    for (name, help, count) in [
        (
            "etcd_mvcc_put_total",
            "Puts that this member has applied.",
            applied.puts,
        ),
        (
            "etcd_mvcc_delete_total",
            "Deletions of a key or range that this member has applied.",
            applied.deletes,
        ),
        (
            "etcd_mvcc_txn_total",
            "Transactions with several operations.",
            applied.txns + reads.txns.get(),
        ),
        (
            "etcd_mvcc_range_total",
            "Reads of a key or range.",
            applied.ranges + reads.ranges.get(),
        ),
        (
            "etcd_debugging_mvcc_db_compaction_keys_total",
            "Revisions that compactions have dropped.",
            dropped,
        ),
        (
            "etcd_server_proposals_failed_total",
            "Proposals that were rejected or timed out.",
            metrics.proposals_failed.get(),
        ),
        (
            "etcd_server_slow_apply_total",
            "Batches of entries whose apply was slow.",
            metrics.slow_applies.get(),
        ),
        (
            "etcd_server_read_indexes_failed_total",
            "Linearizable reads that failed.",
            metrics.read_indexes_failed.get(),
        ),
        (
            "etcd_server_slow_read_indexes_total",
            "Linearizable reads for which a leader was asked again.",
            metrics.slow_read_indexes.get(),
        ),
        (
            "etcd_server_heartbeat_send_failures_total",
            "Heartbeats that this member sent much too late as the leader.",
            metrics.late_heartbeats.get(),
        ),
        (
            "etcd_server_learner_promote_successes",
            "Learners promoted by this member as the leader.",
            metrics.promotions.get(),
        ),
        (
            "tenet_store_delayed_writes_total",
            "Requests and writes of the WAL that have waited because the store was far behind.",
            metrics.delayed_writes.get(),
        ),
        (
            "tenet_store_scrubbed_bytes_total",
            "Bytes of the store and the log that the scrub has read and checked.",
            metrics.scrubbed_bytes.get(),
        ),
        (
            "tenet_store_damages_found_total",
            "Damaged records that the scrub has found.",
            metrics.damages_found.get(),
        ),
    ] {
        page.counter(name, help, count);
    }
    for (reason, count) in &*metrics.failed_promotions.lock() {
        let name = "etcd_server_learner_promote_failures";
        page.counters(name, "Rejected promotions of learners, by the reason.")
            .row(&[("Reason", reason)], *count as f64);
    }
    for (name, help, value) in [
        (
            "etcd_disk_wal_write_bytes_total",
            "Bytes written to the WAL.",
            metrics.disk.wal_bytes.get(),
        ),
        (
            "etcd_disk_defrag_inflight",
            "Defragmentations that are running.",
            std::sync::Arc::strong_count(&metrics.defragmenting) as u64 - 1,
        ),
        (
            "etcd_debugging_mvcc_total_put_size_in_bytes",
            "Bytes of the keys and values of all applied puts.",
            applied.put_bytes,
        ),
        (
            "etcd_debugging_mvcc_db_compaction_last",
            "When the last compaction ended, in seconds since 1970.",
            metrics.compaction.last_unix_s.get(),
        ),
        (
            "etcd_mvcc_db_open_read_transactions",
            "Long reads and snapshots in progress.",
            (node.kept_views.count() + SNAPSHOTS_MAX - node.snapshots.available_permits()) as u64,
        ),
        (
            "etcd_server_snapshot_apply_in_progress_total",
            "Whether a snapshot of the leader is being applied.",
            node.progress().is_installing().into(),
        ),
    ] {
        page.gauge(name, help, value as f64);
    }
    durations::collect(metrics, page);
}

fn collect_watches(node: &Node, page: &mut Page) {
    let counts = node.watches.counts();
    page.counter(
        "etcd_debugging_mvcc_events_total",
        "Events sent to watchers.",
        counts.events,
    );
    for (name, help, count) in [
        (
            "etcd_debugging_mvcc_pending_events_total",
            "Events that wait to be sent to a watcher.",
            counts.waiting,
        ),
        (
            "etcd_debugging_mvcc_slow_watcher_total",
            "Watchers that read the history to catch up.",
            counts.lagging,
        ),
        (
            "etcd_debugging_mvcc_watch_stream_total",
            "Open watch streams.",
            counts.sessions,
        ),
        (
            "etcd_debugging_mvcc_watcher_total",
            "Open watchers.",
            counts.watches,
        ),
    ] {
        page.gauge(name, help, count as f64);
    }
}

fn collect_names(node: &Node, page: &mut Page, member: u64) {
    let versions = node.versions();
    page.gauges(
        "etcd_server_version",
        "The etcd version that is reported to clients, always 1.",
    )
    .row(&[("server_version", &versions.server)], 1.0);
    let id = MemberId(member).to_string();
    page.gauges("etcd_server_id", "The ID of this member, always 1.")
        .row(&[("server_id", &id)], 1.0);
    if let Some(cluster) = versions.cluster {
        // As in etcd, only the major and minor version.
        let short = cluster
            .rsplit_once('.')
            .map_or(&*cluster, |(short, _)| short);
        page.gauges(
            "etcd_cluster_version",
            "The version of the cluster, always 1.",
        )
        .row(&[("cluster_version", short)], 1.0);
    }
}
