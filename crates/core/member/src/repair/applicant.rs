//! Decides what a process does before it runs a member, from its data and from what its peers say.
//!
//! The caller asks every peer that it knows of, and those that these name. It carries out the
//! [`Plan`], and asks again unless that starts the member.
//!
//! Invariants:
//! - A member whose data is sound starts without any peer, so a whole cluster can restart.
//! - A member takes the place of another only if it has that one's name and peer URLs, and if its
//!   files or flags are of that cluster.
//! - With `--join`, a cluster is founded only if all that were asked have no data. The same holds for a
//!   restore from an archive, which one of them does.

use super::recovery::fence_of;
use super::succession::placeholder;
use super::{Data, Entrant, Promise, Reach, Stage, Standing};
use crate::identity::Identity;
use tenet_base::incidents::{Incident, planted};
use tenet_base::{ClusterId, Index, MemberId};
use tenet_state::{Arrival, Member};

/// The cluster that the flags of a process would found.
#[derive(Clone, Debug)]
pub struct Founding {
    /// The ids that the process would have.
    pub identity: Identity,
    /// The ids of all founders.
    pub ids: Vec<MemberId>,
}

/// A process that wants to run a member.
#[derive(Clone, Debug)]
pub struct Applicant {
    /// Its name.
    pub name: String,
    /// Its peer URLs, sorted: as it advertises them, and then as `--initial-cluster` spells them.
    pub spellings: Vec<Vec<String>>,
    /// What it has on its disk.
    pub data: Data,
    /// Present if its flags allow it to found a cluster.
    pub founding: Option<Founding>,
    /// Whether it has `--join`.
    pub joins: bool,
    /// Whether it may repair itself.
    pub repairs: bool,
    /// Whether this process has met its cluster before, so that it must not found one.
    pub has_met: bool,
    /// Present with `--backup-restore`: how far its archive goes.
    pub reach: Option<Reach>,
}

/// What a process does next.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the comments of the variants name the fields")]
pub enum Plan {
    /// It starts as etcd would: from its data, or without any as its flags say.
    Start,
    /// It sets aside what data it has, and starts with an empty log as one of `members`.
    Join {
        identity: Identity,
        members: Vec<Member>,
    },
    /// It asks the leader at `source` for a place.
    Enter { source: String, entrant: Entrant },
    /// It restores its archive, as the only voter of the cluster.
    Restore,
    /// It replaces its store by the state of the first of these peers that sends it.
    Rebuild(Vec<String>),
    /// Its data is unusable for this `reason`. If `is_lasting`, it marks its directory, since the
    /// peer that has told may forget.
    GiveUpData { reason: String, is_lasting: bool },
    /// It waits for what the text says.
    Wait(String),
    /// It cannot repair itself, for this reason.
    NoRepair(String),
    /// It must not start, for this reason.
    Refuse(String),
}

/// The answers of the members of one cluster.
struct Answers<'a>(Vec<&'a Standing>);

impl<'a> Answers<'a> {
    /// The one that knows best who the members are.
    fn best(&self) -> Option<&'a Standing> {
        let current = self.0.iter().copied().filter(|one| one.is_current);
        current.max_by_key(|one| (one.log.term, one.is_leader(), one.applied))
    }

    /// The highest promise of a member that anybody knows, and who does.
    fn promise_of(&self, id: MemberId) -> Option<(Promise, &'a str)> {
        let known = |one: &&'a Standing| Some((*one.log.promises.get(&id)?, one.source.as_str()));
        self.0.iter().filter_map(known).max()
    }

    fn has_run(&self, id: MemberId) -> bool {
        let mut listed = self.0.iter().flat_map(|one| &one.members);
        listed.any(|one| one.id == id && one.has_published()) || self.promise_of(id).is_some()
    }

    fn is_removed(&self, id: MemberId) -> bool {
        self.0.iter().any(|one| one.removed.contains(&id))
    }
}

