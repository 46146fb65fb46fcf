//! Tests that a data directory of etcd is wholly etcd's or wholly ours, whenever power fails while
//! it is taken over.

use bytes::Bytes;
use std::assert_matches;
use std::collections::BTreeMap;
use tenet_base::disk::{Completion, Disk as _, DiskOp, DiskView, FilePath, Token};
use tenet_base::memory_disk::MemoryScratch;
use tenet_base::world::SplitMix64;
use tenet_base::{ClusterId, Index, MemberId, Rng as _, Term};
use tenet_datadir::EtcdDirectory;
use tenet_member::{
    BootError, Booted, Founder, JobResult, Limits, Outcome, SnapshotFile, Waiter, WatchOptions,
    boot,
};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{HashKvRequest, InternalRaftRequest, PutRequest};
use tenet_proto::prost::Message as _;
use tenet_proto::raftpb::{ConfChange, ConfChangeType, ConfState, Entry, EntryType, HardState};
use tenet_sim::disk::{Config, SimDisk, Survival};
use tenet_state::{Authorized, Import, InitialCluster, Member, State};
use tenet_store::Store;

const MEMBER: MemberId = MemberId(7);
const CLUSTER: ClusterId = ClusterId(9);
/// The last entry in the database; the log has more.
const APPLIED: u64 = 30;
const LAST: u64 = 40;

#[derive(Debug)]
struct Nobody;

impl Waiter for Nobody {
    fn complete(self, _: Result<Outcome, ApiError>) {}
}

fn options() -> tenet_member::Options {
    tenet_member::Options {
        name: "m".to_owned(),
        client_urls: vec!["http://m:2379".to_owned()],
        initial_cluster: vec![Founder {
            name: "m".to_owned(),
            peer_urls: vec!["http://m:2380".to_owned()],
        }],
        initial_cluster_token: "t".to_owned(),
        joins: None,
        force_new_cluster: false,
        repairs: true,
        scrub_pause_ms: 3_600_000,
        election_ticks: 10,
        tick_ms: 100,
        initial_tick_advance: true,
        pre_vote: true,
        snapshot_count: 10_000,
        auto_compaction: None,
        snapshot_catchup_entries: 100,
        keep_segments: 1,
        lease_checkpoints: false,
        token_ttl_ms: 300_000,
        wal: tenet_wal::Options {
            segment_bytes: 64 * 1024,
        },
        limits: Limits::default(),
        lag: Default::default(),
        budget: Default::default(),
        watch: WatchOptions::default(),
        learners_max: 1,
        cluster_version: "3.7.0".to_owned(),
        unix_ms: 1,
        seed: 1,
    }
}

fn put(index: u64) -> InternalRaftRequest {
    InternalRaftRequest {
        id: index,
        put: Some(PutRequest {
            key: format!("k{}", index % 7).into(),
            value: vec![index as u8; 700].into(),
            ..PutRequest::default()
        }),
        ..InternalRaftRequest::default()
    }
}

fn member() -> Member {
    Member {
        id: MEMBER,
        peer_urls: vec!["http://m:2380".to_owned()],
        name: "m".to_owned(),
        ..Member::default()
    }
}

fn entries() -> Vec<Entry> {
    let change = ConfChange {
        change_type: ConfChangeType::AddNode.into(),
        node_id: MEMBER.get(),
        context: member().to_json().into(),
        ..ConfChange::default()
    };
    let first = Entry {
        entry_type: EntryType::ConfChange.into(),
        term: 1,
        index: 1,
        data: change.encode_to_vec().into(),
    };
    let puts = (2..=LAST).map(|index| Entry {
        term: 1,
        index,
        data: put(index).encode_to_vec().into(),
        ..Entry::default()
    });
    std::iter::once(first).chain(puts).collect()
}

/// The state after [`APPLIED`].
fn state() -> State {
    let config = tenet_state::Config {
        member: MEMBER,
        min_lease_ttl_s: 2,
        quota_bytes: 0,
        learners_max: 1,
    };
    let mut state = Import::new(config, Store::default()).finish(InitialCluster {
        members: vec![member()],
        conf_state: ConfState {
            voters: vec![MEMBER.get()],
            ..ConfState::default()
        },
        applied: (Index(1), Term(1)),
    });
    for index in 2..=APPLIED {
        state.apply(Index(index), Term(1), &put(index)).unwrap();
    }
    state.publish();
    state
}

