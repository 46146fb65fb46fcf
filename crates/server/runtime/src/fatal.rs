//! Logs a fatal error and exits the process.
//!
//! After a failed write or sync, or an entry that cannot be applied, a member that went on could
//! acknowledge writes that are not durable, or diverge from the others.

use std::process;

/// The exit code after a fatal error.
const EXIT_CODE: i32 = 1;

/// Logs `what` with its error at the level `fatal`, and exits.
pub(crate) fn exit(what: &str, error: &dyn std::fmt::Display) -> ! {
    tracing::error!(target: "tenet", level_name = "fatal", error = %error, "{what}");
    process::exit(EXIT_CODE)
}
