//! Elections: one leader per name, whose value every client can read.

use std::collections::VecDeque;

use bytes::Bytes;
use tenet_proto::etcdserverpb::{Compare, RangeResponse, ResponseHeader};
use tenet_proto::mvccpb::event::EventType;
use tenet_proto::mvccpb::{Event, KeyValue};

use super::claim::{Claim, oldest, range_of};
use super::{ConcurrencyError, Session};
use crate::{Client, Error, KeyRange, Update, Watch, WatchOptions};

/// The leadership of an election. Dropping it resigns in the background, without a report of the
/// outcome; [`Leadership::resign`] reports it.
pub struct Leadership {
    claim: Claim,
}

/// The leader of an election.
#[derive(Clone, Debug, PartialEq)]
pub struct Leader {
    /// The header of the response or event that named the leader.
    pub header: ResponseHeader,
    /// The leader's key; its value is what the leader proclaimed.
    pub kv: KeyValue,
}

impl Session {
    /// Campaigns with this value, and waits until the session is the leader. If it is campaigning
    /// or leading already, its value changes.
    ///
    /// The future may be dropped while it waits, which withdraws the candidacy.
    ///
    /// # Errors
    /// If the session expires, or a call fails.
    pub async fn campaign(
        &self,
        name: impl AsRef<[u8]>,
        value: impl Into<Bytes>,
    ) -> Result<Leadership, ConcurrencyError> {
        let (name, value) = (name.as_ref(), value.into());
        let (claim, found) = Claim::make(self, name, value.clone()).await?;
        if found.value.is_some_and(|before| before != value) {
            claim.change(value).await?;
        }
        if !found.is_first {
            claim.wait_for_turn(self, name).await?;
        }
        Ok(Leadership { claim })
    }
}

impl Leadership {
    /// The leader's key.
    #[must_use]
    pub fn key(&self) -> &Bytes {
        &self.claim.key
    }

    /// The revision at which the key was created: the fencing token. It grows from leader to
    /// leader.
    #[must_use]
    pub fn revision(&self) -> i64 {
        self.claim.revision
    }

    /// A comparison for a transaction, which holds as long as the session is the leader.
    #[must_use]
    pub fn guard(&self) -> Compare {
        self.claim.guard()
    }

    /// Reads the key; `None` if the leadership is lost.
    ///
    /// # Errors
    /// If the call fails.
    pub async fn read(&self) -> Result<Option<RangeResponse>, Error> {
        self.claim.read().await
    }

    /// Changes the value without a new election.
    ///
    /// # Errors
    /// [`ConcurrencyError::Lost`] if the leadership is lost, or another error if the call fails.
    pub async fn proclaim(
        &self,
        value: impl Into<Bytes>,
    ) -> Result<ResponseHeader, ConcurrencyError> {
        self.claim.change(value.into()).await
    }

    /// Gives up the leadership.
    ///
    /// # Errors
    /// If the call fails. The leadership then ends with the lease.
    pub async fn resign(self) -> Result<(), Error> {
        self.claim.give_up().await.map(|_| ())
    }
}

impl std::fmt::Debug for Leadership {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Leadership")
            .field("key", self.key())
            .field("revision", &self.revision())
            .finish_non_exhaustive()
    }
}

impl Client {
    /// The leader of the election with this name, if there is one.
    ///
    /// # Errors
    /// If the call fails.
    pub async fn election_leader(&self, name: impl AsRef<[u8]>) -> Result<Option<Leader>, Error> {
        let answer = self.range(oldest(range_of(name.as_ref()))).await?;
        let header = answer.header.unwrap_or_default();
        let kv = answer.kvs.into_iter().next();
        Ok(kv.map(|kv| Leader { header, kv }))
    }

    /// Follows the election with this name: its leader, and every change of the leader or of its
    /// value.
    #[must_use]
    pub fn election_observer(&self, name: impl AsRef<[u8]>) -> Observer {
        Observer {
            client: self.without_deadline(),
            name: name.as_ref().to_vec().into(),
            phase: Phase::Looking,
            seen: VecDeque::new(),
        }
    }
}

/// Follows an election. Every value of the leader is seen, however quickly they change; a leader
/// that is gone before the observer reads its key is not.
pub struct Observer {
    client: Client,
    name: Bytes,
    phase: Phase,
    /// Seen, but not yet returned.
    seen: VecDeque<Leader>,
}

enum Phase {
    /// Reads the leader.
    Looking,
    /// There is no leader; the first to campaign becomes it.
    Vacant(Watch),
    /// Watches the leader's key.
    Following(Watch),
}

impl Observer {
    /// The leader, then each change; waits while there is no leader. The future may be dropped at
    /// any point without losing a change.
    ///
    /// # Errors
    /// If a call or a watch fails permanently.
    pub async fn next(&mut self) -> Result<Leader, ConcurrencyError> {
        loop {
            if let Some(leader) = self.seen.pop_front() {
                return Ok(leader);
            }
            self.phase = match &mut self.phase {
                Phase::Looking => self.look().await?,
                Phase::Vacant(watch) => match watch.next().await? {
                    Update::Progress { .. } => continue,
                    Update::Compacted { .. } => Phase::Looking,
                    Update::Events { header, events } => match first_put(header, events) {
                        Some(leader) => self.follow(leader).await?,
                        None => continue,
                    },
                },
                Phase::Following(watch) => match watch.next().await? {
                    Update::Progress { .. } => continue,
                    Update::Compacted { .. } => Phase::Looking,
                    Update::Events { header, events } => {
                        let is_put = |event: &Event| event.r#type() == EventType::Put;
                        let is_gone = !events.iter().all(is_put);
                        let puts = events.into_iter().take_while(is_put);
                        let leaders = puts.filter_map(|event| event.kv);
                        self.seen.extend(leaders.map(|kv| Leader { header, kv }));
                        if !is_gone {
                            continue;
                        }
                        Phase::Looking
                    }
                },
            };
        }
    }

    async fn look(&mut self) -> Result<Phase, ConcurrencyError> {
        let answer = self.client.range(oldest(range_of(&self.name))).await?;
        let header = answer.header.unwrap_or_default();
        if let Some(kv) = answer.kvs.into_iter().next() {
            return self.follow(Leader { header, kv }).await;
        }
        let options = WatchOptions::new(range_of(&self.name))
            .from_revision(header.revision + 1)
            .no_deletes();
        Ok(Phase::Vacant(self.client.watch(options).await?))
    }

    /// Reports a leader, and watches its key from the next revision on.
    async fn follow(&mut self, leader: Leader) -> Result<Phase, ConcurrencyError> {
        let options = WatchOptions::new(KeyRange::key(leader.kv.key.clone()))
            .from_revision(leader.header.revision + 1);
        let watch = self.client.watch(options).await?;
        self.seen.push_back(leader);
        Ok(Phase::Following(watch))
    }
}

/// The leader that the first put creates, with the revision of that put.
fn first_put(header: ResponseHeader, events: Vec<Event>) -> Option<Leader> {
    let kv = events.into_iter().next()?.kv?;
    let header = ResponseHeader {
        revision: kv.mod_revision,
        ..header
    };
    Some(Leader { header, kv })
}

impl std::fmt::Debug for Observer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ElectionObserver")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}
