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
//! cargo test -p tenet --test etcdctl
//! ETCD=<server> ETCDCTL=<etcdctl> cargo test -p tenet --test etcdctl -- --ignored
//! ```
//!
//! `CASES` picks a chapter, or the cases with a part of a line. `RECORD=1` first records etcdctl's
//! output anew. `CTL` names another program to test instead of our client. `SERVER` names another
//! server for it, to compare client and server with etcd's at once.

#![allow(clippy::print_stdout)]

mod can;
mod cases;
mod compare;
mod normal;
mod record;
mod run;
mod servers;
mod shell;
mod terminal;

use std::path::PathBuf;
use tempfile::TempDir;

#[test]
fn lines_without_a_server_print_what_etcdctl_printed() -> Result<(), String> {
    let (ours, folder) = client();
    record::check_lines(&ours, folder.path())
}

#[test]
#[ignore = "needs a server in ETCD and etcdctl in ETCDCTL"]
fn all_cases_end_as_with_etcdctl() -> Result<(), String> {
    let (real, (ours, folder)) = (Real::find()?, client());
    if std::env::var("RECORD").as_deref() == Ok("1") {
        record::write(&real)?;
    }
    let cases = std::env::var("CASES").ok();
    compare::all(&real, &ours, folder.path(), cases.as_deref())
}

/// etcdctl lacks this command.
#[test]
#[ignore = "needs a server in ETCD and etcdctl in ETCDCTL"]
fn auth_can_says_what_the_server_permits() -> Result<(), String> {
    let (ours, folder) = client();
    can::check(&Real::find()?, &ours, folder.path())
}

/// The client under test, and a folder for the test's files.
fn client() -> (PathBuf, TempDir) {
    let folder = tempfile::tempdir().expect("a folder");
    let link = folder.path().join("etcdctl");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_tenet"), &link).expect("a link");
    (std::env::var_os("CTL").map_or(link, PathBuf::from), folder)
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
