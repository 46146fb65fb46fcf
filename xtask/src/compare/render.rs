//! Generates `docs/benchmarks.md` from the files in `docs/benchmarks/`.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde_json::Value;

use super::others;
use super::scenario::GROUPS;
use super::server::Kind;
use super::steal::Patience;
use super::threads::{DISK_READS, ROUTER, THREADS};
use crate::repo::Repo;
use crate::{Failure, say};

const DOCUMENT: &str = "docs/benchmarks.md";

/// A number in a report.
struct Figure {
    /// The name of the row.
    name: &'static str,
    /// Its place in the report.
    pointer: &'static str,
    /// The factor from the report's unit to that of the row.
    scale: f64,
}

const CPU: Figure = Figure {
    name: "server CPU, us per operation",
    pointer: "/server_cpu_us_per_answer",
    scale: 1.0,
};
const THROUGHPUT: Figure = Figure {
    name: "operations per second",
    pointer: "/throughput_per_s",
    scale: 1.0,
};
const P50: Figure = Figure {
    name: "p50, ms",
    pointer: "/latency_us/p50",
    scale: 1e-3,
};
const P99: Figure = Figure {
    name: "p99, ms",
    pointer: "/latency_us/p99",
    scale: 1e-3,
};
const P999: Figure = Figure {
    name: "p99.9, ms",
    pointer: "/latency_us/p99.9",
    scale: 1e-3,
};
const SLOWEST: Figure = Figure {
    name: "slowest, ms",
    pointer: "/latency_us/max",
    scale: 1e-3,
};
const PEAK: Figure = Figure {
    name: "resident memory at its highest, MiB",
    pointer: "/server_resident_peak_kib",
    scale: 1.0 / 1024.0,
};
const CPU_PER_PUT: Figure = Figure {
    name: "server CPU, us per put",
    pointer: "/findings/server_cpu_us_per_put",
    scale: 1.0,
};
const PUTS_SEEN: Figure = Figure {
    name: "puts in all",
    // Each put is an event for each of the 1,000 watchers.
    pointer: "/answers",
    scale: 1e-3,
};
const RESIDENT: Figure = Figure {
    name: "resident memory, MiB",
    pointer: "/server_resident_kib",
    scale: 1.0 / 1024.0,
};

const GONE: Figure = Figure {
    name: "all gone after the first was due, s",
    pointer: "/findings/gone_after_first_due_s",
    scale: 1.0,
};
const REVOKE: Figure = Figure {
    name: "answer to the revoke, s",
    pointer: "/findings/revoke_s",
    scale: 1.0,
};
const LOST: Figure = finding("leases lost", "/findings/leases_lost");
const KEPT: Figure = finding("part of the puts before", "/findings/throughput_kept");
const START: Figure = finding(
    "from exec to the first right answer, s",
    "/findings/start_s",
);
const LISTED: Figure = finding("from exec to the last page, s", "/findings/listed_s");
const SNAPSHOT: Figure = finding("the first snapshot, s", "/findings/snapshot_s");
const MEMORY_PEAK: Figure = finding(
    "memory of its own at its highest, MiB",
    "/findings/memory_peak_mib",
);
const CGROUP_PEAK: Figure = finding(
    "the same with files in memory, MiB",
    "/findings/cgroup_peak_mib",
);
const GROWTH: Figure = finding(
    "growth of memory of its own, MiB",
    "/findings/memory_growth_mib",
);
const WRITTEN: Figure = finding(
    "written to the disk, log included, MiB",
    "/findings/written_mib",
);
const DISK: Figure = finding("on the disk, log apart, MiB", "/findings/disk_mib");
const PER_KEY: Figure = finding("memory per key, bytes", "/findings/memory_per_key_bytes");
const PER_KEY_AGAIN: Figure = finding(
    "memory per key after a start, bytes",
    "/findings/memory_per_key_after_start_bytes",
);

const STEAL: Figure = finding("steal, %", "/findings/steal_percent");
const REPORTS: Figure = finding("reports", "/findings/free_page_reports");
const CALM: Figure = finding("calm windows, %", "/findings/calm_percent");
const CALM_P999: Figure = Figure {
    name: "p99.9 when calm, ms",
    pointer: "/findings/calm_latency_us/p99.9",
    scale: 1e-3,
};
const WORK: Figure = finding("the work takes, s", "/findings/work_s");
const STOP: Figure = finding("from SIGTERM to the exit, s", "/findings/stop_s");
const RESTORE: Figure = finding("the restore alone, s", "/findings/work_s");

