//! Flags of etcd 3.5 and 3.6 that 3.7 has removed, and that manifests and units still have.

use super::{features, logging, member, security, tracing};
use tenet_cli::flag::{Flag, Kind};

/// The prefix that the renamed flags have lost.
pub(crate) const PREFIX: &str = "experimental-";

/// The switches that have become feature gates, with their gates.
pub(crate) static GATES: [(&str, &str); 6] = [
    ("compact-hash-check-enabled", "CompactHashCheck"),
    ("enable-lease-checkpoint", "LeaseCheckpoint"),
    ("enable-lease-checkpoint-persist", "LeaseCheckpointPersist"),
    ("initial-corrupt-check", "InitialCorruptCheck"),
    ("stop-grpc-service-on-defrag", "StopGRPCServiceOnDefrag"),
    (
        "txn-mode-write-with-shared-buffer",
        "TxnModeWriteWithSharedBuffer",
    ),
];

const fn renamed(name: &'static str, successor: &Flag) -> Flag {
    let help = "The former name of a flag.";
    Flag::new(name, successor.kind, successor.default, help)
        .in_file()
        .except("sets the flag without the prefix")
        .hidden()
}

const fn gated(name: &'static str) -> Flag {
    Flag::new(name, Kind::Bool, "", "The former form of a feature gate.")
        .in_file()
        .except("sets its feature gate")
        .hidden()
}

static ENABLE_V2: Flag = Flag::new("enable-v2", Kind::Bool, "false", "Serve the API v2.")
    .no_effect("the API v2 is never served, as in etcd 3.6 and later")
    .hidden();

static PROXY: Flag = Flag::new("proxy", Kind::Text, "off", "Run as a proxy for the API v2.")
    .refused("the proxy for the API v2 is gone; use `tenet grpc-proxy` or `tenet gateway`")
    .hidden();

/// The flags of this group.
pub static FLAGS: &[&Flag] = &[
    &const {
        renamed(
            "experimental-bootstrap-defrag-threshold-megabytes",
            &features::BOOTSTRAP_DEFRAG_THRESHOLD_MEGABYTES,
        )
    },
    &const {
        renamed(
            "experimental-compact-hash-check-time",
            &features::COMPACT_HASH_CHECK_TIME,
        )
    },
    &const {
        renamed(
            "experimental-compaction-batch-limit",
            &features::COMPACTION_BATCH_LIMIT,
        )
    },
    &const {
        renamed(
            "experimental-compaction-sleep-interval",
            &features::COMPACTION_SLEEP_INTERVAL,
        )
    },
    &const {
        renamed(
            "experimental-corrupt-check-time",
            &features::CORRUPT_CHECK_TIME,
        )
    },
    &const {
        renamed(
            "experimental-distributed-tracing-address",
            &tracing::ADDRESS,
        )
    },
    &const {
        renamed(
            "experimental-distributed-tracing-instance-id",
            &tracing::INSTANCE_ID,
        )
    },
    &const {
        renamed(
            "experimental-distributed-tracing-sampling-rate",
            &tracing::SAMPLING_RATE,
        )
    },
    &const {
        renamed(
            "experimental-distributed-tracing-service-name",
            &tracing::SERVICE_NAME,
        )
    },
    &const {
        renamed(
            "experimental-downgrade-check-time",
            &features::DOWNGRADE_CHECK_TIME,
        )
    },
    &const {
        renamed(
            "experimental-enable-distributed-tracing",
            &tracing::ENABLE_DISTRIBUTED_TRACING,
        )
    },
    &const { renamed("experimental-max-learners", &features::MAX_LEARNERS) },
    &const { renamed("experimental-memory-mlock", &member::MEMORY_MLOCK) },
    &const {
        renamed(
            "experimental-peer-skip-client-san-verification",
            &security::PEER_SKIP_CLIENT_SAN_VERIFICATION,
        )
    },
    &const {
        renamed(
            "experimental-warning-apply-duration",
            &features::WARNING_APPLY_DURATION,
        )
    },
    &const {
        renamed(
            "experimental-warning-unary-request-duration",
            &logging::WARNING_UNARY_REQUEST_DURATION,
        )
    },
    &const {
        renamed(
            "experimental-watch-progress-notify-interval",
            &features::WATCH_PROGRESS_NOTIFY_INTERVAL,
        )
    },
    &const {
        renamed(
            "experimental-snapshot-catchup-entries",
            &member::SNAPSHOT_CATCHUP_ENTRIES,
        )
        .file_key("experimental-snapshot-catch-up-entries")
    },
    &const { gated("experimental-compact-hash-check-enabled") },
    &const { gated("experimental-enable-lease-checkpoint") },
    &const { gated("experimental-enable-lease-checkpoint-persist") },
    &const { gated("experimental-initial-corrupt-check") },
    &const { gated("experimental-stop-grpc-service-on-defrag") },
    &const { gated("experimental-txn-mode-write-with-shared-buffer") },
    &ENABLE_V2,
    &PROXY,
];
