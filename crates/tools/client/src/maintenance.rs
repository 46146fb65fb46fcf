//! Calls of the Maintenance service. [`Client::at`] selects the member that they are about.

use tenet_proto::etcdserverpb::{
    AlarmRequest, AlarmResponse, DefragmentRequest, DefragmentResponse, DowngradeRequest,
    DowngradeResponse, HashKvRequest, HashKvResponse, HashRequest, HashResponse, MoveLeaderRequest,
    MoveLeaderResponse, StatusRequest, StatusResponse, alarm_request,
};

use tenet_proto::tenetpb::{TopRequest, TopResponse};

use crate::call::call;
use crate::services::insight_client::InsightClient;
use crate::services::maintenance_client::MaintenanceClient;
use crate::{Client, Error};

#[allow(clippy::missing_errors_doc)]
impl Client {
    /// Lists, raises or disarms alarms. This is idempotent.
    pub async fn alarm(&self, request: AlarmRequest) -> Result<AlarmResponse, Error> {
        let name = "/etcdserverpb.Maintenance/Alarm";
        call!(self, name, Read, MaintenanceClient::alarm, request)
    }

    /// Lists all alarms.
    pub async fn alarms(&self) -> Result<AlarmResponse, Error> {
        self.alarm(AlarmRequest::default()).await
    }

    /// Disarms all alarms that are raised now. The response lists them and has no header.
    pub async fn disarm_all(&self) -> Result<AlarmResponse, Error> {
        let mut disarmed = AlarmResponse::default();
        for alarm in self.alarms().await?.alarms {
            let request = AlarmRequest {
                action: alarm_request::AlarmAction::Deactivate.into(),
                member_id: alarm.member_id,
                alarm: alarm.alarm,
            };
            let answer = self.alarm(request).await?;
            disarmed.alarms.extend(answer.alarms);
        }
        Ok(disarmed)
    }

    /// The status of the member that responds.
    pub async fn status(&self) -> Result<StatusResponse, Error> {
        let name = "/etcdserverpb.Maintenance/Status";
        call!(
            self,
            name,
            Read,
            MaintenanceClient::status,
            StatusRequest {}
        )
    }

    /// What the clients of the responding member do, and what fills its store. etcd does not have
    /// this method.
    pub async fn top(&self, request: TopRequest) -> Result<TopResponse, Error> {
        let name = "/tenetpb.Insight/Top";
        call!(self, name, Read, InsightClient::top, request)
    }

    /// The hash of everything that the responding member has stored.
    pub async fn hash(&self) -> Result<HashResponse, Error> {
        let name = "/etcdserverpb.Maintenance/Hash";
        call!(self, name, Read, MaintenanceClient::hash, HashRequest {})
    }

    /// The hash of the responding member's keys at a revision.
    pub async fn hash_kv(&self, request: HashKvRequest) -> Result<HashKvResponse, Error> {
        let name = "/etcdserverpb.Maintenance/HashKV";
        call!(self, name, Read, MaintenanceClient::hash_kv, request)
    }

    /// Frees unused disk space of the responding member.
    pub async fn defragment(&self) -> Result<DefragmentResponse, Error> {
        let name = "/etcdserverpb.Maintenance/Defragment";
        call!(
            self,
            name,
            Write,
            MaintenanceClient::defragment,
            DefragmentRequest {}
        )
    }

    /// Transfers leadership. The endpoint must be the leader's.
    pub async fn move_leader(
        &self,
        request: MoveLeaderRequest,
    ) -> Result<MoveLeaderResponse, Error> {
        let name = "/etcdserverpb.Maintenance/MoveLeader";
        call!(self, name, Read, MaintenanceClient::move_leader, request)
    }

    /// Validates, starts or cancels a downgrade of the cluster.
    pub async fn downgrade(&self, request: DowngradeRequest) -> Result<DowngradeResponse, Error> {
        let name = "/etcdserverpb.Maintenance/Downgrade";
        call!(self, name, Write, MaintenanceClient::downgrade, request)
    }
}
