//! The key of the tokens, from its files, and the signatures that it makes and verifies.

use super::method::{KeyType, Method};
use super::settings::{KeyFile, Settings};
use super::{pair, pem};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    ECDSA_P521_SHA512_FIXED, ECDSA_P521_SHA512_FIXED_SIGNING, EcdsaKeyPair, UnparsedPublicKey,
};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine as _};
use jsonwebtoken::{DecodingKey, EncodingKey, crypto};

const UNUSABLE: &str = "the key is not usable; RSA keys may have 2,048 to 8,192 bits";

/// A key that signs and verifies, or only verifies.
#[derive(Debug)]
pub(super) struct Key {
    pub(super) method: &'static Method,
    private: Option<EncodingKey>,
    public: DecodingKey,
}

/// The half of a key that signs, if there is one, and the half that verifies.
type Halves = (Option<EncodingKey>, DecodingKey);

impl Key {
    /// Reads the files.
    ///
    /// # Errors
    /// What is wrong with which file, and what to do.
    pub(super) fn load(settings: &Settings) -> Result<Key, String> {
        let (method, private) = (settings.method, settings.private.as_ref());
        let (private, public) = match method.key_type {
            KeyType::Secret => {
                read_secret(private.ok_or("no secret is given: add priv-key=PATH")?)?
            }
            needed => read_pair(needed, settings.public.as_ref(), private)?,
        };
        Ok(Key {
            method,
            private,
            public,
        })
    }

    /// The signature of a message, in base64.
    ///
    /// # Errors
    /// The text for the client.
    pub(super) fn sign(&self, message: &[u8]) -> Result<String, &'static str> {
        let key = self.private.as_ref();
        let key = key.ok_or("auth: token signing attempted with verify-only key")?;
        let signature = match self.method.algorithm {
            Some(algorithm) => crypto::sign(message, key, algorithm).ok(),
            None => sign_es512(message, key),
        };
        signature.ok_or("auth: the key cannot sign a token")
    }

    /// Whether a signature in base64 is by this key; `None` if the signature is malformed.
    pub(super) fn verifies(&self, message: &[u8], signature: &str) -> Option<bool> {
        match self.method.algorithm {
            Some(algorithm) => crypto::verify(signature, message, &self.public, algorithm).ok(),
            None => verify_es512(signature, message, &self.public),
        }
    }
}

fn sign_es512(message: &[u8], key: &EncodingKey) -> Option<String> {
    let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P521_SHA512_FIXED_SIGNING, key.as_bytes()).ok()?;
    Some(BASE64.encode(pair.sign(&SystemRandom::new(), message).ok()?))
}

fn verify_es512(signature: &str, message: &[u8], key: &DecodingKey) -> Option<bool> {
    let key = UnparsedPublicKey::new(&ECDSA_P521_SHA512_FIXED, key.try_get_as_bytes().ok()?);
    Some(key.verify(message, &BASE64.decode(signature).ok()?).is_ok())
}

fn read_secret(file: &KeyFile) -> Result<Halves, String> {
    let secret = file.read()?;
    let empty = |_| file.error("it is empty: write a random secret into it");
    let private = EncodingKey::from_secret(&secret).map_err(empty)?;
    let public = DecodingKey::from_secret(&secret).map_err(empty)?;
    Ok((Some(private), public))
}

/// Reads a private key, a public key, or both, which must match.
fn read_pair(
    needed: KeyType,
    public: Option<&KeyFile>,
    private: Option<&KeyFile>,
) -> Result<Halves, String> {
    let given = public.map(|file| read_public(needed, file)).transpose()?;
    let (signer, file, bytes) = match (private, public, given) {
        (None, Some(file), Some(given)) => (None, file, given),
        (Some(file), _, given) => {
            let (signer, own) = read_private(needed, file)?;
            if given.is_some_and(|given| given != own) {
                return Err(file.error(
                    "auth: public and private keys don't match: omit pub-key, or write it with \
                     `openssl pkey -in FILE -pubout`",
                ));
            }
            (Some(signer), file, own)
        }
        _ => {
            return Err(
                "no key is given: add priv-key=PATH, or pub-key=PATH to only verify".into(),
            );
        }
    };
    let verifier = pair::public(needed, &bytes).ok_or_else(|| file.error(UNUSABLE))?;
    Ok((signer, verifier))
}

fn read_private(needed: KeyType, file: &KeyFile) -> Result<(EncodingKey, Vec<u8>), String> {
    let block = pem::first_block(&file.read()?).map_err(|reason| file.error(&reason))?;
    let Some(key) = pem::private_key(&block) else {
        let label = &block.label;
        return Err(file.error(&format!(
            "it has a {label}: give the file of the private key"
        )));
    };
    check_type(needed, key.key_type, file)?;
    pair::private(needed, &key.secret).ok_or_else(|| file.error(UNUSABLE))
}

fn read_public(needed: KeyType, file: &KeyFile) -> Result<Vec<u8>, String> {
    let block = pem::first_block(&file.read()?).map_err(|reason| file.error(&reason))?;
    let Some(key) = pem::public_key(&block) else {
        let label = &block.label;
        return Err(file.error(&format!(
            "it has a {label} and no public key: write one with `openssl pkey -in FILE -pubout`"
        )));
    };
    check_type(needed, key.key_type, file)?;
    // As in etcd.
    if key.is_certificate && needed == KeyType::Ed25519 {
        return Err(file.error(
            "it has a certificate, which EdDSA does not support: write its key with `openssl x509 \
             -in FILE -noout -pubkey`",
        ));
    }
    Ok(key.bytes)
}

fn check_type(needed: KeyType, found: KeyType, file: &KeyFile) -> Result<(), String> {
    if found == needed {
        return Ok(());
    }
    Err(file.error(&format!(
        "it has {found}, but sign-method needs {needed}: change one of them"
    )))
}
