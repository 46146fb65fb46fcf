//! Handles the calls between members that carry no Raft messages: members, versions, leases,
//! hashes.
//!
//! Paths, statuses and texts are etcd's, except for the paths below `/tenet/`.

use super::PeerServer;
use super::response::{ServerResponse, error, good, last, not_found, of_type, wrong_method};
use crate::body::{ReadError, read_all};
use crate::handler::{Handler, LeaseError, PromoteError};
use crate::headers::{self, CLUSTER_ID};
use bytes::{Bytes, BytesMut};
use http::header::{ALLOW, AUTHORIZATION};
use http::{Method, Request, StatusCode};
use hyper::body::Incoming;
use prost::Message as _;
use std::sync::Arc;
use tenet_base::limits::{LEASE_RENEWALS_TOGETHER_MAX, PEER_REQUEST_BYTES_MAX};
use tenet_base::{LeaseId, MemberId, Revision};
use tenet_member::repair::{Reply, Request as Repair};
use tenet_proto::etcdserverpb::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};
use tenet_proto::leasepb::{LeaseInternalRequest, LeaseInternalResponse};
use tenet_proto::peer::{decode_renewals, encode_renewals};

const JSON: &str = "application/json";
const PROTOBUF: &str = "application/protobuf";
const BINARY: &str = "application/octet-stream";

impl PeerServer {
    fn handler(&self) -> &Arc<dyn Handler> {
        &self.0.transport.shared().handler
    }

    /// `GET /members`.
    pub(super) fn members(&self, request: &Request<Incoming>) -> ServerResponse {
        if let Some(refusal) = wrong_method(request, &Method::GET) {
            return refusal;
        }
        let members = self.handler().members();
        // An etcd member that joins gives up on an empty list. After an error it asks the next peer.
        if members.trim_ascii() == b"[]" {
            let text = "the members are not known yet: ask another member, or try again";
            return self.with_cluster(error(StatusCode::SERVICE_UNAVAILABLE, text));
        }
        self.with_cluster(good(JSON, line(&members)))
    }

    /// `POST /members/promote/<decimal id>`.
    pub(super) async fn promote(&self, request: &Request<Incoming>) -> ServerResponse {
        if let Some(refusal) = wrong_method(request, &Method::POST) {
            return refusal;
        }
        let digits = request.uri().path().trim_start_matches("/members/promote/");
        let answer = match digits.parse() {
            Ok(id) => {
                let token = headers::text(request.headers(), &AUTHORIZATION);
                let token = (!token.is_empty()).then(|| token.to_owned());
                promoted(
                    self.handler().promote(MemberId(id), token).await,
                    MemberId(id),
                )
            }
            Err(_) => error(
                StatusCode::NOT_FOUND,
                format!("member {digits} not found in cluster"),
            ),
        };
        self.with_cluster(answer)
    }

    /// `GET /members/hashkv`, with the revision in the body.
    pub(super) async fn hash_kv(&self, request: Request<Incoming>) -> ServerResponse {
        if let Some(refusal) = wrong_method(&request, &Method::GET) {
            return refusal;
        }
        let cluster = headers::text(request.headers(), &CLUSTER_ID);
        if !cluster.is_empty() && cluster != self.0.transport.shared().options.cluster.to_string() {
            return error(StatusCode::PRECONDITION_FAILED, "cluster ID mismatch");
        }
        let body = match self.read_body(request).await {
            Ok(body) => body,
            Err(refusal) => return refusal,
        };
        let Some(revision) = requested_revision(&body) else {
            return error(StatusCode::BAD_REQUEST, "error unmarshalling request");
        };
        match self.handler().hash_kv(revision).await {
            // As in etcd, only clients get the prefix.
            Err(text) => {
                let text = text.trim_prefix("etcdserver: ");
                error(StatusCode::BAD_REQUEST, text)
            }
            Ok(hash) => {
                // As in Go, zeros are omitted.
                let mut header = serde_json::Map::new();
                let mut body = serde_json::Map::new();
                let put = |map: &mut serde_json::Map<_, _>, name: &str, number: i64| {
                    if number != 0 {
                        map.insert(name.to_owned(), number.into());
                    }
                };
                put(&mut header, "revision", hash.revision.get());
                body.insert("header".to_owned(), header.into());
                put(&mut body, "hash", hash.hash.into());
                put(&mut body, "compact_revision", hash.compact_revision);
                put(&mut body, "hash_revision", hash.hash_revision.get());
                self.with_cluster(good(JSON, serde_json::Value::from(body).to_string()))
            }
        }
    }

