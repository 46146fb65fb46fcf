//! Picks the keys of a sorted or filtered range from the index.
//!
//! Locks, elections and queues ask for the first or the last of many keys, some of them inside a write.
//! So with a limit only about that many keys are held, and in key order only they are visited.
//!
//! Invariant: keys that are equal in the sort target stay in ascending order, also in a descending result.

use crate::index::{Entry, KeyRange, Tree};
use crate::plan::{Order, Plan};
use std::ops::ControlFlow;
use tenet_proto::etcdserverpb::range_request::SortTarget;

/// Keys that are collected beyond twice the limit before they are sorted, so that a sort is worth its call.
const SPARE_KEYS: usize = if cfg!(test) { 1 } else { 30 };

/// The keys of a result, in its order. To be sorted by value, all of them in key order.
pub(crate) struct Selected<T> {
    pub(crate) items: Vec<T>,
    /// Whether the limit has left out others.
    pub(crate) cut: bool,
    /// The number of keys in the range, whatever the filters and the limit.
    pub(crate) count: u64,
}

/// A range that is to be sorted or filtered.
pub(crate) struct Selection<'a> {
    tree: &'a Tree,
    range: KeyRange<'a>,
    plan: &'a Plan,
    /// The number of live keys at the start of the range that cannot be in the result.
    skipped: u64,
}

impl<'a> Selection<'a> {
    pub(crate) fn new(tree: &'a Tree, range: KeyRange<'a>, plan: &'a Plan) -> Self {
        let skipped = match plan.wants_last_keys() {
            true => tree.count(range, plan.at).saturating_sub(plan.limit as u64),
            false => 0,
        };
        Selection {
            tree,
            range,
            plan,
            skipped,
        }
    }

    /// Calls `see` with each key that has to be examined, and whether it is alive and passes the filters.
    /// Ends with `Break(None)` if the limit makes the rest of the range irrelevant.
    pub(crate) fn examine<B>(
        &self,
        mut see: impl FnMut(&[u8], &Entry, bool) -> ControlFlow<B>,
    ) -> ControlFlow<Option<B>> {
        let plan = self.plan;
        let mut left = match (plan.order, plan.target) {
            // A sort target without a sort order only sorts the keys up to the limit, and one more.
            (Order::Natural, _) => plan.limit.saturating_add(1),
            (Order::Explicit { descending: false }, SortTarget::Key) => plan.limit,
            (Order::Explicit { .. }, _) => usize::MAX,
        };
        let see = |key: &[u8], entry: &Entry| {
            let is_admitted = !entry.tombstone && plan.filters.admit(entry);
            if is_admitted && left == 0 {
                return ControlFlow::Break(None);
            }
            left -= usize::from(is_admitted);
            see(key, entry, is_admitted).map_break(Some)
        };
        self.tree
            .visit_after(self.range, plan.at, self.skipped, see)
    }

    /// Returns what `make` has made of each key of the result. It may be called for others, too.
    pub(crate) fn run<T>(&self, mut make: impl FnMut(&[u8], &Entry) -> T) -> Selected<T> {
        let (mut lowest, mut count) = (Lowest::new(self.plan), self.skipped);
        let ended = self.examine(|key, entry, is_admitted| {
            count += u64::from(!entry.tombstone);
            if is_admitted {
                lowest.offer(self.rank(entry, count), || make(key, entry));
            }
            ControlFlow::<()>::Continue(())
        });
        if ended.is_break() {
            count = self.tree.count(self.range, self.plan.at);
        }
        lowest.trim();
        Selected {
            cut: self.skipped > 0 || ended.is_break() || lowest.bound.is_some(),
            items: lowest.items.into_iter().map(|(_, item)| item).collect(),
            count,
        }
    }

    /// The lower it is, the earlier the key is in the result. `position` is its place in key order.
    fn rank(&self, entry: &Entry, position: u64) -> i64 {
        let ascending = match self.plan.target {
            SortTarget::Key => position as i64,
            SortTarget::Version => entry.version,
            SortTarget::Create => entry.create,
            SortTarget::Mod => entry.main,
            SortTarget::Value => return 0,
        };
        match self.plan.is_descending() {
            true => !ascending,
            false => ascending,
        }
    }
}

/// The items of the lowest ranks. Among equal ones the earlier wins.
struct Lowest<T> {
    items: Vec<(i64, T)>,
    limit: usize,
    /// The lowest rank that is of no use, once an item was dropped.
    bound: Option<i64>,
}

impl<T> Lowest<T> {
    fn new(plan: &Plan) -> Self {
        Lowest {
            items: Vec::new(),
            limit: match plan.target {
                SortTarget::Value => usize::MAX,
                _ => plan.limit,
            },
            bound: None,
        }
    }

