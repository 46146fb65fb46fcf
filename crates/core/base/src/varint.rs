//! Protobuf's variable-length integers, decoded from possibly damaged bytes.

/// Maximum length of an encoded 64-bit number.
pub const LEN_MAX: usize = 10;

/// Appends `value`.
#[inline]
pub fn put(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Removes a number from the front of `data`; `None` if it is incomplete, longer than 64 bits, or
/// not in its shortest form.
// Always, so that the position of the caller stays in registers: a start decodes a hundred million.
#[inline(always)]
pub fn take(data: &mut &[u8]) -> Option<u64> {
    if let [byte @ ..0x80, rest @ ..] = *data {
        *data = rest;
        return Some(u64::from(*byte));
    }
    let mut value = 0u64;
    for at in 0..LEN_MAX {
        let byte = *data.get(at)?;
        value |= u64::from(byte & 0x7f) << (7 * at);
        if byte < 0x80 {
            if byte == 0 || (at == LEN_MAX - 1 && byte > 1) {
                return None;
            }
            *data = &data[at + 1..];
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_come_back_and_damage_does_not_pass() {
        let borders = (0..64).flat_map(|bits| [(1 << bits) - 1, 1 << bits]);
        for value in borders.chain([300, u64::MAX]) {
            let mut out = Vec::new();
            put(&mut out, value);
            let mut rest = &out[..];
            assert_eq!(take(&mut rest), Some(value));
            assert!(rest.is_empty());
            assert_eq!(take(&mut &out[..out.len() - 1]), None);
        }
        assert_eq!(take(&mut &[0x80, 0x00][..]), None, "not the shortest form");
        assert_eq!(take(&mut &[0x81, 0x80, 0x00][..]), None, "nor is this");
        assert_eq!(take(&mut &[0xff; 10][..]), None, "more than 64 bits");
        for last in [0x02, 0xff] {
            let long = [[0xff; 9].as_slice(), &[last, 0x01]].concat();
            assert_eq!(take(&mut &long[..]), None, "more than 64 bits");
        }
    }
}
