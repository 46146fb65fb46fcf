//! Ranges whose result is too long to hold in memory: first the length, then the key-values in
//! pieces.
//!
//! Nothing of the result is kept. In key order a position in the index is enough; in any other
//! order it takes a list of the records, 16 bytes each. The length is computed from the index and
//! the store's directories, without reading a value. It stays correct, since records are immutable
//! and the revision is fixed: every view that shows the revision gives the same result. So the
//! owner of a range may continue with newer views as long as they [show](View::shows) the revision,
//! and must then keep the last one that did.
//!
//! Invariants: the pieces together have exactly the announced length, or the range ends with an
//! error; a piece that could not be read without waiting is not lost, but can be read again with
//! [`ReadMode::Blocking`].
//!
//! This module does not know the message around the key-values, nor who awaits them.

mod sort;

pub use sort::SortedRange;

use crate::index::{Entry, KeyRange};
use crate::placeholder::rev_of;
use crate::plan::{self, Plan};
use crate::record::{self, Numbers, named};
use crate::{MvccError, RangeResult, View};
use bytes::Bytes;
use std::ops::ControlFlow;
use std::sync::Arc;
use tenet_base::Revision;
use tenet_base::sizes::{RANGE_PIECE_KEYS, RANGE_STEP_ENTRIES};
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::mvccpb::KeyValue;
use tenet_proto::prost::Message as _;
use tenet_store::{ReadMode, Rev, varint};

/// The tag of `kvs` in etcd's `RangeResponse`: field 2, length-delimited.
const KVS: u8 = (2 << 3) | 2;

/// How the result of a range is returned.
#[derive(Debug)]
pub enum Opened {
    /// All at once.
    Whole(RangeResult),
    /// In pieces, in key order, after it was [measured](LongRange::measure).
    Long(Box<LongRange>),
    /// Every key must be examined before the first is known. [`View::sort_range`] does that, on a
    /// thread that may be busy for long.
    Sorted,
}

/// The part of a record that is returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// The whole record.
    Record,
    /// Everything but the value.
    WithoutValue,
    /// What the index knows: no value and no lease.
    FromIndex,
}

impl Form {
    fn of(plan: &Plan) -> Form {
        match (plan.keys_only, plan.from_index) {
            (false, _) => Form::Record,
            (true, false) => Form::WithoutValue,
            (true, true) => Form::FromIndex,
        }
    }

    /// The form for a result in key order. It is never [`Form::WithoutValue`], whose length is
    /// known only after the record is read; only orders by value use that.
    fn in_key_order(plan: &Plan) -> Form {
        if plan.keys_only {
            Form::FromIndex
        } else {
            Form::Record
        }
    }
}

/// A record and the length of the part that is returned.
#[derive(Clone, Copy, Debug)]
struct Item {
    main: i64,
    sub: u32,
    len: u32,
}

impl Item {
    fn new(rev: Rev, len: usize) -> Item {
        Item {
            main: rev.main,
            sub: rev.sub,
            // A record is shorter than 2^32 bytes, as its segment is.
            len: len as u32,
        }
    }

    fn rev(&self) -> Rev {
        Rev::new(self.main, self.sub)
    }

    fn field_bytes(&self) -> usize {
        field_bytes(self.len as usize)
    }
}

/// The length of a key-value of `len` bytes, as a field of the response.
fn field_bytes(len: usize) -> usize {
    1 + varint_bytes(len as u64) + len
}

fn varint_bytes(value: u64) -> usize {
    (value | 1).bit_width().div_ceil(7) as usize
}

/// What is left to return.
#[derive(Clone, Debug)]
enum Rest {
    Keys(Cursor),
    /// A list, and the position of its next item.
    List(Arc<Vec<Item>>, usize),
}

/// A position in key order.
#[derive(Clone, Debug)]
struct Cursor {
    /// The next key; `None` at the end.
    from: Option<Bytes>,
    range_end: Bytes,
    /// How many keys may still be returned.
    left: usize,
}

