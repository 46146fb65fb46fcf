//! Tests that flushes, compactions and rewrites keep up with writes that never pause.

use crate::driver::Driver;
use bytes::Bytes;
use tenet_base::sizes::STORE_FLUSH_BYTES;
use tenet_member::Write;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, PutRequest, RequestOp, TxnRequest,
};

#[test]
fn long_records_of_short_entries_are_flushed() {
    let mut driver = Driver::new();
    driver.settle();
    for mib in 0..(2 * STORE_FLUSH_BYTES) >> 20 {
        assert!(driver.job.is_none());
        let put = PutRequest {
            key: "k".into(),
            value: vec![1; usize::from(mib == 0) << 20].into(),
            ignore_value: mib > 0,
            ..PutRequest::default()
        };
        driver.propose("put", put);
        driver.settle();
    }
    assert!(driver.job.is_some());
}

const KEYS: u64 = 5_000;
/// Together they make a flush due.
const PERIOD_PUTS: u64 = 10_000;

/// Writes for a period in batches of 1,000 puts, and compacts what was there before.
fn write_period(driver: &mut Driver, puts_per_txn: usize) {
    let compaction = CompactionRequest {
        revision: driver.applier.state().revision().get(),
        physical: false,
    };
    let value = Bytes::from(vec![1; (STORE_FLUSH_BYTES / PERIOD_PUTS) as usize]);
    let put = |number| RequestOp {
        request: Some(Request::RequestPut(PutRequest {
            key: format!("{:04}", number % KEYS).into(),
            value: value.clone(),
            ..PutRequest::default()
        })),
    };
    for batch in Vec::from_iter((0..PERIOD_PUTS).map(put)).chunks(1_000) {
        for puts in batch.chunks(puts_per_txn) {
            let txn = TxnRequest {
                success: puts.to_vec(),
                ..TxnRequest::default()
            };
            driver.write("txn", Write::Txn(txn));
        }
        driver.settle();
    }
    driver.write("compaction", Write::Compact(compaction));
    assert!(
        driver
            .take_answers()
            .iter()
            .all(|(_, result)| result.is_ok())
    );
}

/// Runs periods with one job of the keeper in each. Returns the most live bytes and the most of all bytes,
/// in those of a period.
fn periods_stored(periods: u64, puts_per_txn: usize) -> (u64, u64) {
    let mut driver = Driver::new();
    driver.settle();
    let sizes = Vec::from_iter((0..periods).map(|_| {
        write_period(&mut driver, puts_per_txn);
        driver.run_job();
        driver.applier.state().store().size()
    }));
    let period = sizes[0].total_bytes;
    sizes.iter().fold((0, 0), |(live, total), size| {
        (
            live.max(size.live_bytes / period),
            total.max(size.total_bytes / period),
        )
    })
}

#[test]
fn compactions_keep_up_with_large_batches_and_transactions() {
    for puts_per_txn in [1, 100] {
        let (live, _) = periods_stored(12, puts_per_txn);
        assert!(live <= 3, "{live}");
    }
}

#[test]
fn space_is_freed_although_a_flush_is_always_due() {
    let (_, total) = periods_stored(25, 1);
    assert!(total <= 10, "{total}");
}

#[test]
fn a_large_delete_among_other_writes_causes_no_long_step_of_a_compaction() {
    let put = |number: u32| PutRequest {
        key: format!("{number:05}").into(),
        ..PutRequest::default()
    };
    let mut driver = Driver::new();
    driver.settle();
    for thousand in 0..40 {
        (0..1_000).for_each(|at| driver.propose("put", put(thousand * 1_000 + at)));
        driver.settle();
    }
    let compaction = CompactionRequest {
        revision: driver.applier.state().revision().get(),
        physical: false,
    };
    driver.write("compaction", Write::Compact(compaction));
    let all = DeleteRangeRequest {
        key: "0".into(),
        range_end: "9".into(),
        prev_kv: false,
    };
    driver.write("delete", Write::DeleteRange(all));
    (0..100).for_each(|at| driver.propose("put", put(at)));
    driver.settle();
    assert_eq!(driver.applier.state().added_entries(), 80_100);
    assert!(driver.applier.state().compaction_pending());
}
