//! Threads for long work that no write or read waits for. They get less CPU time than the others, and
//! in short [turns](Turn).

use rustix::process::nice;
use std::time::{Duration, Instant};
use tenet_base::limits::{BACKGROUND_PAUSE_US, BACKGROUND_TURN_US};
use tenet_base::long_pass::with_pauses;
use tenet_proto::ApiError;
use tokio::runtime::Handle;

/// Added to the niceness of the server. Under contention such a thread gets about a third of a normal
/// thread's CPU share.
const NICE: i32 = 5;

/// Lowers the priority of this thread for good. On Linux each thread has its own.
pub(crate) fn lower_priority() {
    if let Err(error) = nice(NICE) {
        let name = std::thread::current().name().map(str::to_owned);
        tracing::warn!(thread = name, %error, "failed to lower the priority of a thread");
    }
}

/// Runs `work` on a new thread within the current runtime, whose own threads could not get their
/// priority back.
///
/// # Errors
/// If no thread can be started.
pub(crate) fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> Result<(), ApiError> {
    let runtime = Handle::current();
    let thread = std::thread::Builder::new().name(name.to_owned());
    let spawned = thread.spawn(move || {
        let _runtime = runtime.enter();
        lower_priority();
        work();
    });
    spawned.map(drop).map_err(|error| {
        tracing::error!(thread = name, %error, "failed to start a thread");
        ApiError::Stopped
    })
}

/// The time since a thread in the background last slept.
///
/// A lower priority gives it less time in all, but once it runs, Linux lets it keep the core for a
/// millisecond or more, while the log or a worker waits. So it sleeps for a moment between its steps. To
/// yield instead would cost it the rest of that time at each step, and starve it under load.
#[derive(Debug)]
pub(crate) struct Turn(Instant);

impl Turn {
    pub(crate) fn begin() -> Turn {
        Turn(Instant::now())
    }

    /// Ends a step. Calls `sleep` if a rest is `wanted` or the turn is over, and begins the next turn then.
    pub(crate) fn rest(&mut self, wanted: Duration, sleep: impl FnOnce(Duration)) {
        let is_over = self.0.elapsed() >= Duration::from_micros(BACKGROUND_TURN_US);
        let pause = Duration::from_micros(if is_over { BACKGROUND_PAUSE_US } else { 0 });
        let rest = wanted.max(pause);
        if !rest.is_zero() {
            sleep(rest);
            *self = Turn::begin();
        }
    }
}

/// Runs passes over all keys in turns.
pub(crate) fn in_turns<T>(work: impl FnOnce() -> T) -> T {
    let mut turn = Turn::begin();
    with_pauses(move || turn.rest(Duration::ZERO, std::thread::sleep), work)
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::sys::resource::{UsageWho, getrusage};
    use rustix::process::getpriority_process;
    use tenet_base::long_pass::end_step;

    #[test]
    fn a_turn_ends_with_any_rest_and_otherwise_with_a_pause_once_it_is_over() {
        let (ms, pause) = (Duration::from_millis(1), BACKGROUND_PAUSE_US);
        let slept_us = |began, wanted| {
            let (mut turn, mut slept) = (Turn(began), None);
            turn.rest(wanted, |rest| slept = Some(rest.as_micros() as u64));
            assert_eq!(turn.0 == began, slept.is_none());
            slept
        };
        let (over, never_over) = (Instant::now() - ms, Instant::now() + 3_600_000 * ms);
        assert_eq!(slept_us(never_over, Duration::ZERO), None);
        assert_eq!(slept_us(never_over, ms), Some(1_000));
        assert_eq!(slept_us(over, Duration::ZERO), Some(pause));
        assert_eq!(slept_us(over, ms), Some(1_000));
    }

    #[test]
    fn a_pass_leaves_its_core_between_its_turns() {
        let sleeps = || {
            let usage = getrusage(UsageWho::RUSAGE_THREAD).unwrap();
            usage.voluntary_context_switches()
        };
        let before = sleeps();
        in_turns(|| {
            for _ in 0..200 {
                let began = Instant::now();
                while began.elapsed() < Duration::from_micros(BACKGROUND_TURN_US) {}
                end_step();
            }
        });
        // A pause may be over before it begins, if the host takes the core from a virtual machine.
        let left = sleeps() - before;
        assert!(left >= 10, "{left} of 200");
    }

    #[test]
    fn priority_is_lowered_from_that_of_the_server_and_for_one_thread() {
        let niceness = || getpriority_process(None).unwrap();
        let own = niceness();
        let thread = std::thread::spawn(move || {
            let server = nice(2).unwrap();
            lower_priority();
            assert_eq!(niceness(), (server + NICE).min(19));
        });
        thread.join().unwrap();
        assert_eq!(niceness(), own);
    }
}
