//! The beginning of a cluster: its ids, and the first entries of its log, which are those of etcd.

use crate::boot_error::BootError;
use crate::identity::Identity;
use bytes::Bytes;
use tenet_base::{MemberId, Term};
use tenet_proto::prost::Message as _;
use tenet_proto::raftpb::{ConfChange, ConfChangeType, ConfState, Entry, EntryType, HardState};
use tenet_state::{Member, bootstrap_member_id, cluster_id};

/// The term of the configuration changes that found a cluster. It has no leader.
pub const FOUNDING_TERM: Term = Term(1);

/// A member of the initial cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Founder {
    /// Its name.
    pub name: String,
    /// Its peer URLs, sorted.
    pub peer_urls: Vec<String>,
}

/// The ids of the founding member with this name, and of the cluster.
pub fn founding_identity(
    founders: &[Founder],
    name: &str,
    token: &str,
) -> Result<Identity, BootError> {
    let id_of = |founder: &Founder| bootstrap_member_id(&founder.peer_urls, token);
    let local = founders
        .iter()
        .find(|founder| founder.name == name)
        .ok_or_else(|| BootError::NotInCluster(name.to_owned()))?;
    let ids: Vec<MemberId> = founders.iter().map(id_of).collect();
    Ok(Identity {
        cluster: cluster_id(&ids),
        member: id_of(local),
    })
}

/// The configuration of a new cluster.
pub fn founding_conf_state(ids: impl Iterator<Item = MemberId>) -> ConfState {
    let mut voters: Vec<u64> = ids.map(MemberId::get).collect();
    voters.sort_unstable();
    ConfState {
        voters,
        ..ConfState::default()
    }
}

/// The first entries of a cluster's log: a configuration change for each founding member, in term 1
/// and committed from the start. Every founding member writes the same.
pub fn founding_entries(
    founders: &[Founder],
    id_of: impl Fn(&Founder) -> MemberId,
) -> (HardState, Vec<Entry>) {
    let mut members: Vec<(MemberId, Bytes)> = founders
        .iter()
        .map(|f| (id_of(f), founding_context(id_of(f), f)))
        .collect();
    members.sort();
    let entries: Vec<Entry> = members
        .into_iter()
        .zip(1..)
        .map(|((id, context), index)| {
            let change = ConfChange {
                change_type: ConfChangeType::AddNode.into(),
                node_id: id.get(),
                context,
                ..ConfChange::default()
            };
            Entry {
                entry_type: EntryType::ConfChange.into(),
                term: FOUNDING_TERM.get(),
                index,
                data: change.encode_to_vec().into(),
            }
        })
        .collect();
    let hard_state = HardState {
        term: FOUNDING_TERM.get(),
        vote: 0,
        commit: entries.len() as u64,
    };
    (hard_state, entries)
}

/// The context of the configuration change that adds a founding member, as in etcd.
fn founding_context(id: MemberId, founder: &Founder) -> Bytes {
    let member = Member {
        id,
        peer_urls: founder.peer_urls.clone(),
        name: founder.name.clone(),
        ..Member::default()
    };
    member.to_json().into()
}
