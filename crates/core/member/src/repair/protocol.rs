//! What members ask each other for a repair. Requests and replies travel as JSON on the peer port.
//!
//! The caller of a request that names a member or its URLs has to be the process at these URLs. The
//! receiver checks that before it acts.

use super::Promise;
use super::recovery::Recovery;
use crate::founding::FOUNDING_TERM;
use crate::frontend::Frontend;
use crate::identity::Identity;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use tenet_base::{Index, MemberId, Revision, Term};
use tenet_state::Member;

/// A request to a peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the comments of the variants name the fields")]
pub enum Request {
    /// Asks for its [`Standing`].
    Standing,
    /// Asks for the stored bytes of these main and sub-revisions.
    Records {
        member: MemberId,
        revisions: Vec<(i64, u32)>,
    },
    /// Asks it to send its state to `member`, as a snapshot.
    State { member: MemberId },
    /// Asks the leader for a place in the cluster.
    Enter {
        entrant: Entrant,
        token: Option<String>,
    },
    /// Asks whether it has issued this token for `--join`.
    Token(String),
    /// Asks it to change the peer URLs of `member`.
    Move {
        member: MemberId,
        peer_urls: Vec<String>,
    },
    /// Tells it that `leader` has found its hash to differ from the majority's.
    Differs { leader: MemberId },
    /// Tells it to restart as the first member of a recovered cluster.
    Recover(Recovery),
}

/// A process that asks for a place in the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entrant {
    /// Its name.
    pub name: String,
    /// Its peer URLs, sorted.
    pub peer_urls: Vec<String>,
    /// The member whose data is lost and whose place it takes; `None` if it is new.
    pub replaces: Option<MemberId>,
}

/// The reply to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// To [`Request::Standing`].
    Standing(Box<Standing>),
    /// To [`Request::Records`], in its order; `None` for those that it lacks.
    Records(Vec<Option<Vec<u8>>>),
    /// It was done, or has begun.
    Done,
    /// It may be possible later; the text says what is in the way.
    Wait(String),
    /// It is not possible without an operator; the text says why.
    Refuse(String),
}

/// What a process at a peer URL is doing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// It has not started its member yet.
    #[default]
    Starting,
    /// It has no data, and waits for a cluster.
    Empty,
    /// Its data is unusable, and it repairs that or waits to.
    Repairing,
    /// It runs a member.
    Running,
    /// It runs a member, but takes no part in repairs: it is etcd, or an earlier release. Only its
    /// cluster and the members are known.
    Other,
    /// There is no process: this is a data directory.
    Stopped,
}

/// What the consensus actor knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogStanding {
    /// The current term.
    pub term: Term,
    /// The term and the index of the last entry.
    pub last: (Term, Index),
    /// What it knows that each member has on its disk.
    pub promises: BTreeMap<MemberId, Promise>,
}

/// The timeline, the revision and the index that a process can restore; zeros if it can restore nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reach(pub u64, pub i64, pub u64);

/// What a process says about itself and its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Standing {
    /// Where it was asked; set by the caller.
    #[serde(skip)]
    pub source: String,
    /// Identifies the process: the hash of a secret that it sends with its requests.
    pub process: String,
    /// What it is doing.
    pub stage: Stage,
    /// Its name.
    pub name: String,
    /// The peer URLs of its flags.
    pub peer_urls: Vec<String>,
    /// Its ids, if it has any.
    pub identity: Option<Identity>,
    /// The leader, if it knows one.
    pub leader: Option<MemberId>,
    /// Its log.
    pub log: LogStanding,
    /// The last entry that it has applied.
    pub applied: Index,
    /// The revision after that entry.
    pub revision: Revision,
    /// Whether it knows of values that it cannot read.
    pub is_damaged: bool,
    /// The members, as of that entry.
    pub members: Vec<Member>,
    /// Whether it has applied all that it had before its start. If not, `members` may be of the past.
    pub is_current: bool,
    /// The ids of removed members.
    pub removed: Vec<MemberId>,
    /// Present if it has no data, has `--backup-restore`, and has read its archive.
    pub reach: Option<Reach>,
}

impl Standing {
    /// That of a running member, but for what only its process knows.
    #[must_use]
    pub fn of(frontend: &Frontend, log: LogStanding) -> Standing {
        let is_current = !frontend.known_members().is_empty();
        let (view, progress) = (frontend.views().load(), frontend.progress());
        Standing {
            stage: Stage::Running,
            identity: Some(frontend.identity()),
            leader: progress.leader(),
            log,
            applied: view.applied().0,
            revision: view.revision(),
            is_damaged: progress.lost_values() > 0,
            members: view.cluster.members.clone(),
            is_current,
            removed: view.cluster.removed.clone(),
            ..Standing::default()
        }
    }

    /// The id of its member, if it has one.
    #[must_use]
    pub fn id(&self) -> Option<MemberId> {
        self.identity.map(|identity| identity.member)
    }

    /// Whether it runs a member, of any release.
    #[must_use]
    pub fn runs(&self) -> bool {
        matches!(self.stage, Stage::Running | Stage::Other)
    }

    /// Whether it has usable data, and tells how far its log goes.
    #[must_use]
    pub fn has_data(&self) -> bool {
        matches!(self.stage, Stage::Running | Stage::Stopped)
    }

    /// Whether it leads.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.stage == Stage::Running && self.leader.is_some() && self.leader == self.id()
    }

    /// Whether it has seen an election. One that has not may have lost its disk: it has no vote before it
    /// knows, and lists the founders, who may be long gone.
    #[must_use]
    pub fn has_taken_part(&self) -> bool {
        self.stage == Stage::Other || self.log.term > FOUNDING_TERM
    }

    /// The member with these peer URLs.
    #[must_use]
    pub fn member_at(&self, peer_urls: &[String]) -> Option<&Member> {
        let mut members = self.members.iter();
        members.find(|member| super::succession::is_same(&member.peer_urls, peer_urls))
    }
}
