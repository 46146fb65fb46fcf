//! Renews leases when callers ask for it, with one stream for all of them.
//!
//! [`crate::keep_alive`] renews at a pace of its own. Here each caller awaits the response to its
//! own renewal, as a proxy needs it.
//!
//! Invariants: the server responds in the order of the requests. A renewal is sent only after it
//! was asked for, so its time to live is never counted from before that. Callers that wait to renew
//! the same lease share one request.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tenet_proto::Code;
use tenet_proto::etcdserverpb::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};
use tokio::sync::{Notify, oneshot};

use crate::duplex::{ReopenWait, is_transient};
use crate::{Client, Error, Status, keep_alive};

/// Time without renewals after which the client closes the stream for those that callers ask for.
const CLIENT_RENEWALS_IDLE_MS: u64 = 10_000;

type Caller = oneshot::Sender<Result<LeaseKeepAliveResponse, Error>>;

/// The renewals of a client. A task serves them, which ends when there were none for a while.
#[derive(Default)]
pub(crate) struct Renewals {
    state: Mutex<State>,
    asked: Notify,
}

#[derive(Default)]
struct State {
    queue: Queue,
    running: bool,
}

/// Renewals that are to be sent, and those that were.
#[derive(Default)]
struct Queue {
    /// The leases to renew, in order, each with an entry in `callers`.
    waiting: VecDeque<i64>,
    callers: BTreeMap<i64, Vec<Caller>>,
    sent: VecDeque<(i64, Vec<Caller>)>,
}

impl Renewals {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Renews a lease; repeats that while the server is unavailable.
    pub(crate) async fn renew(
        self: &Arc<Self>,
        client: &Client,
        lease: i64,
    ) -> Result<LeaseKeepAliveResponse, Error> {
        let (caller, answer) = oneshot::channel();
        {
            let mut state = self.state();
            state.queue.add(lease, caller);
            if !std::mem::replace(&mut state.running, true) {
                tokio::spawn(self.clone().run(client.without_deadline()));
            }
        }
        self.asked.notify_one();
        answer.await.unwrap_or_else(|_| {
            let text = "the client was shut down";
            Err(Status::new(Code::Canceled, text).into())
        })
    }

    async fn run(self: Arc<Self>, client: Client) {
        let mut wait = ReopenWait::default();
        loop {
            let failure = match client.renew_token(None).await {
                Ok(()) => self.serve(&client, &mut wait).await,
                Err(error) => Some(error.into_status()),
            };
            {
                let mut state = self.state();
                state.queue.disconnect();
                if let Some(status) = &failure
                    && !is_transient(status)
                    && !client.wants_new_token(status.api_error())
                {
                    state.queue.fail(status);
                }
                if state.queue.is_empty() {
                    state.running = false;
                    return;
                }
            }
            if failure.is_some() {
                tokio::time::sleep(wait.next()).await;
            }
        }
    }

    /// Renews leases over one stream. Returns its failure, or `None` if there was nothing to renew.
    async fn serve(&self, client: &Client, wait: &mut ReopenWait) -> Option<Status> {
        let idle_max = Duration::from_millis(CLIENT_RENEWALS_IDLE_MS);
        let mut stream = keep_alive::open(client, false);
        loop {
            let (has_request, is_idle) = {
                let state = self.state();
                (!state.queue.waiting.is_empty(), state.queue.is_empty())
            };
            let permit = stream.reserve_if(has_request);
            tokio::select! {
                permit = permit => {
                    if let Some(id) = self.state().queue.next() {
                        permit.send(LeaseKeepAliveRequest { id });
                    }
                }
                answer = stream.answer() => match answer {
                    Ok(answer) => {
                        wait.reset();
                        if let Err(status) = self.state().queue.receive(&answer) {
                            return Some(status);
                        }
                    }
                    Err(status) => return Some(status),
                },
                () = self.asked.notified() => {}
                () = tokio::time::sleep(idle_max), if is_idle => return None,
            }
        }
    }
}

