//! The signature methods of RFC 7518 and RFC 8037, and the keys that they need.

use aws_lc_rs::hmac;
use aws_lc_rs::signature::{
    self as s, EcdsaSigningAlgorithm, EcdsaVerificationAlgorithm, RsaEncoding, RsaParameters,
};
use std::fmt;

/// A signature method.
#[derive(Debug)]
pub(super) struct Method {
    /// Its name in the options and in the header of a token.
    pub(super) name: &'static str,
    pub(super) algorithm: Algorithm,
}

/// How a method signs and verifies.
#[derive(Debug)]
pub(super) enum Algorithm {
    /// With one secret.
    Hmac(&'static hmac::Algorithm),
    /// With a pair of keys.
    Pair(PairAlgorithm),
}

/// An algorithm with a private and a public key.
#[derive(Clone, Copy, Debug)]
pub(super) enum PairAlgorithm {
    Rsa(&'static dyn RsaEncoding, &'static RsaParameters),
    Ecdsa(&'static Curve),
    Ed25519,
}

/// A curve for ECDSA.
#[derive(Debug)]
pub(super) struct Curve {
    pub(super) key_type: KeyType,
    pub(super) signing: &'static EcdsaSigningAlgorithm,
    pub(super) verification: &'static EcdsaVerificationAlgorithm,
}

/// The type of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyType {
    Rsa,
    P256,
    P384,
    P521,
    Ed25519,
    Other,
}

static P256: Curve = Curve {
    key_type: KeyType::P256,
    signing: &s::ECDSA_P256_SHA256_FIXED_SIGNING,
    verification: &s::ECDSA_P256_SHA256_FIXED,
};
static P384: Curve = Curve {
    key_type: KeyType::P384,
    signing: &s::ECDSA_P384_SHA384_FIXED_SIGNING,
    verification: &s::ECDSA_P384_SHA384_FIXED,
};
static P521: Curve = Curve {
    key_type: KeyType::P521,
    signing: &s::ECDSA_P521_SHA512_FIXED_SIGNING,
    verification: &s::ECDSA_P521_SHA512_FIXED,
};

/// All methods.
pub(super) static METHODS: [Method; 13] = [
    rsa(
        "RS256",
        &s::RSA_PKCS1_SHA256,
        &s::RSA_PKCS1_2048_8192_SHA256,
    ),
    rsa(
        "RS384",
        &s::RSA_PKCS1_SHA384,
        &s::RSA_PKCS1_2048_8192_SHA384,
    ),
    rsa(
        "RS512",
        &s::RSA_PKCS1_SHA512,
        &s::RSA_PKCS1_2048_8192_SHA512,
    ),
    rsa("PS256", &s::RSA_PSS_SHA256, &s::RSA_PSS_2048_8192_SHA256),
    rsa("PS384", &s::RSA_PSS_SHA384, &s::RSA_PSS_2048_8192_SHA384),
    rsa("PS512", &s::RSA_PSS_SHA512, &s::RSA_PSS_2048_8192_SHA512),
    pair("ES256", PairAlgorithm::Ecdsa(&P256)),
    pair("ES384", PairAlgorithm::Ecdsa(&P384)),
    pair("ES512", PairAlgorithm::Ecdsa(&P521)),
    pair("EdDSA", PairAlgorithm::Ed25519),
    secret("HS256", &hmac::HMAC_SHA256),
    secret("HS384", &hmac::HMAC_SHA384),
    secret("HS512", &hmac::HMAC_SHA512),
];

const fn rsa(
    name: &'static str,
    encoding: &'static dyn RsaEncoding,
    parameters: &'static RsaParameters,
) -> Method {
    pair(name, PairAlgorithm::Rsa(encoding, parameters))
}

const fn pair(name: &'static str, algorithm: PairAlgorithm) -> Method {
    let algorithm = Algorithm::Pair(algorithm);
    Method { name, algorithm }
}

const fn secret(name: &'static str, algorithm: &'static hmac::Algorithm) -> Method {
    let algorithm = Algorithm::Hmac(algorithm);
    Method { name, algorithm }
}

impl PairAlgorithm {
    /// The type of key that it needs.
    pub(super) fn key_type(self) -> KeyType {
        match self {
            PairAlgorithm::Rsa(..) => KeyType::Rsa,
            PairAlgorithm::Ecdsa(curve) => curve.key_type,
            PairAlgorithm::Ed25519 => KeyType::Ed25519,
        }
    }
}

impl fmt::Display for KeyType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            KeyType::Rsa => "an RSA key",
            KeyType::P256 => "an ECDSA key on the curve P-256",
            KeyType::P384 => "an ECDSA key on the curve P-384",
            KeyType::P521 => "an ECDSA key on the curve P-521",
            KeyType::Ed25519 => "an Ed25519 key",
            KeyType::Other => "a key of another type",
        })
    }
}
