//! Tests of starts with a log that does not belong to the store.

use crate::scene::{Script, new_disk, options};
use tenet_base::disk::{Disk as _, DiskOp, DiskView as _, FilePath, Token};
use tenet_base::world::SplitMix64;
use tenet_member::{Options, Write};
use tenet_sim::disk::SimDisk;
use tenet_sim::member::{ClientResults, SimMember};

/// Runs the writes on a new member, and returns its disk.
fn run(options: &Options, writes: &[Write]) -> SimDisk {
    let (mut disk, mut rng) = (new_disk(1), SplitMix64::new(1));
    let mut member = SimMember::start(&mut disk, options, ClientResults::default()).unwrap();
    member.settle(&mut disk, &mut rng);
    for write in writes {
        member.write(0, write.clone()).unwrap();
        member.settle(&mut disk, &mut rng);
    }
    disk.end_process(&mut rng);
    disk
}

/// Replaces the log of `disk` by that of `other`.
fn copy_log(disk: &mut SimDisk, other: &SimDisk) {
    let wal = FilePath::new("member").join("wal");
    let files = |disk: &SimDisk| {
        let names = disk.list(&wal).unwrap().unwrap();
        names.into_iter().map(|name| wal.join(&name))
    };
    let mut ops = Vec::from_iter(files(disk).map(|path| DiskOp::Remove { path }));
    for path in files(other) {
        let len = other.len(&path).unwrap().unwrap();
        let data = other.read_at(&path, 0, len as usize).unwrap();
        ops.push(DiskOp::Create {
            path: path.clone(),
            reserve_bytes: 0,
        });
        ops.push(DiskOp::Write {
            path,
            offset: 0,
            data,
        });
    }
    disk.submit(Token(0), ops);
    assert_eq!(disk.run_to_idle()[0].result, Ok(()));
}

/// Either lacks votes and entries that this member has promised to keep.
#[test]
fn an_old_log_and_that_of_another_member_are_refused() {
    let writes = Script::new(1, 40).writes;
    let other = Options {
        initial_cluster_token: "other".to_owned(),
        ..options()
    };
    for (log, cause) in [
        (run(&options(), &writes[..20]), "but the store has applied"),
        (run(&other, &writes), "but member/store to member"),
    ] {
        let mut disk = run(&options(), &writes);
        copy_log(&mut disk, &log);
        let started = SimMember::start(&mut disk, &options(), ClientResults::default());
        let error = started.map(drop).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}
