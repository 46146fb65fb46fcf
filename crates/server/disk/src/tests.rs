//! Tests the operations on real files.

use crate::*;
use bytes::Bytes;
use std::os::unix::fs::MetadataExt as _;
use tenet_base::sizes::WAL_SEGMENT_BYTES;

/// A temporary directory beside the test's program. The usual one may be in memory.
pub(crate) fn dir_on_disk() -> tempfile::TempDir {
    tempfile::tempdir_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap()
}

fn disk(dir: &Path) -> RealDisk {
    let roots = Roots {
        data_dir: dir.to_owned(),
        wal_dir: None,
    };
    RealDisk::new(roots, Arc::default(), true)
}

#[test]
fn operations_are_done_in_order_and_read_back() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = disk(dir.path());
    let (a, b) = (FilePath::new("d/a"), FilePath::new("d/b"));
    disk.submit(
        Token(1),
        vec![
            DiskOp::CreateDir { path: a.parent() },
            DiskOp::Create {
                path: a.clone(),
                reserve_bytes: 8,
            },
            DiskOp::Write {
                path: a.clone(),
                offset: 2,
                data: Bytes::from_static(b"xy"),
            },
            DiskOp::SyncData { path: a.clone() },
            DiskOp::Rename {
                from: a.clone(),
                to: b.clone(),
            },
            DiskOp::SyncDir { path: a.parent() },
        ],
    );
    assert_eq!(
        disk.take_completions(),
        vec![Completion {
            token: Token(1),
            result: Ok(())
        }]
    );
    assert_eq!(disk.list(&a.parent()).unwrap(), Some(vec!["b".to_owned()]));
    assert_eq!(
        disk.read_at(&b, 1, 100).unwrap(),
        Bytes::from_static(b"\0xy\0\0\0\0")
    );
    assert_eq!(
        (disk.len(&a).unwrap(), disk.len(&b).unwrap()),
        (None, Some(8))
    );
}

/// A counter of this thread's I/O, if the kernel keeps them.
fn io_counter(name: &str) -> Option<u64> {
    let text = fs::read_to_string("/proc/thread-self/io").ok()?;
    text.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")?.parse().ok())
}

fn fetched_bytes() -> usize {
    io_counter("read_bytes").unwrap_or(0) as usize
}

#[test]
fn a_failure_stops_the_submission_and_names_the_file() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = disk(dir.path());
    let path = FilePath::new("missing");
    disk.submit(
        Token(2),
        vec![
            DiskOp::SetLen {
                path: path.clone(),
                len: 1,
            },
            DiskOp::Create {
                path: FilePath::new("never"),
                reserve_bytes: 0,
            },
        ],
    );
    let error = disk.take_completions().remove(0).result.unwrap_err();
    assert!(
        error.to_string().starts_with("set length of missing: "),
        "{error}"
    );
    assert_eq!(disk.len(&FilePath::new("never")).unwrap(), None);
}

#[test]
fn a_locked_file_is_refused_to_a_second_holder() {
    let dir = tempfile::tempdir().unwrap();
    let path = FilePath::new("segment");
    let mut first = disk(dir.path());
    let create = DiskOp::Create {
        path: path.clone(),
        reserve_bytes: 0,
    };
    first
        .run(vec![create, DiskOp::Lock { path: path.clone() }])
        .unwrap();
    let mut second = disk(dir.path());
    assert!(
        second
            .run(vec![DiskOp::Lock { path: path.clone() }])
            .is_err()
    );
    first
        .run(vec![DiskOp::Close { path: path.clone() }])
        .unwrap();
    second.run(vec![DiskOp::Lock { path }]).unwrap();
}

