//! Makes a member the only one of its cluster when the others are lost for good
//! (`--force-new-cluster`).
//!
//! Entries that remove every other member are appended to the log, and all of it counts as
//! committed, as if this member had been elected and the others had agreed. So every acknowledged
//! write in this log is kept, even if this member did not know yet that it was committed. The new
//! entries have a term of their own, which distinguishes them from entries that other members may
//! have at the same indexes.
//!
//! The flag is easily left in a unit file, so three rules keep it from harming a cluster that lives:
//! - It does nothing if it was set at the last start too.
//! - The member asks the others first, and does not start if they can go on ([`objection`]).
//! - The others, which it now rejects as removed, do not stop for that ([`is_removed`]).

use crate::boot_error::BootError;
use crate::directory::Layout;
use std::collections::{BTreeMap, BTreeSet};
use tenet_base::MemberId;
use tenet_base::disk::{DiskError, DiskOp, DiskView};
use tenet_proto::prost::Message as _;
use tenet_proto::raftpb::{ConfChange, ConfChangeType, Entry, EntryType};
use tenet_state::{Member, State, promotion_json};

/// How another member has responded before it is removed by force.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Response {
    /// It has not, or it belongs to another cluster.
    None,
    /// It runs, but cannot confirm a read.
    NoLeader,
    /// It has confirmed a linearizable read.
    HasLeader,
}

/// Why the other members must not be removed, if they are not lost.
#[must_use]
pub fn objection(others: &[(Member, Response)]) -> Option<String> {
    let running = others.iter().filter(|(_, one)| *one != Response::None);
    let voters = others.iter().filter(|(member, _)| !member.is_learner);
    let running_voters = voters.clone().filter(|(_, one)| *one != Response::None);
    // Both counts include this member.
    let is_quorum = 2 * (running_voters.count() + 1) > voters.count() + 1;
    let why = if others.iter().any(|(_, one)| *one == Response::HasLeader) {
        "its cluster has a leader"
    } else if is_quorum && running.clone().next().is_some() {
        "the members that run make a quorum with this one"
    } else {
        return None;
    };
    let urls = running.flat_map(|(member, _)| member.peer_urls.iter().map(String::as_str));
    Some(format!(
        "--force-new-cluster is set, but {why} (running: {}). Nothing was changed. Start this member \
         without the flag. If you do mean to give up the other members and the writes that only they \
         have, stop them first",
        urls.collect::<Vec<_>>().join(", ")
    ))
}

/// Whether `own` has to believe the peers `rejecting` it as removed from `members`.
///
/// A real removal was committed by a quorum, which leaves no quorum that accepts this member.
/// A member that was forced rejects all others, and must not stop a majority that can go on.
#[must_use]
pub fn is_removed(own: MemberId, members: &[Member], rejecting: &BTreeSet<MemberId>) -> bool {
    let voters = members.iter().filter(|member| !member.is_learner);
    let accepting = voters.clone().filter(|one| !rejecting.contains(&one.id));
    // A member that is not listed has only just joined, and has no data to keep.
    members.iter().all(|member| member.id != own) || 2 * accepting.count() <= voters.count()
}

/// Records whether the flag is set, for the next start. Must follow the entries of [`force_once`].
pub(crate) fn remember_flag(
    view: &dyn DiskView,
    layout: &Layout,
    is_set: bool,
) -> Result<Vec<DiskOp>, DiskError> {
    let path = layout.forced.clone();
    let mut ops = match (view.len(&path)?, is_set) {
        (None, true) => vec![
            DiskOp::Create {
                path: path.clone(),
                reserve_bytes: 0,
            },
            DiskOp::Close { path },
        ],
        (Some(_), false) => vec![DiskOp::Remove { path }],
        _ => return Ok(Vec::new()),
    };
    let path = layout.member.clone();
    ops.push(DiskOp::SyncDir { path });
    Ok(ops)
}

/// Makes this member the only one, unless the flag was set at the last start too. Returns the
/// others, as far as its log knows them.
///
/// # Errors
/// If it is not a member in this log.
pub(crate) fn force_once(
    view: &dyn DiskView,
    layout: &Layout,
    opened: &mut tenet_wal::Opened,
    state: &State,
) -> Result<Vec<Member>, BootError> {
    if view.len(&layout.forced)?.is_some() {
        opened.report.push(format!(
            "ignoring --force-new-cluster, which was set at the last start too: remove the flag. To \
             force a new cluster again, remove {} in the data directory first",
            layout.forced
        ));
        return Ok(Vec::new());
    }
    let own = opened.metadata.member;
    let view = state.views().load();
    let changes = changes_in(&opened.entries);
    // A change may be rejected when it is applied, so each member that was ever named is removed.
    let mut named: BTreeSet<MemberId> = view.cluster.members.iter().map(|m| m.id).collect();
    named.extend(changes.iter().map(|change| MemberId(change.node_id)));
    if !named.remove(&own) {
        return Err(BootError::NothingToKeep);
    }
    let mut others = members_after(&view.cluster.members, &changes);
    others.retain(|member| member.id != own);
    append_removals(opened, state, &named);
    Ok(others)
}

/// The changes of members among `entries`.
pub(crate) fn changes_in(entries: &[Entry]) -> Vec<ConfChange> {
    let changes = entries.iter().filter(|entry| is_change(entry));
    changes
        .flat_map(|entry| ConfChange::decode(&*entry.data))
        .collect()
}

