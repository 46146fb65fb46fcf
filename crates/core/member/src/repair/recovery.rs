//! Recovers a cluster whose quorum is lost for good: chooses the best survivor, and makes it the first
//! member of what follows.
//!
//! `tenet recover` leaves a [`Recovery`] in the data directory of that survivor. At its next start the
//! survivor applies its whole log, and installs the result as if it were a leader's snapshot, in which
//! - it is the only voter, and the other survivors have successors that the leader promotes;
//! - every other old member is removed and [fenced](fence_of);
//! - the revision is raised and compacted, so that no watcher misses that writes were lost.
//!
//! The other survivors learn from it that they are fenced, and rejoin. So only one directory is
//! changed on purpose, and in one step: the rename of its manifest.

use super::files::{remove, write};
use super::succession::{arrival_after, called, unused_id};
use super::{Stage, Standing};
use crate::boot::Options;
use crate::boot_error::BootError;
use crate::directory::{Layout, open_log_of};
use crate::founding::founding_conf_state;
use crate::identity::Identity;
use crate::logged::apply_logged;
use crate::snapshot::{EntryStream, StreamImport};
use crate::store_jobs::StoreJob;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use tenet_base::disk::{DiskOp, DiskView, FilePath, Scratch};
use tenet_base::{Index, MemberId, Term};
use tenet_state::{Import, InitialCluster, Member, State, bootstrap_member_id};

/// By how much the revision is raised: more than the lost members can have been ahead.
pub const REVISION_RAISED_BY: u64 = 100_000_000_000;

/// An id that counts as removed if a recovery has given up `member`. One peer that says so is
/// believed, whereas it takes a quorum to end a member that is only said to be removed.
#[must_use]
pub fn fence_of(member: MemberId) -> MemberId {
    bootstrap_member_id(&[member.to_string()], "fenced")
}

/// The order to recover a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    /// The survivor whose data is kept.
    pub keeps: Identity,
    /// The other survivors, as they are listed now.
    pub rejoining: Vec<Member>,
    /// The members that are given up.
    pub lost: Vec<Member>,
    /// The highest term of any survivor.
    pub term: Term,
}

/// Why there is nothing to recover.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs)]
pub enum Objection {
    #[error("no survivor has usable data. Restore a snapshot instead")]
    NoData,
    #[error("{0} and {1} belong to different clusters. Name the survivors of one")]
    OtherClusters(String, String),
    #[error(
        "the cluster has a leader, {0}, so its quorum is not lost. Members with lost data heal by themselves; for a machine that is gone, run \"tenet ctl member replace\""
    )]
    HasLeader(String),
    #[error(
        "{0} of {1} voters have usable data, which is a quorum. Start those that are stopped, and check that they reach each other"
    )]
    HasQuorum(usize, usize),
    #[error("{0} is still starting. Try again when it has read its data")]
    Starting(String),
    #[error(
        "{0} runs etcd or an earlier release, which does not tell how far its log goes. Stop it, and name its data directory instead"
    )]
    Other(String),
}

impl Recovery {
    /// Chooses among `survivors`. The best has the latest last entry, by term before index, as in an
    /// election: a longer log of an earlier term may lack acknowledged writes. One with values
    /// that it cannot read would fail to copy its state.
    ///
    /// # Errors
    /// If the quorum is not lost, or it is not known which survivor is best.
    pub fn choose(survivors: &[Standing]) -> Result<Recovery, Objection> {
        check(survivors)?;
        let is_removed = |id| survivors.iter().any(|one| one.removed.contains(&id));
        let usable = survivors.iter().filter(|one| one.has_data());
        let usable = usable.filter(|one| one.id().is_some_and(|id| !is_removed(id)));
        // A learner without any entry has nothing to give.
        let usable = usable.filter(|one| !one.members.is_empty());
        let best = usable
            .clone()
            .max_by_key(|one| (!one.is_damaged, one.log.last, one.id()));
        let (best, keeps) = best
            .and_then(|one| Some((one, one.identity?)))
            .ok_or(Objection::NoData)?;

        let voters = best.members.iter().filter(|member| !member.is_learner);
        let is_usable = |voter: &&Member| {
            usable
                .clone()
                .any(|one| one.id() == Some(voter.id) && one.has_taken_part())
        };
        let (have, all) = (voters.clone().filter(is_usable).count(), voters.count());
        if 2 * have > all {
            return Err(Objection::HasQuorum(have, all));
        }
        let listed = survivors.iter().chain([best]).flat_map(|one| &one.members);
        let others = listed.filter(|member| member.id != keeps.member && !is_removed(member.id));
        let others: BTreeMap<_, _> = others.map(|member| (member.id, member.clone())).collect();
        let survives = |member: &Member| {
            let at = |one: &Standing| best.member_at(&one.peer_urls).map(|there| there.id);
            survivors
                .iter()
                .any(|one| one.id() == Some(member.id) || at(one) == Some(member.id))
        };
        let (rejoining, lost) = others.into_values().partition(survives);
        Ok(Recovery {
            keeps,
            rejoining,
            lost,
            term: survivors
                .iter()
                .map(|one| one.log.term)
                .max()
                .unwrap_or_default(),
        })
    }

