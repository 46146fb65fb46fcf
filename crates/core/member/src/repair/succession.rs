//! The leader's side of a join or a rejoin: which change of members is next.
//!
//! A member that has lost its data is replaced by four of etcd's changes, one at a time:
//!
//! 1. Its successor is added as a learner. Two members cannot have the same peer URLs, so it gets a
//!    placeholder, which is a hash of the name and the URLs that it is meant for.
//! 2. The old member is removed.
//! 3. The successor gets its URLs, and starts.
//! 4. It is promoted when it has caught up, if its id [says so](Arrival).
//!
//! So the list of members tells at any time what is next, to any leader. And a member that is neither
//! listed nor has a successor was removed by an operator. None of the changes makes a quorum harder to
//! reach: the old member did not vote any more, and the new one is connected when it begins to.
//!
//! A change is dropped if another has come first ([`Change::decided_at`](crate::Change::decided_at)).
//! Otherwise a member and its successor could each be removed because the other was there.

use super::Entrant;
use std::collections::BTreeMap;
use tenet_base::incidents::{Incident, planted};
use tenet_base::{Index, MemberId};
use tenet_proto::etcdserverpb::AlarmType;
use tenet_proto::raftpb::{ConfChange, ConfChangeType};
use tenet_state::{Arrival, ClusterView, Member, bootstrap_member_id, promotion_json};

/// The end of a placeholder. Names below `invalid` never resolve (RFC 6761).
const PLACEHOLDER_END: &str = ".successor.invalid:2380";

/// The peer URLs of a successor until the old member is removed.
#[must_use]
pub fn placeholder(name: &str, peer_urls: &[String]) -> Vec<String> {
    let hash = bootstrap_member_id(peer_urls, name);
    vec![format!("http://{hash}{PLACEHOLDER_END}")]
}

/// Whether these are the peer URLs of a successor that has none of its own yet.
#[must_use]
pub fn is_placeholder(peer_urls: &[String]) -> bool {
    peer_urls.iter().any(|url| url.ends_with(PLACEHOLDER_END))
}

/// Whether two lists have the same URLs.
#[must_use]
pub fn is_same(a: &[String], b: &[String]) -> bool {
    a.len() == b.len() && a.iter().all(|url| b.contains(url))
}

/// What is to be done for an [`Entrant`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// This change, whose id the caller sets. The text says what it does.
    Change(ConfChange, String),
    /// It can start as this member.
    Ready(Member),
    /// Nothing for now; the text says why.
    Wait(String),
    /// Nothing; the text says why.
    Refuse(String),
}

/// Who asks for an entrant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Right {
    /// The process at its peer URLs, which may only take the place of the member there.
    OwnPlace,
    /// The same with a right to join as a new member.
    Join,
    /// A user with the root role.
    Root,
}

/// A cluster as the member that changes it sees it.
#[derive(Clone, Copy)]
pub struct Seats<'a> {
    /// Its members.
    pub cluster: &'a ClusterView,
    /// Whether a member is connected to this one, or is this one.
    pub is_active: &'a dyn Fn(MemberId) -> bool,
    /// Whether all members would accept one more learner. Only Tenet exempts an [`Arrival`] from
    /// `--max-learners`.
    pub has_room: bool,
}

impl std::fmt::Debug for Seats<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Seats").field(&self.cluster.members).finish()
    }
}