/// Why a walk from a cursor ended.
#[derive(Debug, PartialEq, Eq)]
enum Walked {
    /// There are no more keys.
    All,
    /// The limit is reached, but there are more keys.
    Limit,
    /// The visitor stopped it. The cursor is at the key that the visitor did not take.
    Stopped,
}

impl Cursor {
    /// Calls `take` with each live key until it returns `false`. Also stops after `entries_max`
    /// entries, tombstones included.
    fn walk(
        &mut self,
        view: &View,
        at: i64,
        entries_max: usize,
        mut take: impl FnMut(&[u8], &Entry) -> bool,
    ) -> Walked {
        let Some(from) = self.from.take() else {
            return Walked::All;
        };
        let (mut looked, mut left) = (0, self.left);
        let range = KeyRange::new(&from, &self.range_end);
        let ended = view.tree.visit(range, at, |key, entry| {
            if !entry.tombstone && left == 0 {
                return ControlFlow::Break((Walked::Limit, Bytes::copy_from_slice(key)));
            }
            if looked == entries_max || !(entry.tombstone || take(key, entry)) {
                return ControlFlow::Break((Walked::Stopped, Bytes::copy_from_slice(key)));
            }
            looked += 1;
            left -= usize::from(!entry.tombstone);
            ControlFlow::Continue(())
        });
        self.left = left;
        match ended {
            ControlFlow::Continue(()) => Walked::All,
            ControlFlow::Break((walked, next)) => {
                self.from = Some(next);
                walked
            }
        }
    }
}

/// A walk that measures a result.
#[derive(Debug)]
struct Measuring {
    cursor: Cursor,
    counted: bool,
    keys: u64,
    bytes: u64,
}

/// The size of a result, known before its first key-value is read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Measured {
    /// Bytes of all key-values, as fields of `RangeResponse`.
    pub bytes: u64,
    /// The number of key-values.
    pub keys: u64,
    /// The first key after the limit.
    pub next_key: Option<Bytes>,
    /// Whether more keys matched than the limit.
    pub more: bool,
    /// The number of keys in the range, whatever the limit.
    pub count: i64,
}

#[derive(Debug)]
enum Length {
    Measuring(Measuring),
    Known(Measured),
}

/// The next piece, while it is put together.
#[derive(Debug, Default)]
struct Piece {
    /// The records to be read.
    items: std::collections::VecDeque<Item>,
    out: Vec<u8>,
    /// Its final length.
    bytes: usize,
}

/// A range that is returned in pieces.
#[derive(Debug)]
pub struct LongRange {
    at: i64,
    form: Form,
    /// The range, to count its keys.
    key: Bytes,
    range_end: Bytes,
    length: Length,
    rest: Rest,
    piece: Piece,
    /// Bytes of the pieces returned so far.
    given: u64,
    /// `rest` and `given` before the piece that was planned last.
    mark: (Rest, u64),
    /// The tag of each key-value in the response.
    tag: u8,
}

impl LongRange {
    /// A range in key order that begins with `first`, which are already read, and continues after
    /// them. Unless `counted`, the count stops at the limit.
    ///
    /// The order is always that of keys; the sort target in the plan is ignored.
    pub(crate) fn in_order(
        key: &Bytes,
        range_end: &Bytes,
        plan: &Plan,
        first: &[KeyValue],
        counted: bool,
    ) -> LongRange {
        let mut cursor = Cursor {
            from: Some(key.clone()),
            range_end: range_end.clone(),
            left: plan.limit,
        };
        let (mut piece, mark) = (Piece::default(), (Rest::Keys(cursor.clone()), 0));
        let lens = first.iter().map(|kv| field_bytes(kv.encoded_len()));
        piece.out.reserve_exact(lens.sum());
        for kv in first {
            put_kv(&mut piece.out, kv);
        }
        piece.bytes = piece.out.len();
        if let Some(last) = first.last() {
            cursor.from = Some(successor(&last.key));
            cursor.left -= first.len();
        }
        LongRange {
            at: plan.at,
            form: Form::in_key_order(plan),
            key: key.clone(),
            range_end: range_end.clone(),
            length: Length::Measuring(Measuring {
                cursor: cursor.clone(),
                counted,
                keys: first.len() as u64,
                bytes: piece.bytes as u64,
            }),
            rest: Rest::Keys(cursor),
            piece,
            given: 0,
            mark,
            tag: KVS,
        }
    }

