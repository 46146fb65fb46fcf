//! Verifies the certificates of servers and clients: first the chain, then the names that flags
//! allow.

use crate::adapted::Adapted;
use crate::authorities::Authorities;
use crate::certificate::Facts;
use crate::error::{TlsError, rustls_error};
use crate::files::{Allowed, TlsFiles};
use crate::trust::Usage;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use std::sync::Arc;
use webpki::EndEntityCert;

/// The verifier for clients; `None` if they need no certificate.
pub(crate) fn client_verifier(
    files: &TlsFiles,
    provider: &CryptoProvider,
) -> Result<Option<Verifier>, TlsError> {
    match (&files.trusted_ca, files.client_cert_auth) {
        (Some(_), _) => Verifier::new(files, provider).map(Some),
        // Anybody can get a certificate from the authorities of the system.
        (None, true) => Err(TlsError::NoAuthority),
        (None, false) => Ok(None),
    }
}

/// The verifier for servers.
pub(crate) fn server_verifier(
    files: &TlsFiles,
    provider: &CryptoProvider,
) -> Result<Arc<dyn ServerCertVerifier>, TlsError> {
    if files.skip_server_verification {
        return Ok(Arc::new(AcceptAny));
    }
    Ok(Arc::new(Verifier::new(files, provider)?))
}

/// Verifies servers and clients.
#[derive(Clone, Debug)]
pub(crate) struct Verifier {
    authorities: Arc<Authorities>,
    /// The names of the authorities, which a server sends so that clients can choose a certificate.
    names: Vec<DistinguishedName>,
    allowed: Allowed,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    fn new(files: &TlsFiles, provider: &CryptoProvider) -> Result<Verifier, TlsError> {
        Ok(Verifier {
            authorities: Arc::new(Authorities::open(files.trusted_ca.as_deref())?),
            names: Vec::new(),
            allowed: files.allowed.clone(),
            algorithms: provider.signature_verification_algorithms,
        })
    }

    /// The verifier for one client. rustls borrows the names, so they cannot change under it.
    pub(crate) fn for_handshake(&self) -> Arc<dyn ClientCertVerifier> {
        Arc::new(Verifier {
            names: self.authorities.current().names(),
            ..self.clone()
        })
    }

    /// Checks the names in a certificate whose chain is verified.
    fn check_allowed(&self, certificate: &CertificateDer<'_>) -> Result<(), Error> {
        let good = match &self.allowed {
            Allowed::Any => true,
            Allowed::CommonNames(names) => {
                let facts = Facts::read(certificate).ok_or(CertificateError::BadEncoding)?;
                names.contains(&facts.common_name)
            }
            Allowed::Hosts(hosts) => hosts.iter().any(|host| {
                ServerName::try_from(host.as_str())
                    .is_ok_and(|name| check_name(certificate, &name).is_ok())
            }),
        };
        // This error sends the alert that etcd sends, "bad certificate".
        good.then_some(())
            .ok_or(CertificateError::NotValidForName.into())
    }
}

/// Checks that a certificate is for this host.
fn check_name(certificate: &CertificateDer<'_>, name: &ServerName<'_>) -> Result<(), Error> {
    let leaf = Adapted::leaf(certificate);
    let checked = EndEntityCert::try_from(&leaf.certificate)
        .and_then(|certificate| certificate.verify_is_valid_for_subject_name(name));
    match (checked, name) {
        (Err(_), ServerName::DnsName(name)) if is_in_short_wildcard(certificate, name.as_ref()) => {
            Ok(())
        }
        (checked, _) => checked.map_err(rustls_error),
    }
}

/// Whether a host matches a wildcard with only one label, like `*.lan`. webpki never matches those,
/// because a public one would cover everybody's hosts; Go does.
fn is_in_short_wildcard(certificate: &CertificateDer<'_>, host: &str) -> bool {
    let host = host.trim_suffix('.');
    let Some((first, domain)) = host.split_once('.') else {
        return false;
    };
    let facts = Facts::read(certificate).unwrap_or_default();
    let mut patterns = facts.dns_names.iter().map(|name| name.strip_prefix("*."));
    !first.is_empty()
        && !domain.contains('.')
        && patterns.any(|pattern| pattern.is_some_and(|it| it.eq_ignore_ascii_case(domain)))
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.names
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let algorithms = self.algorithms.all;
        self.authorities
            .current()
            .check(certificate, between, now, Usage::Client, algorithms)?;
        self.check_allowed(certificate)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let certificate = Adapted::leaf(certificate).certificate;
        verify_tls12_signature(message, &certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let certificate = Adapted::leaf(certificate).certificate;
        verify_tls13_signature(message, &certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let algorithms = self.algorithms.all;
        self.authorities
            .current()
            .check(certificate, between, now, Usage::Server, algorithms)?;
        check_name(certificate, name)?;
        self.check_allowed(certificate)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        ClientCertVerifier::verify_tls12_signature(self, message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        ClientCertVerifier::verify_tls13_signature(self, message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Accepts any certificate of a server, as etcd does between members with self-signed ones. This
/// protects against eavesdropping, not against impostors.
///
/// The handshake signature proves that the server has the certificate's key, which means nothing if
/// any certificate is accepted. So it is not verified.
#[derive(Debug)]
struct AcceptAny;

impl ServerCertVerifier for AcceptAny {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![
            SignatureScheme::ECDSA_NISTP256_SHA256,
            SignatureScheme::ECDSA_NISTP384_SHA384,
            SignatureScheme::ECDSA_NISTP521_SHA512,
            SignatureScheme::ED25519,
            SignatureScheme::RSA_PSS_SHA256,
            SignatureScheme::RSA_PSS_SHA384,
            SignatureScheme::RSA_PSS_SHA512,
            SignatureScheme::RSA_PKCS1_SHA256,
            SignatureScheme::RSA_PKCS1_SHA384,
            SignatureScheme::RSA_PKCS1_SHA512,
        ]
    }
}
