//! Tests each damage on a leader and on a follower under load, and the loss of a quorum, with a crash at
//! every step of what follows. `cluster.rs` tests them beside other faults.

use tenet_sim::cluster::{Cluster, Harm, Healed, Run, Script, Settings, lose_quorum};

/// Runs a repair without a crash, and then with one before each of its steps. Returns what the first run
/// has repaired.
fn crash_at_every_step(what: &str, run: impl Fn(Option<u64>) -> Run) -> Healed {
    let checked = |crash_at| {
        let run = run(crash_at);
        let violations = run.violations.join("\n");
        assert!(
            violations.is_empty(),
            "{what}, crash at {crash_at:?}: {violations}"
        );
        run.healed
    };
    let whole = checked(None);
    for step in 1..=whole.steps {
        assert_eq!(
            checked(Some(step)).interrupted,
            1,
            "{what}, crash at {step}"
        );
    }
    println!("{what}: {whole:?}");
    whole
}

/// Does a damage to the leader and to a follower. A bit may flip where it does no harm, so this takes the
/// first seed in which the repair that `count` looks at is made.
fn heal(harm: Harm, restarts: bool, count: fn(Healed) -> u64) {
    for hits_leader in [true, false] {
        let run = |seed, crash_at| {
            let script = Script {
                harm,
                hits_leader,
                restarts,
                crash_at,
            };
            Cluster::new(Settings::scripted(seed, script)).run()
        };
        let is_it = |run: Run| count(run.healed) > 0 || !run.violations.is_empty();
        let seed = (0..50).find(|seed| is_it(run(*seed, None)));
        let what = format!("{harm:?}, leader {hits_leader}, restart {restarts}, seed {seed:?}");
        crash_at_every_step(&what, |crash_at| run(seed.expect(&what), crash_at));
    }
}

/// A running member has all other files in memory too, and only writes them again: see `rot.rs`.
#[test]
fn a_running_member_heals_its_log_and_its_values() {
    for harm in [Harm::Flip, Harm::Stray] {
        heal(harm(".wal"), false, |healed| healed.logs);
        heal(harm(".segment"), false, |healed| healed.fetched);
    }
}

#[test]
fn a_member_that_starts_with_a_damaged_store_rebuilds_it() {
    for kind in [".segment", ".index", ".tables", "MANIFEST"] {
        heal(Harm::Flip(kind), true, |healed| healed.rebuilt);
    }
    heal(Harm::Stray(".segment"), true, |healed| healed.rebuilt);
    // Nothing reads this file.
    heal(Harm::Flip("snap/db"), true, |healed| healed.steps);
}

#[test]
fn a_member_with_a_damaged_an_empty_or_an_older_log_rejoins() {
    for harm in [
        Harm::Flip(".wal"),
        Harm::Stray(".wal"),
        Harm::Wipe,
        Harm::RollBack,
    ] {
        heal(harm, true, |healed| healed.rejoined);
    }
}

#[test]
fn a_lost_quorum_is_recovered() {
    for seed in 0..3 {
        let what = format!("seed {seed}");
        let healed = crash_at_every_step(&what, |crash_at| lose_quorum(seed, crash_at));
        assert_eq!(healed.rejoined, 1);
    }
}

/// In this seed a leader drops a successor whose member is back, while the removal of that member is under way.
#[test]
fn a_member_and_its_successor_are_not_both_removed() {
    let run = Cluster::new(Settings::from_seed(20_270_110_001_092)).run();
    assert_eq!(run.violations, [""; 0]);
}

/// In this seed the garbage of a store is in a damaged file, which cannot be rewritten yet.
#[test]
fn a_damaged_file_causes_no_endless_rewrites() {
    let run = Cluster::new(Settings::from_seed(20_270_111_003_073)).run();
    assert_eq!(run.violations, [""; 0]);
}
