//! Decodes and applies the entries of a log outside a running member: for an inspection or a recovery.

use crate::v2_store;
use tenet_base::{Index, Term};
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_proto::nested::decode_entry;
use tenet_proto::prost::Message as _;
use tenet_proto::raftpb::{ConfChange, Entry, EntryType};
use tenet_state::State;

/// The content of an entry.
#[derive(Debug)]
pub enum Logged {
    /// Nothing, as at the beginning of a term.
    Empty,
    /// A request, also in the form of etcd 3.5.
    Request(Box<InternalRaftRequest>),
    /// A change of members.
    Change(ConfChange),
}

impl Logged {
    /// `None` if the entry is none of these.
    #[must_use]
    pub fn decode(entry: &Entry) -> Option<Logged> {
        let data = || entry.data.clone();
        match EntryType::try_from(entry.entry_type).ok()? {
            EntryType::Normal if entry.data.is_empty() => Some(Logged::Empty),
            EntryType::Normal => {
                let request = decode_entry(data()).ok();
                let request = request.or_else(|| v2_store::decode_entry(data()))?;
                Some(Logged::Request(Box::new(request)))
            }
            EntryType::ConfChange => ConfChange::decode(data()).ok().map(Logged::Change),
            EntryType::ConfChangeV2 => None,
        }
    }

    /// Applies it as the entry at `index`.
    ///
    /// # Errors
    /// If the state cannot go on; the text says why.
    pub fn apply(&self, state: &mut State, index: Index, term: Term) -> Result<(), String> {
        let applied = match self {
            Logged::Empty => {
                state.apply_empty(index, term);
                Ok(())
            }
            Logged::Request(request) => state.apply_unasked(index, term, request).map(drop),
            Logged::Change(change) => state.apply_conf_change(index, term, change).map(drop),
        };
        applied.map_err(|error| error.to_string())
    }
}

/// Decodes an entry and applies it.
///
/// # Errors
/// If either fails; the text says why.
pub fn apply_logged(state: &mut State, entry: &Entry) -> Result<(), String> {
    let index = entry.index();
    let logged = Logged::decode(entry).ok_or_else(|| format!("entry {index} cannot be decoded"))?;
    logged.apply(state, index, entry.term())
}
