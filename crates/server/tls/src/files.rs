//! The TLS settings that flags give, with the paths of the files.

use crate::error::TlsError;
use std::path::PathBuf;

/// A version of TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    /// TLS 1.2.
    Tls12,
    /// TLS 1.3.
    Tls13,
}

/// Which certificates are accepted, of those that a trusted authority has signed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Allowed {
    /// All of them.
    #[default]
    Any,
    /// Those with one of these common names.
    CommonNames(Vec<String>),
    /// Those for one of these host names.
    Hosts(Vec<String>),
}

impl Allowed {
    /// From the two flags, of which only one may be given.
    ///
    /// # Errors
    /// If both are given.
    pub fn from_lists(names: Vec<String>, hosts: Vec<String>) -> Result<Allowed, TlsError> {
        match (names.is_empty(), hosts.is_empty()) {
            (true, true) => Ok(Allowed::Any),
            (false, true) => Ok(Allowed::CommonNames(names)),
            (true, false) => Ok(Allowed::Hosts(hosts)),
            (false, false) => Err(TlsError::TwoRules { names, hosts }),
        }
    }
}

/// A certificate and its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PairFiles {
    /// The certificate, followed by its intermediate certificates.
    pub certificate: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

/// TLS settings for a server, a client or both.
#[derive(Clone, Debug)]
pub struct TlsFiles {
    /// The certificate that is sent to the other end. A client may have none.
    pub pair: Option<PairFiles>,
    /// A separate certificate for outgoing connections.
    pub client_pair: Option<PairFiles>,
    /// The authorities for the other end's certificates. Without them, servers are checked against
    /// those of the system.
    pub trusted_ca: Option<PathBuf>,
    /// Whether clients need a certificate. They also do if `trusted_ca` is set.
    pub client_cert_auth: bool,
    /// Which certificates are accepted.
    pub allowed: Allowed,
    /// The certificate revocation list for clients.
    pub revoked: Option<PathBuf>,
    /// Whether the client's certificate must be for the address that it connects from.
    pub check_caller_address: bool,
    /// Whether any certificate of a server is accepted, because servers use self-signed ones.
    pub skip_server_verification: bool,
    /// The name that the server's certificate must be for, instead of the host.
    pub server_name: Option<String>,
    /// The minimum version.
    pub version_min: TlsVersion,
    /// The maximum version.
    pub version_max: TlsVersion,
    /// The TLS 1.2 cipher suites, by Go's names; all, if empty.
    pub suites: Vec<String>,
}

/// The settings without any flag.
impl Default for TlsFiles {
    fn default() -> TlsFiles {
        TlsFiles {
            pair: None,
            client_pair: None,
            trusted_ca: None,
            client_cert_auth: false,
            allowed: Allowed::Any,
            revoked: None,
            check_caller_address: false,
            skip_server_verification: false,
            server_name: None,
            version_min: TlsVersion::Tls12,
            version_max: TlsVersion::Tls13,
            suites: Vec::new(),
        }
    }
}

impl TlsFiles {
    /// The default settings with this certificate and key.
    #[must_use]
    pub fn new(certificate: PathBuf, key: PathBuf) -> TlsFiles {
        TlsFiles {
            pair: Some(PairFiles { certificate, key }),
            ..TlsFiles::default()
        }
    }

    /// The settings from the paths in flags, which may be empty.
    ///
    /// # Errors
    /// If a certificate or a key is missing, in etcd's words.
    pub fn from_flags(
        certificate: &str,
        key: &str,
        client_certificate: &str,
        client_key: &str,
    ) -> Result<TlsFiles, TlsError> {
        if certificate.is_empty() && key.is_empty() {
            return Ok(TlsFiles::default());
        }
        if certificate.is_empty() || key.is_empty() {
            return Err(TlsError::HalfPair {
                key: key.to_owned(),
                certificate: certificate.to_owned(),
            });
        }
        if client_certificate.is_empty() != client_key.is_empty() {
            return Err(TlsError::HalfClientPair {
                key: client_key.to_owned(),
                certificate: client_certificate.to_owned(),
            });
        }
        let mut files = TlsFiles::new(certificate.into(), key.into());
        files.client_pair = (!client_key.is_empty()).then(|| PairFiles {
            certificate: client_certificate.into(),
            key: client_key.into(),
        });
        Ok(files)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_a_pair_is_rejected_in_etcds_words() {
        let refused = |a, b, c, d| TlsFiles::from_flags(a, b, c, d).unwrap_err().to_string();
        assert_eq!(
            refused("x", "", "", ""),
            "KeyFile and CertFile must both be present[key: , cert: x]"
        );
        assert_eq!(
            refused("x", "y", "z", ""),
            "ClientKeyFile and ClientCertFile must both be present or both absent: key: , cert: z]"
        );
        assert!(
            TlsFiles::from_flags("", "", "z", "")
                .unwrap()
                .pair
                .is_none()
        );
        let files = TlsFiles::from_flags("x", "y", "z", "w").unwrap();
        let client_pair = files.client_pair.unwrap();
        assert_eq!(
            (client_pair.certificate, client_pair.key),
            ("z".into(), "w".into())
        );
    }

    #[test]
    fn two_rules_are_rejected_in_etcds_words() {
        let error = Allowed::from_lists(vec!["a".into()], vec!["b".into()]).unwrap_err();
        assert_eq!(
            error.to_string(),
            r#"AllowedCNs and AllowedHostnames are mutually exclusive (cns=["a"], hostnames=["b"])"#
        );
    }
}
