//! A backend in memory for tests of the transport: one map, without log and disk.
//!
//! Puts can be delayed, the leader can be removed, and alarms can be raised.

use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Waker;
use std::time::Duration;
use tenet_api::metrics::Page;
use tenet_api::policy::Rights;
use tenet_api::{
    Answer, AuthService, Backend, BrowseService, Call, ClusterService, Fallback, KvService,
    LeaseService, LongResponse, MaintenanceService, Messages, Opened, OverviewService, Status,
    WatchStream,
};
use tenet_base::ids::MemberId;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::ResponseHeader;
use tenet_proto::mvccpb::KeyValue;
use tenet_proto::{ApiError, Code, Parted, Versions};

/// The backend.
#[derive(Clone, Default)]
pub(crate) struct Fake(Arc<Inner>);

#[derive(Default)]
struct Inner {
    keys: Mutex<BTreeMap<Bytes, KeyValue>>,
    revision: AtomicI64,
    /// The duration of a put.
    put_delay: Mutex<Duration>,
    leaderless: AtomicBool,
    /// The TTL of each lease.
    leases: Mutex<BTreeMap<i64, i64>>,
    alarms: Mutex<Vec<pb::AlarmMember>>,
    /// `usize::MAX` minus the number of key-values of a long response that can be read.
    unreadable: AtomicUsize,
}

/// A response with several keys is long above this size.
const LONG_BYTES: usize = 64 * 1024;

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[allow(dead_code)] // The example does not use all of it.
impl Fake {
    /// Delays all further puts.
    pub(crate) fn delay_puts(&self, delay: Duration) {
        *lock(&self.0.put_delay) = delay;
    }

    /// Grants a lease without a request.
    pub(crate) fn grant(&self, id: i64, ttl: i64) {
        lock(&self.0.leases).insert(id, ttl);
    }

    /// Restores the leader.
    pub(crate) fn find_leader(&self) {
        self.0.leaderless.store(false, Ordering::SeqCst);
    }

    /// Removes the leader.
    pub(crate) fn lose_leader(&self) {
        self.0.leaderless.store(true, Ordering::SeqCst);
    }

    /// Raises an alarm.
    pub(crate) fn raise(&self, alarm: pb::AlarmType) {
        lock(&self.0.alarms).push(pb::AlarmMember {
            member_id: 1,
            alarm: alarm.into(),
        });
    }

    /// Makes the values of long responses unreadable after the first `readable`.
    pub(crate) fn damage_after(&self, readable: usize) {
        self.0
            .unreadable
            .store(usize::MAX - readable, Ordering::SeqCst);
    }

    fn readable(&self) -> usize {
        usize::MAX - self.0.unreadable.load(Ordering::SeqCst)
    }

    /// Stores a key without a request.
    pub(crate) fn set(&self, key: &str, value: Vec<u8>) {
        self.store(Bytes::copy_from_slice(key.as_bytes()), value.into());
    }

    fn store(&self, key: Bytes, value: Bytes) -> i64 {
        let revision = self.0.revision.fetch_add(1, Ordering::SeqCst) + 2;
        let mut keys = lock(&self.0.keys);
        let old = keys.get(&key);
        let kv = KeyValue {
            create_revision: old.map_or(revision, |old| old.create_revision),
            version: old.map_or(1, |old| old.version + 1),
            mod_revision: revision,
            key: key.clone(),
            value,
            lease: 0,
        };
        keys.insert(key, kv);
        revision
    }

    fn header(&self, revision: i64) -> Option<ResponseHeader> {
        Some(ResponseHeader {
            cluster_id: 2,
            member_id: 1,
            revision,
            raft_term: 3,
        })
    }

    fn find(&self, request: &pb::RangeRequest) -> Result<pb::RangeResponse, ApiError> {
        if request.key.is_empty() {
            return Err(ApiError::EmptyKey);
        }
        let keys = lock(&self.0.keys);
        let kvs: Vec<KeyValue> = if request.range_end.is_empty() {
            keys.get(&request.key).cloned().into_iter().collect()
        } else if request.range_end == "\0" {
            keys.range(request.key.clone()..)
                .map(|(_, kv)| kv.clone())
                .collect()
        } else {
            keys.range(request.key.clone()..request.range_end.clone())
                .map(|(_, kv)| kv.clone())
                .collect()
        };
        let count = kvs.len() as i64;
        let header = self.header(self.0.revision.load(Ordering::SeqCst) + 1);
        Ok(pb::RangeResponse {
            header,
            kvs,
            more: false,
            count,
        })
    }
}

/// A watch stream without events. A create request gets as many responses as the number in its key,
/// and the last of them contains the `range_end`.
#[derive(Default)]
pub(crate) struct FakeWatches {
    ready: Vec<Bytes>,
    created: i64,
    pulls: usize,
    woken: Option<Waker>,
}

/// A snapshot of three messages and an error. Each message starts a task; its `version` is the number of
/// those that have run before it.
#[derive(Default)]
pub(crate) struct FakeSnapshot {
    messages: u64,
    tasks_run: Arc<AtomicUsize>,
}

