//! Polls the status of the members, like a client.

use std::time::Duration;

use tenet_client::{Client, Config, ConfigError};
use tenet_proto::HELD_BACK;
use tokio::sync::watch;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_millis(250);
const PATIENCE: Duration = Duration::from_millis(1_000);

/// The status of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Report {
    pub(crate) id: u64,
    pub(crate) leader: u64,
    pub(crate) term: u64,
    pub(crate) applied: u64,
    /// Whether it may not take part yet.
    pub(crate) is_held_back: bool,
}

impl Report {
    pub(crate) fn leads(&self) -> bool {
        self.id == self.leader
    }
}

/// Keeps the latest report of the member at `place`, or `None` while it does not respond.
pub(crate) async fn follow(
    place: usize,
    endpoint: String,
    reports: watch::Sender<Vec<Option<Report>>>,
) -> Result<(), ConfigError> {
    let new_client = || Ok(Client::new(Config::new([&*endpoint]))?.with_timeout(PATIENCE));
    let mut client = new_client()?;
    loop {
        let report = match client.status().await {
            Ok(status) => Some(Report {
                id: status.header.unwrap_or_default().member_id,
                leader: status.leader,
                term: status.raft_term,
                applied: status.raft_applied_index,
                is_held_back: status
                    .errors
                    .iter()
                    .any(|error| error.starts_with(HELD_BACK)),
            }),
            Err(_) => {
                // A client's pauses between attempts to connect grow; a new client starts over.
                client = new_client()?;
                None
            }
        };
        reports.send_if_modified(|reports| {
            let before = std::mem::replace(&mut reports[place], report);
            before != report
        });
        sleep(INTERVAL).await;
    }
}
