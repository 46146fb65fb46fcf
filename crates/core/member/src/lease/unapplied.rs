//! The leases that committed entries grant or revoke, and that the lessor may not have seen yet.
//!
//! A renewal is a linearizable read of its lease. If it waited for all committed entries, one long write
//! would make leases expire whose clients renew them in time. So it waits only if its own lease is here.
//!
//! Entries are read once, and only if a renewal comes before they are applied.

use std::collections::BTreeMap;
use tenet_base::{Index, LeaseId};
use tenet_proto::nested::decode_entry;
use tenet_proto::prost::encoding::{DecodeContext, decode_key, skip_field};
use tenet_proto::raftpb::{Entry, EntryType};
use tenet_raft::{MemoryLog, Raft};

/// The numbers of `lease_grant` and `lease_revoke` in a request.
const LEASE_FIELDS: [u32; 2] = [8, 9];

/// The last such entry of each lease.
#[derive(Debug, Default)]
pub(crate) struct UnappliedLeases {
    changed_at: BTreeMap<LeaseId, Index>,
    scanned: Index,
}

impl UnappliedLeases {
    /// Whether a committed entry after `applied` grants or revokes one of the leases.
    pub(crate) fn has_any(
        &mut self,
        leases: &[LeaseId],
        raft: &Raft<MemoryLog>,
        applied: Index,
    ) -> bool {
        for entry in raft.committed_after(self.scanned.max(applied)) {
            self.scanned = entry.index();
            if let Some(id) = changed_lease(entry) {
                self.changed_at.insert(id, entry.index());
            }
        }
        let mut changes = leases.iter().filter_map(|id| self.changed_at.get(id));
        changes.any(|index| *index > applied)
    }

    pub(crate) fn forget_through(&mut self, applied: Index) {
        self.changed_at.retain(|_, index| *index > applied);
    }
}

/// The lease that an entry grants or revokes. No other entry is decoded.
fn changed_lease(entry: &Entry) -> Option<LeaseId> {
    let mut rest = (entry.entry_type == EntryType::Normal as i32).then_some(&entry.data[..])?;
    while !rest.is_empty() {
        let (field, kind) = decode_key(&mut rest).ok()?;
        if LEASE_FIELDS.contains(&field) {
            let request = decode_entry(entry.data.clone()).ok()?;
            let granted = request.lease_grant.map(|grant| grant.id);
            let revoked = request.lease_revoke.map(|revoke| revoke.id);
            return granted.or(revoked).map(LeaseId);
        }
        skip_field(kind, field, &mut rest, DecodeContext::default()).ok()?;
    }
    None
}
