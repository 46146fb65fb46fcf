//! The repairs of a running member: it fetches values, restarts for what that cannot mend, and tells
//! the cluster that it has moved.

use super::survey::{standing_at, survey, urls_of};
use crate::peers::Peers;
use bytes::Bytes;
use futures_util::future::join_all;
use tenet_api::metrics::Page;
use tenet_base::MemberId;
use tenet_member::ApplyInput;
use tenet_member::repair::files::Part;
use tenet_member::repair::journal::Step;
use tenet_member::repair::succession::{is_due, is_same};
use tenet_member::repair::{Applicant, Data, Plan, Promise, Reply, Request, Stage};
use tenet_peer::CallError;
use tenet_state::Member;
use tenet_store::Rev;

/// What is left to do for a member that cannot get its values back.
const BY_HAND: &str = "Reads of these values fail, all others are served. Check the disk; then restore \
                       this member from a snapshot, or remove it and add it again";

impl Peers {
    /// Sends a request about repairs to a member. `None` if it takes no part in them.
    pub(crate) async fn ask_to_repair(
        &self,
        id: MemberId,
        request: &Request,
    ) -> Result<Option<Reply>, CallError> {
        let secret = Some(self.repairs.secret.as_str());
        self.client.repair(&self.urls_of(id), request, secret).await
    }

    pub(super) fn own_member(&self) -> Option<Member> {
        let (own, members) = (
            self.node.identity().member,
            self.node.frontend.known_members(),
        );
        members.into_iter().find(|member| member.id == own)
    }

    pub(super) fn other_members(&self) -> Vec<Member> {
        let mut members = self.node.views().load().cluster.members.clone();
        members.retain(|member| member.id != self.node.identity().member);
        members
    }

    /// Asks all connected peers for damaged values, since the copy of any one may be wrong too.
    pub(crate) async fn fetch_values(&self, wanted: Vec<Rev>) {
        let request = Request::Records {
            member: self.node.identity().member,
            revisions: wanted.iter().map(|rev| (rev.main, rev.sub)).collect(),
        };
        let mut peers = self.other_members();
        peers.retain(|peer| self.node.connected_for(peer.id).is_some());
        let replies = join_all(
            peers
                .iter()
                .map(|peer| self.ask_to_repair(peer.id, &request)),
        )
        .await;
        let mut copies = None;
        for reply in replies {
            if let Ok(Some(Reply::Records(records))) = reply {
                let sent = wanted
                    .iter()
                    .zip(records)
                    .filter_map(|(rev, copy)| Some((*rev, Bytes::from(copy?))));
                copies.get_or_insert_with(Vec::new).extend(sent);
            }
        }
        match copies {
            Some(_) => drop(self.repairs.end(Step::Fetch)),
            None => self.repairs.say_blocked(
                Step::Fetch,
                &format!("cannot fetch damaged values: no other member of this release answers. {BY_HAND}"),
            ),
        }
        self.node
            .threads
            .mailboxes
            .tell_applier(ApplyInput::Fetched(copies));
    }

    /// Restarts to rebuild the store, if the cluster can spare this member and has a sound store. Until
    /// then the member serves what it can: it may have the last copy of that.
    pub(crate) async fn rebuild_if_possible(&self, reason: &str) {
        let others = self.other_members();
        let own = &self.repairs.settings.peer_urls;
        let mut running = survey(&self.client, urls_of(&others).collect(), own)
            .await
            .standings;
        running.retain(|one| one.runs() && !self.repairs.is_own(one));
        let voters: Vec<&Member> = others.iter().filter(|member| !member.is_learner).collect();
        let answers = |voter: &&&Member| {
            running
                .iter()
                .any(|one| voter.peer_urls.contains(&one.source))
        };
        let own_votes = usize::from(!self.node.progress().is_learner());
        let has_quorum = 2 * voters.iter().filter(answers).count() > voters.len() + own_votes;
        let has_source = running
            .iter()
            .any(|one| one.stage == Stage::Running && !one.is_damaged);
        let objection = self.repairs.objection().or_else(|| {
            let why = "that needs a quorum without this member, and a sound store at a member of this release";
            (!has_quorum || !has_source).then(|| why.to_owned())
        });
        match objection {
            Some(why) => {
                let text = format!("cannot rebuild the store, although {reason}: {why}");
                self.repairs.say_blocked(Step::Rebuild, &text);
            }
            None => self.repairs.restart(Some(Part::Store), reason).await,
        }
    }

