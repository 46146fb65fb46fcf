//! Tests of the audit log.

use super::{PATIENCE, ctl, start_etcd};
use serde_json::Value;
use std::path::Path;
use std::time::{Duration, Instant};

/// Waits until the file has `count` lines.
fn entries(path: &Path, count: usize) -> Vec<Value> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let text = std::fs::read_to_string(path).expect("an audit log");
        let lines: Vec<&str> = text.lines().collect();
        if lines.len() >= count {
            let parse = |line: &&str| serde_json::from_str(line).expect("JSON");
            return lines.iter().map(parse).collect();
        }
        assert!(Instant::now() < deadline, "{count} lines, not {text}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[test]
fn the_audit_log_has_who_did_what_and_no_values() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("audit.log");
    let (_child, address, _) = start_etcd(&dir, |command| {
        command.arg("--audit-log").arg(&path);
    });
    let steps: [(&[&str], bool); 8] = [
        (&["put", "key", "secret"], true),
        (&["get", "key"], true),
        (&["user", "add", "root:pass"], true),
        (&["user", "grant-role", "root", "root"], true),
        (&["user", "add", "ann:pass"], true),
        (&["auth", "enable"], true),
        (&["--user", "ann:pass", "get", "key"], false),
        (&["--user", "ann:wrong", "get", "key"], false),
    ];
    for (args, succeeds) in steps {
        assert_eq!(ctl(&address, args), succeeds, "{args:?}");
    }
    let entries = entries(&path, 8);
    let text = |entry: &Value, name: &str| entry[name].as_str().unwrap_or_default().to_owned();
    let seen: Vec<String> = entries
        .iter()
        .map(|entry| {
            let method = text(entry, "method");
            let method = method.rsplit('/').next().unwrap_or_default();
            let (user, request) = (text(entry, "user"), text(entry, "request"));
            format!("{user} {method} {request} {}", text(entry, "code"))
        })
        .collect();
    assert_eq!(
        seen,
        [
            r#" Put key:"key" value_size:6 OK"#,
            r#" UserAdd user:"root" OK"#,
            r#" UserGrantRole user:"root" role:"root" OK"#,
            r#" UserAdd user:"ann" OK"#,
            " AuthEnable  OK",
            r#" Authenticate user:"ann" OK"#,
            r#"ann Range key:"key" PermissionDenied"#,
            r#" Authenticate user:"ann" InvalidArgument"#,
        ]
    );
    assert!(text(&entries[0], "remote").starts_with("127.0.0.1:"));
    assert_eq!(entries[0]["revision"], 2);
}
