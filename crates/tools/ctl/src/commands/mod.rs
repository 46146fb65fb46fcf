//! The commands of etcdctl.

mod alarm;
mod auth;
mod can;
mod check;
mod child;
mod compaction;
mod del;
mod doctor;
mod downgrade;
mod elect;
mod endpoint;
mod get;
mod lease;
mod lock;
mod member;
mod member_join;
mod mirror;
mod pod;
mod put;
mod restore_keys;
mod role;
mod snapshot;
mod top;
mod txn;
mod user;
mod utility;
mod watch;

pub(crate) use can::{Access, End, Span};
pub(crate) use utility::{complete, help};

use std::io::Write as _;

use crate::failure::Failure;
use crate::flags;
use crate::tree::{Command, Run};

/// The program with all its commands.
pub(crate) static ROOT: Command = Command {
    name: "etcdctl",
    usage: "[command]",
    short: "A command line client of the v3 API",
    long: "",
    section: None,
    flags: &[],
    shared: flags::GLOBAL,
    variables: &[],
    commands: &[
        &get::COMMAND,
        &put::COMMAND,
        &del::COMMAND,
        &txn::COMMAND,
        &compaction::COMMAND,
        &alarm::COMMAND,
        &endpoint::DEFRAG,
        &endpoint::COMMAND,
        &doctor::COMMAND,
        &top::COMMAND,
        &member::MOVE_LEADER,
        &watch::COMMAND,
        &utility::VERSION,
        &lease::COMMAND,
        &member::COMMAND,
        &snapshot::COMMAND,
        &mirror::COMMAND,
        &lock::COMMAND,
        &elect::COMMAND,
        &auth::COMMAND,
        &user::COMMAND,
        &role::COMMAND,
        &check::COMMAND,
        &utility::COMPLETION,
        &downgrade::COMMAND,
        &utility::OPTIONS,
        &utility::HELP,
    ],
    run: Run::Help,
    is_own: false,
};

/// Prints a line on standard output.
pub(crate) fn print_line(text: &str) -> Result<(), Failure> {
    writeln!(std::io::stdout(), "{text}").map_err(Failure::of_output)
}
