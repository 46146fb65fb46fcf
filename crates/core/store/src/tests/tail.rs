//! Tests what the store copies, and what it keeps, of the batches that are only in memory.

use super::{World, new_store};
use crate::view::Placed;
use crate::{Records, Rev, Store, View};
use std::sync::Arc;
use tenet_base::sizes::STORE_SEGMENT_BYTES;

#[test]
fn the_tail_stays_short_and_segments_span_any_gap() {
    let mut world = World::new(17);
    for main in 2..5_000 {
        world.store.append(Rev::new(main, 0), false, |out| {
            out.extend_from_slice(&[0; 100])
        });
        let view = world.store.view();
        assert!(view.tail.len() <= 32, "{} in the tail", view.tail.len());
    }
    for main in [1 << 33, 1 << 34, (1 << 34) + 1, i64::MAX] {
        world
            .store
            .append(Rev::new(main, 0), false, |out| out.push(1));
        world
            .store
            .append(Rev::new(main, 1), false, |out| out.push(2));
    }
    for main in [4_999, 1 << 34, i64::MAX] {
        world.store.release(Rev::new(main, 0));
    }
    world.next = 5_000;
    world.flush(true);
    let view = world.store.view();
    for main in [1 << 33, 1 << 34, (1 << 34) + 1, i64::MAX] {
        let found = view.get(Rev::new(main, 1)).expect("readable");
        assert_eq!(found.as_deref(), Some(&[2][..]));
    }
    assert!(view.sealed.len() <= 5 + 500_000 / STORE_SEGMENT_BYTES);
}

#[test]
fn a_large_batch_is_not_copied_again_and_the_tail_has_a_bound() {
    for (batch_bytes, is_kept) in [(15_000, false), (17_000, true), (40_000, true)] {
        let (mut store, first) = (new_store(), Rev::new(2, 0));
        let address = |view: &View| view.get(first).unwrap().expect("there").as_ptr().addr();
        let mut views = Vec::new();
        for main in 2..200 {
            let record = vec![7; batch_bytes];
            store.append(Rev::new(main, 0), false, |out| out.extend(record));
            views.push(store.view());
        }
        assert!(views.iter().all(|view| view.tail.len() <= 64));
        assert_eq!(address(&views[0]) == address(&store.view()), is_kept);
    }
}

#[test]
fn a_record_is_read_where_it_was_encoded() {
    let mut store = new_store();
    for (bytes, main) in [40_000, 600_000, 600_000, 2 * STORE_SEGMENT_BYTES, 1]
        .into_iter()
        .zip(2..)
    {
        let (rev, mut address) = (Rev::new(main, 0), 0);
        store.append_in_place(rev, false, bytes, |out| {
            address = out.as_ptr().addr();
            out.resize(bytes, 7);
        });
        let read = store.view().get(rev).unwrap().expect("there");
        assert_eq!(read.as_ptr().addr(), address);
    }
}

/// Appends batches of one record, of the sizes in turn, until a third buffer is in use. `each` gets
/// the store and the address of the new record.
fn fill(sizes: &[usize], mut each: impl FnMut(&mut Store, usize)) {
    let (mut store, mut filled_bytes) = (new_store(), 0);
    for (main, &bytes) in (2..).zip(sizes.iter().cycle()) {
        let mut address = 0;
        store.append_in_place(Rev::new(main, 0), false, bytes, |out| {
            address = out.as_ptr().addr();
            out.resize(bytes, 7);
        });
        each(&mut store, address);
        filled_bytes += bytes;
        if filled_bytes > 2 * STORE_SEGMENT_BYTES {
            return;
        }
    }
}

/// All members of a cluster would do it for the same write, which waits meanwhile.
#[test]
fn no_batch_copies_most_of_a_buffer() {
    let uniform = [100, 200, 300, 600, 1_000, 3_000, 4_000, 10_000, 20_000].map(|one| vec![one]);
    let mixed = [(15_000, 28_000), (8_000, 80_000), (100, 131_000)];
    let mixed = mixed.map(|(seven, eighth)| [&[seven; 7][..], &[eighth]].concat());
    for sizes in uniform.iter().chain(&mixed) {
        let mut before: Vec<Placed> = Vec::new();
        fill(sizes, |store, _| {
            let view = store.view();
            let all = [&view.sealed[..], &view.tail[..]].concat();
            let is_old = |one: &&Placed| {
                let mut olds = before.iter();
                olds.any(|old| Arc::ptr_eq(&old.segment, &one.segment))
            };
            let made = all.iter().filter(|one| !is_old(one));
            let made_bytes: u64 = made.map(|one| one.segment.bytes()).sum();
            let share = made_bytes as f64 / STORE_SEGMENT_BYTES as f64;
            assert!(share < 0.25, "{share} with batches of {sizes:?} bytes");
            assert!(all.len() <= 2 * 70, "{} with {sizes:?}", all.len());
            before = all;
        });
    }
}

/// Otherwise the last few batches would keep it, and the records would take twice their memory.
#[test]
fn a_buffer_of_small_batches_is_used_again_before_a_flush() {
    for bytes in (2_000..16_000).step_by(100) {
        let mut addresses = Vec::new();
        fill(&[bytes], |store, address| {
            addresses.push(address);
            store.view();
        });
        let first_of_third = addresses[2 * (STORE_SEGMENT_BYTES / bytes)];
        assert_eq!(first_of_third, addresses[0], "batches of {bytes} bytes");
    }
}
