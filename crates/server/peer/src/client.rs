//! The client for calls to peers that carry no Raft messages, for example before a member joins, or
//! to forward requests to the leader.
//!
//! A call tries the URLs in turn until one responds.

use crate::body::RequestBody;
use crate::call::{PeerResponse, Pool};
use crate::connect::Connector;
use crate::error::CallError;
use crate::handler::{LeaseError, PromoteError};
use crate::headers::{self, CLUSTER_ID};
use crate::url::PeerUrl;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use http::{Method, Request, StatusCode};
use prost::Message as _;
use std::sync::Arc;
use std::time::Duration;
use tenet_base::{ClusterId, LeaseId, MemberId, Revision};
use tenet_member::Witness;
use tenet_member::corruption::HashKv;
use tenet_member::repair::{Reply, Request as Repair};
use tenet_proto::Versions;
use tenet_proto::etcdserverpb::{
    LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
};
use tenet_proto::leasepb::{LeaseInternalRequest, LeaseInternalResponse};
use tenet_proto::peer::{
    RENEWALS_PATH, REPAIR_PATH, REPORT_PATH, decode_renewals, encode_renewals,
};
use tenet_proto::tenetpb::SelfReport;
use tenet_tls::ClientTls;
use tokio::sync::Semaphore;

/// Largest response to a member's request: the keys of a lease.
const PEER_RESPONSE_BYTES_MAX: usize = 100 * 1024 * 1024;

/// The members of a cluster, as a peer knows them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MembersAnswer {
    /// The cluster.
    pub cluster: ClusterId,
    /// The members as a JSON list.
    pub members: Bytes,
}

/// The hash of a peer's store, or why there is none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HashKvAnswer {
    /// The hash.
    Hash(HashKv),
    /// The peer has compacted the revision.
    Compacted,
    /// The peer has not reached the revision.
    Future,
    /// The peer is in another cluster.
    OtherCluster,
}

/// The client. Clones share their connections.
#[derive(Clone, Debug)]
pub struct Client {
    shared: Arc<Inner>,
    /// The calls that may be under way, if they are limited.
    permits: Option<Arc<Semaphore>>,
}

#[derive(Debug)]
struct Inner {
    pool: Pool,
    patience: Duration,
}

impl Client {
    /// Creates a client. `dial_timeout` limits the time to connect, `patience` that of a call.
    #[must_use]
    pub fn new(dial_timeout: Duration, patience: Duration, tls: Option<ClientTls>) -> Client {
        let pool = Pool::new(Connector { dial_timeout, tls });
        Client {
            shared: Arc::new(Inner { pool, patience }),
            permits: None,
        }
    }

    /// A client with the same connections, of which it and its clones use at most `calls_max` at once. Further
    /// calls wait in order, and that does not count against their patience.
    #[must_use]
    pub fn limited_to(&self, calls_max: usize) -> Client {
        Client {
            shared: Arc::clone(&self.shared),
            permits: Some(Arc::new(Semaphore::new(calls_max))),
        }
    }

    /// Gets the members and the id of the cluster.
    ///
    /// # Errors
    /// If no URL responds.
    pub async fn members(&self, urls: &[PeerUrl]) -> Result<MembersAnswer, CallError> {
        let answered = good(self.ask(urls, get("/members")).await?)?;
        let cluster = headers::member_id(headers::text(&answered.headers, &CLUSTER_ID));
        let cluster = cluster.ok_or_else(|| CallError::Answer("no cluster id".into()))?;
        Ok(MembersAnswer {
            cluster: ClusterId(cluster.get()),
            members: answered.body,
        })
    }

    /// Gets the versions of a peer.
    ///
    /// # Errors
    /// If no URL responds.
    pub async fn versions(&self, urls: &[PeerUrl]) -> Result<Versions, CallError> {
        let answered = good(self.ask(urls, get("/version")).await?)?;
        let read: serde_json::Value = json(&answered)?;
        let text = |name: &str| {
            let text = read[name].as_str().map(str::to_owned);
            text.ok_or_else(|| CallError::Answer(answered.text()))
        };
        let cluster = text("etcdcluster")?;
        Ok(Versions {
            server: text("etcdserver")?,
            cluster: (cluster != "not_decided").then_some(cluster),
            // Members before 3.6 do not send it.
            storage: text("storage").unwrap_or_else(|_| "unknown".into()),
        })
    }

