//! Threads for long work that no write or read waits for. They get less CPU time than the others.

use nix::unistd::gettid;
use rustix::process::{Pid, setpriority_process};
use tenet_proto::ApiError;
use tokio::runtime::Handle;

/// Their niceness. Under contention such a thread gets about a third of a normal thread's CPU share.
const NICE: i32 = 5;

/// Lowers the priority of this thread for good.
pub(crate) fn lower_priority() {
    let thread = Pid::from_raw(gettid().as_raw());
    if let Err(error) = setpriority_process(thread, NICE) {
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
