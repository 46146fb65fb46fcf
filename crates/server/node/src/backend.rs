//! What the front needs of this member beside its services: streams, rights and state.

use crate::node::ETCD_VERSION;
use crate::reads::Chunks;
use crate::status::storage_version;
use crate::watch::Watches;
use crate::{Node, metrics};
use bytes::Bytes;
use std::sync::Arc;
use tenet_api::metrics::Page;
use tenet_api::policy::Rights;
use tenet_api::{Answer, Backend, Call, Fallback, Status};
use tenet_base::ids::MemberId;
use tenet_mvcc::DirectorySize;
use tenet_proto::Versions;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::tenetpb::Directory;
use tenet_state::Authorized;

impl Fallback for Node {}

impl Backend for Node {
    type Chunks = Chunks;
    type Watches = Watches;

    fn range_stream(&self, call: &Call, request: pb::RangeRequest) -> impl Answer<Chunks> {
        Chunks::open(self, call, request)
    }

    fn watch(&self, call: &Call) -> Watches {
        Watches::open(self, call)
    }

    fn keep_alive(
        &self,
        call: &Call,
        requests: Vec<pb::LeaseKeepAliveRequest>,
    ) -> impl Answer<Vec<pb::LeaseKeepAliveResponse>> {
        self.renew_for(call, requests)
    }

    async fn await_credentials(&self, call: &Call) {
        self.await_token(call).await;
    }

    fn authorize(&self, call: &Call, rights: Rights) -> impl Answer<()> {
        self.check_rights(call, rights)
    }

    fn user_name(&self, call: &Call) -> Option<Arc<str>> {
        self.user_of(call).name().cloned()
    }

    async fn directory_sizes(&self, depth: usize, max: usize) -> Result<Vec<Directory>, Status> {
        let view = self.views().load();
        let measure = move || {
            view.keys(Authorized::internal())
                .directory_sizes(depth, max)
        };
        let sizes = self.cold_reads.run(measure).await?;
        let directory = |size: DirectorySize| Directory {
            name: size.name,
            keys: size.keys,
            revisions: size.revisions,
            bytes: size.bytes,
            ..Directory::default()
        };
        Ok(sizes.into_iter().map(directory).collect())
    }

    fn watched_keys(&self) -> Vec<Bytes> {
        self.watches.watched_keys()
    }

    fn header(&self) -> pb::ResponseHeader {
        self.frontend.header()
    }

    fn trusts_certificates(&self) -> bool {
        self.auth.by_certificate() && self.auth_is_enabled()
    }

    fn leader(&self) -> Option<MemberId> {
        self.progress().leader()
    }

    fn is_learner(&self) -> bool {
        self.progress().is_learner()
    }

    fn serves_reads(&self) -> bool {
        self.learner_reads || !self.is_learner() || self.is_standby()
    }

    fn held_back(&self) -> Option<String> {
        self.held_back.lock().clone()
    }

    fn alarms(&self) -> Vec<pb::AlarmMember> {
        self.views().load().cluster.alarms.clone()
    }

    fn versions(&self) -> Versions {
        let cluster = self.views().load().cluster.cluster_version;
        Versions {
            server: ETCD_VERSION.to_owned(),
            cluster: cluster.map(|version| version.to_string()),
            storage: storage_version(cluster),
        }
    }

    fn collect(&self, page: &mut Page) {
        metrics::collect(self, page);
    }
}
