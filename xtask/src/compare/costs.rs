//! Measures what a feature adds to the CPU time of a call.
//!
//! The speed of a shared machine changes by a tenth within seconds, and these costs are hundredths.
//! So a server with the feature and one without run at the same time on the same core, where both
//! have the same changes. The one that starts first may cost more, so each does once.
//! Two equal servers show what is left of the noise.

use serde_json::Value;

use super::measure::{Bench, cpu_ratio};
use super::scenario::Measured;
use super::server::{Contender, Kind, Server};
use super::users;
use crate::repo::Repo;
use crate::{Failure, dist};

#[derive(Clone, Copy)]
enum Feature<'a> {
    None,
    Token,
    /// With the collector.
    Traces(&'a Server),
    Profiles,
    /// Another build.
    Program(&'a Contender),
}

const PUT: &str = "put --val-size 256";
const GET: &str = "range";
/// The rate that both servers get, as a part of the highest.
const EQUAL_RATE_PART: f64 = 0.8;

/// Runs the scenarios of tokens and profiles.
pub(super) fn costs(
    repo: &Repo,
    plain: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let scenarios = [
        ("cost of nothing, put", Feature::None, PUT),
        ("cost of nothing, get", Feature::None, GET),
        ("cost of a token, put", Feature::Token, PUT),
        ("cost of a token, get", Feature::Token, GET),
        ("cost of `--enable-pprof`, put", Feature::Profiles, PUT),
    ];
    run(repo, plain, bench, &scenarios)
}

/// Runs the scenarios of tracing. Their cost is smaller, and needs more rounds.
pub(super) fn tracing(
    repo: &Repo,
    plain: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let collector = bench.floor().beside_clients().start(repo)?;
    let traces = Feature::Traces(&collector);
    let scenarios = [
        ("cost of tracing 1 % of the calls, put", traces, PUT),
        ("cost of tracing 1 % of the calls, get", traces, GET),
    ];
    run(repo, plain, bench, &scenarios)
}

/// Compares the binary that is optimised with a profile to that of `cargo build --release`.
pub(super) fn pgo(repo: &Repo, _: &Contender, bench: &Bench) -> Result<Vec<Measured>, Failure> {
    let programs = ["target/dist/tenet", "target/release/tenet"].map(|path| repo.path(path));
    if !dist::is_optimised(&programs[0]) {
        let remedy = "this group needs the binary of `cargo xtask dist --pgo`";
        return Err(Failure::Text(remedy.into()));
    }
    let [shipped, plain] =
        programs.map(|path| Contender::new(Kind::Tenet, vec![path.display().to_string()]));
    let (with, with_tls) = (Feature::Program(&shipped), shipped.with_tls());
    let scenarios = [
        ("put", with, PUT),
        ("get", with, GET),
        ("transaction of Kubernetes", with, "txn"),
        ("range of 100 keys", with, "range --limit 100"),
        ("put with JSON", with, "put --gateway"),
    ];
    let mut measured = run(repo, &plain, bench, &scenarios)?;
    let scenarios = [("put with TLS", Feature::Program(&with_tls), PUT)];
    measured.extend(run(repo, &plain.with_tls(), bench, &scenarios)?);
    Ok(measured)
}

fn run(
    repo: &Repo,
    plain: &Contender,
    bench: &Bench,
    scenarios: &[(&'static str, Feature<'_>, &str)],
) -> Result<Vec<Measured>, Failure> {
    let mut measured = Vec::new();
    for &(scenario, feature, call) in scenarios {
        let (mut fastest, mut equal) = (Vec::new(), Vec::new());
        for with_first in [true, false] {
            let with = || start(repo, plain, bench, feature);
            let ((with, user), without) = in_order(with_first, with, || plain.start(repo))?;
            let pair = Pair {
                bench,
                both: [(&with, user), (&without, "")],
                with_first,
            };
            pair.run(&format!(
                "{PUT} --order sequential --total 10000 --warm-up 0s"
            ))?;
            let time = if bench.quick { "500ms" } else { "2s" };
            let words = format!("{call} --duration {time} --warm-up 400ms");
            let reports = pair.run(&words)?;
            // With a token the load generator is slower, which can make the server's batches smaller.
            if let Feature::Token = feature {
                let rate = EQUAL_RATE_PART * reports[0]["throughput_per_s"].as_f64().unwrap_or(0.0);
                equal.push(pair.run(&format!("{words} --rate {rate:.0}"))?);
            }
            fastest.push(reports);
        }
        measured.push(added(scenario, &fastest));
        if !equal.is_empty() {
            measured.push(added(format!("{scenario}, at equal rates").leak(), &equal));
        }
    }
    Ok(measured)
}

/// Starts two things, in this order or the other.
fn in_order<A, B>(
    is_in_order: bool,
    one: impl FnOnce() -> Result<A, Failure>,
    other: impl FnOnce() -> Result<B, Failure>,
) -> Result<(A, B), Failure> {
    if is_in_order {
        return Ok((one()?, other()?));
    }
    let other = other()?;
    Ok((one()?, other))
}

/// The CPU time that a feature adds, from the reports with and without it: the geometric mean.
fn added(scenario: &'static str, pairs: &[[Value; 2]]) -> Measured {
    let ratios = pairs.iter().map(|[with, without]| cpu_ratio(with, without));
    let ratio = ratios.product::<f64>().powf(1.0 / pairs.len() as f64);
    let mut report = pairs[0][0].clone();
    report["findings"]["cpu_added_percent"] = (100.0 * (ratio - 1.0)).into();
    Measured { scenario, report }
}

/// A server with a feature and one without, each with the flags of its clients.
struct Pair<'a> {
    bench: &'a Bench,
    both: [(&'a Server, &'a str); 2],
    with_first: bool,
}

impl Pair<'_> {
    /// Runs the same load on both at once.
    fn run(&self, words: &str) -> Result<[Value; 2], Failure> {
        let start = |at: usize| {
            let (server, user) = self.both[at];
            let load = "--conns 8 --clients 1000 --key-space-size 10000";
            self.bench.start(server, &format!("{words} {load} {user}"))
        };
        let (with, without) = in_order(self.with_first, || start(0), || start(1))?;
        Ok([with.report()?, without.report()?])
    }
}

/// Starts a server with a feature. Returns it with the flags that its clients need.
fn start(
    repo: &Repo,
    plain: &Contender,
    bench: &Bench,
    feature: Feature<'_>,
) -> Result<(Server, &'static str), Failure> {
    let flags = match feature {
        Feature::None => String::new(),
        Feature::Program(other) => return Ok((other.start(repo)?, "")),
        Feature::Token => return Ok((users::start(repo, plain, bench)?, users::USER)),
        Feature::Traces(collector) => format!(
            "--enable-distributed-tracing --distributed-tracing-sampling-rate 10000 \
             --distributed-tracing-address {}",
            collector.endpoint
        ),
        Feature::Profiles => "--enable-pprof".to_owned(),
    };
    Ok((plain.with_flags(&flags).start(repo)?, ""))
}
