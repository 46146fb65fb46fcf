//! Measures writes that need more than the index, and how much they and other long work delay puts.

use std::thread;
use std::time::Duration;

use serde_json::Value;

use super::free_pages::wait_for_calm;
use super::measure::{Bench, new_seed};
use super::scenario::Measured;
use super::server::{Contender, Server};
use super::slow_disk::{Limit, with_slow_disk};
use super::users::{self, USER};
use super::watched::forget_files;
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
The first three scenarios have 100,000 keys with values of 4 kB, and the page cache is dropped before each. That spares the pages that etcd has mapped.
The slow disk is a cgroup that allows 1,000 reads a second. The user lacks the role root, so it needs the right to write every key of the lease.

";

const SLOW_DISK: &[(Limit, u32)] = &[(Limit::Reads, 1_000)];
const CLIENTS: &str = "--conns 8 --clients 100 --warm-up 0s";

/// Runs all scenarios.
pub(super) fn costly_writes(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let scenarios = [
        "put that returns a cold value, 100 clients",
        "other puts, 1,000/s, beside those on a slow disk",
        "other puts, 1,000/s, while a delete returns 1,000 values from a slow disk",
        "put of a user on a lease with 10,000 keys, 100 clients",
        "other puts, 1,000/s, beside a snapshot with 200,000 leases",
        "other puts, 1,000/s, while 50,000 watches of one key begin and end",
    ];
    let cold = return_cold_values(&contender.start(repo)?, bench)?;
    let leased = put_on_large_lease(&users::start(repo, contender, bench)?, bench)?;
    let saved = save_many_leases(&contender.start(repo)?, bench)?;
    let watched = end_many_watches(&contender.start(repo)?, bench)?;
    let all = scenarios
        .into_iter()
        .zip(cold.into_iter().chain([leased, saved, watched]));
    Ok(all
        .map(|(scenario, report)| Measured { scenario, report })
        .collect())
}

fn return_cold_values(server: &Server, bench: &Bench) -> Result<[Value; 3], Failure> {
    let keys = if bench.quick { 10_000 } else { 100_000 };
    let put = format!("put --key-size 8 --key-space-size {keys} --val-size 4000 {CLIENTS}");
    bench.run(server, &format!("{put} --order sequential --total {keys}"))?;
    let swap = |extent: &str| {
        let words = format!("{put} --prev-kv {extent} --seed {}", new_seed());
        bench.run(server, &words)
    };
    cool_down(bench)?;
    Ok([
        swap(&format!("--total {}", keys / 10))?,
        other_puts(server, bench, || swap("--duration 4s"))?,
        other_puts(server, bench, || {
            bench.client(server, "del --prefix 00000 --prev-kv -w json")
        })?,
    ])
}

/// Empties the page cache, and waits until the machine has recovered from that.
pub(super) fn cool_down(bench: &Bench) -> Result<(), Failure> {
    bench.settle();
    forget_files()?;
    if !bench.quick {
        wait_for_calm();
    }
    Ok(())
}

/// Measures small puts of other keys beside `work`, which reads from the slow disk.
fn other_puts<T>(
    server: &Server,
    bench: &Bench,
    work: impl FnOnce() -> Result<T, Failure>,
) -> Result<Value, Failure> {
    cool_down(bench)?;
    with_slow_disk(server.process_id(), &server.data(), SLOW_DISK, || {
        puts_beside(server, bench, 4, work)
    })
}

fn puts_beside<T>(
    server: &Server,
    bench: &Bench,
    seconds: u32,
    work: impl FnOnce() -> Result<T, Failure>,
) -> Result<Value, Failure> {
    let words = "put --prefix x --conns 2 --clients 1000 --rate 1000";
    let puts = bench.start(server, &format!("{words} --duration {seconds}s"))?;
    // Their warm-up must be over.
    thread::sleep(Duration::from_millis(1_500));
    work()?;
    puts.report()
}

fn save_many_leases(server: &Server, bench: &Bench) -> Result<Value, Failure> {
    let leases = if bench.quick { 10_000 } else { 200_000 };
    bench.run(
        server,
        &format!("lease --part grant --leases {leases} --ttl 3600"),
    )?;
    bench.settle();
    puts_beside(server, bench, 4, || {
        bench.client(server, "snapshot save /dev/null")
    })
}

fn end_many_watches(server: &Server, bench: &Bench) -> Result<Value, Failure> {
    let words = "watch --watchers 50000 --target one --total 1";
    puts_beside(server, bench, 8, || bench.run(server, words))
}

fn put_on_large_lease(server: &Server, bench: &Bench) -> Result<Value, Failure> {
    let root = "--user root:secret-of-root";
    bench.run(
        server,
        &format!("lease --part grant --leases 1 --ttl 3600 {root}"),
    )?;
    let put = "put --leases 1 --key-space-size 10000 --conns 2 --clients 100";
    bench.run(
        server,
        &format!("{put} {root} --order sequential --total 10000"),
    )?;
    bench.run(server, &format!("{put} {USER} --duration 3s"))
}
