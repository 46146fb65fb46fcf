//! etcdutl: works on files without a server.
//!
//! A drop-in for the supported commands of etcdutl 3.7: flags, output, error texts and exit codes
//! are the same. Snapshots are restored into a data directory of Tenet; `migrate` also turns one into
//! a data directory of etcd.
//!
//! Known differences to etcdutl:
//! - A failed restore leaves nothing behind.
//! - A damaged file is an error with the position of the damage, where etcdutl panics.
//! - `snapshot status` checks every page, and may report damage that etcdutl does not find.

mod contents;
mod database;
mod defrag;
pub(crate) mod flags;
mod format;
mod hashkv;
mod import;
mod inspect;
mod migrate;
pub(crate) mod restore;
mod status;

use std::io::Write as _;
use std::time::SystemTime;

use tenet_cli::log::{Entry, Format, Outputs};

use crate::failure::Failure;
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

/// The program with all its commands.
pub(crate) static ROOT: Command = Command {
    name: "etcdutl",
    shared: flags::GLOBAL,
    commands: &[
        &SNAPSHOT,
        &defrag::COMMAND,
        &hashkv::COMMAND,
        &inspect::COMMAND,
        &migrate::COMMAND,
        &COMPLETION,
        &VERSION,
        &HELP,
    ],
    run: Run::Help,
    ..Command::below(
        "etcdutl",
        "[command]",
        "Works on data files without a server",
    )
};

static SNAPSHOT: Command = Command {
    commands: &[
        &restore::COMMAND,
        &status::COMMAND,
        &contents::LIST,
        &contents::GET,
        &contents::DIFF,
    ],
    run: Run::Help,
    ..Command::below(
        "snapshot",
        "<subcommand>",
        "Checks, restores and shows snapshots",
    )
};

static COMPLETION: Command = Command {
    run: Run::Now(crate::commands::complete),
    ..Command::below(
        "completion",
        "[bash|zsh|fish|powershell]",
        "Prints a completion script for a shell",
    )
};
static HELP: Command = Command {
    run: Run::Now(crate::commands::help),
    ..Command::below("help", "[command]", "Prints help about a command")
};

static VERSION: Command = Command {
    run: Run::Now(version),
    ..Command::below("version", "", "Prints the version")
};

fn version(_: &mut Invocation) -> Result<(), Failure> {
    print("etcdutl version: 3.7.5\nAPI version: 3.7\n")
}

/// Logs to standard error, in etcdutl's format.
fn log(entry: Entry) {
    Outputs::stderr().write(&entry.line(Format::Console, SystemTime::now()));
}

fn print(text: &str) -> Result<(), Failure> {
    std::io::stdout()
        .write_all(text.as_bytes())
        .map_err(Failure::of_output)
}
