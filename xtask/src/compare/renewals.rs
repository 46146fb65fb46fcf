//! Measures renewals of leases that a follower forwards to its leader.

use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, Server};
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
Each client has a stream, and renews one lease at a time. Tenet's leader first confirms with a quorum that it still leads, which a single client waits for. etcd's skips that while its ticks are on time.

";

/// Each with its clients, which have a stream each, and the number of renewals.
const SCENARIOS: [(&str, u64, u64); 2] = [
    (
        "three members: renewals through a follower, 1 client",
        1,
        2_000,
    ),
    (
        "three members: renewals through a follower, 500 clients",
        500,
        LEASES,
    ),
];
const LEASES: u64 = 20_000;

/// Runs all scenarios.
pub(super) fn renewals(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let mut members = contender.start_members(repo, 3)?;
    // A single connection goes to the first member.
    members.sort_by_cached_key(Server::is_leader);
    bench.run_on(&members, &format!("lease --part grant --leases {LEASES}"))?;
    let renew = |(scenario, clients, leases)| {
        bench.settle();
        let words = format!("lease --part renew --leases {leases} --conns 1 --clients {clients}");
        let report = bench.run_on(&members, &words)?;
        Ok(Measured { scenario, report })
    };
    SCENARIOS.into_iter().map(renew).collect()
}
