//! Measures the store: memory, bytes written, start times, snapshots, compactions and disk space.
//! All scenarios use one server, since loading a million keys takes long.

use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::free_pages::{Reports, forget_files_calmly};
use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, End, Kind, Server};
use super::watched::{
    Cgroup, Memory, anonymous_bytes, disk_bytes, forget_files, mib, written_bytes,
};
use crate::Failure;
use crate::repo::Repo;

pub(super) const METHOD: &str = "\
A million keys with values of 300 bytes. Snapshots are saved one after the other on the server's disk, each under a new name.
Before them the page cache is dropped, and the [reports of free pages](#bare-disk) that follow are waited for.
The faster server takes more puts beside the compaction, so both are compacted once more before their space is compared.

";

/// The first key. A start is complete when it can be read.
pub(super) const FIRST_KEY: &str = "/registry/pods/000000000";
/// The memory in the scenario with little of it: half of what etcd itself uses for a million keys.
const SHORT_MIB: u64 = 256;

/// A key space, with the arguments for its keys and values.
pub(super) struct Space {
    pub(super) keys: u64,
    pub(super) words: String,
}

impl Space {
    pub(super) fn new(keys: u64, value_bytes: u64) -> Space {
        let words = format!(
            "--prefix /registry/pods/ --key-size 24 --key-space-size {keys} --val-size {value_bytes}"
        );
        Space { keys, words }
    }

    /// Makes as many puts as there are keys.
    pub(super) fn put_all(
        &self,
        server: &Server,
        bench: &Bench,
        order: &str,
    ) -> Result<Value, Failure> {
        self.put(server, bench, order, self.keys)
    }

    /// The arguments for its keys alone.
    pub(super) fn key_words(&self) -> &str {
        self.words
            .rsplit_once(" --val-size")
            .map_or("", |(keys, _)| keys)
    }

    /// Makes so many puts.
    pub(super) fn put(
        &self,
        server: &Server,
        bench: &Bench,
        order: &str,
        total: u64,
    ) -> Result<Value, Failure> {
        let words = &self.words;
        let clients = "--conns 8 --clients 500 --warm-up 0s";
        bench.run(
            server,
            &format!("put {words} {clients} --order {order} --total {total}"),
        )
    }
}

/// Results that do not come from the load generator.
pub(super) fn found(scenario: &'static str, findings: Value) -> Measured {
    Measured {
        scenario,
        report: json!({ "findings": findings }),
    }
}

/// Measures a million keys that are written twice, and what follows.
pub(super) fn store(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let space = Space::new(bench.keys(1_000_000), 300);
    let mut server = contender.start_in(repo, Some(Cgroup::new(None)?))?;
    let mut measured = vec![found(
        "all keys written, then as many overwritten",
        write_twice(&server, bench, &space)?,
    )];
    measured.push(found(
        "start after a clean stop, files not in memory",
        start_again(&mut server, bench, End::Stop)?,
    ));
    space.put(&server, bench, "random", space.keys / 20)?;
    measured.push(found(
        "start after kill -9 under load, files not in memory",
        start_again(&mut server, bench, End::Kill)?,
    ));
    measured.push(snapshot(repo, &server, bench, &space)?);
    measured.extend(compaction(&server, bench, &space)?);
    measured.push(room(&server, bench)?);
    Ok(measured)
}

/// Measures the same writes with little memory. etcd 3.7.1 is left out: it rereads its own file
/// again and again, and no call succeeds within ten minutes.
pub(super) fn short(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let space = Space::new(bench.keys(1_000_000), 300);
    let server = contender.start_in(repo, Some(Cgroup::new(Some(SHORT_MIB))?))?;
    // The kernel kills a server that needs more, and all later calls fail.
    let killed = |_| json!({ "answers": 0, "errors": { "the server was killed": 1 } });
    let loaded = space.put_all(&server, bench, "sequential");
    let overwritten = loaded.and_then(|_| space.put_all(&server, bench, "random"));
    Ok(vec![Measured {
        scenario: "random overwrites of all in 256 MiB, files in memory included",
        report: overwritten.unwrap_or_else(killed),
    }])
}

/// Measures several readers that each read all keys (346 MB) in one response, with a program of
/// `interop`.
pub(super) fn big_reads(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let keys = bench.keys(1_000_000);
    let server = format!("SERVER={}", contender.program());
    let words = [
        &server,
        "go",
        "run",
        "./cmd/bigread",
        "-keys",
        &format!("{keys}"),
    ];
    let report = repo.output("interop/go", "env", words)?;
    let cases: Vec<Value> = serde_json::from_str(&report).unwrap_or_default();
    let number = |case: &Value, name: &str| case[name].as_f64().unwrap_or(0.0);
    let measured = BIG_READS.iter().filter_map(|(scenario, method, slow)| {
        let case = cases.iter().find(|case| {
            case["method"] == *method && case["slow"] == *slow && number(case, "fast") > 1.0
        })?;
        let growth = number(case, "peak_bytes") - number(case, "before_bytes");
        Some(found(
            scenario,
            json!({ "memory_growth_mib": growth / 1_048_576.0 }),
        ))
    });
    Ok(measured.collect())
}

/// The scenarios of [`big_reads`], with the method and the number of slow readers.
const BIG_READS: [(&str, &str, u64); 2] = [
    (
        "everything to each of 5 readers, one at 1 KB/s: Range",
        "Range",
        1,
    ),
    (
        "everything to each of 5 readers, one at 1 KB/s: RangeStream",
        "RangeStream",
        1,
    ),
];

/// Measures ten million keys, each with 100 bytes including the value.
pub(super) fn many(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let space = Space::new(bench.keys(10_000_000), 76);
    let mut server = contender.start(repo)?;
    let empty = anonymous_bytes(server.process_id()).unwrap_or(0);
    let load = space.put_all(&server, bench, "sequential")?;
    bench.settle();
    let full = anonymous_bytes(server.process_id()).unwrap_or(0);
    let mut findings = start_again(&mut server, bench, End::Stop)?;
    bench.settle();
    let again = anonymous_bytes(server.process_id()).unwrap_or(0);
    let per_key = |bytes: u64| bytes.saturating_sub(empty) as f64 / space.keys as f64;
    findings["memory_per_key_bytes"] = per_key(full).into();
    findings["memory_per_key_after_start_bytes"] = per_key(again).into();
    Ok(vec![
        Measured {
            scenario: "load of keys of 100 bytes with their values",
            report: load,
        },
        found("keys of 100 bytes with their values", findings),
    ])
}

fn write_twice(server: &Server, bench: &Bench, space: &Space) -> Result<Value, Failure> {
    let memory = Memory::watch(server.process_id());
    space.put_all(server, bench, "sequential")?;
    space.put_all(server, bench, "random")?;
    bench.settle();
    let (peak_mib, _) = memory.peak_and_growth_mib();
    let cgroup_peak = server.cgroup.as_ref().and_then(Cgroup::peak_bytes);
    Ok(json!({
        "memory_peak_mib": peak_mib,
        "cgroup_peak_mib": cgroup_peak.map(mib),
        "written_mib": written_bytes(server.process_id()).map(mib),
    }))
}

/// Ends the server, drops the page cache, and measures the time from exec to the first correct
/// response to a linearizable read.
pub(super) fn start_again(server: &mut Server, bench: &Bench, how: End) -> Result<Value, Failure> {
    let read = |server: &Server| -> Result<Value, Failure> {
        let answer = bench.client(server, &format!("get {FIRST_KEY} -w json"))?;
        let answer: Value = serde_json::from_str(&answer).unwrap_or_default();
        Ok(answer["kvs"][0].clone())
    };
    if matches!(how, End::Stop) {
        // A member that is stopped during a flush makes no last one, and its start replays the log.
        bench.settle();
    }
    let before = read(server)?;
    server.end(how);
    forget_files()?;
    let begin = Instant::now();
    server.start_again()?;
    let after = read(server)?;
    let start_s = begin.elapsed().as_secs_f64();
    if before != after || before.is_null() {
        return Err(Failure::Text(format!(
            "{FIRST_KEY} was {before} and is {after} after a restart"
        )));
    }
    Ok(json!({ "start_s": start_s }))
}

/// Takes snapshots one after the other while clients write. For the first, no file is in the page
/// cache.
fn snapshot(
    repo: &Repo,
    server: &Server,
    bench: &Bench,
    space: &Space,
) -> Result<Measured, Failure> {
    let mut files = Vec::new();
    // To replace a file would free its blocks, and the wait for that is the disk's, whatever the server.
    let mut save = || {
        let file = repo.path(format!("target/compare/snapshot-{}.db", files.len()));
        let saved = bench.client(server, &format!("snapshot save {}", file.display()));
        files.push(file);
        saved
    };
    match bench.quick {
        true => forget_files()?,
        false => forget_files_calmly()?,
    }
    let reports = Reports::now();
    let memory = Memory::watch(server.process_id());
    let time = if bench.quick { "1s" } else { "5s" };
    let puts = format!(
        "put {} --conns 4 --clients 100 --rate 1000 --warm-up 0s --duration {time}",
        space.words
    );
    let puts = bench.start(server, &puts)?;
    let begin = Instant::now();
    save()?;
    let snapshot_s = begin.elapsed().as_secs_f64();
    let (_, growth_mib) = memory.peak_and_growth_mib();
    while begin.elapsed() < Duration::from_secs(if bench.quick { 1 } else { 5 }) {
        save()?;
    }
    let mut report = puts.report()?;
    report["findings"] = json!({ "snapshot_s": snapshot_s, "memory_growth_mib": growth_mib });
    reports.note_in(&mut report);
    for file in files {
        let _ = std::fs::remove_file(file);
    }
    Ok(Measured {
        scenario: "puts, 1,000/s, beside snapshots",
        report,
    })
}

/// Measures as many puts as possible, beside gets and ranges at a fixed rate: first before the
/// compaction of everything that was overwritten, and then from its start on.
fn compaction(server: &Server, bench: &Bench, space: &Space) -> Result<Vec<Measured>, Failure> {
    let before = mixed(server, bench, space)?;
    compact(server, bench)?;
    let [mut puts, gets, ranges] = mixed(server, bench, space)?;
    let rate = |report: &Value| report["throughput_per_s"].as_f64().unwrap_or(0.0);
    puts["findings"]["throughput_kept"] = (rate(&puts) / rate(&before[0])).into();
    let scenarios = [
        (
            "puts, as many as can be, while what was overwritten is compacted",
            puts,
        ),
        ("gets, 500/s, meanwhile", gets),
        ("ranges of 500 keys, 100/s, meanwhile", ranges),
    ];
    Ok(scenarios
        .map(|(scenario, report)| Measured { scenario, report })
        .into())
}

/// Compacts at the newest revision.
pub(super) fn compact(server: &Server, bench: &Bench) -> Result<(), Failure> {
    let answer = bench.client(server, &format!("get {FIRST_KEY} -w json"))?;
    let answer: Value = serde_json::from_str(&answer).unwrap_or_default();
    bench
        .client(server, &format!("compact {}", answer["header"]["revision"]))
        .map(drop)
}

/// Runs puts, gets and ranges of 500 keys at the same time, and returns their reports.
fn mixed(server: &Server, bench: &Bench, space: &Space) -> Result<[Value; 3], Failure> {
    let time = if bench.quick { "1s" } else { "10s" };
    let start = |words: &str| {
        let words = format!("{words} --warm-up 0s --duration {time}");
        bench.start(server, &words)
    };
    let keys = space.key_words();
    let puts = start(&format!("put {} --conns 4 --clients 100", space.words))?;
    let gets = start(&format!("range {keys} --conns 2 --clients 50 --rate 500"))?;
    let ranges = start(&format!(
        "range {keys} --limit 500 --conns 2 --clients 50 --rate 100"
    ))?;
    Ok([puts.report()?, gets.report()?, ranges.report()?])
}

/// Measures the disk space of the data a minute after another compaction, without the WAL. etcd is
/// defragmented before, which Tenet does not need.
fn room(server: &Server, bench: &Bench) -> Result<Measured, Failure> {
    compact(server, bench)?;
    thread::sleep(Duration::from_secs(if bench.quick { 5 } else { 60 }));
    if server.kind == Kind::Etcd {
        bench.client(server, "defrag")?;
    }
    let bytes = disk_bytes(&server.data(), "wal");
    Ok(found(
        "the store a minute after a compaction (etcd: after a defragmentation)",
        json!({ "disk_mib": mib(bytes) }),
    ))
}
