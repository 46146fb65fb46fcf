//! Applies the log of an inspected directory in memory, for the members and revisions it leads to.
//!
//! The revisions need the whole stored state and every entry after it. The members need less, and
//! are derived from whatever is left.

use super::findings::Findings;
use super::log::Read;
use super::{Base, Replayed, state_config};
use tenet_base::{Index, MemberId, Term};
use tenet_member::{Logged, apply_logged};
use tenet_proto::raftpb::{ConfState, Entry};
use tenet_state::{Import, InitialCluster, Member, State};
use tenet_store::Store;
use tenet_wal::Log;

/// The members after the whole log, and the revisions if they can be computed.
pub(super) fn run(
    base: Base,
    read: Option<&Read>,
    findings: &mut Findings<'_>,
) -> (Vec<Member>, Option<Replayed>) {
    let Some(read) = read.filter(|read| base.ids.is_none_or(|ids| ids == read.ids())) else {
        return (base.members.unwrap_or_default(), None);
    };
    let log = &read.log;
    let raft = read.state(base.stored);
    let applied = base.stored.map_or(Index::ZERO, |stored| stored.applied);
    // Entries beyond the last index were replaced by a snapshot that the log does not know yet.
    let is_later = |entry: &&Entry| entry.index() > applied && entry.index() <= raft.last_index;
    let later: Vec<&Entry> = log.entries.iter().filter(is_later).collect();
    let is_complete = later.len() as u64 + applied.get() == raft.last_index.get();
    if let Some(mut state) = base.state.filter(|_| is_complete) {
        match apply_all(&mut state, &later, raft.commit) {
            Ok(replayed) => return (state.members().cloned().collect(), Some(replayed)),
            Err(reason) => findings
                .notes
                .push(format!("cannot apply the log: {reason}")),
        }
    }
    let members = match base.members {
        Some(members) => members_after(members, later.into_iter()),
        None => members_of_log(log),
    };
    (members, None)
}

fn apply_all(state: &mut State, entries: &[&Entry], commit: Index) -> Result<Replayed, String> {
    let mut committed_revision = state.revision();
    for entry in entries {
        apply_logged(state, entry)?;
        if entry.index() <= commit {
            committed_revision = state.revision();
        }
    }
    Ok(Replayed {
        committed_revision,
        last_revision: state.revision(),
    })
}

/// The members without a stored state. If the log no longer has its beginning, the oldest snapshot
/// record gives their ids.
fn members_of_log(log: &Log) -> Vec<Member> {
    let oldest = log.positions.iter().find(|at| at.conf_state.is_some());
    let ids = oldest.filter(|_| !log.start.index.is_zero());
    let ids = ids.and_then(|at| at.conf_state.clone()).unwrap_or_default();
    let member = |is_learner| {
        move |id| Member {
            id: MemberId(id),
            is_learner,
            ..Member::default()
        }
    };
    let voters = ids.voters.into_iter().map(member(false));
    let members = voters.chain(ids.learners.into_iter().map(member(true)));
    members_after(members.collect(), log.entries.iter())
}

/// Applies only the entries about members, under indexes of their own, to a state without keys.
fn members_after<'a>(
    members: Vec<Member>,
    entries: impl Iterator<Item = &'a Entry>,
) -> Vec<Member> {
    let term = Term(1);
    let mut state = Import::new(state_config(), Store::default()).finish(InitialCluster {
        members,
        conf_state: ConfState::default(),
        applied: (Index(1), term),
    });
    let is_about_members = |logged: &Logged| match logged {
        Logged::Change(_) => true,
        Logged::Request(request) => request.cluster_member_attr_set.is_some(),
        Logged::Empty => false,
    };
    for logged in entries.filter_map(Logged::decode).filter(is_about_members) {
        let index = state.applied().0.next();
        // An entry about a member that is unknown here fails, and changes nothing.
        drop(logged.apply(&mut state, index, term));
    }
    state.members().cloned().collect()
}
