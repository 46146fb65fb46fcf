//! The keys, values and leases of operations.
//!
//! A key is a prefix and a number in some [`KeyForm`]. Values are random and distinct, so a server can
//! neither compress nor deduplicate them.

use bytes::Bytes;

use crate::key_form::{KeyForm, split_mix};

/// The order in which operations use the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    /// 0, 1, 2, …, and again from 0.
    Sequential,
    /// Uniformly distributed, from the seed.
    Random,
    /// Each key once, in an order from the seed, and again in that order.
    Shuffled,
}

/// The leases of a run, whose ids count from one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaseIds {
    count: u32,
    /// Runs with different seeds begin with different leases.
    first: u32,
}

impl LeaseIds {
    /// Kubernetes attaches at most so many objects to a lease.
    const PUTS_IN_A_ROW: u64 = 1_000;

    pub(crate) fn new(count: u32, seed: u64) -> LeaseIds {
        let first = split_mix(seed) as u32;
        LeaseIds { count, first }
    }

    /// The lease for this operation; zero if there are none.
    pub(crate) fn of(self, operation: u64) -> i64 {
        let number = u64::from(self.first) + operation / LeaseIds::PUTS_IN_A_ROW;
        let number = number.checked_rem(self.count.into());
        number.map_or(0, |number| number as i64 + 1)
    }
}

/// The keys of a run.
#[derive(Clone, Debug)]
pub(crate) struct Keys {
    prefix: Vec<u8>,
    form: KeyForm,
    /// The bytes behind the prefix.
    form_bytes: usize,
    space: u64,
    order: Order,
    seed: u64,
}

impl Keys {
    /// Keys of `size` bytes with this prefix. Fails if `space` numbers do not fit.
    pub(crate) fn new(
        prefix: &str,
        (form, size): (KeyForm, usize),
        space: u64,
        order: Order,
        seed: u64,
    ) -> Result<Keys, String> {
        let needed = prefix.len() + form.bytes_min(space.saturating_sub(1));
        if space == 0 {
            return Err("--key-space-size must be at least 1".into());
        }
        if needed > size {
            return Err(format!(
                "a key space of {space} needs keys of {needed} bytes, but --key-size is {size}; \
                 use a larger size or a smaller space"
            ));
        }
        Ok(Keys {
            prefix: prefix.as_bytes().to_vec(),
            form,
            form_bytes: size - prefix.len(),
            space,
            order,
            // Hashed, so that neighbouring seeds do not use the same keys in another order.
            seed: split_mix(seed),
        })
    }

    /// The number of the key for this operation.
    pub(crate) fn number(&self, operation: u64) -> u64 {
        match self.order {
            Order::Sequential => operation % self.space,
            Order::Random => split_mix(self.seed.wrapping_add(operation)) % self.space,
            Order::Shuffled => self.shuffle(operation % self.space),
        }
    }

    /// Permutes the numbers below the next power of two, until the result is in the space (cycle walking).
    fn shuffle(&self, mut number: u64) -> u64 {
        let mask = u64::MAX.unbounded_shr((self.space - 1).leading_zeros());
        loop {
            for round in 0..3 {
                number = number
                    .wrapping_add(self.seed)
                    .wrapping_mul(split_mix(round) | 1)
                    & mask;
                number ^= number >> (mask.count_ones() / 2 + 1);
            }
            if number < self.space {
                return number;
            }
        }
    }

    /// The key with this number.
    pub(crate) fn key(&self, number: u64) -> Bytes {
        let mut out = Vec::with_capacity(self.prefix.len() + self.form_bytes);
        out.extend_from_slice(&self.prefix);
        self.form
            .write((number, self.space - 1), self.form_bytes, &mut out);
        out.into()
    }

    /// The key with this number, or the end of the key space, as the end of a range.
    pub(crate) fn bound(&self, number: u64) -> Bytes {
        if number < self.space {
            self.key(number)
        } else {
            self.end()
        }
    }

