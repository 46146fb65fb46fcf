//! The measured work, in groups that each start their own servers.
//!
//! Invariants: no group knows which server it measures, so all get the same data and the same calls.
//! The names of the rows, and `docs/benchmarks.md`, describe these flags: change them together.

use super::tables::{Figure, Headline, LATENCY, THROUGHPUT};
use super::turn::Turn;
use crate::Failure;
use crate::rig::Server;

/// Rows that are measured on the same servers.
pub(super) struct Group {
    pub(super) name: &'static str,
    pub(super) run: fn(&mut Turn<'_>) -> Result<(), Failure>,
}

#[rustfmt::skip]
pub(super) const GROUPS: &[Group] = &[
    Group { name: "clients", run: clients },
    Group { name: "cluster", run: cluster },
    Group { name: "tls", run: tls },
    Group { name: "kubernetes", run: kubernetes },
    Group { name: "watches", run: watches },
    Group { name: "leases", run: leases },
    Group { name: "json", run: json },
    Group { name: "etcd-benchmark", run: etcd_benchmark },
    Group { name: "one-client", run: one_client },
    Group { name: "large", run: large },
];

/// The rows of the README.
#[rustfmt::skip]
pub(super) const HEADLINES: &[Headline] = &[
    ("puts per second: one member, 1,000 clients, 256 bytes", PUT, Figure::Rate),
    ("the same, driven by etcd's own `benchmark`", BENCHMARK_PUT, Figure::Rate),
    ("linearizable gets per second: one member, 1,000 clients", GET, Figure::Rate),
    ("puts per second: three members, TLS, 100 clients, 10 kB", TLS_PUT, Figure::Rate),
    ("one client's put, median, ms", LONE_PUT, Figure::P50),
    ("a page of 500 out of a million keys, median, ms", PAGE, Figure::Amount),
    ("memory with a million keys, MiB", MEMORY, Figure::Amount),
    ("start with a million keys after `kill -9`, s", START, Figure::Amount),
];

const PUT: &str = "put, 1,000 clients";
const GET: &str = "get, 1,000 clients";
const TLS_PUT: &str = "three members, TLS: put of 10 kB, 100 clients";
const BENCHMARK_PUT: &str = "`benchmark put`, 1,000 clients";
const LONE_PUT: &str = "put, one client";
const PAGE: &str = "a page of 500 keys, median, ms";
const MEMORY: &str = "memory, MiB";
const START: &str = "start after `kill -9`, s";

const MANY_CLIENTS: &str = "--conns 12 --clients 1000";
const SMALL_KEYS: u64 = 10_000;
const LARGE_KEYS: u64 = 1_000_000;
const MIB: f64 = (1 << 20) as f64;

/// The group with this name.
pub(super) fn named(name: &str) -> Result<&'static Group, String> {
    GROUPS
        .iter()
        .find(|group| group.name == name)
        .ok_or_else(|| {
            let names = Vec::from_iter(GROUPS.iter().map(|group| group.name));
            format!("no group {name}; there are {}", names.join(", "))
        })
}

/// Writes each key of a small store, so that every get finds a value. Returns the flags of its keys.
fn small_store(turn: &mut Turn<'_>, members: &[Server]) -> Result<String, Failure> {
    let count = turn.scaled(SMALL_KEYS);
    let keys = format!("--key-size 24 --key-space-size {count}");
    turn.fill(members, count, &format!("{keys} --order sequential"))?;
    Ok(keys)
}

fn clients(turn: &mut Turn<'_>) -> Result<(), Failure> {
    let member = turn.program.start::<1>()?;
    let keys = small_store(turn, &member)?;
    turn.load(PUT, &member, &format!("put {keys} {MANY_CLIENTS}"))?;
    turn.load(GET, &member, &format!("range {keys} {MANY_CLIENTS}"))
}

fn cluster(turn: &mut Turn<'_>) -> Result<(), Failure> {
    let members = turn.program.start::<3>()?;
    let load = format!("{} {MANY_CLIENTS}", small_store(turn, &members)?);
    turn.load(
        "three members: put, 1,000 clients",
        &members,
        &format!("put {load}"),
    )?;
    turn.load(
        "three members: get, 1,000 clients",
        &members,
        &format!("range {load}"),
    )
}

fn tls(turn: &mut Turn<'_>) -> Result<(), Failure> {
    let members = turn.program.with_tls().start::<3>()?;
    let put = format!("put --key-size 24 --key-space-size {SMALL_KEYS}");
    let few = format!("{put} --conns 3 --clients 10");
    turn.load("three members, TLS: put, 10 clients", &members, &few)?;
    let large = format!("{put} --val-size 10000 --conns 12 --clients 100");
    turn.load(TLS_PUT, &members, &large)
}

fn kubernetes(turn: &mut Turn<'_>) -> Result<(), Failure> {
    let member = turn.program.start::<1>()?;
    let count = turn.scaled(5_000);
    let pods =
        format!("--prefix /registry/pods/ --key-form pods --key-size 64 --key-space-size {count}");
    let objects = format!("{pods} --val-size 10000");
    turn.fill(&member, count, &format!("{objects} --order shuffled"))?;
    turn.load(
        "list of 100 objects, one client",
        &member,
        &format!("range {pods} --limit 100"),
    )?;
    let writers = format!("{objects} --conns 4 --clients 100");
    turn.load(
        "transaction on an object, 100 clients",
        &member,
        &format!("txn {writers}"),
    )?;
    let watch = format!("watch {writers} --watchers 1 --target all --prev-kv --await-events");
    turn.load(
        "event with the previous object, one watcher",
        &member,
        &watch,
    )
}

