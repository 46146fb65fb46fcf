//! Measures what a put costs each thread if many watchers see it.
//!
//! Nothing is routed to a watcher that lags. So puts must not outrun the watchers, or routing would
//! seem cheaper than it is.

use std::thread;
use std::time::Duration;

use serde_json::Value;

use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, Server};
use super::threads::by_thread;
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
CPU time of each thread in us per put of one key with 1,000 watchers, measured as in [threads](#threads). The watchers share 10 connections.
The load generator reads the events of only a few thousand puts a second. So while puts wait for their events, batches are small, and large ones need a burst into an idle server. Each round has five bursts.
With so many watchers the router routes, the applier only the first changes after a pause of a second. Nothing is routed to watchers that lag. `lagging` is the most of those, read five times a second.
";

const WATCHERS: u32 = 1_000;
const BURST: &str = "--clients 2000 --total 2000";
/// The name of each scenario, its arguments, and how often it runs.
const SCENARIOS: [(&str, &str, usize); 3] = [
    ("a burst of 2,000 puts, 10 streams", BURST, 5),
    (
        "100 puts under way, 10 streams",
        "--clients 100 --await-events --duration 2s",
        1,
    ),
    (
        "100 puts under way, 1,000 streams",
        "--clients 100 --await-events --duration 2s --stream-each",
        1,
    ),
];

/// Runs all scenarios.
pub(super) fn routing(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let members = contender.start_members(repo, 1)?;
    let run = |words: &str| {
        let watch = format!("watch --watchers {WATCHERS} --conns 10 --key-space-size 1");
        let words = format!("{watch} --warm-up 0s {words}");
        with_lagging(&members[0], || {
            by_thread(&members, bench, &words, WATCHERS.into())
        })
    };
    // The first one loads the server's code.
    run(BURST)?;
    let mut measured = Vec::new();
    for (scenario, words, times) in SCENARIOS {
        for _ in 0..times {
            let report = run(words)?;
            measured.push(Measured { scenario, report });
        }
    }
    Ok(measured)
}

/// Runs a measurement, and adds the most watchers that have lagged at once.
fn with_lagging(
    server: &Server,
    measure: impl FnOnce() -> Result<Value, Failure> + Send,
) -> Result<Value, Failure> {
    thread::scope(|scope| {
        let (running, mut lagging) = (scope.spawn(measure), f64::NAN);
        while !running.is_finished() {
            thread::sleep(Duration::from_millis(200));
            lagging = lagging.max(server.lagging_watchers());
        }
        let mut report = running.join().expect("measuring does not panic")?;
        report["findings"]["lagging"] = lagging.into();
        Ok(report)
    })
}