const APPLIER: Figure = finding("applier, us per operation", "/findings/applier");
const LOG: Figure = finding("log, us per operation", "/findings/log");
const STORE: Figure = finding("store, us per operation", "/findings/store");
const CPU_MS: Figure = finding("server CPU, ms", "/findings/cpu_ms");
const APPLIER_MS: Figure = finding("applier, ms", "/findings/applier_ms");
const MEMORY: Figure = finding("memory of its own, MiB", "/findings/memory_mib");
const ELECTIONS: Figure = finding("leader changes", "/findings/leader_changes");

const JSON_COST: Figure = finding("server CPU over that of gRPC", "/findings/cpu_over_grpc");
const ALL_ANSWERED: Figure = finding("until the last is logged in, s", "/elapsed_s");
const ELAPSED: Figure = finding("until the last has ended, s", "/elapsed_s");
const GENERATOR: Figure = finding("load generator busy, %", "/findings/generator_busy_percent");
const GENERATOR_CPU: Figure = finding(
    "load generator's CPU, us per operation",
    "/client_cpu_us_per_answer",
);
const OVER_PEAK: Figure = finding("throughput over own peak", "/findings/throughput_kept");
const JIT: Figure = finding("JIT compilers busy, %", "/findings/jit_busy_percent");

/// A number from the report's findings, without scaling.
const fn finding(name: &'static str, pointer: &'static str) -> Figure {
    Figure {
        name,
        pointer,
        scale: 1.0,
    }
}

/// The numbers that are shown for a scenario of the store.
fn figures_of_store(scenario: &str) -> Option<&'static [Figure]> {
    Some(match scenario {
        scenario if scenario.starts_with("all keys") => &[MEMORY_PEAK, CGROUP_PEAK, WRITTEN],
        scenario if scenario.starts_with("start") => &[START],
        scenario if scenario.starts_with("10 million keys") => &[START, MEMORY_PEAK],
        scenario if scenario.starts_with("stop") => &[STOP],
        scenario if scenario.starts_with("first start") => &[START, MEMORY_PEAK],
        scenario if scenario.starts_with("restore of") => &[RESTORE, START],
        scenario if scenario.starts_with("a new member") => &[WORK],
        scenario if scenario.starts_with("list of keys") => &[CPU, P50],
        scenario if scenario.ends_with("after a reboot") => &[START, LISTED],
        scenario if scenario.contains("snapshots") => &[SNAPSHOT, GROWTH, P50, P999, REPORTS],
        scenario if scenario.contains("is compacted") => &[KEPT, P999],
        scenario if scenario.ends_with("meanwhile") => &[P999],
        scenario if scenario.starts_with("the store") => &[DISK],
        scenario if scenario.starts_with("everything") => &[GROWTH],
        scenario if scenario.starts_with("keys of") => &[PER_KEY, PER_KEY_AGAIN, START],
        scenario if scenario.starts_with("leased keys") => &[PER_KEY, START],
        scenario if scenario.starts_with("new key") => &[APPLIER, CPU],
        scenario if scenario.ends_with(": new keys") => &[APPLIER, CPU, PER_KEY_AGAIN, START],
        scenario if scenario.ends_with(": transactions") => &[APPLIER, CPU],
        scenario if scenario.starts_with("pods: puts") => &[APPLIER, CPU],
        "objects: transaction" => &[APPLIER, LOG, STORE, CPU, PEAK],
        scenario if scenario.starts_with("objects") => &[CPU, THROUGHPUT],
        scenario if scenario.starts_with("endless") => &[DISK, MEMORY_PEAK, THROUGHPUT, P99],
        scenario if scenario.ends_with("than the WAL") => &[MEMORY_PEAK, THROUGHPUT, P99],
        scenario if scenario.starts_with("overwrite with") => &[APPLIER, CPU],
        scenario if scenario.starts_with("delete of a range") => &[WORK],
        scenario if scenario.starts_with("compaction of") => &[APPLIER_MS, CPU_MS],
        "HashKV" => &[CPU_MS],
        "puts beside a compaction" => &[APPLIER, THROUGHPUT, P999],
        scenario if scenario.starts_with("idle for") => &[MEMORY],
        _ => return None,
    })
}

