//! Receives a member's snapshot, message by message.

use tenet_proto::etcdserverpb::{SnapshotRequest, SnapshotResponse};

use crate::responses::Responses;
use crate::services::maintenance_client::MaintenanceClient;
use crate::transport::Channel;
use crate::{Client, Error};

/// A snapshot as it arrives: the bytes of a file, with their SHA-256 in the last message. It is
/// complete only when the server has ended the stream.
pub struct Snapshot {
    messages: Responses<SnapshotResponse>,
}

impl std::fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Snapshot").finish_non_exhaustive()
    }
}

impl Client {
    /// Requests a snapshot. It is not repeated when it breaks off, because only the caller knows
    /// what to do with the first part.
    ///
    /// # Errors
    /// If the member rejects the call, or cannot be reached before the deadline.
    pub async fn snapshot(&self) -> Result<Snapshot, Error> {
        let name = "/etcdserverpb.Maintenance/Snapshot";
        let send = |channel: Channel, request| async move {
            let limit = channel.receive_bytes_max;
            let service = MaintenanceClient::new(channel);
            let mut service = service.max_decoding_message_size(limit);
            service.snapshot(request).await
        };
        let messages = Responses::open(self, name, SnapshotRequest {}, send).await?;
        Ok(Snapshot { messages })
    }
}

impl Snapshot {
    /// The next message; `None` when the server has ended the stream without an error.
    ///
    /// # Errors
    /// If the stream broke off.
    pub async fn next(&mut self) -> Result<Option<SnapshotResponse>, Error> {
        self.messages.next().await
    }
}
