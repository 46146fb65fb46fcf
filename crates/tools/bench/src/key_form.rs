//! What a key looks like behind its prefix.
//!
//! Invariant: in each form, the keys of a space have one length and sort like their numbers.

/// The workloads of each namespace, in order.
const WORKLOADS: &[&str] = &[
    "api", "billing", "cache", "cart", "checkout", "frontend", "gateway", "indexer", "ingest",
    "mailer", "metrics", "orders", "payments", "queue", "reports", "search", "sessions", "storage",
    "web", "worker",
];
/// A name with the longest workload and the shortest hash, without the digits of its namespace.
const SHORTEST_POD: &str = "team-/checkout-h-xxxxx";
const POD_SUFFIX_BYTES: usize = 5;
/// What Kubernetes makes random names of, in order.
const LETTERS: &[u8] = b"2456789bcdfghjklmnpqrstvwxz";

/// How a number becomes a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyForm {
    /// `0000000000001234`
    Numbers,
    /// `team-05/cache-7d9f8b6c4-xk2lp`: neighbours have most bytes in common.
    Pods,
    /// The same with so many pods in a workload that most leaves of an index end within one.
    Replicas,
    /// `01234e1f07c39ab5`: neighbours have few bytes in common, as with UUIDs and hashes.
    Ids,
}

impl KeyForm {
    const ALL: [KeyForm; 4] = [
        KeyForm::Numbers,
        KeyForm::Pods,
        KeyForm::Replicas,
        KeyForm::Ids,
    ];
    pub(crate) const NAMES: [&str; 4] = ["numbers", "pods", "replicas", "ids"];

    pub(crate) fn named(name: &str) -> Option<KeyForm> {
        KeyForm::ALL.into_iter().find(|form| form.name() == name)
    }

    pub(crate) fn name(self) -> &'static str {
        KeyForm::NAMES[self as usize]
    }

    /// The fewest bytes for the numbers up to `last`.
    pub(crate) fn bytes_min(self, last: u64) -> usize {
        match self {
            KeyForm::Numbers | KeyForm::Ids => decimal_digits(last),
            KeyForm::Pods => SHORTEST_POD.len() + decimal_digits(Pods::FEW.namespace(last)),
            KeyForm::Replicas => SHORTEST_POD.len() + decimal_digits(Pods::MANY.namespace(last)),
        }
    }

    /// Appends the key of one of the numbers up to `last`, with at least [`KeyForm::bytes_min`] `bytes`.
    pub(crate) fn write(self, (number, last): (u64, u64), bytes: usize, out: &mut Vec<u8>) {
        let end = out.len() + bytes;
        match self {
            KeyForm::Numbers => put_decimal(out, number, bytes),
            KeyForm::Ids => {
                put_decimal(out, number, decimal_digits(last));
                fill(out, end, b"0123456789abcdef", number);
            }
            KeyForm::Pods => Pods::FEW.write((number, last), end, out),
            KeyForm::Replicas => Pods::MANY.write((number, last), end, out),
        }
    }
}

/// The pods of each workload.
struct Pods {
    /// So many of them begin their suffix with the same letter.
    per_letter: u64,
}

impl Pods {
    const FEW: Pods = Pods { per_letter: 1 };
    const MANY: Pods = Pods { per_letter: 10 };
    /// The different letters with which their suffixes begin.
    const FIRST_LETTERS: u64 = 12;

    fn workload(&self, number: u64) -> u64 {
        number / self.per_letter / Pods::FIRST_LETTERS
    }

    fn namespace(&self, number: u64) -> u64 {
        self.workload(number) / WORKLOADS.len() as u64
    }

    /// Appends a name up to the length `end`.
    fn write(&self, (number, last): (u64, u64), end: usize, out: &mut Vec<u8>) {
        let workload = self.workload(number);
        let digits = decimal_digits(self.namespace(last));
        out.extend_from_slice(b"team-");
        put_decimal(out, self.namespace(number), digits);
        out.push(b'/');
        out.extend_from_slice(WORKLOADS[workload as usize % WORKLOADS.len()].as_bytes());
        out.push(b'-');
        fill(out, end - POD_SUFFIX_BYTES - 1, LETTERS, workload);
        let letter = |nth: u64, seed| LETTERS[(2 * nth + split_mix(seed) % 2) as usize];
        let group = number / self.per_letter;
        out.extend([b'-', letter(group % Pods::FIRST_LETTERS, group)]);
        if self.per_letter > 1 {
            out.push(letter(number % self.per_letter, number));
        }
        fill(out, end, LETTERS, !number);
    }
}

fn decimal_digits(number: u64) -> usize {
    number.checked_ilog10().unwrap_or(0) as usize + 1
}

fn put_decimal(out: &mut Vec<u8>, mut number: u64, digits: usize) {
    let start = out.len();
    out.resize(start + digits, b'0');
    for digit in out[start..].iter_mut().rev() {
        *digit = b'0' + (number % 10) as u8;
        number /= 10;
    }
}

/// Appends random letters up to the length `end`.
fn fill(out: &mut Vec<u8>, end: usize, letters: &[u8], mut seed: u64) {
    while out.len() < end {
        seed = split_mix(seed);
        let letter = |byte: u8| letters[usize::from(byte) * letters.len() / 256];
        let missing = end - out.len();
        out.extend(seed.to_le_bytes().map(letter).iter().take(missing));
    }
}

/// The output function of SplitMix64: a bijection that scatters neighbouring inputs.
pub(crate) fn split_mix(input: u64) -> u64 {
    let mut z = input.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_each_form_have_one_length_and_sort_like_their_numbers() {
        for (name, more) in KeyForm::NAMES
            .into_iter()
            .flat_map(|name| [(name, 0), (name, 21)])
        {
            let (form, last) = (KeyForm::named(name).unwrap(), 5_000);
            let (bytes, mut all) = (form.bytes_min(last) + more, Vec::new());
            (0..=last).for_each(|number| form.write((number, last), bytes, &mut all));
            assert_eq!(all.len(), 5_001 * bytes);
            assert!(
                all.chunks(bytes).is_sorted_by(|one, next| one < next),
                "{name}"
            );
        }
    }
}
