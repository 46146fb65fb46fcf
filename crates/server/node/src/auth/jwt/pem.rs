//! Reads keys in PEM form: private ones in PKCS#1, PKCS#8 and SEC 1, public ones in PKCS#1, PKIX
//! and certificates.
//!
//! As in Go, the contents count and not the label. The parameters that `openssl ecparam -genkey`
//! writes before a key are skipped.

use super::method::KeyType;
use pkcs8::der::Decode as _;
use pkcs8::spki::{AlgorithmIdentifierRef, SubjectPublicKeyInfoRef};
use pkcs8::{ObjectIdentifier, PrivateKeyInfoRef};
use sec1::{EcParameters, EcPrivateKey};
use x509_parser::pem::Pem;
use x509_parser::prelude::{FromDer as _, X509Certificate};

const RSA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1");
const ED25519: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.101.112");
const P256: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.3.1.7");
const P384: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.132.0.34");
const P521: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.132.0.35");

/// The DER tag and length before the 32 bytes of an Ed25519 key.
const ED25519_PREFIX: [u8; 2] = [0x04, 32];

/// A private key.
pub(super) struct PrivateKey {
    pub(super) key_type: KeyType,
    /// PKCS#1 for RSA, SEC 1 for ECDSA, and the seed for Ed25519.
    pub(super) secret: Vec<u8>,
}

/// A public key.
pub(super) struct PublicKey {
    pub(super) key_type: KeyType,
    /// PKCS#1 for RSA; otherwise the point.
    pub(super) bytes: Vec<u8>,
    pub(super) is_certificate: bool,
}

/// The first block of a file, its parameters apart.
///
/// # Errors
/// What is wrong, and what to do.
pub(super) fn first_block(text: &[u8]) -> Result<Pem, String> {
    if text.windows(9).any(|window| window == b"ENCRYPTED") {
        let reason = "the key is encrypted, which is not supported: decrypt it with `openssl pkey -in \
                      FILE -out NEW`";
        return Err(reason.to_owned());
    }
    Pem::iter_from_buffer(text)
        .filter_map(Result::ok)
        .find(|block| block.label != "EC PARAMETERS")
        .ok_or_else(|| "it contains no key in PEM form".to_owned())
}

/// The private key of a block.
pub(super) fn private_key(block: &Pem) -> Option<PrivateKey> {
    let der = &block.contents;
    if let Ok(key) = PrivateKeyInfoRef::from_der(der) {
        let (key_type, secret) = (type_of(&key.algorithm), key.private_key.as_bytes());
        return match key_type {
            KeyType::Ed25519 => new(key_type, secret.strip_prefix(&ED25519_PREFIX)?),
            _ => new(key_type, secret),
        };
    }
    if let Ok(key) = EcPrivateKey::from_der(der) {
        let curve = key.parameters.and_then(EcParameters::named_curve);
        return new(curve.map_or(KeyType::Other, type_of_curve), der);
    }
    (block.label == "RSA PRIVATE KEY").then(|| new(KeyType::Rsa, der))?
}

/// The public key of a block.
pub(super) fn public_key(block: &Pem) -> Option<PublicKey> {
    let der = &block.contents;
    let certificate = X509Certificate::from_der(der).ok();
    let info = match &certificate {
        Some((_, certificate)) => certificate.public_key().raw,
        None => der,
    };
    let (key_type, bytes) = match SubjectPublicKeyInfoRef::from_der(info) {
        Ok(key) => (type_of(&key.algorithm), key.subject_public_key.raw_bytes()),
        Err(_) if block.label == "RSA PUBLIC KEY" => (KeyType::Rsa, der.as_slice()),
        Err(_) => return None,
    };
    Some(PublicKey {
        key_type,
        bytes: bytes.to_vec(),
        is_certificate: certificate.is_some(),
    })
}

fn new(key_type: KeyType, secret: &[u8]) -> Option<PrivateKey> {
    Some(PrivateKey {
        key_type,
        secret: secret.to_vec(),
    })
}

fn type_of(algorithm: &AlgorithmIdentifierRef<'_>) -> KeyType {
    match algorithm.oid {
        RSA => KeyType::Rsa,
        ED25519 => KeyType::Ed25519,
        sec1::ALGORITHM_OID => algorithm
            .parameters_oid()
            .map_or(KeyType::Other, type_of_curve),
        _ => KeyType::Other,
    }
}

fn type_of_curve(curve: ObjectIdentifier) -> KeyType {
    match curve {
        P256 => KeyType::P256,
        P384 => KeyType::P384,
        P521 => KeyType::P521,
        _ => KeyType::Other,
    }
}
