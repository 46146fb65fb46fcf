//! The first bytes of a key or name as a number, for searches that compare many of them.

/// The bytes of a [`head`].
pub const HEAD_BYTES: usize = size_of::<u64>();

/// The first bytes as a number with the same order; missing bytes count as zero.
#[inline]
#[must_use]
pub fn head(bytes: &[u8]) -> u64 {
    if let Some(first) = bytes.first_chunk() {
        return u64::from_be_bytes(*first);
    }
    // Parts that may overlap, since a loop over a few bytes would be mispredicted.
    let len = bytes.len();
    if let (Some(first), Some(last)) = (bytes.first_chunk(), bytes.last_chunk()) {
        let [first, last] = [first, last].map(|half| u64::from(u32::from_be_bytes(*half)));
        return first << 32 | last << (8 * (HEAD_BYTES - len));
    }
    let byte = |at: usize| u64::from(bytes[at]) << (8 * (HEAD_BYTES - 1 - at));
    len.checked_sub(1)
        .map_or(0, |last| byte(0) | byte(len / 2) | byte(last))
}

/// The length of the common prefix, behind which heads tell keys apart.
#[inline]
#[must_use]
pub fn common_len(one: &[u8], other: &[u8]) -> usize {
    let len = one.len().min(other.len());
    let (one, other) = (&one[..len], &other[..len]);
    let mut at = 0;
    loop {
        let differing = head(&one[at..]) ^ head(&other[at..]);
        if differing != 0 || len - at <= HEAD_BYTES {
            return len.min(at + differing.leading_zeros() as usize / 8);
        }
        at += HEAD_BYTES;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_head_is_padded_with_zeros_or_cut() {
        assert_eq!(head(b""), 0);
        assert_eq!(head(b"\x01\x02"), 0x0102_0000_0000_0000);
        assert_eq!(head(b"123456789"), u64::from_be_bytes(*b"12345678"));
        for len in 0..=HEAD_BYTES {
            let mut padded = [0x81, 2, 0x83, 4, 0x85, 6, 0x87, 8];
            padded[len..].fill(0);
            assert_eq!(head(&padded[..len]), u64::from_be_bytes(padded));
        }
    }

    #[test]
    fn the_common_prefix_ends_at_the_first_difference_or_with_the_shorter() {
        for (at, bit) in (0..26).flat_map(|at| [(at, 1), (at, 0x80)]) {
            let (one, mut other) = ([0; 26], [0; 26]);
            other[at..].fill(bit);
            for len in 0..=26 {
                assert_eq!(common_len(&one[..len], &other), len.min(at));
                assert_eq!(common_len(&one, &other[..len]), len.min(at));
            }
        }
    }
}
