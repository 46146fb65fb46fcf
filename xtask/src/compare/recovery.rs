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
use super::store::{FIRST_KEY, Space, found, start_again};
use super::watched::{Memory, forget_files};
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
Each start follows `kill -9`, with an empty page cache.
The stores with 10 million keys are the same files for all. They were killed at their worst moment, just before the next [flush with index](store-format.md#jobs): after 580,000 random overwrites of 1 kB, or 2.4 million of 76 bytes.
For the long values each server takes 95,000 puts of 10 kB over 19,000 keys, and then starts on one core with the cloud's disk of [lists](#lists). That is nearly the worst moment for a commit that writes its index only after 100,000 records, and any moment for one that counts their bytes.
The snapshot is one file for all, made by Tenet: a million puts of 500 bytes to random keys. Its restore and the start have both cores. Then a learner joins that member, on one of these cores.
`etcdutl` copies the file, and etcd builds its index at the start. Tenet's restore builds the index, and writes each value twice.

";

const INPUTS: &str = "target/compare/inputs";

/// The bytes of a value, the overwrites for 1,000 keys, and the scenarios for one core and for two.
const LARGE_STORES: [(u64, u64, [&str; 2]); 2] = [
    (
        1_000,
        58,
        [
            "10 million keys of 1 kB, one core",
            "10 million keys of 1 kB, two cores",
        ],
    ),
    (
        76,
        240,
        [
            "10 million keys of 76 bytes, one core",
            "10 million keys of 76 bytes, two cores",
        ],
    ),
];

struct Setup<'a> {
    repo: &'a Repo,
    contender: &'a Contender,
    bench: &'a Bench,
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
        for (value_bytes, overwrites, scenarios) in LARGE_STORES {
            let store = setup.large_store(value_bytes, overwrites)?;
            for (scenario, has_both_cores) in scenarios.into_iter().zip([false, true]) {
                all.push(found(scenario, setup.start_on(&store, has_both_cores)?));
            }
        }
    }
    all.push(found("start with long values", setup.long_values()?));
    all.extend(setup.restore_and_join()?);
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

    fn large_store(&self, value_bytes: u64, overwrites: u64) -> Result<String, Failure> {
        let bench = self.bench;
        let space = Space::new(bench.keys(10_000_000), value_bytes);
        self.input(&format!("{}-of-{value_bytes}", space.keys), |server| {
            space.put_all(server, bench, "sequential")?;
            bench.settle();
            // A clean stop writes the index.
            start_again(server, bench, End::Stop)?;
            space.put(server, bench, "random", space.keys * overwrites / 1_000)?;
            bench.settle();
            server.end(End::Kill);
            Ok(text(&server.data()))
        })
    }

    /// A server that is not running and has no data.
    fn empty_server(&self) -> Result<Server, Failure> {
        let mut server = self.contender.start(self.repo)?;
        server.end(End::Kill);
        self.run("rm", &["-r", &text(&server.data())])?;
        Ok(server)
    }

    fn start_on(&self, input: &str, has_both_cores: bool) -> Result<Value, Failure> {
        let mut server = self.empty_server()?;
        let data = text(&server.data());
        // Files of the store never change, so links will do.
        self.run("mkdir", &[&data])?;
        self.run("cp", &["-al", &format!("{input}/store"), &data])?;
        self.run("cp", &["-a", &format!("{input}/wal"), &data])?;
        if has_both_cores {
            server.allow_both_cores();
        }
        forget_files()?;
        let findings = self.first_answer(&mut server, Instant::now());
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
        forget_files()?;
        // The server inherits the limits.
        with_slow_disk(std::process::id(), &server.data(), &CLOUD_DISK, || {
            self.first_answer(&mut server, Instant::now())
        })
    }

    fn snapshot(&self) -> Result<String, Failure> {
        let bench = self.bench;
        let space = Space::new(bench.keys(10_000_000), 500);
        self.input(&format!("{}.db", space.keys / 10), |server| {
            space.put(server, bench, "random", space.keys / 10)?;
            bench.client(server, &format!("put {FIRST_KEY} first"))?;
            let file = text(&server.data().with_file_name("snapshot.db"));
            bench.client(server, &format!("snapshot save {file}"))?;
            Ok(file)
        })
    }

    fn restore_and_join(&self) -> Result<[Measured; 2], Failure> {
        let (snapshot, mut server) = (self.snapshot()?, self.empty_server()?);
        let (program, mut words) = match self.contender.kind {
            Kind::Etcd => (format!("{}utl", self.contender.program()), vec![]),
            _ => (self.contender.program().to_owned(), vec!["util"]),
        };
        let folder = text(&server.data().with_file_name(""));
        words.extend(["snapshot", "restore", &snapshot, "--data-dir", &folder]);
        words.extend(server.founding_flags());
        forget_files()?;
        let began = Instant::now();
        self.run(&program, &words)?;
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

fn text(path: &Path) -> String {
    path.display().to_string()
}
