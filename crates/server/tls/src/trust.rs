//! Verifies certificate chains against the trusted authorities, from a file or from the system.
//!
//! webpki builds the path to a trusted certificate. It does not check that certificate itself, so
//! this does, as Go does: whether it may sign others, for which usage, and whether it is valid now.
//! A leaf certificate that is trusted itself needs no path.

use crate::adapted::{Adapted, OverOriginal};
use crate::error::{TlsError, refused, rustls_error};
use crate::pair::certificates;
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, TrustAnchor, UnixTime};
use rustls::{CertificateError, DistinguishedName, Error};
use std::path::Path;
use webpki::{
    EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeIdIter, KeyUsage,
    RequiredEkuNotFoundContext, VerifiedPath,
};
use x509_parser::prelude::{ASN1Time, ExtendedKeyUsage, FromDer as _, Validity, X509Certificate};
use x509_parser::public_key::PublicKey;

/// The smallest RSA key that the TLS library accepts.
const RSA_BITS_MIN: usize = 2048;
/// The object identifier of the usage that allows every usage.
const ANY_USAGE: &[usize] = &[2, 5, 29, 37, 0];

/// The usage that a certificate is checked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Usage {
    /// To authenticate a server.
    Server,
    /// To authenticate a client.
    Client,
}

/// The trusted certificates.
#[derive(Debug, Default)]
pub(crate) struct Trusted {
    certificates: Vec<CertificateDer<'static>>,
    /// The same certificates, as webpki takes them.
    anchors: Vec<TrustAnchor<'static>>,
    /// The constraints of each certificate.
    constraints: Vec<Constraints>,
}

/// When and for what a certificate is valid.
#[derive(Clone, Debug)]
struct Constraints {
    validity: Validity,
    for_servers: bool,
    for_clients: bool,
    may_sign: bool,
    /// The size of an RSA key.
    key_bits: Option<usize>,
}

impl Trusted {
    /// Reads the certificates in a file, or those of the system, which `SSL_CERT_FILE` and
    /// `SSL_CERT_DIR` replace.
    pub(crate) fn read(file: Option<&Path>) -> Result<Trusted, TlsError> {
        let mut trusted = Trusted::default();
        let Some(path) = file else {
            let found = rustls_native_certs::load_native_certs();
            for error in found.errors {
                tracing::warn!(%error, "failed to read authorities of the system");
            }
            for certificate in found.certs {
                // A system has many authorities, and some have kinds of keys that are not
                // supported.
                let _ = trusted.add(certificate);
            }
            return Ok(trusted);
        };
        let wrong = |reason| TlsError::Contents {
            path: path.to_owned(),
            reason,
        };
        for (at, certificate) in certificates(path)?.into_iter().enumerate() {
            trusted
                .add(certificate)
                .map_err(|error| wrong(format!("certificate {}: {error}", at + 1)))?;
        }
        for weakness in trusted.constraints.iter().filter_map(Constraints::weakness) {
            tracing::warn!(path = %path.display(), "a trusted certificate is ignored: {weakness}");
        }
        if trusted.certificates.is_empty() {
            return Err(wrong("it contains no certificate in PEM form".into()));
        }
        Ok(trusted)
    }

    fn add(&mut self, certificate: CertificateDer<'static>) -> Result<(), String> {
        let constraints = Constraints::read(&certificate).ok_or("it cannot be read")?;
        let anchor = webpki::anchor_from_trusted_cert(&certificate);
        let anchor = anchor.map_err(|error| error.to_string())?.to_owned();
        self.anchors.push(anchor);
        self.constraints.push(constraints);
        self.certificates.push(certificate);
        Ok(())
    }

    /// The subjects, which a server sends so that clients can choose a certificate.
    pub(crate) fn names(&self) -> Vec<DistinguishedName> {
        let names = self.anchors.iter().map(|anchor| &anchor.subject);
        names
            .map(|name| DistinguishedName::in_sequence(name))
            .collect()
    }

