//! Writes keys in one transaction and keeps their leases up to date.

use crate::counts::Counts;
use crate::failure::ReadFailure;
use crate::lease::Leases;
use crate::placeholders::GIVEN_UP;
use bytes::Bytes;
use tenet_base::LeaseId;
use tenet_mvcc::{Mvcc, MvccError, RangeResult, WriteTxn, defer};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::range_request::SortTarget;
use tenet_proto::etcdserverpb::{
    DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse, RangeRequest, RangeResponse,
    ResponseHeader,
};
use tenet_proto::mvccpb::KeyValue;

/// Keys of a range that are listed and then deleted. Their copies and leaves stay in the processor's cache.
const DELETED_TOGETHER: usize = if cfg!(test) { 2 } else { 1_024 };

/// Keys of its ranges that a response lists. Further ranges are deferred.
const LISTED_KEYS_MAX: u64 = if cfg!(test) { 2 } else { 32 };
/// Keys of ranges that cannot be deferred, in all responses of one publication. The responses with further ones
/// are given up.
const LISTED_TOGETHER_KEYS_MAX: u64 = if cfg!(test) { 10_000 } else { 1_000_000 };

/// Whether other operations of its transaction write to the keys of a range.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Written {
    pub(crate) earlier: bool,
    pub(crate) later: bool,
}

/// What is made of the key-values that only the response needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Returned {
    /// No client awaits the response.
    Nothing,
    Placeholders,
    KeyValues,
}

/// The effects of one entry on keys and leases, all at one revision.
pub(crate) struct Writer<'a> {
    txn: WriteTxn<'a>,
    leases: &'a mut Leases,
    /// Whether a client awaits the response. If not, nothing is read that only the response needs.
    awaited: bool,
    /// Keys that the response may still list; `None` if no range is deferred.
    listed_keys_left: Option<u64>,
    counts: Counts,
}

impl<'a> Writer<'a> {
    /// Runs `work` as one transaction. `work` must return its errors before its first write.
    pub(crate) fn run<T>(
        mvcc: &'a mut Mvcc,
        leases: &'a mut Leases,
        counts: &mut Counts,
        returned: Returned,
        work: impl FnOnce(&mut Self) -> Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        let mut writer = Writer {
            txn: mvcc
                .begin()
                .with_placeholders(returned == Returned::Placeholders),
            leases,
            awaited: returned != Returned::Nothing,
            listed_keys_left: (returned == Returned::Placeholders).then_some(LISTED_KEYS_MAX),
            counts: Counts::default(),
        };
        let result = work(&mut writer);
        assert!(
            result.is_ok() || !writer.txn.changed(),
            "an entry was refused after {} changes at revision {}: a bug, since every check comes \
             before the first write",
            writer.txn.changes(),
            writer.txn.revision()
        );
        counts.add_entry(&writer.counts);
        writer.txn.end();
        result
    }

