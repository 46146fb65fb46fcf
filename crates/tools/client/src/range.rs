//! Ranges of keys in the API's form: a first key and an end.

use bytes::Bytes;
use tenet_proto::etcdserverpb::{DeleteRangeRequest, RangeRequest};

/// A set of keys. If `end` is empty it is `key` alone, if `end` is a single zero byte it is all
/// keys from `key` on, else `key <= k < end`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct KeyRange {
    /// The first key.
    pub key: Bytes,
    /// The first key after the range, or one of the two special values.
    pub end: Bytes,
}

const OPEN: Bytes = Bytes::from_static(&[0]);

impl KeyRange {
    /// One key.
    pub fn key(key: impl Into<Bytes>) -> KeyRange {
        KeyRange {
            key: key.into(),
            end: Bytes::new(),
        }
    }

    /// The keys from `key` up to, not including, `end`.
    pub fn between(key: impl Into<Bytes>, end: impl Into<Bytes>) -> KeyRange {
        KeyRange {
            key: key.into(),
            end: end.into(),
        }
    }

    /// The keys from `key` on; all keys if `key` is empty.
    pub fn from(key: impl Into<Bytes>) -> KeyRange {
        let key = key.into();
        KeyRange {
            key: if key.is_empty() { OPEN } else { key },
            end: OPEN,
        }
    }

    /// All keys.
    #[must_use]
    pub fn all() -> KeyRange {
        KeyRange::from(Bytes::new())
    }

    /// The keys that begin with `prefix`; all keys if `prefix` is empty.
    pub fn prefix(prefix: impl Into<Bytes>) -> KeyRange {
        let key = prefix.into();
        match tenet_base::directory::prefix_end(&key) {
            Some(end) => KeyRange {
                key,
                end: end.into(),
            },
            None => KeyRange::from(key),
        }
    }
}

impl From<KeyRange> for RangeRequest {
    fn from(range: KeyRange) -> RangeRequest {
        RangeRequest {
            key: range.key,
            range_end: range.end,
            ..Default::default()
        }
    }
}

impl From<KeyRange> for DeleteRangeRequest {
    fn from(range: KeyRange) -> DeleteRangeRequest {
        DeleteRangeRequest {
            key: range.key,
            range_end: range.end,
            ..Default::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_ends_where_its_last_raisable_byte_is_raised() {
        for (prefix, end) in [
            (&b"foo"[..], &b"fop"[..]),
            (b"a\xff", b"b"),
            (b"a\xff\xff", b"b"),
            (b"\xff\xff", b"\0"),
            (b"\0", b"\x01"),
        ] {
            let range = KeyRange::prefix(prefix);
            assert_eq!((&range.key[..], &range.end[..]), (prefix, end));
        }
        assert_eq!(KeyRange::prefix(""), KeyRange::all());
        assert_eq!(KeyRange::all(), KeyRange::between("\0", "\0"));
    }
}
