//! The load generator against a member.

use super::{binary, send, start_etcd};
use serde_json::Value;
use std::process::{Command, Output};

fn run(address: &str, line: &str) -> Output {
    let mut command = Command::new(binary());
    command.arg("bench").args(line.split(' ')).env_clear();
    command.args(["--json", "--quiet", "--endpoints", address]);
    command.output().expect("the binary")
}

fn bench(address: &str, line: &str) -> Value {
    let output = run(address, line);
    assert!(output.status.success(), "{line}: {output:?}");
    serde_json::from_slice(&output.stdout).expect("a report")
}

#[test]
fn each_granted_lease_gets_a_thousand_keys() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_child, address, _) = start_etcd(&dir, |_| ());
    bench(&address, "lease --part grant --leases 5");
    let put = "put --leases 5 --total 5000 --order sequential --clients 100 --warm-up 0s";
    assert_eq!(bench(&address, put)["answers"], 5_000);
    send(&address, "POST", "/v3/lease/revoke", r#"{"ID":2}"#);
    let all = r#"{"key":"AA==","range_end":"AA==","count_only":true}"#;
    let left = send(&address, "POST", "/v3/kv/range", all);
    assert!(left.contains(r#""count":"4000""#), "{left}");
}

#[test]
fn every_event_of_every_watcher_is_counted() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_child, address, _) = start_etcd(&dir, |_| ());
    let line = "watch --watchers 20 --conns 2 --clients 5 --key-space-size 1";
    for (flags, events) in [
        ("--total 50", 1_000),
        ("--total 50 --await-events", 1_000),
        ("--total 100 --history", 2_000),
    ] {
        let report = bench(&address, &format!("{line} {flags}"));
        assert_eq!(report["answers"], events, "{flags}: {report}");
    }
}

/// The load generator has no timer for it, so only the server can end a call.
#[test]
fn the_timeout_reaches_the_server() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_child, address, _) = start_etcd(&dir, |_| ());
    let put = "put --total 2000 --clients 500 --warm-up 0s --timeout";
    assert_eq!(bench(&address, &format!("{put} 1m"))["answers"], 2_000);
    let report = run(&address, &format!("{put} 1us")).stdout;
    let report = String::from_utf8_lossy(&report);
    assert!(report.contains("code 4"), "{report}");
}
