//! Answers the requests of peers about repairs and joins.
//!
//! Invariant: data goes only to a process at the peer URLs that the cluster lists for a member, and a
//! place only to a process at the URLs that it asks for. So this member calls these URLs, and compares
//! the process there with the secret in the request.

use super::status::hash_of;
use super::survey::standing_at;
use crate::members::normal_urls;
use crate::peers::{Peers, Pieces};
use futures_util::future::join_all;
use tenet_base::MemberId;
use tenet_base::limits::FETCH_BYTES_MAX;
use tenet_member::repair::files::Part;
use tenet_member::repair::recovery::Recovery;
use tenet_member::repair::succession::{Next, Right, Seats, is_placeholder, moving};
use tenet_member::repair::{Entrant, Reply, Request, Standing};
use tenet_member::{Input, Outcome};
use tenet_proto::ApiError;
use tenet_proto::peer::Form;
use tenet_proto::raftpb::{Message, MessageType};
use tenet_state::Authorized;
use tenet_store::Rev;

/// A reply, or the reply that ends a request early.
type Replied = Result<Reply, Reply>;

fn later(error: ApiError) -> Reply {
    Reply::Wait(error.text().to_owned())
}

fn refuse<T>(why: impl Into<String>) -> Result<T, Reply> {
    Err(Reply::Refuse(why.into()))
}

impl Peers {
    /// Answers a request of the process with this secret.
    pub(crate) async fn reply(&self, request: Request, secret: &str) -> Reply {
        let replied = match request {
            Request::Standing => self.standing().await,
            Request::Records { member, revisions } => self.records(member, revisions, secret).await,
            Request::State { member } => self.send_state(member, secret).await,
            Request::Enter { entrant, token } => self.enter(entrant, token, secret).await,
            Request::Token(token) if self.repairs.has_issued(&token) => Ok(Reply::Done),
            Request::Token(_) => refuse("the token is unknown or has expired"),
            Request::Move { member, peer_urls } => {
                self.move_member(member, &peer_urls, secret).await
            }
            Request::Differs { leader } => self.differs(leader, secret).await,
            Request::Recover(recovery) => self.recover(&recovery).await,
        };
        replied.unwrap_or_else(|early| early)
    }

    async fn standing(&self) -> Replied {
        match self.node.ask(Input::Standing).await.map_err(later)? {
            Outcome::Standing(log) => Ok(Reply::Standing(
                self.repairs.sign(Standing::of(&self.node.frontend, *log)),
            )),
            other => unreachable!("unexpected outcome of a question for the log: {other:?}"),
        }
    }

    /// Checks that the caller is the process at the first of these URLs that answers.
    async fn check_caller(&self, urls: &[String], secret: &str) -> Result<(), Reply> {
        let mut failure = "it has no peer URLs".to_owned();
        for url in urls {
            match standing_at(&self.client, url).await {
                Ok(there) if there.process == hash_of(secret) => return Ok(()),
                Ok(_) => return refuse(format!("another process answers at {url}")),
                Err(why) => {
                    failure = format!(
                        "{} cannot reach this member at {url}: {why}",
                        self.repairs.settings.name
                    )
                }
            }
        }
        Err(Reply::Wait(failure))
    }

    async fn check_member(&self, id: MemberId, secret: &str) -> Result<(), Reply> {
        let urls: Vec<String> = self.urls_of(id).iter().map(ToString::to_string).collect();
        self.check_caller(&urls, secret).await
    }

    async fn records(&self, member: MemberId, revisions: Vec<(i64, u32)>, secret: &str) -> Replied {
        self.check_member(member, secret).await?;
        let keys = self
            .node
            .views()
            .load()
            .keys(Authorized::internal())
            .clone();
        let reading = tokio::task::spawn_blocking(move || {
            let mut bytes = 0;
            let read = |(main, sub)| {
                let record =
                    (bytes < FETCH_BYTES_MAX).then(|| keys.record(Rev { main, sub }))??;
                bytes += record.len();
                Some(record.to_vec())
            };
            revisions.into_iter().map(read).collect()
        });
        reading
            .await
            .map(Reply::Records)
            .map_err(|_| later(ApiError::Stopped))
    }

    async fn send_state(&self, member: MemberId, secret: &str) -> Replied {
        self.check_member(member, secret).await?;
        let outgoing = self
            .node
            .outgoing_snapshot(Form::Entries)
            .await
            .map_err(later)?;
        tracing::warn!("remote-peer-id" = %member, "sending the state to a member that rebuilds its store");
        // Without a term, a member that runs again by then rejects it.
        let message = Message {
            msg_type: MessageType::Snap.into(),
            from: self.node.identity().member.get(),
            to: member.get(),
            snapshot: Some(Box::new(outgoing.snapshot)),
            ..Message::default()
        };
        let pieces = Box::pin(Pieces(outgoing.pieces));
        self.transport()
            .send_snapshot(message, Form::Entries, pieces);
        Ok(Reply::Done)
    }

    async fn enter(&self, mut entrant: Entrant, token: Option<String>, secret: &str) -> Replied {
        if !self.node.is_leader() {
            return Err(later(ApiError::NotLeader));
        }
        entrant.peer_urls =
            normal_urls(&entrant.peer_urls).or_else(|error| refuse(error.text()))?;
        let right = match self.may_join(token.as_deref()).await {
            true => Right::Join,
            false => Right::OwnPlace,
        };
        // Nobody without a right makes this member call a URL of their choice.
        self.node.read_barrier().await.map_err(later)?;
        if let Next::Refuse(why) = self.with_seats(true, |seats| seats.next(&entrant, right)) {
            let expired = token.map_or("", |_| " (its token is unknown or has expired)");
            tracing::warn!(name = entrant.name, "peer-urls" = ?entrant.peer_urls, why, "refused a process that wants to join");
            return refuse(
                why + if right == Right::OwnPlace {
                    expired
                } else {
                    ""
                },
            );
        }
        self.check_caller(&entrant.peer_urls, secret).await?;
        self.seat(&entrant, right).await.map(|_| Reply::Done)
    }

