//! The load generator against a member.

use super::{binary, start_etcd};
use serde_json::Value;
use std::process::Command;

#[test]
fn every_event_of_every_watcher_is_counted() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_child, address, _) = start_etcd(&dir, |_| ());
    let line = "bench watch --watchers 20 --conns 2 --clients 5 --key-space-size 1 --json --quiet";
    for (flags, events) in [
        ("--total 50", 1_000),
        ("--total 50 --await-events", 1_000),
        ("--total 100 --history", 2_000),
    ] {
        let mut command = Command::new(binary());
        command.args(line.split(' ')).args(flags.split(' '));
        command.args(["--endpoints", &address]).env_clear();
        let output = command.output().expect("the binary");
        assert!(output.status.success(), "{flags}: {output:?}");
        let report: Value = serde_json::from_slice(&output.stdout).expect("a report");
        assert_eq!(report["answers"], events, "{flags}: {report}");
    }
}
