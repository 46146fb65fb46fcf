//! Descriptions of log entries for the page, and the encoding of the writes of simulated clients.

use prost::Message as _;
use serde_json::json;
use tenet_proto::raftpb::{ConfChange, ConfChangeType, ConfChangeV2, Entry, EntryType};
use tenet_raft::confchange;

use crate::trace::{Cell, CellKind};

/// A write of a key, and the client that requested it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Put {
    pub(crate) client: u64,
    pub(crate) key: String,
    pub(crate) value: String,
}

impl Put {
    pub(crate) fn encode(&self) -> Vec<u8> {
        json!([self.client, self.key, self.value])
            .to_string()
            .into_bytes()
    }

    /// Returns `None` if the entry is not a write of a client.
    pub(crate) fn decode(entry: &Entry) -> Option<Put> {
        let (client, key, value) = serde_json::from_slice(&entry.data).ok()?;
        Some(Put { client, key, value })
    }
}

pub(crate) fn cell(entry: &Entry) -> Cell {
    let change = conf_change(entry);
    let (kind, label) = match &change {
        Some(change) => (CellKind::Config, describe_change(change)),
        None if entry.data.is_empty() => (CellKind::Empty, String::new()),
        None => (CellKind::Write, describe_data(entry)),
    };
    Cell {
        index: entry.index,
        term: entry.term,
        kind,
        label,
    }
}

/// The configuration change in an entry, if it has one.
pub(crate) fn conf_change(entry: &Entry) -> Option<ConfChangeV2> {
    match EntryType::try_from(entry.entry_type).ok()? {
        EntryType::Normal => None,
        EntryType::ConfChange => {
            let change = ConfChange::decode(entry.data.clone()).ok()?;
            Some(confchange::as_v2(&change))
        }
        EntryType::ConfChangeV2 => ConfChangeV2::decode(entry.data.clone()).ok(),
    }
}

fn describe_data(entry: &Entry) -> String {
    match Put::decode(entry) {
        Some(put) => format!("{}={}", put.key, put.value),
        None => String::from_utf8_lossy(&entry.data).into_owned(),
    }
}

fn describe_change(change: &ConfChangeV2) -> String {
    if change.changes.is_empty() {
        return "end of the joint configuration".into();
    }
    let one = |single: &tenet_proto::raftpb::ConfChangeSingle| {
        let node = single.node_id;
        match ConfChangeType::try_from(single.change_type) {
            Ok(ConfChangeType::AddNode) => format!("node {node} votes"),
            Ok(ConfChangeType::AddLearnerNode) => format!("node {node} learns"),
            Ok(ConfChangeType::RemoveNode) => format!("node {node} is removed"),
            _ => format!("node {node} is updated"),
        }
    };
    let all: Vec<_> = change.changes.iter().map(one).collect();
    all.join(", ")
}
