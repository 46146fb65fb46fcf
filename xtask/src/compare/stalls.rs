//! Measures how much the background work of a large store delays puts and gets.
//!
//! Both run at a fixed rate, in one window of time after the other until the work is done. The
//! worst window counts, so that a stall is not hidden by the length of the work.

use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::free_pages::{Reports, forget_files_calmly, is_calm};
use super::measure::{Bench, new_seed};
use super::scenario::Measured;
use super::server::{Contender, End, Server};
use super::store::{Space, compact, start_again};
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
10 million keys with values of 1 kB, a fifth of them overwritten. 1,000 puts and 500 gets of random keys a second run in windows of 10 s while the work lasts, and the worst window counts.
The worst of many windows is worse than the worst of few, so a quiet store is measured twice: as long as the short works, and for two minutes, about as long as the long ones.
`steal` is the CPU time that the host of the virtual machine took in that window, and `reports` counts how often free memory was handed back to it, which [stops the disk](#bare-disk).
Every 15 s the machine trims its page cache to about 400 MB although memory is free, which causes reports, also without any work. So it is dropped before each kind of work, memory is compacted, and the windows begin after 12 s without a report. Most gets read from the disk.
A window without such a report is `calm`. The worst of those is shown too, from the rounds that have any.
The results depend on the host. On one with a newer EPYC (Zen 5), at fa5b2ef2, p99.9 of puts was 2.8 ms in a quiet store and at most 5.2 ms beside any work, and the start took 0.76 s.
The snapshot is saved to the member's disk. It has more than 10 GB, and so has the one that a new member gets.
That member shares the leader's core. It runs under `nice -n 10`, in place of a processor of its own: at equal priority, calls wait for the core while it replays the log.
Its directory is in memory first, in place of a disk of its own, and then on the leader's disk. In these runs it kept only 64 MiB of the snapshot in the page cache.
`defrag` returns after 30 s, so rewriting may go on at its usual pace beside the snapshot.

";

/// The windows of a quiet store, and of work that is done at once.
const SHORT_WINDOWS: u32 = 3;
/// Two minutes, which a snapshot may take.
const LONG_WINDOWS: u32 = 12;

/// Work that runs beside the puts and gets.
type Work<'a> = &'a (dyn Fn() -> Result<(), Failure> + Sync);

/// Runs all scenarios.
pub(super) fn stalls(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let space = Space::new(bench.keys(10_000_000), 1_000);
    let mut server = contender.start(repo)?;
    space.put_all(&server, bench, "sequential")?;
    space.put(&server, bench, "random", space.keys / 5)?;
    let window = Duration::from_secs(if bench.quick { 1 } else { 10 });
    thread::sleep(window);
    let file = server.data().with_file_name("snapshot.db");
    let ctl = |words: &str| bench.client(&server, words).map(drop);
    // It ends in the middle of its last window.
    let idle = |windows: u32| {
        thread::sleep(window * windows - window / 2);
        Ok(())
    };
    let long_windows = if bench.quick { 1 } else { LONG_WINDOWS };
    // It outlives its work, so that the removal of its files is not measured.
    let (keep, learners) = mpsc::channel();
    let join = |contender: &Contender| {
        let added = contender.add_learner(repo, &server, bench);
        added.map(|added| drop(keep.send(added)))
    };
    let works: [(&str, Work<'_>); 8] = [
        ("nothing", &|| idle(SHORT_WINDOWS)),
        ("a compaction, with a checkpoint of the index", &|| {
            compact(&server, bench).and_then(|()| idle(SHORT_WINDOWS))
        }),
        ("rewriting at full speed (`defrag`)", &|| ctl("defrag")),
        ("ten hashes of all keys", &|| {
            (0..10).try_for_each(|_| ctl("endpoint hashkv"))
        }),
        ("a snapshot", &|| {
            ctl(&format!("snapshot save {}", file.display()))
        }),
        ("nothing, for longer", &|| idle(long_windows)),
        ("a member that catches up on a disk of its own", &|| {
            join(&contender.in_memory())
        }),
        ("one on the leader's disk", &|| join(contender)),
    ];
    let mut measured = Vec::new();
    for (name, work) in works {
        if !bench.quick {
            forget_files_calmly()?;
        }
        let reports = beside(work, || probe(&server, bench, &space, window))?;
        for (calls, report) in ["puts", "gets"].into_iter().zip(reports) {
            let scenario = format!("at size: {calls} beside {name}").leak();
            measured.push(Measured { scenario, report });
        }
        let _ = std::fs::remove_file(&file);
        if let Ok(_learner) = learners.try_recv() {
            remove_learner(&server, bench)?;
        }
    }
    measured.extend(starts(&mut server, bench)?);
    Ok(measured)
}

/// Makes room for another learner.
fn remove_learner(server: &Server, bench: &Bench) -> Result<(), Failure> {
    let members = bench.client(server, "member list")?;
    let learner = members.lines().find(|line| line.ends_with("true"));
    let (id, _) = learner
        .and_then(|line| line.split_once(','))
        .unwrap_or_default();
    bench
        .client(server, &format!("member remove {id}"))
        .map(drop)
}

/// Kills the server and measures its start, twice.
fn starts(server: &mut Server, bench: &Bench) -> Result<[Measured; 2], Failure> {
    let start = |server: &mut Server, scenario| {
        let report = json!({ "findings": start_again(server, bench, End::Kill)? });
        Ok::<_, Failure>(Measured { scenario, report })
    };
    let first = start(
        server,
        "start after kill -9 on one core, files not in memory",
    )?;
    server.allow_both_cores();
    Ok([first, start(server, "second such start on two cores")?])
}

/// Probes until the work is done, and returns the worst reports.
fn beside(
    work: Work<'_>,
    probe: impl Fn() -> Result<[Value; 2], Failure>,
) -> Result<[Value; 2], Failure> {
    thread::scope(|scope| {
        let begin = Instant::now();
        let working = scope.spawn(move || work().map(|()| begin.elapsed()));
        let mut windows = vec![probe()?];
        while !working.is_finished() {
            windows.push(probe()?);
        }
        let took = working.join().expect("the work does not panic")?;
        let (puts, gets): (Vec<_>, Vec<_>) = windows.into_iter().map(Into::into).unzip();
        let mut reports = [summary(&puts), summary(&gets)];
        reports[0]["findings"]["work_s"] = took.as_secs_f64().into();
        Ok(reports)
    })
}

/// The worst of at least one window, with the share of calm ones and the worst of those.
pub(super) fn summary(windows: &[Value]) -> Value {
    let calm = windows.iter().filter(|window| is_calm(window));
    let mut report = worst(windows.iter()).expect("there is a window").clone();
    let findings = &mut report["findings"];
    findings["calm_percent"] = (100 * calm.clone().count() / windows.len()).into();
    findings["calm_latency_us"] = worst(calm).map(|calm| calm["latency_us"].clone()).into();
    report
}

/// Errors are worse than any delay.
fn worst<'a>(windows: impl Iterator<Item = &'a Value>) -> Option<&'a Value> {
    let errors = |report: &Value| report["errors"].as_object().map_or(0, serde_json::Map::len);
    let delay = |report: &Value| report["latency_us"]["p99.9"].as_f64().unwrap_or(0.0);
    let worse = |a: &&Value, b: &&Value| {
        errors(a)
            .cmp(&errors(b))
            .then(delay(a).total_cmp(&delay(b)))
    };
    windows.max_by(worse)
}