impl Applicant {
    /// What to do next. `others` are the standings of other processes, and `silent` the URLs at which
    /// none has answered.
    #[must_use]
    pub fn plan(&self, others: &[Standing], silent: &[String]) -> Plan {
        let own = self.data.identity();
        let running = others.iter().filter(|one| one.runs());
        let (peers, foreign): (Vec<_>, Vec<_>) = running.partition(|one| self.belongs_to(one));
        let answers = Answers(peers);
        if let Some(twin) = others
            .iter()
            .find(|one| own.is_some() && one.identity == own)
        {
            return Plan::Refuse(format!(
                "this data directory is that of a member that runs at {}, or a copy of it. To add a \
                 member, start it with an empty data directory, a name of its own and --join",
                twin.source
            ));
        }
        if let Some(plan) = self.distrust(&answers) {
            return plan;
        }
        let restores = self.reach.is_some() || others.iter().any(|one| one.reach.is_some());
        match (&self.data, answers.best()) {
            (Data::Sound { .. }, _) => Plan::Start,
            (Data::Empty, None) if self.has_met => no_answer(silent),
            // A founder that lacks the flag must not draw the others into a cluster without data.
            (Data::Empty, Some(best)) if self.reach.is_some() && !best.has_taken_part() => {
                Plan::Wait(format!(
                    "{} has begun a new cluster, and waits for a quorum",
                    best.source
                ))
            }
            (Data::Empty, None) if !self.joins && !restores => Plan::Start,
            (Data::Empty, None) => self.without_cluster(others, silent),
            _ if self.data != Data::Empty && !self.repairs => switched_off(),
            (_, None) if !foreign.is_empty() && answers.0.is_empty() && silent.is_empty() => {
                Plan::NoRepair(format!("{} belongs to another cluster", foreign[0].source))
            }
            (_, None) if others.is_empty() && silent.is_empty() => {
                Plan::NoRepair("it knows of no other member that has a copy".to_owned())
            }
            (
                Data::Log {
                    identity, needs, ..
                },
                _,
            ) if !answers.is_removed(identity.member) => rebuild(&answers, *needs, silent),
            (_, None) => no_answer(silent),
            (_, Some(best)) => self.take_place(&answers, best, silent),
        }
    }

    /// Whether one of `others` is of its cluster, and that has run.
    #[must_use]
    pub fn meets(&self, others: &[Standing]) -> bool {
        let has_run = |one: &Standing| one.members.iter().any(Member::has_published);
        others
            .iter()
            .any(|one| has_run(one) && self.belongs_to(one))
    }

    /// Whether a running member is of the cluster that this process is meant for.
    fn belongs_to(&self, other: &Standing) -> bool {
        let cluster = other.identity.map(|identity| identity.cluster);
        match (self.data.identity(), &self.founding) {
            (Some(own), _) => cluster == Some(own.cluster),
            (None, Some(founding)) if !self.joins => {
                // The flags may have been updated since. The token is part of each founder's id.
                let mut ids = other
                    .members
                    .iter()
                    .map(|one| &one.id)
                    .chain(&other.removed);
                cluster == Some(founding.identity.cluster)
                    || ids.any(|id| founding.ids.contains(id))
            }
            _ => true,
        }
    }

