//! Declares the flags of the server: those of etcd, obsolete ones that it still accepts, and those
//! of its earlier versions.
//!
//! Each flag is in one of three classes:
//! - effective, if Tenet has the feature;
//! - accepted without effect, if it is meaningless in Tenet, or only meaningful with a refused
//!   flag;
//! - refused, unless it has its default value, if Tenet does not have the feature yet.

use tenet_cli::flag::{Flag, Group, Kind};

pub mod auth;
pub mod backup;
pub mod clustering;
pub mod features;
pub mod former;
pub mod logging;
pub mod member;
pub mod security;
pub mod tracing;

/// The path of the configuration file.
pub static CONFIG_FILE: Flag = Flag::new(
    "config-file",
    Kind::Text,
    "",
    "Read the configuration from this YAML or JSON file. All other flags and environment variables \
     are then ignored. In the file, durations are integers in nanoseconds.",
)
.path();

/// Print the version and exit.
pub static VERSION: Flag = Flag::new(
    "version",
    Kind::Bool,
    "false",
    "Print the version and exit.",
);

/// All flags, in the order of the help text.
pub static GROUPS: &[Group] = &[
    Group {
        title: "Member",
        flags: member::FLAGS,
    },
    Group {
        title: "Clustering",
        flags: clustering::FLAGS,
    },
    Group {
        title: "Backup",
        flags: backup::FLAGS,
    },
    Group {
        title: "Security",
        flags: security::FLAGS,
    },
    Group {
        title: "Auth",
        flags: auth::FLAGS,
    },
    Group {
        title: "Profiling and monitoring",
        flags: logging::MONITORING,
    },
    Group {
        title: "Logging",
        flags: logging::FLAGS,
    },
    Group {
        title: "Distributed tracing",
        flags: tracing::FLAGS,
    },
    Group {
        title: "Features",
        flags: features::FLAGS,
    },
    Group {
        title: "Unsafe",
        flags: features::UNSAFE,
    },
    Group {
        title: "Other",
        flags: &[&CONFIG_FILE, &VERSION],
    },
    Group {
        title: "Former",
        flags: former::FLAGS,
    },
    Group {
        title: "Obsolete",
        flags: PAST,
    },
];

/// An obsolete flag of etcd, which accepts any value.
const fn past(name: &'static str) -> Flag {
    Flag::new(name, Kind::Ignored, "", "Accepted and ignored, as in etcd.")
        .no_effect("etcd ignores it too")
        .hidden()
}

static PAST: &[&Flag] = &[
    &const { past("cluster-active-size") },
    &const { past("cluster-remove-delay") },
    &const { past("cluster-sync-interval") },
    &const { past("config") },
    &const { past("force") },
    &const { past("max-result-buffer") },
    &const { past("max-retry-attempts") },
    &const { past("peer-heartbeat-interval") },
    &const { past("peer-election-timeout") },
    &const { past("retry-interval") },
    &const { past("snapshot") },
    &const { past("v") },
    &const { past("vv") },
    &const { past("test.coverprofile") },
    &const { past("test.outputdir") },
];

/// The start of the names of environment variables.
pub(super) const PREFIX: &str = "ETCD";