    /// The transaction, which shows the state with the writes made so far.
    pub(crate) fn txn(&self) -> &WriteTxn<'a> {
        &self.txn
    }

    pub(crate) fn leases(&self) -> &Leases {
        self.leases
    }

    /// Counts reads that the caller makes itself.
    pub(crate) fn count_ranges(&mut self, ranges: u64) {
        self.counts.ranges += ranges;
    }

    /// A response header with the revision so far.
    pub(crate) fn header(&self) -> Option<ResponseHeader> {
        header(self.txn.revision().get())
    }

    /// Writes a key. The caller has checked that its lease exists.
    ///
    /// # Errors
    /// `KeyNotFound` if the request keeps the value or lease of a missing key; nothing has been
    /// written then.
    pub(crate) fn put(&mut self, request: &PutRequest) -> Result<PutResponse, ApiError> {
        let keeps = request.ignore_value || request.ignore_lease;
        let wants = request.prev_kv && self.awaited;
        let previous = if keeps {
            self.txn.get(&request.key)
        } else if wants {
            self.txn.get_for_response(&request.key)
        } else {
            None
        };
        let kept = match &previous {
            None if keeps => return Err(ApiError::KeyNotFound),
            None => None,
            Some(previous) => Some(previous),
        };
        let value = kept
            .filter(|_| request.ignore_value)
            .map_or(&request.value, |kv| &kv.value);
        let lease = kept
            .filter(|_| request.ignore_lease)
            .map_or(request.lease, |kv| kv.lease);
        self.counts.ranges += u64::from(keeps || request.prev_kv);
        self.counts.puts += 1;
        self.counts.put_bytes += (request.key.len() + value.len()) as u64;
        let (old, new) = self.txn.replace(&request.key, value, LeaseId(lease));
        self.leases.reattach(old, new, &request.key, LeaseId(lease));
        Ok(PutResponse {
            header: self.header(),
            prev_kv: previous.filter(|_| request.prev_kv),
        })
    }

    /// Deletes a key or a range of keys, in ascending order.
    pub(crate) fn delete_range(&mut self, request: &DeleteRangeRequest) -> DeleteRangeResponse {
        self.delete_range_among(request, Written::default)
    }

    /// The same among other operations.
    pub(crate) fn delete_range_among(
        &mut self,
        request: &DeleteRangeRequest,
        written: impl FnOnce() -> Written,
    ) -> DeleteRangeResponse {
        self.counts.deletes += 1;
        self.counts.ranges += u64::from(request.prev_kv);
        let prev_kvs = if request.prev_kv && self.awaited {
            self.previous(request, written)
        } else {
            Vec::new()
        };
        let deleted = if request.range_end.is_empty() {
            i64::from(self.delete(&request.key))
        } else {
            self.delete_from(request.key.clone(), &request.range_end) as i64
        };
        DeleteRangeResponse {
            header: self.header(),
            deleted,
            prev_kvs,
        }
    }

    /// Deletes one key and detaches it from its lease. Returns whether it existed.
    pub(crate) fn delete(&mut self, key: &Bytes) -> bool {
        let mut old = self.txn.remove(key);
        self.leases.detach(old.as_mut_slice());
        old.is_some()
    }

    /// Deletes the keys of a lease that is being revoked.
    pub(crate) fn delete_leased(&mut self, keys: &[Bytes]) {
        self.counts.deletes += keys.len() as u64;
        self.leases.detach(&mut self.txn.delete_all_live(keys));
    }

    /// Deletes the keys of a range and detaches them from their leases. Returns their number.
    fn delete_from(&mut self, mut from: Bytes, range_end: &[u8]) -> usize {
        let (mut count, mut superseded) = (0, Vec::new());
        loop {
            let keys = self.txn.first_keys(&from, range_end, DELETED_TOGETHER);
            let revs = self.txn.delete_all_live(&keys);
            if self.leases.has_keys() {
                superseded.extend(revs);
            }
            count += keys.len();
            match keys.get(DELETED_TOGETHER - 1) {
                Some(last) => from = last.clone(),
                None => break,
            }
        }
        // All together, since they are detached in the order of their revisions.
        self.leases.detach(&mut superseded);
        count
    }

    /// Runs a range that was checked. If no client awaits the response, only its header is made.
    pub(crate) fn range(
        &mut self,
        request: &RangeRequest,
        written: impl FnOnce() -> Written,
    ) -> RangeResponse {
        if !self.awaited {
            return range_response(self.txn.revision().get(), RangeResult::default());
        }
        self.counts.ranges += 1;
        range_response(self.txn.revision().get(), self.result_of(request, written))
    }

    fn result_of(
        &mut self,
        request: &RangeRequest,
        written: impl FnOnce() -> Written,
    ) -> RangeResult {
        match self.deferred_to(request, written) {
            Some(revision) => RangeResult {
                kvs: defer(request, revision),
                ..RangeResult::default()
            },
            None => checked(self.txn.range_for_response(request), request),
        }
    }

    /// The revision at which a range is read later; `None` if its keys are listed now.
    fn deferred_to(
        &mut self,
        request: &RangeRequest,
        written: impl FnOnce() -> Written,
    ) -> Option<i64> {
        let left = self.listed_keys_left?;
        // To be sorted by value, all keys are read now, and so they are not listed while that can be avoided.
        let by_value = request.sort_target() == SortTarget::Value;
        if request.count_only || (request.range_end.is_empty() && !by_value) {
            return None;
        }
        let keys = match u64::try_from(request.limit) {
            Ok(limit @ 1..) if !by_value && limit <= left => limit,
            Ok(limit @ 1..) if !by_value => limit.min(self.txn.count(request)),
            _ => self.txn.count(request),
        };
        if keys <= left && !by_value {
            self.listed_keys_left = Some(left - keys);
            return None;
        }
        let (now, changed) = (self.txn.revision().get(), self.txn.changed());
        if request.revision > 0 || !changed {
            return Some(if request.revision > 0 {
                request.revision
            } else {
                now
            });
        }
        match written() {
            Written { earlier: false, .. } => Some(now - 1),
            Written { later: false, .. } => Some(now),
            // No revision shows the keys as they are now.
            _ => (self.txn.count_listed(keys) > LISTED_TOGETHER_KEYS_MAX).then_some(GIVEN_UP),
        }
    }

    fn previous(
        &mut self,
        request: &DeleteRangeRequest,
        written: impl FnOnce() -> Written,
    ) -> Vec<KeyValue> {
        if request.range_end.is_empty() {
            return self
                .txn
                .get_for_response(&request.key)
                .into_iter()
                .collect();
        }
        let range = RangeRequest {
            key: request.key.clone(),
            range_end: request.range_end.clone(),
            ..RangeRequest::default()
        };
        let written = || Written {
            later: true,
            ..written()
        };
        self.result_of(&range, written).kvs
    }
}

/// The result of a range whose revision was checked: there is no other writer, so nothing can have
/// been compacted since. An unreadable record counts as missing here; once the entry is applied,
/// its response is replaced by an error.
fn checked(result: Result<RangeResult, MvccError>, request: &RangeRequest) -> RangeResult {
    match result {
        Ok(result) => result,
        Err(MvccError::Read(_)) => RangeResult::default(),
        Err(error) => panic!(
            "range at revision {} failed inside a write transaction after its revision was \
             checked: {error}; the index and the store disagree",
            request.revision
        ),
    }
}

pub(crate) fn header(revision: i64) -> Option<ResponseHeader> {
    Some(ResponseHeader {
        revision,
        ..ResponseHeader::default()
    })
}

pub(crate) fn range_response(revision: i64, result: RangeResult) -> RangeResponse {
    RangeResponse {
        header: header(revision),
        kvs: result.kvs,
        more: result.more,
        count: result.count,
    }
}

/// The API error for an error of the store.
pub(crate) fn api_error(error: MvccError) -> ApiError {
    ReadFailure::from(error).into()
}