impl Seats<'_> {
    fn find(&self, fits: impl Fn(&Member) -> bool) -> Option<&Member> {
        self.cluster.members.iter().find(|member| fits(member))
    }

    /// What is next for an entrant.
    #[must_use]
    pub fn next(&self, entrant: &Entrant, right: Right) -> Next {
        let Entrant {
            name,
            peer_urls,
            replaces,
        } = entrant;
        let has_url = |member: &Member| member.peer_urls.iter().any(|url| peer_urls.contains(url));
        if let Some(owner) = self.find(|member| has_url(member) && Some(member.id) != *replaces) {
            return match is_same(&owner.peer_urls, peer_urls) && !owner.has_published() {
                true => Next::Ready(owner.clone()),
                false => Next::Refuse(format!("its peer URL is that of {}", called(owner))),
            };
        }
        let old = self.find(|member| Some(member.id) == *replaces);
        let placeholder = placeholder(name, peer_urls);
        match (old, self.find(|member| member.peer_urls == placeholder)) {
            (Some(old), successor) => self.replace(old, successor, entrant, right),
            (None, Some(successor)) => {
                let text = format!("giving {} its peer URLs", called(successor));
                Next::Change(moving(successor.id, peer_urls), text)
            }
            (None, None) => self.admit(entrant, right),
        }
    }

    fn replace(
        &self,
        old: &Member,
        successor: Option<&Member>,
        entrant: &Entrant,
        right: Right,
    ) -> Next {
        let has_name = old.name == entrant.name || !old.is_started();
        let is_own = has_name && is_same(&old.peer_urls, &entrant.peer_urls);
        let who = called(old);
        if !is_own && right != Right::Root {
            Next::Refuse(format!("{who} has another name or other peer URLs"))
        } else if (self.is_active)(old.id) {
            Next::Wait(format!("{who} still answers"))
        } else if successor.is_some() || planted(Incident::RemovedFirst) {
            Next::Change(
                removal(old.id),
                format!("removing {who}, which has lost its data"),
            )
        } else {
            let arrival = arrival_after(old);
            self.add(
                entrant,
                placeholder(&entrant.name, &entrant.peer_urls),
                arrival,
            )
        }
    }

    fn admit(&self, entrant: &Entrant, right: Right) -> Next {
        let name = &entrant.name;
        if let Some(id) = entrant.replaces {
            Next::Refuse(format!("member {id} was removed from the cluster"))
        } else if let Some(other) = self.find(|member| member.name == *name) {
            Next::Refuse(format!(
                "the name {name:?} is that of member {} at {}. Choose another --name; or, if that \
                 machine is gone, run \"tenet ctl member replace {name} --peer-urls={}\"",
                other.id,
                other.peer_urls.join(","),
                entrant.peer_urls.join(",")
            ))
        } else if right == Right::OwnPlace {
            Next::Refuse(
                "it has no right to join. Give it a peer certificate if the members require one, or \
                 --join-token with the output of \"tenet ctl member token\""
                    .to_owned(),
            )
        } else {
            self.add(entrant, entrant.peer_urls.clone(), Arrival::Voter)
        }
    }

    fn add(&self, entrant: &Entrant, peer_urls: Vec<String>, arrival: Arrival) -> Next {
        // Each needs a snapshot. One that does not answer must not hold up the others.
        if let Some(other) = self.find(|member| is_due(member) && (self.is_active)(member.id)) {
            return Next::Wait(format!("{} is catching up first", called(other)));
        }
        if !self.has_room {
            let text = "the cluster has as many learners as --max-learners allows, and a member that \
                        does not answer or runs etcd would reject one more";
            return Next::Wait(text.to_owned());
        }
        let is_taken =
            |id| self.cluster.removed.contains(&id) || self.find(|m| m.id == id).is_some();
        let member = Member {
            id: unused_id(arrival, &entrant.peer_urls, is_taken),
            peer_urls,
            is_learner: true,
            name: entrant.name.clone(),
            client_urls: Vec::new(),
        };
        let text = format!("adding {} as a learner", called(&member));
        Next::Change(
            change(ConfChangeType::AddLearnerNode, member.id, member.to_json()),
            text,
        )
    }
}

/// What the successor of a member becomes: a learner stays one, unless it was to be promoted.
pub(super) fn arrival_after(old: &Member) -> Arrival {
    match old.is_learner {
        true => Arrival::of(old.id).unwrap_or(Arrival::Learner),
        false => Arrival::Voter,
    }
}

