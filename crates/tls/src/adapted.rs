//! Adapts certificates for webpki, so that it accepts the ones that etcd accepts.
//!
//! webpki gets a copy without what it would reject. Everything else in the copy is unchanged.
//! - A leaf may have version 1, which `openssl x509 -req` makes, or be an authority too (`CA:TRUE`),
//!   which `openssl req -x509` makes. Whether it may sign others does not matter for its identity.
//! - Any certificate may mark its policies as critical. No policy is required here, so they restrict
//!   nothing. Critical `policyConstraints`, which could require one, are still rejected.
//!
//! Invariant: signatures are verified over the bytes that were signed, never over the copy.

use crate::certificate::{BASIC_CONSTRAINTS, EXTENSIONS, VERSION};
use crate::der::{INTEGER, OID, SEQUENCE, Values, write};
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm,
};

/// The identifiers of `certificatePolicies`, `policyMappings` and `inhibitAnyPolicy`.
const POLICIES: [&[u8]; 3] = [&[0x55, 0x1d, 32], &[0x55, 0x1d, 33], &[0x55, 0x1d, 54]];

/// A certificate for webpki.
#[derive(Debug)]
pub(crate) struct Adapted<'a> {
    /// The certificate, or the adapted copy.
    pub(crate) certificate: CertificateDer<'a>,
    /// The signed part, if this is a copy.
    signed: Option<Signed<'a>>,
}

/// The signed part of a certificate, and its adapted copy.
#[derive(Debug)]
struct Signed<'a> {
    copy: Vec<u8>,
    original: &'a [u8],
}

/// The place of a certificate in its chain.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Leaf,
    Intermediate,
}

impl<'a> Adapted<'a> {
    /// Adapts the certificate of the other end.
    pub(crate) fn leaf(shown: &'a CertificateDer<'a>) -> Adapted<'a> {
        Adapted::new(shown, Place::Leaf)
    }

    /// Adapts a certificate between the leaf and an authority.
    pub(crate) fn intermediate(shown: &'a CertificateDer<'a>) -> Adapted<'a> {
        Adapted::new(shown, Place::Intermediate)
    }

    /// A malformed certificate stays as it is, and webpki rejects it.
    fn new(shown: &'a CertificateDer<'a>, place: Place) -> Adapted<'a> {
        copy_of(shown, place).unwrap_or_else(|| Adapted {
            certificate: CertificateDer::from(shown.as_ref()),
            signed: None,
        })
    }
}

/// Verifies a signature over the original, where webpki passes a copy from the chain.
#[derive(Debug)]
pub(crate) struct OverOriginal<'a> {
    pub(crate) algorithm: &'static dyn SignatureVerificationAlgorithm,
    pub(crate) chain: &'a [Adapted<'a>],
}

impl SignatureVerificationAlgorithm for OverOriginal<'_> {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let mut copies = self.chain.iter().filter_map(|one| one.signed.as_ref());
        let signed = copies.find(|signed| signed.copy == message);
        let message = signed.map_or(message, |signed| signed.original);
        self.algorithm
            .verify_signature(public_key, message, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}

/// The adapted copy; `None` if the certificate needs none or is malformed.
fn copy_of<'a>(shown: &'a CertificateDer<'a>, place: Place) -> Option<Adapted<'a>> {
    let certificate = Values(Values(shown).expect(SEQUENCE)?);
    let (original, signature) = certificate.split_next()?;
    let mut body = Values(Values(original).expect(SEQUENCE)?);
    let version = match body.optional(VERSION) {
        Some(version) => *Values(version).expect(INTEGER)?.last()?,
        None => 0,
    };
    // Serial number, signature algorithm, issuer, validity, subject and public key.
    let start = body.0;
    for _ in 0..6 {
        body.next()?;
    }
    let facts = &start[..start.len() - body.0.len()];
    let extensions = match (version, body.optional(EXTENSIONS)) {
        (2, None) => return None,
        (2, Some(extensions)) => supported(Values(extensions), place)?,
        (0 | 1, None) if place == Place::Leaf => Vec::new(),
        // A field that may restrict the certificate must not be dropped.
        _ => return None,
    };
    let version = write(VERSION, &[&write(INTEGER, &[&[2]])]);
    let copy = write(SEQUENCE, &[&version, facts, &extensions]);
    Some(Adapted {
        certificate: write(SEQUENCE, &[&copy, signature]).into(),
        signed: Some(Signed { copy, original }),
    })
}

/// The extensions without those that webpki would reject; `None` if it takes all.
fn supported(mut extensions: Values<'_>, place: Place) -> Option<Vec<u8>> {
    let mut list = Values(extensions.expect(SEQUENCE)?);
    let count = list.0.len();
    let mut kept = Vec::with_capacity(count);
    while !list.is_empty() {
        let (extension, rest) = list.split_next()?;
        list = Values(rest);
        let id = Values(Values(extension).expect(SEQUENCE)?).expect(OID)?;
        let is_dropped =
            POLICIES.contains(&id) || (place == Place::Leaf && id == BASIC_CONSTRAINTS);
        if !is_dropped {
            kept.extend_from_slice(extension);
        }
    }
    (kept.len() < count).then(|| write(EXTENSIONS, &[&write(SEQUENCE, &[&kept])]))
}
