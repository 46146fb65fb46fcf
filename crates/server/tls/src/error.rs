//! Errors of certificates, settings and handshakes.

use rustls::{CertificateError, Error, OtherError};
use std::path::PathBuf;
use std::sync::Arc;

/// Why certificates are unusable, or a connection failed.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// Only the certificate or only the key was given.
    #[error("KeyFile and CertFile must both be present[key: {key}, cert: {certificate}]")]
    HalfPair {
        /// The path of the key, or an empty text.
        key: String,
        /// The path of the certificate, or an empty text.
        certificate: String,
    },
    /// Only the client certificate or only its key was given.
    #[error(
        "ClientKeyFile and ClientCertFile must both be present or both absent: key: {key}, cert: \
         {certificate}]"
    )]
    HalfClientPair {
        /// The path of the key, or an empty text.
        key: String,
        /// The path of the certificate, or an empty text.
        certificate: String,
    },
    /// A server has no certificate.
    #[error("KeyFile and CertFile are not presented")]
    NoPair,
    /// Callers need a certificate, and no authority is named.
    #[error(
        "client certificates are required, but no authority is named for them: add \
         --trusted-ca-file to --client-cert-auth, or --peer-trusted-ca-file to \
         --peer-client-cert-auth; with auto TLS, give a certificate and a key as well"
    )]
    NoAuthority,
    /// Both common names and host names were given.
    #[error(
        "AllowedCNs and AllowedHostnames are mutually exclusive (cns={names:?}, \
         hostnames={hosts:?})"
    )]
    TwoRules {
        /// The common names.
        names: Vec<String>,
        /// The host names.
        hosts: Vec<String>,
    },
    /// A file cannot be read or written.
    #[error("open {path}: {reason}", path = path.display(), reason = words(error))]
    File {
        /// The path.
        path: PathBuf,
        /// The system's error.
        error: std::io::Error,
    },
    /// A file has the wrong contents.
    #[error("{path}: {reason}", path = path.display())]
    Contents {
        /// The path.
        path: PathBuf,
        /// What is wrong, and what to do.
        reason: String,
    },
    /// The cipher suite is not known.
    #[error("unexpected TLS cipher suite {0:?}")]
    UnknownSuite(String),
    /// Cipher suites were given, but only TLS 1.3 is enabled, which has its own.
    #[error("cipher suites cannot be configured when only TLS1.3 is enabled")]
    SuitesOfTls13,
    /// The range of versions is empty.
    #[error("the minimum TLS version is above the maximum")]
    NoVersion,
    /// Self-signed certificates would be valid for 0 years.
    #[error("selfSignedCertValidity is invalid,it should be greater than 0")]
    NoValidity,
    /// The TLS library rejects the settings.
    #[error("TLS cannot be set up: {0}")]
    Setup(String),
    /// The handshake failed.
    #[error("{reason}", reason = reason_of(.0))]
    Handshake(std::io::Error),
    /// The handshake timed out.
    #[error("TLS handshake: not finished after {0} s")]
    Slow(u64),
    /// The name of the server is invalid.
    #[error("{0:?} is neither a host name nor an address")]
    Name(String),
    /// The client's certificate has DNS names, and none fits the client's address.
    #[error("tls: {address:?} does not match any of DNSNames {names:?}")]
    ElsewhereNames {
        /// The client's address.
        address: String,
        /// The DNS names in the certificate.
        names: Vec<String>,
    },
    /// The client's certificate is for other IP addresses.
    #[error("x509: certificate is valid for {valid}, not {address}")]
    ElsewhereAddresses {
        /// The client's address.
        address: String,
        /// The addresses in the certificate.
        valid: String,
    },
    /// The client's certificate is revoked.
    #[error("transport: certificate serial {0} revoked")]
    Revoked(String),
}

impl TlsError {
    /// Whether the other end closed the connection without an alert.
    #[must_use]
    pub fn is_end(&self) -> bool {
        matches!(self, TlsError::Handshake(error) if error.kind() == std::io::ErrorKind::UnexpectedEof)
    }
}

/// The system's error as Go prints it: in lower case, without the number.
fn words(error: &std::io::Error) -> String {
    let text = error.to_string();
    let text = text.split(" (os error").next().unwrap_or(&text);
    let mut letters = text.chars();
    let first = letters.next();
    first.map_or_else(String::new, |first| {
        first.to_lowercase().chain(letters).collect()
    })
}