    /// The member at this process's URLs, or else its successor that has no URLs yet, with the spelling
    /// of the URLs.
    fn listed<'a>(&self, by: &'a Standing) -> Option<(&'a Member, &[String])> {
        let spellings = || self.spellings.iter().map(Vec::as_slice);
        let awaited = |urls| Some((by.member_at(&placeholder(&self.name, urls))?, urls));
        (spellings().find_map(|urls| Some((by.member_at(urls)?, urls))))
            .or_else(|| spellings().find_map(awaited))
    }

    /// Gives up a log that is sound in itself, if the peers know better.
    fn distrust(&self, answers: &Answers<'_>) -> Option<Plan> {
        let (id, promise, is_new) = match self.data {
            Data::Sound {
                identity,
                promise,
                is_new,
            } => (identity.member, promise, is_new),
            Data::Log {
                identity, promise, ..
            } => (identity.member, promise, false),
            Data::Empty | Data::Unusable(_) => return None,
        };
        let give_up = |reason: String, is_lasting| Some(Plan::GiveUpData { reason, is_lasting });
        if answers.is_removed(fence_of(id)) {
            return give_up(
                "its cluster was recovered without this data".to_owned(),
                true,
            );
        }
        if answers.is_removed(id) {
            let (listed, _) = self.listed(answers.best()?)?;
            // A member that an operator has added there by hand is not this process's to replace.
            let is_successor = listed.id != id && (Arrival::of(listed.id).is_some() || is_new);
            let reason = format!("member {} has taken the place of member {id}", listed.id);
            return give_up(reason, false).filter(|_| is_successor);
        }
        if is_new {
            // That may be a member of the old cluster beside a restored one, so nothing is marked.
            let reason = format!("member {id} has run before, but this data does not show it");
            return give_up(reason, false).filter(|_| answers.has_run(id));
        }
        let (known, source) = answers.promise_of(id)?;
        let reason = format!(
            "its disk is older than what it has acknowledged: its log is at entry {} in term {}, but \
             {source} knows that it had entry {} in term {}",
            promise.index, promise.term, known.index, known.term
        );
        give_up(reason, true).filter(|_| promise < known && !planted(Incident::RollbackUnnoticed))
    }

    /// For a process with `--join` or `--backup-restore` and without data, while no member answers.
    fn without_cluster(&self, others: &[Standing], silent: &[String]) -> Plan {
        let busy = others.iter().filter(|one| one.stage != Stage::Empty);
        if let Some(restorer) = busy.clone().find(|one| one.reach.is_some()) {
            return Plan::Wait(format!("{} restores the archive", restorer.name));
        }
        let unknown: Vec<_> = busy
            .map(|one| one.source.clone())
            .chain(silent.to_vec())
            .collect();
        match (&self.founding, unknown.is_empty()) {
            (Some(_), true) => self.found(others),
            (Some(_), false) => Plan::Wait(format!(
                "no member answers, and a cluster is founded only when all founders say that they \
                 have no data; waiting for {}",
                unknown.join(", ")
            )),
            (None, _) => no_answer(silent),
        }
    }

    /// For a founder, when no founder has data. If any of them is to restore, the one with the best archive does.
    fn found(&self, others: &[Standing]) -> Plan {
        let unwilling = others.iter().filter(|one| one.reach.is_none());
        let unwilling = Vec::from_iter(unwilling.map(|one| one.source.as_str()));
        let best = others.iter().max_by_key(|one| (one.reach, &one.name));
        let best = best.filter(|one| (one.reach, &one.name) > (self.reach, &self.name));
        match (self.reach, best) {
            (None, _) if unwilling.len() == others.len() => Plan::Start,
            (None, _) => Plan::Wait(
                "other founders have --backup-restore; give it to this one too".to_owned(),
            ),
            _ if !unwilling.is_empty() => Plan::Wait(format!(
                "{} has not read the archive yet, or lacks --backup-restore",
                unwilling.join(", ")
            )),
            (_, Some(best)) => Plan::Wait(format!("{} restores the archive", best.name)),
            (Some(_), None) => Plan::Restore,
        }
    }

    /// For a process without a usable log, in a cluster that answers.
    fn take_place(&self, answers: &Answers<'_>, best: &Standing, silent: &[String]) -> Plan {
        let own = self.data.identity().map(|identity| identity.member);
        let cluster = best
            .identity
            .map_or(ClusterId::ZERO, |identity| identity.cluster);
        let join = |member| Plan::Join {
            identity: Identity { cluster, member },
            members: best.members.clone(),
        };
        let is_empty = self.data == Data::Empty;
        let Some((listed, peer_urls)) = self.listed(best) else {
            return self.unlisted(answers, silent);
        };
        if let Some(twin) = answers.0.iter().find(|one| peer_urls.contains(&one.source)) {
            return Plan::Refuse(format!(
                "another process answers at {}, as a member of this cluster. Give this one a --name \
                 and --initial-advertise-peer-urls of its own",
                twin.source
            ));
        }
        let has_urls = best.member_at(peer_urls).is_some();
        let is_unused = has_urls && Some(listed.id) != own && !answers.has_run(listed.id);
        let founder = self.founding.as_ref().map(|founding| founding.identity);
        let is_founder = founder
            == Some(Identity {
                cluster,
                member: listed.id,
            });
        let as_etcd = !self.joins && founder.is_none() && Arrival::of(listed.id).is_none();
        // An old list may have a member that was removed since. Only a voter can be needed for an election.
        let is_informed = best.has_taken_part()
            && (!listed.is_learner || best.leader.is_some() || best.stage == Stage::Other);
        if is_unused && is_empty && (is_founder || as_etcd) {
            Plan::Start
        } else if is_unused && !is_informed {
            no_leader(silent)
        } else if is_unused || (own == Some(listed.id) && planted(Incident::RejoinKeepsId)) {
            join(listed.id)
        } else if !self.repairs && has_urls {
            switched_off()
        } else {
            self.enter(answers, peer_urls, has_urls.then_some(listed.id), silent)
        }
    }

    /// For a process without a usable log, whose URLs the cluster does not list.
    fn unlisted(&self, answers: &Answers<'_>, silent: &[String]) -> Plan {
        let founder = self.founding.as_ref().filter(|_| !self.joins);
        let own = self
            .data
            .identity()
            .or(founder.map(|founding| founding.identity));
        match own.map(|identity| identity.member) {
            Some(id) if answers.is_removed(id) => Plan::Refuse(format!(
                "member {id} has been permanently removed from the cluster. To add this machine \
                 again, start it with an empty data directory and --join"
            )),
            _ if self.data == Data::Empty && !self.joins => Plan::Start,
            None if self.joins => self.enter(answers, &self.spellings[0], None, silent),
            _ => Plan::NoRepair(format!(
                "the cluster has no member at {}",
                self.spellings[0].join(",")
            )),
        }
    }

    fn enter(
        &self,
        answers: &Answers<'_>,
        peer_urls: &[String],
        replaces: Option<MemberId>,
        silent: &[String],
    ) -> Plan {
        let leaders = answers.0.iter().filter(|one| one.is_leader());
        if let Some(leader) = leaders.max_by_key(|one| one.log.term) {
            let entrant = Entrant {
                name: self.name.clone(),
                peer_urls: peer_urls.to_vec(),
                replaces,
            };
            let source = leader.source.clone();
            return Plan::Enter { source, entrant };
        }
        let tenets = || answers.0.iter().filter(|one| one.stage == Stage::Running);
        let is_other = |id| tenets().all(|one| one.id() != Some(id));
        let has_others = tenets().count() < answers.0.len();
        match tenets().find_map(|one| one.leader) {
            _ if tenets().count() == 0 => only_etcd(),
            Some(leader) if has_others && is_other(leader) && Some(leader) != replaces => {
                Plan::NoRepair(
                    "the leader runs etcd or an earlier release. Move the leadership to a member of \
                     this release (\"etcdctl move-leader\") and start this one again"
                        .to_owned(),
                )
            }
            _ => no_leader(silent),
        }
    }
}

