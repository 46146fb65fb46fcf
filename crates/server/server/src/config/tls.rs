//! The TLS flags, which exist for clients and for peers.
//!
//! No file is read here. As in etcd, contradictions are reported only if TLS is used.

use std::path::Path;

use tenet_cli::flag::Flag;
use tenet_cli::go::{Url, quote};
use tenet_cli::settings::Settings;
use tenet_tls::{Allowed, SelfSigned, TlsError, TlsFiles, TlsVersion, make_self_signed};

use super::flags::security::{self, Side};

/// The TLS version that a flag names; `empty` if it names none.
pub(crate) fn tls_version(text: &str, empty: TlsVersion) -> Result<TlsVersion, String> {
    match text {
        "" => Ok(empty),
        "TLS1.2" => Ok(TlsVersion::Tls12),
        "TLS1.3" => Ok(TlsVersion::Tls13),
        other => Err(format!(
            "unexpected TLS version {} (must be one of: TLS1.2, TLS1.3)",
            quote(other)
        )),
    }
}

/// Checks whether TLS versions and cipher suites fit together.
pub(crate) fn check_versions(
    min: TlsVersion,
    max: TlsVersion,
    suites: &[String],
) -> Result<(), String> {
    if min > max {
        return Err("min version (TLS1.3) is greater than max version (TLS1.2)".to_owned());
    }
    if min == TlsVersion::Tls13 && !suites.is_empty() {
        return Err("cipher suites cannot be configured when only TLS1.3 is enabled".to_owned());
    }
    Ok(())
}

/// The values of the TLS flags for clients or for peers.
#[derive(Clone, Debug)]
pub struct TlsFlags {
    certificate: String,
    key: String,
    client_certificate: String,
    client_key: String,
    trusted_ca: String,
    revoked: String,
    names: Vec<String>,
    hosts: Vec<String>,
    checks_address: bool,
    /// Whether callers must present a certificate.
    pub client_cert_auth: bool,
    /// Whether to create a self-signed certificate.
    pub auto: bool,
    years: u32,
    /// Cipher suites of TLS 1.2.
    pub suites: Vec<String>,
    versions: (TlsVersion, TlsVersion),
}

impl TlsFlags {
    /// The flags for peers.
    pub(super) fn of_peers(settings: &Settings) -> TlsFlags {
        TlsFlags::new(settings, &security::OF_PEERS)
    }

    /// The flags for clients.
    pub(super) fn of_clients(settings: &Settings) -> TlsFlags {
        TlsFlags::new(settings, &security::OF_CLIENTS)
    }

    fn new(settings: &Settings, side: &Side) -> TlsFlags {
        let text = |flag: &Flag| settings.text(flag).to_owned();
        // Invalid ones are reported when the rules are checked.
        let version = |flag, empty| tls_version(settings.text(flag), empty).unwrap_or(empty);
        let years = settings.uint(&security::SELF_SIGNED_CERT_VALIDITY);
        TlsFlags {
            certificate: text(side.certificate),
            key: text(side.key),
            client_certificate: text(side.client_certificate),
            client_key: text(side.client_key),
            trusted_ca: text(side.trusted_ca),
            revoked: text(side.revoked),
            names: side
                .names
                .map_or_else(Vec::new, |flag| settings.list(flag).to_vec()),
            hosts: settings.list(side.hosts).to_vec(),
            checks_address: side.skips_address.is_some_and(|flag| !settings.bool(flag)),
            client_cert_auth: settings.bool(side.client_cert_auth),
            auto: settings.bool(side.auto),
            years: u32::try_from(years).unwrap_or(u32::MAX),
            suites: settings.list(&security::CIPHER_SUITES).to_vec(),
            versions: (
                version(&security::TLS_MIN_VERSION, TlsVersion::Tls12),
                version(&security::TLS_MAX_VERSION, TlsVersion::Tls13),
            ),
        }
    }

    /// The certificate, if one is given.
    #[must_use]
    pub fn certificate(&self) -> Option<&Path> {
        (!self.certificate.is_empty()).then(|| Path::new(&self.certificate))
    }

    /// The file of the trusted authorities, if one is given.
    #[must_use]
    pub fn trusted_ca(&self) -> Option<&Path> {
        (!self.trusted_ca.is_empty()).then(|| Path::new(&self.trusted_ca))
    }

    /// Whether a certificate or a key is given.
    #[must_use]
    pub fn is_given(&self) -> bool {
        !self.certificate.is_empty() || !self.key.is_empty()
    }

    /// Whether listeners can use TLS: a certificate is given or will be created.
    #[must_use]
    pub fn can_listen(&self) -> bool {
        self.auto || self.is_given()
    }

    /// The files named by the flags.
    ///
    /// # Errors
    /// If the flags contradict each other. The texts are etcd's.
    pub fn files(&self) -> Result<TlsFiles, TlsError> {
        let path = |text: &String| (!text.is_empty()).then(|| text.into());
        let files = TlsFiles::from_flags(
            &self.certificate,
            &self.key,
            &self.client_certificate,
            &self.client_key,
        )?;
        Ok(self.with_versions(TlsFiles {
            trusted_ca: path(&self.trusted_ca),
            client_cert_auth: self.client_cert_auth,
            allowed: Allowed::from_lists(self.names.clone(), self.hosts.clone())?,
            revoked: path(&self.revoked),
            check_caller_address: self.checks_address,
            ..files
        }))
    }

    /// The self-signed certificate in `directory`, created if it is missing, for listeners on these
    /// URLs. Callers then need no certificate.
    ///
    /// # Errors
    /// If the files cannot be created, or the flags require certificates of callers.
    pub fn make(&self, directory: &Path, urls: &[&Url]) -> Result<TlsFiles, TlsError> {
        if self.client_cert_auth {
            return Err(TlsError::NoAuthority);
        }
        let host = |url: &&Url| Some(url.host_port().ok()?.0.to_owned());
        let hosts = urls.iter().filter_map(host);
        let hosts: Vec<String> = hosts.filter(|host| !host.is_empty()).collect();
        let made = make_self_signed(SelfSigned {
            directory,
            hosts: &hosts,
            years: self.years,
        });
        made.map(|files| self.with_versions(files))
    }

    fn with_versions(&self, files: TlsFiles) -> TlsFiles {
        TlsFiles {
            suites: self.suites.clone(),
            version_min: self.versions.0,
            version_max: self.versions.1,
            ..files
        }
    }
}
