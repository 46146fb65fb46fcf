//! Finds the watches that are interested in a key.
//!
//! Single keys are in an ordered map, ranges in an interval tree: an AVL tree over (start, end)
//! whose nodes know the furthest end of the intervals below them (Cormen et al., "Introduction to
//! Algorithms", section on interval trees). Interests in the same range share a node. So the cost
//! of a change depends on the interests in its key, hardly on how many others there are.
//!
//! Invariants: the tree is balanced, and `reach` is the furthest end in a subtree. This module does
//! not know what an interest belongs to.

use bytes::Bytes;
use std::cmp::Ordering;
use std::collections::btree_map::{BTreeMap, Entry};

/// The keys that a watch covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Interest {
    /// One key.
    Key(Bytes),
    /// All keys from the first one up to but not including the second; to the end if there is none.
    Range(Bytes, Option<Bytes>),
}

impl Interest {
    /// Whether it includes `key`.
    #[must_use]
    pub fn covers(&self, key: &[u8]) -> bool {
        match self {
            Interest::Key(wanted) => wanted == key,
            Interest::Range(start, end) => {
                &start[..] <= key && end.as_ref().is_none_or(|end| key < &end[..])
            }
        }
    }
}

/// An index of interests by key. Each has a small value chosen by the caller.
#[derive(Debug)]
pub struct InterestIndex<T> {
    keys: BTreeMap<Bytes, Vec<T>>,
    ranges: Link<T>,
}

impl<T> Default for InterestIndex<T> {
    fn default() -> Self {
        InterestIndex {
            keys: BTreeMap::new(),
            ranges: None,
        }
    }
}

impl<T: Copy + PartialEq> InterestIndex<T> {
    /// Adds an interest.
    pub fn add(&mut self, interest: &Interest, value: T) {
        self.push(interest, value);
    }

    /// The same. Returns its position among the equal interests.
    pub fn push(&mut self, interest: &Interest, value: T) -> usize {
        self.change(interest, |values| {
            values.push(value);
            values.len() - 1
        })
    }

    /// Removes an interest, after a search among the equal ones.
    ///
    /// # Panics
    /// If it was not added: its watch would then miss events, or get them for ever.
    pub fn remove(&mut self, interest: &Interest, value: T) {
        let position = self.change(interest, |values| {
            values.iter().position(|there| *there == value)
        });
        self.swap_remove(interest, value, position.unwrap_or(usize::MAX));
    }

    /// Removes an interest without that search. Returns the value that has taken its position.
    ///
    /// # Panics
    /// If it is not at this position.
    pub fn swap_remove(&mut self, interest: &Interest, value: T, position: usize) -> Option<T> {
        self.change(interest, |values| {
            assert!(
                values.get(position) == Some(&value),
                "an interest in {interest:?} was removed, but does not exist"
            );
            values.swap_remove(position);
            values.get(position).copied()
        })
    }

    /// Lets `edit` change the values of an interest, of which there may be none before or after.
    fn change<R>(&mut self, interest: &Interest, edit: impl FnOnce(&mut Vec<T>) -> R) -> R {
        let result;
        match interest {
            Interest::Key(key) => {
                let mut values = match self.keys.entry(key.clone()) {
                    Entry::Occupied(values) => values,
                    Entry::Vacant(none) => none.insert_entry(Vec::new()),
                };
                result = edit(values.get_mut());
                if values.get().is_empty() {
                    values.remove();
                }
            }
            Interest::Range(start, end) => {
                let (start, end) = (start.clone(), End(end.clone()));
                (self.ranges, result) = change(self.ranges.take(), &Span { start, end }, edit);
            }
        }
        result
    }

    /// Calls `see` with the value of every interest that covers `key`.
    pub fn each(&self, key: &[u8], mut see: impl FnMut(T)) {
        self.each_group(key, |values| values.iter().copied().for_each(&mut see));
    }

