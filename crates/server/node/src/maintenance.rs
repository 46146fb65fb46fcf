//! The Maintenance service on this member.

use crate::Node;
use crate::snapshot::SnapshotStream;
use crate::write::unpack;
use futures_util::TryFutureExt as _;
use std::sync::Arc;
use std::time::Instant;
use tenet_api::policy::Rights;
use tenet_api::{Answer, Call, MaintenanceService, Messages, Status};
use tenet_base::MemberId;
use tenet_member::{ApplyInput, AuthInfo, Write};
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::alarm_request::AlarmAction;
use tenet_proto::{ApiError, Code};

/// Bytes of a snapshot that are sent before other calls of the connection get a turn.
const SNAPSHOT_TURN_BYTES: usize = 4 * tenet_base::sizes::SNAPSHOT_BLOB_BYTES;

impl MaintenanceService for Node {
    /// Every user may list alarms; the root role is needed to change them.
    async fn alarm(
        &self,
        call: &Call,
        request: pb::AlarmRequest,
    ) -> Result<pb::AlarmResponse, Status> {
        if request.action() != AlarmAction::Get {
            self.check_rights(call, Rights::Root).await?;
        }
        Ok(unpack!(
            Alarm,
            self.write_as_member(Write::Alarm(request)).await?
        ))
    }

    async fn status(&self, _: &Call, _: pb::StatusRequest) -> Result<pb::StatusResponse, Status> {
        Ok(self.own_status())
    }

    /// Waits until background work is done. Space of compacted revisions is freed continuously, so
    /// there is nothing else to defragment. As in etcd, the response has no header.
    async fn defragment(
        &self,
        _: &Call,
        _: pb::DefragmentRequest,
    ) -> Result<pb::DefragmentResponse, Status> {
        let metrics = &self.threads.metrics;
        let (_running, begin) = (Arc::clone(&metrics.defragmenting), Instant::now());
        self.ask_applier(ApplyInput::Settle).await?;
        metrics.defragment.record(begin.elapsed());
        Ok(pb::DefragmentResponse { header: None })
    }

    fn hash(&self, _: &Call, _: pb::HashRequest) -> impl Answer<pb::HashResponse> {
        self.hash_state().map_err(Status::from)
    }

    fn hash_kv(&self, _: &Call, request: pb::HashKvRequest) -> impl Answer<pb::HashKvResponse> {
        self.hash_keys(request).map_err(Status::from)
    }

    async fn snapshot(
        &self,
        call: &Call,
        _: pb::SnapshotRequest,
    ) -> Result<impl Messages<pb::SnapshotResponse> + 'static, Status> {
        Ok(Snapshot {
            who: self.login_of(call),
            pieces: Some(self.start_snapshot().await?),
            node: self.clone(),
        })
    }

    /// As in etcd, the response has no header.
    async fn move_leader(
        &self,
        _: &Call,
        request: pb::MoveLeaderRequest,
    ) -> Result<pb::MoveLeaderResponse, Status> {
        if !self.is_leader() {
            return Err(ApiError::NotLeader.into());
        }
        let to = MemberId(request.target_id);
        self.transfer_leadership(Some(to)).await?;
        Ok(pb::MoveLeaderResponse::default())
    }

    fn downgrade(
        &self,
        _: &Call,
        request: pb::DowngradeRequest,
    ) -> impl Answer<pb::DowngradeResponse> {
        self.run_downgrade(request).map_err(Status::from)
    }
}

/// The pieces of a snapshot, as messages for a client that still has the root role.
struct Snapshot {
    /// `None` once the role is lost.
    pieces: Option<SnapshotStream>,
    node: Node,
    who: AuthInfo,
}

impl Messages<pb::SnapshotResponse> for Snapshot {
    const TURN_BYTES: usize = SNAPSHOT_TURN_BYTES;

    async fn next(&mut self) -> Option<Result<pb::SnapshotResponse, Status>> {
        let piece = self.pieces.as_mut()?.next().await?;
        if let Err(error) = self.node.check_root(&self.who) {
            return self.pieces.take().map(|_| Err(error.into()));
        }
        Some(piece.map_err(|reason| {
            tracing::error!(reason, "failed to create a snapshot for a client");
            Status::new(Code::Internal, reason)
        }))
    }
}
