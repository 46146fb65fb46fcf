//! The benchmark scenarios, in groups that each start with a new server.

use serde_json::{Value, json};

use super::measure::{Bench, cpu_ratio};
use super::server::{Contender, Kind, Server};
use super::watched::Memory;
use super::{
    aged, bare_disk, cold_gets, costly_writes, costs, distance, fan_out, key_forms, leased_keys,
    lists, many_clients, objects, others, overload, queues, recovery, renewals, routing, stalls,
    store, threads, users,
};
use crate::Failure;
use crate::repo::Repo;

/// Scenarios that share a server.
pub(super) struct Group {
    pub(super) name: &'static str,
    /// The servers that are measured.
    pub(super) kinds: &'static [Kind],
    pub(super) run: fn(&Repo, &Contender, &Bench) -> Result<Vec<Measured>, Failure>,
}

impl Group {
    /// The file with its results.
    pub(super) fn file(&self) -> String {
        format!("docs/benchmarks/{}.json", self.name)
    }
}

/// A scenario with its report.
pub(super) struct Measured {
    pub(super) scenario: &'static str,
    pub(super) report: Value,
}

const BOTH: &[Kind] = &[Kind::Tenet, Kind::Etcd];

/// All groups.
pub(super) const GROUPS: &[Group] = &[
    Group {
        name: "steady",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd, Kind::Floor],
        run: steady,
    },
    Group {
        name: "many-clients",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: many_clients::many_clients,
    },
    Group {
        name: "million",
        kinds: BOTH,
        run: million,
    },
    Group {
        name: "watches",
        kinds: BOTH,
        run: watches,
    },
    Group {
        name: "fan-out",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: fan_out::fan_out,
    },
    Group {
        name: "lease",
        kinds: BOTH,
        run: lease,
    },
    Group {
        name: "cluster",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: cluster,
    },
    Group {
        name: "cluster-leases",
        kinds: BOTH,
        run: cluster_leases,
    },
    Group {
        name: "renewals",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: renewals::renewals,
    },
    Group {
        name: "distance",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: distance::distance,
    },
    Group {
        name: "overload",
        kinds: BOTH,
        run: overload::overload,
    },
    Group {
        name: "lists",
        kinds: BOTH,
        run: lists::lists,
    },
    Group {
        name: "store",
        kinds: BOTH,
        run: store::store,
    },
    Group {
        name: "short",
        kinds: &[Kind::Tenet],
        run: store::short,
    },
    Group {
        name: "big-reads",
        kinds: BOTH,
        run: store::big_reads,
    },
    Group {
        name: "many",
        kinds: &[Kind::Tenet],
        run: store::many,
    },
    Group {
        name: "users",
        kinds: BOTH,
        run: users::users,
    },
    Group {
        name: "json",
        kinds: BOTH,
        run: json_puts,
    },
    Group {
        name: "costs",
        kinds: &[Kind::Tenet],
        run: costs::costs,
    },
    Group {
        name: "tracing",
        kinds: &[Kind::Tenet],
        run: costs::tracing,
    },
    Group {
        name: "threads",
        kinds: &[Kind::Tenet, Kind::Earlier],
        run: threads::threads,
    },
    Group {
        name: "routing",
        kinds: &[Kind::Tenet, Kind::Earlier],
        run: routing::routing,
    },
    Group {
        name: "key-forms",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: key_forms::key_forms,
    },
    Group {
        name: "objects",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: objects::objects,
    },
    Group {
        name: "aged",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: aged::aged,
    },
    Group {
        name: "leased-keys",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: leased_keys::leased_keys,
    },
    Group {
        name: "recovery",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: recovery::recovery,
    },
    Group {
        name: "cold-gets",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: cold_gets::cold_gets,
    },
    Group {
        name: "costly-writes",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: costly_writes::costly_writes,
    },
    Group {
        name: "queues",
        kinds: &[Kind::Tenet, Kind::Earlier, Kind::Etcd],
        run: queues::queues,
    },
    Group {
        name: "others",
        kinds: &others::KINDS,
        run: others::others,
    },
    Group {
        name: "bare-disk",
        // One turn in each round. The server is not started.
        kinds: &[Kind::Tenet],
        run: bare_disk::bare_disk,
    },
    // Last, since a group that fails ends the run: one needs the most time and disk, one another build.
    Group {
        name: "stalls",
        kinds: &[Kind::Tenet],
        run: stalls::stalls,
    },
    Group {
        name: "pgo",
        // One turn in each round. It has its own two programs.
        kinds: &[Kind::Tenet],
        run: costs::pgo,
    },
];

