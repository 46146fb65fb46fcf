//! Compares our client with etcdctl.
//!
//! Lines that need no server are always checked against what etcdctl printed when they were
//! recorded. (Recorded responses are checked by the tests of the output formats.)
//!
//! With the real programs, everything is compared side by side. Two servers are started from the
//! same binary with the same identity. Every case runs etcdctl on one and our client on the other,
//! so both have the same history, and later reads verify the writes. Standard output, standard
//! error and exit code must be equal byte for byte, except for the differences that [`normal`]
//! lists with their reasons.
//!
//! ```text
//! cargo test -p tenet-ctl --test etcdctl
//! ETCD=<server> ETCDCTL=<etcdctl> cargo test -p tenet-ctl --test etcdctl \
//!     [-- <chapter or part of a line>]
//! ETCD=<server> ETCDCTL=<etcdctl> cargo test -p tenet-ctl --test etcdctl -- record
//! ```
//!
//! `auth can`, which etcdctl lacks, is compared with what the server permits; the filter `can` runs
//! only that.
//!
//! `CTL` names another program to test instead of this crate's client. `SERVER` names another
//! server for it, to compare client and server with etcd's at once.

#![allow(clippy::print_stdout, clippy::print_stderr)]

mod can;
mod cases;
mod compare;
mod normal;
mod record;
mod run;
mod servers;
mod shell;
mod terminal;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

fn main() -> ExitCode {
    let mut args = std::env::args_os();
    let called = args.next().unwrap_or_default();
    // Started through a link with this name, this binary is the client under test.
    if Path::new(&called)
        .file_name()
        .is_some_and(|name| name == "etcdctl")
    {
        return tenet_ctl::main(args.collect());
    }
    let words: Vec<String> = args.map(|arg| arg.to_string_lossy().into_owned()).collect();
    let word = words.iter().find(|word| !word.starts_with('-'));
    let result = match word.map(String::as_str) {
        Some("record") => Real::find().and_then(|real| record::write(&real)),
        filter => check(filter),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("etcdctl test: {error}");
            ExitCode::FAILURE
        }
    }
}

/// The real programs.
struct Real {
    server: PathBuf,
    /// The server for the client under test.
    other_server: PathBuf,
    etcdctl: PathBuf,
}

impl Real {
    fn find() -> Result<Real, String> {
        let variable = |name: &str| {
            let path = std::env::var_os(name).map(PathBuf::from);
            path.ok_or_else(|| format!("{name} must name a program"))
        };
        let server = variable("ETCD")?;
        Ok(Real {
            other_server: variable("SERVER").unwrap_or_else(|_| server.clone()),
            server,
            etcdctl: variable("ETCDCTL")?,
        })
    }
}

fn check(filter: Option<&str>) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let ours = match std::env::var_os("CTL") {
        Some(ours) => PathBuf::from(ours),
        None => {
            let link = folder.path().join("etcdctl");
            let own = std::env::current_exe().map_err(|error| error.to_string())?;
            std::os::unix::fs::symlink(own, &link).map_err(|error| error.to_string())?;
            link
        }
    };
    record::check_lines(&ours, folder.path())?;
    match Real::find() {
        Ok(real) => {
            if filter != Some(can::NAME) {
                compare::all(&real, &ours, folder.path(), filter)?;
            }
            if filter.is_some_and(|filter| filter != can::NAME) {
                return Ok(());
            }
            can::check(&real, &ours, folder.path())
        }
        Err(missing) => {
            println!("not compared with etcdctl: {missing}");
            Ok(())
        }
    }
}
