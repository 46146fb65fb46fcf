//! Measures what 16,000 clients cost a server's throughput, and its other clients.

use serde_json::Value;

use super::measure::Bench;
use super::scenario::Measured;
use super::server::Contender;
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
Puts as in [steady](#steady). A server's peak is the higher of its rates with 1,000 clients on 8 connections and 4,000 on 16: with the former it may wait for the disk.
In each round, three runs of 2 s with 16,000 clients lie between four such peaks. Each is compared with the mean of its two neighbours, since the speed of the machine changes within seconds.
The other puts have a connection and a load generator of their own.

";

/// The scenario whose throughput is compared with the peak.
pub(super) const MANY: &str = "put, 16,000 clients on 64 connections";

/// The loads among which a server has its peak.
const FEWER: [&str; 2] = ["--conns 8 --clients 1000", "--conns 16 --clients 4000"];

/// Runs all scenarios.
pub(super) fn many_clients(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let server = contender.start(repo)?;
    let put = |clients: &str, time_ms: u32| {
        let time_ms = if bench.quick { time_ms / 4 } else { time_ms };
        format!("put --key-size 8 --val-size 256 {clients} --warm-up 500ms --duration {time_ms}ms")
    };
    let many = "--conns 64 --clients 16000";
    let rate = |report: &Value| report["throughput_per_s"].as_f64().unwrap_or(0.0);
    let peak = || {
        FEWER.iter().try_fold(0.0, |best, clients| {
            let report = bench.run(&server, &put(clients, 2_000))?;
            Ok::<_, Failure>(rate(&report).max(best))
        })
    };
    let (mut measured, mut before) = (Vec::new(), peak()?);
    for _ in 0..3 {
        let mut report = bench.run(&server, &put(many, 2_000))?;
        let after = peak()?;
        report["findings"]["throughput_kept"] = (2.0 * rate(&report) / (before + after)).into();
        before = after;
        let scenario = MANY;
        measured.push(Measured { scenario, report });
    }
    // It outlasts the other puts.
    let _load = bench.start(&server, &put(many, 60_000))?;
    bench.settle();
    measured.push(Measured {
        scenario: "other puts, 200 a second, beside those",
        report: bench.run(&server, &put("--clients 1000 --rate 200", 2_000))?,
    });
    Ok(measured)
}