#[test]
fn what_is_read_past_the_cache_is_what_was_written() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = disk(dir.path());
    let path = FilePath::new("file");
    let data: Vec<u8> = (0..300_000u32).map(|n| (n / 7) as u8).collect();
    let ops = vec![
        DiskOp::Create {
            path: path.clone(),
            reserve_bytes: 0,
        },
        DiskOp::Write {
            path: path.clone(),
            offset: 0,
            data: data.clone().into(),
        },
        DiskOp::SyncData { path: path.clone() },
    ];
    disk.run(ops).unwrap();
    for (offset, len) in [
        (0, 1),
        (0, 4_096),
        (1, 4_096),
        (4_095, 3),
        (100_000, 150_000),
        (299_000, 5_000),
        (300_000, 5),
        (400_000, 5),
    ] {
        let expected = &data[data.len().min(offset)..data.len().min(offset + len)];
        let found = disk.read_medium(&path, offset as u64, len).unwrap();
        assert!(found == expected, "{len} bytes from {offset}");
    }
    assert!(disk.read_medium(&FilePath::new("none"), 0, 1).is_err());
}

#[test]
fn an_announcement_longer_than_a_request_of_the_disk_is_read() {
    const BYTES: usize = 48 << 20;
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("index"), vec![1; BYTES]).unwrap();
    let file = File::open(dir.path().join("index")).unwrap();
    file.sync_data().unwrap();
    fadvise(file, 0, None, Advice::DontNeed).unwrap();

    let (disk, path) = (disk(dir.path()), FilePath::new("index"));
    disk.read_ahead(&path, 0, u64::MAX);
    let before = fetched_bytes();
    assert_eq!(disk.read_at(&path, 0, BYTES).unwrap().len(), BYTES);
    assert!(fetched_bytes() - before < BYTES / 2);
}

/// On the file system of temporary files, and on one that lacks `DONT_CACHE`.
#[test]
fn every_way_of_reading_gives_the_same_bytes_and_none_reads_past_the_end() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("ostype"), "Linux\n").unwrap();
    for dir in [dir.path(), Path::new("/proc/sys/kernel")] {
        let file = disk(dir).open(&FilePath::new("ostype")).unwrap();
        assert_eq!(file.read(1, 4).unwrap(), "inux");
        assert_eq!(file.read_once(1, 4).unwrap(), "inux");
        assert!(file.read(1, 6).is_err() && file.read_once(1, 6).is_err());
    }
}

#[test]
fn a_repair_of_the_wal_keeps_what_follows_and_appends_go_on_behind_it() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = disk(dir.path());
    let path = FilePath::new(WAL_DIR).join("0.wal");
    let write = |offset, data: &'static str| DiskOp::Write {
        path: path.clone(),
        offset,
        data: data.into(),
    };
    let create = DiskOp::Create {
        path: path.clone(),
        reserve_bytes: 8_192,
    };
    let wal_dir = DiskOp::CreateDir {
        path: path.parent(),
    };
    let repair = [write(0, "abcd"), write(1, "B"), write(2, "C")];
    disk.run([wal_dir, create].into_iter().chain(repair).collect())
        .unwrap();
    let mut disk = disk.for_appends();
    disk.run(vec![write(4, "ef"), write(6, "g")]).unwrap();
    assert_eq!(disk.read_at(&path, 0, 9).unwrap(), "aBCdefg\0\0");
    assert_eq!(disk.len(&path).unwrap(), Some(8_192));
}

#[test]
fn a_segment_is_continued_under_its_own_new_name() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = disk(dir.path()).for_appends();
    let path = |name: &str| FilePath::new(WAL_DIR).join(name);
    fs::create_dir_all(dir.path().join(WAL_DIR)).unwrap();
    for name in ["0.tmp", "1.tmp"] {
        disk.create(path(name), 8_192).unwrap();
    }
    disk.write_wal(&path("0.tmp"), 0, b"ab").unwrap();
    disk.rename(&path("0.tmp"), path("0.wal")).unwrap();
    disk.rename(&path("1.tmp"), path("1.wal")).unwrap();
    let segment = disk.segment.as_ref().unwrap();
    assert!(segment.is_continued_by(&path("0.wal"), 2));
    disk.write_wal(&path("0.wal"), 2, b"c").unwrap();
    assert_eq!(disk.read_at(&path("0.wal"), 0, 4).unwrap(), "abc\0");
}