    /// Whether a caller could add a member by other means too, or has a token from one who could.
    async fn may_join(&self, token: Option<&str>) -> bool {
        let settings = &self.repairs.settings;
        if settings.checks_peers || !(settings.checks_clients || self.node.auth_is_enabled()) {
            return true;
        }
        let Some(token) = token else { return false };
        let (request, others) = (Request::Token(token.to_owned()), self.other_members());
        let others = others
            .iter()
            .filter(|peer| self.node.connected_for(peer.id).is_some());
        let asked = others.map(|peer| self.ask_to_repair(peer.id, &request));
        let is_done = |reply: &_| matches!(reply, Ok(Some(Reply::Done)));
        self.repairs.has_issued(token) || join_all(asked).await.iter().any(is_done)
    }

    pub(super) fn with_seats<T>(&self, has_room: bool, look: impl FnOnce(Seats<'_>) -> T) -> T {
        let own = self.node.identity().member;
        look(Seats {
            cluster: &self.node.views().load().cluster,
            is_active: &|id| id == own || self.node.connected_for(id).is_some(),
            has_room,
        })
    }

    /// Changes the members until an entrant can start.
    pub(crate) async fn seat(
        &self,
        entrant: &Entrant,
        right: Right,
    ) -> Result<tenet_state::Member, Reply> {
        let busy = |_| Reply::Wait("another change of members is under way".to_owned());
        let _turn = self.changing.try_lock().map_err(busy)?;
        loop {
            self.node.read_barrier().await.map_err(later)?;
            let has_room = self.has_room(entrant).await;
            // An operator may ask any member, which forwards the changes.
            let decided_at = (right != Right::Root || self.node.is_leader())
                .then(|| self.node.views().load().applied().0);
            match self.with_seats(has_room, |seats| seats.next(entrant, right)) {
                Next::Change(change, text) => {
                    tracing::warn!("{text}");
                    self.node
                        .propose_change(change, decided_at)
                        .await
                        .map_err(later)?;
                }
                Next::Ready(member) => return Ok(member),
                Next::Wait(why) => return Err(Reply::Wait(why)),
                Next::Refuse(why) => return refuse(why),
            }
        }
    }

    /// See [`Seats::has_room`].
    async fn has_room(&self, entrant: &Entrant) -> bool {
        let mut others = self.other_members();
        let learners = others.iter().filter(|member| member.is_learner).count();
        if learners + usize::from(self.node.progress().is_learner())
            < self.repairs.settings.learners_max
        {
            return true;
        }
        // Only this release starts as a member that the cluster has admitted by itself.
        others.retain(|member| {
            let is_ours =
                is_placeholder(&member.peer_urls) || tenet_state::Arrival::of(member.id).is_some();
            !is_ours && Some(member.id) != entrant.replaces
        });
        let asked = others
            .iter()
            .map(|peer| self.ask_to_repair(peer.id, &Request::Standing));
        join_all(asked)
            .await
            .iter()
            .all(|reply| matches!(reply, Ok(Some(_))))
    }

    async fn move_member(&self, member: MemberId, peer_urls: &[String], secret: &str) -> Replied {
        let peer_urls = normal_urls(peer_urls).or_else(|error| refuse(error.text()))?;
        let old = self.urls_of(member);
        if old.is_empty() {
            return refuse(ApiError::MemberNotFound.text());
        }
        for url in old.iter().map(ToString::to_string) {
            if standing_at(&self.client, &url)
                .await
                .is_ok_and(|there| there.id() == Some(member))
            {
                return refuse(format!("member {member} still answers at {url}"));
            }
        }
        self.check_caller(&peer_urls, secret).await?;
        tracing::warn!("remote-peer-id" = %member, "peer-urls" = ?peer_urls, "changing the peer URLs of a member that has moved");
        let changed = self
            .node
            .propose_change(moving(member, &peer_urls), None)
            .await;
        changed.map(|_| Reply::Done).map_err(later)
    }

    async fn differs(&self, leader: MemberId, secret: &str) -> Replied {
        self.check_member(leader, secret).await?;
        match self.leave_for_hash().await {
            true => Ok(Reply::Done),
            false => refuse("--repair is false"),
        }
    }

    /// Restarts to rebuild a store whose hash differs, unless repairs are off. Such a store may return
    /// wrong values, so the member leaves whether it can rebuild now or not.
    pub(crate) async fn leave_for_hash(&self) -> bool {
        if self.repairs.settings.is_on {
            self.repairs
                .restart(Some(Part::Store), crate::peers::HASH_DIFFERS)
                .await;
        }
        self.repairs.settings.is_on
    }

    async fn recover(&self, recovery: &Recovery) -> Replied {
        if recovery.keeps != self.node.identity() {
            return refuse("the order is meant for another member");
        }
        if self.node.progress().leader().is_some() {
            return refuse("it has a leader");
        }
        let (repairs, ops) = (self.repairs.clone(), recovery.write());
        let written = tokio::task::spawn_blocking(move || repairs.run(ops)).await;
        written
            .map_err(|_| later(ApiError::Stopped))?
            .or_else(|error| refuse(error.to_string()))?;
        self.repairs
            .restart(None, "\"tenet recover\" has chosen this member")
            .await;
        Ok(Reply::Done)
    }
}
