//! The inputs and outputs of the applier actor.

use crate::applied_operations::AppliedOperations;
use crate::auth_info::AuthInfo;
use crate::messages::{Awaited, Committed, Input, Outputs};
use crate::space::SpaceReport;
use crate::store_jobs::{Abandoned, StoreJob};
use bytes::Bytes;
use tenet_base::{Index, LeaseId, Revision, Term};
use tenet_proto::raftpb::ConfState;
use tenet_state::{Access, Fatal, State};
use tenet_store::{Done, Rev, Scrubbed};
use tenet_wal::Position;

/// An input of the applier.
#[derive(Debug)]
pub enum ApplyInput<W> {
    /// Proposals to be found by their request id. They arrive before their entries.
    Awaited(Vec<Awaited<W>>),
    /// The proposals that are awaited by now went to a leader that has failed before this term.
    Stranded(Term),
    /// The same if its process is gone, so that it passes none of them on.
    Orphaned(Term),
    /// Committed entries, contiguous with the previous ones.
    Committed(Committed<W>),
    /// Makes the state of a snapshot durable.
    Install(Box<State>),
    /// That snapshot is durable in the store and the log: replaces the current state by it.
    Switch(Index),
    /// The configuration after the last applied change.
    Configured(ConfState),
    /// Reads that may run once this index is applied.
    Reads(Index, Vec<W>),
    /// Asks for the keys that are attached to a lease.
    LeaseKeys(LeaseId, W),
    /// Asks whether a user may read or write all keys of these leases, or of all leases.
    LeaseRights(Option<Vec<LeaseId>>, AuthInfo, Access, W),
    /// Asks for the hash of the whole state.
    Hash(W),
    /// Asks for an export of the state, to make a snapshot of it.
    Export(W),
    /// Waits until no background work is left.
    Settle(W),
    /// The keeper has completed a job, with the position of the snapshot if it has stored one.
    JobDone(Done, Option<Position>),
    /// A reader has found a damaged value.
    DamageSeen,
    /// What peers have sent for [`ApplyOutputs::fetch`]; `None` if none has answered.
    Fetched(Option<Vec<(Rev, Bytes)>>),
    /// The keeper has abandoned a job.
    JobAbandoned(Abandoned),
    /// The keeper has completed a step of the scrub.
    Scrubbed(Scrubbed),
    /// The keeper has completed a step of the scrub of the log.
    LogScrubbed(tenet_wal::Scrubbed),
    /// The disk space; sent about every second.
    Space(SpaceReport),
    /// There is no other work: time for background work.
    Idle,
    /// The time in milliseconds on a monotonic clock; sent about ten times a second.
    Time(u64),
}

impl<W> Outputs<W> {
    /// Takes the messages for the applier, in the order that it needs: the waiters of forwarded
    /// proposals before their entries, and a configuration before the entries that follow it.
    pub fn take_applies(&mut self) -> Vec<ApplyInput<W>> {
        let awaited = std::mem::take(&mut self.awaited);
        let awaited = (!awaited.is_empty()).then_some(ApplyInput::Awaited(awaited));
        let install = self.install.take().map(ApplyInput::Install);
        let switch = self.switch.take().map(ApplyInput::Switch);
        let configured = self.conf_states.drain(..).map(ApplyInput::Configured);
        let committed = self.committed.drain(..).map(ApplyInput::Committed);
        let reads = self
            .reads
            .drain(..)
            .map(|(index, who)| ApplyInput::Reads(index, who));
        let stranded = self.stranded_before.take().map(match self.is_leader_gone {
            true => ApplyInput::Orphaned,
            false => ApplyInput::Stranded,
        });
        stranded
            .into_iter()
            .chain(awaited)
            .chain(install)
            .chain(switch)
            .chain(configured)
            .chain(committed)
            .chain(reads)
            .collect()
    }
}

/// The outputs of the applier.
#[derive(Debug)]
pub struct ApplyOutputs<W> {
    /// For the consensus actor.
    pub inputs: Vec<Input<W>>,
    /// A job for the keeper.
    pub job: Option<StoreJob>,
    /// An automatic compaction is due at this revision.
    pub due_compaction: Option<Revision>,
    /// The compact revision, when the work of a compaction is done.
    pub compacted: Option<Revision>,
    /// The members of the cluster have changed; the published view has the new ones.
    pub members_changed: bool,
    /// This member was removed from the cluster and has to stop soon.
    pub removed: bool,
    /// The process must exit; the text says why.
    pub fatal: Option<StopReason>,
    /// No further entries are applied until a peer has sent a value; the text says why. The process
    /// keeps running, since this member may have the last copy of its data.
    pub stuck: Option<StopReason>,
    /// Damaged values to ask the peers for. The result is due as [`ApplyInput::Fetched`].
    pub fetch: Vec<Rev>,
    /// The number of damaged values that were replaced by copies.
    pub mended: u64,
    /// The store should be rebuilt, if a peer can help; the text says why.
    pub rebuild: Option<&'static str>,
    /// The consensus actor should get [`Input::Applied`] at once: it may be holding entries back
    /// until others are applied.
    pub urgent: bool,
    /// Whether background work is left, so that [`ApplyInput::Idle`] is worth sending.
    pub work_left: bool,
    /// The pause before that work continues, as a multiple of the time that this call took.
    pub rest: u32,
    /// The requests that were applied, for metrics.
    pub operations: AppliedOperations,
}

impl<W> Default for ApplyOutputs<W> {
    fn default() -> Self {
        ApplyOutputs {
            inputs: Vec::new(),
            job: None,
            due_compaction: None,
            compacted: None,
            members_changed: false,
            removed: false,
            fatal: None,
            stuck: None,
            fetch: Vec::new(),
            mended: 0,
            rebuild: None,
            urgent: false,
            work_left: false,
            rest: 1,
            operations: AppliedOperations::default(),
        }
    }
}

/// Why the applier has stopped.
#[derive(Debug, thiserror::Error)]
pub enum StopReason {
    /// The state machine cannot apply an entry.
    #[error(transparent)]
    State(#[from] Fatal),
    /// An entry that cannot be decoded.
    #[error(
        "log entry {index} cannot be decoded ({reason}): the log is damaged, or was written by a \
         program that is not a member of this cluster. Restore this member from a snapshot, or \
         remove it and add it again"
    )]
    Undecodable {
        /// The entry.
        index: Index,
        /// What is wrong with it.
        reason: String,
    },
    /// An entry of a kind that etcd never writes.
    #[error("log entry {index} has type {entry_type}, which etcd members do not write")]
    EntryType {
        /// The entry.
        index: Index,
        /// Its type.
        entry_type: i32,
    },
}
