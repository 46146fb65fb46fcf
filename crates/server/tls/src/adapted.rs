//! Adapts certificates for webpki, so that it accepts the ones that etcd accepts.
//!
//! webpki gets a copy without what it would reject. Everything else in the copy is unchanged.
//! - A leaf may have version 1, which `openssl x509 -req` makes, or be an authority too (`CA:TRUE`),
//!   which `openssl req -x509` makes. Whether it may sign others does not matter for its identity.
//! - Any certificate may mark its policies as critical. No policy is required here, so they restrict
//!   nothing. Critical `policyConstraints`, which could require one, are still rejected.
//!
//! Invariant: signatures are verified over the bytes that were signed, never over the copy.

use der::asn1::AnyRef;
use der::{Decode as _, Encode as _, Tag, TagNumber, Tagged as _};
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm,
};

/// The identifiers of `certificatePolicies`, `policyMappings` and `inhibitAnyPolicy`.
const POLICIES: [&[u8]; 3] = [&[0x55, 0x1d, 32], &[0x55, 0x1d, 33], &[0x55, 0x1d, 54]];
/// The identifier of `basicConstraints`.
const BASIC_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 19];
/// The first and the last field of the signed part.
const VERSION: Tag = field(0);
const EXTENSIONS: Tag = field(3);

const fn field(number: u32) -> Tag {
    Tag::ContextSpecific {
        constructed: true,
        number: TagNumber(number),
    }
}

/// A certificate for webpki.
#[derive(Debug)]
pub(crate) struct Adapted<'a> {
    /// The certificate, or the adapted copy.
    pub(crate) certificate: CertificateDer<'a>,
    /// The signed part, if this is a copy.
    signed: Option<Signed>,
}

/// The signed part of a certificate, and its adapted copy.
#[derive(Debug)]
struct Signed {
    copy: Vec<u8>,
    original: Vec<u8>,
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
        let message = signed.map_or(message, |signed| &signed.original);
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
fn copy_of(shown: &[u8], place: Place) -> Option<Adapted<'static>> {
    let mut parts = Vec::<AnyRef<'_>>::from_der(shown).ok()?;
    let original = parts.first()?.to_der().ok()?;
    let fields = Vec::<AnyRef<'_>>::from_der(&original).ok()?;
    let (version, fields) = match fields.split_first()? {
        (first, rest) if first.tag() == VERSION => (u8::from_der(first.value()).ok()?, rest),
        _ => (0, &fields[..]),
    };
    // Serial number, signature algorithm, issuer, validity, subject and public key.
    let (facts, rest) = fields.split_first_chunk::<6>()?;
    let is_extensions = |field: &AnyRef<'_>| field.tag() == EXTENSIONS;
    let extensions = match (version, rest) {
        (2, [last]) if is_extensions(last) => Some(supported(last.value(), place)?),
        (0 | 1, _) if place == Place::Leaf && !rest.iter().any(is_extensions) => None,
        // A field that may restrict the certificate must not be dropped.
        _ => return None,
    };
    let version = 2_u8.to_der().ok()?;
    let mut fields = vec![AnyRef::new(VERSION, &version).ok()?];
    fields.extend(facts);
    if let Some(extensions) = &extensions {
        fields.push(AnyRef::new(EXTENSIONS, extensions).ok()?);
    }
    let copy = fields.to_der().ok()?;
    parts[0] = AnyRef::from_der(&copy).ok()?;
    Some(Adapted {
        certificate: parts.to_der().ok()?.into(),
        signed: Some(Signed { copy, original }),
    })
}

/// The extensions without those that webpki would reject; `None` if it takes all.
fn supported(extensions: &[u8], place: Place) -> Option<Vec<u8>> {
    let mut extensions = Vec::<Vec<AnyRef<'_>>>::from_der(extensions).ok()?;
    let count = extensions.len();
    let is_dropped = |id: &AnyRef<'_>| {
        POLICIES.contains(&id.value()) || (place == Place::Leaf && id.value() == BASIC_CONSTRAINTS)
    };
    extensions.retain(|extension| !extension.first().is_some_and(is_dropped));
    (extensions.len() < count).then(|| extensions.to_der().ok())?
}
