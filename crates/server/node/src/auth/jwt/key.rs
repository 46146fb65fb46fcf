//! The key of the tokens, from its files.

use super::method::{Algorithm, KeyType, PairAlgorithm};
use super::pair::{Signer, Verifier};
use super::pem;
use super::settings::{KeyFile, Settings};
use aws_lc_rs::error::Unspecified;
use aws_lc_rs::hmac;

const UNUSABLE: &str = "the key is not usable; RSA keys may have 2,048 to 8,192 bits";

/// A key that signs and verifies, or only verifies.
#[derive(Debug)]
pub(super) enum Key {
    Secret(Box<hmac::Key>),
    Pair {
        signer: Option<Signer>,
        verifier: Verifier,
    },
}

impl Key {
    /// Reads the files.
    ///
    /// # Errors
    /// What is wrong with which file, and what to do.
    pub(super) fn load(settings: &Settings) -> Result<Key, String> {
        let (public, private) = (settings.public.as_ref(), settings.private.as_ref());
        match settings.method.algorithm {
            Algorithm::Hmac(algorithm) => {
                let file = private.ok_or("no secret is given: add priv-key=PATH")?;
                let secret = file.read()?;
                if secret.is_empty() {
                    return Err(file.error("it is empty: write a random secret into it"));
                }
                Ok(Key::Secret(Box::new(hmac::Key::new(*algorithm, &secret))))
            }
            Algorithm::Pair(algorithm) => pair(algorithm, public, private),
        }
    }

    /// Signs a message; `None` if the key only verifies.
    pub(super) fn sign(&self, message: &[u8]) -> Option<Result<Vec<u8>, Unspecified>> {
        match self {
            Key::Secret(secret) => Some(Ok(hmac::sign(secret, message).as_ref().to_vec())),
            Key::Pair { signer, .. } => signer.as_ref().map(|signer| signer.sign(message)),
        }
    }

    /// Whether a signature is by this key.
    pub(super) fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        match self {
            Key::Secret(secret) => hmac::verify(secret, message, signature).is_ok(),
            Key::Pair { verifier, .. } => verifier.verifies(message, signature),
        }
    }
}

/// Reads a private key, a public key, or both, which must match.
fn pair(
    algorithm: PairAlgorithm,
    public: Option<&KeyFile>,
    private: Option<&KeyFile>,
) -> Result<Key, String> {
    let given = public
        .map(|file| read_public(algorithm, file))
        .transpose()?;
    let (signer, file, bytes) = match (private, public, given) {
        (None, Some(file), Some(given)) => (None, file, given),
        (Some(file), _, given) => {
            let signer = read_private(algorithm, file)?;
            let own = signer.public_key();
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
    let verifier = Verifier::new(algorithm, &bytes).ok_or_else(|| file.error(UNUSABLE))?;
    Ok(Key::Pair { signer, verifier })
}

fn read_private(algorithm: PairAlgorithm, file: &KeyFile) -> Result<Signer, String> {
    let block = pem::first_block(&file.read()?).map_err(|reason| file.error(&reason))?;
    let Some(key) = pem::private_key(&block) else {
        let label = &block.label;
        return Err(file.error(&format!(
            "it has a {label}: give the file of the private key"
        )));
    };
    check_type(algorithm, key.key_type, file)?;
    Signer::new(algorithm, &key.secret).map_err(|_| file.error(UNUSABLE))
}

fn read_public(algorithm: PairAlgorithm, file: &KeyFile) -> Result<Vec<u8>, String> {
    let block = pem::first_block(&file.read()?).map_err(|reason| file.error(&reason))?;
    let Some(key) = pem::public_key(&block) else {
        let label = &block.label;
        return Err(file.error(&format!(
            "it has a {label} and no public key: write one with `openssl pkey -in FILE -pubout`"
        )));
    };
    check_type(algorithm, key.key_type, file)?;
    // As in etcd.
    if key.is_certificate && matches!(algorithm, PairAlgorithm::Ed25519) {
        return Err(file.error(
            "it has a certificate, which EdDSA does not support: write its key with `openssl x509 \
             -in FILE -noout -pubkey`",
        ));
    }
    Ok(key.bytes)
}

fn check_type(algorithm: PairAlgorithm, found: KeyType, file: &KeyFile) -> Result<(), String> {
    let needed = algorithm.key_type();
    if found == needed {
        return Ok(());
    }
    Err(file.error(&format!(
        "it has {found}, but sign-method needs {needed}: change one of them"
    )))
}
