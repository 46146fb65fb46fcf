//! Threads for long work that no write or read waits for. They get less CPU time than the others.
//!
//! These are the keeper, the threads that send or receive snapshots, and the preload. The priority
//! only shares the CPU; the [`Budget`](tenet_member::Budget) shares the disk.

use rustix::process::nice;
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
pub fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> Result<(), ApiError> {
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

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::process::getpriority_process;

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
