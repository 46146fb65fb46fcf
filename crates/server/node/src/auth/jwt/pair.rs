//! Checks private and public keys, and converts them to the forms that `jsonwebtoken` takes.
//!
//! The library would only notice an unusable key at the first token, long after start-up.

use super::method::KeyType;
use aws_lc_rs::signature::{
    self as s, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _, ParsedPublicKey, RsaKeyPair,
    VerificationAlgorithm,
};
use jsonwebtoken::{DecodingKey, EncodingKey};
use std::ops::RangeInclusive;
use x509_parser::prelude::FromDer as _;
use x509_parser::public_key::RSAPublicKey;

/// Lengths of the RSA keys that sign and verify.
const RSA_BITS: RangeInclusive<usize> = 2_048..=8_192;

/// The key that signs, and the bytes of its public key; `None` if the secret is invalid.
pub(super) fn private(key_type: KeyType, secret: &[u8]) -> Option<(EncodingKey, Vec<u8>)> {
    let ecdsa = |curve| {
        let pair = EcdsaKeyPair::from_private_key_der(curve, secret).ok()?;
        let key = EncodingKey::from_ec_der(pair.to_pkcs8v1().ok()?.as_ref());
        Some((key, pair.public_key().as_ref().to_vec()))
    };
    match key_type {
        KeyType::Rsa => {
            let pair = RsaKeyPair::from_der(secret).ok()?;
            let key = EncodingKey::from_rsa_der(secret);
            Some((key, pair.public_key().as_ref().to_vec()))
        }
        KeyType::P256 => ecdsa(&s::ECDSA_P256_SHA256_FIXED_SIGNING),
        KeyType::P384 => ecdsa(&s::ECDSA_P384_SHA384_FIXED_SIGNING),
        KeyType::P521 => ecdsa(&s::ECDSA_P521_SHA512_FIXED_SIGNING),
        KeyType::Ed25519 => {
            let pair = Ed25519KeyPair::from_seed_unchecked(secret).ok()?;
            let key = EncodingKey::from_ed_der(pair.to_pkcs8v1().ok()?.as_ref());
            Some((key, pair.public_key().as_ref().to_vec()))
        }
        KeyType::Secret | KeyType::Other => None,
    }
}

/// The key that verifies; `None` if the bytes are invalid.
pub(super) fn public(key_type: KeyType, bytes: &[u8]) -> Option<DecodingKey> {
    let (algorithm, key): (&dyn VerificationAlgorithm, _) = match key_type {
        KeyType::Rsa if RSA_BITS.contains(&RSAPublicKey::from_der(bytes).ok()?.1.key_size()) => (
            &s::RSA_PKCS1_2048_8192_SHA256,
            DecodingKey::from_rsa_der(bytes),
        ),
        KeyType::P256 => (&s::ECDSA_P256_SHA256_FIXED, DecodingKey::from_ec_der(bytes)),
        KeyType::P384 => (&s::ECDSA_P384_SHA384_FIXED, DecodingKey::from_ec_der(bytes)),
        KeyType::P521 => (&s::ECDSA_P521_SHA512_FIXED, DecodingKey::from_ec_der(bytes)),
        KeyType::Ed25519 => (&s::ED25519, DecodingKey::from_ed_der(bytes)),
        KeyType::Rsa | KeyType::Secret | KeyType::Other => return None,
    };
    ParsedPublicKey::new(algorithm, bytes).ok().map(|_| key)
}
