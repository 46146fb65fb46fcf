//! The binary, which selects the program by its own name, or else by its first argument.
//!
//! `tenet` alone is the server. A copy or a link with the name `etcd`, `etcdctl` or `etcdutl` only
//! runs that program, so scripts need no change.

use mimalloc::MiMalloc;
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::ExitCode;
use tenet_heap::Sampled;

#[global_allocator]
static ALLOCATOR: Sampled<MiMalloc> = Sampled(MiMalloc);

/// The programs in this binary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Program {
    Server,
    Ctl,
    Util,
    Backup,
    Bench,
    Init,
    Recover,
    Up,
    Lab,
    Version,
}

fn main() -> ExitCode {
    let mut args = std::env::args_os();
    let path = args.next().unwrap_or_default();
    let called_as = Path::new(&path)
        .file_name()
        .and_then(|name| name.to_str())
        .unwrap_or("tenet");
    let mut args: Vec<OsString> = args.collect();
    let (program, is_named) = pick(called_as, args.first().and_then(|first| first.to_str()));
    if is_named {
        args.remove(0);
    }
    run(program, args, called_as)
}

fn run(program: Program, args: Vec<OsString>, called_as: &str) -> ExitCode {
    match program {
        Program::Server | Program::Lab | Program::Recover => {
            match args.into_iter().map(OsString::into_string).collect() {
                Ok(args) if program == Program::Lab => lab(args),
                Ok(args) if program == Program::Recover => tenet_server::recover::main(&args),
                Ok(args) => tenet_server::main(args, called_as),
                Err(arg) => not_utf8(&arg),
            }
        }
        Program::Ctl => tenet_ctl::main(args),
        Program::Util => tenet_ctl::util_main(args),
        Program::Backup => tenet_ctl::backup_main(args),
        Program::Bench => tenet_bench::main(args),
        Program::Init => tenet_init::main(args),
        Program::Up => tenet_up::main(args),
        Program::Version => version(),
    }
}

#[cfg(feature = "web")]
fn lab(args: Vec<String>) -> ExitCode {
    tenet_web::main(args)
}

#[cfg(not(feature = "web"))]
#[allow(clippy::print_stderr)] // There is no log.
fn lab(_: Vec<String>) -> ExitCode {
    eprintln!("this binary was built without the lab: build it with the feature \"web\"");
    ExitCode::from(2)
}

/// The program, and whether the first argument named it.
fn pick(called_as: &str, first: Option<&str>) -> (Program, bool) {
    match called_as {
        "etcd" => return (Program::Server, false),
        "etcdctl" => return (Program::Ctl, false),
        "etcdutl" => return (Program::Util, false),
        _ => {}
    }
    match first {
        Some("server") => (Program::Server, true),
        Some("ctl") => (Program::Ctl, true),
        Some("backup") => (Program::Backup, true),
        Some("bench") => (Program::Bench, true),
        Some("version") => (Program::Version, true),
        Some("util") => (Program::Util, true),
        Some("recover") => (Program::Recover, true),
        Some("init") => (Program::Init, true),
        Some("up") => (Program::Up, true),
        Some("lab") => (Program::Lab, true),
        _ => (Program::Server, false),
    }
}

#[allow(clippy::print_stdout)] // The output was requested.
fn version() -> ExitCode {
    println!("tenet {}", env!("CARGO_PKG_VERSION"));
    println!(
        "serves the surface of etcd {}",
        tenet_server::config::ETCD_VERSION
    );
    ExitCode::SUCCESS
}

#[allow(clippy::print_stderr)] // The log is not set up yet.
fn not_utf8(arg: &OsStr) -> ExitCode {
    eprintln!("the argument {arg:?} is not UTF-8, which no flag accepts");
    ExitCode::from(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_decides_before_the_argument() {
        for (called_as, first, expected) in [
            ("tenet", None, (Program::Server, false)),
            ("tenet", Some("--name"), (Program::Server, false)),
            ("tenet", Some("server"), (Program::Server, true)),
            ("tenet", Some("ctl"), (Program::Ctl, true)),
            ("tenet", Some("backup"), (Program::Backup, true)),
            ("tenet", Some("bench"), (Program::Bench, true)),
            ("tenet", Some("version"), (Program::Version, true)),
            ("tenet", Some("lab"), (Program::Lab, true)),
            ("tenet", Some("recover"), (Program::Recover, true)),
            ("tenet", Some("init"), (Program::Init, true)),
            ("tenet", Some("up"), (Program::Up, true)),
            ("etcd", Some("ctl"), (Program::Server, false)),
            ("etcdctl", Some("version"), (Program::Ctl, false)),
            ("etcdutl", None, (Program::Util, false)),
            (
                "something-else",
                Some("--version"),
                (Program::Server, false),
            ),
        ] {
            assert_eq!(pick(called_as, first), expected, "{called_as} {first:?}");
        }
    }
}
