//! The client: settings, connection pool, and the deadline of its calls.

use std::sync::{Arc, RwLock};
use std::time::Duration;

use bytes::Bytes;
use tenet_tls::{ClientTls, TlsFiles};
use tokio::time::Instant;

use crate::keep_alive::Renewer;
use crate::renewals::Renewals;
use crate::transport::{Endpoint, Pool};
use crate::watch::Hub;
use crate::{Config, ConfigError, Credentials, token};

/// A handle on one cluster. Cheap to clone; clones share connections.
#[derive(Clone)]
pub struct Client {
    pub(crate) shared: Arc<Shared>,
    pub(crate) deadline: Deadline,
    /// The prefix of all keys, which the caller does not see; empty for the whole key space.
    pub(crate) prefix: Bytes,
}

#[derive(Clone, Copy)]
pub(crate) enum Deadline {
    None,
    /// Counted from the start of each call.
    After(Duration),
    At(Instant),
}

pub(crate) struct Shared {
    pub(crate) config: Arc<Config>,
    /// The user of the calls: that of the settings, or the owner of another token.
    pub(crate) credentials: Option<Credentials>,
    pub(crate) pool: Arc<Pool>,
    pub(crate) token: RwLock<Option<tonic::metadata::AsciiMetadataValue>>,
    hub: Arc<Hub>,
    hub_with_leader: Arc<Hub>,
    pub(crate) renewer: Arc<Renewer>,
    pub(crate) renewals: Arc<Renewals>,
}

impl Shared {
    fn new(
        config: Arc<Config>,
        credentials: Option<Credentials>,
        pool: Arc<Pool>,
    ) -> Result<Arc<Shared>, ConfigError> {
        let token = match &credentials {
            Some(Credentials::Token(token)) => {
                Some(token::metadata(token).map_err(|_| ConfigError::Token)?)
            }
            _ => None,
        };
        Ok(Arc::new(Shared {
            config,
            credentials,
            pool,
            token: RwLock::new(token),
            hub: Hub::new(false),
            hub_with_leader: Hub::new(true),
            renewer: Renewer::new(),
            renewals: Arc::default(),
        }))
    }

    /// The task of the watches that require a leader, or of those that do not.
    pub(crate) fn hub(&self, require_leader: bool) -> Arc<Hub> {
        if require_leader {
            self.hub_with_leader.clone()
        } else {
            self.hub.clone()
        }
    }
}

impl Client {
    /// Makes a client. Nothing is connected before the first call.
    ///
    /// # Errors
    /// If there is no endpoint, TLS cannot be set up, or a token is malformed.
    pub fn new(config: Config) -> Result<Client, ConfigError> {
        if config.endpoints.is_empty() {
            return Err(ConfigError::NoEndpoints);
        }
        let endpoints = config.endpoints.iter();
        let endpoints: Vec<Endpoint> = endpoints.map(|text| Endpoint::parse(text)).collect();
        let tls = tls_for(&config, &endpoints)?;
        let pool = Pool::new(endpoints, tls, config.keep_alive);
        let credentials = config.credentials.clone();
        Ok(Client {
            shared: Shared::new(Arc::new(config), credentials, pool)?,
            deadline: Deadline::None,
            prefix: Bytes::new(),
        })
    }

    /// A client with the same settings but only this endpoint, for calls about one member. It has
    /// its own connection.
    ///
    /// # Errors
    /// If the endpoint needs TLS, and TLS cannot be set up.
    pub fn at(&self, endpoint: impl Into<String>) -> Result<Client, ConfigError> {
        let mut config = Config::clone(&self.shared.config);
        config.endpoints = vec![endpoint.into()];
        let client = Client::new(config)?;
        Ok(Client {
            deadline: self.deadline,
            prefix: self.prefix.clone(),
            ..client
        })
    }

    /// A client that calls as the owner of this token, over the same connections. Its watches and
    /// keep-alives have streams of their own.
    ///
    /// # Errors
    /// If the token is malformed.
    pub fn with_token(&self, token: impl Into<String>) -> Result<Client, ConfigError> {
        let shared = &self.shared;
        let credentials = Some(Credentials::Token(token.into()));
        Ok(Client {
            shared: Shared::new(shared.config.clone(), credentials, shared.pool.clone())?,
            ..self.clone()
        })
    }

    /// A clone whose calls each end after `timeout`.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Client {
        self.with(Deadline::After(timeout))
    }

    /// A clone whose calls end at `deadline`.
    #[must_use]
    pub fn with_deadline(&self, deadline: std::time::Instant) -> Client {
        self.with(Deadline::At(deadline.into()))
    }

    pub(crate) fn with(&self, deadline: Deadline) -> Client {
        Client {
            deadline,
            ..self.clone()
        }
    }

    /// For tasks that outlive the call that started them.
    pub(crate) fn without_deadline(&self) -> Client {
        self.with(Deadline::None)
    }

    /// Gets a page that the first endpoint serves over HTTP/1.1, such as `/metrics`.
    ///
    /// # Errors
    /// Why there is no page, as text for a log.
    pub async fn page(&self, path: &str) -> Result<Bytes, String> {
        self.shared.pool.page(path).await
    }

    /// Uses other endpoints of the same cluster from now on, also in all clones. Running calls
    /// complete on their connections.
    ///
    /// # Errors
    /// If there is no endpoint, or TLS cannot be set up. Then the endpoints stay.
    pub fn set_endpoints<E: AsRef<str>>(
        &self,
        endpoints: impl IntoIterator<Item = E>,
    ) -> Result<(), ConfigError> {
        let endpoints = endpoints.into_iter();
        let endpoints: Vec<_> = endpoints
            .map(|text| Endpoint::parse(text.as_ref()))
            .collect();
        if endpoints.is_empty() {
            return Err(ConfigError::NoEndpoints);
        }
        let tls = tls_for(&self.shared.config, &endpoints)?;
        self.shared.pool.replace(endpoints, tls.as_ref());
        Ok(())
    }

    /// The endpoints from the settings.
    #[must_use]
    pub fn endpoints(&self) -> &[String] {
        &self.shared.config.endpoints
    }
}

/// The TLS settings, if an endpoint may need them.
fn tls_for(config: &Config, endpoints: &[Endpoint]) -> Result<Option<ClientTls>, ConfigError> {
    let asked = endpoints.iter().any(|endpoint| endpoint.tls == Some(true));
    let tls = match &config.tls {
        Some(tls) => tls.clone(),
        None if asked => ClientTls::new(&TlsFiles::default())
            .map_err(|error| ConfigError::Tls(error.to_string()))?,
        None => return Ok(None),
    };
    Ok(Some(tls.speaking(&["h2"])))
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Client")
            .field("endpoints", &self.endpoints())
            .finish_non_exhaustive()
    }
}

impl Deadline {
    /// When a call that starts now must end.
    pub(crate) fn instant(self) -> Option<Instant> {
        match self {
            Deadline::None => None,
            // A timeout that overflows the clock counts as none.
            Deadline::After(timeout) => Instant::now().checked_add(timeout),
            Deadline::At(instant) => Some(instant),
        }
    }
}