/// A disk with a directory as etcd leaves it, and the hash of its keys.
fn directory_of_etcd() -> (SimDisk, u32) {
    let mut disk = SimDisk::new(1, Config::default());
    let dir = |path: &str| DiskOp::CreateDir {
        path: FilePath::new(path),
    };
    let mut ops = vec![dir("member"), dir("member/snap"), dir("member/wal")];
    let metadata = tenet_wal::Metadata {
        member: MEMBER,
        cluster: CLUSTER,
    };
    let hard_state = HardState {
        term: 1,
        vote: 0,
        commit: LAST,
    };
    let wal = FilePath::new("member/wal");
    let (wal_options, entries) = (options().wal, entries());
    tenet_wal::create_founded(&wal, metadata, wal_options, &hard_state, &entries, &mut ops);
    let mut state = state();
    let database = FilePath::new("member/snap/db");
    ops.push(DiskOp::Create {
        path: database.clone(),
        reserve_bytes: 0,
    });
    let mut offset = 0;
    for piece in SnapshotFile::plan(state.export()).unwrap() {
        let data: Bytes = piece.unwrap();
        let len = data.len() as u64;
        let path = database.clone();
        ops.push(DiskOp::Write { path, offset, data });
        offset += len;
    }
    let path = database.clone();
    ops.push(DiskOp::SyncData { path });
    ops.extend(["member/snap", "member", ""].map(|path| DiskOp::SyncDir {
        path: FilePath::new(path),
    }));
    disk.submit(Token(0), ops);
    for completion in disk.run_to_idle() {
        completion.result.unwrap();
    }
    disk.crash(Survival::Nothing, &mut SplitMix64::new(1));
    (
        disk,
        state
            .views()
            .load()
            .keys(Authorized::internal())
            .hash_kv(0)
            .unwrap()
            .hash,
    )
}

/// The files that etcd reads.
fn etcds_files(disk: &SimDisk) -> BTreeMap<FilePath, Bytes> {
    let mut files = BTreeMap::new();
    for dir in ["member/wal", "member/snap"].map(FilePath::new) {
        for name in disk.list(&dir).unwrap().unwrap() {
            let path = dir.join(&name);
            if name == "db" || name.ends_with(".wal") {
                let bytes = disk.read_at(&path, 0, usize::MAX).unwrap();
                files.insert(path, bytes);
            }
        }
    }
    files
}

/// Runs the pending operations. Before each, and after the last, `check` gets copies of the disk
/// after a loss of power.
fn run(disk: &mut SimDisk, mut check: impl FnMut(&SimDisk)) -> Vec<Completion> {
    let mut completions = Vec::new();
    loop {
        for seed in 0..6 {
            let mut copy = disk.clone();
            let survival = match seed {
                0 => Survival::Nothing,
                1 => Survival::Everything,
                _ => Survival::Random,
            };
            copy.crash(survival, &mut SplitMix64::new(seed));
            check(&copy);
        }
        if disk.is_idle() {
            return completions;
        }
        completions.extend(disk.perform_next());
    }
}

fn hash_of(booted: &Booted<Nobody>) -> u32 {
    let request = HashKvRequest { revision: 0 };
    booted.frontend.hash_kv(&request).unwrap().hash
}

/// Takes the directory over. `check` is as for [`run`].
fn take_over(
    disk: &mut SimDisk,
    found: &EtcdDirectory,
    mut check: impl FnMut(&SimDisk),
) -> Result<(), BootError> {
    let database = disk.read_at(&found.database, 0, usize::MAX).unwrap();
    let scratch = MemoryScratch {
        room_bytes: 1 << 20,
    };
    let mut state = found.state(database, &options(), Box::new(scratch))?;
    let mut steps = found.takeover(&mut state, &options());
    disk.submit(Token(0), steps.prepare);
    run(disk, &mut check);
    steps.runner.start(steps.flush, disk).unwrap();
    let done = loop {
        let mut result = None;
        for completion in run(disk, &mut check) {
            result = steps.runner.completed(completion, disk).unwrap();
        }
        if let Some(result) = result {
            break result;
        }
    };
    assert_matches!(done, JobResult::Done { .. });
    Ok(())
}

