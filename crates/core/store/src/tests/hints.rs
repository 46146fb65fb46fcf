//! Tests when hint files are written and removed, and that no result depends on them.

use super::*;
use tenet_base::disk::DiskOp;

const HINT_BYTES: usize = 5;
const LONG_BYTES: usize = 600;

impl World {
    fn with_hints() -> World {
        let mut world = World::new(1);
        world.store.set_hint_of(|record| &record[..HINT_BYTES]);
        world.append_equal(5, LONG_BYTES);
        world.flush(true);
        world
    }

    fn append_equal(&mut self, records: usize, len: usize) {
        for _ in 0..records {
            let (rev, data) = (Rev::new(self.next, 0), vec![self.rng.below(256) as u8; len]);
            self.store
                .append(rev, rev.main % 3 == 0, |out| out.extend_from_slice(&data));
            self.model.insert(rev, data);
            self.next += 1;
        }
    }

    fn flush_long(&mut self) {
        self.append_equal(5, LONG_BYTES);
        self.flush(false);
    }

    fn hint_files(&self) -> Vec<FilePath> {
        let paths = self.disk.paths().cloned();
        Vec::from_iter(paths.filter(|path| path.as_str().ends_with(".hints")))
    }

    /// Checks what a start gets of the records behind the index, and returns how many it has read whole.
    fn read_whole(&self) -> usize {
        let opened = open(&self.disk, &dir()).unwrap().store.unwrap();
        let after = |revision: Revision| Rev::new(revision.get() + 1, 0);
        let revs = after(opened.manifest.index.revision)..after(opened.manifest.cut.revision);
        let (mut expected, mut whole) = (self.model.range(revs), 0);
        let bytes = expected.clone().map(|(_, data)| data.len() as u64);
        assert_eq!(opened.store.bytes_behind_index(), bytes.sum::<u64>());
        for file in opened.store.unindexed(&self.disk) {
            let visited = file.visit(|rev, tombstone, bytes| {
                let (its_rev, data) = expected.next().unwrap();
                assert_eq!((rev, tombstone), (*its_rev, rev.main % 3 == 0));
                assert!(bytes == data || *bytes == data[..HINT_BYTES]);
                whole += usize::from(bytes == data);
                Ok(())
            });
            visited.unwrap();
        }
        assert_eq!(expected.next(), None);
        whole
    }
}

#[test]
fn long_records_have_hints_until_the_next_index_also_across_a_restart() {
    for restarts in [false, true] {
        let mut world = World::with_hints();
        world.flush_long();
        world.append_equal(7, 500);
        world.flush(false);
        // Enough for several writes and two segments.
        world.append_equal(70_000, LONG_BYTES);
        world.flush(false);
        assert_eq!((world.hint_files().len(), world.read_whole()), (3, 7));
        assert_eq!(open(&world.disk, &dir()).unwrap().strays, []);
        if restarts {
            world.store = reopen(&world.disk).unwrap().0;
        }
        world.flush(true);
        assert_eq!(world.hint_files(), []);
    }
}

#[test]
fn none_are_written_if_they_save_little_or_space_is_wanted() {
    let mut world = World::with_hints();
    world.store.set_hurry(true);
    world.flush_long();
    world.store.set_hurry(false);
    world.store.set_hint_of(|record| &record[..LONG_BYTES / 3]);
    world.flush_long();
    assert_eq!(world.hint_files(), []);
}

#[test]
fn a_rewritten_file_has_hints_if_the_index_lacks_some_of_its_records() {
    for with_index in [false, true] {
        let mut world = World::with_hints();
        (0..8).for_each(|_| world.flush_long());
        world.flush(with_index);
        assert_eq!(world.rewrite(), 1);
        assert_eq!(world.hint_files().len(), usize::from(!with_index));
        assert_eq!(world.read_whole(), 0);
    }
}

#[test]
fn records_are_read_if_their_hints_are_damaged_missing_or_of_another_segment() {
    let [mut world, mut other] = [World::with_hints(), World::with_hints()];
    other.rng = SplitMix64::new(2);
    [&mut world, &mut other]
        .into_iter()
        .for_each(World::flush_long);
    let path = world.hint_files().remove(0);
    let intact = world.disk.contents(&path).unwrap().clone();
    let flipped = (0..intact.len() * 8).map(|bit| {
        let mut bytes = intact.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        bytes
    });
    let cut = (0..intact.len()).map(|len| intact[..len].to_vec());
    let body = &intact[..intact.len() - 4];
    let forged = [
        body[..body.len() - 1 - HINT_BYTES].to_vec(),
        [body, &[0]].concat(),
    ]
    .map(|mut bytes| {
        bytes.extend(tenet_base::crc::crc32c(&bytes).to_le_bytes());
        bytes
    });
    let foreign = other.disk.contents(&path).unwrap().clone();
    for bytes in flipped.chain(cut).chain(forged).chain([foreign]) {
        world.disk.put(&path, bytes);
        assert_eq!(world.read_whole(), 5);
    }
    world.disk.run(vec![DiskOp::Remove { path }]).unwrap();
    assert_eq!(world.read_whole(), 5);
}

#[test]
fn a_crash_at_any_operation_leaves_the_needed_hints_and_the_others_are_strays() {
    let mut world = World::with_hints();
    for with_index in [false, false, true] {
        world.append_equal(5, LONG_BYTES);
        let mut job = world.flush_job(with_index);
        for op in std::iter::from_fn(|| job.step().unwrap()).flatten() {
            world.disk.run(vec![op]).unwrap();
            let found = open(&world.disk, &dir()).unwrap();
            let mut kept = world.hint_files();
            kept.retain(|path| !found.strays.contains(path));
            let store = found.store.unwrap().store;
            assert_eq!(kept.len(), store.unindexed(&world.disk).len());
            assert_eq!(world.read_whole(), 0);
        }
        run(job, &mut world.store, &mut world.disk);
    }
}

#[test]
fn those_of_an_abandoned_job_and_of_a_replaced_store_are_removed() {
    let mut world = World::with_hints();
    world.append_equal(5, LONG_BYTES);
    let mut job = world.flush_job(false);
    while world.hint_files().is_empty() {
        world.disk.run(job.step().unwrap().unwrap()).unwrap();
    }
    world.disk.run(job.give_up().unwrap()).unwrap();
    world.store.given_up();
    assert_eq!(world.hint_files(), []);
    world.flush(false);
    assert_eq!(world.hint_files().len(), 1);
    let replaced = std::mem::replace(&mut world.store, new_store());
    world.store.supersede(&replaced);
    world.flush(true);
    assert_eq!(world.hint_files(), []);
}