impl Messages<pb::SnapshotResponse> for FakeSnapshot {
    const TURN_BYTES: usize = 64 * 1024;

    async fn next(&mut self) -> Option<Result<pb::SnapshotResponse, Status>> {
        self.messages += 1;
        let tasks_run = Arc::clone(&self.tasks_run);
        tokio::spawn(async move { tasks_run.fetch_add(1, Ordering::Relaxed) });
        Some(match self.messages {
            1..=3 => Ok(pb::SnapshotResponse {
                remaining_bytes: 3 - self.messages,
                blob: Bytes::from(vec![self.messages as u8; 32 * 1024]),
                version: self.tasks_run.load(Ordering::Relaxed).to_string(),
                ..pb::SnapshotResponse::default()
            }),
            _ => Err(Status::new(Code::Internal, "no more")),
        })
    }
}

impl WatchStream for FakeWatches {
    fn takes_requests(&self) -> bool {
        self.ready.len() < 64
    }

    fn request(&mut self, request: pb::WatchRequest) {
        use pb::watch_request::RequestUnion;
        let Some(RequestUnion::CreateRequest(create)) = request.request_union else {
            return;
        };
        let count: usize = String::from_utf8_lossy(&create.key).parse().unwrap_or(1);
        for number in 0..count {
            let response = pb::WatchResponse {
                watch_id: self.created,
                created: number == 0,
                cancel_reason: if number + 1 == count {
                    String::from_utf8_lossy(&create.range_end).into_owned()
                } else {
                    String::new()
                },
                ..pb::WatchResponse::default()
            };
            self.ready
                .push(prost::Message::encode_to_vec(&response).into());
        }
        self.created += 1;
        if let Some(waker) = self.woken.take() {
            waker.wake();
        }
    }

    fn pull(
        &mut self,
        waker: &Waker,
        _budget_bytes: usize,
        out: &mut VecDeque<Parted>,
    ) -> Result<bool, ApiError> {
        if self.ready.is_empty() {
            self.woken = Some(waker.clone());
            return Ok(false);
        }
        // Every third response has to be awaited.
        self.pulls += 1;
        if self.pulls.is_multiple_of(3) {
            let waker = waker.clone();
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_micros(50)).await;
                waker.wake();
            });
            return Ok(false);
        }
        out.push_back(self.ready.remove(0).into());
        Ok(true)
    }
}

/// A long response with one key-value in each piece. Each read yields once, as if it waited for the
/// disk.
pub(crate) struct FakeLong {
    kvs_bytes: u64,
    kvs: std::vec::IntoIter<KeyValue>,
    /// The number of pieces that can still be read.
    readable: usize,
}

impl FakeLong {
    fn response(mut frame: pb::RangeResponse, readable: usize) -> LongResponse {
        let kvs = std::mem::take(&mut frame.kvs);
        let pieces = Box::new(FakeLong {
            kvs_bytes: kvs.iter().map(|kv| as_field(kv).len() as u64).sum(),
            kvs: kvs.into_iter(),
            readable,
        });
        LongResponse { frame, pieces }
    }
}

/// Encodes a key-value as a field of a response.
fn as_field(kv: &KeyValue) -> Bytes {
    let alone = pb::RangeResponse {
        kvs: vec![kv.clone()],
        ..Default::default()
    };
    prost::Message::encode_to_vec(&alone).into()
}

impl tenet_api::Pieces for FakeLong {
    fn len_bytes(&self) -> u64 {
        self.kvs_bytes
    }

    fn held_bytes(&self) -> usize {
        0
    }

    fn next(&mut self, _bytes_max: usize) -> tenet_api::NextPiece<'_> {
        Box::pin(async {
            let Some(kv) = self.kvs.next() else {
                return Ok(Bytes::new());
            };
            if self.readable == 0 {
                return Err(ApiError::Corrupt.into());
            }
            self.readable -= 1;
            tokio::task::yield_now().await;
            Ok(as_field(&kv))
        })
    }
}

/// The chunks of a stream, with one key-value each.
pub(crate) struct FakeChunks {
    kvs: std::vec::IntoIter<KeyValue>,
    last: Option<pb::RangeResponse>,
    readable: usize,
}

impl Messages<LongResponse> for FakeChunks {
    async fn next(&mut self) -> Option<Result<LongResponse, Status>> {
        let answer = match self.kvs.next() {
            Some(kv) => pb::RangeResponse {
                kvs: vec![kv],
                ..Default::default()
            },
            None => self.last.take()?,
        };
        let readable = usize::from(self.readable > 0);
        self.readable = self.readable.saturating_sub(1);
        Some(Ok(FakeLong::response(answer, readable)))
    }
}

impl Fallback for Fake {}

impl KvService for Fake {
    async fn range(
        &self,
        _: &Call,
        request: pb::RangeRequest,
    ) -> Result<Opened<pb::RangeResponse>, Status> {
        if !request.serializable && self.leader().is_none() {
            return Err(ApiError::Timeout.into());
        }
        let whole = self.find(&request)?;
        if request.range_end.is_empty() || prost::Message::encoded_len(&whole) <= LONG_BYTES {
            return Ok(Opened::Whole(whole));
        }
        Ok(Opened::Long(Box::new(FakeLong::response(
            whole,
            self.readable(),
        ))))
    }

