//! The task behind the watches: keeps one stream open while there are watches, and feeds [`Mux`].
//!
//! Invariants: a hub runs at most one task, which ends with the last watch, so a client without
//! watches has no stream. The task never waits for a reader.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{WatchRequest, WatchResponse};
use tokio::sync::Notify;

use super::WatchOptions;
use super::buffer::Buffer;
use super::mux::{Mux, Reaction, WatchKey};
use crate::duplex::{Duplex, ReopenWait, is_transient};
use crate::services::watch_client::WatchClient;
use crate::{Client, Error, Status};

pub(crate) struct Hub {
    require_leader: bool,
    state: Mutex<State>,
    /// Notified when there may be a request to send, or no watch left.
    woken: Notify,
}

#[derive(Default)]
struct State {
    mux: Mux,
    running: bool,
}

/// Why a stream is closed.
enum Ended {
    /// There are no watches.
    Idle,
    Broken(Status),
    WithoutToken,
}

type Stream = Duplex<WatchRequest, WatchResponse>;

/// Opens a stream for watches.
pub(crate) fn open(client: &Client, require_leader: bool) -> Stream {
    let method = "/etcdserverpb.Watch/Watch";
    Duplex::open(
        client,
        method,
        require_leader,
        |channel, requests| async move {
            let limit = channel.receive_bytes_max;
            WatchClient::new(channel)
                .max_decoding_message_size(limit)
                .watch(requests)
                .await
        },
    )
}

impl Hub {
    pub(crate) fn new(require_leader: bool) -> Arc<Hub> {
        Arc::new(Hub {
            require_leader,
            state: Mutex::default(),
            woken: Notify::new(),
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn add(
        self: &Arc<Self>,
        client: &Client,
        options: WatchOptions,
        buffer: Arc<Buffer>,
    ) -> WatchKey {
        let mut state = self.state();
        let key = state.mux.add(options, buffer);
        if !std::mem::replace(&mut state.running, true) {
            tokio::spawn(self.clone().run(client.without_deadline()));
        }
        drop(state);
        self.woken.notify_one();
        key
    }

    pub(super) fn remove(&self, key: WatchKey) {
        self.state().mux.remove(key);
        self.woken.notify_one();
    }

    pub(super) fn resume(&self, key: WatchKey) {
        self.state().mux.resume(key);
        self.woken.notify_one();
    }

    pub(crate) fn request_progress(&self) {
        self.state().mux.request_progress();
        self.woken.notify_one();
    }

    async fn run(self: Arc<Self>, client: Client) {
        let mut wait = ReopenWait::default();
        loop {
            let ended = match client.renew_token(None).await {
                Ok(()) => {
                    let mut stream = open(&client, self.require_leader);
                    self.serve(&mut stream, &mut wait).await
                }
                Err(error) => Ended::Broken(error.into_status()),
            };
            {
                let mut state = self.state();
                state.mux.disconnect();
                if let Ended::Broken(status) = &ended {
                    if status.api_error() == Some(ApiError::NoLeader) {
                        state.mux.lose_leader();
                    }
                    if !is_transient(status) {
                        state.mux.fail(&Error::from(status.clone()));
                    }
                }
                if state.mux.is_empty() {
                    state.running = false;
                    return;
                }
            }
            if matches!(ended, Ended::Broken(_)) {
                tokio::time::sleep(wait.next()).await;
            }
        }
    }

    async fn serve(&self, stream: &mut Stream, wait: &mut ReopenWait) -> Ended {
        loop {
            let (has_request, is_empty) = {
                let state = self.state();
                (state.mux.has_request(), state.mux.is_empty())
            };
            if is_empty {
                return Ended::Idle;
            }
            // The response reports the end of the stream, so a failure to send is ignored.
            let room = stream.reserve_if(has_request);
            tokio::select! {
                permit = room => {
                    if let Some(request) = self.state().mux.next_request() {
                        permit.send(request);
                    }
                }
                answer = stream.answer() => match answer {
                    Ok(answer) => {
                        wait.reset();
                        if self.state().mux.receive(answer) == Reaction::RenewToken {
                            return Ended::WithoutToken;
                        }
                    }
                    Err(status) => return Ended::Broken(status),
                },
                () = self.woken.notified() => {}
            }
        }
    }
}
