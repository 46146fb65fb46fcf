//! Measures how fast all keys are listed, as Kubernetes does when it starts.

use std::time::Instant;

use serde_json::Value;

use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, End, Server};
use super::slow_disk::{CLOUD_DISK, with_slow_disk};
use super::store::Space;
use super::watched::forget_files;
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
One client lists 50,000 keys with values of 4 kB. An operation is a page of 500.
For the random order there are twice as many overwrites as keys, then a compaction and `defrag`.
A reboot is a clean stop and an empty page cache; then a cgroup allows 3,000 reads and 125 MiB a second, as the usual volume of a cloud does.

";

/// Runs all scenarios.
pub(super) fn lists(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let space = Space::new(bench.keys(50_000), 4_000);
    let pages = format!("pages {}", space.key_words());
    let mut server = contender.start(repo)?;
    space.put_all(&server, bench, "sequential")?;
    bench.settle();
    let in_order = bench.run(&server, &pages)?;
    space.put(&server, bench, "random", 2 * space.keys)?;
    // Without `--physical`, etcd's `defrag` would copy what is not deleted yet.
    bench.client(&server, &format!("compact --physical {}", 3 * space.keys))?;
    bench.client(&server, "defrag")?;
    bench.settle();
    let at_random = bench.run(&server, &pages)?;
    let cold = after_reboot(&mut server, bench, &pages)?;
    let measured = [
        ("list of keys that were written in order", in_order),
        ("list of keys that were written in random order", at_random),
        ("the same after a reboot", cold),
    ];
    Ok(measured
        .map(|(scenario, report)| Measured { scenario, report })
        .into())
}

fn after_reboot(server: &mut Server, bench: &Bench, pages: &str) -> Result<Value, Failure> {
    server.end(End::Stop);
    forget_files()?;
    // The server inherits the limits, so they hold from its first read on.
    with_slow_disk(std::process::id(), &server.data(), &CLOUD_DISK, || {
        let begin = Instant::now();
        server.start_again()?;
        bench.client(server, "get none")?;
        let start_s = begin.elapsed().as_secs_f64();
        let mut report = bench.run(server, pages)?;
        report["findings"]["start_s"] = start_s.into();
        report["findings"]["listed_s"] = begin.elapsed().as_secs_f64().into();
        Ok(report)
    })
}