    /// An empty result.
    pub(crate) fn of_nothing(at: i64, count: i64) -> LongRange {
        LongRange::of_list(at, Form::Record, Vec::new(), (false, count))
    }

    fn of_list(at: i64, form: Form, list: Vec<Item>, (more, count): (bool, i64)) -> LongRange {
        let measured = Measured {
            bytes: list.iter().map(|item| item.field_bytes() as u64).sum(),
            keys: list.len() as u64,
            next_key: None,
            more,
            count,
        };
        let rest = Rest::List(Arc::new(list), 0);
        LongRange {
            at,
            form,
            key: Bytes::new(),
            range_end: Bytes::new(),
            length: Length::Known(measured),
            mark: (rest.clone(), 0),
            rest,
            piece: Piece::default(),
            given: 0,
            tag: KVS,
        }
    }

    /// Encodes the key-values as the field `number` of their response, which must be below 16. It is 2
    /// otherwise. To be called before anything is planned.
    pub fn set_field(&mut self, number: u8) {
        self.tag = (number << 3) | 2;
    }

    /// Goes back to the start of the piece that was planned last, and frees it. Returns how many bytes
    /// will be returned again.
    pub fn rewind(&mut self) -> usize {
        let (rest, given) = self.mark.clone();
        (self.rest, self.piece) = (rest, Piece::default());
        (std::mem::replace(&mut self.given, given) - given) as usize
    }

