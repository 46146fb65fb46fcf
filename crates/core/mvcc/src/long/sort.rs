//! Long ranges in another order than that of keys.
//!
//! The list of records stands for the result, so memory grows with the number of keys and not with
//! the size of their values. Even an order by value does not hold the values: it compares their
//! first bytes, and reads further only where these are equal.

use super::{Form, Item, LongRange};
use super::{len_of, named, record_at, without_value};
use crate::index::{Entry, KeyRange};
use crate::plan::{self, Plan};
use crate::record;
use crate::select::{Selected, Selection};
use crate::{MvccError, View};
use std::cmp::Ordering;
use std::ops::Range;
use tenet_base::Revision;
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::etcdserverpb::range_request::SortTarget;
use tenet_store::{ReadMode, Rev};

/// Bytes of values that are compared at once to order a range by value; 16 bytes of each value if
/// that is more.
const RANGE_SORT_BYTES: usize = 8 * 1024 * 1024;

/// How many bytes of each value are compared at a time, minimum and maximum.
const BLOCK_BYTES: (usize, usize) = (16, 64 * 1024);

/// A range whose records are listed in the order of the result.
#[derive(Debug)]
pub struct SortedRange {
    at: i64,
    form: Form,
    rest: std::vec::IntoIter<Item>,
    more: bool,
    count: i64,
}

impl SortedRange {
    /// The revision that the range reads.
    #[must_use]
    pub fn revision(&self) -> Revision {
        Revision(self.at)
    }

    /// The number of keys not yet taken.
    #[must_use]
    pub fn keys(&self) -> usize {
        self.rest.len()
    }

    /// The memory that its list takes.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.rest.len() * size_of::<Item>()
    }

    /// The number of keys in the range, whatever the limit.
    pub(crate) fn count(&self) -> i64 {
        self.count
    }

    /// The whole result.
    #[must_use]
    pub fn whole(mut self) -> LongRange {
        self.take(usize::MAX)
    }

    /// The next `keys_max` keys.
    pub(crate) fn take(&mut self, keys_max: usize) -> LongRange {
        let list = match keys_max < self.rest.len() {
            true => self.rest.by_ref().take(keys_max).collect(),
            false => std::mem::take(&mut self.rest).collect(),
        };
        LongRange::of_list(self.at, self.form, list, (self.more, self.count))
    }
}

impl View {
    /// Lists the records of a range in any order. Takes long for many keys. Reads values, and waits
    /// for the disk, only to sort by them.
    ///
    /// # Errors
    /// If the revision is compacted or in the future, or a value cannot be read.
    pub fn sort_range(&self, req: &RangeRequest) -> Result<SortedRange, MvccError> {
        let at = plan::revision_of(req, self.revision, self.compacted)?;
        let range = KeyRange::new(&req.key, &req.range_end);
        let plan = Plan::new(req, at);
        let form = Form::of(&plan);
        let item = |key: &[u8], entry: &Entry| match form {
            Form::FromIndex => Item::new(entry.rev(), len_of(self, form, key, entry)),
            // The store is asked only for those that are left in the end.
            Form::Record | Form::WithoutValue => Item::new(entry.rev(), 0),
        };
        let Selected {
            items: mut list,
            cut,
            count,
        } = Selection::new(&self.tree, range, &plan).run(item);
        if plan.target == SortTarget::Value {
            by_value(self, &plan, &mut list)?;
        }
        let more = cut || list.len() > plan.limit;
        list.truncate(plan.limit);
        list.shrink_to_fit();
        for item in &mut list {
            let rev = item.rev();
            *item = match form {
                Form::FromIndex => break,
                Form::Record => Item::new(rev, named(rev, self.store.info(rev)).len),
                Form::WithoutValue => shortened(self, form, rev)?,
            };
        }
        Ok(SortedRange {
            at,
            form,
            rest: list.into_iter(),
            more,
            count: count as i64,
        })
    }
}

/// A record with its length without the value, which is known only after reading it.
fn shortened(view: &View, form: Form, rev: Rev) -> Result<Item, MvccError> {
    let data = record_at(view, rev, ReadMode::Blocking)?;
    let (key, numbers) = without_value(form, rev, &data);
    let mut record = Vec::new();
    record::encode(&mut record, key, &[], &numbers);
    Ok(Item::new(rev, record.len()))
}

/// Sorts by value; equal values stay in key order.
fn by_value(view: &View, plan: &Plan, items: &mut [Item]) -> Result<(), MvccError> {
    // Runs of records whose values are equal up to an offset.
    let mut runs: Vec<(Range<usize>, usize)> = vec![(0..items.len(), 0)];
    while let Some((run, skip)) = runs.pop() {
        let start = run.start;
        let blocks = sort_run(view, plan, &mut items[run], skip)?;
        let mut from = 0;
        while from < blocks.order.len() {
            let same = blocks.run_from(from);
            // A block that is not full ends its value.
            if same.len() > 1 && blocks.get(from).len() == blocks.block_bytes {
                let run = start + same.start..start + same.end;
                runs.push((run, skip + blocks.block_bytes));
            }
            from = same.end;
        }
    }
    Ok(())
}

/// One block of each value in a run.
struct Blocks {
    bytes: Vec<u8>,
    ends: Vec<usize>,
    block_bytes: usize,
    /// The numbers of the values, sorted.
    order: Vec<u32>,
}

impl Blocks {
    fn number(&self, number: usize) -> &[u8] {
        let start = match number {
            0 => 0,
            number => self.ends[number - 1],
        };
        &self.bytes[start..self.ends[number]]
    }

    /// The block at a position of the sorted order.
    fn get(&self, at: usize) -> &[u8] {
        self.number(self.order[at] as usize)
    }

    /// The positions from `from` on with equal blocks.
    fn run_from(&self, from: usize) -> Range<usize> {
        let mut end = from + 1;
        while end < self.order.len() && self.get(end) == self.get(from) {
            end += 1;
        }
        from..end
    }
}

/// Sorts a run by one block of each value, at offset `skip`.
fn sort_run(view: &View, plan: &Plan, run: &mut [Item], skip: usize) -> Result<Blocks, MvccError> {
    let share = RANGE_SORT_BYTES / run.len().max(1);
    let mut blocks = Blocks {
        bytes: Vec::new(),
        ends: Vec::with_capacity(run.len()),
        block_bytes: share.clamp(BLOCK_BYTES.0, BLOCK_BYTES.1),
        order: (0..run.len() as u32).collect(),
    };
    for item in &*run {
        let data = record_at(view, item.rev(), ReadMode::Blocking)?;
        let Some(parts) = record::parse(&data) else {
            panic!(
                "record {} is not a key-value: the memory of this process is damaged",
                item.rev()
            );
        };
        let rest = parts.value.get(skip..).unwrap_or_default();
        let block = &rest[..rest.len().min(blocks.block_bytes)];
        blocks.bytes.extend_from_slice(block);
        blocks.ends.push(blocks.bytes.len());
    }
    let mut order = std::mem::take(&mut blocks.order);
    let compare = |a: &u32, b: &u32| -> Ordering {
        blocks.number(*a as usize).cmp(blocks.number(*b as usize))
    };
    plan.sort(&mut order, compare);
    let sorted: Vec<Item> = order.iter().map(|&at| run[at as usize]).collect();
    run.copy_from_slice(&sorted);
    blocks.order = order;
    Ok(blocks)
}
