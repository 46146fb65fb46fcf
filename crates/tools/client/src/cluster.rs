//! Calls of the Cluster service: the members.

use tenet_proto::etcdserverpb::{
    MemberAddRequest, MemberAddResponse, MemberListRequest, MemberListResponse,
    MemberPromoteRequest, MemberPromoteResponse, MemberRemoveRequest, MemberRemoveResponse,
    MemberUpdateRequest, MemberUpdateResponse,
};

use tenet_proto::tenetpb::{
    JoinTokenRequest, JoinTokenResponse, PromoteRequest, PromoteResponse, ReplaceMemberRequest,
    ReplaceMemberResponse,
};

use crate::call::call;
use crate::services::cluster_client::ClusterClient;
use crate::services::overview_client::OverviewClient;
use crate::{Client, Error};

#[allow(clippy::missing_errors_doc)]
impl Client {
    /// Lists the members.
    pub async fn member_list(
        &self,
        request: MemberListRequest,
    ) -> Result<MemberListResponse, Error> {
        let name = "/etcdserverpb.Cluster/MemberList";
        call!(self, name, Read, ClusterClient::member_list, request)
    }

    /// Adds a member.
    pub async fn member_add(&self, request: MemberAddRequest) -> Result<MemberAddResponse, Error> {
        let name = "/etcdserverpb.Cluster/MemberAdd";
        call!(self, name, Write, ClusterClient::member_add, request)
    }

    /// Removes a member.
    pub async fn member_remove(
        &self,
        request: MemberRemoveRequest,
    ) -> Result<MemberRemoveResponse, Error> {
        let name = "/etcdserverpb.Cluster/MemberRemove";
        call!(self, name, Write, ClusterClient::member_remove, request)
    }

    /// Changes the peer URLs of a member.
    pub async fn member_update(
        &self,
        request: MemberUpdateRequest,
    ) -> Result<MemberUpdateResponse, Error> {
        let name = "/etcdserverpb.Cluster/MemberUpdate";
        call!(self, name, Write, ClusterClient::member_update, request)
    }

    /// Makes a learner a voter.
    pub async fn member_promote(
        &self,
        request: MemberPromoteRequest,
    ) -> Result<MemberPromoteResponse, Error> {
        let name = "/etcdserverpb.Cluster/MemberPromote";
        call!(self, name, Write, ClusterClient::member_promote, request)
    }

    /// Gets a token with which a new member may join. Only Tenet has this call.
    pub async fn join_token(&self) -> Result<JoinTokenResponse, Error> {
        let name = "/tenetpb.Overview/JoinToken";
        call!(
            self,
            name,
            Read,
            OverviewClient::join_token,
            JoinTokenRequest {}
        )
    }

    /// Makes a stand-by a cluster. Only Tenet has this call.
    pub async fn promote_standby(&self, force: bool) -> Result<PromoteResponse, Error> {
        let name = "/tenetpb.Overview/Promote";
        call!(
            self,
            name,
            Write,
            OverviewClient::promote,
            PromoteRequest { force }
        )
    }

    /// Replaces a member whose machine is gone. Only Tenet has this call.
    pub async fn member_replace(
        &self,
        request: ReplaceMemberRequest,
    ) -> Result<ReplaceMemberResponse, Error> {
        let name = "/tenetpb.Overview/ReplaceMember";
        call!(self, name, Write, OverviewClient::replace_member, request)
    }

    /// Replaces the endpoints by the client URLs of all members that are started, without learners.
    /// The member that responds decides which members these are.
    ///
    /// # Errors
    /// Why the endpoints stay, as text for a log.
    pub async fn sync_endpoints(&self) -> Result<(), String> {
        let request = MemberListRequest {
            linearizable: false,
        };
        let list = self.member_list(request).await;
        let members = list.map_err(|error| error.to_string())?.members;
        let members = members.into_iter();
        let serving = members.filter(|member| !member.name.is_empty() && !member.is_learner);
        let urls = serving.flat_map(|member| member.client_urls);
        self.set_endpoints(urls).map_err(|error| error.to_string())
    }
}