    /// Like [`InterestIndex::each`], but once for all equal interests. No group is empty.
    pub fn each_group(&self, key: &[u8], mut see: impl FnMut(&[T])) {
        if let Some(values) = self.keys.get(key) {
            see(values);
        }
        each(&self.ranges, key, &mut see);
    }
}

/// The exclusive end of a range; `None` is after every key.
#[derive(Clone, Debug, PartialEq, Eq)]
struct End(Option<Bytes>);

impl End {
    fn is_behind(&self, key: &[u8]) -> bool {
        self.0.as_ref().is_none_or(|end| key < &end[..])
    }
}

impl Ord for End {
    fn cmp(&self, other: &Self) -> Ordering {
        match (&self.0, &other.0) {
            (Some(one), Some(other)) => one.cmp(other),
            (one, other) => one.is_none().cmp(&other.is_none()),
        }
    }
}

impl PartialOrd for End {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Span {
    start: Bytes,
    end: End,
}

#[derive(Debug)]
struct Node<T> {
    span: Span,
    values: Vec<T>,
    /// The furthest end in this subtree.
    reach: End,
    height: u8,
    left: Link<T>,
    right: Link<T>,
}

type Link<T> = Option<Box<Node<T>>>;

fn height<T>(link: &Link<T>) -> u8 {
    link.as_ref().map_or(0, |node| node.height)
}

impl<T> Node<T> {
    /// Recomputes the fields that depend on the subtree.
    fn update(&mut self) {
        self.height = 1 + height(&self.left).max(height(&self.right));
        let below = [&self.left, &self.right].into_iter().flatten();
        let reach = below
            .map(|child| &child.reach)
            .chain([&self.span.end])
            .max();
        self.reach = reach.expect("at least the node's own").clone();
    }

