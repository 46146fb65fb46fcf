//! Probes a peer regularly to measure the round trip time and the difference of the clocks.
//!
//! The results are only for metrics and log lines.

use crate::body::RequestBody;
use crate::contact::Contact;
use crate::error::CallError;
use crate::network;
use http::{Request, StatusCode, Uri};
use jiff::Timestamp;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenet_base::limits::PEER_REQUEST_BYTES_MAX;
use tokio::time::{Instant as Due, sleep_until};

/// Time between two probes of a member.
const PEER_PROBE_INTERVAL_MS: u64 = 4_000;

/// Interval of reports while probes succeed.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);
/// Interval of reports while they fail.
const UNHEALTHY_INTERVAL: Duration = Duration::from_secs(5);
/// Difference of clocks above which a warning is logged.
const CLOCK_DIFFERENCE_MAX: Duration = Duration::from_secs(1);
/// Weight of a new round trip in the mean.
const WEIGHT: f64 = 0.125;

/// The results of the probes of a peer.
#[derive(Debug, Default)]
struct Probed {
    /// The exponentially weighted mean of the round trips.
    round_trip: Option<Duration>,
    clock_difference: Duration,
    error: Option<String>,
}

impl Probed {
    fn took(&mut self, round_trip: Duration) {
        self.round_trip = Some(match self.round_trip {
            None => round_trip,
            Some(before) => before.mul_f64(1.0 - WEIGHT) + round_trip.mul_f64(WEIGHT),
        });
        self.error = None;
    }
}

/// Probes a peer until the task is aborted.
pub(crate) async fn run(contact: Arc<Contact>) {
    let mut probed = Probed::default();
    let mut probe_at = Due::now();
    let mut report_at = Due::now() + UNHEALTHY_INTERVAL;
    loop {
        sleep_until(probe_at.min(report_at)).await;
        if Due::now() >= probe_at {
            probe(&contact, &mut probed).await;
            probe_at = Due::now() + Duration::from_millis(PEER_PROBE_INTERVAL_MS);
        }
        if Due::now() >= report_at {
            report_at = Due::now() + report(&contact, &probed);
        }
    }
}

/// Records and logs the results. Returns the time until the next report.
fn report(contact: &Contact, probed: &Probed) -> Duration {
    if let Some(round_trip) = probed.round_trip {
        contact.counts.round_trips.record(round_trip.as_secs_f64());
    }
    if probed.clock_difference > CLOCK_DIFFERENCE_MAX {
        tracing::warn!(
            "round-tripper-name" = "ROUND_TRIPPER_RAFT_MESSAGE",
            "remote-peer-id" = %contact.id,
            "clock-drift" = ?probed.clock_difference,
            rtt = ?probed.round_trip.unwrap_or_default(),
            "prober found high clock drift"
        );
    }
    match &probed.error {
        None => REPORT_INTERVAL,
        Some(error) => {
            tracing::warn!(
                "round-tripper-name" = "ROUND_TRIPPER_RAFT_MESSAGE",
                "remote-peer-id" = %contact.id,
                rtt = ?probed.round_trip.unwrap_or_default(),
                error,
                "prober detected unhealthy status"
            );
            UNHEALTHY_INTERVAL
        }
    }
}

async fn probe(contact: &Contact, probed: &mut Probed) {
    let began = Instant::now();
    match ask(contact).await {
        Ok(their_time) => {
            probed.took(began.elapsed());
            // The response is estimated to have taken half of the round trip.
            let expected = their_time + began.elapsed() / 2;
            let difference = Timestamp::now().duration_since(expected).unsigned_abs();
            probed.clock_difference = difference;
        }
        Err(error) => probed.error = Some(error.to_string()),
    }
}

async fn ask(contact: &Contact) -> Result<Timestamp, CallError> {
    let mut request = Request::new(RequestBody::empty());
    *request.uri_mut() = Uri::from_static("/raft/probing");
    let patience = network::silence();
    let url = contact.picker.pick();
    let pool = &contact.shared.pool;
    let answered = pool
        .call(&url, request, PEER_REQUEST_BYTES_MAX, patience)
        .await?;
    if answered.status != StatusCode::OK {
        return Err(CallError::Status {
            status: answered.status,
            text: answered.text(),
        });
    }
    let unclear = || CallError::Answer(answered.text());
    let health: serde_json::Value =
        serde_json::from_slice(&answered.body).map_err(|_| unclear())?;
    if health["OK"] != true {
        return Err(unclear());
    }
    let now = health["Now"].as_str().ok_or_else(unclear)?;
    now.parse().map_err(|_| unclear())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips_are_smoothed_from_the_first_on() {
        let mut probed = Probed {
            error: Some("away".into()),
            ..Probed::default()
        };
        probed.took(Duration::from_millis(80));
        assert_eq!(probed.round_trip, Some(Duration::from_millis(80)));
        assert_eq!(probed.error, None);
        probed.took(Duration::from_millis(160));
        let smoothed = probed.round_trip.unwrap().as_millis();
        assert!((81..160).contains(&smoothed), "{smoothed}");
    }
}
