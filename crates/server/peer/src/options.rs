//! The options of the transport.

use crate::url::PeerUrl;
use std::time::Duration;
use tenet_base::{ClusterId, MemberId};
use tenet_tls::ClientTls;

/// The options of the transport.
#[derive(Clone, Debug)]
pub struct Options {
    /// This member.
    pub local: MemberId,
    /// Its cluster. Requests from other clusters are rejected.
    pub cluster: ClusterId,
    /// The peer URLs of this member.
    pub urls: Vec<PeerUrl>,
    /// The etcd version whose protocol is used.
    pub server_version: &'static str,
    /// The lowest cluster version that this version supports.
    pub cluster_version_min: &'static str,
    /// Timeout of a new connection. etcd uses a second plus an election timeout.
    pub dial_timeout: Duration,
    /// Certificates for connections to URLs with TLS.
    pub tls: Option<ClientTls>,
}
