//! The first bytes of a key or name as a number, for searches that compare many of them.

/// The bytes of a [`head`].
pub const HEAD_BYTES: usize = size_of::<u64>();

/// The first bytes as a number with the same order; missing bytes count as zero.
#[inline]
#[must_use]
pub fn head(bytes: &[u8]) -> u64 {
    let short = || {
        let shifted = bytes.iter().zip((0..HEAD_BYTES).rev());
        shifted.fold(0, |head, (byte, at)| head | u64::from(*byte) << (8 * at))
    };
    bytes
        .first_chunk()
        .map_or_else(short, |first| u64::from_be_bytes(*first))
}

/// The length of the common prefix, behind which heads tell keys apart.
#[inline]
#[must_use]
pub fn common_len(one: &[u8], other: &[u8]) -> usize {
    let pairs = one.iter().zip(other);
    pairs.take_while(|(one, other)| one == other).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_head_is_padded_with_zeros_or_cut() {
        assert_eq!(head(b""), 0);
        assert_eq!(head(b"\x01\x02"), 0x0102_0000_0000_0000);
        assert_eq!(head(b"123456789"), u64::from_be_bytes(*b"12345678"));
    }
}
