//! Transactions: the compares choose a path, the whole path is checked, then it is executed.
//!
//! Paths are chosen and checked against the state before the transaction, nested branches included.
//! So a transaction is rejected as a whole or executed as a whole.

use crate::failure::ReadFailure;
use crate::kv::{Writer, Written, api_error, header, range_response};
use crate::lease::Leases;
use bytes::Bytes;
use std::cell::LazyCell;
use std::cmp::Ordering;
use tenet_base::LeaseId;
use tenet_base::sizes::{RANGE_STEP_ENTRIES, RANGE_WHOLE_BYTES};
use tenet_mvcc::{MvccError, Opened, RangeResult, View, WriteTxn, defer};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::response_op::Response;
use tenet_proto::etcdserverpb::{
    Compare, PutRequest, RangeRequest, RequestOp, ResponseOp, TxnRequest, TxnResponse,
};
use tenet_proto::mvccpb::KeyValue;
use tenet_proto::prost::Message as _;
use tenet_store::{ReadError, ReadMode};

/// Whether a transaction changes nothing on any path: all its operations are ranges. A transaction
/// without operations is read-only; one with a nested transaction is not.
#[must_use]
pub fn is_read_only(request: &TxnRequest) -> bool {
    ranges(request).all(|range| range.is_some())
}

/// Whether a read-only transaction may be served from this member's state alone.
#[must_use]
pub fn is_serializable(request: &TxnRequest) -> bool {
    ranges(request).all(|range| range.is_some_and(|range| range.serializable))
}

/// Whether the effects of a transaction depend on values or leases of keys, which are in records on
/// disk and not in the index.
pub(crate) fn needs_records(request: &TxnRequest) -> bool {
    let mut ops = request.success.iter().chain(&request.failure);
    request.compare.iter().any(needs_record)
        || ops.any(|op| match &op.request {
            Some(Request::RequestPut(put)) => keeps(put),
            Some(Request::RequestTxn(txn)) => needs_records(txn),
            _ => false,
        })
}

fn needs_record(compare: &Compare) -> bool {
    let target = CompareTarget::try_from(compare.target);
    matches!(target, Ok(CompareTarget::Value | CompareTarget::Lease))
}

/// Whether a put keeps the value or the lease of the key.
pub(crate) fn keeps(put: &PutRequest) -> bool {
    put.ignore_value || put.ignore_lease
}

/// Reads the records that the transaction depends on, as the keys are now.
pub(crate) fn read_needed(state: &impl Reader, request: &TxnRequest) -> Result<(), MvccError> {
    Path::choose(state, request)?.read_kept(state)
}

/// The operations of both branches, with `None` for those that are not ranges.
fn ranges(request: &TxnRequest) -> impl Iterator<Item = Option<&RangeRequest>> {
    let ops = request.success.iter().chain(&request.failure);
    ops.map(|op| match &op.request {
        Some(Request::RequestRange(range)) => Some(range),
        _ => None,
    })
}

/// The state that compares and checks read from.
pub(crate) trait Reader {
    /// The current revision.
    fn revision(&self) -> i64;
    /// The newest key-value, with value and lease only if `whole`.
    fn newest(&self, key: &Bytes, whole: bool) -> Result<Option<KeyValue>, MvccError>;
    /// Whether a compare holds for each key of its range; `None` if there is none.
    fn holds_for_range(&self, compare: &Compare) -> Result<Option<bool>, MvccError>;
}

impl Reader for WriteTxn<'_> {
    fn revision(&self) -> i64 {
        WriteTxn::revision(self).get()
    }

    fn newest(&self, key: &Bytes, whole: bool) -> Result<Option<KeyValue>, MvccError> {
        if whole {
            return Ok(self.get(key));
        }
        Ok(self.head(key).map(|meta| KeyValue {
            create_revision: meta.create_revision.get(),
            mod_revision: meta.mod_revision.get(),
            version: meta.version,
            ..KeyValue::default()
        }))
    }

    fn holds_for_range(&self, compare: &Compare) -> Result<Option<bool>, MvccError> {
        let holds = |kv: &KeyValue| holds_for(compare, kv);
        self.all_hold(
            &compare.key,
            &compare.range_end,
            needs_record(compare),
            holds,
        )
    }
}

/// A published view, and whether reads from it may wait for the disk or take long.
pub(crate) struct ViewReader<'a>(pub(crate) &'a View, pub(crate) ReadMode);

