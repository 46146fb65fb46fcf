//! The steps of a write: what it waits for before it is proposed, and when it is proposed again.
//!
//! The published view may be behind the log. So the view alone never raises the quota alarm or
//! denies a right: the write first waits for a linearizable read, and is then checked again.
//!
//! Invariant: a write is proposed again only after its entry was applied without effect.

use crate::auth_info::AuthInfo;
use crate::frontend::{Frontend, Write};
use crate::proposal::Prepared;
use bytes::Bytes;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{AlarmRequest, AlarmType, alarm_request::AlarmAction};
use tenet_state::needs_records;

/// How often a write is proposed again because users or roles have changed meanwhile.
const RETRIES_MAX: u8 = 10;

/// The next step of a write that is not proposed yet.
#[derive(Debug)]
pub enum WriteStep {
    /// Send it to the consensus actor.
    Propose(Prepared),
    /// Check with [`Frontend::read_needed`] that the values it depends on can be read, and then
    /// propose it.
    ReadValues(Prepared),
    /// The store seems full. Wait for a linearizable read and for a running compaction, and go on
    /// with [`WriteStep::after_size`].
    AwaitSize(Box<Write>),
    /// The user seems to lack a right. Wait for a linearizable read, and go on with
    /// [`WriteStep::after_rights`].
    AwaitRights(Prepared),
    /// Fail with `NoSpace`, and propose this alarm if it was admitted. Nobody waits for the alarm.
    RaiseAlarm(Option<Prepared>),
    /// Fail with `PermissionDenied`, and log the denied write.
    Deny(Prepared),
    /// Fail with this error.
    Reject(ApiError),
}

impl WriteStep {
    /// The first step. For most writes it is [`WriteStep::Propose`].
    #[inline]
    pub fn first(frontend: &Frontend, write: Write, who: &AuthInfo) -> WriteStep {
        match frontend.would_raise_quota_alarm(&write) {
            true => WriteStep::AwaitSize(Box::new(write)),
            false => WriteStep::after_size(frontend, write, who),
        }
    }

    /// The step once the size of the store can be trusted.
    #[inline]
    pub fn after_size(frontend: &Frontend, write: Write, who: &AuthInfo) -> WriteStep {
        let prepared = match frontend.prepare(write, who) {
            Ok(prepared) => prepared,
            Err(ApiError::NoSpace) if !frontend.has_space_alarm() => {
                return WriteStep::RaiseAlarm(space_alarm(frontend));
            }
            Err(error) => return WriteStep::Reject(error),
        };
        match frontend.check_rights(&prepared) {
            checked @ (Ok(()) | Err(ApiError::AuthOldRevision)) => judged(prepared, checked, who),
            Err(_) => WriteStep::AwaitRights(prepared),
        }
    }

    /// The step once the view has every right that was granted before the request.
    pub fn after_rights(frontend: &Frontend, prepared: Prepared, who: &AuthInfo) -> WriteStep {
        let checked = frontend.check_rights(&prepared);
        judged(prepared, checked, who)
    }
}

#[inline]
fn judged(prepared: Prepared, checked: Result<(), ApiError>, who: &AuthInfo) -> WriteStep {
    match checked {
        Ok(()) => {}
        // The users have just changed. The entry will be outdated, and proposed again.
        Err(ApiError::AuthOldRevision) if who.outlives_revisions() => {}
        Err(ApiError::PermissionDenied) => return WriteStep::Deny(prepared),
        Err(error) => return WriteStep::Reject(error),
    }
    match needs_records(&prepared.request) {
        true => WriteStep::ReadValues(prepared),
        false => WriteStep::Propose(prepared),
    }
}

#[cold]
fn space_alarm(frontend: &Frontend) -> Option<Prepared> {
    let alarm = AlarmRequest {
        action: AlarmAction::Activate.into(),
        member_id: frontend.identity().member.get(),
        alarm: AlarmType::Nospace.into(),
    };
    frontend
        .prepare(Write::Alarm(alarm), &AuthInfo::Member)
        .ok()
}

/// Counts how often one write was [outdated](crate::Outcome::Outdated).
#[derive(Clone, Copy, Debug, Default)]
pub struct WriteRetries(u8);

impl WriteRetries {
    /// The proposal that replaces the outdated entry with this `data`.
    ///
    /// # Errors
    /// `AuthOldRevision` if the client has to log in again, or the users keep changing. Otherwise as
    /// [`Frontend::prepare`].
    pub fn again(
        &mut self,
        frontend: &Frontend,
        data: Bytes,
        who: &AuthInfo,
    ) -> Result<Prepared, ApiError> {
        if !who.outlives_revisions() || self.0 == RETRIES_MAX {
            return Err(ApiError::AuthOldRevision);
        }
        self.0 += 1;
        frontend.prepare_again(data, who)
    }
}
