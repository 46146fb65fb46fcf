//! Plain counters that pure code can increment and that a transport renders as metrics.
//!
//! They never influence behaviour: no code may branch on the value of a counter.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A number that only increases.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    /// A counter at zero.
    #[must_use]
    pub const fn new() -> Self {
        Counter(AtomicU64::new(0))
    }

    /// Adds `n`.
    #[inline]
    pub fn add(&self, n: u64) {
        self.0.fetch_add(n, Ordering::Relaxed);
    }

    /// The current value.
    #[inline]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// A number that can be set to any value.
#[derive(Debug, Default)]
pub struct Gauge(AtomicU64);

impl Gauge {
    /// A gauge at zero.
    #[must_use]
    pub const fn new() -> Self {
        Gauge(AtomicU64::new(0))
    }

    /// Sets the value.
    #[inline]
    pub fn set(&self, value: u64) {
        self.0.store(value, Ordering::Relaxed);
    }

    /// The current value.
    #[inline]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Bounds for a [`Histogram`] that double, from `first`.
#[must_use]
pub const fn doubling<const N: usize>(first: f64) -> [f64; N] {
    let mut bounds = [first; N];
    let mut at = 1;
    while at < N {
        bounds[at] = bounds[at - 1] * 2.0;
        at += 1;
    }
    bounds
}

/// A histogram in the form that Prometheus expects: observations counted by size.
#[derive(Debug)]
pub struct Histogram {
    bounds: &'static [f64],
    /// One more than the bounds: the last one counts observations above all bounds.
    counts: Vec<AtomicU64>,
    /// Sum of all observations, in billionths.
    sum_nano: AtomicU64,
}

impl Histogram {
    /// An empty histogram; `bounds` are inclusive upper bounds, ascending.
    #[must_use]
    pub fn new(bounds: &'static [f64]) -> Self {
        let counts = (0..=bounds.len()).map(|_| AtomicU64::new(0)).collect();
        Histogram {
            bounds,
            counts,
            sum_nano: AtomicU64::new(0),
        }
    }

    /// Counts one observation.
    #[inline]
    pub fn record(&self, value: f64) {
        self.record_many(value, 1);
    }

    /// Counts `count` equal observations.
    #[inline]
    pub fn record_many(&self, value: f64, count: u64) {
        let at = self.bounds.partition_point(|bound| *bound < value);
        self.counts[at].fetch_add(count, Ordering::Relaxed);
        let sum_nano = value * 1e9 * count as f64;
        self.sum_nano.fetch_add(sum_nano as u64, Ordering::Relaxed);
    }

    /// Counts a duration, if the bounds are seconds that [double](doubling). Faster than
    /// [`Histogram::record`].
    #[inline]
    pub fn record_doubling(&self, took: Duration) {
        let first = (self.bounds[0] * 1e9).round() as u64;
        let took = took.as_nanos() as u64;
        let times = took.div_ceil(first).max(1);
        let at = (times - 1).bit_width() as usize;
        self.counts[at.min(self.bounds.len())].fetch_add(1, Ordering::Relaxed);
        self.sum_nano.fetch_add(took, Ordering::Relaxed);
    }

    /// Adds the observations of a histogram with the same bounds.
    pub fn add(&self, other: &Histogram) {
        debug_assert_eq!(self.bounds, other.bounds);
        let counts = self.counts.iter().zip(&other.counts);
        for (sum, part) in counts.chain([(&self.sum_nano, &other.sum_nano)]) {
            sum.fetch_add(part.load(Ordering::Relaxed), Ordering::Relaxed);
        }
    }

    /// For each bound the number of observations at or below it, and the total number.
    #[must_use]
    pub fn cumulative(&self) -> (Vec<(f64, u64)>, u64) {
        let mut total = 0;
        let mut rows = Vec::with_capacity(self.bounds.len());
        for (bound, count) in self.bounds.iter().zip(&self.counts) {
            total += count.load(Ordering::Relaxed);
            rows.push((*bound, total));
        }
        total += self.counts[self.bounds.len()].load(Ordering::Relaxed);
        (rows, total)
    }

    /// The sum of all observations.
    #[must_use]
    pub fn sum(&self) -> f64 {
        self.sum_nano.load(Ordering::Relaxed) as f64 / 1e9
    }
}

/// A histogram of durations.
#[derive(Debug)]
pub struct Timer(Histogram);

impl Timer {
    /// A timer whose buckets end at `bounds`, in seconds.
    #[must_use]
    pub fn new(bounds: &'static [f64]) -> Self {
        Timer(Histogram::new(bounds))
    }

    /// Counts a duration.
    pub fn record(&self, took: std::time::Duration) {
        self.0.record(took.as_secs_f64());
    }

    /// The histogram, in seconds.
    pub fn histogram(&self) -> &Histogram {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_double_exactly() {
        assert_eq!(doubling(0.001), [0.001, 0.002, 0.004, 0.008, 0.016]);
    }

    #[test]
    fn both_ways_to_record_find_the_same_bucket() {
        static BOUNDS: [f64; 5] = doubling(0.0001);
        let (slow, fast) = (Histogram::new(&BOUNDS), Histogram::new(&BOUNDS));
        for nanos in (0..4_000_000).step_by(12_500).chain([1 << 40]) {
            let took = Duration::from_nanos(nanos);
            slow.record(took.as_secs_f64());
            fast.record_doubling(took);
            assert_eq!(fast.cumulative(), slow.cumulative(), "{took:?}");
        }
        assert!((fast.sum() - slow.sum()).abs() < 1e-5);
    }

    #[test]
    fn histogram_counts_up_to_and_including_each_bound() {
        let histogram = Histogram::new(&[0.5, 1.0]);
        for value in [0.25, 0.5, 0.75, 2.0] {
            histogram.record(value);
        }
        assert_eq!(histogram.cumulative(), (vec![(0.5, 2), (1.0, 3)], 4));
        assert!((histogram.sum() - 3.5).abs() < 1e-9);
        histogram.record_many(0.5, 3);
        assert_eq!(histogram.cumulative(), (vec![(0.5, 5), (1.0, 6)], 7));
        assert!((histogram.sum() - 5.0).abs() < 1e-9);
    }
}
