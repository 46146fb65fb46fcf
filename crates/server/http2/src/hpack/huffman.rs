//! The Huffman code of strings (RFC 7541, appendix B).
//!
//! The code is canonical: codes of one length are consecutive numbers in the order of their symbols,
//! and follow those of the length before. So the lengths alone define it.

/// The length of the code of each byte. The symbol that ends a string has the last code of 30 bits.
#[rustfmt::skip]
const CODE_BITS: [u8; 256] = [
    13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28,
    28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 28,
     6, 10, 10, 12, 13,  6,  8, 11, 10, 10,  8, 11,  8,  6,  6,  6,
     5,  5,  5,  6,  6,  6,  6,  6,  6,  6,  7,  8, 15,  6, 12, 10,
    13,  6,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,
     7,  7,  7,  7,  7,  7,  7,  7,  8,  7,  8, 13, 19, 13, 14,  6,
    15,  5,  6,  5,  6,  5,  6,  6,  6,  5,  7,  7,  6,  6,  6,  5,
     6,  7,  6,  5,  5,  6,  7,  7,  7,  7,  7, 15, 11, 14, 13, 28,
    20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23,
    24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24,
    22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23,
    21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23,
    26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,
    19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27,
    20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23,
    26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
];
const BITS_MIN: usize = 5;
const BITS_MAX: usize = 30;

/// The code, by the length of its words.
struct Code {
    /// The symbols in the order of their codes.
    symbols: [u8; 256],
    /// The first code that is longer, in the highest bits.
    ends: [u32; BITS_MAX + 1],
    /// The first code, and the place of its symbol.
    firsts: [(u32, u32); BITS_MAX + 1],
    /// The symbol and the length of the code that a byte begins with; zeros if that is longer. Letters,
    /// digits and the usual signs have such short codes.
    short: [(u8, u8); 256],
    /// The code of each symbol, in the lowest bits.
    codes: [u32; 256],
}

static CODE: Code = {
    let mut built = Code {
        symbols: [0; 256],
        ends: [0; BITS_MAX + 1],
        firsts: [(0, 0); BITS_MAX + 1],
        short: [(0, 0); 256],
        codes: [0; 256],
    };
    let (mut code, mut place, mut bits) = (0, 0, BITS_MIN);
    while bits <= BITS_MAX {
        built.firsts[bits] = (code, place);
        let mut symbol = 0;
        while symbol < CODE_BITS.len() {
            if CODE_BITS[symbol] as usize == bits {
                built.symbols[place as usize] = symbol as u8;
                built.codes[symbol] = code;
                let mut rest = 0;
                while bits <= 8 && rest < 1 << (8 - bits) {
                    built.short[(code << (8 - bits) | rest) as usize] = (symbol as u8, bits as u8);
                    rest += 1;
                }
                (code, place) = (code + 1, place + 1);
            }
            symbol += 1;
        }
        built.ends[bits] = code << (32 - bits);
        (code, bits) = (code << 1, bits + 1);
    }
    built
};

/// The length of a string in this code.
pub(super) fn coded_bytes(text: &[u8]) -> usize {
    let bits = |byte: &u8| usize::from(CODE_BITS[usize::from(*byte)]);
    text.iter().map(bits).sum::<usize>().div_ceil(8)
}

/// Appends the coded string.
pub(super) fn encode(text: &[u8], out: &mut Vec<u8>) {
    // The bits that are not appended yet are the lowest ones.
    let (mut window, mut have) = (0_u64, 0);
    for symbol in text.iter().copied().map(usize::from) {
        window = window << CODE_BITS[symbol] | u64::from(CODE.codes[symbol]);
        have += CODE_BITS[symbol];
        while have >= 8 {
            have -= 8;
            out.push((window >> have) as u8);
        }
    }
    if have > 0 {
        out.push((window << (8 - have)) as u8 | 0xff >> have);
    }
}

/// Appends the decoded string. `None` if it has the end symbol or wrong padding.
pub(super) fn decode(coded: &[u8], out: &mut Vec<u8>) -> Option<()> {
    let mut bytes = coded.iter();
    // The next bits of the string are the highest ones.
    let (mut window, mut have) = (0_u64, 0);
    loop {
        while have <= 56
            && let Some(byte) = bytes.next()
        {
            window |= u64::from(*byte) << (56 - have);
            have += 8;
        }
        if have < 8 && window == !(u64::MAX >> have) {
            return Some(());
        }
        let (symbol, bits) = match CODE.short[(window >> 56) as usize] {
            (_, 0) => long((window >> 32) as u32)?,
            (symbol, bits) => (symbol, usize::from(bits)),
        };
        if bits > have {
            return None;
        }
        out.push(symbol);
        window <<= bits;
        have -= bits;
    }
}

/// The symbol and the length of the code that these bits begin with.
fn long(next: u32) -> Option<(u8, usize)> {
    let bits = (BITS_MIN..=BITS_MAX).find(|bits| next < CODE.ends[*bits])?;
    let (first, place) = CODE.firsts[bits];
    let place = place + ((next >> (32 - bits)) - first);
    Some((CODE.symbols[place as usize], bits))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(coded: &[u8]) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        decode(coded, &mut out).map(|()| out)
    }

    #[test]
    fn the_lengths_make_a_complete_code() {
        // Only the end symbol, which is all ones, is left.
        assert_eq!(CODE.ends[BITS_MAX], u32::MAX << 2);
    }

    #[test]
    fn the_examples_of_the_standard_are_decoded() {
        let host = b"\xf1\xe3\xc2\xe5\xf2\x3a\x6b\xa0\xab\x90\xf4\xff";
        assert_eq!(decoded(host).unwrap(), b"www.example.com");
        assert_eq!(decoded(b"\xa8\xeb\x10\x64\x9c\xbf").unwrap(), b"no-cache");
        assert_eq!(decoded(b"").unwrap(), b"");
    }

    #[test]
    fn every_byte_is_coded_so_that_it_is_decoded() {
        let all = Vec::from_iter(0..=u8::MAX);
        for text in (0..=all.len()).map(|start| &all[start..]) {
            let mut coded = Vec::new();
            encode(text, &mut coded);
            assert_eq!(coded.len(), coded_bytes(text));
            assert_eq!(decoded(&coded).unwrap(), text);
        }
    }

    #[test]
    fn wrong_padding_and_the_end_symbol_are_rejected() {
        // `a` is 00011.
        assert_eq!(decoded(&[0b0001_1111]).unwrap(), b"a");
        assert_eq!(decoded(&[0b0001_1110]), None);
        assert_eq!(decoded(&[0b0001_1111, 0xff]), None);
        assert_eq!(decoded(&[0xff; 4]), None);
    }
}
