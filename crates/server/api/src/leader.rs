//! Ends the streams of clients that require a leader if there is none for too long.
//!
//! The rule is etcd's: a member checks for a leader once per election timeout, and the third failed
//! check in a row ends all such streams. New calls of such clients are rejected at once.

use crate::{Backend, Status};
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;
use tenet_proto::ApiError;
use tokio::sync::watch;
use tokio::time::sleep;

/// The number of failed checks in a row that ends streams.
const LOOKS_MAX: u32 = 3;

/// Completes when streams must end because there is no leader, with the status that ends them.
pub type LeaderLoss = Pin<Box<dyn Future<Output = Status> + Send>>;

/// Counts how often streams had to end. Streams that do not require a leader do not use it.
#[derive(Debug, Default)]
pub(crate) struct LeaderLosses(watch::Sender<u64>);

impl LeaderLosses {
    /// Completes at the next loss.
    pub(crate) fn next(&self) -> LeaderLoss {
        let mut losses = self.0.subscribe();
        Box::pin(async move {
            if losses.changed().await.is_err() {
                // The server has stopped, and all streams end with it.
                std::future::pending::<()>().await;
            }
            ApiError::NoLeader.into()
        })
    }

    /// Checks for a leader at every `interval`. Never completes.
    pub(crate) async fn look<B: Backend>(&self, backend: &B, interval: Duration) {
        let mut looks = 0;
        loop {
            sleep(interval).await;
            looks = if backend.leader().is_some() {
                0
            } else {
                looks + 1
            };
            if looks >= LOOKS_MAX {
                self.0.send_modify(|losses| *losses += 1);
            }
        }
    }
}