fn watches(turn: &mut Turn<'_>) -> Result<(), Failure> {
    let member = turn.program.start::<1>()?;
    let watch = "watch --key-size 24 --conns 10 --await-events";
    let one = format!("{watch} --clients 10 --watchers 1000 --target one --key-space-size 1");
    turn.load("event, 1,000 watchers of one key", &member, &one)?;
    let count = turn.scaled(SMALL_KEYS);
    let each =
        format!("{watch} --clients 100 --watchers {count} --target each --key-space-size {count}");
    turn.load("event, 10,000 watchers of a key each", &member, &each)
}

fn leases(turn: &mut Turn<'_>) -> Result<(), Failure> {
    let member = turn.program.start::<1>()?;
    let lease = format!(
        "lease --leases {} --clients 500 --part",
        turn.scaled(50_000)
    );
    turn.row(
        THROUGHPUT,
        "grant, 500 clients",
        &member,
        &format!("{lease} grant"),
    )?;
    turn.row(
        THROUGHPUT,
        "renewal, 500 streams",
        &member,
        &format!("{lease} renew"),
    )
}

fn json(turn: &mut Turn<'_>) -> Result<(), Failure> {
    let member = turn.program.start::<1>()?;
    let put = format!(
        "put --gateway --key-size 24 --key-space-size {SMALL_KEYS} --conns 100 --clients 100"
    );
    turn.load("put over HTTP/1.1, 100 clients", &member, &put)
}

fn etcd_benchmark(turn: &mut Turn<'_>) -> Result<(), Failure> {
    let [server] = turn.program.start()?;
    let total = turn.scaled(30_000);
    let put =
        format!("put {MANY_CLIENTS} --key-size 24 --key-space-size {SMALL_KEYS} --val-size 256");
    turn.etcd_benchmark(BENCHMARK_PUT, &server, total, &put)?;
    turn.setup
        .client
        .ctl(&server, &format!("put key {}", "v".repeat(256)))?;
    let range = format!("range key {MANY_CLIENTS}");
    turn.etcd_benchmark(
        "`benchmark range` of one key, 1,000 clients",
        &server,
        total,
        &range,
    )
}

fn one_client(turn: &mut Turn<'_>) -> Result<(), Failure> {
    let member = turn.program.start::<1>()?;
    let keys = small_store(turn, &member)?;
    for (work, command) in [(LONE_PUT, "put"), ("get, one client", "range")] {
        let words = turn.lasting(2, &format!("{command} {keys}"));
        turn.row(LATENCY, work, &member, &words)?;
    }
    Ok(())
}

/// Every server restores the same snapshot, because etcd would need minutes for the puts.
fn large(turn: &mut Turn<'_>) -> Result<(), Failure> {
    let (setup, count) = (turn.setup, turn.scaled(LARGE_KEYS));
    let keys = format!("--key-size 24 --key-space-size {count}");
    if !setup.snapshot.exists() {
        let source = setup.tenet.start::<1>()?;
        turn.fill(&source, count, &format!("{keys} --order sequential"))?;
        turn.fill(&source, count / 4, &keys)?;
        setup.client.save(&source[0], &setup.snapshot)?;
    }
    let (server, took) = turn.program.restore(&setup.snapshot)?;
    let mut member = [server];
    turn.amount(
        "restore of the snapshot and first start, s",
        took.as_secs_f64(),
    );
    let pages = turn.bench(PAGE, &member, &format!("pages {keys} --stride 200"))?;
    turn.amount(
        PAGE,
        Figure::P50.of(&pages).expect("a report has latencies"),
    );
    turn.fill(&member, count / 100, &keys)?;
    turn.amount(MEMORY, member[0].memory_bytes()? as f64 / MIB);
    turn.amount("data directory, MiB", member[0].disk_bytes()? as f64 / MIB);
    member[0].kill();
    turn.amount(START, member[0].start_again()?.as_secs_f64());
    maintenance(turn, &member, &keys)
}

fn maintenance(turn: &mut Turn<'_>, member: &[Server; 1], keys: &str) -> Result<(), Failure> {
    let ([server], client) = (member, &turn.setup.client);
    let puts = format!("put {keys} --rate 1000 --conns 4 --clients 100");
    turn.row(
        LATENCY,
        "1,000 puts a second",
        member,
        &turn.lasting(5, &puts),
    )?;
    let words = turn.lasting(5, &puts);
    turn.latency_beside(
        "the same beside snapshots",
        member,
        &words,
        |is_measuring| {
            // Each gets a new name, because freeing the blocks of a replaced file can stall the disk.
            let mut numbers = (0..).take_while(|&number| number == 0 || is_measuring());
            numbers
                .try_for_each(|number| client.save(server, &server.file(&format!("{number}.db"))))
        },
    )?;
    let words = turn.lasting(5, &puts);
    turn.latency_beside("the same beside a compaction", member, &words, |_| {
        client.compact(server)
    })
}