/// The scenarios of [`steady`] with the arguments of the load generator. The first ones put the
/// keys that the later ones read.
const STEADY: &[(&str, &str)] = &[
    (
        "put, 8 connections x 1,000 clients",
        "put --conns 8 --clients 1000",
    ),
    (
        "put, 100 connections x 1,000 clients",
        "put --conns 100 --clients 1000",
    ),
    ("put, 1 client", "put --conns 1 --clients 1"),
    (
        "get, linearizable, 8 connections x 1,000 clients",
        "range --conns 8 --clients 1000",
    ),
    (
        "get, linearizable, 100 connections x 1,000 clients",
        "range --conns 100 --clients 1000",
    ),
    (
        "get, serializable, 8 connections x 1,000 clients",
        "range --conns 8 --clients 1000 --consistency s",
    ),
    ("get, linearizable, 1 client", "range --conns 1 --clients 1"),
    (
        "transaction of Kubernetes, 8 connections x 1,000 clients",
        "txn --conns 8 --clients 1000",
    ),
    (
        "transaction with a deadline, 8 connections x 1,000 clients",
        "txn --conns 8 --clients 1000 --timeout 30s",
    ),
    (
        "event for one of 2,000 watchers of a key, 10 connections",
        "watch --watchers 2000 --conns 10 --clients 100 --await-events --key-space-size 1",
    ),
];

/// Measures one kind of call at a time, with keys of 8 bytes and values of 256.
fn steady(repo: &Repo, contender: &Contender, bench: &Bench) -> Result<Vec<Measured>, Failure> {
    let server = contender.start(repo)?;
    let time = if bench.quick { "1s" } else { "5s" };
    let mut measured = Vec::new();
    for (scenario, words) in STEADY {
        // The empty server has no transactions and no watches.
        let is_plain = words.starts_with("put") || words.starts_with("range");
        if contender.kind == Kind::Floor && !is_plain {
            continue;
        }
        let values = if words.starts_with("put") {
            "--val-size 256"
        } else {
            ""
        };
        let words = format!("{words} --key-size 8 {values} --duration {time} --warm-up 1s");
        measured.push(Measured {
            scenario,
            report: bench.run_undisturbed(std::slice::from_ref(&server), &words)?,
        });
        bench.settle();
    }
    Ok(measured)
}

/// Measures the same puts over gRPC and with JSON over HTTP/1.1, with a connection for each client.
/// They take turns, so that a machine that becomes slower or faster favours neither.
fn json_puts(repo: &Repo, contender: &Contender, bench: &Bench) -> Result<Vec<Measured>, Failure> {
    let server = contender.start(repo)?;
    let time = if bench.quick { "1s" } else { "5s" };
    let words = format!(
        "put --conns 100 --clients 100 --key-size 8 --val-size 256 --duration {time} --warm-up 1s"
    );
    let mut measured = Vec::new();
    for _ in 0..2 {
        let grpc = bench.run(&server, &words)?;
        let mut json = bench.run(&server, &format!("{words} --gateway"))?;
        json["findings"]["cpu_over_grpc"] = cpu_ratio(&json, &grpc).into();
        for (scenario, report) in [
            ("put over gRPC, 100 connections x 100 clients", grpc),
            ("put with JSON, 100 connections x 100 clients", json),
        ] {
            measured.push(Measured { scenario, report });
        }
    }
    Ok(measured)
}

