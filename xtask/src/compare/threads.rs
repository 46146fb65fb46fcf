//! Measures the CPU time of each thread for an operation.
//!
//! Workers share the calls, so more cores help them. Each other thread does its work alone, and the
//! slowest one is the ceiling of a cluster, however many cores it has.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use serde_json::Value;

use super::measure::{Bench, new_seed};
use super::scenario::Measured;
use super::server::{Contender, Kind, Server};
use super::slow_disk::{Limit, with_slow_disk};
use super::steal::Patience;
use super::watched::forget_files;
use crate::Failure;
use crate::repo::Repo;

/// The threads that work alone, by their names, and then all others.
pub(super) const THREADS: [&str; 6] = ["consensus", "log", "applier", "store", ROUTER, "workers"];
/// It works only for many watchers.
pub(super) const ROUTER: &str = "router";
/// The pages that are read from the disk for an operation.
pub(super) const DISK_READS: &str = "disk reads";
const PAGE_BYTES: f64 = 4096.0;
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
/// The leaves of the largest index are equally full, and are all split within so many puts. A short run would
/// measure only those splits, or none.
const LONG_RUN_PUTS: u64 = 4_000_000;
/// Writes a second that the slow disk takes.
const SLOW_DISK: &[(Limit, u32)] = &[(Limit::Writes, 100)];

/// Runs all scenarios.
pub(super) fn threads(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let time = if bench.quick { "200ms" } else { "2s" };
    let mut measured = vec![in_cluster(repo, contender, bench, time)?];
    let members = contender.start_members(repo, 1)?;
    let server = &members[0];
    let mut run = |scenario: String, words: String| {
        let report = by_thread(&members, bench, &words, 1.0)?;
        let scenario = scenario.leak();
        measured.push(Measured { scenario, report });
        Ok::<(), Failure>(())
    };
    let leases = format!("lease --leases {}", bench.keys(100_000).min(100_000));
    bench.run(server, &format!("{leases} --part grant"))?;
    run(
        "lease renewal, 500 streams".to_owned(),
        format!("{leases} --part renew"),
    )?;
    // An earlier commit is measured with fewer keys and only at full batches, which saves most of its time.
    let (keys_max, all_clients) = match contender.kind {
        Kind::Earlier => (bench.keys(1_000_000).min(1_000_000), &[][..]),
        _ => (bench.keys(10_000_000), &CLIENTS[..]),
    };
    for (keys_name, keys) in KEYS.into_iter().filter(|(_, keys)| *keys <= keys_max) {
        let space = format!("--key-size 24 --key-space-size {keys} --warm-up 0s");
        let fill = format!("--order sequential --total {keys} --conns 8 --clients 1000");
        bench.run(server, &format!("put --val-size 64 {space} {fill}"))?;
        bench.settle();
        for (call, words) in [("put", "put --val-size 256"), ("get", "range")] {
            for &(clients_name, clients) in all_clients {
                let load = format!(
                    "--conns {} --clients {clients} --duration {time}",
                    clients.min(8)
                );
                if call == "get" {
                    load_files(server)?;
                }
                run(
                    format!("{call}, {keys_name} keys, {clients_name}"),
                    format!("{words} --order random {space} {load}"),
                )?;
            }
        }
        let length = match keys < LONG_RUN_PUTS {
            true => format!("--duration {time}"),
            false => format!("--total {LONG_RUN_PUTS}"),
        };
        with_slow_disk(server.process_id(), &server.data(), SLOW_DISK, || {
            run(
                format!("put, {keys_name} keys, 4,000 clients, slow disk"),
                format!("put --order random {space} --conns 8 --clients 4000 {length}"),
            )
        })?;
        if keys >= LONG_RUN_PUTS {
            forget_files()?;
            run(
                format!("get, {keys_name} keys, 1,000 clients, files not in memory"),
                format!("range --order random {space} --conns 8 --clients 1000 --duration {time}"),
            )?;
        }
    }
    drop(members);
    for writes in &OTHER_WRITES {
        measured.extend(writes.measure(repo, contender, bench, time)?);
    }
    Ok(measured)
}