    /// `POST /leases`: renews a lease.
    pub(super) async fn keep_alive(&self, request: Request<Incoming>) -> ServerResponse {
        let body = match self.lease_body(request).await {
            Ok(body) => body,
            Err(refusal) => return refusal,
        };
        let Ok(asked) = LeaseKeepAliveRequest::decode(body) else {
            return error(StatusCode::BAD_REQUEST, "error unmarshalling request");
        };
        match self.handler().keep_alive(LeaseId(asked.id)).await {
            Ok(ttl) => {
                let answer = LeaseKeepAliveResponse {
                    id: asked.id,
                    ttl,
                    ..LeaseKeepAliveResponse::default()
                };
                good(PROTOBUF, answer.encode_to_vec())
            }
            Err(reason) => lease_refused(&reason, StatusCode::BAD_REQUEST),
        }
    }

    /// `POST /tenet/leases`: renews leases together.
    pub(super) async fn keep_alive_all(&self, request: Request<Incoming>) -> ServerResponse {
        let witness = headers::witness(request.headers());
        let body = match self.lease_body(request).await {
            Ok(body) => body,
            Err(refusal) => return refusal,
        };
        let asked = decode_renewals(&body).filter(|ids| ids.len() <= LEASE_RENEWALS_TOGETHER_MAX);
        let Some(ids) = asked else {
            return error(StatusCode::BAD_REQUEST, "error unmarshalling request");
        };
        let leases = ids.into_iter().map(LeaseId).collect();
        match self.handler().keep_alive_witnessed(leases, witness).await {
            Ok(ttls) => good(BINARY, encode_renewals(ttls.into_iter())),
            Err(reason) => lease_refused(&reason, StatusCode::BAD_REQUEST),
        }
    }

    /// `POST /leases/internal`: the remaining TTL of a lease.
    pub(super) async fn time_to_live(&self, request: Request<Incoming>) -> ServerResponse {
        let body = match self.lease_body(request).await {
            Ok(body) => body,
            Err(refusal) => return refusal,
        };
        let asked = LeaseInternalRequest::decode(body).ok();
        let Some(asked) = asked.and_then(|asked| asked.lease_time_to_live_request) else {
            return error(StatusCode::BAD_REQUEST, "error unmarshalling request");
        };
        match self
            .handler()
            .time_to_live(LeaseId(asked.id), asked.keys)
            .await
        {
            Ok(left) => {
                let answer = LeaseInternalResponse {
                    lease_time_to_live_response: Some(left),
                };
                good(PROTOBUF, answer.encode_to_vec())
            }
            Err(reason) => lease_refused(&reason, StatusCode::INTERNAL_SERVER_ERROR),
        }
    }

    /// `GET /downgrade/enabled`.
    pub(super) async fn downgrade_enabled(&self, request: &Request<Incoming>) -> ServerResponse {
        if let Some(refusal) = wrong_method(request, &Method::GET) {
            return refusal;
        }
        let answer = match self.handler().downgrade_enabled().await {
            Ok(enabled) => good("text/plain", enabled.to_string()),
            Err(reason) => error(
                StatusCode::INTERNAL_SERVER_ERROR,
                format!("failed linearized read: {reason}"),
            ),
        };
        self.with_cluster(answer)
    }

    /// `GET /tenet/report`.
    pub(super) async fn self_report(&self, request: &Request<Incoming>) -> ServerResponse {
        if let Some(refusal) = wrong_method(request, &Method::GET) {
            return refusal;
        }
        match self.handler().self_report().await {
            Some(report) => good(PROTOBUF, report.encode_to_vec()),
            None => error(StatusCode::NOT_FOUND, "404 page not found"),
        }
    }

    /// `GET /version`.
    pub(super) fn version(&self, request: &Request<Incoming>) -> ServerResponse {
        if let Some(refusal) = wrong_method(request, &Method::GET) {
            return refusal;
        }
        let versions = self.handler().versions();
        let cluster = versions.cluster.as_deref().unwrap_or("not_decided");
        let body = format!(
            "{{\"etcdserver\":\"{}\",\"etcdcluster\":\"{cluster}\",\"storage\":\"{}\"}}",
            versions.server, versions.storage
        );
        good(JSON, body)
    }