    /// The end of the range of all keys with the prefix.
    pub(crate) fn end(&self) -> Bytes {
        let mut end = self.prefix.clone();
        while let Some(last) = end.pop() {
            if last < 0xff {
                end.push(last + 1);
                return end.into();
            }
        }
        Bytes::from_static(&[0])
    }
}

/// The values of a run, which have the same size.
#[derive(Clone, Debug)]
pub(crate) struct Values {
    seed: u64,
    size: usize,
}

impl Values {
    /// Values of `size` bytes, from the seed.
    pub(crate) fn new(size: usize, seed: u64) -> Values {
        let seed = split_mix(seed);
        Values { seed, size }
    }

    /// The value for this operation.
    pub(crate) fn value(&self, operation: u64) -> Bytes {
        let mut value = Vec::with_capacity(self.size + 8);
        let mut state = split_mix(self.seed ^ operation);
        while value.len() < self.size {
            state = state.wrapping_add(1);
            value.extend_from_slice(&split_mix(state).to_le_bytes());
        }
        value.truncate(self.size);
        value.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_their_size_and_sort_like_their_numbers() {
        let keys = Keys::new("k/", (KeyForm::Numbers, 10), 1_000, Order::Sequential, 1).unwrap();
        assert_eq!(keys.key(7).as_ref(), b"k/00000007");
        assert!(keys.key(99) < keys.key(100));
        assert_eq!(keys.number(1_001), 1);
    }

    #[test]
    fn a_space_that_does_not_fit_is_rejected_with_both_numbers() {
        let error =
            Keys::new("abc", (KeyForm::Numbers, 8), 1_000_000, Order::Random, 1).unwrap_err();
        assert!(
            error.contains("9 bytes") && error.contains("is 8"),
            "{error}"
        );
        assert!(Keys::new("abc", (KeyForm::Numbers, 8), 100_000, Order::Random, 1).is_ok());
        assert!(Keys::new("", (KeyForm::Numbers, 8), 0, Order::Random, 1).is_err());
    }

    #[test]
    fn random_order_reaches_the_whole_space_and_repeats_from_its_seed() {
        let keys = Keys::new("", (KeyForm::Numbers, 4), 100, Order::Random, 9).unwrap();
        let mut seen = [false; 100];
        for operation in 0..2_000 {
            let number = keys.number(operation);
            assert_eq!(number, keys.number(operation));
            seen[number as usize] = true;
        }
        assert!(seen.iter().all(|&seen| seen));
        let other = Keys::new("", (KeyForm::Numbers, 4), 100, Order::Random, 10).unwrap();
        assert!((0..100).any(|operation| keys.number(operation) != other.number(operation)));
    }

    #[test]
    fn shuffled_order_uses_each_key_once() {
        for space in [1, 2, 3, 1_024, 1_025] {
            let keys = Keys::new("", (KeyForm::Numbers, 4), space, Order::Shuffled, 9).unwrap();
            let mut all = Vec::from_iter((0..space).map(|operation| keys.number(operation)));
            let rises = all.windows(2).filter(|pair| pair[0] < pair[1]).count();
            assert!(rises.abs_diff(all.len() / 2) < 50, "{rises}");
            all.sort_unstable();
            assert!(all.into_iter().eq(0..space));
        }
    }

    #[test]
    fn the_end_of_a_prefix_carries_over_full_bytes() {
        let end = |prefix: &str| {
            Keys::new(prefix, (KeyForm::Numbers, 20), 1, Order::Random, 0)
                .unwrap()
                .end()
        };
        assert_eq!(end("a").as_ref(), b"b");
        assert_eq!(end("").as_ref(), [0]);
    }

    #[test]
    fn values_have_their_size_and_differ_between_operations() {
        let values = Values::new(256, 3);
        assert_eq!(values.value(1).len(), 256);
        assert_ne!(values.value(1), values.value(2));
        assert!(Values::new(0, 3).value(5).is_empty());
    }
}
