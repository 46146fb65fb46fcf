//! Serves calls with a backend that does no work, to measure the cost of the transport.
//!
//! `cargo run --release -p tenet-transport --example empty_server -- 127.0.0.1:2379 [batch]`, then
//! load it with `tenet bench`. With `batch`, another thread completes the waiting puts together
//! every 150 us, like the applier of a member; otherwise puts complete at once.

#[path = "../tests/all/fake.rs"]
mod fake;

use fake::{Fake, FakeChunks, FakeLong, FakeWatches};
use std::sync::Arc;
use std::thread::Thread;
use std::time::Duration;
use tenet_api::metrics::{Collectors, Page};
use tenet_api::policy::Rights;
use tenet_api::{
    Answer, AuthService, Backend, BrowseService, Call, ClusterService, Fallback, Front, KvService,
    LeaseService, MaintenanceService, Options, OverviewService, RangeAnswer, Status,
};
use tenet_base::ids::MemberId;
use tenet_cli::go::Url;
use tenet_proto::Versions;
use tenet_proto::etcdserverpb as pb;
use tenet_transport::{
    AccessRules, GrpcOptions, Listener, Role, ServeOptions, Serving, SocketOptions,
};
use tokio::sync::oneshot;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

type Waiting = std::sync::Mutex<Vec<oneshot::Sender<i64>>>;

/// Completes waiting puts in batches.
struct Batcher {
    waiting: Waiting,
    thread: Thread,
}

/// A backend that stores nothing.
#[derive(Clone)]
struct Empty {
    fake: Fake,
    batcher: Option<Arc<Batcher>>,
}

fn batcher() -> Arc<Batcher> {
    let (send, receive) = std::sync::mpsc::channel::<Arc<Batcher>>();
    let answering = std::thread::spawn(move || {
        let Ok(batcher) = receive.recv() else { return };
        for revision in 2.. {
            let batch = batcher
                .waiting
                .lock()
                .map(|mut batch| std::mem::take(&mut *batch));
            match batch {
                Ok(batch) if batch.is_empty() => std::thread::park(),
                Ok(batch) => {
                    std::thread::sleep(Duration::from_micros(150));
                    for waiting in batch {
                        let _ = waiting.send(revision);
                    }
                }
                Err(_) => return,
            }
        }
    });
    let thread = answering.thread().clone();
    let batcher = Arc::new(Batcher {
        waiting: Waiting::default(),
        thread,
    });
    let _ = send.send(batcher.clone());
    batcher
}

impl Empty {
    async fn revision(&self) -> i64 {
        let Some(batcher) = &self.batcher else {
            return 2;
        };
        let (answer, answered) = oneshot::channel();
        let first = batcher.waiting.lock().is_ok_and(|mut waiting| {
            waiting.push(answer);
            waiting.len() == 1
        });
        if first {
            batcher.thread.unpark();
        }
        answered.await.unwrap_or(0)
    }

    fn header(revision: i64) -> Option<pb::ResponseHeader> {
        Some(pb::ResponseHeader {
            cluster_id: 0x1234_5678_9abc_def0,
            member_id: 0x0fed_cba9_8765_4321,
            revision,
            raft_term: 2,
        })
    }
}

impl Fallback for Empty {}

impl KvService for Empty {
    async fn put(&self, _: &Call, request: pb::PutRequest) -> Result<pb::PutResponse, Status> {
        std::hint::black_box(request);
        Ok(pb::PutResponse {
            header: Self::header(self.revision().await),
            prev_kv: None,
        })
    }
}

impl LeaseService for Empty {}
impl ClusterService for Empty {}
impl AuthService for Empty {}

impl BrowseService for Empty {}

impl OverviewService for Empty {}

impl MaintenanceService for Empty {
    fn status(&self, call: &Call, request: pb::StatusRequest) -> impl Answer<pb::StatusResponse> {
        self.fake.status(call, request)
    }
}

impl Backend for Empty {
    type LongRange = FakeLong;
    type Chunks = FakeChunks;
    type Watches = FakeWatches;

    async fn open_range(
        &self,
        _: &Call,
        request: pb::RangeRequest,
    ) -> Result<RangeAnswer<FakeLong>, Status> {
        std::hint::black_box(request);
        Ok(RangeAnswer::Whole(pb::RangeResponse {
            header: Self::header(2),
            ..Default::default()
        }))
    }

    fn range_stream(&self, call: &Call, request: pb::RangeRequest) -> impl Answer<FakeChunks> {
        self.fake.range_stream(call, request)
    }

    /// These backends know no users.
    async fn await_credentials(&self, _: &Call) {}

    async fn authorize(&self, _: &Call, _: Rights) -> Result<(), Status> {
        Ok(())
    }

    fn watch(&self, _: &Call) -> FakeWatches {
        FakeWatches::default()
    }

    fn keep_alive(
        &self,
        call: &Call,
        requests: Vec<pb::LeaseKeepAliveRequest>,
    ) -> impl Answer<Vec<pb::LeaseKeepAliveResponse>> {
        self.fake.keep_alive(call, requests)
    }

    fn leader(&self) -> Option<MemberId> {
        self.fake.leader()
    }

    fn is_learner(&self) -> bool {
        false
    }

    fn alarms(&self) -> Vec<pb::AlarmMember> {
        Vec::new()
    }

    fn versions(&self) -> Versions {
        self.fake.versions()
    }

    fn collect(&self, page: &mut Page) {
        self.fake.collect(page);
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut args = std::env::args().skip(1);
    let address = args.next().unwrap_or_else(|| "127.0.0.1:2379".into());
    let url = Url::parse(&format!("http://{address}")).map_err(|error| error.to_string())?;
    let socket = SocketOptions { reuse_port: false };
    let listener = Listener::bind(&url, socket)?;
    let batcher = (args.next().as_deref() == Some("batch")).then(batcher);
    let empty = Empty {
        fake: Fake::default(),
        batcher,
    };
    let options = Options {
        slow_request: Duration::from_secs(60),
        extensive_metrics: false,
        audit: None,
        tracer: None,
    };
    let serving = Serving::new(
        Front::new(empty, options),
        ServeOptions {
            grpc: GrpcOptions::default(),
            connections_max: usize::MAX,
            tls: None,
            access: AccessRules::new([], []),
            collectors: Collectors::default(),
            pages: None,
            json: true,
            election_timeout: Duration::from_secs(1),
        },
    );
    serving.listen(listener, Role::Client);
    std::future::pending::<()>().await;
    Ok(())
}
