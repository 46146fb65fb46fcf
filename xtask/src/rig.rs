//! Servers and clients on one machine, for the benchmarks and for the training of `dist --pgo`.
//!
//! Invariants: all servers share one core and all clients have another, so that neither takes CPU
//! time from the other. Everything listens on free ports of loopback.

mod server;

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::Value;

use crate::Failure;
pub(crate) use server::{Program, Server};

const SERVER_CORE: &str = "0";
const CLIENT_CORE: &str = "1";

/// `tenet bench` and `tenet ctl` of one binary.
pub(crate) struct Client {
    pub(crate) tenet: PathBuf,
}

impl Client {
    /// Runs `tenet bench` against all members, and returns its report, which counts failed calls too.
    /// Fails if no call succeeds.
    pub(crate) fn bench(&self, members: &[Server], words: &str) -> Result<Value, Failure> {
        let urls = Vec::from_iter(members.iter().map(Server::url));
        let pids = Vec::from_iter(members.iter().map(|member| member.pid().to_string()));
        let mut command = client_command(&self.tenet);
        command
            .arg("bench")
            .args(words.split_whitespace())
            .args(["--json", "--quiet", "--endpoints", &urls.join(",")])
            .args(["--server-pid", &pids.join(",")]);
        let output = run(&mut command)?;
        let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        if report["answers"].as_u64() > Some(0) {
            return Ok(report);
        }
        Err(Failure::Text(format!(
            "no call of `tenet bench {words}` succeeded: {} {}",
            report["errors"],
            String::from_utf8_lossy(&output.stderr).trim()
        )))
    }

    /// Runs `tenet ctl`, and returns its output.
    pub(crate) fn ctl(&self, server: &Server, words: &str) -> Result<String, Failure> {
        output_of(self.ctl_command(server).args(words.split_whitespace()))
    }

    /// Compacts at the newest revision. The server may go on with the work after this returns.
    pub(crate) fn compact(&self, server: &Server) -> Result<(), Failure> {
        let response = self.ctl(server, "get none -w json")?;
        let response: Value = serde_json::from_str(&response).unwrap_or_default();
        let revision = &response["header"]["revision"];
        self.ctl(server, &format!("compact {revision}")).map(drop)
    }

    /// Saves a snapshot of the server.
    pub(crate) fn save(&self, server: &Server, file: &Path) -> Result<(), Failure> {
        output_of(
            self.ctl_command(server)
                .args(["snapshot", "save"])
                .arg(file),
        )
        .map(drop)
    }

    fn ctl_command(&self, server: &Server) -> Command {
        let mut command = client_command(&self.tenet);
        command.args(["ctl", "--endpoints", &server.address()]);
        command.args(["--dial-timeout", "1m", "--command-timeout", "5m"]);
        command
    }
}

/// A seed that no run has had. Runs with one seed draw the same keys, and find them in the caches.
pub(crate) fn new_seed() -> u64 {
    static SEED: AtomicU64 = AtomicU64::new(1_000);
    SEED.fetch_add(1, Ordering::Relaxed)
}

/// A command that runs a program on the core of the clients.
pub(crate) fn client_command(program: &Path) -> Command {
    pinned(CLIENT_CORE, program)
}

/// Runs a command that must succeed, and returns its output.
pub(crate) fn output_of(command: &mut Command) -> Result<String, Failure> {
    let output = run(command)?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy_owned(output.stdout));
    }
    Err(Failure::Status {
        program: format!("{command:?}"),
        status: output.status,
        output: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
    })
}

fn run(command: &mut Command) -> Result<Output, Failure> {
    command.output().map_err(|source| Failure::Program {
        program: format!("{command:?}"),
        source,
    })
}

/// `taskset` replaces itself with the program, so the child's id is the program's.
fn pinned(core: &str, program: &Path) -> Command {
    let mut command = Command::new("taskset");
    command.args(["-c", core]).arg(program).stdin(Stdio::null());
    command
}
