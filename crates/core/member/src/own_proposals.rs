//! Proposals of the member itself: its attributes, the first cluster version of a single member,
//! alarms for the quota, disk space and damage. Also the times of automatic compactions.
//!
//! They have no waiters. A proposal that is lost with its leader is repeated when the next term
//! begins. The attributes may also be lost on the way to the leader, so they are repeated until
//! they are applied.
//!
//! A member that catches up applies the past, in which the quota may have been exceeded. That must
//! not raise an alarm now. So unless the entry is of its own client, the member sends a request
//! without effect through the log, and decides when that is applied: then its state is current.

use crate::compactor::{Compactor, Retention};
use crate::identity::RequestIds;
use crate::messages::Input;
use crate::progress::Progress;
use std::sync::Arc;
use tenet_base::{MemberId, Revision};
use tenet_proto::etcdserverpb::alarm_request::AlarmAction;
use tenet_proto::etcdserverpb::{AlarmRequest, AlarmType, InternalRaftRequest};
use tenet_proto::membershippb::{
    Attributes, ClusterMemberAttrSetRequest, ClusterVersionSetRequest,
};
use tenet_proto::prost::Message as _;
use tenet_state::State;

/// Time from the first known leader until the attributes are proposed.
const PUBLISH_WAIT_MS: u64 = 300;
/// Time after which a proposal is repeated if it was not applied.
const RETRY_MS: u64 = 7_000;

/// A suspicion that the store exceeds its quota.
#[derive(Debug, Default)]
struct QuotaCheck {
    /// The id of the last request that was sent through the log.
    probe: Option<u64>,
    /// When the next is sent, since that one may be lost.
    due_ms: u64,
}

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
    alarm_proposed: bool,
    quota_check: Option<QuotaCheck>,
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
            alarm_proposed: false,
            quota_check: None,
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

    /// Notes that an entry was applied although the store had no room for it. `is_own` says that a
    /// client of this member waits for it, so that it is of the present.
    pub(crate) fn exceeded_quota<W>(&mut self, is_own: bool, inputs: &mut Vec<Input<W>>) {
        match is_own {
            true => self.raise(AlarmType::Nospace, inputs),
            false => drop(self.quota_check.get_or_insert_default()),
        }
    }

    /// Sends a request through the log if the quota is in doubt, and that is due at `now_ms`.
    pub(crate) fn check_quota<W>(
        &mut self,
        now_ms: u64,
        state: &State,
        inputs: &mut Vec<Input<W>>,
    ) {
        self.quota_check.take_if(|_| has_space_alarm(state));
        if self
            .quota_check
            .as_ref()
            .is_some_and(|check| check.due_ms <= now_ms)
        {
            let (id, input) = self.propose_alarm(AlarmAction::Get, AlarmType::Nospace);
            self.quota_check = Some(QuotaCheck {
                probe: Some(id),
                due_ms: now_ms + RETRY_MS,
            });
            inputs.push(input);
        }
    }

    /// Repeats lost proposals after the first entry of a term was applied.
    pub(crate) fn term_began<W>(
        &mut self,
        sets_cluster_version: bool,
        progress: &Progress,
        inputs: &mut Vec<Input<W>>,
    ) {
        self.alarm_proposed = false;
        if !progress.is_published() {
            self.publish(inputs);
        }
        if progress.leader() == Some(self.member) && sets_cluster_version {
            let ver = self.cluster_version.clone();
            let request = InternalRaftRequest {
                cluster_version_set: Some(Box::new(ClusterVersionSetRequest { ver })),
                ..InternalRaftRequest::default()
            };
            inputs.push(self.propose(request).1);
        }
    }

    fn publish<W>(&mut self, inputs: &mut Vec<Input<W>>) {
        let (id, input) = self.propose(InternalRaftRequest {
            cluster_member_attr_set: Some(Box::new(ClusterMemberAttrSetRequest {
                member_id: self.member.get(),
                member_attributes: Some(self.attributes.clone()),
            })),
            ..InternalRaftRequest::default()
        });
        self.publication = Some(id);
        inputs.push(input);
    }

    /// Updates the state after a request was applied.
    pub(crate) fn applied<W>(
        &mut self,
        request: &InternalRaftRequest,
        state: &State,
        progress: &Progress,
        inputs: &mut Vec<Input<W>>,
    ) {
        let is = |own: Option<u64>| {
            own.is_some() && request.header.as_ref().map(|header| header.id) == own
        };
        if request.cluster_member_attr_set.is_some() && is(self.publication) {
            progress.set_published();
        }
        if request.alarm.is_none() {
            return;
        }
        self.alarm_proposed = false;
        let is_current = self.quota_check.take_if(|check| is(check.probe)).is_some();
        if is_current && !state.has_room_for(1) && !has_space_alarm(state) {
            self.raise(AlarmType::Nospace, inputs);
        }
    }

    /// Proposes an alarm of this member, unless another is under way. The caller retries until the
    /// alarm is active.
    pub(crate) fn raise<W>(&mut self, alarm: AlarmType, inputs: &mut Vec<Input<W>>) {
        if !std::mem::replace(&mut self.alarm_proposed, true) {
            inputs.push(self.propose_alarm(AlarmAction::Activate, alarm).1);
        }
    }

    fn propose_alarm<W>(&self, action: AlarmAction, alarm: AlarmType) -> (u64, Input<W>) {
        self.propose(InternalRaftRequest {
            alarm: Some(Box::new(AlarmRequest {
                action: action.into(),
                member_id: self.member.get(),
                alarm: alarm.into(),
            })),
            ..InternalRaftRequest::default()
        })
    }

    fn propose<W>(&self, mut request: InternalRaftRequest) -> (u64, Input<W>) {
        let header = self.ids.header();
        let id = header.id;
        request.header = Some(header);
        (id, Input::ProposeOwn(request.encode_to_vec().into()))
    }
}

/// Whether any member has raised NOSPACE.
fn has_space_alarm(state: &State) -> bool {
    let view = state.views().load();
    let mut alarms = view.cluster.alarms.iter();
    alarms.any(|alarm| alarm.alarm() == AlarmType::Nospace)
}
