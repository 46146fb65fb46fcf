//! Measures writes, watches, memory and a start with keys as users name them.

use std::slice;

use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, End, Kind, Server};
use super::store::{FIRST_KEY, start_again};
use super::threads::{by_thread, once_by_thread};
use super::watched::anonymous_bytes;
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
1,000 clients create a million keys with values of 8 bytes on one member, in random order but for the ascending ones. After a clean stop and a cold start they send Kubernetes' transaction for random keys, for 2 s.
Numbers have 24 bytes. The other forms have 64, and are generated too: pods are named as in Kubernetes, with 12 in a workload and 20 workloads in a namespace, replicas the same with 120 in a workload, and ids end with 43 random hexadecimal digits.
The applier's time is measured as in [threads](#threads), without the slow disk. The memory is taken before the transactions.
etcd creates only pods, and only 50,000, which is to its advantage.
The rows with watches each have a new server, and put random ones of 100,000 pods for 2 s. Exactly one watch sees each put.

";

const LOAD: &str = "--prefix /registry/pods/ --val-size 8 --conns 8 --clients 1000 --warm-up 0s";

/// The name of a form, its flags, and the order in which its keys are created.
type Form = (&'static str, &'static str, &'static str);

const FORMS: [Form; 5] = [
    ("pods", "--key-form pods --key-size 64", "shuffled"),
    ("replicas", "--key-form replicas --key-size 64", "shuffled"),
    ("ids", "--key-form ids --key-size 64", "shuffled"),
    ("numbers", "--key-size 24", "shuffled"),
    ("ascending numbers", "--key-size 24", "sequential"),
];

const WATCHES: [(&str, &str); 2] = [
    (
        "pods: puts with 1,000 watched ranges",
        "--watchers 1000 --target range",
    ),
    (
        "pods: puts with 100,000 watched keys",
        "--watchers 100000 --target each",
    ),
];

/// Runs all scenarios.
pub(super) fn key_forms(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let keys = bench.keys(1_000_000);
    let (forms, keys) = match contender.kind {
        Kind::Etcd => (&FORMS[..1], keys / 20),
        _ => (&FORMS[..], keys),
    };
    let mut all = Vec::new();
    for form in forms {
        all.extend(measure(contender.start(repo)?, bench, *form, keys)?);
    }
    for (scenario, watches) in WATCHES {
        let pods = FORMS[0].1;
        let words = format!("watch {watches} {LOAD} {pods} --key-space-size 100000 --duration 2s");
        let report = once_by_thread(&[contender.start(repo)?], bench, &words, 1.0)?;
        all.push(Measured { scenario, report });
    }
    Ok(all)
}

fn measure(
    mut server: Server,
    bench: &Bench,
    (name, flags, order): Form,
    keys: u64,
) -> Result<[Measured; 2], Failure> {
    let load = format!("{LOAD} {flags} --key-space-size {keys}");
    let memory = |server: &Server| anonymous_bytes(server.process_id()).unwrap_or(0);
    let empty = memory(&server);
    let put = format!("put {load} --order {order} --total {keys}");
    let mut created = once_by_thread(slice::from_ref(&server), bench, &put, 1.0)?;
    bench.client(&server, &format!("put {FIRST_KEY} first"))?;
    let mut started = start_again(&mut server, bench, End::Stop)?;
    bench.settle();
    // It has too few keys for a comparison of these.
    if server.kind != Kind::Etcd {
        let per_key = memory(&server).saturating_sub(empty) as f64 / keys as f64;
        created["findings"]["memory_per_key_after_start_bytes"] = per_key.into();
        created["findings"]["start_s"] = started["start_s"].take();
    }
    let txn = format!("txn {load} --order random --duration 2s");
    let updated = by_thread(slice::from_ref(&server), bench, &txn, 1.0)?;
    Ok(
        [("new keys", created), ("transactions", updated)].map(|(what, report)| Measured {
            scenario: format!("{name}: {what}").leak(),
            report,
        }),
    )
}
