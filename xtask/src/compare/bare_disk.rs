//! Measures the stalls of the disk itself, as a control for [`stalls`](super::stalls).
//!
//! No server runs. One thread does the least that a log can do, and another writes like background work.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rustix::fs::{Advice, fadvise};
use serde_json::{Value, json};

use super::free_pages::Reports;
use super::measure::Bench;
use super::scenario::Measured;
use super::server::Contender;
use super::stalls::summary;
use super::steal::Ticks;
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
The control for [stalls](#stalls): the same disk without a server. 1,000 records a second are due, and each waits for the next write and sync of one block of 4 kB.
Beside that, a thread writes files of 8 MiB and syncs each MiB, in place of a snapshot or of `defrag`. It reads nothing, and leaves nothing in the page cache. The worst window of 10 s counts.
The last row writes no files. A virtual machine with free page reporting hands freed memory back to its host, and its disk may wait for each of these `reports`. Evicting files from the page cache frees memory too.

";

const RECORD_INTERVAL: Duration = Duration::from_millis(1);
const FILE_MIB: u32 = 8;
/// Memory that is freed for each millisecond of a window, so that a quick run needs little.
const FREED_BYTES_PER_MS: usize = 200_000;

/// What is written beside the log.
struct Load {
    scenario: &'static str,
    mib_per_second: u32,
    windows: u32,
}

const LOADS: [Load; 3] = [
    Load {
        scenario: "syncs beside nothing",
        mib_per_second: 0,
        windows: 3,
    },
    Load {
        scenario: "syncs beside 60 s of writing 128 MiB/s",
        mib_per_second: 128,
        windows: 6,
    },
    Load {
        scenario: "syncs beside 30 s of replacing those files at 200 MiB/s",
        mib_per_second: 200,
        windows: 3,
    },
];

/// Runs all scenarios.
pub(super) fn bare_disk(
    repo: &Repo,
    _: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let folder = repo.path(format!("target/compare/disk-{}", std::process::id()));
    let window = Duration::from_millis(if bench.quick { 100 } else { 10_000 });
    let measured = fs::create_dir_all(&folder).and_then(|()| measure(&folder, window));
    let _ = fs::remove_dir_all(&folder);
    // The disk frees the files in the meantime.
    thread::sleep(window);
    measured.map_err(|source| Failure::File {
        path: folder.display().to_string(),
        source,
    })
}

fn measure(folder: &Path, window: Duration) -> io::Result<Vec<Measured>> {
    let log = File::create(folder.join("log"))?;
    let sync = || {
        log.write_all_at(&[1; 4096], 0)
            .and_then(|()| log.sync_data())
    };
    let beside = |load: &Load| {
        thread::scope(|scope| {
            let writing = scope.spawn(|| write_files(folder, load, window * load.windows));
            let windows = (0..load.windows).map(|_| probe(window, sync));
            let report = summary(&windows.collect::<io::Result<Vec<_>>>()?);
            writing.join().expect("the writer does not panic")?;
            let scenario = load.scenario;
            Ok(Measured { scenario, report })
        })
    };
    let mut measured = LOADS.iter().map(beside).collect::<io::Result<Vec<_>>>()?;
    let freed_bytes = FREED_BYTES_PER_MS * window.as_millis() as usize;
    drop(std::hint::black_box(vec![1_u8; freed_bytes]));
    measured.push(Measured {
        scenario: "syncs after freeing 2 GB of memory",
        report: summary(&[probe(window, sync)?]),
    });
    Ok(measured)
}

/// Writes numbered files for a time, no faster than the rate of the load.
fn write_files(folder: &Path, load: &Load, time: Duration) -> io::Result<()> {
    let Some(interval) = Duration::from_secs(1).checked_div(load.mib_per_second) else {
        return Ok(());
    };
    let (began, piece) = (Instant::now(), vec![1; 1 << 20]);
    for number in (0..).take_while(|_| began.elapsed() < time) {
        // This frees the blocks of an earlier load's file with that number.
        let mut file = File::create(folder.join(format!("{number}")))?;
        for _ in 0..FILE_MIB {
            let step = Instant::now();
            file.write_all(&piece)?;
            file.sync_data()?;
            fadvise(&file, 0, None, Advice::DontNeed)?;
            thread::sleep(interval.saturating_sub(step.elapsed()));
        }
    }
    Ok(())
}

/// Reports how long the records of one window wait from the time when they are due.
fn probe(window: Duration, mut sync: impl FnMut() -> io::Result<()>) -> io::Result<Value> {
    let (reports, ticks, began) = (Reports::now(), Ticks::now(), Instant::now());
    let (mut due, mut waits) = (Duration::ZERO, Vec::new());
    while due < window {
        thread::sleep(due.saturating_sub(began.elapsed()));
        let started = began.elapsed();
        sync()?;
        let ended = began.elapsed();
        while due <= started && due < window {
            waits.push(ended - due);
            due += RECORD_INTERVAL;
        }
    }
    waits.sort();
    let us = |permille: usize| waits[waits.len() * permille / 1_000].as_secs_f64() * 1e6;
    let mut report = json!({
        "answers": waits.len(),
        "latency_us": { "p99": us(990), "p99.9": us(999) },
    });
    ticks.note_in(&mut report);
    reports.note_in(&mut report);
    Ok(report)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_stall_delays_all_records_that_become_due_in_it() {
        let mut stall = Some(Duration::from_millis(100));
        let report = probe(Duration::from_millis(500), || {
            thread::sleep(stall.take().unwrap_or_default());
            Ok(())
        });
        let report = report.unwrap();
        assert_eq!(report["answers"], 500);
        let p99_us = report["latency_us"]["p99"].as_f64();
        assert!(p99_us > Some(90_000.0), "{report}");
    }
}
