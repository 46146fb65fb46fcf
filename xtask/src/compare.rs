//! Benchmarks Tenet and the real etcd against each other.
//!
//! Both get the same load generator, flags and disk. The server runs alone on one core, the client
//! on another. One run on a shared machine proves nothing, so there are several rounds that rotate
//! who goes first, and the medians are compared, with the spread beside them.
//!
//! The results are kept as JSON in `docs/benchmarks/`, and `docs/benchmarks.md` is generated only
//! from those files.

mod aged;
mod bare_disk;
mod cold_gets;
mod costly_writes;
mod costs;
mod distance;
mod earlier;
mod fan_out;
mod free_pages;
mod key_forms;
mod leased_keys;
mod lists;
mod many_clients;
mod measure;
mod objects;
mod others;
mod overload;
mod queues;
mod recovery;
mod relay;
mod render;
mod renewals;
mod routing;
mod scenario;
mod server;
mod slow_disk;
mod stalls;
mod steal;
mod store;
mod threads;
mod training;
mod users;
mod watched;

use std::path::PathBuf;

use serde_json::{Value, json};

use crate::repo::Repo;
use crate::{Failure, dist, etcd, say};
use measure::Bench;
use scenario::{GROUPS, Group};
use server::{Contender, Kind};
pub(crate) use training::train;

/// The default number of rounds.
const ROUNDS: u32 = 5;
/// The fewest rounds whose medians are published.
const ROUNDS_MIN: u32 = 3;