/// The numbers that are shown for a scenario.
fn figures_of(scenario: &str) -> &'static [Figure] {
    if let Some(figures) = figures_of_store(scenario) {
        return figures;
    }
    match scenario {
        super::many_clients::MANY => &[OVER_PEAK, CPU, GENERATOR_CPU, THROUGHPUT, P50, P99],
        super::fan_out::UNLIMITED => &[PUTS_SEEN, CPU, THROUGHPUT, P50, P99, PEAK],
        scenario if scenario.contains("beside 10,000 watches") => &[CPU_PER_PUT],
        scenario if scenario.starts_with("watches kept") => &[RESIDENT],
        scenario if scenario.starts_with("watches of history") => &[CPU, THROUGHPUT],
        scenario if scenario.starts_with("watches") => &[CPU, THROUGHPUT, P50, P99, PEAK],
        scenario if scenario.ends_with("200,000 leases") => &[P99, SLOWEST],
        scenario if scenario.ends_with("begin and end") => &[P99, SLOWEST],
        scenario if scenario.starts_with("queue") || scenario.contains("a lock") => &[CPU, P50],
        scenario if scenario.starts_with("other puts") => &[P50, P99],
        scenario if scenario.starts_with("Go clients") => &[P50, P99],
        scenario if scenario.contains("is revoked") => &[REVOKE, P999, SLOWEST],
        scenario if scenario.contains("leases end") => &[GONE, P99, P999, SLOWEST],
        scenario if scenario.ends_with("beside a delete") => &[SLOWEST],
        scenario if scenario.contains("kept alive") => &[LOST, CPU, P99],
        scenario if scenario.contains("apart: put") => &[P50],
        scenario if scenario.contains("apart: get") => &[P50, P99, CPU],
        scenario if scenario.ends_with("with slow disks") => &[P50, P99],
        scenario if scenario.starts_with("the leader dies") => &[ELAPSED],
        scenario if scenario.starts_with("lists of") => &[THROUGHPUT],
        scenario if scenario.starts_with("puts beside lists") => &[P50, P99, ELECTIONS],
        scenario if scenario.starts_with("pages") => &[P50, P999, SLOWEST],
        scenario if scenario.ends_with("1 client") => &[P50, P99, CPU],
        scenario if scenario.contains("with JSON") => &[CPU, JSON_COST, THROUGHPUT, P50, P99],
        scenario if scenario.contains("log in at once") => &[ALL_ANSWERED, THROUGHPUT],
        scenario if scenario.starts_with("gets of a user") => &[P50, P99],
        scenario if scenario.contains("million") => &[CPU, THROUGHPUT, P99, RESIDENT],
        _ => &[CPU, THROUGHPUT, P50, P99],
    }
}

/// Writes the document.
pub(super) fn write(repo: &Repo) -> Result<(), Failure> {
    repo.write(DOCUMENT, &document(repo)?)?;
    say(&format!("wrote {DOCUMENT}"));
    Ok(())
}

fn document(repo: &Repo) -> Result<String, Failure> {
    let mut text = String::from(HEAD);
    for group in GROUPS {
        let Ok(raw) = repo.read(&group.file()) else {
            let _ = writeln!(text, "## {}\n\nNot measured yet.\n", group.name);
            continue;
        };
        let raw: Value = serde_json::from_str(&raw)
            .map_err(|error| Failure::Text(format!("{}: {error}", group.file())))?;
        text += &section(&raw);
    }
    Ok(text)
}

const HEAD: &str = "\
# Benchmarks

