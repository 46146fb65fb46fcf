//! Decides when the records behind the index file cost a start more than a new file is worth.

use tenet_base::limits::{
    STOP_INDEX_BYTES_MAX, STOP_INDEX_ENTRIES_MAX, STOP_RECORDS_BEHIND_INDEX_MIN,
    STORE_BYTES_BEHIND_INDEX_MIN, STORE_BYTES_BEHIND_INDEX_PER_BYTE,
    STORE_BYTES_BEHIND_INDEX_PER_ENTRY, STORE_RECORDS_BEHIND_INDEX_MIN,
};
use tenet_mvcc::Mvcc;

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
