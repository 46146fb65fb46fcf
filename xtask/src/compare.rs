//! Benchmarks Tenet beside the real etcd, and writes the figures into the documents.
//!
//! Invariants: in each round the servers run a group one right after the other, and take turns in
//! going first, so that a change in the machine's speed hits all of them. Only a full run writes the
//! documents, so all their figures are of one commit and one machine. Every failed call is shown.

mod groups;
mod tables;
mod turn;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Instant;

use crate::repo::Repo;
use crate::rig::{Client, Program};
use crate::{Failure, docs, etcd, say};
use groups::{GROUPS, Group};
use tables::Results;
use turn::{Setup, Turn};

const ROUNDS: usize = 3;
const PAGE: &str = "docs/benchmarks.md";
/// Holds the reports of the last run, and the snapshot of the large store while a run lasts.
const FOLDER: &str = "target/compare";

const USAGE: &str = "\
usage: cargo xtask compare [options]

  --tenet PATH    this binary of Tenet, instead of building one with `cargo build --release`
  --etcd DIR      etcd, etcdutl and benchmark from here, instead of building them
  --earlier PATH  another binary of Tenet, as a further column that is only printed
  --group NAME    only this group; may be repeated
  --quick         one short round with little data, to see that everything runs

With --group or --quick the tables are printed, and no document is written.";

#[derive(Default)]
struct Options {
    tenet: Option<PathBuf>,
    etcd: Option<PathBuf>,
    earlier: Option<PathBuf>,
    /// Empty for all groups.
    groups: Vec<&'static Group>,
    is_quick: bool,
}

/// Runs `cargo xtask compare`.
pub(crate) fn run(repo: &Repo, args: &[String]) -> Result<(), Failure> {
    let options = parse(args).map_err(|problem| Failure::Text(format!("{problem}\n{USAGE}")))?;
    let (tenet, etcd) = programs(repo, &options)?;
    let mut servers = vec![
        (tables::TENET, Program::tenet(repo, &tenet)),
        (tables::ETCD, Program::etcd(repo, &etcd)),
    ];
    if let Some(earlier) = &options.earlier {
        servers.insert(1, ("earlier", Program::tenet(repo, earlier)));
    }
    let origin = origin(repo, &etcd)?;
    let folder = repo.path(FOLDER);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).map_err(Failure::file(&folder))?;
    let setup = Setup {
        tenet: Program::tenet(repo, &tenet),
        client: Client { tenet },
        benchmark: etcd.join("benchmark"),
        snapshot: folder.join("large.db"),
        is_quick: options.is_quick,
    };

    let mut results = Results::default();
    let measured = measure(&options, &setup, &servers, &mut results);
    let _ = fs::remove_file(&setup.snapshot);
    repo.write(&format!("{FOLDER}/reports.jsonl"), &results.reports)?;
    let names = Vec::from_iter(servers.iter().map(|(name, _)| *name));
    say(&format!("\n{origin}{}", results.all_tables(&names)));
    measured?;
    if options.groups.is_empty() && !options.is_quick {
        write_documents(repo, &origin, &results)?;
    }
    match results.failures(&names).as_str() {
        "" => Ok(()),
        failures => Err(Failure::Text(failures.trim().to_owned())),
    }
}

fn parse(args: &[String]) -> Result<Options, String> {
    let mut options = Options::default();
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        let mut value = || args.next().ok_or(format!("{arg} needs a value"));
        let path = |path: &String| fs::canonicalize(path).map_err(|why| format!("{path}: {why}"));
        match arg.as_str() {
            "--tenet" => options.tenet = Some(path(value()?)?),
            "--etcd" => options.etcd = Some(path(value()?)?),
            "--earlier" => options.earlier = Some(path(value()?)?),
            "--group" => options.groups.push(groups::named(value()?)?),
            "--quick" => options.is_quick = true,
            _ => return Err(format!("unknown option {arg}")),
        }
    }
    Ok(options)
}

/// The binary of Tenet and the directory of etcd's programs, built unless the options name them.
fn programs(repo: &Repo, options: &Options) -> Result<(PathBuf, PathBuf), Failure> {
    if options.tenet.is_none() {
        say("building Tenet");
        repo.output(".", "cargo", ["build", "--release"])?;
    }
    if options.etcd.is_none() {
        etcd::build_for_benchmarks(repo)?;
    }
    let or_built = |given: &Option<PathBuf>, built| given.clone().unwrap_or(repo.path(built));
    Ok((
        or_built(&options.tenet, "target/release/tenet"),
        or_built(&options.etcd, etcd::FOLDER),
    ))
}

