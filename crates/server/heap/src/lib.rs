//! Samples allocations with their call stacks, for profiles of the memory, and returns free memory to
//! the system.
//!
//! [`Sampled`] wraps the allocator of a program. Until [`start`] it adds one load to each call.
//! Then every allocated byte has the same chance to cause a sample, as in tcmalloc and Go, so the
//! estimates are unbiased for small and large blocks alike.
//!
//! Invariants: what the sampler allocates itself is never sampled, so its lock is not taken twice.
//! A block is forgotten before it is freed, so no other thread has its address yet.

mod allocator;
mod purger;
mod samples;

pub use allocator::Sampled;
pub use purger::start_purger;
pub use samples::{Amount, Site};

use samples::Samples;
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};
use tenet_base::Rng as _;
use tenet_base::world::SplitMix64;

/// The frames of a call stack in a profile of the memory.
const HEAP_STACK_FRAMES_MAX: usize = 64;

/// The mean number of allocated bytes between two samples; that of Go.
pub const SAMPLE_BYTES: usize = 512 * 1024;

static IS_STARTED: AtomicBool = AtomicBool::new(false);
static SAMPLES: Samples = Samples::new();

// None of them has a destructor, so they can be used while a thread ends.
thread_local! {
    /// The bytes that this thread allocates until its next sample.
    static LEFT_BYTES: Cell<usize> = const { Cell::new(SAMPLE_BYTES) };
    /// Whether this thread runs the sampler.
    static IS_INSIDE: Cell<bool> = const { Cell::new(false) };
    static SEED: Cell<u64> = const { Cell::new(0) };
}

/// Starts sampling. Blocks that were allocated before are in no profile.
pub fn start() {
    IS_STARTED.store(true, Ordering::Relaxed);
}

/// All call stacks that have allocated since the start.
#[must_use]
pub fn sites() -> Vec<Site> {
    inside(|| SAMPLES.sites()).unwrap_or_default()
}

#[inline]
fn is_started() -> bool {
    IS_STARTED.load(Ordering::Relaxed)
}

/// Counts a new block, whose address is zero if there was no memory.
#[inline(never)]
fn allocated(address: usize, len_bytes: usize) {
    match LEFT_BYTES.get().checked_sub(len_bytes) {
        Some(left) => LEFT_BYTES.set(left),
        None if address == 0 => {}
        None => sample(address, len_bytes),
    }
}

/// Forgets a block that is about to be freed.
#[inline(never)]
fn freed(address: usize) {
    if SAMPLES.may_have(address) {
        inside(|| SAMPLES.remove(address));
    }
}

#[cold]
fn sample(address: usize, len_bytes: usize) {
    inside(|| {
        let mut frames = [0; HEAP_STACK_FRAMES_MAX];
        SAMPLES.add(address, len_bytes, allocator::call_stack(&mut frames));
        // The address makes the numbers of threads differ.
        let random = SplitMix64::new(SEED.get() ^ address as u64).next_u64();
        SEED.set(random);
        let uniform = ((random >> 11) + 1) as f64 / (1u64 << 53) as f64;
        LEFT_BYTES.set((-uniform.ln() * SAMPLE_BYTES as f64) as usize);
    });
}

/// Runs a part of the sampler, unless this thread is in one already.
#[cold]
fn inside<T>(work: impl FnOnce() -> T) -> Option<T> {
    if IS_INSIDE.replace(true) {
        return None;
    }
    let result = work();
    IS_INSIDE.set(false);
    Some(result)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::alloc::System;
    use std::hint::black_box;

    #[global_allocator]
    static ALLOCATOR: Sampled<System> = Sampled(System);

    const MIB: usize = 1 << 20;

    /// The MiB that a function has allocated, and those of them that are in use.
    fn mib_of(function: &str) -> (usize, usize) {
        let is_function = |address: &usize| {
            let mut found = false;
            backtrace::resolve(*address as *mut _, |symbol| {
                found |= symbol
                    .name()
                    .is_some_and(|name| name.to_string().contains(function));
            });
            found
        };
        let mut sites = sites();
        sites.retain(|site| site.stack.iter().any(is_function));
        let sum = |of: fn(&Site) -> u64| sites.iter().map(of).sum::<u64>() as usize / MIB;
        (
            sum(|site| site.allocated.bytes),
            sum(|site| site.in_use.bytes),
        )
    }

    #[inline(never)]
    fn fill_small(mib: usize) -> Vec<Vec<u8>> {
        black_box((0..mib * 256).map(|_| Vec::with_capacity(4096)).collect())
    }

    #[inline(never)]
    fn grow_large() -> Vec<u8> {
        let mut block = black_box(vec![0; 32 * MIB]);
        block.reserve_exact(32 * MIB);
        black_box(block)
    }

    #[test]
    fn small_blocks_are_estimated_and_may_be_freed_by_other_threads() {
        start();
        let threads = [(); 4].map(|()| std::thread::spawn(|| fill_small(128)));
        let blocks = threads.map(|thread| thread.join().expect("no panic"));
        // 1,024 samples have a standard deviation of 16 MiB.
        let (allocated, in_use) = mib_of("fill_small");
        assert!((400..630).contains(&in_use), "{in_use} MiB of 512");
        drop(blocks);
        assert_eq!(mib_of("fill_small"), (allocated, 0));
    }

    #[test]
    fn a_block_that_has_grown_is_in_use_once() {
        start();
        let block = grow_large();
        assert_eq!(mib_of("grow_large"), (96, 64));
        drop(block);
        assert_eq!(mib_of("grow_large"), (96, 0));
    }
}
