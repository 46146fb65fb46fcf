//! Tests of a start with files that are not in the page cache.

use super::{PATIENCE, send, start_etcd, start_logging_calls};
use rustix::fs::{Advice, fadvise};
use rustix::process::Signal;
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

#[test]
fn values_are_loaded_into_the_page_cache_before_anybody_reads_them() {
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

    let (_child, _, log) = start_logging_calls(&dir);
    let (began, log) = (Instant::now(), || fs::read_to_string(&log).expect("a log"));
    while !log().contains("loaded values into the page cache") {
        assert!(began.elapsed() < PATIENCE, "{}", log());
        std::thread::sleep(Duration::from_millis(10));
    }
    let before = fetched_bytes();
    let lens = segments
        .iter()
        .map(|path| fs::read(path).expect("a file").len());
    let bytes: usize = lens.sum();
    let fetched = fetched_bytes() - before;
    assert!(fetched < bytes / 4, "{fetched} of {bytes} bytes");
}