const USAGE: &str = "\
usage: cargo xtask compare [options]
  --tenet PATH    the server under test (target/release/tenet)
  --etcd PATH     the real etcd (target/interop/bin/etcd, see `cargo xtask etcd`)
  --earlier REV   builds that commit of Tenet, and measures it too in steady, many-clients, fan-out,
                  cluster, renewals, distance, threads, routing, key-forms, objects, aged,
                  leased-keys, recovery, cold-gets, costly-writes and queues
  --bench WORDS   the load generator (\"target/release/tenet bench\")
  --group NAME    only this group of scenarios: steady, many-clients, million, watches, fan-out,
                  lease, cluster, cluster-leases, renewals, overload, lists, store, short, big-reads,
                  many, stalls, users, json, costs, tracing, pgo, threads, routing, key-forms, objects,
                  aged, leased-keys, cold-gets, costly-writes, queues, recovery, distance, others
                  or bare-disk;
                  lists, store, short, many, stalls, threads, key-forms, objects, aged, leased-keys,
                  recovery, distance, cold-gets and costly-writes need root for cgroups and cold files,
                  stalls 40 GB of disk and 12 in /dev/shm, recovery 22 GB (16 stay in
                  target/compare/inputs), bare-disk 14 GB, fan-out Go, others Go and Maven, and pgo
                  the binary of `cargo xtask dist --pgo`
  --rounds N      rounds (5), at least 3 for results that are kept
  --keys N        number of keys in lists, store, short, big-reads, many, stalls, threads,
                  key-forms, objects, aged, leased-keys, recovery and distance
  --more          add the rounds to the kept ones; then fewer than 3 are allowed
  --quick         runs of one second with few keys, to test the setup; keeps nothing
  --render        only generate docs/benchmarks.md from the existing files";

/// The parsed command line.
struct Options {
    tenet: PathBuf,
    etcd: PathBuf,
    /// A commit that is measured beside the server under test.
    earlier: Option<String>,
    bench: Vec<String>,
    groups: Vec<&'static Group>,
    rounds: u32,
    more: bool,
    keys: Option<u64>,
    quick: bool,
    render_only: bool,
}

/// Runs `cargo xtask compare`.
pub(crate) fn run(repo: &Repo, args: &[String]) -> Result<(), Failure> {
    let options = parse(repo, args)?;
    if options.render_only {
        return render::write(repo);
    }
    for group in &options.groups {
        measure_group(repo, &options, group, |raw| {
            if options.quick {
                say(&format!("{raw:#}"));
                return Ok(());
            }
            repo.write(&group.file(), &format!("{raw:#}\n"))?;
            render::write(repo)
        })?;
    }
    Ok(())
}

fn parse(repo: &Repo, args: &[String]) -> Result<Options, Failure> {
    let mut options = Options {
        tenet: repo.path("target/release/tenet"),
        etcd: repo.path(etcd::FOLDER).join("etcd"),
        earlier: None,
        bench: vec![
            repo.path("target/release/tenet").display().to_string(),
            "bench".into(),
        ],
        groups: GROUPS.iter().collect(),
        rounds: ROUNDS,
        more: false,
        keys: None,
        quick: false,
        render_only: false,
    };
    let mut args = args.iter();
    while let Some(flag) = args.next() {
        let mut value = || {
            args.next()
                .ok_or_else(|| Failure::Text(format!("{flag} needs a value\n{USAGE}")))
        };
        match flag.as_str() {
            "--tenet" => options.tenet = value()?.into(),
            "--etcd" => options.etcd = value()?.into(),
            "--earlier" => options.earlier = Some(value()?.clone()),
            "--bench" => options.bench = value()?.split(' ').map(str::to_owned).collect(),
            "--group" => {
                let name = value()?;
                options.groups = GROUPS.iter().filter(|group| group.name == name).collect();
                if options.groups.is_empty() {
                    return Err(Failure::Text(format!("no group {name:?}\n{USAGE}")));
                }
            }
            "--rounds" => {
                options.rounds = value()?
                    .parse()
                    .map_err(|_| Failure::Text(format!("--rounds needs a number\n{USAGE}")))?;
            }
            "--more" => options.more = true,
            "--keys" => {
                let keys = value()?.parse();
                let keys =
                    keys.map_err(|_| Failure::Text(format!("--keys needs a number\n{USAGE}")));
                options.keys = Some(keys?);
            }
            "--quick" => options.quick = true,
            "--render" => options.render_only = true,
            _ => return Err(Failure::Text(format!("unknown {flag}\n{USAGE}"))),
        }
    }
    if options.rounds < ROUNDS_MIN && !options.quick && !options.more {
        return Err(Failure::Text(format!(
            "--rounds {} is too few for a median: use at least {ROUNDS_MIN}, or --quick",
            options.rounds
        )));
    }
    Ok(options)
}

/// Runs all rounds of a group. `keep` gets the new contents of its file after each round, once there
/// are enough for a median, so that a failed round does not lose them.
fn measure_group(
    repo: &Repo,
    options: &Options,
    group: &Group,
    mut keep: impl FnMut(Value) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let machine = measure::machine(repo);
    let bench = Bench::new(&options.bench, options.quick, options.keys);
    let earlier = options.earlier.as_deref();
    let earlier = earlier.filter(|_| group.kinds.contains(&Kind::Earlier));
    let mut contenders = vec![
        Contender::new(Kind::Tenet, vec![options.tenet.display().to_string()]),
        Contender::new(Kind::Etcd, vec![options.etcd.display().to_string()]),
        bench.floor(),
    ];
    contenders.extend(earlier.map(|at| earlier::build(repo, at)).transpose()?);
    contenders.extend(others::contenders(repo));
    contenders.retain(|contender| group.kinds.contains(&contender.kind));
    let kept = kept_before(repo, options, group)?;
    let has_pgo = dist::is_optimised(&options.tenet);
    if let Some(kept) = &kept {
        check_same_build(kept, has_pgo)?;
        check_same_options(kept, earlier, options.keys)?;
        check_same_machine(&kept["machine"], &machine)?;
    }
    let mut runs = kept
        .as_ref()
        .and_then(|kept| kept["runs"].as_array().cloned());
    let runs = runs.get_or_insert_default();
    let before = kept.as_ref().and_then(|kept| kept["rounds"].as_u64());
    let before = before.unwrap_or(0) as u32;
    let rounds = before + options.rounds;
    for round in before + 1..=rounds {
        for contender in order_of(round, &contenders) {
            say(&format!(
                "{} round {round} of {rounds}: {}",
                group.name,
                contender.kind.name()
            ));
            for result in (group.run)(repo, contender, &bench)? {
                runs.push(json!({
                    "round": round,
                    "server": contender.kind.name(),
                    "scenario": result.scenario,
                    "report": result.report,
                }));
            }
        }
        if round == rounds || (round >= ROUNDS_MIN && !options.quick) {
            keep(json!({
                "group": group.name,
                "machine": machine,
                "rounds": round,
                "keys": options.keys,
                "earlier": earlier,
                "pgo": has_pgo,
                "runs": runs,
            }))?;
        }
    }
    Ok(())
}

/// The contents of a group's file, if rounds are added to it.
fn kept_before(repo: &Repo, options: &Options, group: &Group) -> Result<Option<Value>, Failure> {
    if !options.more || !repo.path(group.file()).exists() {
        return Ok(None);
    }
    let kept = serde_json::from_str(&repo.read(&group.file())?);
    kept.map(Some)
        .map_err(|error| Failure::Text(format!("{}: {error}", group.file())))
}

/// Rounds with another earlier commit or number of keys do not belong into one median.
fn check_same_options(
    kept: &Value,
    earlier: Option<&str>,
    keys: Option<u64>,
) -> Result<(), Failure> {
    if kept["earlier"].as_str() == earlier && kept["keys"].as_u64() == keys {
        return Ok(());
    }
    Err(Failure::Text(format!(
        "the kept rounds were measured with --earlier {} and --keys {}; give the same, or leave out --more",
        kept["earlier"], kept["keys"]
    )))
}

/// Nor do rounds with a profile and without.
fn check_same_build(kept: &Value, has_pgo: bool) -> Result<(), Failure> {
    if (kept["pgo"] == true) == has_pgo {
        return Ok(());
    }
    let with = if has_pgo { "without" } else { "with" };
    Err(Failure::Text(format!(
        "the kept rounds were measured {with} `cargo xtask dist --pgo`; give such a --tenet, or leave out --more"
    )))
}

/// The document names one machine for all rounds of a group.
fn check_same_machine(kept: &Value, this: &Value) -> Result<(), Failure> {
    let (cpu, cores) = (&kept["cpu"], &kept["cores"]);
    if (cpu, cores) == (&this["cpu"], &this["cores"]) {
        return Ok(());
    }
    Err(Failure::Text(format!(
        "the kept rounds were measured on {cores} cores of {cpu}; use such a machine, or leave out --more"
    )))
}

/// The contenders in the order of this round, which rotates.
fn order_of(round: u32, contenders: &[Contender]) -> Vec<&Contender> {
    let mut order: Vec<_> = contenders.iter().collect();
    order.rotate_left(round as usize % contenders.len());
    order
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    fn parse_line(line: &str) -> Result<Options, String> {
        let args: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        parse(&Repo::own(), &args).map_err(|failure| failure.to_string())
    }

    #[test]
    fn rounds_are_added_only_on_the_same_kind_of_machine() {
        let machine = |cpu, cores, day| json!({ "cpu": cpu, "cores": cores, "day": day });
        let fits = |this| check_same_machine(&machine("A", 2, 1), &this).is_ok();
        assert!(fits(machine("A", 2, 2)));
        assert!(!fits(machine("B", 2, 1)) && !fits(machine("A", 4, 1)));
    }

    #[test]
    fn rounds_are_added_only_to_those_with_the_same_options() {
        let kept = json!({ "earlier": "c74b4c4", "keys": 9 });
        assert!(check_same_options(&kept, Some("c74b4c4"), Some(9)).is_ok());
        assert!(check_same_options(&kept, None, Some(9)).is_err());
        assert!(check_same_options(&kept, Some("c74b4c4"), None).is_err());
        assert!(check_same_build(&kept, false).is_ok() && check_same_build(&kept, true).is_err());
        let kept = json!({ "pgo": true });
        assert!(check_same_build(&kept, true).is_ok() && check_same_build(&kept, false).is_err());
    }

    #[test]
    fn too_few_rounds_are_rejected_unless_nothing_is_kept() {
        assert!(parse_line("--rounds 2").is_err_and(|text| text.contains("too few")));
        assert!(parse_line("--rounds 1 --quick").is_ok());
        assert!(parse_line("--group nonsense").is_err());
        assert_eq!(parse_line("--group million").unwrap().groups.len(), 1);
    }

    #[test]
    fn a_failed_round_does_not_lose_those_before_it() {
        static RUNS: AtomicU32 = AtomicU32::new(0);
        let group = Group {
            kinds: &[Kind::Tenet],
            run: |_, _, _| match RUNS.fetch_add(1, Ordering::Relaxed) {
                0..4 => Ok(Vec::new()),
                _ => Err(Failure::Text("the fifth round fails".into())),
            },
            ..GROUPS[0]
        };
        let mut kept = Vec::new();
        let ended = measure_group(&Repo::own(), &parse_line("").unwrap(), &group, |raw| {
            kept.push(raw["rounds"].clone());
            Ok(())
        });
        assert!(ended.is_err());
        assert_eq!(kept, [3, 4]);
    }

    #[test]
    fn each_contender_goes_first_in_some_round() {
        let contenders = [Kind::Tenet, Kind::Etcd, Kind::Floor]
            .map(|kind| Contender::new(kind, vec!["x".into()]));
        let first: Vec<_> = (1..=3)
            .map(|round| order_of(round, &contenders)[0].kind)
            .collect();
        assert_eq!(first, [Kind::Etcd, Kind::Floor, Kind::Tenet]);
    }
}
