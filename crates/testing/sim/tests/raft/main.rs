//! Tests with random clusters of Raft cores, with few seeds. The example `raft_runs` uses many.
//! With the feature `instrumented`, `planted` and `incidents` check that known bugs are found.

#![allow(clippy::print_stdout, reason = "tests say what they have seen")]

#[cfg(feature = "instrumented")]
mod incidents;
#[cfg(feature = "instrumented")]
mod planted;

use tenet_check::raft::{Property, Violation};
use tenet_sim::raft::{Counts, Sabotage, Settings, World};

/// Seeds of the short run.
const SEEDS: u64 = 150;
/// Number of seeds within which a mistake must be found.
const SEEDS_MAX: u64 = 1_000;

fn run(settings: Settings) -> (Counts, Result<(), Violation>) {
    let mut world = World::new(settings);
    let verdict = world.live();
    (world.counts(), verdict)
}

#[test]
fn random_clusters_keep_the_promises_of_raft() {
    let mut sum = Counts::default();
    for seed in 0..SEEDS {
        let life = std::panic::catch_unwind(|| run(Settings::from_seed(seed)));
        let (counts, verdict) = life.unwrap_or_else(|_| panic!("seed {seed} panics, see above"));
        verdict.unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
        sum.add(&counts);
    }
    println!("{sum:?}");
    let (fault, count) = sum.rarest();
    assert!(count >= 20, "{fault:?} happened {count} times in all");
    assert!(
        sum.committed > 10_000 && sum.reads > 500,
        "hardly anything happened: {sum:?}"
    );
}

/// In this seed, one member after the other gets a long log, entry by entry.
#[test]
fn a_slow_catch_up_is_no_lack_of_progress() {
    let (counts, verdict) = run(Settings::from_seed(3_782));
    assert_eq!(verdict, Ok(()));
    assert!(counts.committed > 4_000, "the seed has changed: {counts:?}");
}

#[test]
fn equal_seeds_give_equal_traces_and_others_do_not() {
    let trace = |seed| {
        let mut world = World::new(Settings::from_seed(seed));
        world.record();
        world.live().expect("nothing breaks");
        world.trace().clone()
    };
    for seed in 0..5 {
        let once = trace(seed);
        assert!(once.events() > 100 && !once.lines().is_empty());
        assert!(once == trace(seed), "seed {seed} runs differently");
        assert_ne!(once.digest(), trace(seed + 100).digest());
    }
}

/// The checkers detect a driver that makes mistakes.
#[test]
fn broken_duties_are_noticed() {
    silence_this_thread();
    for sabotage in Sabotage::ALL {
        let found = first_seed(|seed| {
            let mut settings = Settings::from_seed(seed);
            settings.sabotage = Some(sabotage);
            settings
        });
        let (seed, what) = found.unwrap_or_else(|| panic!("nobody noticed {sabotage:?}"));
        println!("{sabotage:?} is noticed with seed {seed}: {what:?}");
    }
}

/// The first seed with a violation. A cluster that makes no progress does not count.
fn first_seed(settings: impl Fn(u64) -> Settings) -> Option<(u64, Found)> {
    (0..SEEDS_MAX).find_map(|seed| {
        let found = find(settings(seed))?;
        (found != Found::Broken(Property::Progress)).then_some((seed, found))
    })
}

/// How a mistake was detected.
#[derive(Clone, Debug, PartialEq)]
enum Found {
    /// By a checker.
    Broken(Property),
    /// By an assertion of the core or its driver.
    Stopped(String),
}

fn find(settings: Settings) -> Option<Found> {
    match std::panic::catch_unwind(|| run(settings)) {
        Ok((_, verdict)) => verdict.err().map(|found| Found::Broken(found.property)),
        Err(reason) => {
            let text = reason.downcast_ref::<String>().cloned();
            Some(Found::Stopped(text.unwrap_or_default()))
        }
    }
}

/// Suppresses the output of expected panics of this thread.
fn silence_this_thread() {
    thread_local!(static SILENT: std::cell::Cell<bool> = const { std::cell::Cell::new(false) });
    SILENT.set(true);
    let loud = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        if !SILENT.get() {
            loud(info);
        }
    }));
}