/// Why a TLS connection failed. Well-known errors have Go's words.
#[must_use]
pub fn reason_of(error: &std::io::Error) -> String {
    use rustls::{CertificateError as Certificate, Error};
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    let unverified = |why: &str| format!("tls: failed to verify certificate: x509: {why}");
    match inner {
        Some(Error::InvalidCertificate(Certificate::UnknownIssuer)) => {
            unverified("certificate signed by unknown authority")
        }
        // A name that the flags do not allow. The error for a wrong host has a context.
        Some(Error::InvalidCertificate(Certificate::NotValidForName)) => {
            "client certificate authentication failed".to_owned()
        }
        Some(Error::NoCertificatesPresented) => {
            "tls: client didn't provide a certificate".to_owned()
        }
        Some(Error::InvalidCertificate(
            Certificate::Expired | Certificate::ExpiredContext { .. },
        )) => unverified("certificate has expired or is not yet valid"),
        Some(Error::InvalidCertificate(
            Certificate::InvalidPurpose | Certificate::InvalidPurposeContext { .. },
        )) => unverified("certificate specifies an incompatible key usage"),
        Some(Error::InvalidCertificate(Certificate::Other(other))) => other.0.to_string(),
        Some(Error::InvalidMessage(_)) => {
            "tls: first record does not look like a TLS handshake".to_owned()
        }
        Some(other) => said_by_other(&other.to_string()),
        // Layers in between may only have kept the text.
        None => said_by_other(&words(error)),
    }
}

/// Go's text for an alert from the other end. Other texts are returned unchanged.
fn said_by_other(text: &str) -> String {
    let Some(alert) = text.strip_prefix("received fatal alert: ") else {
        return text.to_owned();
    };
    let said = match alert {
        "BadCertificate" => "bad certificate",
        "UnknownCA" => "unknown certificate authority",
        "CertificateExpired" => "expired certificate",
        "CertificateRequired" => "certificate required",
        "CertificateRevoked" => "revoked certificate",
        "CertificateUnknown" => "unknown certificate",
        "UnsupportedCertificate" => "unsupported certificate",
        "AccessDenied" => "access denied",
        "DecryptError" => "error decrypting message",
        "InternalError" => "internal error",
        "NoApplicationProtocol" => "no application protocol",
        "HandshakeFailure" => "handshake failure",
        "ProtocolVersion" => "protocol version not supported",
        other => other,
    };
    format!("remote error: tls: {said}")
}

/// A reason to reject a certificate for which rustls has no error.
struct Refused(String);

/// rustls prints errors in this form.
impl std::fmt::Debug for Refused {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::fmt::Display for Refused {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Refused {}

/// An error with a text of our own.
pub(crate) fn refused(reason: impl Into<String>) -> Error {
    CertificateError::Other(OtherError(Arc::new(Refused(reason.into())))).into()
}

/// The rustls error for one of webpki, so that the other end gets the right alert.
pub(crate) fn rustls_error(error: webpki::Error) -> Error {
    use webpki::Error::*;
    let error = match error {
        CertExpired { time, not_after } => CertificateError::ExpiredContext { time, not_after },
        CertNotValidYet { time, not_before } => {
            CertificateError::NotValidYetContext { time, not_before }
        }
        // Another authority may have the same name.
        UnknownIssuer | InvalidSignatureForPublicKey => CertificateError::UnknownIssuer,
        RequiredEkuNotFoundContext(_) => CertificateError::InvalidPurpose,
        CertNotValidForName(names) => CertificateError::NotValidForNameContext {
            expected: names.expected,
            presented: names.presented,
        },
        UnsupportedSignatureAlgorithmContext(_)
        | UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
            return refused(
                "x509: unsupported signature algorithm: use RSA with 2,048 bits or more, \
                 ECDSA on the curves P-256, P-384 and P-521, or Ed25519, with SHA-256 or longer",
            );
        }
        other => CertificateError::Other(OtherError(Arc::new(other))),
    };
    error.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::AlertDescription;
    use std::io::{Error, ErrorKind};

    #[test]
    fn alerts_have_gos_words() {
        let alert = rustls::Error::AlertReceived(AlertDescription::CertificateRequired);
        let told = "remote error: tls: certificate required";
        assert_eq!(
            reason_of(&Error::new(ErrorKind::InvalidData, alert.clone())),
            told
        );
        let text_alone = Error::new(ErrorKind::InvalidData, alert.to_string());
        assert_eq!(reason_of(&text_alone), told);
        assert_eq!(
            reason_of(&Error::from_raw_os_error(2)),
            "no such file or directory"
        );
    }
}