impl Reader for ViewReader<'_> {
    fn revision(&self) -> i64 {
        self.0.revision().get()
    }

    fn newest(&self, key: &Bytes, whole: bool) -> Result<Option<KeyValue>, MvccError> {
        let request = RangeRequest {
            key: key.clone(),
            keys_only: !whole,
            ..RangeRequest::default()
        };
        Ok(self.range(&request)?.kvs.pop())
    }

    fn holds_for_range(&self, compare: &Compare) -> Result<Option<bool>, MvccError> {
        let to = Some(&compare.range_end[..]).filter(|end| *end != [0]);
        let keys = || self.0.count_live(&compare.key, to, self.revision());
        if self.1 == ReadMode::Cached && keys() > RANGE_STEP_ENTRIES as u64 {
            return Err(ReadError::Cold.into());
        }
        let mode = needs_record(compare).then_some(self.1);
        let holds = |kv: &KeyValue| holds_for(compare, kv);
        self.0
            .all_hold(&compare.key, &compare.range_end, mode, holds)
    }
}

impl ViewReader<'_> {
    /// The result of a range, if it fits into the bytes that are left of a short response.
    fn short_range(
        &self,
        request: &RangeRequest,
        bytes_left: &mut usize,
    ) -> Result<Option<RangeResult>, MvccError> {
        if *bytes_left == 0 && !request.count_only {
            return Ok(None);
        }
        let Opened::Whole(result) = self.0.open_range(request, self.1)? else {
            *bytes_left = 0;
            return Ok(None);
        };
        let bytes = result.kvs.iter().map(KeyValue::encoded_len).sum();
        let left = bytes_left.checked_sub(bytes);
        *bytes_left = left.unwrap_or(0);
        Ok(left.map(|_| result))
    }

    fn range(&self, request: &RangeRequest) -> Result<RangeResult, MvccError> {
        match self.1 {
            ReadMode::Blocking => self.0.range(request),
            ReadMode::Cached => match self.0.open_range(request, self.1)? {
                Opened::Whole(result) => Ok(result),
                Opened::Long(_) | Opened::Sorted => Err(ReadError::Cold.into()),
            },
        }
    }
}

/// The path that a transaction takes.
pub(crate) struct Path<'a> {
    succeeded: bool,
    /// The number of compares that were read.
    compares: u64,
    ops: &'a [RequestOp],
    /// The paths of the transactions among `ops`, in order.
    nested: Vec<Path<'a>>,
}

impl<'a> Path<'a> {
    pub(crate) fn choose(
        state: &impl Reader,
        request: &'a TxnRequest,
    ) -> Result<Path<'a>, MvccError> {
        let (mut succeeded, mut compares) = (true, 0);
        for compare in &request.compare {
            compares += 1;
            if !holds(state, compare)? {
                succeeded = false;
                break;
            }
        }
        let ops = if succeeded {
            &request.success
        } else {
            &request.failure
        };
        let nested = ops
            .iter()
            .filter_map(|op| match &op.request {
                Some(Request::RequestTxn(txn)) => Some(Path::choose(state, txn)),
                _ => None,
            })
            .collect::<Result<_, _>>()?;
        Ok(Path {
            succeeded,
            compares,
            ops,
            nested,
        })
    }

    /// The number of compares that were read, also in nested transactions.
    pub(crate) fn compares(&self) -> u64 {
        let nested = self.nested.iter().map(Path::compares);
        self.compares + nested.sum::<u64>()
    }

    /// Appends its ranges, puts and deletes, in the order of their execution.
    fn flatten(&self, all: &mut Vec<&'a Request>) {
        let mut nested = self.nested.iter();
        for request in self.ops.iter().filter_map(|op| op.request.as_ref()) {
            match request {
                Request::RequestTxn(_) => next(&mut nested).flatten(all),
                request => all.push(request),
            }
        }
    }

    /// Reads the keys whose value or lease the path keeps.
    pub(crate) fn read_kept(&self, state: &impl Reader) -> Result<(), MvccError> {
        for op in self.ops {
            if let Some(Request::RequestPut(put)) = &op.request
                && keeps(put)
            {
                state.newest(&put.key, true)?;
            }
        }
        self.nested
            .iter()
            .try_for_each(|path| path.read_kept(state))
    }
}

/// Whether a compare holds for its key, or for every key of its range.
fn holds(state: &impl Reader, compare: &Compare) -> Result<bool, MvccError> {
    let found = if compare.range_end.is_empty() {
        let kv = state.newest(&compare.key, needs_record(compare))?;
        kv.as_ref().map(|kv| holds_for(compare, kv))
    } else {
        state.holds_for_range(compare)?
    };
    // A missing key has no value, not an empty one; all its other fields count as zero.
    Ok(found.unwrap_or_else(|| {
        compare.target != CompareTarget::Value as i32 && holds_for(compare, &KeyValue::default())
    }))
}

