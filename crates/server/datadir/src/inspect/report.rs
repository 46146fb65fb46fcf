//! The result of an inspection, and its form in JSON.
//!
//! The JSON travels between machines, so fields may be added but not renamed. Ids are hexadecimal
//! text, as in `member list`: many JSON tools round numbers of 64 bits.

use serde::{Deserialize, Serialize};
use tenet_base::{ClusterId, Index, MemberId, Revision, Term};

/// What the data directory of a stopped member holds. A part is `None` or empty if damage hides it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Inspection {
    /// The absolute path of the directory.
    pub data_dir: String,
    /// The program whose directory it is.
    pub kind: DirectoryKind,
    /// The ids, from the log or else from the store.
    pub ids: Option<Ids>,
    /// The member's name; empty if it was never published, or the member was removed.
    pub name: String,
    /// Where peers reach the member.
    pub peer_urls: Vec<String>,
    /// The members after the whole log, including changes that are not known to be committed.
    pub members: Vec<KnownMember>,
    /// The state of Raft.
    pub log: Option<LogState>,
    /// The state in the store, or in etcd's database.
    pub stored: Option<Stored>,
    /// The revisions that the log leads to.
    pub replayed: Option<Replayed>,
    /// How much was checked.
    pub check: Check,
    /// What is damaged or missing; empty for a sound directory.
    pub damage: Vec<Damage>,
    /// Findings that are no damage, such as the torn end of a log.
    pub notes: Vec<String>,
}

/// The program whose data directory it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum DirectoryKind {
    /// The state is in `member/store`.
    Tenet,
    /// The state is in `member/snap/db`.
    Etcd,
}

/// How much of a directory is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Check {
    /// What a start reads.
    Quick,
    /// Every byte that has a checksum or a structure.
    Full,
}

/// The ids of a member and its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ids {
    /// The member.
    #[serde(with = "hexadecimal")]
    pub member: MemberId,
    /// The cluster.
    #[serde(with = "hexadecimal")]
    pub cluster: ClusterId,
}

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KnownMember {
    /// Its id.
    #[serde(with = "hexadecimal")]
    pub id: MemberId,
    /// Its name; empty until it has started.
    pub name: String,
    /// Where peers reach it.
    pub peer_urls: Vec<String>,
    /// Where clients reach it.
    pub client_urls: Vec<String>,
    /// Whether it is a learner.
    pub is_learner: bool,
}

/// The state of Raft, as a start would find it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LogState {
    /// The current term.
    #[serde(with = "TermJson")]
    pub term: Term,
    /// The vote in that term; zero for none.
    #[serde(with = "hexadecimal")]
    pub vote: MemberId,
    /// The highest index that is known to be committed. The cluster may have committed more.
    #[serde(with = "IndexJson")]
    pub commit: Index,
    /// The index of the last entry.
    #[serde(with = "IndexJson")]
    pub last_index: Index,
    /// The term of the last entry.
    #[serde(with = "TermJson")]
    pub last_term: Term,
    /// Whether the end of the log was read. If not, the numbers are those before the damage.
    pub reaches_end: bool,
}

/// The state that is stored beside the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    /// The last entry that it includes.
    #[serde(with = "IndexJson")]
    pub applied: Index,
    /// The term of that entry.
    #[serde(with = "TermJson")]
    pub term: Term,
    /// The revision after that entry.
    #[serde(with = "RevisionJson")]
    pub revision: Revision,
}

/// The revisions after the log is applied to the stored state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Replayed {
    /// At [`LogState::commit`].
    #[serde(with = "RevisionJson")]
    pub committed_revision: Revision,
    /// At [`LogState::last_index`].
    #[serde(with = "RevisionJson")]
    pub last_revision: Revision,
}

/// A damaged or missing file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Damage {
    /// What the file belongs to.
    pub part: Part,
    /// The path of the file or directory.
    pub file: String,
    /// The first byte of what is damaged, if that is known.
    pub offset: Option<u64>,
    /// What is wrong.
    pub reason: String,
}

/// The parts of a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Part {
    /// The WAL, also if it does not belong to the stored state.
    Log,
    /// Tenet's store, or etcd's database.
    Store,
    /// A file that Tenet starts without: hints, or a `.snap` file.
    Optional,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Term")]
struct TermJson(u64);

#[derive(Serialize, Deserialize)]
#[serde(remote = "Index")]
struct IndexJson(u64);

#[derive(Serialize, Deserialize)]
#[serde(remote = "Revision")]
struct RevisionJson(i64);

mod hexadecimal {
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};
    use std::fmt::Display;

    pub(super) fn serialize<S: Serializer>(id: &impl Display, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(id)
    }

    pub(super) fn deserialize<'de, D, Id>(from: D) -> Result<Id, D::Error>
    where
        D: Deserializer<'de>,
        Id: From<u64>,
    {
        let text = String::deserialize(from)?;
        let id = u64::from_str_radix(&text, 16).map(Id::from);
        id.map_err(|_| D::Error::custom(format!("{text:?} is not a hexadecimal id")))
    }
}