    fn len_max(&self) -> usize {
        self.limit.saturating_mul(2).saturating_add(SPARE_KEYS)
    }

    #[inline]
    fn offer(&mut self, rank: i64, make: impl FnOnce() -> T) {
        if self.bound.is_none_or(|bound| rank < bound) {
            self.items.push((rank, make()));
            if self.items.len() == self.len_max() {
                self.trim();
            }
        }
    }

    fn trim(&mut self) {
        self.items.sort_by_key(|(rank, _)| *rank);
        if self.items.len() > self.limit {
            self.items.truncate(self.limit);
            self.bound = self.items.last().map(|(rank, _)| *rank);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::rc::Rc;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;
    use tenet_proto::etcdserverpb::RangeRequest;
    use tenet_proto::etcdserverpb::range_request::SortOrder;
    use tenet_store::Rev;

    const ALL: KeyRange<'static> = KeyRange::From(&[], None);

    /// Looks up, filters and sorts all keys of one byte in a range.
    fn plainly(tree: &Tree, keys: std::ops::Range<u8>, plan: &Plan) -> (Vec<u8>, bool, u64) {
        let all = keys.filter_map(|key| Some((key, tree.find(&[key], plan.at)?)));
        let mut all = Vec::from_iter(all.filter(|(_, entry)| !entry.tombstone));
        let count = all.len() as u64;
        all.retain(|(_, entry)| plan.filters.admit(entry));
        if plan.order == Order::Natural {
            all.truncate(plan.limit.saturating_add(1));
        }
        let target = |(key, entry): &(u8, Entry)| {
            [i64::from(*key), entry.version, entry.create, entry.main][plan.target as usize]
        };
        plan.sort(&mut all, |a, b| target(a).cmp(&target(b)));
        let keys = all.iter().map(|(key, _)| *key).take(plan.limit);
        (keys.collect(), all.len() > plan.limit, count)
    }

    #[test]
    fn it_picks_the_keys_that_sorting_all_of_them_would() {
        let (mut tree, mut rng) = (crate::index::TreeWriter::default(), SplitMix64::new(1));
        let mut below = |bound: i64| rng.below(bound as u64) as i64;
        for main in 2..3_000 {
            let (first, deletes) = (below(100) as u8, below(4) == 0);
            for (key, sub) in (first..first + below(12) as u8).zip(0..) {
                if !deletes {
                    tree.put(&[key], Rev::new(main, sub), None);
                } else if tree.head(&[key]).is_some() {
                    tree.delete(&[key], Rev::new(main, sub), None);
                }
            }
            let request = RangeRequest {
                limit: below(4) * below(9),
                sort_order: below(3) as i32,
                sort_target: below(4) as i32,
                min_mod_revision: below(2) * (main - below(30)),
                ..RangeRequest::default()
            };
            let plan = Plan::new(&request, main - below(2) * below(20));
            let (from, to) = ([below(50) as u8], [below(200) as u8]);
            let selection = Selection::new(&tree, KeyRange::From(&from, Some(&to)), &plan);
            let Selected { items, cut, count } = selection.run(|key, _| key.to_vec()[0]);
            let expected = plainly(&tree, from[0]..to[0], &plan);
            assert_eq!((items, cut, count), expected, "{plan:?}");
        }
    }

    #[test]
    fn a_limit_bounds_the_keys_that_are_held_and_in_key_order_those_that_are_examined() {
        let mut tree = crate::index::TreeWriter::default();
        for main in 1..=1_000i64 {
            tree.put(&main.to_be_bytes(), Rev::new(main, 0), None);
        }
        for (order, target, min_mod_revision, expected) in [
            (SortOrder::Descend, SortTarget::Key, 0, 3),
            (SortOrder::Ascend, SortTarget::Key, 11, 13),
            (SortOrder::Descend, SortTarget::Create, 0, 1_000),
        ] {
            let request = RangeRequest {
                limit: 3,
                sort_order: order.into(),
                sort_target: target.into(),
                min_mod_revision,
                ..RangeRequest::default()
            };
            let plan = Plan::new(&request, 1_000);
            let (selection, mut examined) = (Selection::new(&tree, ALL, &plan), 0);
            let _: ControlFlow<Option<()>> = selection.examine(|_, _, _| {
                examined += 1;
                ControlFlow::Continue(())
            });
            assert_eq!(examined, expected);
            let item = Rc::new(());
            selection.run(|_, _| {
                assert!(Rc::strong_count(&item) <= Lowest::<()>::new(&plan).len_max().min(10));
                Rc::clone(&item)
            });
        }
    }
}
