//! Measures users: what wrong passwords cost others, and how fast many clients log in at once.

use std::thread;
use std::time::Duration;

use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, Kind, Server};
use super::steal::Patience;
use crate::Failure;
use crate::repo::Repo;

/// May read and write all keys of the load generator, which begin with a digit.
pub(super) const USER: &str = "--user ann:secret-of-ann";

/// Creates users and a role, and enables authentication.
const SETUP: &[&str] = &[
    "user add root:secret-of-root",
    "user grant-role root root",
    "role add app",
    "role grant-permission app readwrite 0 :",
    "user add ann:secret-of-ann",
    "user grant-role ann app",
    "user add crowd:secret-of-crowd",
    "user grant-role crowd app",
    "auth enable",
];

/// Runs all measurements. Each gets a server of its own, because wrong passwords leave etcd busy, and
/// Tenet slows their address down.
pub(super) fn users(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let mut measured = wrong_passwords(repo, contender, bench)?;
    let server = start(repo, contender, bench)?;
    measured.push(logins(&server, bench)?);
    Ok(measured)
}

/// Starts a server with users.
pub(super) fn start(repo: &Repo, contender: &Contender, bench: &Bench) -> Result<Server, Failure> {
    let server = contender.start(repo)?;
    for words in SETUP {
        bench.client(&server, words)?;
    }
    Ok(server)
}

/// Measures how long clients with a connection each take to log in, all at the same moment.
fn logins(server: &Server, bench: &Bench) -> Result<Measured, Failure> {
    // etcd checks every password anew, so 10,000 would take it a quarter of an hour.
    let clients = match (bench.quick, server.kind) {
        (true, _) => 100,
        (false, Kind::Etcd) => 500,
        (false, _) => 10_000,
    };
    let words = format!(
        "login --user crowd:secret-of-crowd --conns {clients} --clients {clients} \
         --total {clients} --warm-up 0s"
    );
    Ok(Measured {
        scenario: "all clients log in at once: 10,000, of etcd 500",
        report: bench.run(server, &words)?,
    })
}

/// Measures gets of a user alone, and while wrong passwords arrive. Its clients have logged in before
/// the first of them: later nobody can log in to etcd, which checks each of them and is busy for
/// minutes.
fn wrong_passwords(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let time = if bench.quick { "1s" } else { "4s" };
    let gets =
        format!("range {USER} --conns 8 --clients 4000 --rate 1000 --duration {time} --warm-up 2s");
    let wrong = "login --wrong --user ann:x --conns 20 --clients 2000 --rate 500 --duration 1m";
    let patience = Patience::TAIL.once_if(bench.quick);
    let alone = patience.measure(|| bench.run(&start(repo, contender, bench)?, &gets))?;
    // etcd's gets take seconds then, whatever the host does.
    let beside = patience.once_if(contender.kind == Kind::Etcd).measure(|| {
        let server = start(repo, contender, bench)?;
        let beside = bench.start(&server, &gets)?;
        thread::sleep(Duration::from_secs(1));
        let _wrong = bench.start(&server, wrong)?;
        beside.report()
    })?;
    let scenarios = [
        ("gets of a user, 1,000/s", alone),
        (
            "gets of a user, 1,000/s, beside 500 wrong passwords/s",
            beside,
        ),
    ];
    Ok(scenarios
        .map(|(scenario, report)| Measured { scenario, report })
        .into())
}
