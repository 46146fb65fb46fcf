//! Runs simulated clusters (`crates/testing/sim`, example `cluster_runs`) on all cores, at the lowest
//! priority.

use std::process::Command;

use crate::Failure;
use crate::repo::Repo;

/// The whole workspace is named, so that dependencies have the features that other builds give them,
/// and are not built again.
const BUILD: [&str; 10] = [
    "build",
    "--quiet",
    "--locked",
    "--profile",
    "ci",
    "--workspace",
    "--features",
    "tenet-sim/instrumented",
    "--example",
    "cluster_runs",
];
const PROGRAM: &str = "target/ci/examples/cluster_runs";

pub(crate) fn run(repo: &Repo, args: &[String]) -> Result<(), Failure> {
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let threads = threads.to_string();
    let program = [PROGRAM, "--threads", &threads].into_iter();
    nice(repo, ["cargo"].into_iter().chain(BUILD))?;
    nice(repo, program.chain(args.iter().map(String::as_str)))
}

/// Runs a command at the lowest priority. Its output goes directly to the terminal.
fn nice<'a>(repo: &Repo, command: impl Iterator<Item = &'a str>) -> Result<(), Failure> {
    let status = Command::new("nice")
        .args(["-n", "19"])
        .args(command)
        .current_dir(repo.path("."))
        .status();
    match status {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(Failure::Text(format!("the simulation ended with {status}"))),
        Err(source) => Err(Failure::Program {
            program: "nice".to_owned(),
            source,
        }),
    }
}
