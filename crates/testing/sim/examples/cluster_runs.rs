//! Runs simulated clusters with many seeds and prints a summary.
//!
//! `cargo xtask sim --seeds 1000 [--from 0] [--threads 2] [--seconds 60]`
//!
//! A seed that fails is printed with what is wrong and how to repeat it; the same seed fails the
//! same way again. `--incident 3` plants the third known incident, which must be found.

#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a program that measures and talks to a person"
)]

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tenet_sim::cluster::{Fault, Healed, Run, play};

struct Options {
    seeds: u64,
    from: u64,
    threads: u64,
    seconds: u64,
    incident: usize,
}

fn options() -> Result<Options, String> {
    let mut options = Options {
        seeds: 100,
        from: 0,
        threads: 1,
        seconds: 3_600,
        incident: 0,
    };
    let mut words = std::env::args().skip(1);
    while let Some(word) = words.next() {
        let value = words.next().ok_or(format!("{word} needs a number"))?;
        let number: u64 = value.parse().map_err(|_| format!("{value} is no number"))?;
        match word.as_str() {
            "--seeds" => options.seeds = number,
            "--from" => options.from = number,
            "--threads" => options.threads = number,
            "--seconds" => options.seconds = number,
            "--incident" => options.incident = number as usize,
            _ => return Err(format!("{word} is unknown")),
        }
    }
    Ok(options)
}

/// The sums over all runs.
#[derive(Default)]
struct Sum {
    seeds: u64,
    failed: Vec<u64>,
    undecided: Vec<u64>,
    answered: u64,
    lost: u64,
    events: u64,
    terms: u64,
    installed: u64,
    refused: u64,
    replaced: u64,
    healed: Healed,
    faults: BTreeMap<Fault, u64>,
}

impl Sum {
    fn add(&mut self, seed: u64, run: Run) {
        self.seeds += 1;
        self.answered += run.answered;
        self.lost += run.lost;
        self.events += run.events;
        self.terms += run.terms;
        self.installed += run.installed;
        self.refused += run.refused;
        self.replaced += run.replaced;
        self.healed.fetched += run.healed.fetched;
        self.healed.logs += run.healed.logs;
        self.healed.rebuilt += run.healed.rebuilt;
        self.healed.rejoined += run.healed.rejoined;
        self.healed.unwitnessed += run.healed.unwitnessed;
        self.healed.steps += run.healed.steps;
        self.healed.interrupted += run.healed.interrupted;
        for (fault, count) in run.faults {
            *self.faults.entry(fault).or_default() += count;
        }
        if run.undecided {
            self.undecided.push(seed);
        }
        if !run.violations.is_empty() {
            println!("seed {seed}: {}", run.violations.join("\n"));
            println!("to repeat it: cargo xtask sim --seeds 1 --from {seed}");
            self.failed.push(seed);
        }
    }
}

fn main() -> ExitCode {
    let options = match options() {
        Ok(options) => options,
        Err(problem) => {
            eprintln!("{problem}");
            return ExitCode::from(2);
        }
    };
    let began = Instant::now();
    let (next, sum) = (AtomicU64::new(0), Mutex::new(Sum::default()));
    std::thread::scope(|scope| {
        for _ in 0..options.threads {
            scope.spawn(|| {
                plant(options.incident);
                while began.elapsed() < Duration::from_secs(options.seconds) {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    if at >= options.seeds {
                        return;
                    }
                    let seed = options.from + at;
                    let run = play(seed);
                    sum.lock().expect("no panic holds it").add(seed, run);
                }
            });
        }
    });
    let sum = sum.into_inner().expect("all threads are done");
    tell(&sum, options.from, began.elapsed());
    ExitCode::from(u8::from(!sum.failed.is_empty()))
}

fn tell(sum: &Sum, from: u64, took: Duration) {
    let seconds = took.as_secs_f64();
    println!(
        "{} seeds from {from} in {seconds:.0} s ({:.1} a second): {} failed {:?}, {} undecided {:?}",
        sum.seeds,
        sum.seeds as f64 / seconds,
        sum.failed.len(),
        sum.failed,
        sum.undecided.len(),
        sum.undecided
    );
    println!(
        "{} requests answered ({:.0} a second), {} lost, {} events of watches, {} terms with a \
         leader, {} snapshots installed, {} members without their past refused, {} replaced",
        sum.answered,
        sum.answered as f64 / seconds,
        sum.lost,
        sum.events,
        sum.terms,
        sum.installed,
        sum.refused,
        sum.replaced
    );
    println!("{:?}", sum.healed);
    for (fault, count) in &sum.faults {
        println!("{count:>12} {fault:?}");
    }
    tell_branches();
}

#[cfg(feature = "instrumented")]
fn plant(number: usize) {
    use tenet_base::incidents::{Incident, plant};
    let before = number.checked_sub(1);
    plant(before.and_then(|at| Incident::ALL.get(at)).copied());
}

#[cfg(not(feature = "instrumented"))]
fn plant(number: usize) {
    assert_eq!(
        number, 0,
        "incidents are planted with the feature `instrumented` only"
    );
}

#[cfg(feature = "instrumented")]
fn tell_branches() {
    let marks = tenet_raft::marks();
    let never = marks.iter().filter(|(_, count)| *count == 0);
    let never: Vec<_> = never.map(|(mark, _)| mark).collect();
    println!(
        "{} of {} rare branches of the consensus core were taken; never: {never:?}",
        marks.len() - never.len(),
        marks.len()
    );
}

#[cfg(not(feature = "instrumented"))]
fn tell_branches() {
    println!("branches are not counted without the feature `instrumented`");
}
