//! The hashes that clients and peers ask for.
//!
//! Each is a pass over all keys, on a blocking thread. That thread keeps its priority,
//! since a peer waits for it no longer than for any request.

use crate::Node;
use crate::reads::read_error;
use std::time::Instant;
use tenet_base::limits::HASHES_MAX;
use tenet_member::corruption::OwnHash;
use tenet_member::{ApplyInput, Frontend, Outcome};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{HashKvRequest, HashKvResponse, HashResponse};
use tokio::sync::{Semaphore, SemaphorePermit};

static TURNS: Semaphore = Semaphore::const_new(HASHES_MAX);

impl Node {
    /// The hash of the key-values up to a revision.
    ///
    /// # Errors
    /// A compacted or future revision.
    pub(crate) async fn hash_keys(
        &self,
        request: HashKvRequest,
    ) -> Result<HashKvResponse, ApiError> {
        let turn = turn().await?;
        self.hash_with(move |frontend| (frontend.hash_kv(&request), turn).0)
            .await?
            .map_err(read_error)
    }

    /// The hash of the newest revision, to be compared with those of the peers.
    ///
    /// # Errors
    /// If the member stops meanwhile.
    pub(crate) async fn own_hash(&self) -> Result<OwnHash, ApiError> {
        self.hash_with(Frontend::own_hash).await
    }

    /// The hash of the whole state.
    ///
    /// # Errors
    /// If the member stops meanwhile.
    pub(crate) async fn hash_state(&self) -> Result<HashResponse, ApiError> {
        let turn = turn().await?;
        let Ok(Outcome::Hash(job)) = self.ask_applier(ApplyInput::Hash).await else {
            return Err(ApiError::Stopped);
        };
        let header = Some(self.frontend.header());
        let begin = Instant::now();
        let hash = on_other_thread(move || (job.run(), turn).0).await?;
        self.threads.metrics.hashes.record(begin.elapsed());
        Ok(HashResponse { header, hash })
    }

    async fn hash_with<T: Send + 'static>(
        &self,
        hash: impl FnOnce(&Frontend) -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let (node, begin) = (self.clone(), Instant::now());
        let hashed = on_other_thread(move || hash(&node.frontend)).await?;
        self.threads.metrics.revision_hashes.record(begin.elapsed());
        Ok(hashed)
    }
}

/// A turn, which has to be kept until the hash is done, even if its client has gone.
async fn turn() -> Result<SemaphorePermit<'static>, ApiError> {
    TURNS.acquire().await.map_err(|_| ApiError::Stopped)
}

async fn on_other_thread<T: Send + 'static>(
    hash: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ApiError> {
    let hashed = tokio::task::spawn_blocking(hash);
    hashed.await.map_err(|_| ApiError::Stopped)
}
