//! Measures many watches of one key, and the memory that idle watches take.

use super::measure::Bench;
use super::scenario::Measured;
use super::server::Contender;
use crate::Failure;
use crate::repo::Repo;

/// What stands above the table.
pub(super) const METHOD: &str = "\
1,000 watches of one key share 10 connections. Values have 256 bytes. An operation is an event, and its latency counts from when the put was due. Each row has a new server.
With \"100 puts under way\", a put waits until as many events have arrived as an earlier one has caused. With \"as many puts as can be\", puts can outrun the watchers.
In both rows the load generator limits Tenet's rate of events. A server's writers never wait for its watchers. So in the second, Tenet takes far more puts than the generator can read the events of, and the latency is that backlog. The rows with a fixed rate compare the servers under the same load.
The Go clients are ten processes with the official client (`interop/go/cmd/fanout`). Together they have one core, too little for a response per event.

";

const ONE_KEY: &str = "watch --watchers 1000 --conns 10 --key-space-size 1 --key-size 8";
/// The scenario in which the servers differ in how many puts they take.
pub(super) const UNLIMITED: &str = "watches, as many puts as can be";
const ONE_KEY_SCENARIOS: [(&str, &str); 4] = [
    ("watches, 100 puts/s", "--clients 10 --rate 100"),
    ("watches, 1,500 puts/s", "--clients 100 --rate 1500"),
    (
        "watches, 100 puts under way",
        "--clients 100 --await-events",
    ),
    (UNLIMITED, "--clients 100"),
];

const GO_PROGRAM: &str = "target/interop/bin/fanout";
const GO_SCENARIOS: [(&str, &str); 3] = [
    ("Go clients, 125 puts/s", "-rate 125"),
    ("Go clients, 250 puts/s", "-rate 250"),
    (
        "Go clients, 250 puts/s, others between them",
        "-rate 250 -between",
    ),
];

const KEPT: &str =
    "watch --watchers 10000 --target each --conns 10 --key-space-size 100000 --total 10";
const KEPT_SCENARIOS: [(&str, &str); 2] = [
    ("watches kept, 10,000 on 10 streams", ""),
    ("watches kept, 10,000 on 10,000 streams", "--stream-each"),
];

/// Runs all scenarios.
pub(super) fn fan_out(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let program = repo.path(GO_PROGRAM).display().to_string();
    repo.output(
        "interop/go",
        "go",
        ["build", "-o", &program, "./cmd/fanout"],
    )?;
    let seconds = if bench.quick { 1 } else { 10 };
    let mut measured = Vec::new();
    for (scenario, words) in ONE_KEY_SCENARIOS {
        let words = format!("{ONE_KEY} {words} --duration {seconds}s");
        let report = bench.run(&contender.start(repo)?, &words)?;
        measured.push(Measured { scenario, report });
    }
    for (scenario, words) in GO_SCENARIOS {
        let server = contender.start(repo)?;
        let words = format!("-endpoint {} -seconds {seconds} {words}", server.endpoint);
        let report = bench.run_other(&program, &words)?;
        measured.push(Measured { scenario, report });
    }
    for (scenario, words) in KEPT_SCENARIOS {
        let report = bench.run(&contender.start(repo)?, &format!("{KEPT} {words}"))?;
        measured.push(Measured { scenario, report });
    }
    Ok(measured)
}
