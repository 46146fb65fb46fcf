//! The TLS settings of both ends of a connection, and their handshakes.

use crate::certificate::{Facts, revoked_serials};
use crate::error::TlsError;
use crate::files::TlsFiles;
use crate::pair::{Pair, contents};
use crate::verify::Verifier;
use crate::{ClientStream, ServerStream, san, suites, verify};
use rustls::client::Resumption;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::NoServerSessionStorage;
use rustls::{ClientConfig, ConfigBuilder, ServerConfig, WantsVerifier};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tenet_base::limits::TLS_HANDSHAKE_SECONDS;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// Time for a rejected caller to read the reason and to close the connection.
const TLS_REFUSED_SECONDS: u64 = 1;
/// Bytes that a rejected caller may send before its connection is closed.
const TLS_REFUSED_BYTES_MAX: u64 = 1024 * 1024;

/// Accepts TLS connections.
#[derive(Clone)]
pub struct ServerTls {
    builder: ConfigBuilder<ServerConfig, WantsVerifier>,
    pair: Arc<Pair>,
    callers: Option<Verifier>,
    protocols: Vec<Vec<u8>>,
    revoked: Option<PathBuf>,
    check_caller_address: bool,
}

impl std::fmt::Debug for ServerTls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ServerTls").finish_non_exhaustive()
    }
}

impl ServerTls {
    /// Reads the files.
    ///
    /// # Errors
    /// If a file is unusable, or a setting is not supported.
    pub fn new(files: &TlsFiles) -> Result<ServerTls, TlsError> {
        let provider = suites::provider(files)?;
        let pair = files.pair.as_ref().ok_or(TlsError::NoPair)?;
        let pair = Pair::open(pair, &provider)?;
        let callers = verify::client_verifier(files, &provider)?;
        let builder = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&suites::versions(files)?)
            .map_err(|error| TlsError::Setup(error.to_string()))?;
        Ok(ServerTls {
            builder,
            pair: Arc::new(pair),
            callers,
            protocols: Vec::new(),
            revoked: files.revoked.clone(),
            check_caller_address: files.check_caller_address,
        })
    }

    /// The same settings with these protocols for ALPN, in order of preference.
    #[must_use]
    pub fn speaking(mut self, protocols: &[&str]) -> ServerTls {
        self.protocols = names(protocols);
        self
    }

    /// The acceptor for one connection, which names the authorities that are trusted now.
    fn acceptor(&self) -> TlsAcceptor {
        let builder = match &self.callers {
            Some(callers) => self
                .builder
                .clone()
                .with_client_cert_verifier(callers.for_handshake()),
            None => self.builder.clone().with_no_client_auth(),
        };
        let mut config = builder.with_cert_resolver(self.pair.clone());
        config.alpn_protocols.clone_from(&self.protocols);
        // Sessions are not resumed, because the certificate may have expired or been revoked since.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        TlsAcceptor::from(Arc::new(config))
    }

    /// Does the handshake, and checks the client. `caller` is its IP address, if it has one.
    ///
    /// # Errors
    /// Why the connection is rejected.
    pub async fn accept<S>(
        &self,
        socket: S,
        caller: Option<IpAddr>,
    ) -> Result<ServerStream<S>, TlsError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let handshake = self.acceptor().accept(socket).into_fallible();
        let handshake = timeout(Duration::from_secs(TLS_HANDSHAKE_SECONDS), handshake).await;
        let stream = match handshake {
            Ok(Ok(stream)) => stream,
            Ok(Err((error, socket))) => {
                hang_up(socket).await;
                return Err(TlsError::Handshake(error));
            }
            Err(_) => return Err(TlsError::Slow(TLS_HANDSHAKE_SECONDS)),
        };
        let shown = stream.get_ref().1.peer_certificates().unwrap_or_default();
        match self.check(shown, caller).await {
            Ok(()) => Ok(stream),
            Err(error) => {
                hang_up(stream).await;
                Err(error)
            }
        }
    }

    /// Makes the checks that the TLS library does not: the address of the caller, and revocation.
    async fn check(
        &self,
        shown: &[CertificateDer<'_>],
        caller: Option<IpAddr>,
    ) -> Result<(), TlsError> {
        let Some(own) = shown.first() else {
            return Ok(());
        };
        if let Some(caller) = caller.filter(|_| self.check_caller_address) {
            san::check(&facts(own)?, caller).await?;
        }
        match &self.revoked {
            Some(list) => check_revoked(list, shown),
            None => Ok(()),
        }
    }
}

