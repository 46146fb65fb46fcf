//! Runs ranges by etcd's rules, on an index and its records.
//!
//! Counts, limits, filters and all orders except that by value are decided from the index; only the
//! key-values in the result are read.

use crate::index::{Entry, KeyRange, Tree};
use crate::long::{LongRange, Opened, successor};
use crate::placeholder::placeholder;
use crate::plan::{self, Order, Plan};
use crate::record;
use crate::select::{Selected, Selection};
use crate::{MvccError, RangeResult};
use bytes::Bytes;
use std::cmp::Ordering;
use std::ops::ControlFlow;
use tenet_base::sizes::{RANGE_PIECE_BYTES, RANGE_PIECE_KEYS, RANGE_WHOLE_BYTES};
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::etcdserverpb::range_request::SortTarget;
use tenet_proto::mvccpb::KeyValue;
use tenet_store::{ReadError, Records, Rev};

/// Bytes counted for a key-value besides those that are read for it, so that short ones are limited too.
const KV_EXTRA_BYTES: usize = 24;

/// Key-values read in key order.
struct Gathered {
    kvs: Vec<KeyValue>,
    end: End,
}

/// Why reading stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// There are no more keys.
    All,
    /// The limit is reached, but there are more keys.
    Limit,
    /// The byte limit is reached, and there may be more keys.
    Bytes,
}

/// An index and its records, as of one state.
#[derive(Debug)]
pub(crate) struct Reader<'a, R> {
    pub(crate) tree: &'a Tree,
    pub(crate) records: R,
    /// Whether it returns a [`placeholder`] for each record, and reads none.
    pub(crate) leaves_placeholders: bool,
    /// The current revision.
    pub(crate) revision: i64,
    /// The compact revision, -1 if there is none.
    pub(crate) compacted: i64,
}