/// The members if all `changes` are accepted.
pub(crate) fn members_after(members: &[Member], changes: &[ConfChange]) -> Vec<Member> {
    let mut members: BTreeMap<_, _> = members.iter().map(|one| (one.id, one.clone())).collect();
    for change in changes {
        let id = MemberId(change.node_id);
        let given = Member::from_json(&change.context).unwrap_or_default();
        match (change.change_type(), members.get_mut(&id)) {
            (ConfChangeType::RemoveNode, _) => drop(members.remove(&id)),
            (ConfChangeType::UpdateNode, Some(known)) => known.peer_urls = given.peer_urls,
            (ConfChangeType::AddNode, Some(known)) => known.is_learner = false,
            (ConfChangeType::AddNode | ConfChangeType::AddLearnerNode, None) => {
                members.insert(id, Member { id, ..given });
            }
            _ => {}
        }
    }
    members.into_values().collect()
}

/// Appends and commits the entries that leave this member as the only voter.
fn append_removals(opened: &mut tenet_wal::Opened, state: &State, members: &BTreeSet<MemberId>) {
    let own = opened.metadata.member;
    let last = opened
        .entries
        .last()
        .map_or(state.applied().0, Entry::index);
    // The promotion comes first, so that there is a voter at any time. It changes nothing if this
    // member is a voter already.
    let promotion = ConfChange {
        change_type: ConfChangeType::AddNode.into(),
        node_id: own.get(),
        context: promotion_json(own).into(),
        ..ConfChange::default()
    };
    let removal = |id: &MemberId| ConfChange {
        change_type: ConfChangeType::RemoveNode.into(),
        node_id: id.get(),
        ..ConfChange::default()
    };
    let changes = std::iter::once(promotion).chain(members.iter().map(removal));

    let mut hard_state = opened.hard_state;
    hard_state.term += 1;
    hard_state.vote = own.get();
    let entries: Vec<Entry> = changes
        .zip(last.get() + 1..)
        .map(|(change, index)| Entry {
            entry_type: EntryType::ConfChange.into(),
            term: hard_state.term,
            index,
            data: change.encode_to_vec().into(),
        })
        .collect();
    hard_state.commit = last.get() + entries.len() as u64;
    opened
        .writer
        .save(Some(&hard_state), &entries, &mut opened.repair);
    opened.hard_state = hard_state;
    opened.entries.extend(entries);
    opened.report.push(format!(
        "removed {} other members after entry {last}; this is the only member now. Start it without \
         --force-new-cluster from now on",
        members.len()
    ));
}

/// Whether an entry changes the members.
pub(crate) fn is_change(entry: &Entry) -> bool {
    entry.entry_type == EntryType::ConfChange as i32
}

#[cfg(test)]
mod tests {
    use super::Response::{HasLeader, NoLeader};
    use super::*;

    fn member(id: u64) -> Member {
        Member {
            id: MemberId(id),
            peer_urls: vec![format!("http://m{id}")],
            ..Member::default()
        }
    }

    fn objects(responses: &[Response]) -> Option<String> {
        let others: Vec<_> = (2..).map(member).zip(responses.iter().copied()).collect();
        objection(&others)
    }

    #[test]
    fn members_that_can_go_on_are_not_removed() {
        let silent = Response::None;
        assert_eq!(objects(&[]), None);
        assert_eq!(objects(&[silent, silent]), None);
        assert_eq!(objects(&[NoLeader, silent, silent, silent]), None);
        let led = objects(&[silent, HasLeader, silent, silent]).unwrap();
        assert!(led.contains("has a leader (running: http://m3)"), "{led}");
        let quorum = objects(&[NoLeader, silent]).unwrap();
        assert!(quorum.contains("make a quorum"), "{quorum}");
    }

    #[test]
    fn a_removal_is_believed_once_no_quorum_accepts_the_member() {
        let believes = |count: u64, rejecting: &[u64]| {
            let members: Vec<Member> = (1..=count).map(member).collect();
            let rejecting = rejecting.iter().copied().map(MemberId).collect();
            is_removed(MemberId(1), &members, &rejecting)
        };
        assert!(!believes(3, &[2]) && believes(3, &[2, 3]));
        assert!(!believes(5, &[2, 3]) && believes(5, &[2, 3, 4]));
        assert!(believes(2, &[2]) && believes(4, &[2, 3]));
        assert!(!believes(3, &[2, 9]), "9 is no voter");
        assert!(believes(0, &[2]), "it has only just joined");
    }

    #[test]
    fn the_members_to_ask_follow_the_changes_in_the_log() {
        let change = |kind: ConfChangeType, id: u64, of: &Member| ConfChange {
            change_type: kind.into(),
            node_id: id,
            context: of.to_json().into(),
            ..ConfChange::default()
        };
        let learner = Member {
            is_learner: true,
            ..member(4)
        };
        let changes = [
            change(ConfChangeType::RemoveNode, 2, &Member::default()),
            change(ConfChangeType::UpdateNode, 3, &member(9)),
            change(ConfChangeType::AddLearnerNode, 4, &learner),
            change(ConfChangeType::AddNode, 4, &Member::default()),
        ];
        let moved = Member {
            id: MemberId(3),
            ..member(9)
        };
        let after = members_after(&[member(2), member(3)], &changes);
        assert_eq!(after, [moved, member(4)]);
    }
}
