//! What a simulated member asks of its peers for a repair, and what it tells them.

use super::{Client, Exports, SimMember};
use crate::sent_state::SentState;
use bytes::Bytes;
use std::sync::Arc;
use tenet_base::{Index, MemberId};
use tenet_member::ApplyInput;
use tenet_member::repair::Standing;
use tenet_member::repair::files::Part;
use tenet_proto::raftpb::{Message, Snapshot, SnapshotMetadata};
use tenet_state::{Authorized, Export};
use tenet_store::Rev;

/// What the actors have asked for.
#[derive(Debug, Default)]
pub struct Needs {
    /// Damaged values.
    pub values: Vec<Rev>,
    /// A part of the data that has to be replaced, and why.
    pub part: Option<(Part, String)>,
}

/// The metadata and the content of a snapshot; `None` if a value cannot be read.
pub(super) fn snapshot_of(export: Export) -> Option<(Snapshot, SentState)> {
    let snapshot = Snapshot {
        metadata: Some(SnapshotMetadata {
            conf_state: Some(export.conf_state.clone()),
            index: export.applied.0.get(),
            term: export.applied.1.get(),
        }),
        ..Snapshot::default()
    };
    Some((snapshot, SentState::of(export)?))
}

impl SimMember {
    /// Takes what the actors have asked for since the last call.
    pub fn take_needs(&mut self) -> Needs {
        std::mem::take(&mut self.needs)
    }

    /// What it says about itself and its cluster.
    pub fn standing(&mut self) -> Standing {
        Standing::of(&self.frontend, self.consensus.standing())
    }

    /// How far the logs of all members match its own, if it leads.
    pub(crate) fn matched(&self) -> Vec<(MemberId, Index)> {
        let progress = self.consensus.raft().tracker().progress.iter();
        progress.map(|(id, one)| (id, one.matched)).collect()
    }

    /// Its copy of a value.
    pub fn record(&self, rev: Rev) -> Option<Bytes> {
        self.frontend
            .views()
            .load()
            .keys(Authorized::internal())
            .record(rev)
    }

    /// Delivers the copies of damaged values; `None` if no peer has answered.
    pub fn fetched(&mut self, copies: Option<Vec<(Rev, Bytes)>>) {
        self.to_applier.push(ApplyInput::Fetched(copies));
    }

    /// Reports that the process of another member is gone.
    pub(crate) fn gone(&mut self, member: MemberId) {
        self.to_consensus.push(tenet_member::Input::Gone(member));
    }

    /// Its state as a snapshot, unless it cannot make one now.
    pub(crate) fn export(&mut self) -> Option<(Snapshot, SentState)> {
        let exports = Exports::default();
        self.to_applier.push(ApplyInput::Export(Client {
            sends: Some((Message::default(), Arc::clone(&exports))),
            ..self.client(0)
        }));
        self.run_applier();
        let (_, export) = exports.lock().expect("no holder panics").pop()?;
        snapshot_of(*export)
    }
}
