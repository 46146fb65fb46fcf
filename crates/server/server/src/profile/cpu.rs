//! Profiles of the CPU. While none is taken, this costs nothing.

use super::format::{Builder, Source};
use pprof::{ProfilerGuardBuilder, Report, Symbol};
use std::time::Duration;

/// The longest profile.
const PROFILE_SECONDS_MAX: u64 = 600;

/// Samples per second of CPU time. Not a multiple of common intervals, so that timers do not hide.
const FREQUENCY_HZ: i32 = 99;
/// Libraries that a sample must not interrupt: the one that walks the stack may hold a lock of theirs.
const NOT_INSIDE: [&str; 4] = ["libc", "libgcc", "pthread", "vdso"];
const NANOSECONDS: i64 = 1_000_000_000;

/// Takes a profile over some time.
///
/// # Errors
/// If another one is being taken, or the system does not allow it.
pub(super) async fn take(seconds: u64) -> Result<Vec<u8>, String> {
    let builder = ProfilerGuardBuilder::default().frequency(FREQUENCY_HZ);
    let running = builder.blocklist(&NOT_INSIDE).build();
    let running = running.map_err(|error| format!("Could not enable CPU profiling: {error}"))?;
    tokio::time::sleep(Duration::from_secs(seconds)).await;
    // Finding the names of functions takes long.
    let encoded = tokio::task::spawn_blocking(move || {
        let report = running.report().build();
        report.map(|report| encode(&report, seconds))
    });
    match encoded.await {
        Ok(Ok(profile)) => Ok(profile),
        Ok(Err(error)) => Err(error.to_string()),
        Err(error) => Err(error.to_string()),
    }
}

/// The number of seconds in a query such as `seconds=5`; 30 by default, as in Go.
///
/// # Errors
/// If it is more than a profile may take.
pub(super) fn seconds(query: Option<&str>) -> Result<u64, String> {
    let parameters = query.unwrap_or_default().split('&');
    let given = parameters
        .filter_map(|parameter| parameter.strip_prefix("seconds="))
        .next();
    match given.and_then(|seconds| seconds.parse().ok()) {
        None | Some(0) => Ok(30),
        Some(seconds) if seconds <= PROFILE_SECONDS_MAX => Ok(seconds),
        Some(_) => Err(format!(
            "a profile takes {PROFILE_SECONDS_MAX} seconds at most"
        )),
    }
}

fn encode(report: &Report, seconds: u64) -> Vec<u8> {
    let (time, period) = (
        ("cpu", "nanoseconds"),
        NANOSECONDS / i64::from(FREQUENCY_HZ),
    );
    let mut profile = Builder::new(&[("samples", "count"), time], time, period);
    profile.set_duration(Duration::from_secs(seconds));
    let source = |symbol: &Symbol| Source {
        function: symbol.name(),
        file: symbol.filename().into_owned(),
        line: symbol.lineno(),
    };
    for (stack, count) in &report.data {
        let places = stack
            .frames
            .iter()
            .map(|at| profile.place(at.iter().map(source)))
            .collect();
        let values = vec![*count as i64, *count as i64 * period];
        profile.add(places, values, Some(&stack.thread_name));
    }
    profile.encode(time.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_takes_the_seconds_that_are_asked_for() {
        assert_eq!(seconds(None), Ok(30));
        assert_eq!(seconds(Some("debug=1&seconds=5")), Ok(5));
        assert_eq!(seconds(Some("seconds=0")), Ok(30));
        assert!(seconds(Some("seconds=86400")).is_err());
    }
}
