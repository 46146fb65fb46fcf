//! The programs in front of a cluster: `tenet gateway start` and `tenet grpc-proxy start`.
//!
//! Their flags have the syntax of etcdctl. There are neither environment variables nor a
//! configuration file. As in etcd, wrong arguments are answered with a plain text and exit code 1.

mod flags;
mod gateway;
mod grpc_proxy;
mod pages;
mod srv;
mod tls;

use crate::init::{self, Received};
use crate::log::{self, Form};
use std::io::Write as _;
use std::process::ExitCode;
use tenet_cli::flag::Group;
use tenet_cli::go_flags::ParseError;
use tenet_cli::log::{Entry, Format, Level, Outputs};
use tenet_cli::settings::Settings;
use tenet_cli::{help, posix_flags};

/// A command whose only command is `start`.
#[derive(Debug)]
pub(crate) struct Command {
    name: &'static str,
    about: &'static str,
    flags: &'static [Group],
    run: fn(&Settings) -> Result<(), Failure>,
}

/// Why a command cannot start. etcd prints some of these texts on standard output.
#[derive(Debug)]
enum Failure {
    Stdout(String),
    Stderr(String),
}

impl From<String> for Failure {
    fn from(text: String) -> Failure {
        Failure::Stderr(text)
    }
}

// With a static, or a test here that uses it, the unit tests would compile the proxy again.
const COMMANDS: &[Command] = &[
    Command {
        name: "gateway",
        about: "start the gateway",
        flags: flags::GATEWAY,
        run: gateway::run,
    },
    Command {
        name: "grpc-proxy",
        about: "start the grpc proxy",
        flags: flags::GRPC_PROXY,
        run: grpc_proxy::run,
    },
];

/// The command that the first argument names, if any.
pub(crate) fn find(args: &[String]) -> Option<&'static Command> {
    let name = args.first()?;
    COMMANDS.iter().find(|command| command.name == name)
}

/// Runs a command with the arguments after its name.
pub(crate) fn main(command: &Command, args: &[String], called_as: &str) -> ExitCode {
    let line = format!("{called_as} {} start", command.name);
    let usage = format!(
        "Usage:\n  {line} [flags]\n\nFlags:\n{}",
        help::columns(command.flags)
    );
    let mut settings = Settings::new(command.flags);
    let parsed = posix_flags::parse(&mut settings, args).map(|rest| rest.args);
    let error = match parsed {
        Ok(words) if words.first().is_some_and(|first| first == "start") => {
            match check(&settings).and_then(|()| (command.run)(&settings)) {
                Ok(()) => return ExitCode::SUCCESS,
                Err(Failure::Stderr(error)) => format!("{error}\n"),
                Err(Failure::Stdout(error)) => {
                    let _ = writeln!(std::io::stdout(), "{error}");
                    return ExitCode::FAILURE;
                }
            }
        }
        Err(ParseError::Bad(error)) => format!("Error: {error}\n{usage}\n"),
        Ok(_) | Err(ParseError::Help) => {
            let _ = write!(std::io::stdout(), "{}\n\n{usage}", command.about);
            return ExitCode::SUCCESS;
        }
    };
    let _ = write!(std::io::stderr(), "{error}");
    ExitCode::FAILURE
}

/// Rejects refused values, such as those on which other proxies rely, and names flags without effect.
fn check(settings: &Settings) -> Result<(), Failure> {
    if let Some((flag, reason)) = settings.first_refused() {
        return Err(Failure::Stderr(format!(
            "--{} is refused: {reason}",
            flag.name
        )));
    }
    let ignored = settings.without_effect();
    if !ignored.is_empty() {
        let names: Vec<_> = ignored.iter().map(|name| format!("--{name}")).collect();
        let text = "these flags are accepted, but have no effect here";
        log::write(&Entry::new(Level::Warn, text).with("flags", names));
    }
    Ok(())
}

/// Runs a program until a signal arrives, and ends the process by it.
fn run_until_signal(
    level: Level,
    program: impl Future<Output = Result<Received, Failure>>,
) -> Result<(), Failure> {
    log::open(level, Form::Lines(Format::Json), Outputs::stderr());
    let runtime = init::runtime()?;
    let signal = runtime.block_on(program)?;
    // Tasks that still run have exceeded their timeout.
    runtime.shutdown_background();
    init::end_by(signal);
    Ok(())
}
