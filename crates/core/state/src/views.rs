//! The readers' side of the state.

use crate::auth::{Auth, Authorized};
use crate::counts::Counts;
use crate::tables::Tables;
use crate::{Member, Version};
use arc_swap::{ArcSwap, Guard};
use std::sync::Arc;
use tenet_base::{Index, MemberId, Revision, Term};
use tenet_mvcc::{Size, View};
use tenet_proto::etcdserverpb::{AlarmMember, DowngradeInfo};
use tenet_proto::raftpb::ConfState;

/// Gives readers the newest published [`StateView`]. Cheap to clone.
#[derive(Clone, Debug)]
pub struct StateViews(pub(crate) Arc<ArcSwap<StateView>>);

impl StateViews {
    /// The newest published state, for a short look: whoever keeps it longer than a request clones
    /// the `Arc`. Never blocks, and writes to no memory that threads share.
    #[must_use]
    pub fn load(&self) -> Guard<Arc<StateView>> {
        self.0.load()
    }
}

/// An immutable state as of one applied entry, keys and small tables.
#[derive(Clone, Debug)]
pub struct StateView {
    pub(crate) kv: Arc<View>,
    /// The part of the small tables that readers need.
    pub cluster: Arc<ClusterView>,
    /// What this member has applied, for metrics.
    pub counts: Counts,
}

impl StateView {
    /// The keys, for a reader whose rights were checked.
    #[must_use]
    pub fn keys(&self, _: Authorized) -> &Arc<View> {
        &self.kv
    }

    /// The last applied entry.
    #[must_use]
    pub fn applied(&self) -> (Index, Term) {
        (self.kv.applied(), self.kv.term())
    }

    /// The newest revision.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.kv.revision()
    }

    /// The compact revision, if there was a compaction.
    #[must_use]
    pub fn compact_revision(&self) -> Option<Revision> {
        self.kv.compact_revision()
    }

    /// How much space the keys take.
    #[must_use]
    pub fn size(&self) -> Size {
        self.kv.size()
    }
}

/// The part of the small tables that readers see.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterView {
    /// The members, by id.
    pub members: Vec<Member>,
    /// The ids of removed members, ascending; they cannot be used again.
    pub removed: Vec<MemberId>,
    /// The Raft configuration.
    pub conf_state: ConfState,
    /// The alarms, by kind and member.
    pub alarms: Vec<AlarmMember>,
    /// The cluster version, if the members have agreed on one.
    pub cluster_version: Option<Version>,
    /// Whether a downgrade is in progress, and to which version.
    pub downgrade: DowngradeInfo,
    /// The users and roles.
    pub auth: Arc<Auth>,
    /// The number of leases.
    pub leases: usize,
}

impl ClusterView {
    pub(crate) fn of(tables: &Tables) -> Self {
        ClusterView {
            members: tables.members.iter().cloned().collect(),
            removed: tables.members.removed().collect(),
            conf_state: tables.conf_state.clone(),
            alarms: tables.alarms.all(),
            cluster_version: tables.cluster_version,
            downgrade: tables.downgrade.clone().unwrap_or_default(),
            auth: Arc::clone(&tables.auth),
            leases: tables.leases.len(),
        }
    }
}
