//! Flags for features that were experimental in etcd, and for unsafe ones.

use tenet_cli::flag::{Flag, Kind};

/// Interval of comparing the whole key space.
pub static CORRUPT_CHECK_TIME: Flag = Flag::new(
    "corrupt-check-time",
    Kind::Duration,
    "0s",
    "Interval at which the leader compares its key space with those of its peers. 0 disables it.",
)
.in_file();

/// Interval of comparing the hashes of compactions.
pub static COMPACT_HASH_CHECK_TIME: Flag = Flag::new(
    "compact-hash-check-time",
    Kind::Duration,
    "1m0s",
    "Interval at which the leader compares the hashes of compactions with its peers.",
)
.in_file();

pub(super) static COMPACTION_BATCH_LIMIT: Flag = Flag::new(
    "compaction-batch-limit",
    Kind::Int,
    "0",
    "Maximum number of revisions that a compaction deletes in one batch.",
)
.in_file()
.no_effect("compaction sets its own pace");
pub(super) static COMPACTION_SLEEP_INTERVAL: Flag = Flag::new(
    "compaction-sleep-interval",
    Kind::Duration,
    "0s",
    "Pause between two batches of a compaction.",
)
.in_file()
.no_effect("compaction sets its own pace");
/// Interval of progress notifications.
pub static WATCH_PROGRESS_NOTIFY_INTERVAL: Flag = Flag::new(
    "watch-progress-notify-interval",
    Kind::Duration,
    "0s",
    "Interval of progress notifications to a watcher without events. 0 means 10m.",
)
.in_file();

/// Threshold for logging a slow apply.
pub static WARNING_APPLY_DURATION: Flag = Flag::new(
    "warning-apply-duration",
    Kind::Duration,
    "100ms",
    "Log entries whose apply takes longer than this.",
)
.in_file();

/// Threshold for a defragmentation at the start.
pub static BOOTSTRAP_DEFRAG_THRESHOLD_MEGABYTES: Flag = Flag::new(
    "bootstrap-defrag-threshold-megabytes",
    Kind::Uint,
    "0",
    "Defragment at the start if this frees at least so many megabytes. 0 disables it.",
)
.in_file()
.no_effect("the store frees space automatically");
/// Maximum number of learners.
pub static MAX_LEARNERS: Flag = Flag::new(
    "max-learners",
    Kind::Int,
    "1",
    "Maximum number of learners in the cluster. Must be the same for all members.",
)
.in_file();
pub(super) static DOWNGRADE_CHECK_TIME: Flag = Flag::new(
    "downgrade-check-time",
    Kind::Duration,
    "5s",
    "Interval of checking whether a downgrade is complete. 0 disables it.",
)
.in_file()
.no_effect("a cluster with a member of this kind is never downgraded completely; end it by `downgrade cancel`");

/// The flags of this group.
pub static FLAGS: &[&Flag] = &[
    &CORRUPT_CHECK_TIME,
    &COMPACT_HASH_CHECK_TIME,
    &COMPACTION_BATCH_LIMIT,
    &COMPACTION_SLEEP_INTERVAL,
    &WATCH_PROGRESS_NOTIFY_INTERVAL,
    &WARNING_APPLY_DURATION,
    &BOOTSTRAP_DEFRAG_THRESHOLD_MEGABYTES,
    &MAX_LEARNERS,
    &DOWNGRADE_CHECK_TIME,
];

/// Start a new cluster with the existing data.
pub static FORCE_NEW_CLUSTER: Flag = Flag::new(
    "force-new-cluster",
    Kind::Bool,
    "false",
    "Start a new cluster with the existing data, and remove all other members. Use it only if they are \
     permanently lost.",
)
.in_file();

/// Acknowledge writes without a sync.
pub static UNSAFE_NO_FSYNC: Flag = Flag::new(
    "unsafe-no-fsync",
    Kind::Bool,
    "false",
    "Acknowledge writes without a sync to disk. A power failure can lose acknowledged writes.",
)
.in_file();

/// The flags of this group.
pub static UNSAFE: &[&Flag] = &[&FORCE_NEW_CLUSTER, &UNSAFE_NO_FSYNC];