    /// Gets the status and health of a peer; `None` if it does not tell them, as etcd.
    ///
    /// # Errors
    /// If no URL responds.
    pub async fn self_report(&self, urls: &[PeerUrl]) -> Result<Option<SelfReport>, CallError> {
        let answered = self.ask(urls, get(REPORT_PATH)).await?;
        if answered.status == StatusCode::NOT_FOUND {
            return Ok(None);
        }
        let report = SelfReport::decode(good(answered)?.body);
        report
            .map(Some)
            .map_err(|error| CallError::Answer(error.to_string()))
    }

    /// Sends a request about repairs; `None` if the peer takes no part in them, as etcd. The `secret` of
    /// this process proves where it listens.
    ///
    /// # Errors
    /// If no URL responds.
    pub async fn repair(
        &self,
        urls: &[PeerUrl],
        request: &Repair,
        secret: Option<&str>,
    ) -> Result<Option<Reply>, CallError> {
        let invalid = |error: serde_json::Error| CallError::Answer(error.to_string());
        let asked = CallRequest {
            kind: Some("application/json"),
            token: secret.and_then(|secret| HeaderValue::from_str(secret).ok()),
            ..post(REPAIR_PATH, serde_json::to_vec(request).map_err(invalid)?)
        };
        let answered = self.ask(urls, asked).await?;
        if answered.status == StatusCode::NOT_FOUND {
            return Ok(None);
        }
        serde_json::from_slice(&good(answered)?.body).map_err(invalid)
    }

    /// Gets whether a downgrade is enabled.
    ///
    /// # Errors
    /// If no URL responds, or the peer cannot confirm its state.
    pub async fn downgrade_enabled(&self, urls: &[PeerUrl]) -> Result<bool, CallError> {
        let answered = good(self.ask(urls, get("/downgrade/enabled")).await?)?;
        let text = answered.text();
        text.parse().map_err(|_| CallError::Answer(text))
    }

    /// Forwards the promotion of a learner to the leader. Returns the members as JSON.
    ///
    /// # Errors
    /// The outer one if no URL responds, the inner one if the leader rejects the request.
    pub async fn promote(
        &self,
        urls: &[PeerUrl],
        id: MemberId,
        token: Option<&str>,
    ) -> Result<Result<Bytes, PromoteError>, CallError> {
        let mut asked = get(&format!("/members/promote/{}", id.get()));
        asked.method = Method::POST;
        asked.token = token.and_then(|token| HeaderValue::from_str(token).ok());
        let answered = self.ask(urls, asked).await?;
        let text = answered.text();
        let refusal = match answered.status {
            StatusCode::OK => return Ok(Ok(answered.body)),
            StatusCode::NOT_FOUND => PromoteError::NotFound,
            StatusCode::PRECONDITION_FAILED
                if text.contains(&PromoteError::NotReady.to_string()) =>
            {
                PromoteError::NotReady
            }
            StatusCode::PRECONDITION_FAILED
                if text.contains(&PromoteError::NotLearner.to_string()) =>
            {
                PromoteError::NotLearner
            }
            _ => PromoteError::Other(format!("member promote: unknown error({text})")),
        };
        Ok(Err(refusal))
    }

