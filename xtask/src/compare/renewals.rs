//! Measures renewals of leases on the leader and through a follower, also beside a long write.

use std::thread;
use std::time::Duration;

use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, Server};
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
Three members share one core. Each client has a stream, and renews one lease at a time.
Tenet's leader confirms with a quorum that it still leads, which costs its own clients a round trip. etcd's skips that while its ticks are on time.
The last rows are measured together, while one request deletes 100,000 keys.

";

/// Clients, and the number of their renewals.
const LOADS: [(&str, u64, u64); 2] = [("1 client", 1, 2_000), ("500 clients", 500, LEASES)];
const LEASES: u64 = 20_000;
const PLACES: [&str; 2] = ["through a follower", "on the leader"];

/// Runs all scenarios.
pub(super) fn renewals(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let mut members = contender.start_members(repo, 3)?;
    members.sort_by_cached_key(Server::is_leader);
    bench.run_on(&members, &format!("lease --part grant --leases {LEASES}"))?;
    let mut measured = Vec::new();
    for place in PLACES {
        for (load, clients, leases) in LOADS {
            bench.settle();
            measured.push(Measured {
                scenario: format!("renewals {place}, {load}").leak(),
                report: bench.run_on(&members, &renew(clients, leases))?,
            });
        }
        // A single connection goes to the first member.
        members.reverse();
    }
    measured.extend(beside_delete([&members[0], &members[2]], bench)?);
    Ok(measured)
}

fn renew(clients: u64, leases: u64) -> String {
    format!("lease --part renew --leases {leases} --conns 1 --clients {clients}")
}

fn beside_delete(
    [follower, leader]: [&Server; 2],
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let keys = if bench.quick { 10_000 } else { 100_000 };
    let put = "put --prefix k --order sequential --val-size 8 --conns 8 --clients 1000";
    bench.run(
        leader,
        &format!("{put} --key-space-size {keys} --total {keys}"),
    )?;
    bench.settle();
    let running = [follower, leader].map(|member| bench.start(member, &renew(1, LEASES)));
    thread::sleep(Duration::from_millis(300));
    bench.client(leader, "del --prefix k")?;
    let measured = PLACES.into_iter().zip(running).map(|(place, running)| {
        Ok(Measured {
            scenario: format!("renewals {place}, beside a delete").leak(),
            report: running?.report()?,
        })
    });
    measured.collect()
}
