//! Checks recorded histories and prints the violations.
//!
//! `cargo run --profile ci -p tenet-check --example histories -- FILE…`
//!
//! With `--broken FOLDER` before the file, it also applies every mutation to the history. The
//! checker must reject each result, which stays in the folder for other checkers. `--pick N`
//! chooses the place of the mutations.

#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a program that reads files and prints its results"
)]

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

use tenet_check::history::{History, Mutation, Report, check};

/// The maximum number of violations printed for one file.
const VIOLATIONS_MAX: usize = 10;

struct Options {
    broken: Option<PathBuf>,
    pick: u64,
    files: Vec<PathBuf>,
}

fn options() -> Result<Options, String> {
    let mut options = Options {
        broken: None,
        pick: 4_000,
        files: Vec::new(),
    };
    let mut words = std::env::args().skip(1);
    while let Some(word) = words.next() {
        let mut value = || words.next().ok_or(format!("{word} needs a value"));
        match word.as_str() {
            "--broken" => options.broken = Some(value()?.into()),
            "--pick" => {
                options.pick = value()?
                    .parse()
                    .map_err(|error| format!("--pick: {error}"))?
            }
            flag if flag.starts_with('-') => return Err(format!("there is no flag {flag}")),
            file => options.files.push(file.into()),
        }
    }
    match options.files.len() {
        0 => Err("usage: histories [--broken FOLDER [--pick N]] FILE...".into()),
        count if count > 1 && options.broken.is_some() => Err("--broken takes one file".into()),
        _ => Ok(options),
    }
}

fn main() -> ExitCode {
    let outcome = options().and_then(|options| run(&options));
    match outcome {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("histories: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: &Options) -> Result<bool, String> {
    let mut good = true;
    for file in &options.files {
        let history = read(file)?;
        let before = Instant::now();
        let report = check(&history);
        println!(
            "{}: {}, {:.1} s",
            file.display(),
            summary(&report),
            before.elapsed().as_secs_f64()
        );
        print_violations(&report);
        good &= report.violations.is_empty();
        if let Some(folder) = options.broken.as_deref().filter(|_| good) {
            good &= try_mutations(&history, options.pick, folder)?;
        }
    }
    if let Some(memory) = tenet_process::Process::own().and_then(|own| own.memory()) {
        println!("peak memory: {} kB", memory.resident_peak_kib);
    }
    Ok(good)
}

fn read(file: &Path) -> Result<History, String> {
    let text = std::fs::read_to_string(file);
    let text = text.map_err(|error| format!("{}: {error}", file.display()))?;
    History::parse(&text).map_err(|error| format!("{}: {error}", file.display()))
}

fn summary(report: &Report) -> String {
    format!(
        "{} operations ({} without answer, {} of them applied), {} revisions, {} leases expired, {} \
         watches ({} resumed), {} events, {} progress responses; {} violations, {} backtracks",
        report.answered + report.lost,
        report.lost,
        report.lost_applied,
        report.revision,
        report.expired,
        report.watches,
        report.resumed,
        report.events,
        report.bookmarks,
        report.violations.len(),
        report.backtracks
    )
}

fn print_violations(report: &Report) {
    for violation in report.violations.iter().take(VIOLATIONS_MAX) {
        println!("  {violation}");
    }
}

/// Applies each mutation to a copy of a history. Returns whether the checker reported the violated
/// property for all of them.
fn try_mutations(good: &History, pick: u64, folder: &Path) -> Result<bool, String> {
    let fails = |error: std::io::Error| format!("{}: {error}", folder.display());
    std::fs::create_dir_all(folder).map_err(fails)?;
    let mut noticed = true;
    for mutation in Mutation::all() {
        let mut history = good.clone();
        if !mutation.apply(&mut history, pick) {
            println!("{}: the history has no place for it", mutation.name());
            noticed = false;
            continue;
        }
        let file = folder.join(format!("{}.jsonl", mutation.name()));
        std::fs::write(file, history.text()).map_err(fails)?;
        let before = Instant::now();
        let report = check(&history);
        let first = report
            .violations
            .iter()
            .find(|violation| mutation.breaks().contains(&violation.property));
        let said = match first {
            Some(violation) => format!("rejected, {:?}: {}", violation.property, violation.what),
            None => format!("NOT REPORTED, {} other violations", report.violations.len()),
        };
        let seconds = before.elapsed().as_secs_f64();
        println!(
            "{} ({}), {seconds:.1} s: {said}",
            mutation.name(),
            mutation.meaning()
        );
        noticed &= first.is_some();
    }
    Ok(noticed)
}
