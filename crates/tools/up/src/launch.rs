//! Starts a member: this binary in a new process, as the server.
//!
//! The new process first asks the kernel to kill it when this one ends, and only then becomes the
//! server. So no member is left behind, even if this program is killed.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, ExitCode, Stdio};

use rustix::process::{Signal, getppid, set_parent_process_death_signal};
use serde_json::Value;

/// The argument that makes this program become a member.
pub(crate) const MEMBER: &str = "member";
/// How much of the end of a log is read, and how many lines are reported.
const TAIL_BYTES: u64 = 16 * 1024;
const TAIL_LINES: usize = 3;

/// Starts a member that ends with this process. Must be called on a thread that lives as long as
/// the process, because the kernel treats that thread as the parent.
pub(crate) fn start(args: &[String], log: &Path) -> io::Result<Child> {
    let mut options = File::options();
    let log = options.create(true).append(true).mode(0o600).open(log)?;
    let mut command = Command::new(std::env::current_exe()?);
    // Variables for another server must not apply to this one.
    let names = std::env::vars_os().map(|(name, _)| name);
    for name in names.filter(|name| name.as_encoded_bytes().starts_with(b"ETCD_")) {
        command.env_remove(name);
    }
    command
        .args(["up", MEMBER, &std::process::id().to_string()])
        .args(args)
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log)
        // Ctrl-C only reaches this process, which stops the members in order.
        .process_group(0)
        .spawn()
}

/// Runs in the new process. `args` are the id of the process that started it, and the server's
/// arguments.
pub(crate) fn become_member(args: &[OsString]) -> ExitCode {
    let failed = |error: &dyn std::fmt::Display| {
        let _ = writeln!(io::stderr(), "cannot become a member: {error}");
        ExitCode::FAILURE
    };
    let Some((parent, args)) = args.split_first() else {
        return failed(&"only `tenet up` calls this");
    };
    if let Err(error) = set_parent_process_death_signal(Some(Signal::KILL)) {
        return failed(&error);
    }
    // The parent may have ended before the request to the kernel.
    let now = getppid().map(|pid| pid.as_raw_nonzero().to_string());
    if now.as_deref().map(OsStr::new) != Some(parent) {
        return failed(&"the process that started it has ended");
    }
    match std::env::current_exe() {
        Ok(program) => failed(&Command::new(program).arg("server").args(args).exec()),
        Err(error) => failed(&error),
    }
}

/// The last lines of a member's log, in readable form.
pub(crate) fn last_words(log: &Path) -> Vec<String> {
    let read = || -> io::Result<String> {
        let mut file = File::open(log)?;
        let len = file.seek(SeekFrom::End(0))?;
        file.seek(SeekFrom::Start(len.saturating_sub(TAIL_BYTES)))?;
        let mut tail = Vec::new();
        file.read_to_end(&mut tail)?;
        Ok(String::from_utf8_lossy_owned(tail))
    };
    let tail = read().unwrap_or_default();
    let lines: Vec<&str> = tail.lines().collect();
    let last = &lines[lines.len().saturating_sub(TAIL_LINES)..];
    last.iter().map(|line| plain(line)).collect()
}

/// The message and the error of a JSON log line.
fn plain(line: &str) -> String {
    let Ok(Value::Object(entry)) = serde_json::from_str(line) else {
        return line.to_owned();
    };
    let text = |key: &str| entry.get(key).and_then(Value::as_str);
    let message = text("msg").unwrap_or_default();
    match text("error") {
        Some(error) => format!("{message}: {error}"),
        None => message.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_a_log_is_printed_in_readable_lines() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("log");
        std::fs::write(
            &log,
            "{\"msg\":\"old\"}\n{\"msg\":\"a\"}\n{\"level\":\"fatal\",\"msg\":\"b\",\"error\":\"c\"}\npanic\n",
        )
        .unwrap();
        assert_eq!(last_words(&log), ["a", "b: c", "panic"]);
        assert!(last_words(&folder.path().join("none")).is_empty());
    }
}