impl Queue {
    fn add(&mut self, lease: i64, caller: Caller) {
        let callers = self.callers.entry(lease).or_default();
        if callers.is_empty() {
            self.waiting.push_back(lease);
        }
        callers.push(caller);
    }

    fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.sent.is_empty()
    }

    /// The next lease to renew. Leases whose callers have gone are left out.
    fn next(&mut self) -> Option<i64> {
        loop {
            let lease = self.waiting.pop_front()?;
            let mut callers = self.callers.remove(&lease).unwrap_or_default();
            callers.retain(|caller| !caller.is_closed());
            if !callers.is_empty() {
                self.sent.push_back((lease, callers));
                return Some(lease);
            }
        }
    }

    fn receive(&mut self, answer: &LeaseKeepAliveResponse) -> Result<(), Status> {
        let Some((lease, callers)) = self.sent.pop_front() else {
            let text = "the server answered a renewal that was not sent";
            return Err(Status::new(Code::DataLoss, text));
        };
        if lease != answer.id {
            let found = answer.id;
            let text = format!("the server answered for lease {found:x} instead of {lease:x}");
            let status = Status::new(Code::DataLoss, text);
            self.sent.push_front((lease, callers));
            return Err(status);
        }
        for caller in callers {
            // A caller that has gone does not need the response.
            let _ = caller.send(Ok(*answer));
        }
        Ok(())
    }

    /// The stream has ended: what it did not answer is sent again.
    fn disconnect(&mut self) {
        while let Some((lease, mut again)) = self.sent.pop_back() {
            let callers = self.callers.entry(lease).or_default();
            if callers.is_empty() {
                self.waiting.push_front(lease);
            }
            callers.append(&mut again);
        }
    }

    fn fail(&mut self, status: &Status) {
        self.waiting.clear();
        for caller in std::mem::take(&mut self.callers).into_values().flatten() {
            let _ = caller.send(Err(status.clone().into()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(
        queue: &mut Queue,
        lease: i64,
    ) -> oneshot::Receiver<Result<LeaseKeepAliveResponse, Error>> {
        let (caller, answer) = oneshot::channel();
        queue.add(lease, caller);
        answer
    }

    fn response(id: i64) -> LeaseKeepAliveResponse {
        LeaseKeepAliveResponse {
            id,
            ttl: 9,
            ..LeaseKeepAliveResponse::default()
        }
    }

    #[test]
    fn callers_share_a_renewal_only_before_it_is_sent() {
        let mut queue = Queue::default();
        let (mut one, mut two) = (add(&mut queue, 7), add(&mut queue, 7));
        assert_eq!((queue.next(), queue.next()), (Some(7), None));
        let mut late = add(&mut queue, 7);
        queue.receive(&response(7)).unwrap();
        assert!(one.try_recv().is_ok() && two.try_recv().is_ok());
        assert!(late.try_recv().is_err(), "its renewal was not sent yet");
        assert_eq!(queue.next(), Some(7));
        queue.receive(&response(7)).unwrap();
        assert!(late.try_recv().is_ok() && queue.is_empty());
    }

    #[test]
    fn a_broken_stream_keeps_the_order_of_renewals() {
        let mut queue = Queue::default();
        let mut answers: Vec<_> = (1..=4).map(|lease| add(&mut queue, lease)).collect();
        for lease in 1..=3 {
            assert_eq!(queue.next(), Some(lease));
        }
        queue.disconnect();
        drop(answers.remove(1));
        let sent: Vec<i64> = std::iter::from_fn(|| queue.next()).collect();
        assert_eq!(sent, [1, 3, 4], "nobody waits for the second");
        let wrong = queue.receive(&response(3)).unwrap_err();
        assert_eq!(wrong.code, Code::DataLoss);
    }
}
