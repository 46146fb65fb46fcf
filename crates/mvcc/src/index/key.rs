//! Keys as stored in the index, and ranges of keys.

use bytes::{BufMut, Bytes};
use std::cmp::Ordering;
use std::ops::Range;
use tenet_base::key_head::common_len;

/// A key of a leaf: the leaf's common prefix and the rest.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeyRef<'a> {
    pub(super) prefix: &'a [u8],
    pub(super) rest: &'a [u8],
}

impl<'a> KeyRef<'a> {
    pub(crate) fn of(key: &'a [u8]) -> Self {
        KeyRef {
            prefix: &[],
            rest: key,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.prefix.len() + self.rest.len()
    }

    /// The length of the common prefix of both keys.
    pub(crate) fn common_len(&self, other: &KeyRef<'_>) -> usize {
        let (short, long) = match self.prefix.len() <= other.prefix.len() {
            true => (self, other),
            false => (other, self),
        };
        let common = short.common_with(long.prefix);
        if common < long.prefix.len() {
            return common;
        }
        common + common_len(&short.rest[common - short.prefix.len()..], long.rest)
    }

    /// The length of the common prefix with `key`.
    #[inline]
    pub(crate) fn common_with(&self, key: &[u8]) -> usize {
        let common = common_len(self.prefix, key);
        if common < self.prefix.len() {
            return common;
        }
        common + common_len(self.rest, &key[common..])
    }

    /// Appends part of the key's bytes.
    #[inline]
    pub(crate) fn copy_part(&self, part: Range<usize>, out: &mut impl BufMut) {
        let split = self.prefix.len();
        let (start, end) = (part.start, part.end);
        if start < split {
            out.put_slice(&self.prefix[start..end.min(split)]);
        }
        out.put_slice(&self.rest[start.max(split) - split..end.max(split) - split]);
    }

    pub(crate) fn to_bytes(self) -> Bytes {
        let mut key = Vec::with_capacity(self.len());
        self.copy_part(0..self.len(), &mut key);
        Bytes::from(key)
    }

    pub(crate) fn to_vec(self) -> Vec<u8> {
        let mut key = Vec::with_capacity(self.len());
        self.copy_part(0..self.len(), &mut key);
        key
    }

    pub(crate) fn cmp_bytes(&self, key: &[u8]) -> Ordering {
        let split = self.prefix.len().min(key.len());
        let (front, back) = key.split_at(split);
        self.prefix.cmp(front).then_with(|| self.rest.cmp(back))
    }
}

/// The keys that a request covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyRange<'a> {
    /// One key.
    One(&'a [u8]),
    /// All keys from the first one up to but not including the second; to the end if there is none.
    From(&'a [u8], Option<&'a [u8]>),
}

impl<'a> KeyRange<'a> {
    /// Follows etcd's rules for `range_end`: empty means one key, a single zero byte means to the
    /// end.
    pub(crate) fn new(key: &'a [u8], range_end: &'a [u8]) -> Self {
        match range_end {
            [] => KeyRange::One(key),
            [0] => KeyRange::From(key, None),
            _ => KeyRange::From(key, Some(range_end)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_common_prefix_does_not_depend_on_where_keys_are_divided() {
        let keys = ["", "a", "ab", "abc", "abd", "acc", "bbc"].map(str::as_bytes);
        let parts = keys
            .iter()
            .flat_map(|key| (0..=key.len()).map(|at| key.split_at(at)));
        let all = Vec::from_iter(parts.map(|(prefix, rest)| KeyRef { prefix, rest }));
        for one in &all {
            for other in &all {
                let expected = common_len(&one.to_vec(), &other.to_vec());
                assert_eq!(one.common_len(other), expected);
                assert_eq!(one.common_with(&other.to_vec()), expected);
            }
        }
    }
}
