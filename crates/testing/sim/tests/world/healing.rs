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

/// The sums of fetched values, mended logs, rebuilt stores and rejoined members, for the leader and a
/// follower.
fn heal(harm: Harm, restarts: bool) -> [u64; 4] {
    let healed = [true, false].map(|hits_leader| {
        let what = format!("{harm:?}, leader {hits_leader}, restart {restarts}");
        crash_at_every_step(&what, |crash_at| {
            let script = Script {
                harm,
                hits_leader,
                restarts,
                crash_at,
            };
            Cluster::new(Settings::scripted(u64::from(hits_leader), script)).run()
        })
    });
    let [a, b] = healed.map(|one| [one.fetched, one.logs, one.rebuilt, one.rejoined]);
    std::array::from_fn(|at| a[at] + b[at])
}

#[test]
fn a_flipped_bit_in_any_file_is_healed_by_a_running_member() {
    let healed = Harm::FLIPS.map(|harm| heal(harm, false));
    println!("{healed:?}");
    let [log, segment, ..] = healed;
    assert_eq!(log, [0, 2, 0, 0]);
    assert_eq!(segment, [2, 0, 0, 0]);
}

#[test]
fn a_flipped_bit_in_any_file_is_healed_after_a_restart() {
    let healed = Harm::FLIPS.map(|harm| heal(harm, true));
    println!("{healed:?}");
    let [log, .., manifest, _] = healed;
    assert_eq!(log, [0, 0, 0, 2]);
    assert_eq!(manifest, [0, 0, 2, 0]);
}

#[test]
fn a_write_to_the_wrong_place_or_to_none_is_healed() {
    for restarts in [false, true] {
        let [_, logs, _, rejoined] = heal(Harm::Stray(".wal"), restarts);
        assert_eq!(logs + rejoined, 2);
        let [fetched, _, rebuilt, _] = heal(Harm::Stray(".segment"), restarts);
        assert!(fetched + rebuilt >= 2);
    }
}

#[test]
fn a_member_with_an_empty_or_an_older_disk_rejoins() {
    for harm in [Harm::Wipe, Harm::RollBack] {
        assert_eq!(heal(harm, true), [0, 0, 0, 2], "{harm:?}");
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
