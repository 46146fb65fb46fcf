//! Measures a store with a long history: its compactions, a hash, a list, a start and idle memory.

use std::time::{Duration, Instant};
use std::{slice, thread};

use serde_json::{Value, json};

use super::measure::{Bench, new_seed};
use super::recovery::Setup;
use super::scenario::Measured;
use super::server::{Contender, End, Kind, Server};
use super::store::{FIRST_KEY, compact, found, start_again};
use super::threads::{cpu_ms_during, once_by_thread};
use super::watched::{anonymous_bytes, mib};
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
A million [pods](#key-forms) with values of 256 bytes were overwritten two million times at random, and compacted. Each server restores the same snapshot of that, with `--bump-revision`, so that all keys are old.
The list has every fourth page, and for etcd every hundredth. A compaction is measured until it reports its end, without other calls. Files are rewritten later, which is not counted.
The puts come from 1,000 clients as fast as they can, for 3 s, right after the call that compacts a million overwrites. A server that puts the work off looks better there. etcd is left out where it would need these overwrites.
In the last row, 16,000 clients put 3 kB to 1,000 keys of a new server for 2 s. Go may return more later.

";

const PODS: &str = "--prefix /registry/pods/ --key-form pods --key-size 64";
const CROWD: &str = "put --conns 64 --clients 16000 --val-size 3000 --key-space-size 1000 --warm-up 0s --duration 2s";
const COMPACTION_TIMEOUT: Duration = Duration::from_secs(600);

/// Runs all scenarios.
pub(super) fn aged(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let keys = bench.keys(1_000_000);
    let mut server = restored(
        &Setup {
            repo,
            contender,
            bench,
        },
        keys,
    )?;
    let mut all = vec![found(
        "start, files not in memory",
        start_again(&mut server, bench, End::Stop)?,
    )];
    let stride = if contender.kind == Kind::Etcd { 100 } else { 4 };
    // The first brings the values into the page cache.
    let pages = format!("pages {PODS} --key-space-size {keys} --stride {stride}");
    bench.run(&server, &pages)?;
    all.push(Measured {
        scenario: "list of keys, pages of 500",
        report: bench.run(&server, &pages)?,
    });
    let overwrite = |total: u64| bench.run(&server, &format!("{} --total {total}", put(keys)));
    overwrite(keys / 100)?;
    all.push(found(
        "compaction of 10,000 overwrites",
        compaction(&server, bench)?,
    ));
    // At the compact revision the hash is known already.
    overwrite(1)?;
    let hash = || bench.client(&server, "endpoint hashkv").map(drop);
    all.push(found("HashKV", cpu_ms_during(&server, hash)?));
    if contender.kind != Kind::Etcd {
        overwrite(keys)?;
        all.push(found(
            "compaction of a million overwrites",
            compaction(&server, bench)?,
        ));
        overwrite(keys)?;
        compact(&server, bench)?;
        let words = format!("{} --duration 3s", put(keys));
        let report = once_by_thread(slice::from_ref(&server), bench, &words, 1.0)?;
        all.push(Measured {
            scenario: "puts beside a compaction",
            report,
        });
    }
    drop(server);
    all.push(found(
        "idle for 5 s after a crowd",
        idle_memory(&contender.start(repo)?, bench)?,
    ));
    Ok(all)
}

fn put(keys: u64) -> String {
    let seed = new_seed();
    format!(
        "put {PODS} --key-space-size {keys} --conns 8 --clients 1000 --warm-up 0s --seed {seed}"
    )
}

fn restored(setup: &Setup<'_>, keys: u64) -> Result<Server, Failure> {
    let bench = setup.bench;
    let snapshot = setup.snapshot_of(&format!("{keys}-aged.db"), |server| {
        bench.run(
            server,
            &format!("{} --order shuffled --total {keys}", put(keys)),
        )?;
        bench.run(server, &format!("{} --total {}", put(keys), 2 * keys))?;
        compact(server, bench)
    })?;
    let mut server = setup.empty_server()?;
    setup.restore(
        &snapshot,
        &server,
        &["--bump-revision=1000000000", "--mark-compacted"],
    )?;
    server.start_again()?;
    bench.client(&server, &format!("get {FIRST_KEY}"))?;
    // It does the marked compaction only now.
    if server.kind == Kind::Etcd {
        wait_for_compactions(&server, 1.0)?;
    }
    Ok(server)
}

fn compaction(server: &Server, bench: &Bench) -> Result<Value, Failure> {
    bench.settle();
    let before = server.compactions();
    cpu_ms_during(server, || {
        compact(server, bench)?;
        wait_for_compactions(server, before + 1.0)
    })
}

fn wait_for_compactions(server: &Server, count: f64) -> Result<(), Failure> {
    let began = Instant::now();
    while server.compactions() < count {
        if began.elapsed() > COMPACTION_TIMEOUT {
            return Err(Failure::Text("a compaction does not end".to_owned()));
        }
        // Each question costs the server CPU time.
        thread::sleep(Duration::from_millis(50).max(began.elapsed() / 10));
    }
    Ok(())
}

fn idle_memory(server: &Server, bench: &Bench) -> Result<Value, Failure> {
    bench.run(server, CROWD)?;
    (0..5).for_each(|_| bench.settle());
    Ok(json!({ "memory_mib": anonymous_bytes(server.process_id()).map(mib) }))
}
