//! Simulates a loss of power before and after every disk operation.

use super::{SimDisk, Survival};
use tenet_base::Rng as _;
use tenet_base::world::SplitMix64;

/// One simulated loss of power.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CrashPoint {
    /// Operations completed before it.
    pub operation: u64,
    /// The number of the subset of unsynced writes that survived.
    pub subset: u64,
    /// Submissions completed before it.
    pub completed: u64,
}

/// Completes the pending operations of `disk` in order. Before each of them and after the last, it
/// calls `check` with copies of the disk after a loss of power: one without the unsynced writes,
/// one with all of them, and up to `subsets` with random ones. Ends early if `check` returns
/// `false`. Returns the number of copies.
///
/// # Panics
/// If an operation fails, unless it was made to.
pub fn crash_points(
    disk: &mut SimDisk,
    subsets: u64,
    seed: u64,
    mut check: impl FnMut(CrashPoint, SimDisk) -> bool,
) -> u64 {
    let mut rng = SplitMix64::new(seed);
    let (mut crashes, mut completed) = (0, 0);
    loop {
        let operation = disk.performed();
        for subset in 0..subsets {
            let mut copy = disk.clone();
            let survival = match subset {
                0 => Survival::Nothing,
                1 => Survival::Everything,
                _ => Survival::Random,
            };
            copy.crash(survival, &mut SplitMix64::new(rng.next_u64()));
            crashes += 1;
            if !check(
                CrashPoint {
                    operation,
                    subset,
                    completed,
                },
                copy,
            ) {
                return crashes;
            }
        }
        if disk.is_idle() {
            return crashes;
        }
        if let Some(completion) = disk.perform_next() {
            assert!(
                completion.result.is_ok(),
                "operation {operation} failed: {completion:?}"
            );
            completed += 1;
        }
    }
}
