//! An interval tree: an AVL tree over (start, end) whose nodes know the furthest end of the intervals below them
//! (Cormen et al., "Introduction to Algorithms"). Equal intervals share a node.
//!
//! Invariants: the tree is balanced, and `reach` is the furthest end in a subtree.

use bytes::Bytes;
use std::cmp::Ordering;

/// Ranges of keys, each with values.
#[derive(Debug)]
pub(super) struct Intervals<T>(Link<T>);

impl<T> Intervals<T> {
    pub(super) fn new() -> Self {
        Intervals(None)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Lets `edit` change the values of a range, of which there may be none before or after.
    pub(super) fn change<R>(
        &mut self,
        start: Bytes,
        end: Option<Bytes>,
        edit: impl FnOnce(&mut Vec<T>) -> R,
    ) -> R {
        let end = End(end);
        let (root, result) = change(self.0.take(), &Span { start, end }, edit);
        self.0 = root;
        result
    }

    /// Calls `see` with the values of each range that has `key`.
    #[inline]
    pub(super) fn each<'a>(&'a self, key: &[u8], see: &mut impl FnMut(&'a [T])) {
        if !self.is_empty() {
            each(&self.0, key, see);
        }
    }

    /// Checks the invariants.
    #[cfg(test)]
    pub(super) fn check(&self) {
        check(&self.0);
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

/// See [`Intervals::change`]. Returns the new tree.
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

fn each<'a, T>(link: &'a Link<T>, key: &[u8], see: &mut impl FnMut(&'a [T])) {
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
fn check<T>(link: &Link<T>) -> (u8, Option<End>) {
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
