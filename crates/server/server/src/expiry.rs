//! Reports when certificates and trusted authorities end: as metrics, and in the log.
//!
//! The files are read each time, since they may be replaced. A file that cannot be read is left out;
//! the handshakes log that.

use crate::config::ServerConfig;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tenet_api::metrics::Page;

/// As for the doctor's finding.
const WARNED_DAYS: f64 = 21.0;
const DAY: Duration = Duration::from_hours(24);

/// The certificates and authorities of a member.
#[derive(Clone, Debug)]
pub(crate) struct Expiry([Side; 2]);

#[derive(Clone, Debug)]
struct Side {
    listener: &'static str,
    certificate: Option<PathBuf>,
    authorities: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    Certificate,
    Authority,
}

impl Expiry {
    pub(crate) fn of(config: &ServerConfig) -> Expiry {
        let sides = [("client", &config.client_tls), ("peer", &config.peer_tls)];
        Expiry(sides.map(|(listener, flags)| Side {
            listener,
            certificate: flags.certificate().map(Path::to_owned),
            authorities: flags.trusted_ca().map(Path::to_owned),
        }))
    }

    pub(crate) fn collect(&self, page: &mut Page) {
        for (kind, name, help) in [
            (
                Kind::Certificate,
                "tenet_tls_certificate_days_left",
                "Days until the end of a certificate.",
            ),
            (
                Kind::Authority,
                "tenet_tls_authority_days_left",
                "Days until the first trusted authority ends.",
            ),
        ] {
            let found = self.days_left(kind);
            if !found.is_empty() {
                let mut rows = page.gauges(name, help);
                for (listener, _, days) in found {
                    rows.row(&[("listener", listener)], days);
                }
            }
        }
    }

    /// Logs what ends soon, at the start and then once a day.
    pub(crate) async fn warn_daily(self) {
        loop {
            for (kind, what) in [
                (Kind::Certificate, "a certificate"),
                (Kind::Authority, "a trusted authority"),
            ] {
                let found = self.days_left(kind).into_iter();
                for (listener, path, days) in found.filter(|(_, _, days)| *days < WARNED_DAYS) {
                    let ends = if days > 0.0 { "ends soon" } else { "has ended" };
                    tracing::warn!(
                        listener,
                        path = %path.display(),
                        "days-left" = days.round() as i64,
                        "{what} {ends}; replace it, which needs no restart"
                    );
                }
            }
            tokio::time::sleep(DAY).await;
        }
    }

    /// For each listener with such a file: its name, the file, and the days.
    fn days_left(&self, kind: Kind) -> Vec<(&'static str, &Path, f64)> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let now_s = now.map_or(0, |now| now.as_secs() as i64);
        let found = self.0.iter().filter_map(|side| {
            let own = side.certificate.as_deref();
            let (path, end_s) = match kind {
                Kind::Certificate => (own?, tenet_tls::expiry_unix_s(own?)),
                Kind::Authority => {
                    let path = side.authorities.as_deref()?;
                    (path, tenet_tls::authority_expiry_unix_s(path, own, now_s))
                }
            };
            Some((
                side.listener,
                path,
                (end_s.ok()? - now_s) as f64 / DAY.as_secs_f64(),
            ))
        });
        found.collect()
    }
}
