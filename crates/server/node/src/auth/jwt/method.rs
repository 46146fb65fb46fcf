//! The signature methods of RFC 7518 and RFC 8037, and the keys that they need.

use jsonwebtoken::Algorithm;
use std::fmt;

/// A signature method.
#[derive(Debug)]
pub(super) struct Method {
    /// Its name in the options and in the header of a token.
    pub(super) name: &'static str,
    /// `None` for ES512, which the library lacks.
    pub(super) algorithm: Option<Algorithm>,
    pub(super) key_type: KeyType,
}

/// The type of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyType {
    Secret,
    Rsa,
    P256,
    P384,
    P521,
    Ed25519,
    Other,
}

/// All methods.
pub(super) static METHODS: [Method; 13] = [
    method("RS256", Some(Algorithm::RS256), KeyType::Rsa),
    method("RS384", Some(Algorithm::RS384), KeyType::Rsa),
    method("RS512", Some(Algorithm::RS512), KeyType::Rsa),
    method("PS256", Some(Algorithm::PS256), KeyType::Rsa),
    method("PS384", Some(Algorithm::PS384), KeyType::Rsa),
    method("PS512", Some(Algorithm::PS512), KeyType::Rsa),
    method("ES256", Some(Algorithm::ES256), KeyType::P256),
    method("ES384", Some(Algorithm::ES384), KeyType::P384),
    method("ES512", None, KeyType::P521),
    method("EdDSA", Some(Algorithm::EdDSA), KeyType::Ed25519),
    method("HS256", Some(Algorithm::HS256), KeyType::Secret),
    method("HS384", Some(Algorithm::HS384), KeyType::Secret),
    method("HS512", Some(Algorithm::HS512), KeyType::Secret),
];

const fn method(name: &'static str, algorithm: Option<Algorithm>, key_type: KeyType) -> Method {
    Method {
        name,
        algorithm,
        key_type,
    }
}

impl fmt::Display for KeyType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            KeyType::Secret => "a secret",
            KeyType::Rsa => "an RSA key",
            KeyType::P256 => "an ECDSA key on the curve P-256",
            KeyType::P384 => "an ECDSA key on the curve P-384",
            KeyType::P521 => "an ECDSA key on the curve P-521",
            KeyType::Ed25519 => "an Ed25519 key",
            KeyType::Other => "a key of another type",
        })
    }
}
