//! CRC-32C (Castagnoli), the checksum of etcd's WAL, of snapshots and of HashKV.

/// The checksum of `data`.
#[inline]
#[must_use]
pub fn crc32c(data: &[u8]) -> u32 {
    crc32c::crc32c(data)
}

/// Continues a running checksum: `extend(crc32c(a), b) == crc32c(a ++ b)`.
#[inline]
#[must_use]
pub fn extend(crc: u32, data: &[u8]) -> u32 {
    crc32c::crc32c_append(crc, data)
}

/// The checksum of `a ++ b` from the checksums of both and the length of `b`.
#[inline]
#[must_use]
pub fn combine(crc_a: u32, crc_b: u32, len_b: usize) -> u32 {
    crc32c::crc32c_combine(crc_a, crc_b, len_b)
}

/// Combines many checksums fast, by caching the factor that depends only on a length.
///
/// Appending n bytes multiplies a checksum by x^(8n) modulo the polynomial (as in Mark Adler's
/// `crc32_combine` of zlib). The factors for short lengths are cached.
#[derive(Clone, Debug)]
pub struct Combiner {
    /// x^(2^k) for each k.
    powers: [u32; 32],
    /// x^(8n) at position n; zero if it is not computed yet.
    shifts: Vec<u32>,
}

/// The polynomial of CRC-32C, lowest power first.
const POLYNOMIAL: u32 = 0x82f6_3b78;
/// The polynomial 1.
const ONE: u32 = 1 << 31;
/// The factors for lengths below this are cached.
const SHIFTS_MAX: usize = 64 * 1024;

impl Default for Combiner {
    fn default() -> Self {
        let mut powers = [0; 32];
        let mut power = 1 << 30;
        for slot in &mut powers {
            *slot = power;
            power = multiply(power, power);
        }
        Combiner {
            powers,
            shifts: Vec::new(),
        }
    }
}

impl Combiner {
    /// The checksum of `a ++ b` from the checksums of both and the length of `b`.
    #[inline]
    #[must_use]
    pub fn combine(&mut self, crc_a: u32, crc_b: u32, len_b: usize) -> u32 {
        let shift = match self.shifts.get(len_b) {
            Some(&known) if known != 0 => known,
            _ => self.compute_shift(len_b),
        };
        multiply(shift, crc_a) ^ crc_b
    }

    fn compute_shift(&mut self, len: usize) -> u32 {
        let bits = u32::try_from(len * 8).expect("combined data is far below 512 MB");
        let (mut bits, mut at, mut product) = (bits, 0, ONE);
        while bits > 0 {
            if bits & 1 == 1 {
                product = multiply(self.powers[at], product);
            }
            bits >>= 1;
            at += 1;
        }
        if len < SHIFTS_MAX {
            if self.shifts.len() <= len {
                self.shifts.resize(len + 1, 0);
            }
            self.shifts[len] = product;
        }
        product
    }
}

/// The product of two polynomials over GF(2), modulo the polynomial of CRC-32C.
#[inline]
fn multiply(a: u32, b: u32) -> u32 {
    // Numbers that use only every fourth bit can be multiplied as integers: the carries end in the gaps.
    let every_fourth = |bits: u64, from: usize| bits & (0x1111_1111_1111_1111 << (from % 4));
    let part = |of: usize| {
        let term = |at| every_fourth(a.into(), at) * every_fourth(b.into(), 4 + of - at);
        every_fourth(term(0) ^ term(1) ^ term(2) ^ term(3), of)
    };
    let product = (part(0) | part(1) | part(2) | part(3)) << 1;
    let remainder = |byte: usize| REMAINDERS[byte][usize::from(product.to_le_bytes()[byte])];
    (product >> 32) as u32 ^ remainder(0) ^ remainder(1) ^ remainder(2) ^ remainder(3)
}

/// Each value of each byte of a polynomial, times x^32.
static REMAINDERS: [[u32; 256]; 4] = {
    let (mut all, mut at) = ([[0; 256]; 4], 0);
    while at < 4 * 256 {
        let (mut bits, mut power) = ((at as u32 % 256) << (at / 256 * 8), 0);
        while power < 32 {
            (bits, power) = (times_x(bits), power + 1);
        }
        all[at / 256][at % 256] = bits;
        at += 1;
    }
    all
};

const fn times_x(bits: u32) -> u32 {
    (bits >> 1) ^ ((bits & 1) * POLYNOMIAL)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_answer() {
        // The check value of CRC-32C in the catalogue of parametrised CRC algorithms.
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
    }

    #[test]
    fn extend_and_combine_agree_with_the_whole() {
        let (a, b) = (b"some bytes".as_slice(), b"and some more".as_slice());
        let whole = [a, b].concat();
        assert_eq!(extend(crc32c(a), b), crc32c(&whole));
        assert_eq!(combine(crc32c(a), crc32c(b), b.len()), crc32c(&whole));
    }

    #[test]
    fn a_product_is_that_of_single_bits_also_with_the_most_carries() {
        let drawn = (0..100u8).map(|seed| crc32c(&[seed]));
        let all = Vec::from_iter(drawn.chain([0, 1, ONE, u32::MAX]));
        for (&a, &b) in all.iter().flat_map(|a| all.iter().map(move |b| (a, b))) {
            let expected = (0..32).fold(0, |sum, bit| times_x(sum) ^ ((a >> bit & 1) * b));
            assert_eq!(multiply(a, b), expected, "{a:x} {b:x}");
        }
    }

    #[test]
    fn a_combiner_agrees_with_the_whole_at_every_length() {
        let mut combiner = Combiner::default();
        let bytes: Vec<u8> = (0..100_000u32).map(|i| (i * 7 + i / 251) as u8).collect();
        for len in (0..600).chain([SHIFTS_MAX - 1, SHIFTS_MAX, 90_000]) {
            for _ in 0..2 {
                let (a, b) = bytes[..len + 17].split_at(17);
                let combined = combiner.combine(crc32c(a), crc32c(b), b.len());
                assert_eq!(combined, crc32c(&bytes[..len + 17]), "length {len}");
            }
        }
    }
}
