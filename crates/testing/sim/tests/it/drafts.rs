//! Loses power before and after every operation of a flush that makes drafts files of the store.

use bytes::Bytes;
use tenet_base::disk::{DRAFT_ENDING, Disk as _, DiskOp, DiskView as _, FilePath, Token};
use tenet_base::memory_drafts::MemoryDrafts;
use tenet_base::sizes::STORE_SEGMENT_BYTES;
use tenet_base::{ClusterId, Index, MemberId, Revision, Term};
use tenet_sim::disk::{Config, SimDisk, crash_points};
use tenet_store::{Cut, Rev, SideContents, Store, open};

const LAST: i64 = 9;

fn dir() -> FilePath {
    FilePath::new("store")
}

fn value(main: i64) -> Vec<u8> {
    vec![main as u8; STORE_SEGMENT_BYTES / 300]
}

/// A store in two drafts, which are not synced, and its disk.
fn drafted() -> (Store, SimDisk) {
    let mut store = Store::new(dir(), ClusterId(1), MemberId(2));
    let drafts = MemoryDrafts::default();
    let mut scratch = drafts.scratch(usize::MAX);
    for main in 2..=LAST {
        store.append(Rev::new(main, 0), false, |out| out.extend(value(main)));
        if main % 5 == LAST % 5 {
            store.spill_rest(scratch.drafts().unwrap()).unwrap();
        }
    }
    let mut disk = SimDisk::new(1, Config::default());
    let root = dir().parent();
    let make = [
        DiskOp::CreateDir { path: dir() },
        DiskOp::SyncDir { path: root },
    ];
    disk.submit(Token(0), [&make[..], &drafts.take_ops()].concat());
    assert_eq!(disk.run_to_idle()[0].result, Ok(()));
    (store, disk)
}

fn sides() -> SideContents {
    let side = || Box::new(std::iter::once(Bytes::from_static(b"side")));
    SideContents {
        cut: Cut {
            applied: Index(LAST as u64),
            term: Term(1),
            revision: Revision(LAST),
            compacted: None,
        },
        tables: side(),
        index: Some(side()),
    }
}

fn drafts_of(disk: &SimDisk) -> Vec<FilePath> {
    let names = disk.list(&dir()).unwrap().unwrap();
    let drafts = names.iter().filter(|name| name.ends_with(DRAFT_ENDING));
    drafts.map(|name| dir().join(name)).collect()
}

#[test]
fn the_store_is_whole_or_absent_and_no_draft_outlives_a_start() {
    let (mut store, mut disk) = drafted();
    assert_eq!(drafts_of(&disk).len(), 2);
    let mut job = store.flush(sides());
    while let Some(ops) = job.step().unwrap() {
        disk.submit(Token(1), ops);
    }
    let (mut absent, mut whole) = (0, 0);
    crash_points(&mut disk, 20, 1, |point, mut disk| {
        let found = open(&disk, &dir()).unwrap_or_else(|error| panic!("{point:?}: {error}"));
        let strays = found.strays.into_iter();
        disk.submit(
            Token(2),
            strays.map(|path| DiskOp::Remove { path }).collect(),
        );
        disk.run_to_idle();
        assert_eq!(drafts_of(&disk), [], "{point:?}");
        match open(&disk, &dir()).unwrap().store {
            None => absent += 1,
            Some(mut opened) => {
                let view = opened.store.view();
                let values = view.scan(Rev::MIN).map(|record| record.unwrap().data);
                assert!(values.eq((2..=LAST).map(value)), "{point:?}");
                whole += 1;
            }
        }
        true
    });
    assert!(absent > 100 && whole > 40, "{absent} and {whole}");
    assert_eq!(drafts_of(&disk), []);
}