    fn put(&self, _: &Call, request: pb::PutRequest) -> impl Answer<pb::PutResponse> {
        let delay = *lock(&self.0.put_delay);
        async move {
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            if request.key.is_empty() {
                return Err(ApiError::EmptyKey.into());
            }
            let revision = self.store(request.key, request.value);
            Ok(pb::PutResponse {
                header: self.header(revision),
                prev_kv: None,
            })
        }
    }

    async fn delete_range(
        &self,
        _: &Call,
        request: pb::DeleteRangeRequest,
    ) -> Result<Opened<pb::DeleteRangeResponse>, Status> {
        let gone = lock(&self.0.keys).remove(&request.key);
        Ok(Opened::Whole(pb::DeleteRangeResponse {
            header: self.header(1),
            deleted: gone.is_some().into(),
            prev_kvs: Vec::new(),
        }))
    }

    async fn txn(&self, _: &Call, _: pb::TxnRequest) -> Result<Opened<pb::TxnResponse>, Status> {
        Ok(Opened::Whole(pb::TxnResponse {
            header: self.header(1),
            succeeded: true,
            responses: Vec::new(),
        }))
    }

    async fn compact(
        &self,
        _: &Call,
        _: pb::CompactionRequest,
    ) -> Result<pb::CompactionResponse, Status> {
        Err(ApiError::FutureRevision.into())
    }
}

impl LeaseService for Fake {
    async fn lease_grant(
        &self,
        _: &Call,
        request: pb::LeaseGrantRequest,
    ) -> Result<pb::LeaseGrantResponse, Status> {
        self.grant(request.id, request.ttl);
        Ok(pb::LeaseGrantResponse {
            header: self.header(1),
            id: request.id,
            ttl: request.ttl,
            error: String::new(),
        })
    }
}

impl ClusterService for Fake {
    async fn member_list(
        &self,
        _: &Call,
        _: pb::MemberListRequest,
    ) -> Result<pb::MemberListResponse, Status> {
        Ok(pb::MemberListResponse {
            header: self.header(0),
            members: Vec::new(),
        })
    }
}

impl MaintenanceService for Fake {
    async fn status(&self, _: &Call, _: pb::StatusRequest) -> Result<pb::StatusResponse, Status> {
        Ok(pb::StatusResponse {
            header: self.header(1),
            version: "3.7.1".into(),
            ..Default::default()
        })
    }

    async fn snapshot(
        &self,
        _: &Call,
        _: pb::SnapshotRequest,
    ) -> Result<impl Messages<pb::SnapshotResponse> + 'static, Status> {
        Ok(FakeSnapshot::default())
    }
}

impl AuthService for Fake {}

impl BrowseService for Fake {}

impl OverviewService for Fake {}

impl Backend for Fake {
    type Chunks = FakeChunks;
    type Watches = FakeWatches;

    async fn range_stream(
        &self,
        _: &Call,
        request: pb::RangeRequest,
    ) -> Result<FakeChunks, Status> {
        let mut whole = self.find(&request)?;
        let kvs = std::mem::take(&mut whole.kvs).into_iter();
        Ok(FakeChunks {
            kvs,
            last: Some(whole),
            readable: self.readable(),
        })
    }

    /// These backends know no users.
    async fn await_credentials(&self, _: &Call) {}

    async fn authorize(&self, _: &Call, _: Rights) -> Result<(), Status> {
        Ok(())
    }

    fn watch(&self, _: &Call) -> FakeWatches {
        FakeWatches::default()
    }

    async fn keep_alive(
        &self,
        _: &Call,
        requests: Vec<pb::LeaseKeepAliveRequest>,
    ) -> Result<Vec<pb::LeaseKeepAliveResponse>, Status> {
        if self.leader().is_none() {
            return Err(ApiError::Timeout.into());
        }
        let leases = lock(&self.0.leases);
        let renewed = |request: pb::LeaseKeepAliveRequest| pb::LeaseKeepAliveResponse {
            header: self.header(1),
            id: request.id,
            ttl: leases.get(&request.id).copied().unwrap_or(0),
        };
        Ok(requests.into_iter().map(renewed).collect())
    }

    fn leader(&self) -> Option<MemberId> {
        (!self.0.leaderless.load(Ordering::SeqCst)).then_some(MemberId(1))
    }

    fn is_learner(&self) -> bool {
        false
    }

    fn alarms(&self) -> Vec<pb::AlarmMember> {
        lock(&self.0.alarms).clone()
    }

    fn versions(&self) -> Versions {
        Versions {
            server: "3.7.1".into(),
            cluster: Some("3.7.0".into()),
            storage: "3.7.0".into(),
        }
    }

    fn collect(&self, page: &mut Page) {
        page.gauge("etcd_server_has_leader", "Whether a leader is known.", 1.0);
    }
}
