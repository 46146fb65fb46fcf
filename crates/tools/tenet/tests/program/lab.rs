//! Tests of the Raft lab, as a program and on the client port of a server. Both give the same
//! trace.

use super::{PATIENCE, Running, binary, start_etcd};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Output, Stdio};

/// A cluster with a partition.
fn input() -> Value {
    json!({
        "members": 3, "seed": 7, "start": "healthy", "end_ms": 6_000,
        "actions": [
            { "at_ms": 0, "do": "partition", "groups": [[1], [2, 3]] },
            { "at_ms": 100, "do": "write", "node": 1, "key": "x", "value": "2" },
            { "at_ms": 5_000, "do": "heal" },
        ],
    })
}

/// Sends a request, and returns the status, the headers in lower case, and the body.
fn http(address: &str, request: &str, body: &str) -> (u16, String, String) {
    let mut socket = TcpStream::connect(address).expect("it listens");
    socket.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    let len = body.len();
    let head = format!(
        "{request} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {len}\r\n\
         Content-Type: application/json\r\n\r\n"
    );
    socket.write_all(head.as_bytes()).expect("sent");
    // A request that is too long is rejected before all of it is read.
    let _ = socket.write_all(body.as_bytes());
    let mut answer = Vec::new();
    let _ = socket.read_to_end(&mut answer);
    let answer = String::from_utf8(answer).expect("text");
    let (head, body) = answer
        .split_once("\r\n\r\n")
        .unwrap_or_else(|| panic!("{answer:?}"));
    let status = head
        .split(' ')
        .nth(1)
        .and_then(|status| status.parse().ok());
    (
        status.expect("a status"),
        head.to_lowercase(),
        body.to_owned(),
    )
}

fn run_lab(args: &[&str], input: &str) -> Output {
    let mut child = Command::new(binary())
        .arg("lab")
        .args(args)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary");
    let mut stdin = child.stdin.take().expect("piped");
    stdin.write_all(input.as_bytes()).expect("taken");
    drop(stdin);
    child.wait_with_output().expect("it ends")
}

/// Tests the API at an address.
fn play(address: &str) {
    let (status, head, trace) = http(address, "POST /lab/api/run", &input().to_string());
    assert_eq!(status, 200, "{trace}");
    assert!(head.contains("content-type: application/json"), "{head}");
    let trace: Value = serde_json::from_str(&trace).expect("JSON");
    assert_eq!(trace["input"], input());

    let json = run_lab(&["--json", "-"], &input().to_string());
    assert_eq!(
        serde_json::from_slice::<Value>(&json.stdout).expect("JSON"),
        trace
    );
    let lines = run_lab(&["--print", "-"], &input().to_string());
    let lines = String::from_utf8(lines.stdout).expect("text");
    let hash = format!("hash {}", trace["hash"].as_str().expect("a hash"));
    assert_eq!(lines.lines().last(), Some(hash.as_str()));
    let events = trace["events"].as_array().expect("events");
    assert_eq!(lines.lines().count(), events.len() + 1);
    for (line, event) in lines.lines().zip(events) {
        assert!(
            line.contains(event["text"].as_str().expect("a text")),
            "{line}"
        );
    }

    let (status, _, limits) = http(address, "GET /lab/api/limits", "");
    let limits: Value = serde_json::from_str(&limits).expect("JSON");
    assert_eq!((status, &limits["members"]), (200, &json!(7)));
    let long = " ".repeat(256 * 1024 + 1);
    for (request, body, status, why) in [
        ("POST /lab/api/run", "{", 400, "the input cannot be read"),
        (
            "POST /lab/api/run",
            r#"{"world":{"seed":1,"steps":99999999}}"#,
            400,
            "99999999 steps",
        ),
        (
            "POST /lab/api/run",
            long.as_str(),
            413,
            "the input does not arrive whole",
        ),
        ("GET /lab/api/run", "", 405, "use POST"),
        ("DELETE /lab/", "", 405, "use GET"),
        ("GET /lab/api/fly", "", 404, "there are /lab/api/run"),
    ] {
        let (given, head, answer) = http(address, request, body);
        assert_eq!(given, status, "{request}: {answer}");
        let answer: Value = serde_json::from_str(&answer).expect("JSON");
        assert!(
            answer["error"]
                .as_str()
                .is_some_and(|error| error.contains(why)),
            "{answer}"
        );
        assert!(
            head.contains("content-security-policy: default-src 'none'"),
            "{head}"
        );
    }
    // The page names itself, even if this build does not include it.
    let (status, head, page) = http(address, "GET /lab/", "");
    assert!(
        matches!(status, 200 | 404) && page.contains("Raft"),
        "{head}\n{page}"
    );
    assert!(head.contains("x-content-type-options: nosniff"), "{head}");
}

#[test]
fn a_server_called_etcd_runs_the_lab_beside_its_data() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_child, address, _) = start_etcd(&dir, |_| {});
    play(&address);
}

#[test]
fn tenet_lab_serves_without_any_cluster() {
    let mut command = Command::new(binary());
    command.args(["lab", "--no-open"]).stdout(Stdio::piped());
    let mut child = Running(command.spawn().expect("the binary"));
    let mut line = String::new();
    let stdout = child.0.stdout.take().expect("piped");
    BufReader::new(stdout).read_line(&mut line).expect("text");
    let url = line.trim().rsplit("http://").next().expect("an address");
    let address = url
        .strip_suffix("/lab/")
        .unwrap_or_else(|| panic!("{line}"));
    play(address);
    let (status, head, _) = http(address, "GET /", "");
    assert!(status == 308 && head.contains("location: /lab/"), "{head}");
}

#[test]
fn invalid_input_is_rejected_with_a_reason() {
    let refused = run_lab(&["--print", "-"], "[]");
    assert_eq!(refused.status.code(), Some(1));
    let why = String::from_utf8(refused.stderr).expect("text");
    assert!(why.starts_with("Error: the input cannot be read"), "{why}");
    let usage = run_lab(&["--print"], "");
    assert_eq!(usage.status.code(), Some(2));
}