/// Puts a million keys of 24 bytes with values of 300, overwrites them, and lists them page by
/// page.
fn million(repo: &Repo, contender: &Contender, bench: &Bench) -> Result<Vec<Measured>, Failure> {
    let keys = if bench.quick { 20_000 } else { 1_000_000 };
    let space = format!("--prefix /registry/pods/ --key-size 24 --key-space-size {keys}");
    let put = format!("put {space} --val-size 300 --conns 8 --clients 500 --warm-up 0s");
    // etcd counts all keys after a page, so 2,000 pages would take it a quarter of an hour. Every
    // 50th is enough to measure a page.
    let stride = if contender.kind == Kind::Etcd { 50 } else { 1 };
    let pages = format!("pages {space} --limit 500 --stride {stride}");

    let server = contender.start(repo)?;
    let mut measured = Vec::new();
    let mut run = |scenario, words: String, server: &Server| -> Result<(), Failure> {
        measured.push(Measured {
            scenario,
            report: bench.run(server, &words)?,
        });
        bench.settle();
        Ok(())
    };
    run(
        "load of a million keys",
        format!("{put} --order sequential --total {keys}"),
        &server,
    )?;
    run(
        "a million random overwrites",
        format!("{put} --order random --total {keys}"),
        &server,
    )?;
    run(
        "pages of 500 at the newest revision",
        pages.clone(),
        &server,
    )?;
    let background = bench.start(
        &server,
        &format!("{put} --order random --rate 5000 --duration 60m"),
    )?;
    run(
        "pages of 500 at the newest revision, under 5,000 puts/s",
        pages.clone(),
        &server,
    )?;
    run(
        "pages of 500 pinned to one revision, under 5,000 puts/s",
        format!("{pages} --pinned"),
        &server,
    )?;
    drop(background);
    Ok(measured)
}

/// Scenarios with watches. An operation is a delivered event, except for puts.
const WATCHES: &[(&str, &str)] = &[
    (
        "put over a million keys without watches",
        "put --conns 8 --clients 100 --key-space-size 1000000 --val-size 256",
    ),
    (
        "put over a million keys beside 10,000 watches of some of them",
        "watch --watchers 10000 --target each --conns 10 --clients 100 --key-space-size 1000000 \
         --val-size 256",
    ),
];

/// Measures watches that receive few events, that are never read, and of the history.
fn watches(repo: &Repo, contender: &Contender, bench: &Bench) -> Result<Vec<Measured>, Failure> {
    let (time, events) = if bench.quick {
        ("1s", 20_000)
    } else {
        ("10s", 1_000_000)
    };
    let mut measured = Vec::new();
    let server = contender.start(repo)?;
    for (scenario, words) in WATCHES {
        let words = format!("{words} --key-size 8 --duration {time}");
        measured.push(Measured {
            scenario,
            report: bench.run(&server, &words)?,
        });
        bench.settle();
    }
    drop(server);
    // Each on a new server, because the peak of the memory is measured.
    let space = format!("--key-space-size 100000 --val-size 1000 --total {events}");
    let server = contender.start(repo)?;
    measured.push(Measured {
        scenario: "a million puts of 1 kB",
        report: with_peak(
            &server,
            bench,
            &format!("put --conns 8 --clients 100 --warm-up 0s {space}"),
        )?,
    });
    drop(server);
    // etcd reads all remaining revisions for every thousand that it sends, which takes more than a
    // quarter of an hour for a million.
    let some = events / 5;
    let space = format!("--key-space-size 100000 --val-size 1000 --total {some}");
    let server = contender.start(repo)?;
    bench.run(
        &server,
        &format!("put --conns 8 --clients 100 --warm-up 0s {space}"),
    )?;
    let history = format!("watch --history --watchers 1 --conns 1 --target all {space}");
    measured.push(Measured {
        scenario: "watches of history, 200,000 events of 1 kB",
        report: bench.run(&server, &history)?,
    });
    drop(server);
    let space = format!("--key-space-size 100000 --val-size 1000 --total {events}");
    let server = contender.start(repo)?;
    let deaf = "watch --watchers 900 --target range --deaf 100 --conns 10 --clients 100";
    measured.push(Measured {
        scenario: "watches of ranges, 900, beside 100 that never read, a million puts of 1 kB",
        report: with_peak(&server, bench, &format!("{deaf} {space}"))?,
    });
    Ok(measured)
}

/// Runs a measurement, and adds the peak of the server's own memory.
fn with_peak(server: &Server, bench: &Bench, words: &str) -> Result<Value, Failure> {
    let memory = Memory::watch(server.process_id());
    let mut report = bench.run(server, words)?;
    let (peak_mib, _) = memory.peak_and_growth_mib();
    report["findings"] = json!({ "memory_peak_mib": peak_mib });
    Ok(report)
}