    /// Gets the hash of a peer's store up to a revision.
    ///
    /// # Errors
    /// If no URL sends a valid response.
    pub async fn hash_kv(
        &self,
        urls: &[PeerUrl],
        cluster: ClusterId,
        revision: Revision,
    ) -> Result<HashKvAnswer, CallError> {
        let mut asked = get("/members/hashkv");
        asked.cluster = Some(headers::cluster(cluster));
        asked.kind = Some("application/json");
        asked.body = match revision.get() {
            0 => Bytes::from_static(b"{}"),
            revision => format!("{{\"revision\":{revision}}}").into(),
        };
        let answered = self.ask(urls, asked).await?;
        let text = answered.text();
        match answered.status {
            StatusCode::BAD_REQUEST if text.contains("required revision has been compacted") => {
                Ok(HashKvAnswer::Compacted)
            }
            StatusCode::BAD_REQUEST if text.contains("required revision is a future revision") => {
                Ok(HashKvAnswer::Future)
            }
            StatusCode::PRECONDITION_FAILED if text.contains("cluster ID mismatch") => {
                Ok(HashKvAnswer::OtherCluster)
            }
            _ => hash_of(&json(&good(answered)?)?).map(HashKvAnswer::Hash),
        }
    }

    /// Forwards the renewal of a lease to the leader. Returns the TTL in seconds.
    ///
    /// # Errors
    /// The outer one if no URL responds, the inner one if the leader rejects the request.
    pub async fn keep_alive(
        &self,
        urls: &[PeerUrl],
        lease: LeaseId,
    ) -> Result<Result<i64, LeaseError>, CallError> {
        let asked = LeaseKeepAliveRequest { id: lease.get() };
        let answered = self
            .ask(urls, post("/leases", asked.encode_to_vec()))
            .await?;
        if let Some(refusal) = lease_refusal(&answered) {
            return Ok(Err(refusal));
        }
        let read = LeaseKeepAliveResponse::decode(answered.body);
        match read {
            Ok(read) if read.id == lease.get() => Ok(Ok(read.ttl)),
            Ok(_) => Err(CallError::Answer("lease: renew id mismatch".into())),
            Err(error) => Err(CallError::Answer(error.to_string())),
        }
    }

    /// Asks the leader to renew leases together; answers with their times to live in the same
    /// order, zero for those that do not exist. `None` if it takes only one at a time, as etcd
    /// does.
    ///
    /// # Errors
    /// The outer one if no address answers, the inner one if the leader refuses.
    pub async fn keep_alive_all(
        &self,
        urls: &[PeerUrl],
        leases: &[LeaseId],
    ) -> Result<Result<Option<Vec<i64>>, LeaseError>, CallError> {
        self.keep_alive_witnessed(urls, leases, None).await
    }

    /// Like [`Client::keep_alive_all`]. The term of a witness must have been read after all these renewals came.
    ///
    /// # Errors
    /// The same.
    pub async fn keep_alive_witnessed(
        &self,
        urls: &[PeerUrl],
        leases: &[LeaseId],
        witness: Option<Witness>,
    ) -> Result<Result<Option<Vec<i64>>, LeaseError>, CallError> {
        let asked = CallRequest {
            witness,
            kind: Some("application/octet-stream"),
            ..post(
                RENEWALS_PATH,
                encode_renewals(leases.iter().map(|lease| lease.get())),
            )
        };
        let answered = self.ask(urls, asked).await?;
        if answered.status == StatusCode::NOT_FOUND {
            return Ok(Ok(None));
        }
        if let Some(refusal) = lease_refusal(&answered) {
            return Ok(Err(refusal));
        }
        match decode_renewals(&answered.body) {
            Some(ttls) if ttls.len() == leases.len() => Ok(Ok(Some(ttls))),
            _ => Err(CallError::Answer("not one TTL for each lease".into())),
        }
    }

    /// Asks the leader for the remaining TTL of a lease, and optionally for its keys.
    ///
    /// # Errors
    /// The outer one if no URL responds, the inner one if the leader rejects the request.
    pub async fn time_to_live(
        &self,
        urls: &[PeerUrl],
        lease: LeaseId,
        keys: bool,
    ) -> Result<Result<LeaseTimeToLiveResponse, LeaseError>, CallError> {
        let asked = LeaseInternalRequest {
            lease_time_to_live_request: Some(LeaseTimeToLiveRequest {
                id: lease.get(),
                keys,
            }),
        };
        let asked = post("/leases/internal", asked.encode_to_vec());
        let answered = self.ask(urls, asked).await?;
        if let Some(refusal) = lease_refusal(&answered) {
            return Ok(Err(refusal));
        }
        let read = LeaseInternalResponse::decode(answered.body)
            .map_err(|error| CallError::Answer(error.to_string()))?;
        match read.lease_time_to_live_response {
            Some(left) if left.id == lease.get() => Ok(Ok(left)),
            _ => Err(CallError::Answer("lease: TTL id mismatch".into())),
        }
    }

