//! Measures the time until a member serves again: after a crash, from a snapshot file, and from its leader.
//!
//! Large inputs are made once and kept in `target/compare/inputs`, so all servers get the same bytes.

use std::path::Path;
use std::time::Instant;

use serde_json::{Value, json};

use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, End, Kind, Server};
use super::slow_disk::{CLOUD_DISK, with_slow_disk};
use super::store::{FIRST_KEY, Space, found};
use super::watched::{Memory, forget_files};
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
The page cache is empty before each start, but for the one that follows the restore.
The stores with millions of keys are the same files for all. Random keys, or the hot one, were overwritten until the index was written. They were killed with `kill -9` near their worst moment, before the next [flush with index](internals/store-format.md#jobs): 580,000 overwrites of 1 kB later, 2.4 million of 76 bytes, or 480,000 of one key.
The cloud's disk is that of [lists](#lists), and comes with one core.
For the long values each server takes 95,000 puts of 10 kB over 19,000 keys, is killed, and starts with that disk.
The snapshot is one file for all, made by Tenet: a million puts of 500 bytes to random keys. Its restore and the start have both cores. Then a learner joins that member, on one of these cores.
`etcdutl` copies the file, and etcd builds its index at the start. Tenet's restore builds the index.
The directory of etcd has a million keys of 1 kB, and was made by `tenet util migrate`. Tenet [takes it over](start/from-etcd.md), and etcd just starts, both on two cores.

";

const INPUTS: &str = "target/compare/inputs";
/// Puts between two looks at the index.
const STEP_PUTS: u64 = 20_000;
/// After so many the index of each store is long overdue.
const INDEX_DUE_PUTS: u64 = 10_000_000;

/// A store that was killed long after it had written its index.
struct LargeStore {
    keys: u64,
    value_bytes: u64,
    overwrites_per_mille: u64,
    /// How many of the keys these are drawn from, at most.
    overwritten_keys: u64,
    scenarios: &'static [(&'static str, Machine)],
}

#[derive(Clone, Copy)]
enum Machine {
    OneCore,
    TwoCores,
    CloudDisk,
}

const LARGE_STORES: [LargeStore; 3] = [
    LargeStore {
        keys: 10_000_000,
        value_bytes: 1_000,
        overwrites_per_mille: 58,
        overwritten_keys: u64::MAX,
        scenarios: &[
            ("10 million keys of 1 kB, one core", Machine::OneCore),
            ("10 million keys of 1 kB, two cores", Machine::TwoCores),
            ("10 million keys of 1 kB, cloud's disk", Machine::CloudDisk),
        ],
    },
    LargeStore {
        keys: 10_000_000,
        value_bytes: 76,
        overwrites_per_mille: 240,
        overwritten_keys: u64::MAX,
        scenarios: &[
            ("10 million keys of 76 bytes, one core", Machine::OneCore),
            ("10 million keys of 76 bytes, two cores", Machine::TwoCores),
        ],
    },
    LargeStore {
        keys: 2_000_000,
        value_bytes: 8,
        overwrites_per_mille: 240,
        overwritten_keys: 1,
        scenarios: &[(
            "start with 2 million keys and a hot one, one core",
            Machine::OneCore,
        )],
    },
];

/// What is needed to make inputs, and servers from them.
pub(super) struct Setup<'a> {
    pub(super) repo: &'a Repo,
    pub(super) contender: &'a Contender,
    pub(super) bench: &'a Bench,
}

/// Runs all scenarios.
pub(super) fn recovery(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let setup = Setup {
        repo,
        contender,
        bench,
    };
    let mut all = Vec::new();
    if contender.kind != Kind::Etcd {
        for store in &LARGE_STORES {
            let input = setup.large_store(store)?;
            for &(scenario, machine) in store.scenarios {
                all.push(found(scenario, setup.start_on(&input, machine)?));
            }
        }
        let stopped = setup.stop_on(&setup.large_store(&LARGE_STORES[0])?)?;
        all.push(found(
            "stop with 10 million keys of 1 kB, one core",
            stopped,
        ));
    }
    all.push(found("start with long values", setup.long_values()?));
    all.extend(setup.restore_and_join()?);
    let started = setup.start_on(&setup.directory_of_etcd()?, Machine::TwoCores)?;
    all.push(found("first start on a directory of etcd", started));
    Ok(all)
}