/// Any applied state is committed, so a rebuild needs no quorum: only a state that the log continues.
fn rebuild(answers: &Answers<'_>, needs: Index, silent: &[String]) -> Plan {
    let needs = needs.max(Index(1));
    let mut sources = answers.0.clone();
    sources.retain(|one| one.stage == Stage::Running && !one.is_damaged && one.applied >= needs);
    // The leader has other work.
    sources.sort_by_key(|one| (one.is_leader(), std::cmp::Reverse(one.applied)));
    let is_other = |one: &&Standing| one.stage == Stage::Other;
    if !sources.is_empty() {
        Plan::Rebuild(sources.iter().map(|one| one.source.clone()).collect())
    } else if !answers.0.is_empty() && answers.0.iter().all(is_other) && silent.is_empty() {
        only_etcd()
    } else {
        Plan::Wait(format!(
            "no member with a sound store has applied entry {needs}{}",
            without(silent)
        ))
    }
}

fn without(silent: &[String]) -> String {
    match silent {
        [] => String::new(),
        _ => format!(" (no answer from {})", silent.join(", ")),
    }
}

fn no_leader(silent: &[String]) -> Plan {
    Plan::Wait(format!(
        "no leader answers{}. If the quorum is lost for good, run \"tenet recover\"",
        without(silent)
    ))
}

fn no_answer(silent: &[String]) -> Plan {
    Plan::Wait(format!(
        "no member of the cluster is running{}",
        without(silent)
    ))
}

fn switched_off() -> Plan {
    Plan::NoRepair("--repair is false".to_owned())
}

fn only_etcd() -> Plan {
    Plan::NoRepair("the other members run etcd or an earlier release".to_owned())
}
