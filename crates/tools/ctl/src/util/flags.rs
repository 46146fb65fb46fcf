//! The flags of etcdutl.

use tenet_cli::flag;
use tenet_cli::flag::{Flag, Kind};

flag!(
    TIMEOUT,
    "timeout",
    Duration,
    "10s",
    "Timeout for the lock of a database; 0 means no timeout."
);
pub(super) static WRITE_OUT: Flag = Flag::new(
    "write-out",
    Kind::Text,
    "simple",
    "Output format: fields, json, protobuf, simple or table; yaml where a command says so.",
)
.short('w');

/// The global flags.
pub(super) static GLOBAL: &[&Flag] = &[&TIMEOUT, &WRITE_OUT];

flag!(
    DATA_DIR,
    "data-dir",
    Text,
    "",
    "New data directory; empty means <name>.etcd."
);
flag!(
    WAL_DIR,
    "wal-dir",
    Text,
    "",
    "Directory of the WAL; empty means inside the data directory."
);
flag!(
    INITIAL_CLUSTER,
    "initial-cluster",
    Text,
    "default=http://localhost:2380",
    "Members of the new cluster, as name=URL, separated by commas."
);
flag!(
    INITIAL_CLUSTER_TOKEN,
    "initial-cluster-token",
    Text,
    "etcd-cluster",
    "Token that the ids of the new cluster are derived from."
);
flag!(
    INITIAL_ADVERTISE_PEER_URLS,
    "initial-advertise-peer-urls",
    Text,
    "http://localhost:2380",
    "Peer URLs of this member, separated by commas."
);
flag!(NAME, "name", Text, "default", "Name of this member.");
flag!(
    SKIP_HASH_CHECK,
    "skip-hash-check",
    Bool,
    "false",
    "Accept a file without a checksum, such as a copy of etcd's member/snap/db."
);
flag!(
    INITIAL_MEMORY_MAP_SIZE,
    "initial-memory-map-size",
    Uint64,
    "10737418240",
    "No effect; only etcd's database uses it."
);
flag!(
    BUMP_REVISION,
    "bump-revision",
    Uint64,
    "100000000000",
    "Increase the newest revision by this much, so that clients never see it decrease. \
     The same for all members; 0 makes an exact copy."
);
flag!(
    MARK_COMPACTED,
    "mark-compacted",
    Bool,
    "true",
    "Compact at the new revision, so that watchers start again. Goes with --bump-revision above 0."
);

flag!(
    REV,
    "rev",
    Int,
    "0",
    "Hash the keys as of this revision; 0 means the latest."
);

/// The flags of `hashkv`.
pub(super) static HASHKV: &[&Flag] = &[&REV];

flag!(
    DEFRAG_DATA_DIR,
    "data-dir",
    Text,
    "",
    "Data directory of a stopped etcd. Required."
);

/// The flags of `defrag`.
pub(super) static DEFRAG: &[&Flag] = &[&DEFRAG_DATA_DIR];

flag!(
    MIGRATE_DATA_DIR,
    "data-dir",
    Text,
    "",
    "Data directory of a stopped server. Required."
);
flag!(
    MIGRATE_WAL_DIR,
    "wal-dir",
    Text,
    "",
    "With --to: directory of the WAL; empty means inside the data directory."
);
flag!(
    TO,
    "to",
    Text,
    "",
    "Turn a data directory of Tenet into one of etcd: etcd-3.7, etcd-3.6 or etcd-3.5."
);
flag!(
    TARGET_VERSION,
    "target-version",
    Text,
    "",
    "Version of etcd that is to start on a data directory of etcd, as X.Y; at least 3.5."
);
flag!(
    FORCE,
    "force",
    Bool,
    "false",
    "Set the version even if the migration fails."
);

/// The flags of `migrate`.
pub(super) static MIGRATE: &[&Flag] = &[
    &MIGRATE_DATA_DIR,
    &MIGRATE_WAL_DIR,
    &TO,
    &TARGET_VERSION,
    &FORCE,
];

flag!(
    QUICK,
    "quick",
    Bool,
    "false",
    "Read only what a start reads, instead of checking every byte."
);

/// The flags of `inspect`.
pub(super) static INSPECT: &[&Flag] = &[&WAL_DIR, &QUICK];

/// The flags of `snapshot restore`.
pub(super) static RESTORE: &[&Flag] = &[
    &DATA_DIR,
    &WAL_DIR,
    &INITIAL_CLUSTER,
    &INITIAL_CLUSTER_TOKEN,
    &INITIAL_ADVERTISE_PEER_URLS,
    &NAME,
    &SKIP_HASH_CHECK,
    &INITIAL_MEMORY_MAP_SIZE,
    &BUMP_REVISION,
    &MARK_COMPACTED,
];
