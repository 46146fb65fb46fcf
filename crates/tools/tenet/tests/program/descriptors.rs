//! Tests of a member whose clients would take all of its file descriptors.

use super::{PATIENCE, ctl, get, start_etcd};
use std::assert_matches;
use std::io::Write as _;
use std::net::TcpStream;
use std::process::Command;
use std::time::{Duration, Instant};

const DESCRIPTORS: usize = 256;

/// The same command with a limit of file descriptors that it cannot raise.
fn limited(command: &Command) -> Command {
    let mut shell = Command::new("/bin/sh");
    let script = format!("ulimit -n {DESCRIPTORS} && exec \"$0\" \"$@\"");
    shell.env_clear().args(["-c", &script]);
    shell.arg(command.get_program()).args(command.get_args());
    shell
}

/// Opens connections that stay open after one request.
fn leak(address: &str, count: usize) -> Vec<TcpStream> {
    let connect = |_| {
        let mut stream = TcpStream::connect(address).expect("it listens");
        let request = b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n";
        stream.write_all(request).expect("sent");
        stream
    };
    (0..count).map(connect).collect()
}

#[test]
fn leaked_connections_leave_descriptors_for_files_and_for_other_listeners() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let log = dir.path().join("log");
    let socket = format!("unix://{}", dir.path().join("socket").display());
    let (_child, address, lines) = start_etcd(&dir, |command| {
        command.arg(format!("--listen-client-urls=http://127.0.0.1:0,{socket}"));
        command.arg("--listen-metrics-urls=http://127.0.0.1:0");
        command.arg(format!("--log-outputs=stderr,{}", log.display()));
        *command = limited(command);
    });
    let metrics = lines.iter().find(|line| line["msg"] == "serving metrics");
    let metrics = metrics.and_then(|line| line["address"].as_str()?.strip_prefix("http://"));
    let addresses = [&address, metrics.expect("an address")];
    let leaked = addresses.map(|address| leak(address, DESCRIPTORS * 5 / 8));

    let began = Instant::now();
    loop {
        let text = std::fs::read_to_string(&log).expect("a log");
        assert!(!text.contains("Too many open files"), "{text}");
        assert!(began.elapsed() < PATIENCE, "{text}");
        if text.matches("too many client connections").count() >= leaked.len() {
            break;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    assert!(ctl(&socket, &["put", "key", "value"]));
    assert!(ctl(&socket, &["defrag", "--command-timeout=60s"]));
    drop(leaked);
    assert!(ctl(&address, &["get", "key"]));
}

#[test]
fn the_metrics_show_how_many_connections_are_left_beside_the_store() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_child, address, _) = start_etcd(&dir, |command| *command = limited(command));
    let _leaked = leak(&address, 70);
    let page = get(&address, "/metrics");
    let value = |name: &str| {
        let found = page.lines().find_map(|line| line.strip_prefix(name));
        found.and_then(|text| text.trim().parse::<usize>().ok())
    };
    // 150 descriptors are the member's, and a quarter of the rest the store's.
    assert_eq!(value("tenet_client_connections_limit"), Some(80));
    let used = value("tenet_client_connections_used");
    assert_matches!(used, Some(71..80));
}