Made by `cargo xtask compare` from the files in `benchmarks/`; do not edit.
The server runs alone on one core and the load generator, `tenet bench`, alone on another, over loopback, with the same flags for both servers.
In `steady`, `cluster`, `many-clients`, `fan-out`, `store`, `threads`, `routing` and `stalls` it has Tenet's own HTTP/2. The other groups were measured with the `h2` library, with which it took about as much CPU time as Tenet, and could limit Tenet's rates.
In those eight, and in `million`, `watches`, `lease`, `renewals`, `distance`, `overload`, `lists`, `short`, `key-forms`, `objects`, `aged`, `leased-keys`, `recovery`, `cold-gets`, `costly-writes` and `queues`, it gathers the requests that are ready into one write, as the client of Go does. In the other groups that use it, it made a write for each put, which costs a server more when many clients share a connection.
Each figure is the median over the rounds, with the smallest and the largest in brackets; the servers take turns in going first.
The empty tonic server (`tenet bench floor`) stands on Rust's usual gRPC library and does nothing for a request. Tenet has its own HTTP/2, so it can cost less.
Tenet is the binary of `cargo build --release`, unless a group names a profile; an earlier commit always is.
The ratio is Tenet's median over etcd's. A commit's id stands for Tenet at that commit (`--earlier`).
The speed of a shared machine changes by a factor of two or more within an hour, so compare the servers of one row, not the times of different groups.
A run with errors shows how many operations failed, as a part of all.
On a virtual machine the host takes CPU time away (steal), which sets the tail latencies. In `steady`, `cluster`, `threads`, `routing`, `leased-keys`, the first three scenarios of `objects` and the transactions of `key-forms` a run with more than 2 % of steal is repeated, and of three the least disturbed counts; for the gets in `users` it is 0.25 % and twelve, and rounds that stay above it are left out unless all do. Results whose file has no `steal_percent` were taken without this.
A host with a CPU quota also stops the whole machine, for about 10 ms in every 100, once both cores and the disk are busy. That does not all show as steal, and it can give the faster server the worse p99.
In the group `users`, logins at once come from a connection each, and wrong passwords are all different.

";

/// The reports of a scenario by server.
type Runs<'a> = BTreeMap<&'a str, Vec<&'a Value>>;

fn section(raw: &Value) -> String {
    let mut text = format!("## {}\n\n", raw["group"].as_str().unwrap_or("?"));
    let machine = &raw["machine"];
    let _ = writeln!(
        text,
        "{} rounds on {}, {} cores, {}, {}; {} at commit {}.\n",
        raw["rounds"],
        string(&machine["cpu"]),
        machine["cores"],
        string(&machine["memory"]),
        string(&machine["kernel"]),
        string(&machine["day"]),
        string(&machine["commit"]),
    );
    if raw["pgo"] == true && raw["group"] != "pgo" {
        text += "Tenet was built with a [profile](#pgo).\n\n";
    }
    if let Some(keys) = raw["keys"].as_u64() {
        let _ = writeln!(text, "Taken with {keys} keys (`--keys`).\n");
    }
    text += &disturbed_runs(raw).unwrap_or_default();
    text += &match raw["group"].as_str() {
        Some("costs") => costs_table(COSTS, raw),
        Some("tracing") => costs_table(TRACING, raw),
        Some("pgo") => costs_table(PGO, raw),
        Some("threads") => threads_table(BY_THREAD, &[DISK_READS], raw),
        Some("routing") => threads_table(super::routing::METHOD, &["lagging"], raw),
        Some("stalls") => windows_table(super::stalls::METHOD, &[WORK], raw),
        Some("steady") => STEADY.to_owned() + &servers_table(raw),
        Some("many-clients") => super::many_clients::METHOD.to_owned() + &servers_table(raw),
        Some("store") => super::store::METHOD.to_owned() + &servers_table(raw),
        Some("overload") => super::overload::METHOD.to_owned() + &servers_table(raw),
        Some("fan-out") => super::fan_out::METHOD.to_owned() + &servers_table(raw),
        Some("aged") => super::aged::METHOD.to_owned() + &servers_table(raw),
        Some("key-forms") => super::key_forms::METHOD.to_owned() + &servers_table(raw),
        Some("objects") => super::objects::METHOD.to_owned() + &servers_table(raw),
        Some("leased-keys") => super::leased_keys::METHOD.to_owned() + &servers_table(raw),
        Some("cold-gets") => super::cold_gets::METHOD.to_owned() + &servers_table(raw),
        Some("costly-writes") => super::costly_writes::METHOD.to_owned() + &servers_table(raw),
        Some("recovery") => super::recovery::METHOD.to_owned() + &servers_table(raw),
        Some("renewals") => super::renewals::METHOD.to_owned() + &servers_table(raw),
        Some("distance") => super::distance::METHOD.to_owned() + &servers_table(raw),
        Some("queues") => super::queues::METHOD.to_owned() + &servers_table(raw),
        Some("lists") => super::lists::METHOD.to_owned() + &servers_table(raw),
        Some("bare-disk") => windows_table(super::bare_disk::METHOD, &[], raw),
        Some("others") => others_table(raw),
        _ => servers_table(raw),
    };
    text + "\n"
}

