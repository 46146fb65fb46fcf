//! The sampled blocks that are in use, and the estimates for each call stack.
//!
//! Every block that is freed might be a sample. A table of counts by the hash of the address rules
//! that out for nearly all of them, without the lock.

use crate::SAMPLE_BYTES;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The call stacks that a profile of the memory tells apart.
const HEAP_STACKS_MAX: usize = 16_384;

/// With a gigabyte in use, 3 % of the counts are not zero.
const HASH_BITS: u32 = 16;

/// An estimate of blocks and their size.
#[derive(Clone, Copy, Debug, Default)]
pub struct Amount {
    /// The number of blocks.
    pub blocks: u64,
    /// The bytes of all of them.
    pub bytes: u64,
}

impl Amount {
    /// What a sample of this size stands for: itself, divided by its chance to be drawn.
    fn of_sample(len_bytes: usize) -> Amount {
        let chance = -(-(len_bytes as f64) / SAMPLE_BYTES as f64).exp_m1();
        Amount {
            blocks: chance.recip().round() as u64,
            bytes: (len_bytes as f64 / chance) as u64,
        }
    }

    fn add(&mut self, other: Amount) {
        self.blocks += other.blocks;
        self.bytes += other.bytes;
    }
}

/// What one call stack has allocated.
#[derive(Clone, Debug, Default)]
pub struct Site {
    /// The return addresses, the innermost first. Empty for all stacks beyond the limit.
    pub stack: Vec<usize>,
    /// Everything since the start.
    pub allocated: Amount,
    /// What is not freed yet.
    pub in_use: Amount,
}

pub(crate) struct Samples {
    counts: [AtomicU16; 1 << HASH_BITS],
    // The lock of the standard library allocates nothing.
    tables: Mutex<Tables>,
}

struct Tables {
    /// The number of each stack, and what it has allocated.
    stacks: BTreeMap<Vec<usize>, (usize, Amount)>,
    /// By address: the number of the stack, and what the block stands for.
    in_use: BTreeMap<usize, (usize, Amount)>,
}

impl Samples {
    pub(crate) const fn new() -> Samples {
        Samples {
            counts: [const { AtomicU16::new(0) }; 1 << HASH_BITS],
            tables: Mutex::new(Tables {
                stacks: BTreeMap::new(),
                in_use: BTreeMap::new(),
            }),
        }
    }

    /// False if the block is no sample. Whatever has passed the block to this thread has also made
    /// its count visible.
    #[inline]
    pub(crate) fn may_have(&self, address: usize) -> bool {
        self.count(address).load(Ordering::Relaxed) != 0
    }

    pub(crate) fn add(&self, address: usize, len_bytes: usize, stack: &[usize]) {
        let amount = Amount::of_sample(len_bytes);
        let Tables { stacks, in_use } = &mut *self.lock();
        let fits = stacks.len() < HEAP_STACKS_MAX || stacks.contains_key(stack);
        let stack = if fits { stack.to_vec() } else { Vec::new() };
        let new = (stacks.len(), Amount::default());
        let (number, allocated) = stacks.entry(stack).or_insert(new);
        allocated.add(amount);
        in_use.insert(address, (*number, amount));
        self.count(address).fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn remove(&self, address: usize) {
        if self.lock().in_use.remove(&address).is_some() {
            self.count(address).fetch_sub(1, Ordering::Relaxed);
        }
    }

    pub(crate) fn sites(&self) -> Vec<Site> {
        let tables = self.lock();
        let mut sites = vec![Site::default(); tables.stacks.len()];
        for (stack, (number, allocated)) in &tables.stacks {
            sites[*number].stack.clone_from(stack);
            sites[*number].allocated = *allocated;
        }
        for (number, amount) in tables.in_use.values() {
            sites[*number].in_use.add(*amount);
        }
        sites
    }

    #[inline]
    fn count(&self, address: usize) -> &AtomicU16 {
        // Fibonacci hashing, since addresses are multiples of powers of two.
        let hash = (address as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        &self.counts[(hash >> (u64::BITS - HASH_BITS)) as usize]
    }

    fn lock(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stacks_beyond_the_limit_are_counted_together() {
        static SAMPLES: Samples = Samples::new();
        for number in 1..=HEAP_STACKS_MAX + 3 {
            SAMPLES.add(number, 1 << 30, &[number]);
        }
        let sites = SAMPLES.sites();
        let [others] = &sites[HEAP_STACKS_MAX..] else {
            panic!("{} sites", sites.len());
        };
        assert_eq!((others.stack.len(), others.in_use.bytes), (0, 3 << 30));
    }
}
