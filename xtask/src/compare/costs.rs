//! Measures what a feature adds to the CPU time of a call.
//!
//! The speed of a shared machine changes by a tenth within seconds, and these costs are hundredths.
//! So a server with the feature and one without run at the same time on the same core, where both
//! have the same changes. Two equal servers show what is left of the noise.

use super::measure::{Bench, cpu_ratio};
use super::scenario::Measured;
use super::server::{Contender, Server};
use super::users;
use crate::Failure;
use crate::repo::Repo;

#[derive(Clone, Copy)]
enum Feature {
    None,
    Token,
    Traces,
    Profiles,
}

const PUT: &str = "put --val-size 256";
const GET: &str = "range";

const SCENARIOS: [(&str, Feature, &str); 7] = [
    ("cost of nothing, put", Feature::None, PUT),
    ("cost of nothing, get", Feature::None, GET),
    ("cost of a token, put", Feature::Token, PUT),
    ("cost of a token, get", Feature::Token, GET),
    (
        "cost of tracing 1 % of the calls, put",
        Feature::Traces,
        PUT,
    ),
    (
        "cost of tracing 1 % of the calls, get",
        Feature::Traces,
        GET,
    ),
    ("cost of `--enable-pprof`, put", Feature::Profiles, PUT),
];

/// Runs all scenarios.
pub(super) fn costs(
    repo: &Repo,
    plain: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let collector = bench.floor().start(repo)?;
    let time = if bench.quick { "1s" } else { "4s" };
    let mut measured = Vec::new();
    for (scenario, feature, call) in SCENARIOS {
        let (with, user) = start(repo, plain, bench, feature, &collector)?;
        let without = plain.start(repo)?;
        let both = [(&with, user), (&without, "")];
        let load = |(server, user), words: &str| {
            let load = "--conns 8 --clients 1000 --key-space-size 10000";
            bench.start(server, &format!("{words} {load} {user}"))
        };
        for one in both {
            load(
                one,
                &format!("{PUT} --order sequential --total 10000 --warm-up 0s"),
            )?
            .report()?;
        }
        let words = format!("{call} --duration {time} --warm-up 800ms");
        let [with, without] = both.map(|one| load(one, &words));
        let (mut report, without) = (with?.report()?, without?.report()?);
        report["findings"]["cpu_added_percent"] =
            (100.0 * (cpu_ratio(&report, &without) - 1.0)).into();
        measured.push(Measured { scenario, report });
    }
    Ok(measured)
}

/// Starts a server with a feature. Returns it with the flags that its clients need.
fn start(
    repo: &Repo,
    plain: &Contender,
    bench: &Bench,
    feature: Feature,
    collector: &Server,
) -> Result<(Server, &'static str), Failure> {
    let flags = match feature {
        Feature::None => String::new(),
        Feature::Token => return Ok((users::start(repo, plain, bench)?, users::USER)),
        Feature::Traces => format!(
            "--enable-distributed-tracing --distributed-tracing-sampling-rate 10000 \
             --distributed-tracing-address {}",
            collector.endpoint
        ),
        Feature::Profiles => "--enable-pprof".to_owned(),
    };
    Ok((plain.with_flags(&flags).start(repo)?, ""))
}
