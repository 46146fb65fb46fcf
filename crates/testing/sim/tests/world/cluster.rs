//! Tests that simulated clusters with many different settings have no violations.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use tenet_sim::cluster::{Cluster, Fault, Settings, play};

const SEEDS: u64 = 60;

#[test]
fn clusters_keep_their_promises_through_everything_that_goes_wrong() {
    let mut faults: BTreeMap<Fault, u64> = BTreeMap::new();
    let (mut delayed, mut rests) = (0, 0);
    let (mut answered, mut lost, mut events, mut terms, mut installed) = (0, 0, 0, 0, 0);
    let (mut refused, mut replaced, mut compared) = (0, 0, 0);
    let mut healed = [0; 5];
    for seed in 0..SEEDS {
        let run = play(seed);
        assert!(
            run.violations.is_empty(),
            "seed {seed}: {}",
            run.violations.join("\n")
        );
        answered += run.answered;
        lost += run.lost;
        events += run.events;
        terms += run.terms;
        installed += run.installed;
        (delayed, rests) = (delayed + run.delayed, rests + run.rests);
        refused += run.refused;
        replaced += run.replaced;
        compared += run.compared;
        let one = run.healed;
        let counts = [
            one.fetched,
            one.logs,
            one.rebuilt,
            one.rejoined,
            one.interrupted,
        ];
        (0..5).for_each(|at| healed[at] += counts[at]);
        for (fault, count) in run.faults {
            *faults.entry(fault).or_default() += count;
        }
    }
    println!(
        "{answered} answered, {lost} lost, {events} events, {terms} terms, {installed} snapshots \
         installed, {refused} without their past refused, {replaced} replaced, {compared} comparisons, \
         {faults:?}"
    );
    assert!(answered > 100 * SEEDS, "too little was done: {answered}");
    assert!(terms > 2 * SEEDS, "too few elections: {terms}");
    assert!(
        delayed > 0 && rests > 0,
        "too little throttling: {delayed} delays, {rests} rests"
    );
    assert!(installed > SEEDS, "too few snapshots: {installed}");
    assert!(
        healed.iter().all(|count| *count > 0),
        "not every repair ran: {healed:?}"
    );
    assert!(refused > 0, "no operator had to replace a member");
    assert_eq!(replaced, refused, "not all were replaced");
    assert!(compared > 10 * SEEDS, "too few comparisons: {compared}");
    assert_eq!(faults.len(), 17, "not every fault happened: {faults:?}");
}

/// Without the check for lost disks, clusters violate their guarantees: so it is needed.
#[test]
fn members_that_forget_their_past_do_harm_if_nobody_asks() {
    let harmed = (0..20 * SEEDS).any(|seed| {
        let mut settings = Settings::from_seed(seed);
        settings.trusts_newcomers = true;
        let run = catch_unwind(AssertUnwindSafe(|| Cluster::new(settings).run()));
        // Some members detect it and panic.
        !run.is_ok_and(|run| run.violations.is_empty())
    });
    assert!(harmed);
}

#[test]
fn a_corrupt_member_is_found() {
    for seed in 0..SEEDS / 2 {
        let mut settings = Settings::from_seed(seed);
        if settings.members < 3 {
            continue;
        }
        settings.corrupt = Some(1);
        let violations = Cluster::new(settings).run().violations.join("\n");
        assert!(
            violations.contains("found a difference"),
            "seed {seed}: {violations}"
        );
    }
}

/// A wiped founder lists members that are long gone; a bit flips in a note that was never synced.
#[test]
fn two_faults_that_rarely_meet_are_healed() {
    for seed in [20_270_109_000_537, 20_270_109_000_595] {
        let mut settings = Settings::from_seed(seed);
        settings.archiving = None;
        assert_eq!(
            Cluster::new(settings).run().violations,
            [""; 0],
            "seed {seed}"
        );
    }
}

#[test]
fn a_run_is_its_seed() {
    let run = |seed| format!("{:?}", Cluster::new(Settings::from_seed(seed)).run());
    assert_eq!(run(3), run(3));
}
