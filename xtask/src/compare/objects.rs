//! Measures values as long as objects of Kubernetes, and watches that want the previous ones.

use std::{fs, slice};

use serde_json::Value;

use super::costly_writes::cool_down;
use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, Kind, Server};
use super::slow_disk::{Limit, with_slow_disk};
use super::threads::{by_thread, once_by_thread};
use super::watched::{Memory, disk_bytes, mib};
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
1,000 clients write random ones of 100,000 [pods](#key-forms) with values of 3 kB, for 3 s, on one member. Threads are measured as in [threads](#threads), without the slow disk.
Watches ask for previous values, as those of Kubernetes do. Each has a connection and a range of its own, and puts wait for their events.
The page cache is dropped before a cold row, which has 20,000 puts, or 40 pages of 500 keys. etcd is left out there, since its mapped pages would stay; it has only 20,000 keys in the other rows.
The endless transactions last 30 s, on a new server with 20,000 keys and `--auto-compaction-retention 2s`. The disk is measured at their end; a faster server has more history then.
In the last row the WAL is in memory (`--wal-dir`), a cgroup allows the store 20 MiB a second, and the puts last 15 s.

";

const PODS: &str = "--prefix /registry/pods/ --key-form pods --key-size 64";
const LOAD: &str = "--val-size 3000 --conns 8 --clients 1000 --warm-up 0s";
const WATCH: &str = "watch --target range --prev-kv --await-events";

const WARM: [(&str, &str, &str); 3] = [
    ("objects: transaction", "txn", ""),
    ("objects: put with 1 watch", WATCH, "--watchers 1"),
    ("objects: put with 8 watches", WATCH, "--watchers 8"),
];

/// Runs all scenarios.
pub(super) fn objects(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let is_etcd = contender.kind == Kind::Etcd;
    let keys = bench.keys(if is_etcd { 20_000 } else { 100_000 });
    let space = format!("{PODS} --key-space-size {keys}");
    let server = contender.start(repo)?;
    bench.run(
        &server,
        &format!("put {space} {LOAD} --order shuffled --total {keys}"),
    )?;
    let mut all = Vec::new();
    for (scenario, command, flags) in WARM {
        // This brings the values into the page cache.
        bench.run(&server, &format!("pages {space}"))?;
        let words = format!("{command} {flags} {space} {LOAD} --order random --duration 3s");
        let report = by_thread(slice::from_ref(&server), bench, &words, 1.0)?;
        all.push(Measured { scenario, report });
    }
    if !is_etcd {
        let watch = format!(
            "{WATCH} --watchers 1 {space} {LOAD} --seed 2 --total {}",
            keys / 5
        );
        all.push(cold(
            "objects: put with 1 watch, cold",
            &server,
            bench,
            &watch,
        )?);
        let pages = format!("pages {space} --stride 5");
        all.push(cold("list of keys, cold", &server, bench, &pages)?);
    }
    drop(server);
    all.push(Measured {
        scenario: "endless transactions and compactions",
        report: with_compactions(repo, contender, bench)?,
    });
    all.push(Measured {
        scenario: "put while the store has a slower disk than the WAL",
        report: with_slow_store(repo, contender, bench, &space)?,
    });
    Ok(all)
}

fn cold(
    scenario: &'static str,
    server: &Server,
    bench: &Bench,
    words: &str,
) -> Result<Measured, Failure> {
    cool_down(bench)?;
    let report = once_by_thread(slice::from_ref(server), bench, words, 1.0)?;
    Ok(Measured { scenario, report })
}

fn with_compactions(repo: &Repo, contender: &Contender, bench: &Bench) -> Result<Value, Failure> {
    let server = contender
        .with_flags("--auto-compaction-retention 2s")
        .start(repo)?;
    let memory = Memory::watch(server.process_id());
    let words = format!("txn {PODS} --key-space-size 20000 {LOAD} --duration 30s");
    let mut report = bench.run(&server, &words)?;
    report["findings"]["disk_mib"] = mib(disk_bytes(&server.data(), "wal")).into();
    report["findings"]["memory_peak_mib"] = memory.peak_and_growth_mib().0.into();
    Ok(report)
}

fn with_slow_store(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
    space: &str,
) -> Result<Value, Failure> {
    let folder = format!("/dev/shm/tenet-compare-{}", std::process::id());
    let started = contender
        .with_flags(&format!("--wal-dir {folder}/wal"))
        .start(repo);
    let report = started.and_then(|server| {
        let (process, limits) = (server.process_id(), [(Limit::WrittenBytes, 20 << 20)]);
        let memory = Memory::watch(process);
        let put = || bench.run(&server, &format!("put {space} {LOAD} --duration 15s"));
        let mut report = with_slow_disk(process, &server.data(), &limits, put)?;
        report["findings"]["memory_peak_mib"] = memory.peak_and_growth_mib().0.into();
        Ok(report)
    });
    // A server that did not start has left none.
    let _ = fs::remove_dir_all(folder);
    report
}