    /// Verifies the leaf certificate of the other end, with the intermediate certificates that it
    /// sent.
    pub(crate) fn check(
        &self,
        shown: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        now: UnixTime,
        usage: Usage,
        algorithms: &[&'static dyn SignatureVerificationAlgorithm],
    ) -> Result<(), Error> {
        let constraints = Constraints::read(shown).ok_or(CertificateError::BadEncoding)?;
        if let Some(weakness) = constraints.weakness() {
            return Err(refused(weakness));
        }
        if self.certificates.contains(shown) {
            return constraints.check(now, usage);
        }
        let mut chain = vec![Adapted::leaf(shown)];
        chain.extend(between.iter().map(Adapted::intermediate));
        let chain = &chain[..];
        let between = Vec::from_iter(chain[1..].iter().map(|one| one.certificate.clone()));
        let over_original = |&algorithm| OverOriginal { algorithm, chain };
        let algorithms = Vec::from_iter(algorithms.iter().map(over_original));
        let algorithms: Vec<&dyn SignatureVerificationAlgorithm> =
            algorithms.iter().map(|algorithm| algorithm as _).collect();
        let known = |path: &VerifiedPath<'_>| {
            let mut trusted = self.anchors.iter().zip(&self.constraints);
            let good = trusted.any(|(anchor, constraints)| {
                anchor == path.anchor()
                    && constraints.may_sign
                    && constraints.check(now, usage).is_ok()
            });
            good.then_some(()).ok_or(webpki::Error::UnknownIssuer)
        };
        EndEntityCert::try_from(&chain[0].certificate)
            .and_then(|certificate| {
                let path = certificate.verify_for_usage(
                    &algorithms,
                    &self.anchors,
                    &between,
                    now,
                    usage,
                    None,
                    Some(&known),
                );
                path.map(drop)
            })
            .map_err(rustls_error)
    }
}

impl Constraints {
    /// Reads the constraints of a certificate; `None` if it is malformed.
    fn read(der: &[u8]) -> Option<Constraints> {
        let (_, certificate) = X509Certificate::from_der(der).ok()?;
        let usages = certificate.extended_key_usage().ok()?;
        let allows = |chosen: fn(&ExtendedKeyUsage<'_>) -> bool| {
            usages
                .as_ref()
                .is_none_or(|usages| usages.value.any || chosen(usages.value))
        };
        let constraints = certificate.basic_constraints().ok()?;
        // Before version 3, a certificate could not say this.
        let is_authority = constraints.map_or(certificate.version.0 < 2, |it| it.value.ca);
        let uses = certificate.key_usage().ok()?;
        let key_bits = match certificate.public_key().parsed() {
            Ok(PublicKey::RSA(key)) => Some(key.key_size()),
            _ => None,
        };
        Some(Constraints {
            validity: certificate.validity().clone(),
            for_servers: allows(|usages| usages.server_auth),
            for_clients: allows(|usages| usages.client_auth),
            may_sign: is_authority && uses.is_none_or(|uses| uses.value.key_cert_sign()),
            key_bits,
        })
    }

    fn check(&self, now: UnixTime, usage: Usage) -> Result<(), Error> {
        let now = i64::try_from(now.as_secs()).ok();
        let now = now.and_then(|now| ASN1Time::from_timestamp(now).ok());
        if !now.is_some_and(|now| self.validity.is_valid_at(now)) {
            return Err(CertificateError::Expired.into());
        }
        let good = match usage {
            Usage::Server => self.for_servers,
            Usage::Client => self.for_clients,
        };
        good.then_some(())
            .ok_or(CertificateError::InvalidPurpose.into())
    }

    /// Why the certificate cannot be used here, if that is so.
    fn weakness(&self) -> Option<String> {
        let bits = self.key_bits.filter(|bits| *bits < RSA_BITS_MIN)?;
        Some(format!(
            "its RSA key has {bits} bits: make one with {RSA_BITS_MIN} or more, or an ECDSA key"
        ))
    }
}