impl Setup<'_> {
    fn run(&self, program: &str, words: &[&str]) -> Result<(), Failure> {
        self.repo.output(".", program, words).map(drop)
    }

    /// The path of an input. If it is missing, `make` gets a new Tenet and returns where it has made it.
    fn input(
        &self,
        name: &str,
        make: impl FnOnce(&mut Server) -> Result<String, Failure>,
    ) -> Result<String, Failure> {
        let path = format!("{INPUTS}/{name}");
        if !self.repo.path(&path).exists() {
            let mut server = self.bench.tenet().start(self.repo)?;
            self.run("mkdir", &["-p", INPUTS])?;
            self.run("mv", &[&make(&mut server)?, &path])?;
        }
        Ok(path)
    }

    fn large_store(&self, store: &LargeStore) -> Result<String, Failure> {
        let (bench, value_bytes) = (self.bench, store.value_bytes);
        let space = Space::new(bench.keys(store.keys), value_bytes);
        let overwritten = Space::new(space.keys.min(store.overwritten_keys), value_bytes);
        self.input(&format!("{}-of-{value_bytes}", space.keys), |server| {
            space.put_all(server, bench, "sequential")?;
            // A new store has revision 1.
            let mut revision = 1 + space.keys;
            while index_revision(server)? < space.keys {
                overwritten.put(server, bench, "random", STEP_PUTS)?;
                revision += STEP_PUTS;
                if revision > space.keys + INDEX_DUE_PUTS {
                    return Err(Failure::Text(
                        "the index is not written; do the puts fail?".to_owned(),
                    ));
                }
            }
            let last = index_revision(server)? + space.keys * store.overwrites_per_mille / 1_000;
            overwritten.put(
                server,
                bench,
                "random",
                last.saturating_sub(revision).max(1),
            )?;
            bench.settle();
            server.end(End::Kill);
            Ok(text(&server.data()))
        })
    }

    fn directory_of_etcd(&self) -> Result<String, Failure> {
        let space = Space::new(self.bench.keys(10_000_000) / 10, 1_000);
        self.input(&format!("{}-of-etcd", space.keys), |server| {
            space.put_all(server, self.bench, "sequential")?;
            server.end(End::Stop);
            let folder = text(&server.data().with_file_name(""));
            let words = ["util", "migrate", "--to=etcd-3.7", "--data-dir", &folder];
            self.run(self.bench.tenet().program(), &words)?;
            Ok(text(&server.data()))
        })
    }

    /// A server that is not running and has no data.
    pub(super) fn empty_server(&self) -> Result<Server, Failure> {
        let mut server = self.contender.start(self.repo)?;
        server.end(End::Kill);
        self.run("rm", &["-r", &text(&server.data())])?;
        Ok(server)
    }

    fn start_on(&self, input: &str, machine: Machine) -> Result<Value, Failure> {
        self.cold_start(self.server_with(input)?, machine)
    }

    fn stop_on(&self, input: &str) -> Result<Value, Failure> {
        let mut server = self.server_with(input)?;
        self.first_answer(&mut server, Instant::now())?;
        self.bench.settle();
        let began = Instant::now();
        server.end(End::Stop);
        Ok(json!({ "stop_s": began.elapsed().as_secs_f64() }))
    }

    /// A server that is not running and has a copy of an input.
    fn server_with(&self, input: &str) -> Result<Server, Failure> {
        let server = self.empty_server()?;
        let data = text(&server.data());
        self.run("mkdir", &[&data])?;
        // Files of the store never change, so links will do.
        for (part, how) in [("store", "-al"), ("wal", "-a"), ("snap", "-a")] {
            let part = format!("{input}/{part}");
            if self.repo.path(&part).exists() {
                self.run("cp", &[how, &part, &data])?;
            }
        }
        Ok(server)
    }

    fn cold_start(&self, mut server: Server, machine: Machine) -> Result<Value, Failure> {
        if let Machine::TwoCores = machine {
            server.allow_both_cores();
        }
        forget_files()?;
        let data = server.data();
        let mut start = || self.first_answer(&mut server, Instant::now());
        let findings = match machine {
            // The server inherits the limits.
            Machine::CloudDisk => with_slow_disk(std::process::id(), &data, &CLOUD_DISK, start),
            _ => start(),
        };
        server.end(End::Kill);
        findings
    }

    /// Starts the server, and waits until it has the first key.
    fn first_answer(&self, server: &mut Server, began: Instant) -> Result<Value, Failure> {
        server.start_again()?;
        let memory = Memory::watch(server.process_id());
        let answer = self
            .bench
            .client(server, &format!("get {FIRST_KEY} --keys-only"))?;
        let start_s = began.elapsed().as_secs_f64();
        if answer.trim() != FIRST_KEY {
            return Err(Failure::Text(format!(
                "{FIRST_KEY} is missing after a start"
            )));
        }
        Ok(json!({ "start_s": start_s, "memory_peak_mib": memory.peak_and_growth_mib().0 }))
    }

    fn long_values(&self) -> Result<Value, Failure> {
        let space = Space::new(self.bench.keys(10_000_000) * 19 / 10_000, 10_000);
        let mut server = self.contender.start(self.repo)?;
        space.put(&server, self.bench, "sequential", 5 * space.keys)?;
        self.bench.settle();
        server.end(End::Kill);
        self.cold_start(server, Machine::CloudDisk)
    }

    /// The path of a snapshot of what `fill` writes, and of the first key.
    pub(super) fn snapshot_of(
        &self,
        name: &str,
        fill: impl FnOnce(&Server) -> Result<(), Failure>,
    ) -> Result<String, Failure> {
        let bench = self.bench;
        self.input(name, |server| {
            fill(server)?;
            bench.client(server, &format!("put {FIRST_KEY} first"))?;
            let file = text(&server.data().with_file_name("snapshot.db"));
            bench.client(server, &format!("snapshot save {file}"))?;
            Ok(file)
        })
    }

    /// Restores a snapshot for a server without data.
    pub(super) fn restore(
        &self,
        snapshot: &str,
        server: &Server,
        flags: &[&str],
    ) -> Result<(), Failure> {
        let (program, mut words) = match self.contender.kind {
            Kind::Etcd => (format!("{}utl", self.contender.program()), vec![]),
            _ => (self.contender.program().to_owned(), vec!["util"]),
        };
        let folder = text(&server.data().with_file_name(""));
        words.extend(["snapshot", "restore", snapshot, "--data-dir", &folder]);
        words.extend(server.founding_flags());
        // Both tools make an exact copy, unless the flags say otherwise.
        words.push("--bump-revision=0");
        words.extend(flags);
        self.run(&program, &words)
    }

    fn restore_and_join(&self) -> Result<[Measured; 2], Failure> {
        let space = Space::new(self.bench.keys(10_000_000), 500);
        let puts = space.keys / 10;
        let fill = |server: &Server| space.put(server, self.bench, "random", puts).map(drop);
        let snapshot = self.snapshot_of(&format!("{puts}.db"), fill)?;
        let mut server = self.empty_server()?;
        forget_files()?;
        let began = Instant::now();
        self.restore(&snapshot, &server, &[])?;
        let restore_s = began.elapsed().as_secs_f64();
        server.allow_both_cores();
        let mut restored = self.first_answer(&mut server, began)?;
        restored["work_s"] = restore_s.into();
        self.bench.settle();
        let began = Instant::now();
        let _learner = self.contender.add_learner(self.repo, &server, self.bench)?;
        let joined = json!({ "work_s": began.elapsed().as_secs_f64() });
        Ok([
            found("restore of a snapshot, and a start", restored),
            found("a new member catches up", joined),
        ])
    }
}

/// The revision of the durable index; zero before the first flush.
fn index_revision(server: &Server) -> Result<u64, Failure> {
    /// Its offset in the manifest.
    const OFFSET: usize = 112;
    let path = server.data().join("store/MANIFEST");
    if !path.exists() {
        return Ok(0);
    }
    let manifest = std::fs::read(&path).unwrap_or_default();
    let bytes = manifest.get(OFFSET..).and_then(<[u8]>::first_chunk);
    let bytes = bytes.filter(|_| manifest.starts_with(b"TENETMF\x02"));
    let unknown = || Failure::Text(format!("{} is no manifest of version 2", text(&path)));
    bytes.copied().map(u64::from_le_bytes).ok_or_else(unknown)
}

fn text(path: &Path) -> String {
    path.display().to_string()
}