/// A paragraph on the runs that the host has disturbed, if there are any.
fn disturbed_runs(raw: &Value) -> Option<String> {
    let runs = raw["runs"].as_array()?;
    let is_disturbed = |run: &&Value| !Patience::USUAL.accepts(&run["report"]);
    let (count, all) = (runs.iter().filter(is_disturbed).count(), runs.len());
    (count > 0).then(|| format!("Steal has disturbed {count} of these {all} runs.\n\n"))
}

const COSTS: &str = "\
A server with the feature and one without run at the same time on one core, each with 8 connections x 1,000 clients over 10,000 keys, so that both have the same changes in the speed of the machine.
In each round each of them starts first once. The first rows compare two equal servers.
Both load generators share the other core and run as fast as they can. The one that sends a token is slower, which can make its server's batches smaller; \"at equal rates\" both send 80 % of what it reached.
";

const TRACING: &str = "\
Measured like the [costs](#costs). The collector is the empty server, on the core of the load generators.
";

const STEADY: &str = "\
The values of the 100,000 keys fit into Tenet's cache, which then takes about 30 MB. [threads](#threads) has gets of more keys.
The last scenario has 100 puts under way, as in [fan-out](#fan-out). The load generator limits the rate of Tenet's events, and they wait for it.

";

const PGO: &str = "\
The binary of [`cargo xtask dist --pgo`](start/install.md#with-a-profile) against that of `cargo build --release`, measured like the [costs](#costs).
Its training has the same kinds of calls from the same load generator, with other keys, sizes and numbers of clients.
";

fn costs_table(method: &str, raw: &Value) -> String {
    let figure = "more server CPU per operation, %: mean ± standard error";
    let mut text = format!("{method}\n| scenario | {figure} | median |\n|---|---|---|\n");
    for (scenario, runs) in by_scenario(raw) {
        let added = || findings(&runs, "cpu_added_percent");
        let count = added().count() as f64;
        let mean = added().sum::<f64>() / count;
        let squares: f64 = added().map(|one| (one - mean).powi(2)).sum();
        let error = (squares / (count - 1.0) / count).sqrt();
        let median = cell(Spread::of(added()));
        let _ = writeln!(text, "| {scenario} | {mean:+.1} ± {error:.1} | {median} |");
    }
    text
}

const BY_THREAD: &str = "\
CPU time of each thread of one member in us per operation, from `/proc/PID/task/*/schedstat`, with random keys.
`batch` is the mean number of writes in a sync of the WAL. It depends on how long a sync takes, so full batches need a slow disk: a cgroup allows 100 writes a second there.
`workers` includes the threads for peers, of which there are at most four.
More cores help the workers. Each other thread works alone, so the slowest of them sets the ceiling, in thousands of operations a second: a computed limit, not a measured rate.
Runs last 2 s. That with 10 million keys and the slow disk has 4 million puts, during which nearly every leaf of the index is split.
An earlier commit skips the rows with 1 to 1,000 clients, so its index has less history when the disk is slow.
Deletes draw from the keys that there were at first, so a few in a hundred find theirs gone.
The machine evicts its page cache although memory is free, so the files of the store are read before each run of gets, or dropped where the row says so. `disk reads` are the pages of 4 kB that a get has read from the disk. See also [cold-gets](#cold-gets).
The times depend on the processor. For a put among a million keys and among 10 million, the applier took 1.0 and 1.4 us on a newer EPYC (Zen 5) at 0cbec23c, and 2.1 and 2.8 us on a Xeon with 2.0 GHz at c254f56f, there in runs of 2 s.
";

fn threads_table(method: &str, more: &[&str], raw: &Value) -> String {
    let mut columns = [&["batch"], &THREADS[..], &["ceiling"], more].concat();
    let has_routed = |runs: &Runs<'_>| findings(runs, ROUTER).any(|us| us > 0.0);
    let shows_router = by_scenario(raw).iter().any(|(_, runs)| has_routed(runs));
    columns.retain(|name| *name != ROUTER || shows_router);
    let (names, rule) = (columns.join(" | "), "---|".repeat(columns.len()));
    let mut text = format!("{method}\n| scenario | {names} |\n|---|{rule}\n");
    for (scenario, mut runs) in by_scenario(raw) {
        let earlier = runs.remove_entry(Kind::Earlier.name());
        let beside = format!("the same at {}", string(&raw["earlier"]));
        let earlier = earlier.map(|earlier| (beside.as_str(), Runs::from([earlier])));
        for (name, runs) in [(scenario, runs)].into_iter().chain(earlier) {
            let cells = columns
                .iter()
                .map(|name| cell(Spread::of(findings(&runs, name))));
            let _ = writeln!(text, "| {name} | {} |", Vec::from_iter(cells).join(" | "));
        }
    }
    text
}

fn others_table(raw: &Value) -> String {
    let stores = others::KINDS.map(|kind| kind.name());
    let (names, rule) = (stores.join(" | "), "---|".repeat(stores.len()));
    let mut text = others::NOTES.to_owned();
    let _ = writeln!(text, "\n| scenario | figure | {names} |\n|---|---|{rule}");
    for (scenario, runs) in by_scenario(raw) {
        for figure in [THROUGHPUT, CPU, P50, P99, GENERATOR, JIT] {
            let cells = stores.map(|store| cell(spread_of(&figure, &runs, store)));
            let cells = cells.join(" | ");
            let _ = writeln!(text, "| {scenario} | {} | {cells} |", figure.name);
        }
    }
    text
}

/// A table of the worst windows. A start, which has none, follows as a sentence.
fn windows_table(method: &str, more: &[Figure], raw: &Value) -> String {
    let figures = [P99, P999, STEAL, REPORTS, CALM, CALM_P999];
    let figures = figures.iter().chain(more);
    let names = Vec::from_iter(figures.clone().map(|figure| figure.name));
    let (rule, names) = ("---|".repeat(names.len()), names.join(" | "));
    let mut text = format!("{method}| scenario | {names} |\n|---|{rule}\n");
    let (tenet, mut below) = (Kind::Tenet.name(), String::new());
    for (scenario, runs) in by_scenario(raw) {
        let spread = |figure| spread_of(figure, &runs, tenet);
        if let Some(start) = spread(&START) {
            let _ = writeln!(below, "\nA {scenario}, {}: {start}.", START.name);
            continue;
        }
        let cells = Vec::from_iter(figures.clone().map(spread).map(cell));
        let _ = writeln!(text, "| {scenario} | {} |", cells.join(" | "));
        let failed = runs.get(tenet).and_then(|runs| failed_percent(runs));
        if let Some(percent) = failed.filter(|percent| *percent > 0.0) {
            let _ = writeln!(below, "\nFailed {scenario}: {percent:.1} %.");
        }
    }
    text + &below
}

/// One finding of all runs of a scenario.
fn findings(runs: &Runs<'_>, name: &str) -> impl Iterator<Item = f64> {
    runs.values()
        .flatten()
        .filter_map(move |report| report["findings"][name].as_f64())
}

fn cell(spread: Option<Spread>) -> String {
    spread.map_or("–".into(), |spread| spread.to_string())
}

/// A table with a column for each server that was measured, and one for the ratio if etcd was.
struct Table {
    servers: Vec<&'static str>,
    text: String,
}

impl Table {
    fn new(raw: &Value) -> Table {
        let runs = raw["runs"].as_array().map_or(&[][..], Vec::as_slice);
        let mut columns = vec![
            (Kind::Tenet.name(), "tenet"),
            (Kind::Earlier.name(), string(&raw["earlier"])),
            (Kind::Etcd.name(), "etcd"),
            (Kind::Floor.name(), "empty tonic server"),
        ];
        columns.retain(|(server, _)| runs.iter().any(|run| run["server"] == *server));
        let (servers, mut heads): (Vec<_>, Vec<_>) = columns.into_iter().unzip();
        if servers.contains(&Kind::Etcd.name()) {
            heads.push("ratio");
        }
        let (names, rule) = (heads.join(" | "), "---|".repeat(heads.len()));
        let text = format!("| scenario | figure | {names} |\n|---|---|{rule}\n");
        Table { servers, text }
    }

    /// Adds a row. `cell` gets the name of a server.
    fn row(
        &mut self,
        [scenario, figure]: [&str; 2],
        ratio: Option<f64>,
        cell: impl Fn(&str) -> Option<String>,
    ) {
        let mut cells = Vec::from_iter(self.servers.iter().map(|server| cell(server)));
        if self.servers.contains(&Kind::Etcd.name()) {
            cells.push(ratio.map(|ratio| match ratio < 0.005 {
                true => "**< 0.01**".to_owned(),
                false => format!("**{ratio:.2}**"),
            }));
        }
        let cells = cells.iter().map(|cell| cell.as_deref().unwrap_or("–"));
        let cells = Vec::from_iter(cells).join(" | ");
        let _ = writeln!(self.text, "| {scenario} | {figure} | {cells} |");
    }
}

fn servers_table(raw: &Value) -> String {
    let mut table = Table::new(raw);
    for (scenario, all) in by_scenario(raw) {
        let mut runs = all.clone();
        if scenario.starts_with("gets of a user") {
            let kept = keep_undisturbed(&mut runs);
            let cell = |server: &str| kept.get(server).cloned();
            table.row([scenario, "undisturbed runs"], None, cell);
        }
        for figure in figures_of(scenario) {
            let spread = |server: &str| spread_of(figure, &runs, server);
            let both = spread("tenet").zip(spread("etcd").filter(|etcd| etcd.median > 0.0));
            let ratio = both.map(|(tenet, etcd)| tenet.median / etcd.median);
            let cell = |server: &str| spread(server).map(|spread| spread.to_string());
            table.row([scenario, figure.name], ratio, cell);
        }
        let failed = |server: &str| failed_percent(all.get(server)?);
        if all.keys().any(|server| failed(server) > Some(0.0)) {
            let cell = |server: &str| failed(server).map(|percent| format!("{percent:.1} %"));
            table.row([scenario, "failed"], None, cell);
        }
    }
    table.text
}

/// Leaves out the runs that the host has disturbed, unless a server has no others. Returns for each
/// server how many it has not.
fn keep_undisturbed<'a>(runs: &mut Runs<'a>) -> BTreeMap<&'a str, String> {
    let is_undisturbed = |report: &&Value| Patience::TAIL.accepts(report);
    let kept = runs.iter_mut().map(|(server, reports)| {
        let (all, count) = (
            reports.len(),
            reports.iter().copied().filter(is_undisturbed).count(),
        );
        if count > 0 {
            reports.retain(is_undisturbed);
        }
        (*server, format!("{count} of {all}"))
    });
    kept.collect()
}