    /// Restarts if a peer that rejects this member as removed has a successor for it, or has fenced it.
    pub(crate) async fn heed_rejection(&self, by: MemberId) {
        let Some(url) = self.urls_of(by).first().map(ToString::to_string) else {
            return;
        };
        let Ok(standing) = standing_at(&self.client, &url).await else {
            return;
        };
        let listed = self.own_member().map(|member| member.peer_urls);
        let applicant = Applicant {
            name: self.repairs.settings.name.clone(),
            spellings: [self.repairs.settings.peer_urls.clone()]
                .into_iter()
                .chain(listed)
                .collect(),
            data: Data::Sound {
                identity: self.node.identity(),
                promise: Promise::default(),
                is_new: self.node.is_newcomer && !self.node.progress().is_published(),
            },
            founding: None,
            joins: false,
            repairs: true,
            has_met: true,
            reach: None,
        };
        if standing.removed.contains(&self.node.identity().member)
            && let Plan::GiveUpData { reason, is_lasting } = applicant.plan(&[standing], &[])
        {
            self.repairs
                .restart(is_lasting.then_some(Part::Member), &reason)
                .await;
        }
    }

    /// Has the peer URLs of this member changed to those of its flags, if no peer reaches it at the old
    /// ones. If peers do, the flags may be what is out of date.
    pub(super) async fn tell_move(&self) {
        let (settings, others) = (&self.repairs.settings, self.other_members());
        let Some(own) = self.own_member() else { return };
        let is_reached = others
            .iter()
            .any(|peer| self.transport().streams_to(peer.id) > 0);
        let is_listed = !settings.has_peer_urls || is_same(&own.peer_urls, &settings.peer_urls);
        if is_listed || is_reached || others.is_empty() {
            if self.repairs.end(Step::Move) && is_listed {
                tracing::warn!(repair = "move", "peer-urls" = ?own.peer_urls, "updated the peer URLs of this member");
            }
            return;
        }
        let (old, new) = (own.peer_urls.join(","), settings.peer_urls.join(","));
        let request = Request::Move {
            member: own.id,
            peer_urls: settings.peer_urls.clone(),
        };
        let mut why = "--repair is false".to_owned();
        for peer in others.iter().filter(|_| settings.is_on) {
            why = match self.ask_to_repair(peer.id, &request).await {
                Ok(Some(Reply::Wait(why) | Reply::Refuse(why))) => why,
                Ok(Some(_)) => {
                    let text = format!("changing the peer URLs of this member from {old} to {new}");
                    return self.repairs.say(Step::Move, &text);
                }
                Ok(None) | Err(_) => "no other member of this release answers".to_owned(),
            };
        }
        let text = format!(
            "no member reaches this one: the cluster has it at {old}, but it advertises {new}. It \
             cannot change that by itself ({why}). Before another member moves, run \"etcdctl member \
             update {} --peer-urls={new}\"",
            own.id
        );
        self.repairs.say_blocked(Step::Move, &text);
    }

    /// Logs the repairs that begin or end without a request.
    pub(super) fn tell_progress(&self) {
        let repairs = &self.repairs;
        if self.node.progress().lost_values() == 0 {
            repairs.end(Step::Fetch);
            repairs.end(Step::Rebuild);
        } else if !self.node.fetches_values() {
            let why = if repairs.settings.is_on {
                "there is no other member"
            } else {
                "--repair is false"
            };
            repairs.say_blocked(
                Step::Fetch,
                &format!("not fetching damaged values: {why}. {BY_HAND}"),
            );
        }
        match self.own_member() {
            Some(own) if is_due(&own) => {
                repairs.say(
                    Step::Rejoin,
                    "catching up as a learner; the leader then promotes this member",
                );
            }
            Some(_) if repairs.end(Step::Rejoin) => {
                tracing::warn!(repair = "rejoin", "this member has caught up and votes");
            }
            _ => {}
        }
    }

    /// Writes the metrics of repairs.
    pub(crate) fn collect_repairs(&self, page: &mut Page) {
        let now = self.node.progress();
        let running = [
            (Step::Fetch, now.lost_values() > 0, now.fetched_values()),
            (
                Step::Log,
                now.damaged_segment().is_some(),
                now.mended_logs(),
            ),
        ];
        self.repairs.collect(page, &running);
    }
}