fn measure(
    options: &Options,
    setup: &Setup,
    servers: &[(&'static str, Program)],
    results: &mut Results,
) -> Result<(), Failure> {
    let groups = match options.groups.as_slice() {
        [] => Vec::from_iter(GROUPS),
        chosen => chosen.to_vec(),
    };
    let begin = Instant::now();
    for round in 0..if options.is_quick { 1 } else { ROUNDS } {
        for group in &groups {
            for (server, program) in servers.iter().cycle().skip(round).take(servers.len()) {
                let (seconds, name) = (begin.elapsed().as_secs(), group.name);
                say(&format!(
                    "{seconds:4} s  round {}: {name}, {server}",
                    round + 1
                ));
                (group.run)(&mut Turn {
                    setup,
                    program,
                    server,
                    group: name,
                    results,
                })?;
            }
        }
    }
    say(&format!("{:4} s  done", begin.elapsed().as_secs()));
    Ok(())
}

/// Says when, at which commit and on what the figures are measured.
fn origin(repo: &Repo, etcd: &Path) -> Result<String, Failure> {
    let first_line = |program: &str, args: &[&str]| -> Result<String, Failure> {
        let output = repo.output(".", program, args)?;
        Ok(output.lines().next().unwrap_or_default().to_owned())
    };
    let day = first_line("date", &["-u", "+%F"])?;
    let commit = first_line("git", &["describe", "--always", "--dirty", "--exclude=*"])?;
    let version = env!("CARGO_PKG_VERSION");
    let etcd = first_line(&etcd.join("etcd").to_string_lossy(), &["--version"])?;
    let etcd = etcd.rsplit(' ').next().unwrap_or_default();
    let kernel = first_line("uname", &["-r"])?;
    let kernel = kernel.split('-').next().unwrap_or_default();
    let cpuinfo = repo.read("/proc/cpuinfo")?;
    let fields = cpuinfo.lines().filter_map(|line| line.split_once(':'));
    let mut names = fields.filter(|(field, _)| field.trim() == "model name");
    let processor = names.next().map_or("unnamed", |(_, name)| name.trim());
    Ok(format!(
        "Tenet {version} at commit {commit} and etcd {etcd}, measured on {day}. \
         Processor: {processor}; Linux {kernel}.\n"
    ))
}

fn write_documents(repo: &Repo, origin: &str, results: &Results) -> Result<(), Failure> {
    let servers = [tables::TENET, tables::ETCD];
    let origin = format!("{origin}{}", results.failures(&servers));
    let headlines = format!("{}\n{origin}", results.headlines(groups::HEADLINES)?);
    let mut parts = vec![
        ("README.md", "figures", headlines),
        (PAGE, "origin", origin),
    ];
    parts.extend(tables::ALL.map(|table| (PAGE, table.name, results.table(table, &servers))));
    for (document, name, text) in parts {
        let old = repo.read(document)?;
        let new = docs::replace(&old, "compare", (document, name), &text)?;
        repo.write(document, &new)?;
        say(&format!("{document}: wrote {name}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_options_are_refused_with_the_reason() {
        for (line, reason) in [
            ("--group nonsense", "clients, cluster"),
            ("--quick --group", "--group needs a value"),
            ("--tenet no-such-file", "no-such-file"),
            ("--rounds 5", "unknown option --rounds"),
        ] {
            let args = Vec::from_iter(line.split(' ').map(str::to_owned));
            let problem = parse(&args).err().expect(line);
            assert!(problem.contains(reason), "{problem}");
        }
    }

    /// A missing mark would otherwise show only at the end of a full run.
    #[test]
    fn the_real_documents_take_all_parts_and_show_failed_calls() {
        let folder = tempfile::tempdir().unwrap();
        let repo = Repo::at(folder.path());
        for document in ["README.md", PAGE] {
            let text = Repo::own().read(document).unwrap();
            repo.write(document, &text).unwrap();
        }
        let mut results = Results::default();
        for (_, work, figure) in groups::HEADLINES {
            for server in [tables::TENET, tables::ETCD, "earlier"] {
                let value = if server == "earlier" { 777.0 } else { 555.0 };
                let table = tables::ALL.into_iter().find(|t| t.figures.contains(figure));
                results.add(table.unwrap(), ("g", work), server, *figure, value);
            }
        }
        results.add_failure(tables::ETCD, "puts", "7 timeouts");
        write_documents(&repo, "Today.\n", &results).unwrap();
        for document in ["README.md", PAGE] {
            let text = repo.read(document).unwrap();
            assert!(text.contains("| 555 | 555 |") && !text.contains("| 777 |"));
            assert!(text.contains("Today.") && text.contains("7 timeouts"));
        }
    }
}
