//! The settings for finding the members of a new cluster: the discovery service, or a domain.

use std::time::Duration;

use tenet_cli::settings::Settings;
use tenet_client::{Client, Config, Credentials, KeepAlive};
use tenet_tls::ClientFlags;

use super::flags::clustering as flags;

/// The discovery service: another cluster, and how to reach it.
#[derive(Clone, Debug)]
pub struct DiscoveryService {
    /// The name of the new cluster there. It also becomes the token of the cluster.
    pub token: String,
    /// The endpoints of the other cluster.
    pub endpoints: Vec<String>,
    /// The timeout of a request.
    pub request_timeout: Duration,
    keep_alive: Option<KeepAlive>,
    tls: ClientFlags,
    credentials: Option<Credentials>,
}

impl DiscoveryService {
    /// The service in the flags, if there is one.
    pub(super) fn new(settings: &Settings) -> Option<DiscoveryService> {
        let endpoints = settings.list(&flags::DISCOVERY_ENDPOINTS).to_vec();
        if endpoints.is_empty() {
            return None;
        }
        let text = |flag| settings.text(flag).to_owned();
        let duration = |flag| settings.duration(flag).to_std();
        let (user, password) = (
            text(&flags::DISCOVERY_USER),
            text(&flags::DISCOVERY_PASSWORD),
        );
        // As in etcd's client, an empty user or password means no authentication.
        let has_user = !user.is_empty() && !password.is_empty();
        Some(DiscoveryService {
            token: text(&flags::DISCOVERY_TOKEN),
            endpoints,
            request_timeout: duration(&flags::DISCOVERY_REQUEST_TIMEOUT),
            keep_alive: KeepAlive::after(
                duration(&flags::DISCOVERY_KEEPALIVE_TIME),
                duration(&flags::DISCOVERY_KEEPALIVE_TIMEOUT),
            ),
            tls: ClientFlags {
                required: !settings.bool(&flags::DISCOVERY_INSECURE_TRANSPORT),
                certificate: text(&flags::DISCOVERY_CERT),
                key: text(&flags::DISCOVERY_KEY),
                trusted_ca: text(&flags::DISCOVERY_CACERT),
                skip_server_verification: settings.bool(&flags::DISCOVERY_INSECURE_SKIP_TLS_VERIFY),
                server_name: None,
            },
            credentials: has_user.then_some(Credentials::Password { user, password }),
        })
    }

    /// A client for the service.
    ///
    /// # Errors
    /// If a file for TLS is unusable.
    pub fn client(&self) -> Result<Client, String> {
        let mut config = Config::new(self.endpoints.iter().map(|endpoint| endpoint.trim()));
        config.keep_alive = self.keep_alive;
        config.tls = self.tls.tls().map_err(|error| error.to_string())?;
        config.credentials = self.credentials.clone();
        Client::new(config).map_err(|error| error.to_string())
    }
}

/// A domain whose SRV records list the members of a new cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SrvDomain {
    /// The domain.
    pub name: String,
    /// The suffix of the service names, or empty.
    pub suffix: String,
}

impl SrvDomain {
    /// The domain in the flags, if there is one.
    pub(super) fn new(settings: &Settings) -> Option<SrvDomain> {
        let text = |flag| settings.text(flag).to_owned();
        let name = text(&flags::DISCOVERY_SRV);
        (!name.is_empty()).then(|| SrvDomain {
            name,
            suffix: text(&flags::DISCOVERY_SRV_NAME),
        })
    }
}