    /// The members that are removed and fenced.
    pub fn given_up(&self) -> impl Iterator<Item = &Member> {
        self.rejoining.iter().chain(&self.lost)
    }

    /// Whether the cluster of `members` has a leader or a quorum again, by what `others` say now. The order
    /// may have waited long for its member to start.
    #[must_use]
    pub fn is_overtaken(&self, members: &[Member], others: &[Standing]) -> bool {
        let is_peer = |one: &&Standing| {
            let is_running = one.runs() && one.has_taken_part();
            is_running
                && one
                    .identity
                    .is_some_and(|ids| ids.cluster == self.keeps.cluster)
        };
        let mut peers = others.iter().filter(is_peer);
        let voters = members.iter().filter(|member| !member.is_learner);
        let runs = |voter: &&Member| {
            let mut peers = peers.clone();
            voter.id == self.keeps.member || peers.any(|one| voter.peer_urls.contains(&one.source))
        };
        let is_quorum = 2 * voters.clone().filter(runs).count() > voters.count();
        is_quorum || peers.any(Standing::is_leader)
    }

    /// The file of the order in a data directory.
    #[must_use]
    pub fn path() -> FilePath {
        Layout::new().member.join("recovery")
    }

    /// Leaves the order in the data directory.
    #[must_use]
    pub fn write(&self) -> Vec<DiskOp> {
        write(
            &Recovery::path(),
            serde_json::to_vec(self).expect("numbers and texts always encode"),
        )
    }

    /// Removes the order from the data directory.
    #[must_use]
    pub fn withdraw() -> Vec<DiskOp> {
        remove(&Recovery::path())
    }

