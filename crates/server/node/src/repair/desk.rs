//! Answers for a process until it runs a member.

use super::Repairs;
use crate::node::ETCD_VERSION;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use tenet_api::metrics::Page;
use tenet_base::limits::PEER_REMOTES_MAX;
use tenet_member::Identity;
use tenet_member::repair::{Reach, Reply, Request, Stage, Standing};
use tenet_peer::{Database, PeerServer, PeerUrl, Phase, ResponseFuture, StandIn, StandInServer};
use tenet_proto::peer::Form;
use tenet_proto::raftpb::Message;
use tenet_tls::ServerTls;
use tokio::sync::{oneshot, watch};

/// A state that a peer sends for a rebuild, and where to tell the result.
pub(super) type Delivery = (Message, Database, oneshot::Sender<Result<(), String>>);

/// The stand-in for a member.
#[derive(Debug)]
pub struct Desk {
    /// What the process knows about its repairs.
    pub repairs: Arc<Repairs>,
    phase: watch::Sender<Phase>,
    stage: Mutex<(Stage, Option<Identity>)>,
    /// See [`Standing::reach`].
    pub(super) reach: Mutex<Option<Reach>>,
    /// The URLs of members that have called. A member without its store knows its peers from these, if
    /// its flags name others.
    callers: Mutex<BTreeSet<String>>,
    awaited: Mutex<Option<oneshot::Sender<Delivery>>>,
}

impl Desk {
    /// The desk of a process that has not looked at its data yet.
    #[must_use]
    pub fn new(repairs: Arc<Repairs>) -> Arc<Desk> {
        Arc::new(Desk {
            repairs,
            phase: watch::Sender::default(),
            stage: Mutex::default(),
            reach: Mutex::default(),
            callers: Mutex::default(),
            awaited: Mutex::default(),
        })
    }

    /// The server for a port with these certificates.
    #[must_use]
    pub fn server(self: &Arc<Self>, tls: Option<ServerTls>) -> StandInServer {
        StandInServer::new(self.clone(), self.phase.subscribe(), tls, ETCD_VERSION)
    }

    /// Passes all requests of peers on to the member from now on.
    pub fn hand_over(&self, server: PeerServer) {
        self.phase.send_replace(Phase::Serving(server));
    }

    /// Completes once the process is out of service.
    pub async fn out_of_service(&self) {
        let is_out = |phase: &Phase| matches!(phase, Phase::OutOfService(_));
        // This cannot fail: `self` holds the sender.
        let _ = self.phase.subscribe().wait_for(is_out).await;
    }

    pub(crate) fn set_out_of_service(&self, why: &str) {
        self.phase.send_replace(Phase::OutOfService(why.to_owned()));
    }

    pub(super) fn set_stage(&self, stage: Stage, identity: Option<Identity>) {
        *self.stage.lock() = (stage, identity);
    }

    pub(super) fn callers(&self) -> Vec<String> {
        self.callers.lock().iter().cloned().collect()
    }

    /// Takes the next state that a peer sends for a rebuild.
    pub(super) fn await_state(&self) -> oneshot::Receiver<Delivery> {
        let (sender, receiver) = oneshot::channel();
        *self.awaited.lock() = Some(sender);
        receiver
    }
}

impl StandIn for Desk {
    fn reply(&self, request: &Request) -> Reply {
        let (stage, identity) = *self.stage.lock();
        match request {
            Request::Standing => Reply::Standing(self.repairs.sign(Standing {
                stage,
                identity,
                reach: *self.reach.lock(),
                ..Standing::default()
            })),
            _ => Reply::Wait(format!("{} is not running", self.repairs.settings.name)),
        }
    }

    fn called_by(&self, urls: Vec<PeerUrl>) {
        let mut callers = self.callers.lock();
        let room = PEER_REMOTES_MAX.saturating_sub(callers.len());
        callers.extend(urls.iter().take(room).map(ToString::to_string));
    }

    fn receive_state(
        &self,
        message: Message,
        state: Database,
    ) -> ResponseFuture<Result<(), String>> {
        // A snapshot with a term is the leader's own, for a log that this member has not shown.
        let is_asked_for = message.term == 0 && state.form() == Form::Entries;
        let (done, result) = oneshot::channel();
        if let Some(awaited) = self.awaited.lock().take_if(|_| is_asked_for) {
            let _ = awaited.send((message, state, done));
        }
        let unwanted = || Err("this member has not asked for a state".to_owned());
        Box::pin(async move { result.await.unwrap_or_else(|_| unwanted()) })
    }

    fn metrics(&self) -> String {
        let mut page = Page::new();
        page.gauge("etcd_server_has_leader", "Whether a leader is known.", 0.0);
        page.gauge(
            "tenet_out_of_service",
            "Present while the process runs no member: it repairs its data or waits for its cluster.",
            1.0,
        );
        self.repairs.collect(&mut page, &[]);
        page.print()
    }
}
