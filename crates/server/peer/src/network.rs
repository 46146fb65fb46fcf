//! The settings that all connections between members share, also those before a member starts.
//!
//! They belong to the process, as in etcd.

use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::Duration;
use tenet_base::sizes::PEER_SILENCE_MS;

static IN_USE: OnceLock<Network> = OnceLock::new();

/// The settings of connections between members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    /// Timeout of a read or write without progress.
    pub silence: Duration,
    /// The address that connections to peers come from; `None` leaves it to the routes.
    pub source: Option<IpAddr>,
}

impl Network {
    /// Puts the settings in force. Only the first call counts.
    pub fn apply(self) {
        IN_USE.get_or_init(|| self);
    }
}

/// Timeout of a read or write without progress.
pub(crate) fn silence() -> Duration {
    let usual = Duration::from_millis(PEER_SILENCE_MS);
    IN_USE.get().map_or(usual, |network| network.silence)
}

/// The address that connections to peers come from, if it is fixed.
pub(crate) fn source() -> Option<IpAddr> {
    IN_USE.get()?.source
}
