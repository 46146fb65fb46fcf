//! Tests of a start with files that are not in the page cache.

use super::{PATIENCE, send, start_etcd};
use rustix::fs::{Advice, fadvise};
use rustix::process::Signal;
use serde_json::Value;
use std::fs::{self, File};
use std::time::{Duration, Instant};

/// The bytes that this thread has fetched from disks; zero if the kernel does not count them.
fn fetched_bytes() -> usize {
    let text = fs::read_to_string("/proc/thread-self/io").unwrap_or_default();
    let count = text
        .lines()
        .find_map(|line| line.strip_prefix("read_bytes: "));
    count.map_or(0, |count| count.parse().expect("a number"))
}

/// Starts a member with these flags on a store of 6 MiB. Returns the line that it logs about the preload,
/// and the share of its values that a reader then fetches from the disk.
fn preloaded(flags: &[&str]) -> (Value, f64) {
    // The usual temporary directory may be in memory.
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a temporary directory");
    let (mut child, address, _) = start_etcd(&dir, |_| {});
    let put = format!(r#"{{"key":"AAAA","value":"{}"}}"#, "A".repeat(1 << 20));
    for _ in 0..8 {
        assert!(send(&address, "POST", "/v3/kv/put", &put).contains("revision"));
    }
    child.signal(Signal::TERM);
    child.wait(PATIENCE);
    fs::remove_file(dir.path().join("etcd")).expect("the link to the binary");

    let files = fs::read_dir(dir.path().join("data/member/store")).expect("a store");
    let mut segments = Vec::from_iter(files.map(|file| file.expect("a name").path()));
    segments.retain(|path| path.extension().is_some_and(|ending| ending == "segment"));
    for path in &segments {
        let file = File::open(path).expect("a file");
        fadvise(file, 0, None, Advice::DontNeed).expect("evicted");
    }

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
    let before = fetched_bytes();
    let lens = segments
        .iter()
        .map(|path| fs::read(path).expect("a file").len());
    let bytes: usize = lens.sum();
    (line, (fetched_bytes() - before) as f64 / bytes as f64)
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
