//! The recurring duties of a member around repairs: as a leader it promotes learners that have caught
//! up, and any member looks after its own URLs and its log lines.

use crate::peers::Peers;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenet_member::Write;
use tenet_member::repair::succession::{Steward, is_due, is_placeholder, outlived_alarm};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::alarm_request::AlarmAction;
use tenet_proto::etcdserverpb::{AlarmRequest, AlarmType};
use tokio::time::timeout;

/// Time between two looks, and the same while a learner is on its way.
const IDLE: Duration = Duration::from_secs(1);
const BUSY: Duration = Duration::from_millis(50);

/// Runs the duties until the process ends.
pub(crate) async fn keep_watch(peers: Arc<Peers>) {
    let (mut steward, mut looked) = (Steward::default(), Instant::now());
    loop {
        let view = peers.node.views().load().cluster.clone();
        let is_busy = view
            .members
            .iter()
            .any(|member| is_due(member) || is_placeholder(&member.peer_urls));
        let _ = timeout(
            if is_busy { BUSY } else { IDLE },
            peers.members_changed.notified(),
        )
        .await;
        peers.tell_progress();
        // The peers have had time to connect.
        if looked.elapsed() >= IDLE {
            peers.tell_move().await;
            looked = Instant::now();
        }
        if peers.node.is_leader()
            && let Err(error) = lead(&peers, &mut steward, is_busy).await
        {
            tracing::debug!(
                error = error.text(),
                "failed to change the members; trying again"
            );
        }
    }
}

async fn lead(peers: &Peers, steward: &mut Steward, is_busy: bool) -> Result<(), ApiError> {
    let node = &peers.node;
    let outlived = outlived_alarm(&node.views().load().cluster);
    if let Some(member) = outlived {
        tracing::warn!(%member, "disarming the CORRUPT alarm of a member that was removed");
        let request = AlarmRequest {
            action: AlarmAction::Deactivate.into(),
            member_id: member.get(),
            alarm: AlarmType::Corrupt.into(),
        };
        node.write_as_member(Write::Alarm(request)).await?;
    }
    if !is_busy {
        return Ok(());
    }
    let (matched, round_ms) = (
        node.matched().await?,
        node.election_timeout.as_millis() as u64,
    );
    let decided_at = node.views().load().applied().0;
    let due = peers.with_seats(true, |seats| {
        steward.due(seats, &matched, node.now_ms(), round_ms)
    });
    if let (Some((change, text)), Ok(_turn)) = (due, peers.changing.try_lock()) {
        tracing::warn!("{text}");
        node.propose_change(change, Some(decided_at)).await?;
    }
    Ok(())
}
