//! Decides when the records behind the index file cost a start more than a new file is worth.

use tenet_mvcc::Mvcc;

/// Records that a start may have to add to the stored index; a quarter of the index if that is
/// more.
const STORE_RECORDS_BEHIND_INDEX_MIN: u64 = 100_000;
/// Bytes of such records for each entry of the index, about four times what the index takes in its
/// file. Reading long records would otherwise be most of a start.
const STORE_BYTES_BEHIND_INDEX_PER_ENTRY: u64 = 64;
/// Bytes of long records after which the index is written although they are few,
const STORE_BYTES_BEHIND_INDEX_MIN: u64 = 64 * 1024 * 1024;
/// and for each byte of its last file, so that it adds little to what is written.
const STORE_BYTES_BEHIND_INDEX_PER_BYTE: u64 = 16;
/// Records behind the index from which on a member writes it when it stops,
const STOP_RECORDS_BEHIND_INDEX_MIN: u64 = 10_000;
/// unless it has more entries than this,
const STOP_INDEX_ENTRIES_MAX: u64 = 2_500_000;
/// or its last file more bytes: then it may not be written within `STOP_MS`.
const STOP_INDEX_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// The records behind the index file, and the size of the index.
pub(crate) struct Backlog {
    records: u64,
    bytes: u64,
    index_entries: u64,
    index_file_bytes: u64,
}

impl Backlog {
    pub(crate) fn of(mvcc: &Mvcc) -> Backlog {
        Backlog {
            records: mvcc.store().appended_since_index(),
            bytes: mvcc.store().bytes_behind_index(),
            index_entries: mvcc.index_entries(),
            index_file_bytes: mvcc.store().index_bytes(),
        }
    }

    /// Whether it is long by itself, and also beside the index.
    pub(crate) fn is_long(&self) -> bool {
        let many_bytes = self.index_file_bytes * STORE_BYTES_BEHIND_INDEX_PER_BYTE;
        let is_large = self.records >= STORE_RECORDS_BEHIND_INDEX_MIN
            || self.bytes >= many_bytes.max(STORE_BYTES_BEHIND_INDEX_MIN);
        let is_large_share = self.records >= self.index_entries / 4
            || self.bytes >= self.index_entries * STORE_BYTES_BEHIND_INDEX_PER_ENTRY;
        is_large && is_large_share
    }

    /// Whether a stop should wait for a new file.
    pub(crate) fn is_worth_a_later_stop(&self) -> bool {
        self.records >= STOP_RECORDS_BEHIND_INDEX_MIN
            && self.index_entries <= STOP_INDEX_ENTRIES_MAX
            && self.index_file_bytes <= STOP_INDEX_BYTES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_waits_only_for_a_small_index_that_lacks_many_records() {
        for (index_entries, entry_bytes, records, waits) in [
            (50_000, 10, 9_999, false),
            (50_000, 10, 10_000, true),
            (3_000_000, 10, 500_000, false),
            (1_000_000, 200, 200_000, false),
        ] {
            let backlog = Backlog {
                records,
                bytes: records * 100,
                index_entries,
                index_file_bytes: index_entries * entry_bytes,
            };
            assert_eq!(backlog.is_worth_a_later_stop(), waits);
        }
    }

    #[test]
    fn the_index_is_due_after_many_records_or_many_bytes() {
        for (index_entries, entry_bytes, record_bytes, due) in [
            (1_000, 10, 100, 100_000),
            (10_000_000, 10, 100, 2_500_000),
            (10_000_000, 10, 1_000, 640_000),
            (10_000_000, 10, 1_000_000, 1_600),
            (50_000, 40, 8_192, 8_192),
            (50_000, 1_000, 10_000, 80_000),
        ] {
            let after = |records| Backlog {
                records,
                bytes: records * record_bytes,
                index_entries,
                index_file_bytes: index_entries * entry_bytes,
            };
            assert!(after(due).is_long() && !after(due - 1).is_long(), "{due}");
        }
    }
}
