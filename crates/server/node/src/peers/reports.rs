//! The reports in which members tell each other their status and health.
//!
//! A member fetches them from `/tenet/report` on the peer port, so that the console can show the
//! whole cluster. The rules that judge a report are in `tenet-doctor`, which `tenet ctl doctor`
//! also uses.

use super::Peers;
use crate::Node;
use crate::metrics;
use std::time::{Duration, Instant};
use tenet_api::metrics::Page;
use tenet_base::MemberId;
use tenet_peer::CallError;
use tenet_proto::OUT_OF_SERVICE;
use tenet_proto::etcdserverpb::StatusResponse;
use tenet_proto::tenetpb::SelfReport;
use tokio::time::timeout;

/// Time for a peer to report its status.
const PEER_REPORT_MS: u64 = 2_000;

/// The report of this member. It has no keys and no names of users.
pub(crate) fn own_report(node: &Node) -> SelfReport {
    let mut page = Page::new();
    metrics::collect(node, &mut page);
    if let Some(peers) = node.peers.get() {
        peers.health.collect(&mut page);
    }
    let text = page.print();
    SelfReport {
        status: Some(node.own_status()),
        metrics: tenet_doctor::needed_lines(&text)
            .collect::<Vec<_>>()
            .join("\n"),
        matched: Vec::new(),
    }
}

/// Why the process that has sent a report runs no member, if it does not.
pub(crate) fn out_of_service(report: &SelfReport) -> Option<String> {
    let mut errors = report.status.as_ref()?.errors.iter();
    errors
        .find(|error| error.starts_with(OUT_OF_SERVICE))
        .cloned()
}

impl Peers {
    /// The report of a peer and the time of a round trip to it, or why it does not answer.
    pub(crate) async fn report_of(&self, id: MemberId) -> Result<(SelfReport, Duration), String> {
        match timeout(Duration::from_millis(PEER_REPORT_MS), self.ask_report(id)).await {
            Ok(answer) => answer.map_err(|error| error.to_string()),
            Err(_) => Err(format!("no response within {PEER_REPORT_MS} ms")),
        }
    }

    async fn ask_report(&self, id: MemberId) -> Result<(SelfReport, Duration), CallError> {
        let urls = self.urls_of(id);
        let mut report = self.client.self_report(&urls).await?;
        if let Some(report) = report.take_if(|report| out_of_service(report).is_some()) {
            return Ok((report, Duration::ZERO));
        }
        // The connection is open by now, and this request takes the peer no work.
        let begin = Instant::now();
        let versions = self.client.versions(&urls).await?;
        let report = report.unwrap_or_else(|| SelfReport {
            status: Some(StatusResponse {
                version: versions.server,
                leader: self.node.progress().leader().map_or(0, MemberId::get),
                ..StatusResponse::default()
            }),
            ..SelfReport::default()
        });
        Ok((report, begin.elapsed()))
    }
}