impl<R: Records> Reader<'_, R> {
    /// Runs `req`. Invalid sort enums count as their zero values.
    pub(crate) fn range(&self, req: &RangeRequest) -> Result<RangeResult, MvccError> {
        let at = plan::revision_of(req, self.revision, self.compacted)?;
        let range = KeyRange::new(&req.key, &req.range_end);
        if req.count_only {
            return Ok(self.counted(range, at));
        }
        let plan = Plan::new(req, at);
        match (plan.order, range) {
            (Order::Natural, KeyRange::One(key)) => self.one(key, &plan),
            (Order::Natural, KeyRange::From(..)) => {
                let gathered = self.gather(range, &plan, None)?;
                Ok(self.in_order(range, &plan, gathered))
            }
            (Order::Explicit { .. }, _) => {
                self.sorted(&Selection::new(self.tree, range, &plan), &plan)
            }
        }
    }

    /// Like [`Reader::range`], but only up to about `RANGE_WHOLE_BYTES`.
    pub(crate) fn open(&self, req: &RangeRequest) -> Result<Opened, MvccError> {
        if req.count_only || req.range_end.is_empty() {
            let result = self.range(req)?;
            return match &result.kvs[..] {
                [kv] if kv.value.len() > RANGE_WHOLE_BYTES => self.long_value(req, &result.kvs),
                _ => Ok(Opened::Whole(result)),
            };
        }
        let at = plan::revision_of(req, self.revision, self.compacted)?;
        let range = KeyRange::new(&req.key, &req.range_end);
        let plan = Plan::new(req, at);
        if let Order::Explicit { .. } = plan.order {
            let selection = Selection::new(self.tree, range, &plan);
            return if self.is_short(&selection) {
                self.sorted(&selection, &plan).map(Opened::Whole)
            } else {
                Ok(Opened::Sorted)
            };
        }
        let gathered = self.gather(range, &plan, Some(RANGE_WHOLE_BYTES))?;
        Ok(if gathered.end != End::Bytes {
            Opened::Whole(self.in_order(range, &plan, gathered))
        } else if plan.in_key_order() {
            let (key, range_end) = (&req.key, &req.range_end);
            let range = LongRange::in_order(key, range_end, &plan, &gathered.kvs, true);
            Opened::Long(Box::new(range))
        } else {
            Opened::Sorted
        })
    }

    /// The result for one key whose long value is already read.
    #[cold]
    fn long_value(&self, req: &RangeRequest, read: &[KeyValue]) -> Result<Opened, MvccError> {
        let plan = Plan::new(req, plan::revision_of(req, self.revision, self.compacted)?);
        let range = LongRange::in_order(&req.key, &successor(&req.key), &plan, read, true);
        Ok(Opened::Long(Box::new(range)))
    }

    fn counted(&self, range: KeyRange<'_>, at: i64) -> RangeResult {
        RangeResult {
            count: self.tree.count(range, at) as i64,
            ..RangeResult::default()
        }
    }

    /// Whether few keys have to be examined, and all that pass the filters can be held in memory.
    fn is_short(&self, selection: &Selection<'_>) -> bool {
        let (mut keys, mut bytes) = (0, 0);
        let walked = selection.examine(|_, entry, is_admitted| {
            keys += 1;
            if is_admitted {
                bytes += self.records.len(entry.rev()).unwrap_or(0);
            }
            if keys > RANGE_PIECE_KEYS || bytes > RANGE_WHOLE_BYTES {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        });
        walked != ControlFlow::Break(Some(()))
    }

    /// The newest key-value.
    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<KeyValue>, ReadError> {
        let head = self.tree.head(key);
        head.map(|entry| self.read(&entry)).transpose()
    }

    /// The first live keys of a range.
    pub(crate) fn keys(&self, range: KeyRange<'_>, limit: usize) -> Vec<Bytes> {
        let mut keys = Vec::new();
        let _ = self.tree.visit(range, self.revision, |key, entry| {
            if keys.len() == limit {
                return ControlFlow::Break(());
            }
            if !entry.tombstone {
                keys.push(Bytes::copy_from_slice(key));
            }
            ControlFlow::Continue(())
        });
        keys
    }

    /// See [`View::all_hold`](crate::View::all_hold).
    pub(crate) fn all_hold(
        &self,
        range: KeyRange<'_>,
        whole: bool,
        holds: impl Fn(&KeyValue) -> bool,
    ) -> Result<Option<bool>, MvccError> {
        let read = |revs: &mut Vec<Rev>| {
            let mut kvs = Vec::new();
            self.read_all(revs, &mut kvs)
                .map(|()| kvs.iter().all(&holds))
        };
        let (mut is_empty, mut revs, mut bytes) = (true, Vec::new(), 0);
        let walked = self.tree.visit(range, self.revision, |_, entry| {
            if entry.tombstone {
                return ControlFlow::Continue(());
            }
            is_empty = false;
            let held = if whole {
                revs.push(entry.rev());
                bytes += KV_EXTRA_BYTES + self.records.len(entry.rev()).unwrap_or(0);
                if bytes < RANGE_PIECE_BYTES {
                    return ControlFlow::Continue(());
                }
                bytes = 0;
                read(&mut revs)
            } else {
                Ok(holds(&from_index(Bytes::new(), entry)))
            };
            match held {
                Ok(true) => ControlFlow::Continue(()),
                decided => ControlFlow::Break(decided),
            }
        });
        let held = walked.break_value().unwrap_or_else(|| read(&mut revs))?;
        Ok((!is_empty).then_some(held))
    }

    pub(crate) fn read(&self, entry: &Entry) -> Result<KeyValue, ReadError> {
        if self.leaves_placeholders {
            return Ok(placeholder(entry));
        }
        let rev = entry.rev();
        Ok(self.decode(rev, self.records.get(rev)?))
    }

    fn decode(&self, rev: Rev, data: Option<Bytes>) -> KeyValue {
        let Some(data) = data else {
            panic!(
                "the index names record {rev}, which the store does not have, at revision {} \
                 compacted at {}: index and store disagree",
                self.revision, self.compacted
            );
        };
        record::decode(rev, &data)
    }

    /// Runs a range of one key.
    fn one(&self, key: &[u8], plan: &Plan) -> Result<RangeResult, MvccError> {
        let live = self
            .tree
            .find(key, plan.at)
            .filter(|entry| !entry.tombstone);
        let kvs = match live {
            None => Vec::new(),
            Some(entry) if plan.from_index => vec![from_index(Bytes::copy_from_slice(key), &entry)],
            Some(entry) => vec![self.read(&entry)?],
        };
        Ok(plan.finish(kvs, false, live.is_some().into()))
    }

    /// Reads keys in order until there are no more, the limit is reached, or they would exceed
    /// `bytes_max`. A sort target without a sort order sorts the keys that were read, including the
    /// extra one that decides `more`.
    fn gather(
        &self,
        range: KeyRange<'_>,
        plan: &Plan,
        bytes_max: Option<usize>,
    ) -> Result<Gathered, MvccError> {
        let sorts = plan.target != SortTarget::Key;
        let read_max = plan.limit.saturating_add(usize::from(sorts));
        let (mut kvs, mut revs) = (Vec::new(), Vec::new());
        let mut bytes = 0;
        let walked = self.tree.visit(range, plan.at, |key, entry| {
            if entry.tombstone {
                return ControlFlow::Continue(());
            }
            if kvs.len() + revs.len() == read_max {
                return ControlFlow::Break(Ok(End::Limit));
            }
            if let Some(bytes_max) = bytes_max {
                bytes += KV_EXTRA_BYTES;
                bytes += match plan.from_index {
                    true => key.len(),
                    false => self.records.len(entry.rev()).unwrap_or(0),
                };
                if bytes > bytes_max {
                    return ControlFlow::Break(Ok(End::Bytes));
                }
            }
            if plan.from_index {
                kvs.push(from_index(Bytes::copy_from_slice(key), entry));
            } else if self.leaves_placeholders {
                kvs.push(placeholder(entry));
            } else {
                revs.push(entry.rev());
            }
            // A cold value ends the walk, so it should be found early.
            if revs.len() == RANGE_PIECE_KEYS
                && let Err(error) = self.read_all(&mut revs, &mut kvs)
            {
                return ControlFlow::Break(Err(error));
            }
            ControlFlow::Continue(())
        });
        let end = walked.break_value().unwrap_or(Ok(End::All))?;
        self.read_all(&mut revs, &mut kvs)?;
        Ok(Gathered { kvs, end })
    }

    /// Empties `revs`, and appends their key-values to `kvs`.
    pub(crate) fn read_all(
        &self,
        revs: &mut Vec<Rev>,
        kvs: &mut Vec<KeyValue>,
    ) -> Result<(), ReadError> {
        let records = self.records.get_many(revs)?.into_iter().zip(revs.drain(..));
        kvs.extend(records.map(|(data, rev)| self.decode(rev, data)));
        Ok(())
    }

    /// The result for the keys that were read.
    fn in_order(&self, range: KeyRange<'_>, plan: &Plan, gathered: Gathered) -> RangeResult {
        let Gathered { mut kvs, end } = gathered;
        let cut = end == End::Limit;
        let count = if cut {
            self.tree.count(range, plan.at)
        } else {
            kvs.len() as u64
        };
        if plan.target != SortTarget::Key {
            kvs.sort_by(|a, b| compare(plan.target, a, b));
        }
        plan.finish(kvs, cut, count)
    }

    /// Runs a range with a sort order or filters.
    fn sorted(&self, selection: &Selection<'_>, plan: &Plan) -> Result<RangeResult, MvccError> {
        if plan.from_index {
            let found = selection.run(|key, entry| from_index(Bytes::copy_from_slice(key), entry));
            return Ok(plan.finish(found.items, found.cut, found.count));
        }
        let Selected { items, cut, count } = selection.run(|_, entry| *entry);
        let kvs = items.iter().map(|entry| self.read(entry));
        let mut kvs = kvs.collect::<Result<Vec<_>, _>>()?;
        if plan.target == SortTarget::Value {
            plan.sort(&mut kvs, |a, b| a.value.cmp(&b.value));
        }
        Ok(plan.finish(kvs, cut, count))
    }
}

