//! The chores of the project, one module each: `cargo xtask <chore>`.
//!
//! A chore works on the repository that it was built from, with the tools that the build needs. If
//! it needs others (Go, taskset) and they are missing, it says so.

mod compare;
mod crates;
mod dist;
mod docs;
mod etcd;
mod limits;
mod repo;
mod rig;
mod sim;
mod tidy;

use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;

use repo::Repo;

/// Why a chore failed.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("{0}")]
    Text(String),
    #[error("{path}: {source}")]
    File { path: String, source: io::Error },
    #[error("cannot run {program}: {source}")]
    Program { program: String, source: io::Error },
    #[error("{program} failed with {status}: {output}")]
    Status {
        program: String,
        status: std::process::ExitStatus,
        output: String,
    },
}

impl Failure {
    /// Names the file that an error is about.
    fn file(path: &Path) -> impl FnOnce(io::Error) -> Failure {
        let path = path.display().to_string();
        |source| Failure::File { path, source }
    }
}

/// The name of a chore, its purpose, and its function, which gets the arguments after the name.
type Chore = (
    &'static str,
    &'static str,
    fn(&Repo, &[String]) -> Result<(), Failure>,
);

const CHORES: &[Chore] = &[
    (
        "tidy",
        "check the rules of docs/internals/style.md that can be automated",
        tidy::run,
    ),
    (
        "docs",
        "generate parts of the documents (--check: only compare them)",
        docs::run,
    ),
    (
        "etcd",
        "build the real etcd, etcdctl and etcdutl into target/interop/bin",
        etcd::run,
    ),
    (
        "dist",
        "build the binary to ship, with its symbols beside it (--portable: for any Linux, --pgo: faster)",
        dist::run,
    ),
    (
        "compare",
        "benchmark Tenet and the real etcd, and write docs/benchmarks.md",
        compare::run,
    ),
    (
        "sim",
        "run simulated clusters, each from a seed (--seeds N --from S --seconds T)",
        sim::run,
    ),
];

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let chore = args
        .first()
        .and_then(|name| CHORES.iter().find(|(chore, ..)| chore == name));
    let Some((name, _, run)) = chore else {
        say("usage: cargo xtask <chore>\n");
        for (name, purpose, _) in CHORES {
            say(&format!("  {name:8} {purpose}"));
        }
        return ExitCode::from(2);
    };
    match run(&Repo::own(), &args[1..]) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            say(&format!("{name}: {failure}"));
            ExitCode::FAILURE
        }
    }
}

/// Prints a line on standard error.
fn say(text: &str) {
    // A closed pipe must not stop the chore.
    let _ = writeln!(io::stderr(), "{text}");
}