    /// The memory that its list and its next piece take.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        let listed = match &self.rest {
            Rest::Keys(_) => 0,
            Rest::List(list, _) => list.capacity(),
        };
        listed * size_of::<Item>() + self.piece.out.capacity()
    }

    /// The revision that the range reads.
    #[must_use]
    pub fn revision(&self) -> Revision {
        Revision(self.at)
    }

    /// Measures the result by examining about `entries_max` more index entries. Returns the measure
    /// once it is complete.
    pub fn measure(&mut self, view: &View, entries_max: usize) -> Option<&Measured> {
        if let Length::Measuring(measuring) = &mut self.length {
            debug_assert!(view.shows(Revision(self.at)) && entries_max > 0);
            let Measuring {
                cursor,
                counted,
                keys,
                bytes,
            } = measuring;
            let form = self.form;
            let walked = cursor.walk(view, self.at, entries_max, |key, entry| {
                *keys += 1;
                *bytes += field_bytes(len_of(view, form, key, entry)) as u64;
                true
            });
            if walked == Walked::Stopped {
                return None;
            }
            let cut = walked == Walked::Limit;
            let measured = Measured {
                bytes: *bytes,
                keys: *keys,
                next_key: cursor.from.clone(),
                more: cut,
                count: if cut && *counted {
                    let range = KeyRange::new(&self.key, &self.range_end);
                    view.tree.count(range, self.at) as i64
                } else {
                    *keys as i64
                },
            };
            self.length = Length::Known(measured);
        }
        self.measured()
    }

    /// The measure, once it is complete.
    #[must_use]
    pub fn measured(&self) -> Option<&Measured> {
        match &self.length {
            Length::Known(measured) => Some(measured),
            Length::Measuring(_) => None,
        }
    }

    /// Plans the next piece, unless one is planned already: at most `bytes_max` bytes, or a single
    /// key-value if that is longer. Returns its exact length, zero at the end. Returns `None` if it
    /// only passed entries that are not part of the result, and more are left.
    ///
    /// # Panics
    /// If the result ends with another length than announced.
    pub fn plan_piece(&mut self, view: &View, bytes_max: usize) -> Option<usize> {
        debug_assert!(matches!(self.rest, Rest::List(..)) || view.shows(self.revision()));
        if self.piece.bytes > 0 {
            return Some(self.piece.bytes);
        }
        self.mark = (self.rest.clone(), self.given);
        let ended = match &mut self.rest {
            Rest::Keys(cursor) => {
                plan_keys(&mut self.piece, cursor, view, self.at, self.form, bytes_max)
            }
            Rest::List(list, next) => plan_list(&mut self.piece, list, next, bytes_max),
        };
        let bytes = self.piece.bytes;
        if bytes > 0 || !ended {
            return (bytes > 0).then_some(bytes);
        }
        if let Length::Known(measured) = &self.length {
            assert!(
                self.given == measured.bytes,
                "a result of {} bytes at revision {} ended after {}: the index or the store \
                 changed under a reader",
                measured.bytes,
                self.at,
                self.given
            );
        }
        Some(0)
    }

    /// Reads the planned piece.
    ///
    /// # Errors
    /// If a record cannot be read. If the error [is cold](MvccError::is_cold), the call can be
    /// repeated with [`ReadMode::Blocking`]; after any other error the range is unusable.
    ///
    /// # Panics
    /// If a record has another length than the directory said.
    pub fn read_piece(&mut self, view: &View, mode: ReadMode) -> Result<Bytes, MvccError> {
        let piece = &mut self.piece;
        piece.out.reserve_exact(piece.bytes - piece.out.len());
        // Values that are not returned do not count for a piece, so they may be too long to hold together.
        let at_once = match self.form {
            Form::Record => RANGE_PIECE_KEYS,
            Form::WithoutValue | Form::FromIndex => 1,
        };
        while !piece.items.is_empty() {
            let revs = Vec::from_iter(piece.items.iter().take(at_once).map(Item::rev));
            let records = view.store.read_many(&revs, mode)?;
            for (item, data) in piece.items.drain(..revs.len()).zip(records) {
                let data = named(item.rev(), data);
                put_record(&mut piece.out, (self.tag, self.form), &item, &data);
            }
        }
        let piece = std::mem::take(piece);
        assert!(
            piece.out.len() == piece.bytes,
            "a piece of {} bytes turned out to have {}: the index and the store disagree",
            piece.bytes,
            piece.out.len()
        );
        self.given += piece.bytes as u64;
        Ok(Bytes::from(piece.out))
    }
}

impl View {
    /// A range of which nothing is read yet; `None` if it takes [`View::sort_range`].
    ///
    /// # Errors
    /// If the revision is compacted or in the future.
    pub fn long_range(&self, req: &RangeRequest) -> Result<Option<LongRange>, MvccError> {
        let plan = Plan::new(req, plan::revision_of(req, self.revision, self.compacted)?);
        let in_order = || LongRange::in_order(&req.key, &req.range_end, &plan, &[], true);
        Ok(plan.in_key_order().then(in_order))
    }

    /// The key-values that the placeholders of an operation stand for.
    #[must_use]
    pub fn long_list(&self, placeholders: &[KeyValue]) -> LongRange {
        let item = |rev| Item::new(rev, named(rev, self.store.info(rev)).len);
        let list = placeholders.iter().map(rev_of).map(item).collect();
        LongRange::of_list(self.revision, Form::Record, list, (false, 0))
    }

    /// Whether `revision` can be read from this view.
    #[must_use]
    pub fn shows(&self, revision: Revision) -> bool {
        self.compacted <= revision.0 && revision.0 <= self.revision
    }
}

