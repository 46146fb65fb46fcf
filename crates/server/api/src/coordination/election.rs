//! The election service. Elections work like locks, but the leader also publishes a value.

use super::watching::Watching;
use super::{
    DeleteOnCancel, Failure, Keys, delete, end_of, found, get, if_created_at, is_delete, key_of,
    one_by_creation, prefix_of, put, revision_of, wait_for_turn,
};
use crate::{Backend, Call, ElectionService, Front, Messages, Origin, Status};
use bytes::Bytes;
use tenet_proto::etcdserverpb::ResponseHeader;
use tenet_proto::etcdserverpb::range_request::SortOrder;
use tenet_proto::mvccpb::KeyValue;
use tenet_proto::v3electionpb::{
    CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LeaderResponse, ProclaimRequest,
    ProclaimResponse, ResignRequest, ResignResponse,
};

impl<B: Backend> ElectionService for Front<B> {
    async fn campaign(
        &self,
        call: &Call,
        request: CampaignRequest,
    ) -> Result<CampaignResponse, Status> {
        let keys = Keys::new(self, call, Origin::Election);
        Ok(campaign(&keys, request).await?)
    }

    async fn proclaim(
        &self,
        call: &Call,
        request: ProclaimRequest,
    ) -> Result<ProclaimResponse, Status> {
        let keys = Keys::new(self, call, Origin::Election);
        Ok(proclaim(&keys, request).await?)
    }

    async fn leader(&self, call: &Call, request: LeaderRequest) -> Result<LeaderResponse, Status> {
        let keys = Keys::new(self, call, Origin::Election);
        Ok(leader(&keys, request).await?)
    }

    /// Streams the current leader, then each new leader and each value that one proclaims.
    async fn observe(
        &self,
        call: &Call,
        request: LeaderRequest,
    ) -> Result<impl Messages<LeaderResponse> + 'static, Status> {
        Ok(Observation {
            keys: Keys::new(self, call, Origin::Election),
            prefix: prefix_of(&request.name),
            followed: None,
            ready: Vec::new(),
            has_failed: false,
        })
    }

    async fn resign(&self, call: &Call, request: ResignRequest) -> Result<ResignResponse, Status> {
        let keys = Keys::new(self, call, Origin::Election);
        Ok(resign(&keys, request).await?)
    }
}

/// Waits until the caller is elected. If it has campaigned with the same lease before, it proclaims
/// the new value.
async fn campaign<B: Backend>(
    keys: &Keys<B>,
    request: CampaignRequest,
) -> Result<CampaignResponse, Failure> {
    let lease = keys.lease(request.lease).await?;
    let prefix = prefix_of(&request.name);
    let key = key_of(&prefix, lease);
    let enter = if_created_at(
        &key,
        0,
        vec![put(&key, request.value.clone(), lease)],
        vec![get(&key)],
    );
    let entered = keys.txn(enter).await?;
    // If the call is canceled after this, its key is deleted.
    let retreat = DeleteOnCancel::new(keys, &key);
    let mut rev = revision_of(entered.header.as_ref());
    if let [own, ..] = found(&entered.responses[0]) {
        rev = own.create_revision;
        if own.value != request.value {
            let proclaimed = proclaim_as(keys, &key, rev, lease, request.value.clone()).await;
            if let Err(failure) = proclaimed {
                // As in etcd, the key is gone before the caller gets the error.
                let _ = give_up(keys, &key, rev).await;
                retreat.cancel();
                return Err(failure);
            }
        }
    }
    // Many may wait for long, so no value is kept. The name shares its memory with one.
    let (name, header) = (Bytes::copy_from_slice(&request.name), entered.header);
    drop((request, entered));
    if let Err(failure) = wait_for_turn(keys, &prefix, rev).await {
        // As in etcd, the key is kept, and the next campaign with this lease finds it.
        retreat.cancel();
        return Err(failure);
    }
    retreat.cancel();
    Ok(CampaignResponse {
        header,
        leader: Some(LeaderKey {
            name,
            key,
            rev,
            lease,
        }),
    })
}

async fn proclaim_as<B: Backend>(
    keys: &Keys<B>,
    key: &Bytes,
    rev: i64,
    lease: i64,
    value: Bytes,
) -> Result<Option<ResponseHeader>, Failure> {
    let change = if_created_at(key, rev, vec![put(key, value, lease)], Vec::new());
    let changed = keys.txn(change).await?;
    if changed.succeeded {
        Ok(changed.header)
    } else {
        Err(Failure::NotLeader)
    }
}