/// Compares one key-value. A constant of another type than the target counts as zero or empty, an
/// unknown target as equal, and under an unknown result the compare holds.
fn holds_for(compare: &Compare, kv: &KeyValue) -> bool {
    use CompareTarget as Target;
    let given = compare.target_union.as_ref();
    let order = match (CompareTarget::try_from(compare.target), given) {
        (Ok(Target::Version), Some(TargetUnion::Version(v))) => kv.version.cmp(v),
        (Ok(Target::Version), _) => kv.version.cmp(&0),
        (Ok(Target::Create), Some(TargetUnion::CreateRevision(r))) => kv.create_revision.cmp(r),
        (Ok(Target::Create), _) => kv.create_revision.cmp(&0),
        (Ok(Target::Mod), Some(TargetUnion::ModRevision(r))) => kv.mod_revision.cmp(r),
        (Ok(Target::Mod), _) => kv.mod_revision.cmp(&0),
        (Ok(Target::Value), Some(TargetUnion::Value(v))) => kv.value.cmp(v),
        (Ok(Target::Value), _) => kv.value.cmp(&Bytes::new()),
        (Ok(Target::Lease), Some(TargetUnion::Lease(l))) => kv.lease.cmp(l),
        (Ok(Target::Lease), _) => kv.lease.cmp(&0),
        (Err(_), _) => Ordering::Equal,
    };
    match CompareResult::try_from(compare.result) {
        Ok(CompareResult::Equal) => order.is_eq(),
        Ok(CompareResult::NotEqual) => order.is_ne(),
        Ok(CompareResult::Greater) => order.is_gt(),
        Ok(CompareResult::Less) => order.is_lt(),
        Err(_) => true,
    }
}

/// The check phase of one transaction.
pub(crate) struct Check<'a, R> {
    pub(crate) state: &'a R,
    /// The compact revision as etcd counts it: -1 if there was no compaction.
    pub(crate) compacted: i64,
    /// `None` for a transaction without puts.
    pub(crate) leases: Option<&'a Leases>,
}

/// The puts and deletes of a path before one of its operations, from the first delete on.
type Earlier<'a> = Vec<&'a Request>;

impl<R: Reader> Check<'_, R> {
    /// Checks that the whole path can be executed.
    pub(crate) fn path(&self, path: &Path<'_>) -> Result<(), ApiError> {
        self.path_after(path, &mut Vec::new())
    }

    fn path_after<'p>(&self, path: &Path<'p>, earlier: &mut Earlier<'p>) -> Result<(), ApiError> {
        let mut nested = path.nested.iter();
        for request in path.ops.iter().filter_map(|op| op.request.as_ref()) {
            match request {
                Request::RequestRange(range) => self.range(range)?,
                Request::RequestPut(put) => {
                    self.put(put, earlier)?;
                    if !earlier.is_empty() {
                        earlier.push(request);
                    }
                }
                Request::RequestDeleteRange(_) => earlier.push(request),
                Request::RequestTxn(_) => self.path_after(next(&mut nested), earlier)?,
            }
        }
        Ok(())
    }

    fn range(&self, request: &RangeRequest) -> Result<(), ApiError> {
        match request.revision {
            0 => Ok(()),
            revision if revision > self.state.revision() => Err(ApiError::FutureRevision),
            revision if revision < self.compacted => Err(ApiError::Compacted),
            _ => Ok(()),
        }
    }

    fn put(&self, request: &PutRequest, earlier: &Earlier<'_>) -> Result<(), ApiError> {
        let lease = LeaseId(request.lease);
        if !lease.is_zero() && !self.leases.is_some_and(|leases| leases.contains(lease)) {
            return Err(ApiError::LeaseNotFound);
        }
        if request.ignore_value || request.ignore_lease {
            let before = self.state.newest(&request.key, false).map_err(api_error)?;
            if before.is_none() || deleted(&request.key, earlier) {
                return Err(ApiError::KeyNotFound);
            }
        }
        Ok(())
    }
}

/// Whether the last of these operations that touches `key` deletes it. etcd checks only the state
/// before the transaction, and its members panic when the key is then missing; Tenet rejects the
/// transaction.
fn deleted(key: &[u8], earlier: &Earlier<'_>) -> bool {
    let touching = earlier.iter().rev().find_map(|request| match request {
        Request::RequestPut(put) if put.key == key => Some(false),
        Request::RequestDeleteRange(delete) if covers((&delete.key, &delete.range_end), key) => {
            Some(true)
        }
        _ => None,
    });
    touching.unwrap_or(false)
}