#[test]
fn the_directory_is_etcds_or_ours_at_any_loss_of_power() {
    let (mut disk, hash) = directory_of_etcd();
    let (options, original) = (options(), etcds_files(&disk));
    let (mut still_etcds, mut ours) = (0, 0);
    let mut check = |copy: &SimDisk| match EtcdDirectory::find(copy, &options).unwrap() {
        Some(found) => {
            assert_eq!(found.applied, Index(APPLIED));
            assert!(etcds_files(copy) == original, "etcd's files have changed");
            still_etcds += 1;
        }
        None => {
            let booted = boot::<Nobody>(copy, &options).unwrap();
            assert_eq!(hash_of(&booted), hash);
            let files = etcds_files(copy);
            let database = FilePath::new("member/snap/db");
            // etcd must not find its database beside a log that we have written to.
            assert!(files == original || files[&database] != original[&database]);
            ours += 1;
        }
    };

    let found = EtcdDirectory::find(&disk, &options).unwrap().unwrap();
    take_over(&mut disk, &found, &mut check).unwrap();
    // The first start of ours sets the database aside and repairs the log.
    let booted = boot::<Nobody>(&disk, &options).unwrap();
    disk.submit(Token(9), booted.prepare);
    run(&mut disk, &mut check);
    println!("{still_etcds} times still etcd's, {ours} times ours");
    assert!(still_etcds > 50 && ours > 50);
    let kept = FilePath::new("member/snap/db.etcd");
    let database = FilePath::new("member/snap/db");
    let kept = disk.read_at(&kept, 0, usize::MAX).unwrap();
    assert!(kept == original[&database], "the database is kept");
}

/// Flips bits, clears a part, or cuts the end.
fn damage(file: &Bytes, random: &mut SplitMix64) -> Bytes {
    let mut bytes = file.to_vec();
    let at = random.below(bytes.len() as u64) as usize;
    match random.below(4) {
        0 | 1 => bytes[at] ^= 1 << random.below(8),
        2 => {
            let end = bytes.len().min(at + 4096);
            bytes[at..end].fill(0);
        }
        _ => bytes.truncate(at),
    }
    bytes.into()
}

/// A database has no checksums, so some damage stays unseen; but whatever is taken over can start.
#[test]
fn a_damaged_directory_is_refused_before_anything_changes() {
    let (disk, _) = directory_of_etcd();
    let (mut refused, mut taken) = (0, 0);
    for seed in 0..1_500 {
        let mut random = SplitMix64::new(seed);
        let mut disk = disk.clone();
        let files = etcds_files(&disk);
        let (path, file) = files
            .iter()
            .nth(random.below(files.len() as u64) as usize)
            .unwrap();
        let path = path.clone();
        let create = DiskOp::Create {
            path: path.clone(),
            reserve_bytes: 0,
        };
        let data = damage(file, &mut random);
        disk.submit(
            Token(0),
            vec![
                create,
                DiskOp::Write {
                    path,
                    offset: 0,
                    data,
                },
            ],
        );
        disk.run_to_idle();
        let result = EtcdDirectory::find(&disk, &options()).and_then(|found| {
            let found = found.expect("the log and the database are there");
            take_over(&mut disk, &found, |_| {})
        });
        match result {
            Ok(()) => {
                let booted = boot::<Nobody>(&disk, &options());
                assert!(booted.is_ok(), "seed {seed}: {}", booted.unwrap_err());
                taken += 1;
            }
            Err(error) => {
                let text = error.to_string();
                assert!(text.starts_with("member/"), "seed {seed}: {text}");
                refused += 1;
            }
        }
    }
    println!("{refused} refused, {taken} taken over");
    assert!(refused > 300 && taken > 300);
}

#[test]
fn a_directory_without_a_usable_database_is_refused() {
    let (mut disk, _) = directory_of_etcd();
    let options = options();
    let path = FilePath::new("member/snap/db");
    let replace = vec![
        DiskOp::Create {
            path: path.clone(),
            reserve_bytes: 0,
        },
        DiskOp::Write {
            path: path.clone(),
            offset: 0,
            data: Bytes::from(vec![b'x'; 9_000]),
        },
    ];
    disk.submit(Token(0), replace);
    disk.run_to_idle();
    let error = EtcdDirectory::find(&disk, &options)
        .unwrap_err()
        .to_string();
    assert!(
        error.starts_with("member/snap/db: no bbolt database"),
        "{error}"
    );

    disk.submit(Token(1), vec![DiskOp::Remove { path }]);
    disk.run_to_idle();
    assert!(EtcdDirectory::find(&disk, &options).unwrap().is_none());
    let error = boot::<Nobody>(&disk, &options).unwrap_err().to_string();
    assert!(
        error.contains("neither member/store nor a database"),
        "{error}"
    );
}