/// As in Go, a certificate without any usage is valid for all, and so is one with "any usage".
impl ExtendedKeyUsageValidator for Usage {
    fn validate(&self, named: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        let required = match self {
            Usage::Server => KeyUsage::server_auth(),
            Usage::Client => KeyUsage::client_auth(),
        };
        let mut present = Vec::new();
        for id in named {
            let id = id?.to_decoded_oid();
            if id == ANY_USAGE || id.iter().copied().eq(required.oid_values()) {
                return Ok(());
            }
            present.push(id);
        }
        if present.is_empty() {
            return Ok(());
        }
        let context = RequiredEkuNotFoundContext { required, present };
        Err(webpki::Error::RequiredEkuNotFoundContext(context))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use der::asn1::{AnyRef, BitStringRef};
    use der::{Decode, Encode as _};
    use rcgen::{
        BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose as Purpose, IsCa,
        Issuer, KeyPair, KeyUsagePurpose, SigningKey as _, date_time_ymd,
    };
    use std::time::Duration;

    const CA: IsCa = IsCa::Ca(BasicConstraints::Unconstrained);
    /// 1 January 2026 and 2036. The certificates are valid from 2020 to 2030.
    const NOW: u64 = 1_767_225_600;
    const LATER: u64 = 2_082_758_400;

    fn params(name: &str, is_ca: IsCa) -> CertificateParams {
        let mut params = CertificateParams::new(vec!["m.example".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_before = date_time_ymd(2020, 1, 1);
        params.not_after = date_time_ymd(2030, 1, 1);
        params.is_ca = is_ca;
        params
    }

    /// A self-signed certificate.
    fn alone(params: CertificateParams) -> (Issuer<'static, KeyPair>, CertificateDer<'static>) {
        let key = KeyPair::generate().unwrap();
        let certificate = params.self_signed(&key).unwrap();
        (Issuer::new(params, key), certificate.der().clone())
    }

    fn issue(params: &CertificateParams, by: &Issuer<'_, KeyPair>) -> CertificateDer<'static> {
        let key = KeyPair::generate().unwrap();
        params.signed_by(&key, by).unwrap().der().clone()
    }

    /// The certificate in version 1: without a version and extensions.
    fn in_version_1(
        certificate: &CertificateDer<'_>,
        by: &Issuer<'_, KeyPair>,
    ) -> CertificateDer<'static> {
        let parts = <Vec<AnyRef<'_>> as Decode>::from_der(certificate).unwrap();
        let fields: Vec<AnyRef<'_>> = parts[0].decode_as().unwrap();
        let signed = fields[1..7].to_vec().to_der().unwrap();
        let signature = by.key().sign(&signed).unwrap();
        let signature = BitStringRef::from_bytes(&signature)
            .unwrap()
            .to_der()
            .unwrap();
        let any = |bytes| <AnyRef<'_> as Decode>::from_der(bytes).unwrap();
        let parts = vec![any(&signed), parts[1], any(&signature)];
        parts.to_der().unwrap().into()
    }

    fn check(
        trusted: &[&CertificateDer<'static>],
        shown: &[&CertificateDer<'static>],
        now: u64,
        usage: Usage,
    ) -> Result<(), Error> {
        let mut all = Trusted::default();
        for certificate in trusted {
            all.add((*certificate).clone()).unwrap();
        }
        let between: Vec<_> = shown[1..].iter().map(|&der| der.clone()).collect();
        let now = UnixTime::since_unix_epoch(Duration::from_secs(now));
        let provider = crate::suites::provider(&crate::TlsFiles::default()).unwrap();
        let algorithms = provider.signature_verification_algorithms.all;
        all.check(shown[0], &between, now, usage, algorithms)
    }

    fn is_unknown(result: Result<(), Error>) -> bool {
        matches!(
            result,
            Err(Error::InvalidCertificate(
                CertificateError::UnknownIssuer | CertificateError::BadSignature
            ))
        )
    }

    fn is_expired(result: Result<(), Error>) -> bool {
        matches!(
            result,
            Err(Error::InvalidCertificate(
                CertificateError::Expired | CertificateError::ExpiredContext { .. }
            ))
        )
    }

    #[test]
    fn a_self_signed_certificate_is_accepted_if_it_is_trusted() {
        for is_ca in [CA, IsCa::NoCa, IsCa::ExplicitNoCa] {
            let (_, own) = alone(params("m", is_ca));
            let (_, other) = alone(params("m", is_ca));
            for usage in [Usage::Server, Usage::Client] {
                assert_eq!(check(&[&own], &[&own], NOW, usage), Ok(()));
                assert!(is_unknown(check(&[&other], &[&own], NOW, usage)));
                assert!(is_expired(check(&[&own], &[&own], LATER, usage)));
            }
        }
    }

    #[test]
    fn a_trusted_certificate_needs_no_issuer() {
        let (authority, _) = alone(params("authority", CA));
        let mut for_servers = params("m", IsCa::NoCa);
        for_servers.extended_key_usages = vec![Purpose::ServerAuth];
        let own = issue(&for_servers, &authority);
        assert_eq!(check(&[&own], &[&own], NOW, Usage::Server), Ok(()));
        assert!(is_expired(check(&[&own], &[&own], LATER, Usage::Server)));
        assert_eq!(
            check(&[&own], &[&own], NOW, Usage::Client),
            Err(CertificateError::InvalidPurpose.into())
        );
    }

    #[test]
    fn an_authority_may_be_a_leaf() {
        let (authority, root) = alone(params("authority", CA));
        let own = issue(&params("m", CA), &authority);
        let (_, other) = alone(params("authority", CA));
        assert_eq!(check(&[&root], &[&own], NOW, Usage::Client), Ok(()));
        assert!(is_unknown(check(&[&other], &[&own], NOW, Usage::Client)));
        assert!(is_expired(check(&[&root], &[&own], LATER, Usage::Client)));
    }

    #[test]
    fn version_1_is_accepted_for_a_leaf_and_not_for_an_intermediate() {
        let (authority, root) = alone(params("authority", CA));
        let old = in_version_1(&issue(&params("m", IsCa::NoCa), &authority), &authority);
        assert_eq!(check(&[&root], &[&old], NOW, Usage::Client), Ok(()));
        assert!(is_expired(check(&[&root], &[&old], LATER, Usage::Client)));
        let (stranger, _) = alone(params("authority", CA));
        let forged = in_version_1(&issue(&params("m", IsCa::NoCa), &stranger), &stranger);
        assert!(is_unknown(check(&[&root], &[&forged], NOW, Usage::Client)));

        let between = params("between", CA);
        let key = KeyPair::generate().unwrap();
        let middle = between.signed_by(&key, &authority).unwrap().der().clone();
        let middle_issuer = Issuer::new(between, key);
        let leaf = issue(&params("m", IsCa::NoCa), &middle_issuer);
        assert_eq!(
            check(&[&root], &[&leaf, &middle], NOW, Usage::Client),
            Ok(())
        );
        let middle = in_version_1(&middle, &authority);
        assert!(check(&[&root], &[&leaf, &middle], NOW, Usage::Client).is_err());
    }

    #[test]
    fn a_changed_certificate_is_rejected_whatever_its_form() {
        let (authority, root) = alone(params("authority", CA));
        let own = issue(&params("m", CA), &authority);
        for shown in [in_version_1(&own, &authority), own] {
            for at in 0..shown.len() {
                let mut changed = shown.to_vec();
                changed[at] ^= 1;
                let changed = CertificateDer::from(changed);
                let result = check(&[&root], &[&changed], NOW, Usage::Client);
                assert!(result.is_err(), "byte {at}");
            }
        }
    }

    #[test]
    fn usages_are_enforced_and_any_usage_includes_all() {
        let (authority, root) = alone(params("authority", CA));
        let with = |usages: &[Purpose]| {
            let mut params = params("m", IsCa::NoCa);
            params.extended_key_usages = usages.to_vec();
            let own = issue(&params, &authority);
            let good = |usage| check(&[&root], &[&own], NOW, usage).is_ok();
            (good(Usage::Server), good(Usage::Client))
        };
        assert_eq!(with(&[]), (true, true));
        assert_eq!(with(&[Purpose::Any]), (true, true));
        assert_eq!(with(&[Purpose::ServerAuth]), (true, false));
        assert_eq!(with(&[Purpose::ClientAuth]), (false, true));
        assert_eq!(with(&[Purpose::CodeSigning]), (false, false));
    }

    #[test]
    fn a_trusted_certificate_signs_others_only_if_it_is_an_authority() {
        let mut no_signing = params("authority", CA);
        no_signing.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        let mut expired = params("authority", CA);
        expired.not_after = date_time_ymd(2025, 1, 1);
        for params_of_it in [params("authority", IsCa::ExplicitNoCa), no_signing, expired] {
            let (authority, root) = alone(params_of_it);
            let own = issue(&params("m", IsCa::NoCa), &authority);
            assert!(is_unknown(check(&[&root], &[&own], NOW, Usage::Client)));
        }
    }
}