/// Changes the value of the leader.
async fn proclaim<B: Backend>(
    keys: &Keys<B>,
    request: ProclaimRequest,
) -> Result<ProclaimResponse, Failure> {
    let leader = request.leader.ok_or(Failure::NoLeaderField)?;
    let lease = keys.lease(leader.lease).await?;
    let header = proclaim_as(keys, &leader.key, leader.rev, lease, request.value).await?;
    Ok(ProclaimResponse { header })
}

/// Gives up leadership, so that another candidate is elected.
async fn resign<B: Backend>(
    keys: &Keys<B>,
    request: ResignRequest,
) -> Result<ResignResponse, Failure> {
    let leader = request.leader.ok_or(Failure::NoLeaderField)?;
    // As in etcd, a call without a lease grants one, even if it does not use it.
    keys.lease(leader.lease).await?;
    let header = give_up(keys, &leader.key, leader.rev).await?;
    Ok(ResignResponse { header })
}

/// Deletes the key of a candidate, unless it was created again.
async fn give_up<B: Backend>(
    keys: &Keys<B>,
    key: &Bytes,
    rev: i64,
) -> Result<Option<ResponseHeader>, Status> {
    let delete = if_created_at(key, rev, vec![delete(key)], Vec::new());
    Ok(keys.txn(delete).await?.header)
}

/// Returns the current leader.
async fn leader<B: Backend>(
    keys: &Keys<B>,
    request: LeaderRequest,
) -> Result<LeaderResponse, Failure> {
    let prefix = prefix_of(&request.name);
    let answer = keys
        .range(one_by_creation(&prefix, SortOrder::Ascend))
        .await?;
    match answer.kvs.into_iter().next() {
        Some(kv) => Ok(LeaderResponse {
            header: answer.header,
            kv: Some(kv),
        }),
        None => Err(Failure::NoLeader),
    }
}

/// The stream of an `Observe` call.
struct Observation<B: Backend> {
    keys: Keys<B>,
    prefix: Vec<u8>,
    /// A watch of the current leader's key.
    followed: Option<Watching<B::Watches>>,
    /// Responses to return, in reverse order.
    ready: Vec<LeaderResponse>,
    /// Whether the stream has ended with an error.
    has_failed: bool,
}

impl<B: Backend> Messages<LeaderResponse> for Observation<B> {
    async fn next(&mut self) -> Option<Result<LeaderResponse, Status>> {
        if self.has_failed {
            return None;
        }
        let next = self.next_change().await;
        self.has_failed = next.is_err();
        Some(next.map_err(Status::from))
    }
}

impl<B: Backend> Observation<B> {
    /// The next leader or value. Must not be called again after an error.
    async fn next_change(&mut self) -> Result<LeaderResponse, Failure> {
        loop {
            if let Some(next) = self.ready.pop() {
                return Ok(next);
            }
            let Some(watching) = &mut self.followed else {
                let (header, kv) = find(&self.keys, &self.prefix).await?;
                let from = revision_of(header.as_ref()) + 1;
                self.followed = Some(Watching::key(&self.keys, &kv.key, from));
                return Ok(LeaderResponse {
                    header,
                    kv: Some(kv),
                });
            };
            let response = watching.next().await?;
            let ended = response.events.iter().any(is_delete);
            let changes = response.events.into_iter();
            let changes =
                changes
                    .take_while(|event| !is_delete(event))
                    .map(|event| LeaderResponse {
                        header: response.header,
                        kv: event.kv,
                    });
            self.ready = changes.collect();
            self.ready.reverse();
            if ended {
                self.followed = None;
            }
        }
    }
}

/// Returns the current leader, or waits for the next one.
async fn find<B: Backend>(
    keys: &Keys<B>,
    prefix: &[u8],
) -> Result<(Option<ResponseHeader>, KeyValue), Failure> {
    let answer = keys
        .range(one_by_creation(prefix, SortOrder::Ascend))
        .await?;
    let from = revision_of(answer.header.as_ref());
    if let Some(kv) = answer.kvs.into_iter().next() {
        return Ok((answer.header, kv));
    }
    let mut watching = Watching::range(keys, prefix.to_vec().into(), end_of(prefix), from);
    loop {
        let response = watching.next().await?;
        let put = response.events.into_iter().find(|event| !is_delete(event));
        if let Some(kv) = put.and_then(|event| event.kv) {
            let header = response.header.map(|header| ResponseHeader {
                revision: kv.mod_revision,
                ..header
            });
            return Ok((header, kv));
        }
    }
}
