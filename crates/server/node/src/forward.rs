//! Forwards requests that only the leader can serve, in the steps of [`Forwarding`].

use crate::{Node, Peers};
use std::time::Duration;
use tenet_base::MemberId;
use tenet_base::sizes::LEADER_RETRY_MS;
use tenet_member::{ForwardError, Forwarding, OnNewLeader};
use tenet_proto::ApiError;
use tokio::time::{sleep, timeout};

impl Node {
    /// Runs a request on the leader: with `ask` while another member leads, else with `here`, which
    /// waits until this member leads.
    pub(crate) async fn on_leader<'a, T, A, H>(
        &'a self,
        ask: impl Fn(&'a Peers, MemberId) -> A,
        here: impl Fn() -> H,
    ) -> Result<T, ApiError>
    where
        A: Future<Output = Result<T, ForwardError>>,
        H: Future<Output = Result<T, ApiError>>,
    {
        loop {
            if let Some(response) = self.forward(OnNewLeader::Repeat, &ask).await? {
                return Ok(response);
            }
            let follows = async {
                while self.progress().leader().is_none() || self.is_leader() {
                    sleep(Duration::from_millis(LEADER_RETRY_MS)).await;
                }
            };
            tokio::select! {
                response = here() => return response,
                () = follows => {}
            }
        }
    }

    /// Forwards a request to the leader, and retries until there is a response or the request times
    /// out. `None` if this member leads, or no leader is known.
    pub(crate) async fn forward<'a, T, A: Future<Output = Result<T, ForwardError>>>(
        &'a self,
        on_new_leader: OnNewLeader,
        ask: impl Fn(&'a Peers, MemberId) -> A,
    ) -> Result<Option<T>, ApiError> {
        let forwarding = Forwarding {
            local: self.identity().member,
            on_new_leader,
            deadline_ms: self.now_ms() + self.request_timeout().as_millis() as u64,
        };
        while let Some(leader) = forwarding.target(self.progress().leader()) {
            let attempt = match self.peers.get() {
                Some(peers) => {
                    self.await_response(&forwarding, leader, Box::pin(ask(peers, leader)))
                        .await
                }
                None => Some(Err(ForwardError::Unavailable(
                    "no peer is connected yet".to_owned(),
                ))),
            };
            let failure = match attempt.transpose() {
                Ok(Some(response)) => return Ok(Some(response)),
                other => other.err(),
            };
            if let Some(ForwardError::Unavailable(why)) = &failure {
                tracing::debug!(%leader, why, "failed to forward a request; retrying");
            }
            let pause_ms = forwarding.pause_ms(failure.as_ref(), self.now_ms())?;
            sleep(Duration::from_millis(pause_ms)).await;
        }
        Ok(None)
    }

    /// `None` if the attempt is given up.
    async fn await_response<T>(
        &self,
        forwarding: &Forwarding,
        asked: MemberId,
        mut response: impl Future<Output = T> + Unpin,
    ) -> Option<T> {
        loop {
            let wait_ms = forwarding.wait_ms(asked, self.progress().leader(), self.now_ms())?;
            if let Ok(response) = timeout(Duration::from_millis(wait_ms), &mut response).await {
                return Some(response);
            }
        }
    }
}