#[test]
fn a_segment_that_is_cut_gets_its_last_block_from_memory() {
    let dir = dir_on_disk();
    let (mut disk, path) = (
        disk(dir.path()).for_appends(),
        FilePath::new(WAL_DIR).join("0.wal"),
    );
    fs::create_dir_all(dir.path().join(WAL_DIR)).unwrap();
    disk.create(path.clone(), 8_192).unwrap();
    disk.write_wal(&path, 0, b"memory").unwrap();
    let is_direct = disk.segment.as_ref().unwrap().is_direct();
    let full = disk.roots.locate(&path);
    fs::write(&full, b"medium").unwrap();
    disk.perform(DiskOp::SetLen { path, len: 6 }).unwrap();
    assert_eq!(fs::read(&full).unwrap() == b"memory", is_direct);
}

/// How many descriptors of this process are open on the same file.
fn descriptors_of(file: &File) -> usize {
    let identity = |file: fs::Metadata| (file.dev(), file.ino());
    let wanted = identity(file.metadata().unwrap());
    let all = fs::read_dir("/proc/self/fd").unwrap().flatten();
    all.filter(|one| fs::metadata(one.path()).is_ok_and(|file| identity(file) == wanted))
        .count()
}

#[test]
fn a_removed_file_stays_whole_for_another_program_that_reads_it() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = disk(dir.path()).for_appends();
    disk.ample_bytes = 0;
    for name in [
        "member/wal/0.wal",
        "member/store/2.index",
        "member/store/0000000000000001.segment",
    ] {
        let path = FilePath::new(name);
        let full = disk.roots.locate(&path);
        fs::create_dir_all(parent(&full)).unwrap();
        let other_program = File::create(&full).unwrap();
        other_program.set_len(WAL_SEGMENT_BYTES).unwrap();
        let own_reader = disk.open(&path).unwrap();
        let sync = DiskOp::SyncDir {
            path: path.parent(),
        };
        disk.run(vec![DiskOp::Remove { path }, sync]).unwrap();
        drop(own_reader);
        let is_closed = (0..30_000).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(1));
            descriptors_of(&other_program) == 1
        });
        assert!(is_closed && !full.exists(), "{name}");
        assert_eq!(
            other_program.metadata().unwrap().len(),
            WAL_SEGMENT_BYTES,
            "{name}"
        );
    }
}

/// Reserves more than any file may have: reserving all free space would take it from every
/// other user of this disk for a moment.
#[test]
fn a_file_for_which_there_is_no_space_is_not_left_behind() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = disk(dir.path());
    let path = FilePath::new("file");
    let room = disk.space(&path).unwrap();
    assert!(room.free_bytes > 0 && room.free_bytes <= room.capacity_bytes);
    let create = DiskOp::Create {
        path: path.clone(),
        reserve_bytes: i64::MAX as u64,
    };
    let error = disk.run(vec![create]).unwrap_err();
    assert_eq!(error.operation, "create");
    assert_eq!(disk.len(&path).unwrap(), None);
}

#[test]
fn a_full_disk_and_a_full_quota_are_distinguished_from_other_failures() {
    for (errno, no_space) in [
        (nix::libc::ENOSPC, true),
        (nix::libc::EDQUOT, true),
        (nix::libc::EIO, false),
    ] {
        let error = io::Error::from_raw_os_error(errno);
        let error = disk_error("write", FilePath::new("file"), &error);
        assert_eq!(error.no_space, no_space, "{error}");
    }
}

#[test]
fn paths_of_the_wal_are_mapped_to_its_own_directory() {
    let roots = Roots {
        data_dir: "/data".into(),
        wal_dir: Some(PathBuf::from("/fast/log")),
    };
    let at = |path: &str| {
        roots
            .locate(&FilePath::new(path))
            .to_str()
            .unwrap()
            .to_owned()
    };
    assert_eq!(at("member/wal/0.wal"), "/fast/log/0.wal");
    assert_eq!(at("member/wal.tmp/0.wal"), "/fast/log.tmp/0.wal");
    assert_eq!(at("member/store/x"), "/data/member/store/x");
}