fn string(value: &Value) -> &str {
    value.as_str().unwrap_or("?")
}

/// The scenarios, in the order of their first run.
fn by_scenario(raw: &Value) -> Vec<(&str, Runs<'_>)> {
    let mut scenarios: Vec<(&str, Runs<'_>)> = Vec::new();
    for run in raw["runs"].as_array().map_or(&[][..], Vec::as_slice) {
        let scenario = string(&run["scenario"]);
        let at = match scenarios.iter().position(|(name, _)| *name == scenario) {
            Some(at) => at,
            None => {
                scenarios.push((scenario, Runs::new()));
                scenarios.len() - 1
            }
        };
        scenarios[at]
            .1
            .entry(string(&run["server"]))
            .or_default()
            .push(&run["report"]);
    }
    scenarios
}

/// One figure over all runs of a server.
fn spread_of(figure: &Figure, runs: &Runs<'_>, server: &str) -> Option<Spread> {
    let numbers = runs
        .get(server)?
        .iter()
        .filter_map(|report| report.pointer(figure.pointer)?.as_f64());
    Spread::of(numbers.map(|number| number * figure.scale))
}

/// The share of failed operations; `None` if there was no operation.
fn failed_percent(reports: &[&Value]) -> Option<f64> {
    let errors = reports.iter().filter_map(|one| one["errors"].as_object());
    let errors = errors.flat_map(|errors| errors.values());
    let failed: u64 = errors.filter_map(Value::as_u64).sum();
    let answers = reports.iter().filter_map(|one| one["answers"].as_u64());
    let all = failed + answers.sum::<u64>();
    (all > 0).then(|| failed as f64 * 100.0 / all as f64)
}

/// The median, minimum and maximum.
#[derive(Debug, PartialEq)]
struct Spread {
    median: f64,
    min: f64,
    max: f64,
}

impl Spread {
    fn of(figures: impl Iterator<Item = f64>) -> Option<Spread> {
        let mut figures: Vec<f64> = figures.collect();
        figures.sort_by(f64::total_cmp);
        let (min, max) = (*figures.first()?, *figures.last()?);
        let middle = figures.len() / 2;
        let median = if figures.len() % 2 == 1 {
            figures[middle]
        } else {
            f64::midpoint(figures[middle - 1], figures[middle])
        };
        Some(Spread { median, min, max })
    }
}

impl std::fmt::Display for Spread {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let digits = match self.median {
            median if median >= 1_000.0 => 0,
            median if median >= 10.0 => 1,
            _ => 2,
        };
        write!(
            f,
            "{:.digits$} ({:.digits$}–{:.digits$})",
            self.median, self.min, self.max
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn run(server: &str, scenario: &str, throughput: f64, errors: u64) -> Value {
        json!({
            "server": server,
            "scenario": scenario,
            "report": {
                "throughput_per_s": throughput,
                "server_cpu_us_per_answer": 1e6 / throughput,
                "latency_us": {"p50": 2_000.0, "p99": 9_000.0},
                "answers": 90,
                "errors": if errors > 0 { json!({"too many": errors}) } else { json!({}) },
            },
        })
    }

    #[test]
    fn a_spread_is_the_median_with_both_extremes() {
        assert_eq!(Spread::of([].into_iter()), None);
        let spread = Spread::of([3.0, 1.0, 2.0].into_iter()).unwrap();
        assert_eq!(spread.to_string(), "2.00 (1.00–3.00)");
        assert_eq!(Spread::of([1.0, 2.0].into_iter()).unwrap().median, 1.5);
    }

    #[test]
    fn each_store_has_its_column_and_a_dash_without_runs() {
        let runs = [
            run("zookeeper", "get", 2_000.0, 0),
            run("tenet", "get", 1_000.0, 0),
        ];
        let text = section(&json!({"group": "others", "runs": runs}));
        let row = "| get | operations per second | 1000 (1000–1000) | – | 2000 (2000–2000) | – |";
        assert!(
            text.contains("| tenet | etcd | zookeeper | nats |"),
            "{text}"
        );
        assert!(text.contains(row), "{text}");
    }

    #[test]
    fn medians_are_compared_and_failures_are_shown() {
        let many = "put, 64 connections x 16,000 clients";
        let peak = "put, 8 connections x 1,000 clients";
        let raw = json!({"group": "steady", "rounds": 3, "machine": {}, "runs": [
            run("tenet", peak, 50_000.0, 0),
            run("tenet", peak, 40_000.0, 0),
            run("tenet", peak, 10.0, 0),
            run("etcd", peak, 20_000.0, 0),
            run("tenet", many, 36_000.0, 0),
            run("etcd", many, 10_000.0, 10),
        ]});
        let text = section(&raw);
        assert!(
            text.contains(
                "operations per second | 40000 (10–50000) | 20000 (20000–20000) | **2.00** |"
            ),
            "{text}"
        );
        assert!(text.contains("failed | 0.0 % | 10.0 % | – |"), "{text}");
    }

    #[test]
    fn the_document_is_made_of_the_present_results_and_texts() {
        let repo = Repo::own();
        assert!(
            repo.read(DOCUMENT).unwrap() == document(&repo).unwrap(),
            "{DOCUMENT} is outdated: run `cargo xtask compare --render`"
        );
    }

    #[test]
    fn an_earlier_commit_stands_beside_the_server_and_is_not_mixed_with_it() {
        let runs = [("tenet", 2), ("earlier", 5)].map(|(server, applier_us)| {
            let mut run = run(server, "put", 1_000.0, 0);
            run["report"]["findings"]["applier"] = applier_us.into();
            run
        });
        let text = |group| section(&json!({"group": group, "earlier": "abc", "runs": runs}));
        let (steady, threads) = (text("steady"), text("threads"));
        assert!(steady.contains("| figure | tenet | abc |\n"), "{steady}");
        let rows = "| put | – | – | – | 2.00 (2.00–2.00) | – | – | – | – |\n\
                    | the same at abc | – | – | – | 5.00 (5.00–5.00) |";
        assert!(threads.contains(rows), "{threads}");
    }

    #[test]
    fn disturbed_runs_are_left_out_unless_there_are_no_others() {
        let report = |steal: f64| json!({ "findings": { "steal_percent": steal } });
        let (calm, disturbed) = (report(0.25), report(0.3));
        let mut runs = Runs::from([
            ("tenet", vec![&disturbed, &calm]),
            ("etcd", vec![&disturbed]),
        ]);
        let kept = keep_undisturbed(&mut runs);
        assert_eq!([&kept["tenet"], &kept["etcd"]], ["1 of 2", "0 of 1"]);
        assert_eq!([&runs["tenet"][..], &runs["etcd"]], [[&calm], [&disturbed]]);
    }
}
