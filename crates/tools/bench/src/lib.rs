//! The load generator: the commands of `tenet bench`.
//!
//! It measures a server over the network only, so the same command measures etcd and Tenet. On a
//! small machine, client and server share the cores, so the client must be light. Calls go directly
//! over HTTP/2 with prepared messages, each worker thread has its own connections, and calls share
//! nothing but a counter.
//!
//! Invariants: every operation that was started is counted, as a response or as an error. At a
//! fixed rate, a latency counts from when the operation was due, not from when a client was free to
//! send it; otherwise a stalled server would get fewer calls and look faster.
//!
//! It must not know how a server works.

mod describe;
#[cfg(test)]
mod empty_server;
mod flags;
mod gateway;
mod key;
mod key_form;
mod lease;
mod login;
mod options;
mod pace;
mod pages;
mod progress;
mod queue;
mod report;
mod run;
mod skim;
mod watch;
mod wire;
mod workload;

use std::ffi::OsString;
use std::io::Write;
use std::process::ExitCode;

use options::{Command, Refusal};

/// Why a run failed as a whole. Errors of single operations are counted in the report.
#[derive(Debug, thiserror::Error)]
enum BenchError {
    #[error("cannot connect to {endpoint}: {source}; is a server listening there?")]
    Connect {
        endpoint: String,
        source: wire::CallError,
    },
    #[error("cannot log in: {0}")]
    Login(wire::CallError),
    #[error("{0}")]
    Options(String),
    #[error("--server-pid: there is no process {0}, or the system does not report its CPU time")]
    NoProcess(String),
    #[error("cannot start a runtime: {0}")]
    Runtime(std::io::Error),
    #[error("cannot write the report: {0}")]
    Output(#[from] std::io::Error),
    #[error("cannot open a watch: {0}")]
    Watch(wire::CallError),
    #[error("page {page}: {source}")]
    Page { page: u64, source: wire::CallError },
}

/// Runs the load generator with `args`, which do not include the program's name.
///
/// The exit code is 0 only if every operation succeeded.
pub fn main(args: Vec<OsString>) -> ExitCode {
    let command = match options::parse(args) {
        Ok(command) => command,
        Err(Refusal::Help(text)) => {
            let _ = write!(std::io::stdout(), "{text}");
            return ExitCode::SUCCESS;
        }
        Err(Refusal::Usage(text)) => {
            let _ = writeln!(std::io::stderr(), "Error: {text}; see `tenet bench --help`");
            return ExitCode::from(2);
        }
    };
    let outcome = match command {
        Command::Load(load) => run::run(&load)
            .and_then(|outcome| report::print(&load, &outcome, &mut std::io::stdout().lock())),
        Command::Pages(pages) => pages::run(&pages)
            .and_then(|outcome| report::print(&pages, &outcome, &mut std::io::stdout().lock())),
        Command::Watch(watching) => watch::run(&watching)
            .and_then(|outcome| report::print(&watching, &outcome, &mut std::io::stdout().lock())),
        Command::Leases(leases) => lease::run(&leases)
            .and_then(|outcome| report::print(&leases, &outcome, &mut std::io::stdout().lock())),
    };
    match outcome {
        Ok(0) => ExitCode::SUCCESS,
        Ok(_errors) => ExitCode::FAILURE,
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "Error: {error}");
            ExitCode::FAILURE
        }
    }
}