/// Reads the files of the store into the page cache, which some machines evict although memory is free.
fn load_files(server: &Server) -> Result<(), Failure> {
    fn load(path: &Path) -> io::Result<()> {
        let loaded = match path.is_dir() {
            true => fs::read_dir(path)?.try_for_each(|entry| load(&entry?.path())),
            false => {
                File::open(path).and_then(|mut file| io::copy(&mut file, &mut io::sink()).map(drop))
            }
        };
        match loaded {
            // The server has removed it meanwhile.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        }
    }
    let store = server.data().join("store");
    fs::metadata(&store)
        .and_then(|_| load(&store))
        .map_err(|source| Failure::File {
            path: store.display().to_string(),
            source,
        })
}

/// Writes all over an index of a million keys. They have their own server, since they change the number of
/// keys.
struct OtherWrites {
    /// The number of keys from which these are drawn; `None` if there are no others.
    key_space: Option<u64>,
    /// The name of each scenario, and the command of the load generator.
    scenarios: &'static [(&'static str, &'static str)],
}

/// So many that none is drawn twice.
pub(super) const NEW_KEYS: u64 = 1_000_000_000_000_000;

const OTHER_WRITES: [OtherWrites; 2] = [
    OtherWrites {
        key_space: Some(NEW_KEYS),
        scenarios: &[("put of a new key", "put")],
    },
    OtherWrites {
        key_space: None,
        scenarios: &[("transaction of Kubernetes", "txn"), ("delete", "delete")],
    },
];

impl OtherWrites {
    fn measure(
        &self,
        repo: &Repo,
        contender: &Contender,
        bench: &Bench,
        time: &str,
    ) -> Result<Vec<Measured>, Failure> {
        let members = contender.start_members(repo, 1)?;
        let (server, keys) = (&members[0], bench.keys(1_000_000).min(1_000_000));
        let (space, order) = self
            .key_space
            .map_or((keys, "sequential"), |space| (space, "random"));
        let load =
            format!("--key-size 24 --key-space-size {space} --conns 8 --clients 4000 --warm-up 0s");
        bench.run(
            server,
            &format!("put {load} --order {order} --val-size 64 --total {keys}"),
        )?;
        let measured = self.scenarios.iter().map(|(name, command)| {
            bench.settle();
            let words = format!("{command} {load} --order random --duration {time}");
            let run = || by_thread(&members, bench, &words, 1.0);
            Ok(Measured {
                scenario: format!("{name}, 1 million keys, 4,000 clients, slow disk").leak(),
                report: with_slow_disk(server.process_id(), &server.data(), SLOW_DISK, run)?,
            })
        });
        measured.collect()
    }
}

fn in_cluster(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
    time: &str,
) -> Result<Measured, Failure> {
    let put = "put --key-size 24 --key-space-size 1000 --conns 9 --clients 1000 --warm-up 0s";
    let members = contender.start_members(repo, 3)?;
    Ok(Measured {
        scenario: "put, 1,000 keys, 1,000 clients, the busiest of three members",
        report: by_thread(&members, bench, &format!("{put} --duration {time}"), 1.0)?,
    })
}

/// Runs a measurement, and adds the ceiling and the CPU time of each thread for an operation, which
/// has so many responses. Of several members the highest counts.
pub(super) fn by_thread(
    members: &[Server],
    bench: &Bench,
    words: &str,
    responses: f64,
) -> Result<Value, Failure> {
    let patience = Patience::USUAL.once_if(bench.quick);
    patience.measure(|| once_by_thread(members, bench, &with_own_seed(words), responses))
}

/// Adds a new seed to a run with random keys.
fn with_own_seed(words: &str) -> String {
    let seed = new_seed();
    words.replace("--order random", &format!("--order random --seed {seed}"))
}

/// The same without a second attempt.
pub(super) fn once_by_thread(
    members: &[Server],
    bench: &Bench,
    words: &str,
    responses: f64,
) -> Result<Value, Failure> {
    let read = || Vec::from_iter(members.iter().map(|member| cpu_ns(member.process_id())));
    let (before, synced) = (read(), members[0].wal_syncs());
    let disk_bytes = disk_read_bytes(members[0].process_id());
    let mut report = bench.run_on(members, words)?;
    let after = read();
    // It has no such threads.
    if members[0].kind == Kind::Etcd {
        return Ok(report);
    }
    let operations = report["answers"].as_f64().unwrap_or(0.0) / responses;
    let us = |at: usize| {
        let each = after.iter().zip(&before);
        let ns = each
            .map(|(after, before)| after[at].saturating_sub(before[at]))
            .max();
        ns.unwrap_or(0) as f64 / 1e3 / operations
    };
    for (at, name) in THREADS.iter().enumerate() {
        report["findings"][name] = us(at).into();
    }
    if !words.starts_with("range") && !words.starts_with("lease") {
        report["findings"]["batch"] = (operations / (members[0].wal_syncs() - synced)).into();
    }
    if words.starts_with("range") {
        let bytes = disk_read_bytes(members[0].process_id()) - disk_bytes;
        report["findings"][DISK_READS] = (bytes / PAGE_BYTES / operations).into();
    }
    report["findings"]["ceiling"] = (1e3 / (0..WORKERS).map(us).fold(0.0, f64::max)).into();
    Ok(report)
}

/// Findings with the CPU time of a server during some work, in all and by thread.
pub(super) fn cpu_ms_during(
    server: &Server,
    work: impl FnOnce() -> Result<(), Failure>,
) -> Result<Value, Failure> {
    let before = cpu_ns(server.process_id());
    work()?;
    let after = cpu_ns(server.process_id());
    let ms = |at: usize| after[at].saturating_sub(before[at]) as f64 / 1e6;
    let mut findings = Value::default();
    findings["cpu_ms"] = (0..THREADS.len()).map(ms).sum::<f64>().into();
    if server.kind != Kind::Etcd {
        for (at, name) in THREADS.iter().enumerate() {
            findings[format!("{name}_ms")] = ms(at).into();
        }
    }
    Ok(findings)
}

/// What a process has read from the disk so far. Not a number if the kernel does not count that.
fn disk_read_bytes(process: u32) -> f64 {
    let counters = fs::read_to_string(format!("/proc/{process}/io")).unwrap_or_default();
    let bytes = counters
        .lines()
        .find_map(|line| line.strip_prefix("read_bytes: ")?.parse().ok());
    bytes.unwrap_or(f64::NAN)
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
