//! Measures what an overloaded leader costs the clients of the other members.

use super::measure::Bench;
use super::scenario::Measured;
use super::server::Contender;
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
Three members share one core. For 12 s, clients on 100 connections to the leader list 100 keys of 1 kB that were written in order, one list after the other, which is more than it can serve.
Meanwhile a follower gets 100 puts a second.

";

const CLIENTS: [(&str, u32); 2] = [("1,000", 1_000), ("4,000", 4_000)];
const KEYS: u32 = 10_000;

/// Runs all scenarios.
pub(super) fn overload(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let time = if bench.quick { "1s" } else { "12s" };
    let space = format!("--key-space-size {KEYS} --warm-up 0s");
    let put = format!("put {space} --val-size 1000 --clients 1000");
    let mut members = contender.start_members(repo, 3)?;
    bench.run_on(
        &members,
        &format!("{put} --order sequential --total {KEYS}"),
    )?;
    let mut measured = Vec::new();
    for (name, clients) in CLIENTS {
        bench.settle();
        members.sort_by_cached_key(|member| !member.is_leader());
        let (leader, follower) = (&members[0], &members[1]);
        let changes = follower.leader_changes();
        let list = format!("range {space} --limit 100 --conns 100 --clients {clients}");
        let lists = bench.start(leader, &format!("{list} --duration {time}"))?;
        let mut puts = bench.run(follower, &format!("{put} --rate 100 --duration {time}"))?;
        let lists = lists.report()?;
        puts["findings"]["leader_changes"] = (follower.leader_changes() - changes).into();
        for (calls, report) in [("lists of", lists), ("puts beside lists of", puts)] {
            let scenario = format!("{calls} {name} clients").leak();
            measured.push(Measured { scenario, report });
        }
    }
    Ok(measured)
}