    /// The order in a data directory, if there is one.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn read(view: &dyn DiskView) -> Result<Option<Recovery>, BootError> {
        let Some(len) = view.len(&Recovery::path())? else {
            return Ok(None);
        };
        let read = serde_json::from_slice(&view.read_at(&Recovery::path(), 0, len as usize)?);
        read.map(Some)
            .map_err(|error| failed(format!("{} is damaged: {error}", Recovery::path())))
    }

    /// Builds the recovered state from the data directory. Returns it with its flush, unless an earlier
    /// attempt has completed that. Values wait in `scratch` for as long as the state is kept. The caller must have run [`Booted::prepare`](crate::Booted)
    /// before, and withdraws the order afterwards.
    ///
    /// # Errors
    /// If the data is damaged or that of another member.
    pub fn carry_out(
        &self,
        view: &dyn DiskView,
        options: &Options,
        scratch: Box<dyn Scratch>,
    ) -> Result<Option<(State, StoreJob)>, BootError> {
        let (mut old, term) = replay(view, options, self.keeps)?;
        let cluster = old.views().load().cluster.clone();
        if self
            .given_up()
            .all(|member| cluster.removed.contains(&fence_of(member.id)))
        {
            return Ok(None);
        }
        let store = Layout::new().empty_store(self.keeps);
        let import = Import::new(options.state_config(self.keeps.member), store);
        let mut import = copy(&mut old, import.with_scratch(scratch))?;
        import.bump(REVISION_RAISED_BY).map_err(failed)?;
        let listed = cluster
            .members
            .iter()
            .chain(self.given_up())
            .map(|member| member.id);
        let fenced = listed
            .filter(|id| *id != self.keeps.member)
            .flat_map(|id| [id, fence_of(id)]);
        let removed: Vec<MemberId> = fenced.chain(cluster.removed.iter().copied()).collect();
        removed.iter().for_each(|id| import.bar(*id));
        let own = cluster
            .members
            .iter()
            .find(|member| member.id == self.keeps.member);
        let applied = (old.applied().0.next(), term.max(self.term).next());
        let beginning = self.beginning(own.ok_or(BootError::NothingToKeep)?, &removed, applied);
        let mut state = import.finish(beginning);
        let flush = StoreJob::install(&mut state, &old);
        Ok(Some((state, flush)))
    }

    fn beginning(
        &self,
        own: &Member,
        removed: &[MemberId],
        applied: (Index, Term),
    ) -> InitialCluster {
        let successor = |old: &Member| {
            let arrival = arrival_after(old);
            Member {
                id: unused_id(arrival, &old.peer_urls, |id| removed.contains(&id)),
                is_learner: true,
                client_urls: Vec::new(),
                ..old.clone()
            }
        };
        let mut members: Vec<Member> = self.rejoining.iter().map(successor).collect();
        let mut conf_state = founding_conf_state([own.id].into_iter());
        conf_state.learners = members.iter().map(|member| member.id.get()).collect();
        conf_state.learners.sort_unstable();
        members.push(Member {
            is_learner: false,
            ..own.clone()
        });
        InitialCluster {
            members,
            conf_state,
            applied,
        }
    }
}

fn check(survivors: &[Standing]) -> Result<(), Objection> {
    let cluster = |one: &Standing| Some((one.identity?.cluster, one.source.clone()));
    let mut clusters = survivors.iter().filter_map(cluster);
    if let Some((first, source)) = clusters.next()
        && let Some((_, other)) = clusters.find(|(cluster, _)| *cluster != first)
    {
        return Err(Objection::OtherClusters(source, other));
    }
    for one in survivors {
        let own = one
            .members
            .iter()
            .find(|member| Some(member.id) == one.id());
        match one.stage {
            Stage::Starting => return Err(Objection::Starting(one.source.clone())),
            Stage::Other => return Err(Objection::Other(one.source.clone())),
            _ if one.is_leader() => {
                return Err(Objection::HasLeader(own.map_or(one.source.clone(), called)));
            }
            _ => {}
        }
    }
    Ok(())
}

fn failed(error: impl ToString) -> BootError {
    BootError::Recovery(error.to_string())
}

/// The state after all entries of the log, and the term of the log. Entries that the member does not
/// know to be committed may have been acknowledged.
fn replay(
    view: &dyn DiskView,
    options: &Options,
    identity: Identity,
) -> Result<(State, Term), BootError> {
    let layout = Layout::new();
    let store = tenet_store::open(view, &layout.store)?.store;
    let log = open_log_of(
        view,
        &layout,
        store.as_ref().map(|store| &store.manifest),
        options.wal,
    )?;
    if Identity::from(log.metadata) != identity {
        return Err(failed(format!(
            "{} is meant for member {}",
            Recovery::path(),
            identity.member
        )));
    }
    let config = options.state_config(identity.member);
    let mut state = match store {
        Some(store) => State::recover(config, view, store)?,
        None => State::over(config, layout.empty_store(identity)),
    };
    // The log of a state that came as a snapshot may end before it.
    if log.start.index == state.applied().0 {
        log.entries
            .iter()
            .try_for_each(|entry| apply_logged(&mut state, entry))
            .map_err(failed)?;
    }
    state.publish();
    let term = Term(log.hard_state.term).max(state.applied().1);
    Ok((state, term))
}

fn copy(state: &mut State, import: Import) -> Result<Import, BootError> {
    let mut import = StreamImport::over(import);
    for piece in EntryStream::new(state.export_job().run()) {
        import.push(&piece.map_err(failed)?).map_err(failed)?;
    }
    import.into_import().map_err(failed)
}
