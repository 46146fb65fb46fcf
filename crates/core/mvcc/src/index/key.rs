//! Keys as stored in the index, and ranges of keys.

use std::cmp::Ordering;
use tenet_base::key_head::common_len;

/// A key as its difference from one that is not above it, its *base*. Those of one base are ordered as their keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Delta<'a> {
    /// The length of the longest prefix of both.
    pub(crate) shared: usize,
    pub(crate) suffix: &'a [u8],
}

impl<'a> Delta<'a> {
    #[inline(always)]
    pub(crate) fn of(key: &'a [u8], shared: usize) -> Self {
        let suffix = &key[shared..];
        Delta { shared, suffix }
    }

    #[inline]
    pub(crate) fn between(base: &[u8], key: &'a [u8]) -> Self {
        Delta::of(key, common_len(base, key))
    }

    /// Its difference from a lower key of the same base.
    #[inline]
    pub(crate) fn after(self, lower: Delta<'_>) -> Self {
        if self.shared != lower.shared {
            return self;
        }
        let Delta { shared, suffix } = Delta::between(lower.suffix, self.suffix);
        let shared = self.shared + shared;
        Delta { shared, suffix }
    }

    #[inline(always)]
    pub(crate) fn key_len(self) -> usize {
        self.shared + self.suffix.len()
    }

    /// Orders keys of the same base, unless it is equal for both (Conner's offset-value coding).
    #[inline(always)]
    pub(crate) fn code(self) -> i64 {
        let first = self.suffix.first();
        first.map_or(i64::MIN, |byte| code(self.shared, *byte))
    }

    /// Turns its base into its key. Any key from the one to the other will do, since all have the shared bytes.
    #[inline(always)]
    pub(crate) fn apply(self, base: &mut Vec<u8>) {
        base.truncate(self.shared);
        self.append_suffix(base);
    }

    #[inline(always)]
    pub(crate) fn append_suffix(self, out: &mut Vec<u8>) {
        match self.suffix {
            // Common in histories and among numbered keys, and much faster than a call.
            [] => {}
            [byte] => out.push(*byte),
            suffix => out.extend_from_slice(suffix),
        }
    }
}

/// See [`Delta::code`].
#[inline(always)]
pub(super) fn code(shared: usize, first_byte: u8) -> i64 {
    i64::from(first_byte) - ((shared as i64) << 8)
}

impl Ord for Delta<'_> {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        (other.shared, self.suffix).cmp(&(self.shared, other.suffix))
    }
}

impl PartialOrd for Delta<'_> {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Where a key is among those of a leaf, or would be. The places of one leaf are ordered as their keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct KeyPlace<'a> {
    /// The number of the first key that is not below it.
    pub(super) number: usize,
    /// If that is another: its difference from the key before, or from the empty one.
    pub(super) new: Option<Delta<'a>>,
}

impl<'a> KeyPlace<'a> {
    #[inline(always)]
    pub(super) fn present(number: usize) -> Self {
        KeyPlace { number, new: None }
    }

    #[inline(always)]
    pub(super) fn new_key(number: usize, key: Delta<'a>) -> Self {
        let new = Some(key);
        KeyPlace { number, new }
    }
}

impl Ord for KeyPlace<'_> {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let rank = |place: &Self| (place.number, place.new.is_none(), place.new);
        rank(self).cmp(&rank(other))
    }
}

impl PartialOrd for KeyPlace<'_> {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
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
