//! Flags for logs and metrics.

use tenet_cli::flag::{Flag, Kind};

/// Profiles of the process.
pub static ENABLE_PPROF: Flag = Flag::new(
    "enable-pprof",
    Kind::Bool,
    "false",
    "Serve profiles of CPU and memory in pprof's format, below /debug/pprof/ of client URLs.",
)
.in_file();

/// Detail of the metrics.
pub static METRICS: Flag = Flag::new(
    "metrics",
    Kind::Text,
    "basic",
    "Detail of the metrics: `extensive` adds the histogram of gRPC handling times.",
)
.in_file();

/// The flags of the group for metrics and profiles.
pub static MONITORING: &[&Flag] = &[&ENABLE_PPROF, &METRICS];

/// The logging library.
pub static LOGGER: Flag = Flag::new(
    "logger",
    Kind::Text,
    "zap",
    "Logging library of etcd. `zap` is the only valid value.",
)
.in_file();

/// Outputs of the log.
pub static LOG_OUTPUTS: Flag = Flag::new(
    "log-outputs",
    Kind::Set,
    "default",
    "Outputs of the log: `default` or `stderr`, `stdout`, `systemd/journal`, or paths of files.",
)
.file_list("log-outputs");

/// Minimum level of log entries.
pub static LOG_LEVEL: Flag = Flag::new(
    "log-level",
    Kind::Text,
    "info",
    "Minimum level of log entries: debug, info, warn, error, panic or fatal.",
)
.in_file();

/// Format of log lines.
pub static LOG_FORMAT: Flag = Flag::new(
    "log-format",
    Kind::Text,
    "json",
    "Format of log lines: json or console.",
)
.in_file();

/// Rotate log files.
pub static ENABLE_LOG_ROTATION: Flag = Flag::new(
    "enable-log-rotation",
    Kind::Bool,
    "false",
    "Rotate the log file when it is full.",
)
.in_file();

/// When the log file is rotated, and which old files are kept.
pub static LOG_ROTATION_CONFIG_JSON: Flag = Flag::new(
    "log-rotation-config-json",
    Kind::Text,
    r#"{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}"#,
    "Size in MB at which the log file is rotated, days and number of the old files that are kept, \
     whether their names have the local time, and whether they are compressed, as JSON.",
)
.in_file();

/// Where the audit log goes.
pub static AUDIT_LOG: Flag = Flag::new(
    "audit-log",
    Kind::Text,
    "",
    "Record who did what in this file, or on `stderr`, `stdout` or `systemd/journal`. A file is \
     rotated as --log-rotation-config-json says.",
)
.in_file();

/// What the audit log has.
pub static AUDIT_LOG_EVENTS: Flag = Flag::new(
    "audit-log-events",
    Kind::Text,
    "write,admin,denied",
    "Kinds of calls in the audit log: `read`, `write`, `admin` (log-ins, users, members, alarms, \
     compactions, snapshots), and `denied` for what a user had no right to.",
)
.in_file();

/// Threshold for logging a slow unary request.
pub static WARNING_UNARY_REQUEST_DURATION: Flag = Flag::new(
    "warning-unary-request-duration",
    Kind::Duration,
    "300ms",
    "Log unary requests that take longer than this. 0 means the default.",
)
.in_file();

/// The flags of this group.
pub static FLAGS: &[&Flag] = &[
    &LOGGER,
    &LOG_OUTPUTS,
    &LOG_LEVEL,
    &LOG_FORMAT,
    &ENABLE_LOG_ROTATION,
    &LOG_ROTATION_CONFIG_JSON,
    &AUDIT_LOG,
    &AUDIT_LOG_EVENTS,
    &WARNING_UNARY_REQUEST_DURATION,
];
