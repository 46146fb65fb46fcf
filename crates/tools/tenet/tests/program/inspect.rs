//! Tests of `tenet util inspect` on the directories of real members.

use super::{Running, SHUTDOWN_MAX, binary, ctl, start_etcd};
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::SystemTime;
use tempfile::TempDir;
use tenet_datadir::{DirectoryKind, Inspection, Part};

fn util(dir: &TempDir, args: &[&str]) -> Output {
    let mut command = Command::new(binary());
    command.arg("util").args(args).current_dir(dir).env_clear();
    command.output().expect("the binary")
}

fn inspect(dir: &TempDir, flags: &[&str]) -> Inspection {
    let output = util(dir, &[&["inspect", "data", "-w", "json"], flags].concat());
    let found: Inspection = serde_json::from_slice(&output.stdout).expect("an inspection");
    let expected = if found.damage.is_empty() { 0 } else { 3 };
    assert_eq!(output.status.code(), Some(expected), "{output:?}");
    found
}

fn start(dir: &TempDir, flags: &[&str]) -> (Running, String) {
    let (child, address, _) = start_etcd(dir, |command| {
        command.args(["--name", "m1"]).args(flags).current_dir(dir);
    });
    // The next start makes the link again.
    fs::remove_file(dir.path().join("etcd")).expect("a link");
    (child, address)
}

fn stop(mut child: Running, signal: Signal) {
    child.signal(signal);
    child.wait(SHUTDOWN_MAX);
}

/// A member with revisions 2 and 3 in one segment and 4 in another. Revision 5 and a learner are
/// only in its log.
fn killed_member() -> TempDir {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let long = "third".repeat(1000);
    for values in [&["first", "second"][..], &[&long]] {
        let (child, address) = start(&dir, &[]);
        for value in values {
            assert!(ctl(&address, &["put", "key", value]));
        }
        stop(child, Signal::TERM);
    }
    let (child, address) = start(&dir, &[]);
    assert!(ctl(&address, &["put", "key", "fourth"]));
    let add = [
        "member",
        "add",
        "m2",
        "--learner",
        "--peer-urls=http://127.0.0.1:1",
    ];
    assert!(ctl(&address, &add));
    stop(child, Signal::KILL);
    dir
}

/// Every file and directory below `dir`, with its length and time of change.
fn listing(dir: &Path) -> BTreeMap<PathBuf, (u64, SystemTime)> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(dir).expect("a directory").flatten() {
        let meta = entry.metadata().expect("it exists");
        all.insert(entry.path(), (meta.len(), meta.modified().expect("a time")));
        if meta.is_dir() {
            all.extend(listing(&entry.path()));
        }
    }
    all
}

fn files(dir: &TempDir, ending: &str) -> Vec<PathBuf> {
    let all = listing(dir.path()).into_keys();
    all.filter(|path| path.to_string_lossy().ends_with(ending))
        .collect()
}

/// Flips a bit; a second call restores it.
fn flip(path: &Path, offset: u64) {
    let file = fs::File::options().read(true).write(true).open(path);
    let (file, mut byte) = (file.expect("a file"), [0]);
    file.read_exact_at(&mut byte, offset).expect("a byte");
    file.write_all_at(&[byte[0] ^ 4], offset).expect("written");
}

fn offset_of(path: &Path, text: &str) -> u64 {
    let bytes = fs::read(path).expect("a file");
    let found = bytes
        .windows(text.len())
        .position(|at| at == text.as_bytes());
    found.expect(text) as u64
}

fn damaged(found: &Inspection, dir: &TempDir) -> Vec<PathBuf> {
    let mut paths = Vec::from_iter(found.damage.iter().map(|one| dir.path().join(&one.file)));
    paths.sort();
    paths.dedup();
    paths
}

fn roles(found: &Inspection) -> Vec<(&str, bool)> {
    let mut roles = Vec::from_iter(found.members.iter().map(|one| (&*one.name, one.is_learner)));
    roles.sort();
    roles
}

#[test]
fn a_killed_member_is_shown_with_what_only_its_log_has_and_nothing_changes() {
    let dir = killed_member();
    let before = listing(dir.path());
    let found = inspect(&dir, &[]);
    assert_eq!(listing(dir.path()), before);
    assert_eq!((found.kind, &*found.name), (DirectoryKind::Tenet, "m1"));
    assert_eq!(found.damage, []);
    assert_eq!(roles(&found), [("", true), ("m1", false)]);
    let (log, stored) = (found.log.expect("a log"), found.stored.expect("a store"));
    assert_eq!((log.term.get(), log.last_term.get()), (4, 4));
    assert_eq!(log.vote, found.ids.expect("ids").member);
    assert!(log.reaches_end && log.last_index > stored.applied);
    assert_eq!(stored.revision.get(), 4);
    assert_eq!(found.replayed.expect("revisions").last_revision.get(), 5);
    let text = String::from_utf8(util(&dir, &["inspect", "data"]).stdout).expect("text");
    assert!(text.contains("last revision       5\n"), "{text}");
    assert!(text.ends_with("All files are sound.\n"), "{text}");
}

