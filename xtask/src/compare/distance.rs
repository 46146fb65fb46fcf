//! Measures clusters whose members are far from each other, also while one fails or comes back.

use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::measure::Bench;
use super::scenario::Measured;
use super::server::{Contender, End, Server};
use super::slow_disk::{Limit, with_slow_disk};
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
Three members share one core. Relays add a round trip of 2 ms between them, as between zones, or of 30 ms, as between regions, and up to 1 ms by themselves. Clients are next to their member.
500 calls a second are due, for 2 s. Gets are linearizable. The CPU time is that of all members.
The last rows have 2 ms. With slow disks, a cgroup allows each member 30 writes a second. The follower that was down has missed 10,000 puts, in a store of 600 MB.
The leader is killed half a second after the puts begin. Those at a rate last 3 s.

";

const AT_RATE: &str = "--rate 500 --clients 2000 --key-space-size 1000";
const BRIEFLY: &str = "--warm-up 300ms --duration 2s";

/// Runs all scenarios.
pub(super) fn distance(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let (mut all, mut members) = (Vec::new(), Vec::new());
    let mut add = |scenario: &str, report| {
        let scenario = scenario.to_owned().leak();
        all.push(Measured { scenario, report });
    };
    for ms in [30, 2] {
        kill(&mut members);
        members = contender
            .apart(Duration::from_millis(ms))
            .start_members(repo, 3)?;
        for (leads, role) in [(true, "the leader"), (false, "a follower")] {
            // A single connection goes to the first member.
            members.sort_by_cached_key(|member| member.is_leader() != leads);
            for (call, command) in [("put", "put"), ("get", "range")] {
                let report = bench.run_on(&members, &format!("{command} {AT_RATE} {BRIEFLY}"))?;
                add(&format!("{ms} ms apart: {call} on {role}"), report);
            }
        }
    }
    let many = format!("range --conns 9 --clients 300 --key-space-size 1000 {BRIEFLY}");
    add(
        "gets of 300 clients on all members",
        bench.run_on(&members, &many)?,
    );
    add(
        "gets beside puts on the leader, with slow disks",
        with_slow_disks(&members, &|| gets_beside_puts(&members[2], bench))?,
    );
    add(
        "start of a follower that was down",
        come_back(&mut members, bench)?,
    );
    let (in_a_row, at_rate) = lose_leader(&mut members, bench)?;
    add("the leader dies: 200 puts in a row on a follower", in_a_row);
    add("the leader dies: puts at a rate on a follower", at_rate);
    kill(&mut members);
    Ok(all)
}

/// Ends members without the time that they take to hand leadership over.
fn kill(members: &mut [Server]) {
    members.iter_mut().for_each(|one| one.end(End::Kill));
}

fn with_slow_disks(
    members: &[Server],
    work: &dyn Fn() -> Result<Value, Failure>,
) -> Result<Value, Failure> {
    let Some((first, others)) = members.split_first() else {
        return work();
    };
    let limits = [(Limit::Writes, 30)];
    with_slow_disk(first.process_id(), &first.data(), &limits, || {
        with_slow_disks(others, work)
    })
}

fn gets_beside_puts(member: &Server, bench: &Bench) -> Result<Value, Failure> {
    let _puts = bench.start(member, &format!("put {AT_RATE} --duration 1m"))?;
    bench.run(member, &format!("range {AT_RATE} --duration 2s"))
}

fn come_back(members: &mut [Server], bench: &Bench) -> Result<Value, Failure> {
    members.sort_by_cached_key(Server::is_leader);
    let (put, keys) = ("put --order sequential --warm-up 0s", bench.keys(20_000));
    let load = format!("{put} --prefix big/ --key-size 12 --val-size 30000 --clients 50");
    bench.run_on(members, &format!("{load} --total {keys}"))?;
    let short = format!("{put} --clients 500 --total 10000");
    // The members come to rest, and have no long entries left in memory.
    bench.run_on(members, &short)?;
    members.sort_by_cached_key(Server::is_leader);
    members[0].end(End::Stop);
    bench.run(&members[2], &short)?;
    let begin = Instant::now();
    members[0].start_again()?;
    members[0].wait_until_ready()?;
    Ok(json!({"findings": {"start_s": begin.elapsed().as_secs_f64()}}))
}

fn lose_leader(members: &mut [Server], bench: &Bench) -> Result<(Value, Value), Failure> {
    bench.settle();
    members.sort_by_cached_key(Server::is_leader);
    let put = |words: &str| bench.start(&members[1], &format!("put --warm-up 0s {words}"));
    let (in_a_row, at_rate) = (
        put("--total 200")?,
        put(&format!("{AT_RATE} --total 1500"))?,
    );
    thread::sleep(Duration::from_millis(500));
    members[2].end(End::Kill);
    Ok((in_a_row.report()?, at_rate.report()?))
}
