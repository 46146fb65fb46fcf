//! The keys of a node, packed so that a search or a copy follows no pointer for each of them.
//!
//! Invariants: they ascend strictly and all have the prefix, which may be shorter than it could be.

use std::cmp::Ordering;
use std::ops::Range;
use tenet_base::cache_lines::{lines, load, load_bytes};
use tenet_base::key_head::{common_len, head};

/// The processor reads ahead by itself in more.
const LOADED_BYTES_MAX: usize = 1024;

#[derive(Clone, Debug, Default)]
pub(super) struct Keys {
    /// The prefix, and then the rest of each key.
    bytes: Vec<u8>,
    prefix_len: usize,
    rests: Vec<Rest>,
}

/// What follows the prefix in a key.
#[derive(Clone, Copy, Debug)]
struct Rest {
    head: u64,
    /// Where it ends among the bytes.
    end: usize,
}

impl Keys {
    pub(super) fn len(&self) -> usize {
        self.rests.len()
    }

    /// The bytes that they would have without a prefix.
    pub(super) fn whole_bytes(&self) -> usize {
        self.bytes.len() - self.prefix_len + self.len() * self.prefix_len
    }

    pub(super) fn get(&self, at: usize) -> Vec<u8> {
        [self.prefix(), self.rest(at)].concat()
    }

    fn prefix(&self) -> &[u8] {
        &self.bytes[..self.prefix_len]
    }

    fn start(&self, at: usize) -> usize {
        let before = self.rests[..at].last();
        before.map_or(self.prefix_len, |rest| rest.end)
    }

    fn rest(&self, at: usize) -> &[u8] {
        &self.bytes[self.start(at)..self.rests[at].end]
    }

    /// Reads the start of each of its blocks. The result has no meaning.
    pub(super) fn load_starts(&self) -> usize {
        let byte = self.bytes.first().map_or(0, |byte| usize::from(*byte));
        byte ^ self.rests.first().map_or(0, |rest| rest.end)
    }

    /// Loads what every search reads into the cache.
    pub(super) fn load_heads(&self) {
        load(lines(&self.rests), |rest| rest.end);
    }

    /// Loads the bytes that a change is likely to move.
    pub(super) fn load_bytes(&self) {
        load_bytes(lines(&self.bytes[..self.bytes.len().min(LOADED_BYTES_MAX)]));
    }

    /// The number of a key, or as an error that of the first one above it.
    pub(super) fn find(&self, key: &[u8]) -> Result<usize, usize> {
        let Some(rest) = key.strip_prefix(self.prefix()) else {
            return Err(if key < self.prefix() { 0 } else { self.len() });
        };
        let wanted = head(rest);
        let mut low = self.rests.partition_point(|own| own.head < wanted);
        let ties = self.rests[low..].iter();
        let mut high = low + ties.take_while(|own| own.head == wanted).count();
        while low < high {
            let middle = low.midpoint(high);
            match self.rest(middle).cmp(rest) {
                Ordering::Less => low = middle + 1,
                Ordering::Equal => return Ok(middle),
                Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    /// The number of keys up to this one.
    pub(super) fn rank(&self, key: &[u8]) -> usize {
        self.find(key).map_or_else(|above| above, |at| at + 1)
    }

    /// Inserts a key that belongs there.
    pub(super) fn insert(&mut self, at: usize, key: &[u8]) {
        if self.rests.is_empty() {
            (self.bytes, self.prefix_len) = (key.to_vec(), key.len());
        } else if !key.starts_with(self.prefix()) {
            *self = self.part(0..self.len(), common_len(self.prefix(), key));
        }
        let (rest, start, len) = (&key[self.prefix_len..], self.start(at), self.bytes.len());
        self.bytes.extend_from_slice(rest);
        self.bytes.copy_within(start..len, start + rest.len());
        self.bytes[start..][..rest.len()].copy_from_slice(rest);
        let (head, end) = (head(rest), start);
        self.rests.insert(at, Rest { head, end });
        for moved in &mut self.rests[at..] {
            moved.end += rest.len();
        }
    }

    /// Appends a key that is above all others.
    pub(super) fn push(&mut self, key: &[u8]) {
        self.insert(self.len(), key);
    }

    pub(super) fn remove(&mut self, at: usize) {
        self.remove_many(at..at + 1);
    }

    pub(super) fn remove_many(&mut self, numbers: Range<usize>) {
        let span = self.start(numbers.start)..self.start(numbers.end);
        for moved in &mut self.rests[numbers.end..] {
            moved.end -= span.len();
        }
        self.rests.drain(numbers);
        self.bytes.drain(span);
    }

    /// A copy of one or more of them, with the longest prefix.
    pub(super) fn slice(&self, numbers: Range<usize>) -> Keys {
        let more = common_len(self.rest(numbers.start), self.rest(numbers.end - 1));
        self.part(numbers, self.prefix_len + more)
    }

    /// The same with a prefix of any length that they have in common.
    fn part(&self, numbers: Range<usize>, prefix_len: usize) -> Keys {
        let added = self.prefix().get(prefix_len..).unwrap_or_default();
        let cut = prefix_len.saturating_sub(self.prefix_len);
        let rest_bytes = self.start(numbers.end) - self.start(numbers.start);
        let rest_bytes = rest_bytes + numbers.len() * added.len() - numbers.len() * cut;
        let mut bytes = Vec::with_capacity(prefix_len + rest_bytes);
        bytes.extend_from_slice(&self.get(numbers.start)[..prefix_len]);
        let rests = Vec::from_iter(numbers.map(|at| {
            let start = bytes.len();
            bytes.extend_from_slice(added);
            bytes.extend_from_slice(&self.rest(at)[cut..]);
            Rest {
                head: head(&bytes[start..]),
                end: bytes.len(),
            }
        }));
        Keys {
            bytes,
            prefix_len,
            rests,
        }
    }
}