/// The key and the end of a range, as in a request.
type Keys<'a> = (&'a [u8], &'a [u8]);

fn covers((first, range_end): Keys<'_>, key: &[u8]) -> bool {
    match range_end {
        [] => first == key,
        [0] => first <= key,
        end => first <= key && key < end,
    }
}

/// Whether one of these operations may write to the keys.
fn write_to(ops: &[&Request], keys: Keys<'_>) -> bool {
    ops.iter().any(|request| match request {
        Request::RequestPut(put) => covers(keys, &put.key),
        Request::RequestDeleteRange(delete) => {
            covers(keys, &delete.key) || covers((&delete.key, &delete.range_end), keys.0)
        }
        Request::RequestRange(_) | Request::RequestTxn(_) => false,
    })
}

/// Executes a checked path.
pub(crate) fn execute(writer: &mut Writer<'_>, path: &Path<'_>) -> TxnResponse {
    let all = LazyCell::new(|| {
        let mut all = Vec::new();
        path.flatten(&mut all);
        all
    });
    let written = |done: usize, keys: Keys<'_>| Written {
        earlier: write_to(&all[..done], keys),
        later: write_to(&all[done..], keys),
    };
    let mut response = execute_nested(writer, path, &mut 0, &written);
    response.header = writer.header();
    response
}

/// Like [`execute`], but with the empty header that etcd gives a nested transaction.
/// `done` counts the ranges, puts and deletes, and `written` tells about those around so many.
fn execute_nested(
    writer: &mut Writer<'_>,
    path: &Path<'_>,
    done: &mut usize,
    written: &impl Fn(usize, Keys<'_>) -> Written,
) -> TxnResponse {
    let mut nested = path.nested.iter();
    let mut run = |request: &Request| {
        let before = *done;
        *done += usize::from(!matches!(request, Request::RequestTxn(_)));
        match request {
            Request::RequestRange(range) => {
                let written = || written(before, (&range.key, &range.range_end));
                Response::ResponseRange(writer.range(range, written))
            }
            Request::RequestPut(put) => {
                Response::ResponsePut(writer.put(put).unwrap_or_else(|error| {
                    panic!("a put failed after the check of its transaction: {error}")
                }))
            }
            Request::RequestDeleteRange(delete) => {
                let written = || written(before, (&delete.key, &delete.range_end));
                Response::ResponseDeleteRange(writer.delete_range_among(delete, written))
            }
            Request::RequestTxn(_) => {
                Response::ResponseTxn(execute_nested(writer, next(&mut nested), done, written))
            }
        }
    };
    let responses = path.ops.iter().map(|op| ResponseOp {
        response: op.request.as_ref().map(&mut run),
    });
    TxnResponse {
        responses: responses.collect(),
        header: header(0),
        succeeded: path.succeeded,
    }
}

/// Runs a read-only transaction on a view. Ranges that would make the response long are deferred.
pub(crate) fn read(
    state: &ViewReader<'_>,
    request: &TxnRequest,
) -> Result<TxnResponse, ReadFailure> {
    let path = Path::choose(state, request)?;
    let compacted = state
        .0
        .compact_revision()
        .map_or(-1, |revision| revision.get());
    let check = Check {
        state,
        compacted,
        leases: None,
    };
    check.path(&path)?;
    let revision = state.revision();
    let mut responses = Vec::with_capacity(path.ops.len());
    let mut bytes_left = RANGE_WHOLE_BYTES;
    for range in ranges_of(path.ops) {
        let result = match state.short_range(range, &mut bytes_left)? {
            Some(result) => result,
            None => RangeResult {
                kvs: defer(
                    range,
                    if range.revision > 0 {
                        range.revision
                    } else {
                        revision
                    },
                ),
                ..RangeResult::default()
            },
        };
        responses.push(ResponseOp {
            response: Some(Response::ResponseRange(range_response(revision, result))),
        });
    }
    Ok(TxnResponse {
        header: header(revision),
        succeeded: path.succeeded,
        responses,
    })
}

fn ranges_of(ops: &[RequestOp]) -> impl Iterator<Item = &RangeRequest> {
    ops.iter().map(|op| match &op.request {
        Some(Request::RequestRange(range)) => range,
        other => panic!("a transaction with {other:?} was taken for read-only"),
    })
}

/// The path of the next nested transaction.
fn next<'p, 'a>(nested: &mut std::slice::Iter<'p, Path<'a>>) -> &'p Path<'a> {
    nested
        .next()
        .expect("a path was chosen for every nested transaction")
}
