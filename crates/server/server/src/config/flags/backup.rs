//! The flags of the continuous backup and of a stand-by. None is a flag of etcd.

use tenet_cli::flag::{Flag, Kind};

/// Where the archive is.
pub static URL: Flag = Flag::new(
    "backup-url",
    Kind::Text,
    "",
    "Ship every write to this archive: a directory, s3://bucket/prefix, gs://bucket/prefix or \
     az://container/prefix.",
)
.in_file()
.path();

/// The secrets of the archive.
pub static KEY_FILE: Flag = Flag::new(
    "backup-key-file",
    Kind::Text,
    "",
    "Encrypt and authenticate the archive with the secret on the first line of this file. Further lines \
     have earlier secrets.",
)
.in_file()
.path();

/// How far back the archive goes.
pub static RETENTION: Flag = Flag::new(
    "backup-retention",
    Kind::Text,
    "7d",
    "The period of which every second stays restorable, such as 36h or 30d.",
)
.in_file();

/// How often the archive is verified.
pub static VERIFY_INTERVAL: Flag = Flag::new(
    "backup-verify-interval",
    Kind::Text,
    "24h",
    "Time between two trial restores of the newest second; 0 turns them off.",
)
.in_file();

/// What to restore after the loss of all members.
pub static RESTORE: Flag = Flag::new(
    "backup-restore",
    Kind::Text,
    "",
    "If no member of --initial-cluster has data, start from --backup-url at this point: latest, a time or \
     a revision.",
)
.in_file();

/// The archive that a stand-by follows.
pub static STANDBY_URL: Flag = Flag::new(
    "standby-url",
    Kind::Text,
    "",
    "Be a stand-by that follows this archive of another cluster, and serves serializable reads and watches.",
)
.in_file()
.path();

pub(super) static FLAGS: &[&Flag] = &[
    &URL,
    &KEY_FILE,
    &RETENTION,
    &VERIFY_INTERVAL,
    &RESTORE,
    &STANDBY_URL,
];