    /// Tries each URL until one responds, with any status.
    async fn ask(&self, urls: &[PeerUrl], asked: CallRequest) -> Result<PeerResponse, CallError> {
        let _permit = match &self.permits {
            Some(permits) => permits.acquire().await.ok(),
            None => None,
        };
        let mut failure = CallError::Answer("the peer has no URLs".into());
        for url in urls {
            let Inner { pool, patience } = &*self.shared;
            match pool
                .call(url, asked.request(), PEER_RESPONSE_BYTES_MAX, *patience)
                .await
            {
                Ok(answered) => return Ok(answered),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }
}

/// A request that can be sent to several URLs.
struct CallRequest {
    method: Method,
    path: String,
    kind: Option<&'static str>,
    cluster: Option<HeaderValue>,
    token: Option<HeaderValue>,
    witness: Option<Witness>,
    body: Bytes,
}

fn get(path: &str) -> CallRequest {
    CallRequest {
        method: Method::GET,
        path: path.to_owned(),
        kind: None,
        cluster: None,
        token: None,
        witness: None,
        body: Bytes::new(),
    }
}

fn post(path: &str, body: impl Into<Bytes>) -> CallRequest {
    CallRequest {
        method: Method::POST,
        kind: Some("application/protobuf"),
        body: body.into(),
        ..get(path)
    }
}

impl CallRequest {
    fn request(&self) -> Request<RequestBody> {
        let mut request = Request::new(self.body.clone().into());
        *request.method_mut() = self.method.clone();
        *request.uri_mut() = self.path.parse().expect("a path of letters and digits");
        let headers = request.headers_mut();
        if let Some(kind) = self.kind {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
        }
        if let Some(cluster) = &self.cluster {
            headers.insert(CLUSTER_ID, cluster.clone());
        }
        if let Some(token) = &self.token {
            headers.insert(AUTHORIZATION, token.clone());
        }
        if let Some(witness) = self.witness {
            headers::insert_witness(headers, witness);
        }
        request
    }
}

/// Turns a response with an error status into an error.
fn good(answered: PeerResponse) -> Result<PeerResponse, CallError> {
    if answered.status == StatusCode::OK {
        return Ok(answered);
    }
    Err(CallError::Status {
        status: answered.status,
        text: answered.text(),
    })
}

fn json(answered: &PeerResponse) -> Result<serde_json::Value, CallError> {
    serde_json::from_slice(&answered.body).map_err(|error| CallError::Answer(error.to_string()))
}

/// Parses a hash from JSON, in which zeros are omitted.
fn hash_of(read: &serde_json::Value) -> Result<HashKv, CallError> {
    let number = |value: &serde_json::Value| match value {
        serde_json::Value::Null => Some(0),
        value => value.as_i64(),
    };
    let hash = || {
        Some(HashKv {
            revision: Revision(number(&read["header"]["revision"])?),
            hash: u32::try_from(number(&read["hash"])?).ok()?,
            compact_revision: number(&read["compact_revision"])?,
            hash_revision: Revision(number(&read["hash_revision"])?),
        })
    };
    hash().ok_or_else(|| CallError::Answer(read.to_string()))
}

fn lease_refusal(answered: &PeerResponse) -> Option<LeaseError> {
    let text = answered.text();
    match answered.status {
        StatusCode::OK => None,
        StatusCode::NOT_FOUND => Some(LeaseError::NotFound),
        StatusCode::REQUEST_TIMEOUT => Some(LeaseError::Timeout),
        _ if text == LeaseError::NotPrimary.to_string() => Some(LeaseError::NotPrimary),
        _ => Some(LeaseError::Other(format!("lease: unknown error({text})"))),
    }
}
