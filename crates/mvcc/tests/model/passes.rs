//! Passes over all keys let their thread pause.

use bytes::Bytes;
use std::cell::Cell;
use std::rc::Rc;
use tenet_base::limits::PASS_STEP_RECORDS;
use tenet_base::long_pass::with_pauses;
use tenet_base::{Index, LeaseId, Term};
use tenet_mvcc::Mvcc;

fn pauses_of<T>(pass: impl FnOnce() -> T) -> usize {
    let pauses = Rc::new(Cell::new(0));
    let counted = Rc::clone(&pauses);
    with_pauses(move || counted.set(counted.get() + 1), pass);
    pauses.get()
}

#[test]
fn hashes_and_exports_pause_in_the_index_and_among_the_records() {
    const STEPS: usize = 20;
    let mut mvcc = Mvcc::default();
    for number in 0..=STEPS * PASS_STEP_RECORDS {
        let mut txn = mvcc.begin();
        txn.put(&format!("{number:05}").into(), &Bytes::new(), LeaseId(0));
        txn.end();
    }
    mvcc.compact(2).unwrap();
    mvcc.publish(Index(1), Term(1));
    let view = mvcc.views().load();
    let in_index = pauses_of(|| view.export());
    assert!((STEPS..=2 * STEPS).contains(&in_index), "{in_index}");
    assert_eq!(pauses_of(|| view.hash_kv(0)), in_index + STEPS);
    assert_eq!(pauses_of(|| view.hash_all(0)), in_index + STEPS);
    let export = view.export();
    assert_eq!(pauses_of(|| export.lengths(|_, _| Ok::<_, ()>(()))), STEPS);
}
