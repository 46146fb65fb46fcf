//! One server's turn at one group: runs the load generators, and records the figures of their reports.
//!
//! Invariant: every report passes [`Turn::keep`], also that of a load which only prepares data, so no
//! failed call goes unnoticed.

use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use super::tables::{self, Figure, Results, Table};
use crate::Failure;
use crate::rig::{self, Client, Program, Server};

const WARM_UP: Duration = Duration::from_millis(500);

/// What all turns of a run share.
pub(super) struct Setup {
    /// The measured Tenet, which also makes the snapshot.
    pub(super) tenet: Program,
    pub(super) client: Client,
    /// etcd's own load generator.
    pub(super) benchmark: PathBuf,
    /// The snapshot of the large store, once a turn has made it.
    pub(super) snapshot: PathBuf,
    pub(super) is_quick: bool,
}

/// One server's turn at one group.
pub(super) struct Turn<'a> {
    pub(super) setup: &'a Setup,
    pub(super) program: &'a Program,
    pub(super) server: &'static str,
    pub(super) group: &'static str,
    pub(super) results: &'a mut Results,
}

impl Turn<'_> {
    /// A number of keys or calls, which is smaller in a quick run.
    pub(super) fn scaled(&self, count: u64) -> u64 {
        if self.setup.is_quick {
            count / 10
        } else {
            count
        }
    }

    /// Adds the flags for a measurement of so many seconds to the words of `tenet bench`.
    pub(super) fn lasting(&self, seconds: u64, words: &str) -> String {
        let ms = if self.setup.is_quick {
            500
        } else {
            seconds * 1_000
        };
        let (warm_up, seed) = (WARM_UP.as_millis(), rig::new_seed());
        format!("{words} --duration {ms}ms --warm-up {warm_up}ms --seed {seed}")
    }

    /// Makes `count` puts that are not measured.
    pub(super) fn fill(
        &mut self,
        members: &[Server],
        count: u64,
        flags: &str,
    ) -> Result<(), Failure> {
        let words = format!("put {flags} --total {count} --conns 8 --clients 500 --warm-up 0s");
        self.bench("preparation", members, &words).map(drop)
    }

    /// Runs `tenet bench`, and returns its report.
    pub(super) fn bench(
        &mut self,
        work: &str,
        members: &[Server],
        words: &str,
    ) -> Result<Value, Failure> {
        let report = self.setup.client.bench(members, words)?;
        self.keep(work, &report);
        Ok(report)
    }

    /// Runs `tenet bench` for a row of a table.
    pub(super) fn row(
        &mut self,
        table: &'static Table,
        work: &'static str,
        members: &[Server],
        words: &str,
    ) -> Result<(), Failure> {
        let report = self.bench(work, members, words)?;
        self.record(table, work, &report)
    }

    /// Runs `tenet bench` for two seconds, for a row of the table of throughput.
    pub(super) fn load(
        &mut self,
        work: &'static str,
        members: &[Server],
        words: &str,
    ) -> Result<(), Failure> {
        self.row(tables::THROUGHPUT, work, members, &self.lasting(2, words))
    }

    /// Runs `tenet bench` for a row of the table of latency. `chore` begins after the warm-up, and
    /// gets a function that says whether the measurement still runs.
    pub(super) fn latency_beside(
        &mut self,
        work: &'static str,
        members: &[Server],
        words: &str,
        chore: impl FnOnce(&dyn Fn() -> bool) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let client = &self.setup.client;
        let report = thread::scope(|scope| {
            let load = scope.spawn(|| client.bench(members, words));
            // The margin is for the start of the load generator.
            thread::sleep(WARM_UP + Duration::from_millis(100));
            chore(&|| !load.is_finished())?;
            load.join().expect("running a program does not panic")
        })?;
        self.keep(work, &report);
        self.record(tables::LATENCY, work, &report)
    }

    /// Runs `total` calls of etcd's `benchmark`, for a row of the table of throughput.
    pub(super) fn etcd_benchmark(
        &mut self,
        work: &'static str,
        server: &Server,
        total: u64,
        words: &str,
    ) -> Result<(), Failure> {
        let mut command = rig::client_command(&self.setup.benchmark);
        command.args(words.split_whitespace()).arg("--precise");
        command.args([
            "--total",
            &total.to_string(),
            "--endpoints",
            &server.address(),
        ]);
        let cpu_before = server.cpu_time()?;
        let output = rig::output_of(&mut command)?;
        let cpu_us = (server.cpu_time()? - cpu_before).as_micros() as f64;
        let report = benchmark_report(&output, cpu_us / total as f64);
        self.keep(work, &report);
        self.record(tables::THROUGHPUT, work, &report)
    }

    /// Records a row of the table of the large store.
    pub(super) fn amount(&mut self, work: &'static str, value: f64) {
        self.keep(work, &json!({ "amount": value }));
        let row = (self.group, work);
        self.results
            .add(tables::STORE, row, self.server, Figure::Amount, value);
    }

    fn record(
        &mut self,
        table: &'static Table,
        work: &'static str,
        report: &Value,
    ) -> Result<(), Failure> {
        for &figure in table.figures {
            let missing = || Failure::Text(format!("{work}: no {figure:?} in {report}"));
            let value = figure.of(report).ok_or_else(missing)?;
            self.results
                .add(table, (self.group, work), self.server, figure, value);
        }
        Ok(())
    }

    fn keep(&mut self, work: &str, report: &Value) {
        let (group, server) = (self.group, self.server);
        let line = json!({ "group": group, "work": work, "server": server, "report": report });
        self.results.reports += &format!("{line}\n");
        if let Some(errors) = report["errors"].as_object().filter(|all| !all.is_empty()) {
            let work = format!("{group}, {work}");
            self.results
                .add_failure(server, &work, &json!(errors).to_string());
        }
    }
}

/// The output of etcd's `benchmark` in the form of a report of `tenet bench`.
fn benchmark_report(output: &str, cpu_us_per_call: f64) -> Value {
    let number_after = |label: &str| -> Option<f64> {
        let rest = output.split_once(label)?.1;
        rest.split_whitespace().next()?.parse().ok()
    };
    // The program succeeds even if calls fail. It lists them last, as "[count] text".
    let errors = output
        .split_once("Error distribution:")
        .unwrap_or_default()
        .1;
    let errors = errors.lines().filter_map(|line| line.split_once(']'));
    let errors = errors.map(|(count, text)| (text.trim(), count.trim_matches([' ', '['])));
    json!({
        "throughput_per_s": number_after("Requests/sec:"),
        "latency_us": { "p99": number_after(" 99% in").map(|seconds| seconds * 1e6) },
        "server_cpu_us_per_answer": cpu_us_per_call,
        "errors": Value::from_iter(errors),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_and_errors_are_read_from_the_output_of_etcds_benchmark() {
        let output = "Summary:\n  Requests/sec:\t1234.5\n\nResponse time histogram:\n  0.1 [1]\t|\n\n\
            Latency distribution:\n  95% in 0.125 secs.\n  99% in 0.25 secs.\n  99.9% in 0.5 secs.\n";
        let report = benchmark_report(output, 9.0);
        assert_eq!(Figure::Rate.of(&report), Some(1234.5));
        assert_eq!(Figure::P99.of(&report), Some(250.0));
        assert_eq!(report["errors"], json!({}));
        let failed =
            format!("{output}\nError distribution:\n  [7]\tetcdserver: too many requests\n");
        let errors = &benchmark_report(&failed, 9.0)["errors"];
        assert_eq!(errors, &json!({ "etcdserver: too many requests": "7" }));
    }
}