#[inline]
pub(crate) fn from_index(key: Bytes, entry: &Entry) -> KeyValue {
    KeyValue {
        key,
        create_revision: entry.create,
        mod_revision: entry.main,
        version: entry.version,
        ..KeyValue::default()
    }
}

fn compare(target: SortTarget, a: &KeyValue, b: &KeyValue) -> Ordering {
    match target {
        SortTarget::Key => a.key.cmp(&b.key),
        SortTarget::Version => a.version.cmp(&b.version),
        SortTarget::Create => a.create_revision.cmp(&b.create_revision),
        SortTarget::Mod => a.mod_revision.cmp(&b.mod_revision),
        SortTarget::Value => a.value.cmp(&b.value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use tenet_proto::prost::Message as _;

    const KEYS: i64 = 4 * RANGE_PIECE_KEYS as i64 + 1;
    const COUNTED_BYTES: usize = 1_024;

    /// Records that hold only their revision, and how often any was looked up.
    struct Counted {
        cold: Option<i64>,
        lookups: Cell<usize>,
    }

    impl Records for Counted {
        fn get(&self, rev: Rev) -> Result<Option<Bytes>, ReadError> {
            self.lookups.update(|lookups| lookups + 1);
            if self.cold == Some(rev.main) {
                return Err(ReadError::Cold);
            }
            let kv = from_index(Bytes::from_static(b"k"), &Entry::new(rev, 1, 1, false));
            Ok(Some(kv.encode_to_vec().into()))
        }

        fn get_many(&self, revs: &[Rev]) -> Result<Vec<Option<Bytes>>, ReadError> {
            // Like the store, it finds all of them before it can fail.
            let all = Vec::from_iter(revs.iter().map(|rev| self.get(*rev)));
            all.into_iter().collect()
        }

        fn len(&self, _: Rev) -> Option<usize> {
            self.lookups.update(|lookups| lookups + 1);
            Some(COUNTED_BYTES - KV_EXTRA_BYTES)
        }
    }

    /// The result of `read`, and the lookups that it took.
    fn counted<T>(cold: Option<i64>, read: impl Fn(&Reader<'_, Counted>) -> T) -> (T, usize) {
        let mut tree = crate::index::TreeWriter::default();
        for main in 1..=KEYS {
            tree.put(&main.to_be_bytes(), Rev::new(main, 0), None);
        }
        let lookups = Cell::new(0);
        let reader = Reader {
            tree: &tree,
            records: Counted { cold, lookups },
            leaves_placeholders: false,
            revision: KEYS,
            compacted: -1,
        };
        (read(&reader), reader.records.lookups.get())
    }

    /// The same for a range of all keys.
    fn list(limit: i64, cold: Option<i64>) -> (Result<RangeResult, MvccError>, usize) {
        let request = RangeRequest {
            key: Bytes::from_static(&[0]),
            range_end: Bytes::from_static(&[0]),
            limit,
            ..RangeRequest::default()
        };
        counted(cold, |reader| reader.range(&request))
    }

    #[test]
    fn a_compare_reads_in_pieces_until_one_decides() {
        let all_but = |odd, whole, cold| {
            counted(cold, |reader| {
                reader.all_hold(KeyRange::From(&[], None), whole, |kv| {
                    kv.mod_revision != odd
                })
            })
        };
        let piece = (RANGE_PIECE_BYTES / COUNTED_BYTES) as i64;
        for (odd, read) in [(1, piece), (piece + 1, 2 * piece), (KEYS, KEYS), (0, KEYS)] {
            assert_eq!(all_but(odd, false, None), (Ok(Some(odd == 0)), 0));
            assert_eq!(
                all_but(odd, true, None),
                (Ok(Some(odd == 0)), 2 * read as usize)
            );
        }
        for cold in [1, KEYS] {
            assert_eq!(all_but(0, true, Some(cold)).0, Err(ReadError::Cold.into()));
        }
    }

    #[test]
    fn a_whole_range_looks_up_each_of_its_records_once() {
        let piece = RANGE_PIECE_KEYS as i64;
        for limit in [piece - 1, piece, piece + 1, KEYS] {
            let (result, lookups) = list(limit, None);
            let result = result.unwrap();
            assert!(result.kvs.iter().map(|kv| kv.mod_revision).eq(1..=limit));
            assert_eq!((result.count, result.more), (KEYS, limit < KEYS));
            assert_eq!(lookups as i64, limit);
        }
    }

    #[test]
    fn a_whole_range_ends_with_the_piece_that_cannot_be_read() {
        for (cold, expected) in [(1, RANGE_PIECE_KEYS), (KEYS, KEYS as usize)] {
            let (result, lookups) = list(0, Some(cold));
            assert_eq!((result, lookups), (Err(ReadError::Cold.into()), expected));
        }
    }
}
