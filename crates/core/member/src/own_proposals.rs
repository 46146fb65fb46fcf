//! Proposals of the member itself: its attributes, and the first cluster version of a single member.
//! Also the times of automatic compactions.
//!
//! They have no waiters. A proposal that is lost with its leader is repeated when the next term
//! begins. The attributes may also be lost on the way to the leader, so they are repeated until
//! they are applied.

use crate::compactor::{Compactor, Retention};
use crate::identity::RequestIds;
use crate::messages::Input;
use crate::progress::Progress;
use std::sync::Arc;
use tenet_base::{MemberId, Revision};
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_proto::membershippb::{
    Attributes, ClusterMemberAttrSetRequest, ClusterVersionSetRequest,
};
use tenet_proto::prost::Message as _;
use tenet_state::State;

/// Time from the first known leader until the attributes are proposed.
const PUBLISH_WAIT_MS: u64 = 300;
/// Time after which a proposal is repeated if it was not applied.
pub(crate) const RETRY_MS: u64 = 7_000;

/// The state of the proposals that a member makes for itself.
#[derive(Debug)]
pub struct OwnProposals {
    member: MemberId,
    attributes: Attributes,
    /// The cluster version to set when there is none, as `X.Y.0`.
    cluster_version: String,
    ids: Arc<RequestIds>,
    /// The request id of the last proposal of the attributes.
    publication: Option<u64>,
    /// When the attributes are proposed next.
    publish_ms: Option<u64>,
    compactor: Option<Compactor>,
}

impl OwnProposals {
    /// For `member`, which publishes `attributes`.
    pub fn new(
        member: MemberId,
        attributes: Attributes,
        cluster_version: &str,
        ids: Arc<RequestIds>,
        auto_compaction: Option<Retention>,
    ) -> Self {
        OwnProposals {
            member,
            attributes,
            cluster_version: cluster_version.to_owned(),
            ids,
            publication: None,
            publish_ms: None,
            compactor: auto_compaction.map(Compactor::new),
        }
    }

    /// Proposes the attributes if that is due at `now_ms`.
    pub(crate) fn publish_in_time<W>(
        &mut self,
        now_ms: u64,
        progress: &Progress,
        inputs: &mut Vec<Input<W>>,
    ) {
        if !progress.is_published() && progress.leader().is_some() {
            let wait_ms = match self.publication {
                Some(_) => RETRY_MS,
                // Usually the first entry of a term triggers the proposal before that. But it may
                // be covered by a snapshot.
                None => PUBLISH_WAIT_MS,
            };
            let due_ms = *self.publish_ms.get_or_insert(now_ms + wait_ms);
            if now_ms >= due_ms {
                self.publish_ms = None;
                self.publish(inputs);
            }
        }
    }

    /// The revision of an automatic compaction, if one is due at `now_ms`. The caller requests it
    /// like a client.
    pub(crate) fn due_compaction(
        &mut self,
        now_ms: u64,
        state: &State,
        progress: &Progress,
    ) -> Option<Revision> {
        let compactor = self.compactor.as_mut()?;
        let leads = progress.leader() == Some(self.member);
        let compacted = state.views().load().compact_revision();
        let due = compactor.tick(now_ms, state.revision().get(), leads);
        let again = || compactor.retry(now_ms, compacted.map_or(0, Revision::get), leads);
        due.or_else(again).map(Revision)
    }

    /// Repeats lost proposals after the first entry of a term was applied.
    pub(crate) fn term_began<W>(
        &mut self,
        sets_cluster_version: bool,
        progress: &Progress,
        inputs: &mut Vec<Input<W>>,
    ) {
        if !progress.is_published() {
            self.publish(inputs);
        }
        if progress.leader() == Some(self.member) && sets_cluster_version {
            let ver = self.cluster_version.clone();
            let request = InternalRaftRequest {
                cluster_version_set: Some(Box::new(ClusterVersionSetRequest { ver })),
                ..InternalRaftRequest::default()
            };
            inputs.push(propose(&self.ids, request).1);
        }
    }

    fn publish<W>(&mut self, inputs: &mut Vec<Input<W>>) {
        let (id, input) = propose(
            &self.ids,
            InternalRaftRequest {
                cluster_member_attr_set: Some(Box::new(ClusterMemberAttrSetRequest {
                    member_id: self.member.get(),
                    member_attributes: Some(self.attributes.clone()),
                })),
                ..InternalRaftRequest::default()
            },
        );
        self.publication = Some(id);
        inputs.push(input);
    }

    /// Notes whether an applied request has published the attributes.
    pub(crate) fn applied(&self, request: &InternalRaftRequest, progress: &Progress) {
        let id = || request.header.as_ref().map(|header| header.id);
        if request.cluster_member_attr_set.is_some() && id().is_some() && id() == self.publication {
            progress.set_published();
        }
    }
}

/// A proposal without a waiter, and the id of its request.
pub(crate) fn propose<W>(ids: &RequestIds, mut request: InternalRaftRequest) -> (u64, Input<W>) {
    let header = ids.header();
    let id = header.id;
    request.header = Some(header);
    (id, Input::ProposeOwn(request.encode_to_vec().into()))
}
