//! Measures the calls of queues and locks, which look for one key among many.

use super::measure::Bench;
use super::scenario::Measured;
use super::server::Contender;
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
`tenet bench queue` with 8 clients, and no compaction. Each session that has held a lock leaves a deleted key under its name.
A request for a lock is the transaction of Go's client, which finds the oldest key. It neither waits for the lock nor releases it.

";

/// Runs all scenarios.
pub(super) fn queues(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let server = contender.start(repo)?;
    let keys = if bench.quick { 5_000 } else { 100_000 };
    let fill = "put --val-size 8 --order sequential --conns 8 --clients 1000 --warm-up 0s";
    bench.run(&server, &format!("{fill} --total {keys}"))?;
    let ask = |scenario, ask: &str| {
        let words = format!("queue --ask {ask} --key-space-size 8 --clients 8 --duration 3s");
        bench
            .run(&server, &words)
            .map(|report| Measured { scenario, report })
    };
    let mut all = vec![
        ask("queue of 100,000 keys: the last", "last")?,
        ask("queue of 100,000 keys: the oldest", "oldest")?,
    ];
    bench.client(&server, &format!("del 0 {:08}", keys - 1))?;
    all.push(ask("queue after 100,000 deletes: the first", "first")?);
    all.push(ask("request for a lock after 100,000 sessions", "lock")?);
    Ok(all)
}