/// Runs puts and gets for one window.
fn probe(
    server: &Server,
    bench: &Bench,
    space: &Space,
    window: Duration,
) -> Result<[Value; 2], Failure> {
    // With the same seed the gets would find what was just put or read.
    let seed = new_seed();
    let load = format!("--conns 2 --clients 100 --warm-up 0s --duration {window:?} --seed {seed}");
    let reports = Reports::now();
    let puts = bench.start(server, &format!("put {} --rate 1000 {load}0", space.words))?;
    let gets = bench.start(
        server,
        &format!("range {} --rate 500 {load}1", space.key_words()),
    )?;
    let mut both = [puts.report()?, gets.report()?];
    for window in &mut both {
        reports.note_in(window);
    }
    Ok(both)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slowest_window_counts_unless_calls_failed_in_another() {
        let window = |us: u64, errors| json!({ "latency_us": { "p99.9": us }, "errors": errors });
        let mut windows = Vec::from([5, 400, 20].map(|us| window(us, json!({}))));
        assert_eq!(worst(windows.iter()), windows.get(1));
        windows.insert(0, window(1, json!({ "timeout": 1 })));
        assert_eq!(worst(windows.iter()), windows.first());
    }

    #[test]
    fn the_worst_calm_window_stands_beside_the_worst_of_all() {
        let windows = [(400, 3), (2, 1), (5, 0), (20, 0)].map(|(us, reports)| {
            json!({ "latency_us": { "p99.9": us }, "findings": { "free_page_reports": reports } })
        });
        for (count, percent, calm) in [(4, 50, json!({ "p99.9": 20 })), (2, 0, Value::Null)] {
            let report = summary(&windows[..count]);
            assert_eq!(report["latency_us"]["p99.9"], 400);
            assert_eq!(report["findings"]["calm_percent"], percent);
            assert_eq!(report["findings"]["calm_latency_us"], calm);
        }
    }
}
