//! Measures writes, memory and a start with many keys that have leases, as the events of Kubernetes do.

use std::time::Instant;

use serde_json::json;

use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, End, Kind, Server};
use super::store::{FIRST_KEY, start_again};
use super::threads::{NEW_KEYS, by_thread};
use super::watched::anonymous_bytes;
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
One member has a million keys with leases; etcd has 100,000, which is to its advantage. Keys have 24 bytes and values 64. Each lease takes 1,000 puts in a row, as in Kubernetes.
Then 4,000 clients put random keys for 2 s. The applier's time is measured as in [threads](#threads), without the slow disk.
The memory is taken before these puts, and includes the buffers for the clients and the log. The start follows them.
The overwrites and the delete have another server, on which one lease has all keys at first.

";

const LEASES: &str = "--leases 10000";
const PUT: &str = "put --key-size 24 --val-size 64 --conns 8 --clients 4000 --warm-up 0s";

/// Runs all scenarios.
pub(super) fn leased_keys(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let keys = bench.keys(1_000_000) / if contender.kind == Kind::Etcd { 10 } else { 1 };
    let start = || {
        let server = contender.start(repo)?;
        bench.run(&server, &format!("lease --part grant {LEASES} --ttl 3600"))?;
        Ok::<_, Failure>(server)
    };
    let mut all = add_keys(start()?, bench, keys)?;
    all.extend(change_keys(&start()?, bench, keys)?);
    Ok(all)
}

fn add_keys(mut server: Server, bench: &Bench, keys: u64) -> Result<Vec<Measured>, Failure> {
    let put = format!("{PUT} --key-space-size {NEW_KEYS}");
    let memory = || anonymous_bytes(server.process_id()).unwrap_or(0);
    let empty = memory();
    bench.run(&server, &format!("{put} {LEASES} --total {keys}"))?;
    bench.settle();
    let per_key = memory().saturating_sub(empty) as f64 / keys as f64;
    let leased = puts(
        &server,
        bench,
        "new key with a lease",
        &format!("{put} {LEASES}"),
    )?;
    let plain = puts(&server, bench, "new key without a lease", &put)?;
    // Last, since a start leaves free space in all leaves of the index, which makes the next puts cheaper.
    bench.client(&server, &format!("put {FIRST_KEY} first"))?;
    let mut findings = start_again(&mut server, bench, End::Stop)?;
    // With so few keys, it would be mostly the buffers for the clients.
    if server.kind != Kind::Etcd {
        findings["memory_per_key_bytes"] = per_key.into();
    }
    let started = Measured {
        scenario: "leased keys, and a start after a clean stop",
        report: json!({ "findings": findings }),
    };
    Ok(vec![leased, plain, started])
}

fn change_keys(server: &Server, bench: &Bench, keys: u64) -> Result<Vec<Measured>, Failure> {
    let put = format!("{PUT} --key-space-size {keys}");
    let keep = format!("{put} --leases 1");
    bench.run(server, &format!("{keep} --order sequential --total {keys}"))?;
    let kept = puts(server, bench, "overwrite with the same lease", &keep)?;
    let moved = puts(
        server,
        bench,
        "overwrite with another lease",
        &format!("{put} {LEASES}"),
    )?;
    bench.settle();
    let began = Instant::now();
    bench.client(server, &format!("del --range 0 {:024}", keys.min(100_000)))?;
    let deleted = Measured {
        scenario: "delete of a range of 100,000 leased keys",
        report: json!({ "findings": { "work_s": began.elapsed().as_secs_f64() } }),
    };
    Ok(vec![kept, moved, deleted])
}

fn puts(
    server: &Server,
    bench: &Bench,
    scenario: &'static str,
    put: &str,
) -> Result<Measured, Failure> {
    bench.settle();
    let words = format!("{put} --order random --duration 2s");
    let report = by_thread(std::slice::from_ref(server), bench, &words, 1.0)?;
    Ok(Measured { scenario, report })
}
