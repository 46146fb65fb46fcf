//! `tenet up`: a cluster on this machine, for development and for trying out failures.
//!
//! Each member is a process of this binary's server, with flags that could also be given by hand.
//! This program starts them and reads their status like a client. Members reach each other through
//! a relay in this process, so one can be cut off from the others while clients still reach it.
//!
//! Invariants: no member outlives this program, however it ends. Every change of a member is
//! reported in a sentence, with what the cluster can still do.

mod availability;
mod cluster;
mod command;
mod launch;
mod options;
mod place;
mod relay;
mod run;
mod screen;
mod status;

use std::ffi::OsString;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

use options::Refusal;

/// Why the cluster cannot start.
#[derive(Debug, thiserror::Error)]
enum UpError {
    #[error("{path}: {error}")]
    File {
        path: PathBuf,
        error: std::io::Error,
    },
    #[error(
        "{0} is not empty, but has no cluster of `tenet up`: choose another --data-dir, or \
         empty this one"
    )]
    Foreign(PathBuf),
    #[error("{path} cannot be read: {error}; use another --data-dir for a new cluster")]
    Plan {
        path: PathBuf,
        error: serde_json::Error,
    },
    #[error("the cluster in {0} is already running: use it, or stop it first")]
    Runs(PathBuf),
    #[error(
        "the cluster in {path} was created with {flag} {there}, not {asked}: omit the flag, or \
         create a new cluster with another --data-dir"
    )]
    Differs {
        path: PathBuf,
        flag: &'static str,
        there: usize,
        asked: usize,
    },
    #[error(
        "port {port} is taken{}, but member {member} needs it: stop what listens there, or create a \
         new cluster with another --data-dir",
        owner.as_ref().map(|owner| format!(" by {owner}")).unwrap_or_default()
    )]
    Port {
        port: u16,
        member: usize,
        owner: Option<String>,
    },
    #[error("no free ports found from {0} on: choose the first one with --port")]
    NoPorts(u16),
    #[error("cannot start: {0}")]
    Start(#[from] std::io::Error),
    #[error("{0}")]
    Client(#[from] tenet_client::ConfigError),
}

/// Runs `tenet up` with `args`, which do not include the program's name.
pub fn main(args: Vec<OsString>) -> ExitCode {
    if args.first().is_some_and(|first| first == launch::MEMBER) {
        return launch::become_member(&args[1..]);
    }
    let outcome = match options::parse(args) {
        Ok(options) => run::run(&options),
        Err(Refusal::Help(text)) => {
            let _ = write!(std::io::stdout(), "{text}");
            return ExitCode::SUCCESS;
        }
        Err(Refusal::Usage(text)) => {
            let _ = writeln!(std::io::stderr(), "Error: {text}; see `tenet up --help`");
            return ExitCode::from(2);
        }
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "Error: {error}");
            ExitCode::FAILURE
        }
    }
}
