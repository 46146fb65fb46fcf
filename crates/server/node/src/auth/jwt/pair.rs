//! The private key, which signs, and the public key, which verifies.

use super::method::PairAlgorithm;
use aws_lc_rs::error::{KeyRejected, Unspecified};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    ED25519, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _, ParsedPublicKey, RsaEncoding, RsaKeyPair,
    VerificationAlgorithm,
};
use std::ops::RangeInclusive;
use x509_parser::prelude::FromDer as _;
use x509_parser::public_key::RSAPublicKey;

/// Lengths of the RSA keys that sign and verify.
const RSA_BITS: RangeInclusive<usize> = 2_048..=8_192;

/// A private key.
#[derive(Debug)]
pub(super) enum Signer {
    Rsa(RsaKeyPair, &'static dyn RsaEncoding),
    Ecdsa(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

/// A public key.
#[derive(Debug)]
pub(super) struct Verifier(ParsedPublicKey);

impl Signer {
    /// Creates it from the secret of a key of the right type.
    pub(super) fn new(algorithm: PairAlgorithm, secret: &[u8]) -> Result<Signer, KeyRejected> {
        Ok(match algorithm {
            PairAlgorithm::Rsa(encoding, _) => Signer::Rsa(RsaKeyPair::from_der(secret)?, encoding),
            PairAlgorithm::Ecdsa(curve) => {
                Signer::Ecdsa(EcdsaKeyPair::from_private_key_der(curve.signing, secret)?)
            }
            PairAlgorithm::Ed25519 => Signer::Ed25519(Ed25519KeyPair::from_seed_unchecked(secret)?),
        })
    }

    /// The bytes of its public key.
    pub(super) fn public_key(&self) -> Vec<u8> {
        match self {
            Signer::Rsa(pair, _) => pair.public_key().as_ref().to_vec(),
            Signer::Ecdsa(pair) => pair.public_key().as_ref().to_vec(),
            Signer::Ed25519(pair) => pair.public_key().as_ref().to_vec(),
        }
    }

    pub(super) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Unspecified> {
        let random = SystemRandom::new();
        Ok(match self {
            Signer::Rsa(pair, encoding) => {
                let mut signature = vec![0; pair.public_modulus_len()];
                pair.sign(*encoding, &random, message, &mut signature)?;
                signature
            }
            Signer::Ecdsa(pair) => pair.sign(&random, message)?.as_ref().to_vec(),
            Signer::Ed25519(pair) => pair.try_sign(message)?.as_ref().to_vec(),
        })
    }
}

impl Verifier {
    /// Creates it from the bytes of a key of the right type; `None` if they are invalid.
    pub(super) fn new(algorithm: PairAlgorithm, bytes: &[u8]) -> Option<Verifier> {
        let algorithm: &dyn VerificationAlgorithm = match algorithm {
            PairAlgorithm::Rsa(_, parameters) => {
                let (_, key) = RSAPublicKey::from_der(bytes).ok()?;
                RSA_BITS.contains(&key.key_size()).then_some(parameters)?
            }
            PairAlgorithm::Ecdsa(curve) => curve.verification,
            PairAlgorithm::Ed25519 => &ED25519,
        };
        ParsedPublicKey::new(algorithm, bytes).ok().map(Verifier)
    }

    pub(super) fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        self.0.verify_sig(message, signature).is_ok()
    }
}
