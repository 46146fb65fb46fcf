//! Measures Tenet and etcd beside ZooKeeper and NATS JetStream KV.
//!
//! The Go program in `interop/others` starts the clusters and has the scenarios, since Go has a
//! client for each store.

use serde_json::Value;

use super::measure::Bench;
use super::scenario::Measured;
use super::server::{CLIENT_CORE, Contender, Kind, SERVER_CORE};
use crate::Failure;
use crate::repo::Repo;

const ZOOKEEPER: Kind = Kind::Other("zookeeper");
const NATS: Kind = Kind::Other("nats");
/// The stores, in the order of their columns.
pub(super) const KINDS: [Kind; 4] = [Kind::Tenet, Kind::Etcd, ZOOKEEPER, NATS];

/// The folder that `interop/others/install` fills.
const FOLDER: &str = "target/interop/others";

/// What stands above the table.
pub(super) const NOTES: &str = "\
Three members share one core. The load generator is [a Go program](../interop/README.md#other-stores) with 99 connections over all members, 1,000 keys and values of 256 bytes.
Calls are pipelined, and each client uses the members in turn.

| store | client | sync of a put | get, may be stale | get, current |
|---|---|---|---|---|
| Tenet, etcd | etcd's gRPC stubs | `fdatasync` before the acknowledgement, batched | serializable | linearizable |
| ZooKeeper | go-zookeeper | `fdatasync` before the acknowledgement, batched | its usual read | `sync`, then the read: two round trips, and not linearizable, since no quorum confirms the leader |
| NATS JetStream KV | nats.go | `fsync` before the acknowledgement, batched, with `sync_interval: always`; the default is every two minutes | its usual read, from any replica | not measured: it has no linearizable read |

An event counts from the start of the put until a watcher has the value, which takes ZooKeeper's watchers a read. The next put waits for all watchers.
Where the load generator is busy nearly all the time, it limits the rate and sets the latencies: compare the server CPU there.
ZooKeeper is warmed up for 20 s with the JIT compiler C1 alone, because C2 does not finish within a round on the shared core. After a long time with C2 it may be faster than here.
";

/// The contenders that only this group has.
pub(super) fn contenders(repo: &Repo) -> [Contender; 2] {
    [ZOOKEEPER, NATS].map(|kind| {
        let program = repo.path(FOLDER).join(kind.name());
        Contender::new(kind, vec![program.display().to_string()])
    })
}

/// Runs all scenarios.
pub(super) fn others(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    repo.output(".", "bash", ["interop/others/install"])?;
    let times = match (bench.quick, contender.kind) {
        (true, _) => "-time 200ms",
        (false, ZOOKEEPER) => "-time 2s -warm-up 20s",
        (false, _) => "-time 2s -warm-up 1s",
    };
    let words = format!(
        "-c {CLIENT_CORE} {FOLDER}/others -core {SERVER_CORE} -folder target {times} -store {}",
        contender.kind.name()
    );
    let args = words.split(' ').chain(["-program", contender.program()]);
    let results: Vec<Value> = serde_json::from_str(&repo.output(".", "taskset", args)?)
        .map_err(|error| Failure::Text(format!("the report of {FOLDER}/others: {error}")))?;
    let measured = results.iter().map(|result| Measured {
        scenario: result["scenario"].as_str().unwrap_or("?").to_owned().leak(),
        report: result["report"].clone(),
    });
    Ok(measured.collect())
}
