//! Tests of what is told about the steps of a write.

use super::{ctl, get, start_logging_calls};
use serde_json::Value;

/// Parses a duration of the log that is below a second.
fn micros(line: &Value, name: &str) -> f64 {
    let text = line[name]
        .as_str()
        .unwrap_or_else(|| panic!("{name} in {line}"));
    let units = [("µs", 1.0), ("ms", 1e3), ("ns", 1e-3), ("s", 1e6)];
    let parsed = units.iter().find_map(|(unit, factor)| {
        let number: f64 = text.strip_suffix(unit)?.parse().ok()?;
        Some(number * factor)
    });
    parsed.unwrap_or_else(|| panic!("{name} is {text}"))
}

#[test]
fn the_log_and_the_metrics_say_how_long_each_step_of_a_write_took() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_child, address, log) = start_logging_calls(&dir);
    for args in [
        ["put", "key", "value"],
        ["lease", "grant", "100"],
        ["get", "key", "--hex"],
    ] {
        assert!(ctl(&address, &args), "{args:?}");
    }
    let text = std::fs::read_to_string(&log).expect("a log");
    let slow = |method: &str| -> Value {
        let line = text.lines().find(|line| line.contains(method));
        serde_json::from_str(line.expect("it is logged")).expect("JSON")
    };
    for method in ["KV/Put", "Lease/LeaseGrant"] {
        let line = slow(method);
        let steps = ["time to propose", "time to commit", "time to apply"];
        let sum: f64 = steps.iter().map(|step| micros(&line, step)).sum();
        let spent = micros(&line, "time spent");
        assert!((sum - spent).abs() < 0.01, "{sum} µs of {line}");
    }
    assert!(slow("KV/Range").get("time to commit").is_none());
    let page = get(&address, "/metrics");
    for step in ["propose", "commit", "apply"] {
        let count = format!("tenet_write_step_duration_seconds_count{{step=\"{step}\"}} 2\n");
        assert!(page.contains(&count), "{count} is missing");
    }
}
