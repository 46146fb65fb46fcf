//! The threads that help to decode the store at a start. None outlives its round of work.

use std::thread;
use tenet_base::cores::Cores;

/// Threads that decode the store at a start. More would wait for the one that joins their results.
const START_THREADS_MAX: usize = 8;

/// The cores that the affinity and the CPU quota of the process allow.
#[derive(Clone, Copy, Debug)]
pub struct RealCores;

impl Cores for RealCores {
    fn helpers(&self) -> usize {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        cores.min(START_THREADS_MAX) - 1
    }

    fn together(&self, helpers: usize, help: &(dyn Fn() + Sync), own: &mut dyn FnMut()) {
        thread::scope(|scope| {
            for _ in 0..helpers {
                let thread = thread::Builder::new().name("recovery".to_owned());
                // The others do the work of a thread that cannot be started.
                let _ = thread.spawn_scoped(scope, help);
            }
            own();
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::{Duration, Instant};
    use tenet_base::cores::map_in_order;
    use tenet_base::sizes::START_JOBS_PER_HELPER;

    /// So many helpers on any machine, of which some may fail to start.
    struct Helpers {
        all: usize,
        started: usize,
    }

    impl Cores for Helpers {
        fn helpers(&self) -> usize {
            self.all
        }

        fn together(&self, helpers: usize, help: &(dyn Fn() + Sync), own: &mut dyn FnMut()) {
            RealCores.together(helpers.min(self.started), help, own);
        }
    }

    #[test]
    fn results_come_in_order_up_to_the_first_error_and_few_inputs_wait() {
        for (all, started) in [(0, 0), (1, 1), (3, 0), (3, 3)] {
            let round = 1 + all * START_JOBS_PER_HELPER;
            let counts = [0, 1, round - 1, round, round + 1, 9 * round];
            for (count, good) in counts.into_iter().flat_map(|a| counts.map(|b| (a, b))) {
                let (fetched, mut taken) = (std::cell::Cell::new(0), Vec::new());
                let inputs = (0..count).inspect(|input| fetched.set(input + 1));
                let work = |input| if input < good { Ok(input) } else { Err(input) };
                let outcome = map_in_order(&Helpers { all, started }, inputs, work, |result| {
                    assert!(fetched.get() <= taken.len() + 2 * round);
                    result.map(|input| taken.push(input))
                });
                assert_eq!(outcome.err(), (good < count).then_some(good));
                assert_eq!(taken, Vec::from_iter(0..count.min(good)));
            }
        }
    }

    #[test]
    fn all_threads_work_at_once() {
        let (working, begin) = (AtomicUsize::new(0), Instant::now());
        let meet = |_| {
            working.fetch_add(1, Ordering::SeqCst);
            while working.load(Ordering::SeqCst) < 4 {
                assert!(begin.elapsed() < Duration::from_secs(60), "one is missing");
                thread::yield_now();
            }
        };
        map_in_order(&Helpers { all: 3, started: 3 }, 0..4, meet, Ok::<(), ()>).unwrap();
        assert_eq!(working.into_inner(), 4);
    }
}
