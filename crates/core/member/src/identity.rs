//! The ids of a member and its cluster, and the generator of request ids.

use std::sync::atomic::{AtomicU64, Ordering};
use tenet_base::{ClusterId, MemberId};
use tenet_proto::etcdserverpb::RequestHeader;
use tenet_state::ROOT;

/// The ids in every response header.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Identity {
    /// The cluster.
    pub cluster: ClusterId,
    /// The member.
    pub member: MemberId,
}

impl From<tenet_wal::Metadata> for Identity {
    fn from(tenet_wal::Metadata { member, cluster }: tenet_wal::Metadata) -> Self {
        Identity { cluster, member }
    }
}

impl From<Identity> for tenet_wal::Metadata {
    fn from(Identity { cluster, member }: Identity) -> Self {
        tenet_wal::Metadata { member, cluster }
    }
}

/// A generator of request ids: the low 16 bits of the member id, as in etcd, then a counter of 48
/// bits.
///
/// The counter starts at 256 times the start time in milliseconds, so the ids of different runs of
/// one member differ, as long as it creates fewer than 256,000 a second. A hash of the rest of the
/// member id is added. Without it, two members with the same low bits that were started together
/// would count through the same ids, and complete each other's requests.
#[derive(Debug)]
pub struct RequestIds {
    prefix: u64,
    suffix: AtomicU64,
}

impl RequestIds {
    const SUFFIX_MASK: u64 = (1 << 48) - 1;

    /// 2^64 divided by the golden ratio: its multiples spread neighbouring numbers far apart
    /// (Fibonacci hashing).
    const SPREAD: u64 = 0x9e37_79b9_7f4a_7c15;

    /// Ids for `member`, started at `unix_ms`.
    #[must_use]
    pub fn new(member: MemberId, unix_ms: u64) -> Self {
        let offset = (member.get() >> 16).wrapping_mul(Self::SPREAD) >> 16;
        RequestIds {
            prefix: (member.get() & 0xffff) << 48,
            suffix: AtomicU64::new(offset + ((unix_ms & ((1 << 40) - 1)) << 8)),
        }
    }

    /// A new id.
    pub fn next(&self) -> u64 {
        let suffix = self.suffix.fetch_add(1, Ordering::Relaxed) + 1;
        self.prefix | (suffix & Self::SUFFIX_MASK)
    }

    /// A request header with a new id.
    pub fn header(&self) -> RequestHeader {
        RequestHeader {
            id: self.next(),
            ..RequestHeader::default()
        }
    }

    /// Like [`RequestIds::header`], for a request of the member itself, which has all rights.
    pub fn member_header(&self) -> RequestHeader {
        RequestHeader {
            username: ROOT.into(),
            ..self.header()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_etcds_in_form_and_never_repeat() {
        let ids = RequestIds::new(MemberId(0x1234), 0x1_0203_0405_0607);
        assert_eq!(ids.next(), 0x1234_0304_0506_0701);
        assert_eq!(ids.next(), 0x1234_0304_0506_0702);
    }

    #[test]
    fn members_with_the_same_low_bits_count_far_apart() {
        let first = |high: u64| RequestIds::new(MemberId(high << 16 | 0x1234), 1_000).next();
        for high in [1, 2, 0xabcd, 1 << 47] {
            assert!(first(high).abs_diff(first(0)) > 1 << 40, "{high:x}");
        }
    }

    #[test]
    fn overflowing_time_does_not_touch_the_member() {
        let ids = RequestIds::new(MemberId(1), (1 << 40) - 1);
        for _ in 0..300 {
            assert_eq!(ids.next() >> 48, 1);
        }
    }
}