/// The first id of a kind for these URLs that is not taken.
pub(super) fn unused_id(
    arrival: Arrival,
    peer_urls: &[String],
    is_taken: impl Fn(MemberId) -> bool,
) -> MemberId {
    let mut ids = (0..).map(|number| arrival.id(peer_urls, number));
    ids.find(|id| !is_taken(*id))
        .expect("there is no end of them")
}

/// Whether a learner is to be promoted when it has caught up.
#[must_use]
pub fn is_due(member: &Member) -> bool {
    member.is_learner && Arrival::of(member.id) == Some(Arrival::Voter)
}

/// A member, as people know it.
#[must_use]
pub fn called(member: &Member) -> String {
    match member.is_started() {
        true => format!("member {} ({})", member.name, member.id),
        false => format!("member {}", member.id),
    }
}

fn change(kind: ConfChangeType, id: MemberId, context: Vec<u8>) -> ConfChange {
    ConfChange {
        id: 0,
        change_type: kind.into(),
        node_id: id.get(),
        context: context.into(),
    }
}

fn removal(id: MemberId) -> ConfChange {
    change(ConfChangeType::RemoveNode, id, Vec::new())
}

/// The change that gives a member other peer URLs.
#[must_use]
pub fn moving(id: MemberId, peer_urls: &[String]) -> ConfChange {
    let member = Member {
        id,
        peer_urls: peer_urls.to_vec(),
        ..Member::default()
    };
    change(ConfChangeType::UpdateNode, id, member.to_json())
}

/// A removed member whose CORRUPT alarm still stops all writes.
#[must_use]
pub fn outlived_alarm(cluster: &ClusterView) -> Option<MemberId> {
    let corrupt = cluster
        .alarms
        .iter()
        .filter(|one| one.alarm() == AlarmType::Corrupt);
    corrupt
        .map(|one| MemberId(one.member_id))
        .find(|id| cluster.removed.contains(id))
}

/// The changes that a leader makes unasked.
#[derive(Debug, Default)]
pub struct Steward {
    /// For each learner: the leader's last index at the beginning of a round, and the time of that.
    rounds: BTreeMap<MemberId, (Index, u64)>,
}

impl Steward {
    /// The change that is due at `now_ms`, and what it does. `matched` is from the leader's log.
    ///
    /// A learner has caught up when it takes less than `round_ms` to get what the leader had at the
    /// beginning of a round (Raft thesis, 4.2.1). It must also have published its URLs, so that the
    /// others would know it if it lost its disk.
    pub fn due(
        &mut self,
        seats: Seats<'_>,
        matched: &[(MemberId, Index)],
        now_ms: u64,
        round_ms: u64,
    ) -> Option<(ConfChange, String)> {
        let is_back = |successor: &Member| {
            let is_old = |old: &Member| old.name == successor.name && (seats.is_active)(old.id);
            is_placeholder(&successor.peer_urls) && seats.find(is_old).is_some()
        };
        if let Some(unneeded) = seats.find(is_back) {
            let text = format!(
                "removing {}: the member that it was to replace is back",
                called(unneeded)
            );
            return Some((removal(unneeded.id), text));
        }
        let is_ready =
            |one: &Member| is_due(one) && one.has_published() && (seats.is_active)(one.id);
        self.rounds
            .retain(|id, _| seats.find(|one| one.id == *id && is_ready(one)).is_some());
        let last = matched.iter().map(|(_, index)| *index).max()?;
        for learner in seats.cluster.members.iter().filter(|one| is_ready(one)) {
            let round = self.rounds.entry(learner.id).or_insert((last, now_ms));
            if !matched
                .iter()
                .any(|(id, has)| *id == learner.id && *has >= round.0)
            {
                continue;
            }
            if now_ms - std::mem::replace(round, (last, now_ms)).1 <= round_ms {
                let text = format!("promoting {}, which has caught up", called(learner));
                let context = promotion_json(learner.id);
                return Some((change(ConfChangeType::AddNode, learner.id, context), text));
            }
        }
        None
    }
}
