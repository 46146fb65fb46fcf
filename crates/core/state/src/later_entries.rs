//! The entries of a small table as they were at one moment, for a flush, a snapshot or a hash.
//!
//! There may be millions of leases and attached keys. The applier only takes a copy that shares its
//! memory, and another thread encodes them.

use crate::lease::{Run, Times, each_lease};
use std::sync::Arc;
use tenet_base::LeaseId;
use tenet_proto::leasepb;
use tenet_proto::prost::Message as _;

/// A key of a bucket with its value.
pub(crate) type Entry = (Vec<u8>, Vec<u8>);

#[derive(Clone, Debug)]
pub(crate) enum LaterEntries {
    Encoded(Vec<Entry>),
    Leases(Times),
    LeasedKeys(Vec<Arc<Run>>),
}

impl LaterEntries {
    /// The entries in key order, but leased keys in that of their revisions. Each is encoded when it is taken.
    pub(crate) fn encode(self) -> Box<dyn Iterator<Item = Entry> + Send> {
        match self {
            LaterEntries::Encoded(entries) => Box::new(entries.into_iter()),
            LaterEntries::Leases(times_s) => Box::new(each_lease(times_s).map(lease_entry)),
            LaterEntries::LeasedKeys(runs) => Box::new(runs.into_iter().flat_map(|run| {
                Vec::from_iter(run.entries().map(|(key, id)| (key.to_vec(), id_bytes(id))))
            })),
        }
    }
}

fn id_bytes(id: LeaseId) -> Vec<u8> {
    id.get().to_be_bytes().to_vec()
}

fn lease_entry((id, ttl, remaining_ttl): (LeaseId, i64, i64)) -> Entry {
    let record = leasepb::Lease {
        id: id.get(),
        ttl,
        remaining_ttl,
    };
    (id_bytes(id), record.encode_to_vec())
}