#[test]
fn a_flipped_bit_in_each_kind_of_file_is_named_and_the_rest_is_still_shown() {
    let dir = killed_member();
    let sound = inspect(&dir, &[]);
    for ending in ["MANIFEST", ".tables", ".index", ".segment", ".hints"] {
        let path = files(&dir, ending).pop().expect(ending);
        let len = fs::metadata(&path).expect("a file").len();
        for offset in [1, len / 2, len - 1] {
            flip(&path, offset);
            let found = inspect(&dir, &[]);
            assert_eq!(damaged(&found, &dir), [&*path], "byte {offset}: {found:?}");
            assert_eq!((found.ids, found.log), (sound.ids, sound.log));
            assert_eq!(found.members, sound.members, "{ending}");
            flip(&path, offset);
        }
    }
    let log = files(&dir, ".wal").pop().expect("a log");
    let offset = offset_of(&log, "fourth");
    flip(&log, offset);
    let found = inspect(&dir, &[]);
    assert_eq!(damaged(&found, &dir), [log]);
    let at = found.damage[0].offset.expect("an offset");
    assert!((offset - 100..offset).contains(&at), "{at} for {offset}");
    assert!(!found.log.expect("its beginning").reaches_end);
    assert_eq!(found.replayed.expect("revisions").last_revision.get(), 4);
}

#[test]
fn one_damaged_file_hides_no_other_and_a_quick_check_reads_no_old_value() {
    let dir = killed_member();
    let segments = files(&dir, ".segment");
    let offset = offset_of(&segments[0], "second");
    flip(&segments[0], offset);
    assert_eq!(inspect(&dir, &["--quick"]).damage, []);
    fs::remove_file(&segments[1]).expect("removed");
    let found = inspect(&dir, &[]);
    assert_eq!(damaged(&found, &dir), segments);
    assert!(
        found.damage[0].reason.starts_with("record 3.0 "),
        "{found:?}"
    );
    assert_eq!((found.replayed, &*found.name), (None, "m1"));
}

#[test]
fn a_log_is_read_past_a_damaged_segment_and_without_its_first_one() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (child, address) = start(&dir, &["--unsafe-no-fsync"]);
    let value = dir.path().join("value");
    fs::write(&value, "x".repeat(1_400_000)).expect("written");
    while files(&dir, ".wal").len() < 3 {
        let mut put = Command::new(binary());
        put.args(["ctl", "--endpoints", &address, "put", "key"]);
        let put = put.stdin(fs::File::open(&value).expect("a file")).output();
        assert!(put.expect("the binary").status.success());
    }
    stop(child, Signal::TERM);
    let (sound, segments) = (inspect(&dir, &[]), files(&dir, ".wal"));
    assert_eq!(sound.damage, []);
    segments[..2].iter().for_each(|path| flip(path, 5_000_000));
    let found = inspect(&dir, &[]);
    assert_eq!(damaged(&found, &dir), segments[..2]);
    assert_eq!((found.log, found.replayed), (sound.log, sound.replayed));
    fs::remove_file(&segments[1]).expect("removed");
    let found = inspect(&dir, &[]);
    assert!(found.damage[1].reason.contains("missing"), "{found:?}");
    fs::remove_file(&segments[0]).expect("removed");
    assert_eq!(inspect(&dir, &[]).log, sound.log);
}

#[test]
fn a_directory_of_etcd_is_read_and_its_pages_are_checked() {
    let dir = killed_member();
    let ours = inspect(&dir, &[]);
    let migrated = util(&dir, &["migrate", "--data-dir=data", "--to=etcd-3.7"]);
    assert!(migrated.status.success(), "{migrated:?}");
    let found = inspect(&dir, &[]);
    let kind = DirectoryKind::Etcd;
    assert_eq!(found, Inspection { kind, ..ours });
    let (database, snap) = (&files(&dir, "/db")[0], &files(&dir, ".snap")[0]);
    let keys = offset_of(database, "second") / 4096 * 4096;
    // The checksums of both meta pages, the kind of a leaf, and a snapshot's data.
    for (path, offset) in [
        (database, 72),
        (database, 4096 + 72),
        (database, keys + 8),
        (snap, 20),
    ] {
        flip(path, offset);
        let found = inspect(&dir, &[]);
        assert_eq!(damaged(&found, &dir), [&**path], "byte {offset}");
        assert_eq!(roles(&found), [("", true), ("m1", false)]);
        flip(path, offset);
    }
}

#[test]
fn a_running_member_is_refused_and_a_log_elsewhere_needs_its_flag() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (child, address) = start(&dir, &["--wal-dir=log"]);
    assert!(ctl(&address, &["put", "key", "value"]));
    let running = format!("in use by a running member (pid {})", child.0.id());
    for (path, expected) in [
        ("data", &*running),
        ("data/member", "holds no data of a member"),
        ("date", "cannot read date"),
    ] {
        let output = util(&dir, &["inspect", path]);
        assert_eq!(output.status.code(), Some(1));
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(said.contains(expected), "{said}");
    }
    stop(child, Signal::TERM);
    let whole = inspect(&dir, &["--wal-dir=log"]);
    assert_eq!(whole.damage, []);
    let found = inspect(&dir, &[]);
    assert_eq!((found.log, found.damage[0].part), (None, Part::Log));
    assert_eq!((found.ids, found.stored), (whole.ids, whole.stored));
    assert_eq!(found.name, "m1");
}