    /// The height of the left subtree minus that of the right one.
    fn tilt(&self) -> i16 {
        i16::from(height(&self.left)) - i16::from(height(&self.right))
    }
}

fn rotate_right<T>(mut node: Box<Node<T>>) -> Box<Node<T>> {
    let mut top = node.left.take().expect("the higher side");
    node.left = top.right.take();
    node.update();
    top.right = Some(node);
    top.update();
    top
}

fn rotate_left<T>(mut node: Box<Node<T>>) -> Box<Node<T>> {
    let mut top = node.right.take().expect("the higher side");
    node.right = top.left.take();
    node.update();
    top.left = Some(node);
    top.update();
    top
}

/// Restores the balance and the derived fields of a node after the height of one subtree changed by
/// one.
fn balance<T>(mut node: Box<Node<T>>) -> Box<Node<T>> {
    node.update();
    match node.tilt() {
        2.. => {
            let left = node.left.take().expect("the higher side");
            let left = if left.tilt() < 0 {
                rotate_left(left)
            } else {
                left
            };
            node.left = Some(left);
            rotate_right(node)
        }
        ..=-2 => {
            let right = node.right.take().expect("the higher side");
            let right = if right.tilt() > 0 {
                rotate_right(right)
            } else {
                right
            };
            node.right = Some(right);
            rotate_left(node)
        }
        _ => node,
    }
}

/// [`InterestIndex::change`] for a range. Returns the new tree.
fn change<T, R>(link: Link<T>, span: &Span, edit: impl FnOnce(&mut Vec<T>) -> R) -> (Link<T>, R) {
    let mut node = link.unwrap_or_else(|| {
        Box::new(Node {
            reach: span.end.clone(),
            span: span.clone(),
            values: Vec::new(),
            height: 1,
            left: None,
            right: None,
        })
    });
    let result;
    match span.cmp(&node.span) {
        Ordering::Less => (node.left, result) = change(node.left.take(), span, edit),
        Ordering::Greater => (node.right, result) = change(node.right.take(), span, edit),
        Ordering::Equal => {
            result = edit(&mut node.values);
            if node.values.is_empty() {
                return (join(node.left.take(), node.right.take()), result);
            }
        }
    }
    (Some(balance(node)), result)
}

/// Joins two trees whose heights differ by at most one; everything in the first is before the
/// second.
fn join<T>(left: Link<T>, right: Link<T>) -> Link<T> {
    let Some(right) = right else {
        return left;
    };
    let (rest, mut first) = take_first(right);
    first.left = left;
    first.right = rest;
    Some(balance(first))
}

fn take_first<T>(mut node: Box<Node<T>>) -> (Link<T>, Box<Node<T>>) {
    match node.left.take() {
        None => (node.right.take(), node),
        Some(left) => {
            let (rest, first) = take_first(left);
            node.left = rest;
            (Some(balance(node)), first)
        }
    }
}

fn each<T>(link: &Link<T>, key: &[u8], see: &mut impl FnMut(&[T])) {
    let Some(node) = link else { return };
    if !node.reach.is_behind(key) {
        return;
    }
    each(&node.left, key, see);
    if &node.span.start[..] <= key {
        if node.span.end.is_behind(key) {
            see(&node.values);
        }
        each(&node.right, key, see);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(link: &Link<u32>) -> (u8, Option<End>) {
        let Some(node) = link else { return (0, None) };
        let ((left, left_reach), (right, right_reach)) = (check(&node.left), check(&node.right));
        assert!(
            left.abs_diff(right) <= 1,
            "out of balance: {left} and {right}"
        );
        assert_eq!(node.height, 1 + left.max(right));
        assert!(!node.values.is_empty());
        let reach = left_reach.max(right_reach).max(Some(node.span.end.clone()));
        assert_eq!(Some(&node.reach), reach.as_ref());
        for (child, order) in [
            (&node.left, Ordering::Less),
            (&node.right, Ordering::Greater),
        ] {
            let Some(child) = child else { continue };
            assert_eq!(child.span.cmp(&node.span), order);
        }
        (node.height, reach)
    }

    fn any_key() -> impl Strategy<Value = Bytes> {
        proptest::collection::vec(b'a'..b'e', 1..4).prop_map(Bytes::from)
    }

    fn any_interest() -> impl Strategy<Value = Interest> {
        prop_oneof![
            any_key().prop_map(Interest::Key),
            (any_key(), proptest::option::of(any_key()))
                .prop_map(|(start, end)| Interest::Range(start, end)),
        ]
    }

    proptest! {
        #[test]
        fn it_finds_what_a_list_finds(
            interests in proptest::collection::vec(any_interest(), 1..80),
            gone in proptest::collection::vec(any::<proptest::sample::Index>(), 0..80),
            keys in proptest::collection::vec(any_key(), 20),
        ) {
            let mut index = InterestIndex::default();
            let mut list = Vec::new();
            for (number, interest) in (0u32..).zip(&interests) {
                index.add(interest, number);
                check(&index.ranges);
                list.push((number, interest.clone()));
            }
            for gone in gone {
                if list.is_empty() { break; }
                let (number, interest) = list.swap_remove(gone.index(list.len()));
                index.remove(&interest, number);
                check(&index.ranges);
            }
            for key in keys {
                let mut found = Vec::new();
                index.each(&key, |number| found.push(number));
                found.sort_unstable();
                let mut wanted: Vec<u32> = list
                    .iter()
                    .filter(|(_, interest)| interest.covers(&key))
                    .map(|(number, _)| *number)
                    .collect();
                wanted.sort_unstable();
                prop_assert_eq!(found, wanted);
            }
            for (number, interest) in list.drain(..) {
                index.remove(&interest, number);
            }
            prop_assert!(index.keys.is_empty() && index.ranges.is_none());
        }
    }

    #[test]
    #[should_panic(expected = "does not exist")]
    fn what_was_not_added_cannot_be_removed() {
        let mut index = InterestIndex::default();
        index.add(&Interest::Key(Bytes::from("a")), 1u32);
        index.remove(&Interest::Key(Bytes::from("a")), 2);
    }
}