/// Measures 100,000 leases: grants, renewals, and their expiry within a second; and a lease with
/// 100,000 keys.
fn lease(repo: &Repo, contender: &Contender, bench: &Bench) -> Result<Vec<Measured>, Failure> {
    let leases = if bench.quick { 2_000 } else { 100_000 };
    // The leases are granted first, which takes etcd half a minute on one core. Revoking as many
    // would take it five minutes, so it gets fewer, which is to its advantage.
    let (storm, storm_ttl) = match (bench.quick, contender.kind) {
        (true, _) => (leases, 8),
        (false, Kind::Etcd) => (leases / 4, 60),
        (false, _) => (leases, 60),
    };
    let part = |part: &str| format!("lease --part {part} --leases {leases}");
    let mut measured = Vec::new();
    let server = contender.start(repo)?;
    for (scenario, words) in [
        ("lease grant, 8 connections x 500 clients", part("grant")),
        ("lease renewal, 8 connections x 500 streams", part("renew")),
        (
            "puts, 1,000/s, while a lease with 100,000 keys is revoked",
            part("revoke"),
        ),
    ] {
        let report = bench.run(&server, &words)?;
        measured.push(Measured { scenario, report });
        bench.settle();
    }
    drop(server);
    let server = contender.start(repo)?;
    let words = format!("lease --part storm --leases {storm} --ttl {storm_ttl}");
    measured.push(Measured {
        scenario: "puts, 1,000/s, while leases end within a second: 100,000, of etcd 25,000",
        report: bench.run(&server, &words)?,
    });
    Ok(measured)
}

/// Scenarios of [`cluster`]. Several clients are spread over all members.
const CLUSTER: &[(&str, &str)] = &[
    (
        "three members: put, 99 connections x 1,000 clients",
        "put --conns 99 --clients 1000 --val-size 256",
    ),
    (
        "three members: put, 1 client of the leader",
        "put --conns 1 --clients 1 --val-size 256",
    ),
    (
        "three members: put, 1 client of a follower",
        "put --conns 1 --clients 1 --val-size 256",
    ),
    (
        "three members: get, linearizable, 99 connections x 1,000 clients",
        "range --conns 99 --clients 1000",
    ),
    (
        "three members: get, serializable, 99 connections x 1,000 clients",
        "range --conns 99 --clients 1000 --consistency s",
    ),
    (
        "three members: put of 4 kB, 1 client of the leader",
        "put --conns 1 --clients 1 --val-size 4000",
    ),
    // Last, since a server may take long to recover from it.
    (
        "three members: put, 99 connections x 16,000 clients",
        "put --conns 99 --clients 16000 --val-size 256",
    ),
];

/// Scenarios of [`cluster_leases`], with the number of clients: one, or one for each member.
const HELD_LEASES: &[(&str, usize)] = &[
    (
        "three members: leases of 10 s kept alive by 1 client: 100,000, of etcd 10,000",
        1,
    ),
    (
        "three members: leases of 10 s kept alive by 3 clients: 100,000, of etcd 10,000",
        3,
    ),
];

/// Measures three members, which share the server's core and whose CPU time is added up.
fn cluster(repo: &Repo, contender: &Contender, bench: &Bench) -> Result<Vec<Measured>, Failure> {
    let mut members = contender.start_members(repo, 3)?;
    let time = if bench.quick { "1s" } else { "5s" };
    let mut measured = Vec::new();
    for (scenario, words) in CLUSTER {
        // A single client calls the first member.
        let wants_leader = scenario.ends_with("of the leader");
        members.sort_by_cached_key(|member| member.is_leader() != wants_leader);
        let words = format!("{words} --key-size 8 --duration {time} --warm-up 1s");
        measured.push(Measured {
            scenario,
            report: bench.run_undisturbed(&members, &words)?,
        });
        bench.settle();
    }
    Ok(measured)
}

/// Measures leases that clients of three members keep alive.
fn cluster_leases(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    // On one core etcd renews some 5,000 leases a second, so of 100,000 it would lose most.
    let (leases, ttl_s) = match (bench.quick, contender.kind) {
        (true, _) => (1_000, 2),
        (false, Kind::Etcd) => (10_000, 10),
        (false, _) => (100_000, 10),
    };
    let mut measured = Vec::new();
    for (scenario, clients) in HELD_LEASES {
        let members = contender.start_members(repo, 3)?;
        let words = format!(
            "lease --part hold --leases {leases} --ttl {ttl_s} --conns 1 --clients {clients}"
        );
        measured.push(Measured {
            scenario,
            report: bench.run_on(&members, &words)?,
        });
    }
    Ok(measured)
}