/// Adds keys from the cursor to a piece. Returns whether there are no more.
fn plan_keys(
    piece: &mut Piece,
    cursor: &mut Cursor,
    view: &View,
    at: i64,
    form: Form,
    bytes_max: usize,
) -> bool {
    if cursor.left == 0 {
        return true;
    }
    let mut keys = 0;
    let walked = cursor.walk(view, at, RANGE_STEP_ENTRIES, |key, entry| {
        let len = len_of(view, form, key, entry);
        let full = piece.bytes > 0 && piece.bytes + field_bytes(len) > bytes_max;
        if full || keys == RANGE_PIECE_KEYS {
            return false;
        }
        keys += 1;
        piece.bytes += field_bytes(len);
        if form == Form::FromIndex {
            put_from_index(&mut piece.out, key, entry);
        } else {
            piece.items.push_back(Item::new(entry.rev(), len));
        }
        true
    });
    walked != Walked::Stopped
}

/// Adds records from a list to a piece. Returns whether there are no more.
fn plan_list(piece: &mut Piece, list: &[Item], next: &mut usize, bytes_max: usize) -> bool {
    while let Some(item) = list.get(*next) {
        let full = piece.bytes > 0 && piece.bytes + item.field_bytes() > bytes_max;
        if full || piece.items.len() == RANGE_PIECE_KEYS {
            return false;
        }
        piece.bytes += item.field_bytes();
        piece.items.push_back(*item);
        *next += 1;
    }
    true
}

/// The length of the result for a key, without reading its value.
fn len_of(view: &View, form: Form, key: &[u8], entry: &Entry) -> usize {
    if form == Form::FromIndex {
        return index_len(key.len(), &numbers_of(entry));
    }
    let rev = entry.rev();
    named(rev, view.store.info(rev)).len
}

fn record_at(view: &View, rev: Rev, mode: ReadMode) -> Result<Bytes, MvccError> {
    Ok(named(rev, view.store.read(rev, mode)?))
}

fn numbers_of(entry: &Entry) -> Numbers {
    Numbers {
        create: entry.create,
        modified: entry.main,
        version: entry.version,
        lease: 0,
    }
}

/// The length of a record without value and lease.
fn index_len(key_bytes: usize, numbers: &Numbers) -> usize {
    let number = |value: i64| match value {
        0 => 0,
        value => 1 + varint_bytes(value as u64),
    };
    let key = match key_bytes {
        0 => 0,
        len => field_bytes(len),
    };
    key + number(numbers.create) + number(numbers.modified) + number(numbers.version)
}

fn put_len(out: &mut Vec<u8>, tag: u8, len: usize) {
    out.push(tag);
    varint::put(out, len as u64);
}

fn put_from_index(out: &mut Vec<u8>, key: &[u8], entry: &Entry) {
    let numbers = numbers_of(entry);
    put_len(out, KVS, index_len(key.len(), &numbers));
    record::encode(out, key, &[], &numbers);
}

fn put_kv(out: &mut Vec<u8>, kv: &KeyValue) {
    put_len(out, KVS, kv.encoded_len());
    kv.encode_raw(out);
}

/// Appends the returned part of a record.
fn put_record(out: &mut Vec<u8>, (tag, form): (u8, Form), item: &Item, data: &Bytes) {
    put_len(out, tag, item.len as usize);
    if form == Form::Record {
        out.extend_from_slice(data);
        return;
    }
    let (key, numbers) = without_value(form, item.rev(), data);
    record::encode(out, key, &[], &numbers);
}

/// The key and numbers of a record that is returned without its value.
fn without_value(form: Form, rev: Rev, data: &[u8]) -> (&[u8], Numbers) {
    let Some(parts) = record::parse(data) else {
        panic!("record {rev} is not a key-value: the memory of this process is damaged");
    };
    let mut numbers = parts.numbers;
    if form == Form::FromIndex {
        numbers.lease = 0;
    }
    (parts.key, numbers)
}

/// The first key after `key`.
pub(crate) fn successor(key: &[u8]) -> Bytes {
    let mut next = Vec::with_capacity(key.len() + 1);
    next.extend_from_slice(key);
    next.push(0);
    Bytes::from(next)
}
