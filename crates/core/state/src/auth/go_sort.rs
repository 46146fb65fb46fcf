//! Go's `sort.Sort`, for lists that etcd sorts by a part of their items.
//!
//! It is not stable: the order of equal items depends on every exchange. So this exchanges what
//! Go 1.26 does. Up to 12 items are sorted by insertion, longer lists by a pattern-defeating
//! quicksort (Peters, arXiv 2106.05123).

/// Up to this length, lists are sorted by insertion.
const INSERTION_MAX: usize = 12;

/// From this length on, the pivot is a median of medians, and a list that is almost sorted is
/// finished by insertion.
const LONG: usize = 50;

/// The number of exchanges that choosing the pivot of a long list takes if the list is descending.
const DESCENDING: usize = 12;

/// Sorts items into the order that Go gives them.
pub(crate) fn sort<T>(items: &mut [T], less: impl Fn(&T, &T) -> bool) {
    let bad_pivots_max = items.len().bit_width();
    quicksort(items, None, bad_pivots_max, &less);
}

/// Sorts a part of the list. No item of it is less than `before`, the item before the part.
fn quicksort<'a, T>(
    mut items: &'a mut [T],
    mut before: Option<&'a T>,
    mut bad_pivots_max: u32,
    less: &impl Fn(&T, &T) -> bool,
) {
    let (mut balanced, mut in_place) = (true, true);
    while items.len() > INSERTION_MAX {
        if bad_pivots_max == 0 {
            return heap_sort(items, less);
        }
        if !balanced {
            scatter(items);
            bad_pivots_max -= 1;
        }
        let (mut pivot, exchanges) = choose_pivot(items, less);
        if exchanges == DESCENDING {
            items.reverse();
            pivot = items.len() - 1 - pivot;
        }
        let ascending = exchanges == 0 || exchanges == DESCENDING;
        if balanced && in_place && ascending && finish(items, less) {
            return;
        }
        items.swap(0, pivot);
        if before.is_some_and(|before| !less(before, &items[0])) {
            let (equal, _) = partition(items, |item, pivot| !less(pivot, item));
            items = &mut items[equal + 1..];
            continue;
        }
        let lower;
        (lower, in_place) = partition(items, less);
        items.swap(0, lower);
        balanced = lower.min(items.len() - lower) >= items.len() / 8;
        let (left, rest) = items.split_at_mut(lower);
        let (pivot, right) = rest.split_at_mut(1);
        if left.len() <= right.len() {
            quicksort(left, before, bad_pivots_max, less);
            (items, before) = (right, pivot.first());
        } else {
            quicksort(right, pivot.first(), bad_pivots_max, less);
            items = left;
        }
    }
    for end in 1..=items.len() {
        sink_last(&mut items[..end], less);
    }
}

/// Moves the items that belong to the left of the others there, by comparing each with the pivot,
/// the first item, which stays. Returns their number, and whether they were there already.
fn partition<T>(items: &mut [T], is_left: impl Fn(&T, &T) -> bool) -> (usize, bool) {
    let (pivot, items) = items.split_at_mut(1);
    let is_left = |item: &T| is_left(item, &pivot[0]);
    let (mut start, mut end) = (0, items.len());
    let mut in_place = true;
    loop {
        while start < end && is_left(&items[start]) {
            start += 1;
        }
        while start < end && !is_left(&items[end - 1]) {
            end -= 1;
        }
        if start == end {
            return (start, in_place);
        }
        items.swap(start, end - 1);
        (start, end) = (start + 1, end - 1);
        in_place = false;
    }
}

/// Returns the index of the pivot, and how many exchanges would have sorted the candidates.
fn choose_pivot<T>(items: &[T], less: &impl Fn(&T, &T) -> bool) -> (usize, usize) {
    let mut exchanges = 0;
    let mut ordered = |a: usize, b: usize| {
        if less(&items[b], &items[a]) {
            exchanges += 1;
            return (b, a);
        }
        (a, b)
    };
    let mut median = |a, b, c| {
        let (a, b) = ordered(a, b);
        let (b, _) = ordered(b, c);
        ordered(a, b).1
    };
    let quarter = items.len() / 4;
    let mut candidates = [quarter, 2 * quarter, 3 * quarter];
    if items.len() >= LONG {
        candidates = candidates.map(|middle| median(middle - 1, middle, middle + 1));
    }
    let [a, b, c] = candidates;
    (median(a, b, c), exchanges)
}

/// Tries to sort a list that is probably sorted but for a few items. Returns whether it is sorted.
fn finish<T>(items: &mut [T], less: &impl Fn(&T, &T) -> bool) -> bool {
    const MISPLACED_MAX: usize = 5;
    let mut sorted = 1;
    for _ in 0..MISPLACED_MAX {
        while sorted < items.len() && !less(&items[sorted], &items[sorted - 1]) {
            sorted += 1;
        }
        if sorted == items.len() {
            return true;
        }
        if items.len() < LONG {
            return false;
        }
        items.swap(sorted - 1, sorted);
        sink_last(&mut items[..sorted], less);
        raise_first(&mut items[sorted..], less);
    }
    false
}

/// Moves the last item down to its place among the others, which are sorted.
fn sink_last<T>(items: &mut [T], less: &impl Fn(&T, &T) -> bool) {
    for i in (1..items.len()).rev() {
        if !less(&items[i], &items[i - 1]) {
            return;
        }
        items.swap(i - 1, i);
    }
}

/// Moves the first item up until the next one is not less.
fn raise_first<T>(items: &mut [T], less: &impl Fn(&T, &T) -> bool) {
    for i in 1..items.len() {
        if !less(&items[i], &items[i - 1]) {
            return;
        }
        items.swap(i - 1, i);
    }
}

/// Exchanges three items in the middle with others, to break the pattern that led to a bad pivot.
fn scatter<T>(items: &mut [T]) {
    let length = items.len();
    let mut random = length as u64;
    let middle = length / 4 * 2;
    for i in middle - 1..=middle + 1 {
        // Xorshift (Marsaglia, "Xorshift RNGs").
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        let other = (random % (1 << length.bit_width())) as usize;
        items.swap(
            i,
            if other < length {
                other
            } else {
                other - length
            },
        );
    }
}

fn heap_sort<T>(items: &mut [T], less: &impl Fn(&T, &T) -> bool) {
    for root in (0..items.len() / 2).rev() {
        sift_down(items, root, less);
    }
    for last in (0..items.len()).rev() {
        items.swap(0, last);
        sift_down(&mut items[..last], 0, less);
    }
}

/// Moves an item of a heap down until no child is greater.
fn sift_down<T>(heap: &mut [T], mut root: usize, less: &impl Fn(&T, &T) -> bool) {
    loop {
        let mut child = 2 * root + 1;
        if child + 1 < heap.len() && less(&heap[child], &heap[child + 1]) {
            child += 1;
        }
        if child >= heap.len() || !less(&heap[root], &heap[child]) {
            return;
        }
        heap.swap(root, child);
        root = child;
    }
}
