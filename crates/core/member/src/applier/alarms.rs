//! Raises the alarms of this member: for the quota, for disk space and for damage.
//!
//! An alarm is a proposal without a waiter, and may be lost. So it is proposed again until it is
//! active, one at a time.
//!
//! A member that catches up applies the past, in which the quota may have been exceeded. That must
//! not raise an alarm now. So unless the entry is of its own client, the member sends a request
//! without effect through the log, and decides when that is applied: then its state is current.

use crate::identity::RequestIds;
use crate::messages::Input;
use crate::own_proposals::{RETRY_MS, propose};
use std::sync::Arc;
use tenet_base::MemberId;
use tenet_proto::etcdserverpb::alarm_request::AlarmAction;
use tenet_proto::etcdserverpb::{AlarmRequest, AlarmType, InternalRaftRequest};
use tenet_state::State;

/// A suspicion that the store exceeds its quota.
#[derive(Debug, Default)]
struct QuotaCheck {
    /// The id of the last request that was sent through the log.
    probe: Option<u64>,
    /// When the next is sent, since that one may be lost.
    due_ms: u64,
}

/// The alarms that this member has reason to raise.
#[derive(Debug)]
pub(super) struct Alarms {
    member: MemberId,
    ids: Arc<RequestIds>,
    alarm_proposed: bool,
    quota_check: Option<QuotaCheck>,
    /// Damaged values were found, and the CORRUPT alarm is not raised yet.
    pub(super) damaged: bool,
}

impl Alarms {
    pub(super) fn new(member: MemberId, ids: Arc<RequestIds>) -> Self {
        Alarms {
            member,
            ids,
            alarm_proposed: false,
            quota_check: None,
            damaged: false,
        }
    }

    /// The first entry of a term was applied: an earlier proposal may be lost.
    pub(super) fn term_began(&mut self) {
        self.alarm_proposed = false;
    }

    /// Raises NOSPACE if disk space is low.
    pub(super) fn check_space<W>(
        &mut self,
        is_low: bool,
        state: &State,
        inputs: &mut Vec<Input<W>>,
    ) {
        if is_low && !state.has_alarm(AlarmType::Nospace) {
            self.raise(AlarmType::Nospace, inputs);
        }
    }

    /// Raises CORRUPT if a sole member has found damaged values. It stays until an operator disarms it.
    /// The damage of one member among others must not stop their writes.
    pub(super) fn check_damage<W>(&mut self, state: &State, inputs: &mut Vec<Input<W>>) {
        if state.has_alarm(AlarmType::Corrupt) || state.member_count() > 1 {
            self.damaged = false;
        } else if self.damaged {
            self.raise(AlarmType::Corrupt, inputs);
        }
    }

    /// Notes that an entry was applied although the store had no room for it. `is_own` says that a
    /// client of this member waits for it, so that it is of the present.
    pub(super) fn exceeded_quota<W>(&mut self, is_own: bool, inputs: &mut Vec<Input<W>>) {
        match is_own {
            true => self.raise(AlarmType::Nospace, inputs),
            false => drop(self.quota_check.get_or_insert_default()),
        }
    }

    /// Sends a request through the log if the quota is in doubt, and that is due at `now_ms`.
    pub(super) fn check_quota<W>(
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

    /// A request without effect.
    pub(super) fn no_op<W>(&self) -> Input<W> {
        self.propose_alarm(AlarmAction::Get, AlarmType::None).1
    }

    /// Notes an applied request.
    #[inline]
    pub(super) fn applied<W>(
        &mut self,
        request: &InternalRaftRequest,
        state: &State,
        inputs: &mut Vec<Input<W>>,
    ) {
        if request.alarm.is_none() {
            return;
        }
        self.alarm_proposed = false;
        let id = request.header.as_ref().map(|header| header.id);
        let is_current = self
            .quota_check
            .take_if(|check| id.is_some() && check.probe == id)
            .is_some();
        if is_current && !state.has_room_for(1) && !has_space_alarm(state) {
            self.raise(AlarmType::Nospace, inputs);
        }
    }

    /// Proposes an alarm of this member, unless another is under way. The caller retries until the
    /// alarm is active.
    fn raise<W>(&mut self, alarm: AlarmType, inputs: &mut Vec<Input<W>>) {
        if !std::mem::replace(&mut self.alarm_proposed, true) {
            inputs.push(self.propose_alarm(AlarmAction::Activate, alarm).1);
        }
    }

    fn propose_alarm<W>(&self, action: AlarmAction, alarm: AlarmType) -> (u64, Input<W>) {
        propose(
            &self.ids,
            InternalRaftRequest {
                alarm: Some(Box::new(AlarmRequest {
                    action: action.into(),
                    member_id: self.member.get(),
                    alarm: alarm.into(),
                })),
                ..InternalRaftRequest::default()
            },
        )
    }
}

/// Whether any member has raised NOSPACE.
fn has_space_alarm(state: &State) -> bool {
    let view = state.views().load();
    let mut alarms = view.cluster.alarms.iter();
    alarms.any(|alarm| alarm.alarm() == AlarmType::Nospace)
}
