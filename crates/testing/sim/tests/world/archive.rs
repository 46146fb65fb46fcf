//! Tests the archives of simulated clusters. Half of all random clusters write one too.

use std::sync::Arc;
use tenet_backup::MemoryBucket;
use tenet_sim::cluster::{Archived, Archiving, Cluster, Conduct, Settings};

fn shared(conduct: Conduct) -> Archiving {
    Archiving {
        is_shared: true,
        conduct,
        retention_s: 3_600,
        restores: 8,
        found: None,
    }
}

fn run(mut settings: Settings, archiving: Archiving) -> Archived {
    let seed = settings.seed;
    settings.archiving = Some(archiving);
    let run = Cluster::new(settings).run();
    assert_eq!(run.violations, [""; 0], "seed {seed}");
    run.archived
}

#[test]
fn a_restore_to_any_revision_equals_the_model() {
    let (mut restored, mut failed) = (0, 0);
    for (seed, conduct) in (0..12).zip([Conduct::Failing, Conduct::Lying].into_iter().cycle()) {
        let (mut settings, mut archiving) = (Settings::from_seed(seed), shared(conduct));
        (settings.steps, archiving.restores, archiving.is_shared) = (25_000, usize::MAX, seed != 2);
        let found = run(settings, archiving);
        (restored, failed) = (restored + found.restored, failed + found.failed);
    }
    assert!(
        restored > 1_000 && failed < restored / 2,
        "{restored} restored, {failed} failed"
    );
}

#[test]
fn crashes_elections_and_a_failing_bucket_leave_no_gap() {
    for seed in 0..12 {
        let found = run(
            Settings::from_seed(seed).with_sound_disks(),
            shared(Conduct::Failing),
        );
        assert!(
            found.gaps == 0 && found.restored > 0,
            "seed {seed}: {} gaps",
            found.gaps
        );
    }
}

#[test]
fn rare_histories_are_restored() {
    for (seed, what) in [
        (
            20_270_110_000_124,
            "the newest base is damaged, and so is a run before it",
        ),
        (20_270_111_000_439, "one second lies on both sides of a gap"),
        (
            20_270_111_000_951,
            "a hole is filled by runs that have only an old mark",
        ),
        (20_270_111_001_042, "the same by a successor"),
    ] {
        let run = Cluster::new(Settings::from_seed(seed)).run();
        assert_eq!(run.violations, [""; 0], "{what}");
    }
}

/// The ids of both clusters are the same, since their flags are.
#[test]
fn a_new_cluster_leaves_the_archive_of_an_old_one_alone() {
    for (seed, steps) in [(2, 8_000), (4, 40_000), (6, 8_000), (8, 40_000)] {
        let (mut old, mut new) = (Settings::from_seed(seed), Settings::from_seed(seed + 100));
        (old.steps, old.members, new.members) = (steps, 3, 3);
        let objects = run(old, shared(Conduct::Sound)).objects;
        let found = Some(Arc::new(MemoryBucket(objects.clone().into())));
        let after = run(
            new,
            Archiving {
                found,
                ..shared(Conduct::Sound)
            },
        );
        assert!(
            after.objects == objects && after.refusals > 0,
            "seed {seed}"
        );
    }
}