    /// Reads the body of a request about leases.
    async fn lease_body(&self, request: Request<Incoming>) -> Result<Bytes, ServerResponse> {
        match wrong_lease_method(&request) {
            Some(refusal) => Err(refusal),
            None => self.read_body(request).await,
        }
    }

    /// Reads the body of a request.
    async fn read_body(&self, request: Request<Incoming>) -> Result<Bytes, ServerResponse> {
        let partial = &self.0.transport.shared().partial;
        let body = read_all(request.into_body(), PEER_REQUEST_BYTES_MAX, Some(partial)).await;
        body.map_err(|reason| {
            last(match reason {
                ReadError::TooLong(_) => {
                    error(StatusCode::PAYLOAD_TOO_LARGE, "request body too large")
                }
                _ => error(StatusCode::BAD_REQUEST, "error reading body"),
            })
        })
    }
}

/// `POST /tenet/repair`: passes a request and the secret of its caller to `reply`.
pub(super) async fn repair(
    request: Request<Incoming>,
    reply: impl AsyncFnOnce(Repair, String) -> Option<Reply>,
) -> ServerResponse {
    if let Some(refusal) = wrong_method(&request, &Method::POST) {
        return refusal;
    }
    let secret = headers::text(request.headers(), &AUTHORIZATION).to_owned();
    let body = read_all(request.into_body(), PEER_REQUEST_BYTES_MAX, None).await;
    let Some(asked) = body
        .ok()
        .and_then(|body| serde_json::from_slice(&body).ok())
    else {
        return last(error(
            StatusCode::BAD_REQUEST,
            "error unmarshalling request",
        ));
    };
    match reply(asked, secret).await {
        Some(reply) => good(
            JSON,
            serde_json::to_vec(&reply).expect("numbers and texts always encode"),
        ),
        None => not_found(),
    }
}

fn line(text: &[u8]) -> Bytes {
    let mut line = BytesMut::with_capacity(text.len() + 1);
    line.extend_from_slice(text);
    line.extend_from_slice(b"\n");
    line.freeze()
}

fn promoted(result: Result<Bytes, PromoteError>, id: MemberId) -> ServerResponse {
    let reason = match result {
        Ok(members) => return good(JSON, line(&members)),
        Err(reason) => reason,
    };
    tracing::warn!("member-id" = %id, error = %reason, "failed to promote a member");
    match reason {
        PromoteError::NotFound => error(StatusCode::NOT_FOUND, reason),
        PromoteError::NotLearner | PromoteError::NotReady => {
            error(StatusCode::PRECONDITION_FAILED, reason)
        }
        PromoteError::Other(_) => of_type(
            StatusCode::INTERNAL_SERVER_ERROR,
            JSON,
            r#"{"message":"Internal Server Error"}"#,
        ),
    }
}

/// The revision in a JSON request; zero if there is none.
fn requested_revision(body: &[u8]) -> Option<Revision> {
    let asked: serde_json::Value = serde_json::from_slice(body).ok()?;
    if asked.is_null() {
        // Go decodes `null` as an empty request.
        return Some(Revision::ZERO);
    }
    match asked.as_object()?.get("revision") {
        None | Some(serde_json::Value::Null) => Some(Revision::ZERO),
        Some(revision) => revision.as_i64().map(Revision),
    }
}

/// Like [`wrong_method`], but without the `Allow` header, as in etcd.
fn wrong_lease_method(request: &Request<Incoming>) -> Option<ServerResponse> {
    let mut refusal = wrong_method(request, &Method::POST)?;
    refusal.headers_mut().remove(ALLOW);
    Some(refusal)
}

fn lease_refused(reason: &LeaseError, not_primary: StatusCode) -> ServerResponse {
    let status = match reason {
        LeaseError::NotFound => StatusCode::NOT_FOUND,
        LeaseError::Timeout => StatusCode::REQUEST_TIMEOUT,
        LeaseError::NotPrimary => not_primary,
        LeaseError::Other(_) => StatusCode::INTERNAL_SERVER_ERROR,
    };
    error(status, reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_revision_is_a_number_or_missing() {
        assert_eq!(requested_revision(br#"{"revision":7}"#), Some(Revision(7)));
        assert_eq!(requested_revision(b"{}"), Some(Revision(0)));
        assert_eq!(requested_revision(b"null"), Some(Revision(0)));
        for bad in [
            &b""[..],
            b"[]",
            b"7",
            br#"{"revision":"7"}"#,
            br#"{"revision":1.5}"#,
        ] {
            assert_eq!(requested_revision(bad), None);
        }
    }
}
