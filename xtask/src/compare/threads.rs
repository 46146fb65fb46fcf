//! Measures the CPU time of each thread for an operation.
//!
//! Workers share the calls, so more cores help them. Each other thread does its work alone, and the
//! slowest one is the ceiling of a cluster, however many cores it has.

use std::fs;

use serde_json::Value;

use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, Server};
use crate::Failure;
use crate::repo::Repo;

/// The threads that work alone, by their names, and then all others.
pub(super) const THREADS: [&str; 5] = ["consensus", "log", "applier", "store", "workers"];
const WORKERS: usize = THREADS.len() - 1;

const KEYS: [(&str, u64); 3] = [
    ("1,000", 1_000),
    ("1 million", 1_000_000),
    ("10 million", 10_000_000),
];
/// A batch has at most one write of each client.
const CLIENTS: [(&str, u32); 4] = [
    ("1 client", 1),
    ("10 clients", 10),
    ("100 clients", 100),
    ("1,000 clients", 1_000),
];

/// Runs all scenarios.
pub(super) fn threads(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let server = contender.start(repo)?;
    let time = if bench.quick { "200ms" } else { "2s" };
    let mut measured = Vec::new();
    let mut run = |scenario: String, words: String| {
        let report = by_thread(&server, bench, &words)?;
        let scenario = scenario.leak();
        measured.push(Measured { scenario, report });
        Ok::<(), Failure>(())
    };
    run(
        "event, 1,000 watchers of one key".to_owned(),
        format!(
            "watch --watchers 1000 --conns 10 --clients 100 --key-space-size 1 --duration {time}"
        ),
    )?;
    let leases = format!("lease --leases {}", bench.keys(100_000).min(100_000));
    bench.run(&server, &format!("{leases} --part grant"))?;
    run(
        "lease renewal, 500 streams".to_owned(),
        format!("{leases} --part renew"),
    )?;
    for (keys_name, keys) in KEYS
        .into_iter()
        .filter(|(_, keys)| *keys <= bench.keys(10_000_000))
    {
        let space = format!("--key-size 24 --key-space-size {keys} --warm-up 0s");
        let fill = format!("--order sequential --total {keys} --conns 8 --clients 1000");
        bench.run(&server, &format!("put --val-size 64 {space} {fill}"))?;
        bench.settle();
        for (call, words) in [("put", "put --val-size 256"), ("get", "range")] {
            for (clients_name, clients) in CLIENTS {
                let load = format!(
                    "--conns {} --clients {clients} --duration {time}",
                    clients.min(8)
                );
                run(
                    format!("{call}, {keys_name} keys, {clients_name}"),
                    format!("{words} --order random {space} {load}"),
                )?;
            }
        }
    }
    Ok(measured)
}

/// Runs a measurement, and adds the CPU time of each thread for an operation and the ceiling.
fn by_thread(server: &Server, bench: &Bench, words: &str) -> Result<Value, Failure> {
    let before = cpu_ns(server.process_id());
    let mut report = bench.run(server, words)?;
    let after = cpu_ns(server.process_id());
    let operations = report["answers"].as_f64().unwrap_or(0.0);
    let us = |at: usize| after[at].saturating_sub(before[at]) as f64 / 1e3 / operations;
    for (at, name) in THREADS.iter().enumerate() {
        report["findings"][name] = us(at).into();
    }
    report["findings"]["ceiling"] = (1e3 / (0..WORKERS).map(us).fold(0.0, f64::max)).into();
    Ok(report)
}

/// The CPU time of a process so far, in the order of [`THREADS`].
fn cpu_ns(process: u32) -> [u64; THREADS.len()] {
    let mut all = [0; THREADS.len()];
    for task in fs::read_dir(format!("/proc/{process}/task"))
        .into_iter()
        .flatten()
        .flatten()
    {
        let read = |file| fs::read_to_string(task.path().join(file)).unwrap_or_default();
        let (name, times) = (read("comm"), read("schedstat"));
        let at = THREADS.iter().position(|known| *known == name.trim());
        let ran_ns = times.split(' ').next().and_then(|ns| ns.parse().ok());
        all[at.unwrap_or(WORKERS)] += ran_ns.unwrap_or(0);
    }
    all
}
