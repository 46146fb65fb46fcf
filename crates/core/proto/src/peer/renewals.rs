//! Renewals of many leases in one request to the leader. This is Tenet's own route, since etcd's
//! accepts one lease at a time; a member of etcd responds that the page does not exist.
//!
//! The request has the ids of the leases, the response their times to live in seconds in the same
//! order, or zero for a lease that does not exist. Each is a big-endian 64-bit number.

use bytes::{BufMut, Bytes, BytesMut};

/// The path of the request.
pub const RENEWALS_PATH: &str = "/tenet/leases";

/// Encodes a request or a response.
#[must_use]
pub fn encode_renewals(numbers: impl ExactSizeIterator<Item = i64>) -> Bytes {
    let mut out = BytesMut::with_capacity(8 * numbers.len());
    numbers.for_each(|number| out.put_i64(number));
    out.freeze()
}

/// Decodes a request or a response; `None` if it is incomplete.
#[must_use]
pub fn decode_renewals(bytes: &[u8]) -> Option<Vec<i64>> {
    let (numbers, rest) = bytes.as_chunks::<8>();
    let numbers = numbers.iter().map(|number| i64::from_be_bytes(*number));
    rest.is_empty().then(|| numbers.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_come_back_and_a_part_of_one_is_refused() {
        let numbers = [i64::MIN, -1, 0, 7, i64::MAX];
        let bytes = encode_renewals(numbers.into_iter());
        assert_eq!(decode_renewals(&bytes), Some(numbers.to_vec()));
        assert_eq!(decode_renewals(&bytes[1..]), None);
        assert_eq!(decode_renewals(&[]), Some(Vec::new()));
    }
}
