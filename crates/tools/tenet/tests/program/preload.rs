//! Tests of what a member brings into the page cache: after a start, and with a snapshot.

use super::{PATIENCE, send, start_etcd};
use rustix::fs::{Advice, fadvise};
use rustix::process::Signal;
use serde_json::Value;
use std::fs::{self, File};
use std::net::TcpListener;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The bytes that this thread has fetched from disks; zero if the kernel does not count them.
fn fetched_bytes() -> usize {
    let text = fs::read_to_string("/proc/thread-self/io").unwrap_or_default();
    let count = text
        .lines()
        .find_map(|line| line.strip_prefix("read_bytes: "));
    count.map_or(0, |count| count.parse().expect("a number"))
}

/// The usual temporary directory may be in memory.
fn dir_on_disk() -> TempDir {
    tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a temporary directory")
}

/// Writes values of 768 KiB.
fn put_values(address: &str, count: usize) {
    let put = format!(r#"{{"key":"AAAA","value":"{}"}}"#, "A".repeat(1 << 20));
    for _ in 0..count {
        assert!(send(address, "POST", "/v3/kv/put", &put).contains("revision"));
    }
}

fn segments(dir: &TempDir) -> Vec<PathBuf> {
    let files = fs::read_dir(dir.path().join("data/member/store")).expect("a store");
    let mut segments = Vec::from_iter(files.map(|file| file.expect("a name").path()));
    segments.retain(|path| path.extension().is_some_and(|ending| ending == "segment"));
    segments
}

fn evict(files: &[PathBuf]) {
    for path in files {
        let file = File::open(path).expect("a file");
        fadvise(file, 0, None, Advice::DontNeed).expect("evicted");
    }
}

/// Reads files, and returns the share of their bytes that came from the disk.
fn fetched_share(files: &[PathBuf]) -> f64 {
    let before = fetched_bytes();
    let lens = files
        .iter()
        .map(|path| fs::read(path).expect("a file").len());
    let bytes: usize = lens.sum();
    (fetched_bytes() - before) as f64 / bytes as f64
}

/// Starts a member with these flags on a store of 6 MiB. Returns the line that it logs about the preload,
/// and the share of its values that a reader then fetches from the disk.
fn preloaded(flags: &[&str]) -> (Value, f64) {
    let dir = dir_on_disk();
    let (mut child, address, _) = start_etcd(&dir, |_| {});
    put_values(&address, 8);
    child.signal(Signal::TERM);
    child.wait(PATIENCE);
    fs::remove_file(dir.path().join("etcd")).expect("the link to the binary");

    let segments = segments(&dir);
    evict(&segments);

    let log = dir.path().join("log");
    let _running = start_etcd(&dir, |command| {
        command.args(flags);
        command.arg(format!("--log-outputs=stderr,{}", log.display()));
    });
    let began = Instant::now();
    let line = loop {
        let log = fs::read_to_string(&log).expect("a log");
        let mut lines = log.lines().flat_map(serde_json::from_str::<Value>);
        if let Some(line) = lines.find(|line| line["msg"] == "loaded values into the page cache") {
            break line;
        }
        assert!(began.elapsed() < PATIENCE, "{log}");
        std::thread::sleep(Duration::from_millis(10));
    };
    (line, fetched_share(&segments))
}

#[test]
fn values_are_loaded_into_the_page_cache_before_anybody_reads_them() {
    let (line, fetched) = preloaded(&[]);
    assert!(fetched < 0.25, "{fetched} was fetched after {line}");
}

#[test]
fn no_more_is_loaded_than_the_flag_allows() {
    let (line, _) = preloaded(&["--preload-bytes=1000000"]);
    assert_eq!(line["bytes"], 1_000_000, "{line}");
}

#[test]
fn no_more_of_a_received_snapshot_stays_than_the_flag_allows() {
    let ports = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").expect("a free port"));
    let [old, new] = ports.map(|port| format!("http://{}", port.local_addr().expect("bound")));
    let start = |dir: &TempDir, name: &str, url: &str, flags: &str| {
        start_etcd(dir, |command| {
            command.args(["--name", name, "--listen-peer-urls", url]);
            command.args(["--initial-advertise-peer-urls", url]);
            command.args(flags.split(' '));
        })
    };
    let (old_dir, new_dir) = (dir_on_disk(), dir_on_disk());
    let short_log = "--snapshot-count=2 --snapshot-catchup-entries=1";
    let (_leader, address, _) = start(&old_dir, "old", &old, short_log);
    put_values(&address, 32);
    let add = format!(r#"{{"peerURLs":["{new}"],"isLearner":true}}"#);
    assert!(send(&address, "POST", "/v3/cluster/member/add", &add).contains("members"));

    let join = format!("--initial-cluster=old={old},new={new} --initial-cluster-state=existing");
    let (mut learner, ..) = start(&new_dir, "new", &new, &format!("{join} --preload-bytes=0"));
    learner.signal(Signal::TERM);
    learner.wait(PATIENCE);
    let segments = segments(&new_dir);
    let fetched = fetched_share(&segments);
    // Not every file system evicts, or counts what it fetches.
    evict(&segments);
    let cold = fetched_share(&segments);
    assert!(fetched >= cold / 2.0, "{fetched} of {cold} was fetched");
}
