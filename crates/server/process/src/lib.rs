//! What Linux reports about processes: CPU time, memory, file descriptors and ports.
//!
//! Other crates ask here instead of reading `/proc`. A value that cannot be read is `None`, or is left
//! out.

mod metrics;
mod ports;

pub use metrics::{Metric, descriptors_max, metrics};
pub use ports::{listener, opener};

/// A process to measure.
#[derive(Debug)]
pub struct Process(procfs::process::Process);

/// The resident memory of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    /// Now.
    pub resident_kib: u64,
    /// At its peak.
    pub resident_peak_kib: u64,
}

impl Process {
    /// The process with this id.
    #[must_use]
    pub fn with_id(id: i32) -> Option<Process> {
        procfs::process::Process::new(id).ok().map(Process)
    }

    /// This process.
    #[must_use]
    pub fn own() -> Option<Process> {
        procfs::process::Process::myself().ok().map(Process)
    }

    /// The user and system time of all threads so far, in microseconds.
    #[must_use]
    pub fn cpu_us(&self) -> Option<u64> {
        let stat = self.0.stat().ok()?;
        Some((stat.utime + stat.stime) * 1_000_000 / procfs::ticks_per_second())
    }

    /// The resident memory, now and at its peak.
    #[must_use]
    pub fn memory(&self) -> Option<Memory> {
        let status = self.0.status().ok()?;
        Some(Memory {
            resident_kib: status.vmrss?,
            resident_peak_kib: status.vmhwm?,
        })
    }
}
