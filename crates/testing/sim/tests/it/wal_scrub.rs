//! Tests that the scrub of a log finds every flipped bit that a start would stumble over.

use crate::wal_work::{Work, dir};
use tenet_base::disk::{Disk as _, DiskView as _, Token};
use tenet_sim::disk::{Config, SimDisk};
use tenet_wal::{Extent, From, Scrub, read};

/// The numbers of the damaged segments.
fn scrub(disk: &SimDisk, end: Extent) -> Vec<u64> {
    let (mut next, mut damaged) = (Some(Scrub::default()), Vec::new());
    while let Some(scrub) = next {
        let step = scrub.step(disk, &dir(), end, 300);
        damaged.extend(step.damage.map(|(seq, _)| seq));
        next = step.rest;
    }
    damaged
}

#[test]
fn a_flipped_bit_is_found_unless_it_changes_nothing() {
    let (mut work, first) = Work::create(3);
    let mut disk = SimDisk::new(3, Config::default());
    for step in [first].into_iter().chain(work.steps(40)) {
        disk.submit(Token(0), step.ops);
        disk.run_to_idle();
    }
    assert!(scrub(&disk, work.extent()).is_empty());
    let content = |disk: &SimDisk| read(disk, &dir(), From::Newest).ok();
    let (whole, mut found) = (content(&disk), 0);
    assert!(whole.is_some());
    let names = disk.list(&dir()).unwrap().unwrap();
    for path in names.iter().map(|name| dir().join(name)) {
        let bytes = disk.read_at(&path, 0, 1 << 20).unwrap();
        let written = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0) as u64;
        for offset in 0..written {
            let bit = (offset % 8) as u8;
            disk.flip_bit(&path, offset, bit);
            match scrub(&disk, work.extent()).len() {
                0 => assert_eq!(content(&disk), whole, "{path} at {offset}"),
                _ => found += 1,
            }
            disk.flip_bit(&path, offset, bit);
        }
    }
    assert!(found > 1_000, "{found}");
}
