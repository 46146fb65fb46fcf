//! Keeps leases alive like etcd's official client: each is renewed when a third of its time to live
//! has passed since the last response, and a client renews all its leases on one stream. The
//! clients are spread over the members.
//!
//! A lease is renewed from its grant on, so that very many short ones can exist. The measurement
//! begins when all are granted. At the end, the server's list shows which leases are left.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::{Duration, Instant};

use tenet_proto::etcdserverpb::{
    LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseLeasesRequest, LeaseLeasesResponse,
};
use tokio::time::{interval, sleep};

use crate::BenchError;
use crate::lease::{GRANT, KEEP_ALIVE, join, lease_grant};
use crate::login;
use crate::options::Leases;
use crate::run::{Meter, Outcome, Tally};
use crate::wire::{self, CallError, Duplex};

const LEASES: &str = "/etcdserverpb.Lease/LeaseLeases";
/// How many grants run at the same time.
const GRANTS: usize = 64;
/// How often the clients check which leases are due.
const LOOK: Duration = Duration::from_millis(10);
/// How long the leases are held, in multiples of their time to live.
const HELD_TTLS: u32 = 6;

/// The leases of one client with the time of their next renewal, the earliest first.
type Due = Rc<RefCell<VecDeque<(Instant, i64)>>>;

/// The state that all clients share.
struct Shared {
    renew_after: Duration,
    /// When the measurement began.
    since: Cell<Option<Instant>>,
    ends: Cell<bool>,
    tally: RefCell<Tally>,
}

/// Runs `lease --part hold`.
pub(crate) async fn hold(options: &Leases) -> Result<Outcome, BenchError> {
    let ttl = Duration::from_secs(options.ttl_s as u64);
    let shared = Rc::new(Shared {
        renew_after: ttl / 3,
        since: Cell::new(None),
        ends: Cell::new(false),
        tally: RefCell::new(Tally::new()),
    });
    let (mut clients, mut dues) = (Vec::new(), Vec::new());
    for client in 0..options.clients {
        let connection = login::connect(&options.common, client, KEEP_ALIVE).await?;
        let (due, shared) = (Due::default(), Rc::clone(&shared));
        dues.push(Rc::clone(&due));
        clients.push(tokio::task::spawn_local(async move {
            let held = match connection.open_stream().await {
                Ok(stream) => renew(stream, &due, &shared).await,
                Err(error) => Err(error),
            };
            if let Err(error) = held {
                shared.tally.borrow_mut().failed(&error);
            }
        }));
    }
    grant(options, &dues, &shared).await?;
    let meter = Meter::start(&options.common.server_pids)?;
    shared.since.set(Some(Instant::now()));
    sleep(ttl * HELD_TTLS).await;
    let mut outcome = meter.stop(shared.tally.replace(Tally::new()));
    let mut lister = login::connect(&options.common, 0, LEASES).await?;
    let left: Result<LeaseLeasesResponse, _> = lister
        .call_decoded(wire::frame(&LeaseLeasesRequest {}))
        .await;
    let left = left.map_err(|source| BenchError::Page { page: 0, source })?;
    shared.ends.set(true);
    join(clients).await;
    let lost = options.leases.saturating_sub(left.leases.len() as u64);
    outcome.findings.push(("leases_lost", lost as f64));
    Ok(outcome)
}

/// Grants all leases, and distributes them to the clients.
async fn grant(options: &Leases, dues: &[Due], shared: &Rc<Shared>) -> Result<(), BenchError> {
    let next = Rc::new(Cell::new(0));
    let mut tasks = Vec::new();
    for task in 0..GRANTS {
        let mut connection = login::connect(&options.common, task, GRANT).await?;
        let (next, dues, shared) = (Rc::clone(&next), dues.to_vec(), Rc::clone(shared));
        let (leases, ttl_s) = (options.leases, options.ttl_s);
        tasks.push(tokio::task::spawn_local(async move {
            while next.get() < leases {
                let n = next.replace(next.get() + 1);
                if let Err(error) = connection.call(lease_grant(n, ttl_s)).await {
                    return shared.tally.borrow_mut().failed(&error);
                }
                let due = &dues[n as usize % dues.len()];
                let at = Instant::now() + shared.renew_after;
                due.borrow_mut().push_back((at, n as i64 + 1));
            }
        }));
    }
    join(tasks).await;
    Ok(())
}

/// Renews the leases of one client until the end. A lease that the server does not know is dropped.
async fn renew(mut stream: Duplex, due: &Due, shared: &Shared) -> Result<(), CallError> {
    let mut looks = interval(LOOK);
    let mut sent = VecDeque::new();
    while !shared.ends.get() {
        tokio::select! {
            _ = looks.tick() => {
                let now = Instant::now();
                while let Some((_, id)) = due.borrow_mut().pop_front_if(|(at, _)| *at <= now) {
                    stream.send(&wire::frame(&LeaseKeepAliveRequest { id }));
                    sent.push_back(now);
                }
            }
            answer = stream.next::<LeaseKeepAliveResponse>() => {
                let answer = answer?.ok_or_else(|| CallError::Protocol("a stream has ended".into()))?;
                let asked_at = sent.pop_front();
                if answer.ttl > 0 {
                    let at = Instant::now() + shared.renew_after;
                    due.borrow_mut().push_back((at, answer.id));
                }
                if let (Some(since), Some(asked_at)) = (shared.since.get(), asked_at) {
                    shared.tally.borrow_mut().answered(since, asked_at);
                }
            }
        }
    }
    Ok(())
}
