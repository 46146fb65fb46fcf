//! Model checks with loom of what the writer changes in shared nodes: every interleaving with a reader,
//! with every value that an atomic load may return.
#![allow(dead_code, reason = "the modules have more than the models need")]
#![allow(clippy::duplicate_mod, reason = "these copies have loom's atomics")]

#[path = "recent.rs"]
mod recent;
#[path = "summary.rs"]
mod summary;

use super::{Delta, Entry, KeyPlace, LEAF_ENTRIES_FULL, LEAF_ENTRIES_MAX, Sole};
use loom::sync::atomic::{self, AtomicI64, Ordering};
use loom::thread;
use recent::{Overwrite, Recent};
use std::sync::Arc;
use summary::{SharedSummary, Summary};
use tenet_store::Rev;

#[test]
fn a_reader_that_sees_a_later_count_sees_the_revision_that_changed_it() {
    loom::model(|| {
        let shared = Arc::new(SharedSummary::new(Summary {
            entries: 2,
            live: 2,
            liveness_changed: 1,
        }));
        let own = Arc::clone(&shared);
        thread::spawn(move || {
            for main in [2, 3] {
                own.update(&mut Sole::default(), |sum| {
                    sum.delete_key(Rev::new(main, 0))
                });
            }
        });
        let reader = thread::spawn(move || shared.get());
        let sum = reader.join().unwrap();
        let counted_at = 3 - sum.live.cast_signed();
        assert!(sum.liveness_changed >= counted_at, "{sum:?}");
    });
}

#[test]
fn a_reader_sees_the_writes_of_its_tree_whole_and_no_later_ones() {
    // Each takes several words, and a reader must not see a part of them.
    const KEYS: [(i64, &[u8]); 2] = [(2, b"the first key"), (3, b"second key")];
    let rev = |main| Rev::new(main, 0);
    loom::model(move || {
        // `published` stands for the pointer to the newest view.
        let shared = Arc::new((Recent::new(1), AtomicI64::new(1)));
        let own = Arc::clone(&shared);
        thread::spawn(move || {
            let ((recent, published), sole) = (&*own, &mut Sole::default());
            for (main, key) in KEYS {
                let added = recent.add_new_key(rev(main), 0, Delta::of(key, 0), sole);
                added.unwrap();
                published.store(main, Ordering::Release);
            }
            let (rev, key, tombstone) = (rev(4), 0, true);
            let deletion = Overwrite {
                rev,
                key,
                tombstone,
            };
            recent.add_overwrite(deletion, sole).unwrap();
        });
        let reader = thread::spawn(move || {
            let (recent, published) = &*shared;
            let newest = rev(published.load(Ordering::Acquire));
            for (main, key) in KEYS {
                let found = recent.find_new_key(0, Delta::of(key, 0), newest);
                assert_eq!(found, Some(rev(main)).filter(|rev| *rev <= newest));
            }
            assert_eq!(recent.last_overwrite(0, newest), None);
        });
        reader.join().unwrap();
    });
}
