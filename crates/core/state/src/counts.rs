//! Counts operations on keys for metrics, as etcd does. Nothing depends on the counts.

/// The operations on keys that this member has applied since its start, also those inside
/// transactions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Reads of a key or range, for a response, a compare or the previous value of a write.
    pub ranges: u64,
    /// Puts.
    pub puts: u64,
    /// Deletions of a key or range.
    pub deletes: u64,
    /// Entries with more than one of these operations.
    pub txns: u64,
    /// Bytes of the keys and values of all puts.
    pub put_bytes: u64,
}

impl Counts {
    /// Adds the operations of one entry.
    pub(crate) fn add_entry(&mut self, entry: &Counts) {
        self.ranges += entry.ranges;
        self.puts += entry.puts;
        self.deletes += entry.deletes;
        self.put_bytes += entry.put_bytes;
        self.txns += u64::from(entry.ranges + entry.puts + entry.deletes > 1);
    }
}