/// The common name in the certificate of a client, if it has one: it was verified.
pub fn client_name<S>(stream: &ServerStream<S>) -> Option<String> {
    let certificates = stream.get_ref().1.peer_certificates()?;
    Some(Facts::read(certificates.first()?)?.common_name)
}

/// Closes a connection so that the other end can read the error. What it has sent meanwhile is read
/// until it closes its side, because the system discards sent data when a socket is closed with
/// unread input.
async fn hang_up(mut socket: impl AsyncRead + AsyncWrite + Unpin) {
    let ending = async {
        let _ = socket.shutdown().await;
        let mut unread = socket.take(TLS_REFUSED_BYTES_MAX);
        let _ = tokio::io::copy(&mut unread, &mut tokio::io::sink()).await;
    };
    // After this time the other end can have read the error.
    let _ = timeout(Duration::from_secs(TLS_REFUSED_SECONDS), ending).await;
}

/// Opens TLS connections.
#[derive(Clone)]
pub struct ClientTls {
    connector: TlsConnector,
    name: Option<String>,
}

impl std::fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClientTls").finish_non_exhaustive()
    }
}

impl ClientTls {
    /// Reads the files.
    ///
    /// # Errors
    /// If a file is unusable, or a setting is not supported.
    pub fn new(files: &TlsFiles) -> Result<ClientTls, TlsError> {
        let provider = suites::provider(files)?;
        let pair = files.client_pair.as_ref().or(files.pair.as_ref());
        let pair = pair.map(|pair| Pair::open(pair, &provider));
        let pair = pair.transpose()?;
        let called = verify::server_verifier(files, &provider)?;
        let config = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&suites::versions(files)?)
            .map_err(|error| TlsError::Setup(error.to_string()))?
            .dangerous()
            .with_custom_certificate_verifier(called);
        let mut config = match pair {
            Some(pair) => config.with_client_cert_resolver(Arc::new(pair)),
            None => config.with_no_client_auth(),
        };
        // A resumed session would skip the check against the authorities that are trusted now.
        config.resumption = Resumption::disabled();
        Ok(ClientTls {
            connector: TlsConnector::from(Arc::new(config)),
            name: files.server_name.clone(),
        })
    }

    /// The same settings with these protocols for ALPN, in order of preference.
    #[must_use]
    pub fn speaking(mut self, protocols: &[&str]) -> ClientTls {
        let mut config = ClientConfig::clone(self.connector.config());
        config.alpn_protocols = names(protocols);
        self.connector = TlsConnector::from(Arc::new(config));
        self
    }

    /// Does the handshake with the server at `host`.
    ///
    /// # Errors
    /// Why there is no connection.
    pub async fn connect<S>(&self, socket: S, host: &str) -> Result<ClientStream<S>, TlsError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let host = self.name.as_deref().unwrap_or(host);
        let name =
            ServerName::try_from(host.to_owned()).map_err(|_| TlsError::Name(host.to_owned()))?;
        in_time(self.connector.connect(name, socket)).await
    }
}

fn names(protocols: &[&str]) -> Vec<Vec<u8>> {
    let names = protocols.iter();
    names.map(|name| name.as_bytes().to_vec()).collect()
}

async fn in_time<T>(handshake: impl Future<Output = std::io::Result<T>>) -> Result<T, TlsError> {
    match timeout(Duration::from_secs(TLS_HANDSHAKE_SECONDS), handshake).await {
        Ok(done) => done.map_err(TlsError::Handshake),
        Err(_) => Err(TlsError::Slow(TLS_HANDSHAKE_SECONDS)),
    }
}

/// The parts of a certificate that the TLS library has verified.
fn facts(certificate: &CertificateDer<'_>) -> Result<Facts, TlsError> {
    Facts::read(certificate)
        .ok_or_else(|| TlsError::Setup("the caller's certificate cannot be read".into()))
}

/// Looks up the serial numbers of the client's certificates in the revocation list. As in etcd,
/// issuers are ignored and the list is read for every connection.
fn check_revoked(list: &Path, shown: &[CertificateDer<'_>]) -> Result<(), TlsError> {
    let serials = revoked_serials(&contents(list)?).ok_or_else(|| TlsError::Contents {
        path: list.to_owned(),
        reason: "it is not a certificate revocation list in DER form".into(),
    })?;
    for certificate in shown {
        let serial = facts(certificate)?.serial;
        if serials.contains(&serial) {
            let digits = serial.iter().map(|byte| format!("{byte:02x}")).collect();
            return Err(TlsError::Revoked(digits));
        }
    }
    Ok(())
}
