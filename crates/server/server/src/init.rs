//! Interaction with the init system and the kernel: readiness, signals, threads, pages and the
//! file descriptor limit.

use crate::log;
use nix::libc;
use nix::sys::prctl;
use rustix::process::{Resource, getrlimit};
use std::ffi::CString;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use tenet_cli::log::{Entry, Level};
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Threads for the connections between members, if there are as many cores: one for each peer in a
/// cluster of five.
const PEER_THREADS_MAX: usize = 4;
/// Descriptors for which the kernel's table has room from the start, at 8 bytes each. It can grow further.
const DESCRIPTOR_TABLE_ENTRIES: u64 = 32 * 1024;

/// Notifies systemd that clients are served, and logs it.
pub(crate) fn notify() {
    log::write(&Entry::new(Level::Info, "notifying init daemon"));
    let entry = match notify_ready() {
        Ok(()) => Entry::new(Level::Info, "successfully notified init daemon"),
        Err(error) => Entry::new(Level::Error, "failed to notify systemd for readiness")
            .with("error", error.to_string()),
    };
    log::write(&entry);
}

/// Sends the notification, if `NOTIFY_SOCKET` is set.
fn notify_ready() -> io::Result<()> {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else {
        return Ok(());
    };
    let name = socket.to_string_lossy();
    let address = match name.strip_prefix('@') {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(&*name)?,
    };
    UnixDatagram::unbound()?.send_to_addr(b"READY=1", &address)?;
    Ok(())
}

/// Prepares the process for many connections, and starts its threads.
pub(crate) fn runtime() -> Result<Runtime, String> {
    tenet_disk::raise_descriptor_limit();
    grow_descriptor_table();
    tenet_heap::start_purger().map_err(|error| no_threads(&error))?;
    start(&mut Builder::new_multi_thread())
}

/// Starts the threads for connections between members. On the workers of an overloaded member, each
/// message of Raft would wait for all calls of its clients: the writes of the whole cluster would stall,
/// and a leader would lose its term. The price is that rounds with peers stay small and frequent
/// under overload, which takes CPU time from the clients.
pub(crate) fn peer_runtime() -> Result<Runtime, String> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(cores.min(PEER_THREADS_MAX));
    start(builder.thread_name("peers"))
}

fn start(builder: &mut Builder) -> Result<Runtime, String> {
    let runtime = builder.enable_all().build();
    runtime.map_err(|error| no_threads(&error))
}

fn no_threads(error: &io::Error) -> String {
    format!("failed to start threads: {error}")
}

/// The program of this process, even if an upgrade has replaced its file.
const OWN_PROGRAM: &str = "/proc/self/exe";

/// Starts the program again with the same pid, arguments and environment, so that no supervisor is
/// needed or disturbed. Returns only if that fails.
pub(crate) fn restart() -> io::Error {
    let mut args = std::env::args_os();
    let called_as = args.next().unwrap_or_default();
    Command::new(OWN_PROGRAM).arg0(called_as).args(args).exec()
}

/// Gives the process its name back after a [`restart`], for `ps` and `pkill`.
pub(crate) fn keep_name(called_as: &str) {
    if let (Ok(now), Ok(name)) = (prctl::get_name(), CString::new(called_as))
        && now.as_c_str() == c"exe"
    {
        // If this fails, only the name is wrong.
        let _ = prctl::set_name(&name);
    }
}

/// Opts out of transparent huge pages, which many distributions give to every process. They hold on to
/// memory that is free in part.
pub(crate) fn keep_pages_small() {
    // If this fails, the process only takes more memory.
    let _ = prctl::set_thp_disable(true);
}

/// Makes the kernel's table of descriptors large at once. It doubles when it is full, and in a process with
/// several threads each `open` and `accept` then waits for a grace period of the kernel, about 10 ms.
fn grow_descriptor_table() {
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let last = limit.min(DESCRIPTOR_TABLE_ENTRIES).saturating_sub(1);
    // The table stays when the copy is closed. If this fails, it grows later.
    let _ = rustix::io::fcntl_dupfd_cloexec(io::stderr(), last as i32);
}

/// Signals that would end the process by default, and that etcd survives.
const IGNORED: [i32; 9] = [
    libc::SIGUSR1,
    libc::SIGUSR2,
    libc::SIGALRM,
    libc::SIGVTALRM,
    libc::SIGPROF,
    libc::SIGXCPU,
    libc::SIGXFSZ,
    libc::SIGIO,
    libc::SIGPWR,
];

/// The signals that stop the process.
pub(crate) struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

/// A received signal, with the name that etcd logs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Received {
    number: i32,
    pub name: &'static str,
}

impl Signals {
    /// Installs the handlers, also for the signals that programs in Go ignore.
    pub(crate) fn catch() -> io::Result<Signals> {
        let real_time = libc::SIGRTMIN()..=libc::SIGRTMAX();
        for number in IGNORED.into_iter().chain(real_time) {
            // The handler stays. Unlike `SIG_IGN`, children do not inherit it.
            drop(signal(SignalKind::from_raw(number))?);
        }
        Ok(Signals {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    /// Waits for the next signal.
    pub(crate) async fn next(&mut self) -> Received {
        tokio::select! {
            _ = self.interrupt.recv() => {
                Received { number: SignalKind::interrupt().as_raw_value(), name: "interrupt" }
            }
            _ = self.terminate.recv() => {
                Received { number: SignalKind::terminate().as_raw_value(), name: "terminated" }
            }
        }
    }
}

/// Ends the process with the default action of the signal, so that its parent sees the cause. This
/// is not possible for process 1 of a container, which does not receive signals without a handler.
pub(crate) fn end_by(signal: Received) {
    // The build that `cargo xtask dist --pgo` trains writes its counts only if it exits.
    let writes_counts = option_env!("TENET_PGO_COUNTS").is_some();
    if std::process::id() != 1 && !writes_counts {
        // If this fails, the process exits with code 0, which is also correct.
        let _ = signal_hook::low_level::emulate_default_handler(signal.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_of_descriptors_is_large_before_any_is_needed() {
        let _threads = runtime().unwrap();
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let size = status.lines().find_map(|line| line.strip_prefix("FDSize:"));
        let size: u64 = size.unwrap().trim().parse().unwrap();
        let limit = getrlimit(Resource::Nofile).current.unwrap();
        assert!(size >= limit.min(DESCRIPTOR_TABLE_ENTRIES), "{size}");
    }
}
