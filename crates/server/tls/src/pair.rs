//! A certificate and its key, reloaded when the files change.
//!
//! Every handshake checks both files for changes, which costs two calls of `stat`. If the new pair
//! is invalid, handshakes fail until it is fixed, as in etcd. Using the old pair instead would hide
//! the mistake until the next restart.

use crate::adapted::Adapted;
use crate::certificate::Facts;
use crate::error::TlsError;
use crate::files::PairFiles;
use rustls::client::ResolvesClientCert;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SigningKey};
use rustls::{InconsistentKeys, SignatureScheme};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use tenet_base::sizes::TLS_FILE_BYTES_MAX;
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// A certificate with its key, and the files that they come from.
#[derive(Debug)]
pub(crate) struct Pair {
    files: PairFiles,
    provider: Arc<CryptoProvider>,
    read: Mutex<Read>,
}

/// The loaded pair, and the state of the files at that time.
#[derive(Clone, Debug)]
struct Read {
    stamps: [Stamp; 2],
    key: Arc<CertifiedKey>,
}

/// Device, inode, modification time and length of a file, which change with its contents.
pub type Stamp = (u64, u64, i64, i64, u64);

impl Pair {
    /// Loads a pair.
    pub(crate) fn open(
        files: &PairFiles,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Pair, TlsError> {
        let read = read(files, provider)?;
        Ok(Pair {
            files: files.clone(),
            provider: provider.clone(),
            read: Mutex::new(read),
        })
    }

    /// The pair, reloaded if the files have changed.
    pub(crate) fn current(&self) -> Result<Arc<CertifiedKey>, TlsError> {
        let stamps = [stamp(&self.files.certificate)?, stamp(&self.files.key)?];
        // No code panics while it holds the lock, so the value is never half-written.
        let mut known = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        if known.stamps != stamps {
            *known = read(&self.files, &self.provider)?;
            tracing::info!(
                "cert-file" = %self.files.certificate.display(),
                "key-file" = %self.files.key.display(),
                "reloaded the changed certificate"
            );
        }
        Ok(known.key.clone())
    }

    /// The pair for a handshake. If it is invalid, this logs why and returns `None`. `whose` is
    /// etcd's word for the log.
    fn for_handshake(&self, whose: &str) -> Option<Arc<CertifiedKey>> {
        match self.current() {
            Ok(key) => Some(key),
            Err(error) => {
                let gone = matches!(
                    &error,
                    TlsError::File { error, .. } if error.kind() == std::io::ErrorKind::NotFound
                );
                tracing::warn!(
                    "cert-file" = %self.files.certificate.display(),
                    "key-file" = %self.files.key.display(),
                    %error,
                    "{}",
                    if gone {
                        format!("failed to find {whose} cert files")
                    } else {
                        format!("failed to create {whose} certificate")
                    }
                );
                None
            }
        }
    }
}

impl ResolvesServerCert for Pair {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.for_handshake("peer")
    }
}

impl ResolvesClientCert for Pair {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.for_handshake("client")
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// The present state of a file.
///
/// # Errors
/// If it cannot be found.
pub fn stamp(path: &Path) -> Result<Stamp, TlsError> {
    let meta = std::fs::metadata(path).map_err(|error| TlsError::File {
        path: path.to_owned(),
        error,
    })?;
    Ok((
        meta.dev(),
        meta.ino(),
        meta.mtime(),
        meta.mtime_nsec(),
        meta.len(),
    ))
}

fn read(files: &PairFiles, provider: &CryptoProvider) -> Result<Read, TlsError> {
    let PairFiles { certificate, key } = files;
    // The stamps come first, so that a change while the files are read is noticed the next time.
    let stamps = [stamp(certificate)?, stamp(key)?];
    let chain = certificates(certificate)?;
    if chain.is_empty() {
        return Err(TlsError::Contents {
            path: certificate.clone(),
            reason: "it contains no certificate in PEM form".into(),
        });
    }
    let key = signing_key(&chain[0], certificate, key, provider)?;
    Ok(Read {
        stamps,
        key: Arc::new(CertifiedKey::new(chain, key)),
    })
}

/// Reads a private key, which must belong to `certificate`.
fn signing_key(
    certificate: &CertificateDer<'_>,
    certificate_path: &Path,
    path: &Path,
    provider: &CryptoProvider,
) -> Result<Arc<dyn SigningKey>, TlsError> {
    let wrong = |reason: String| TlsError::Contents {
        path: path.to_owned(),
        reason,
    };
    let text = contents(path)?;
    if is_encrypted(&text) {
        return Err(wrong(format!(
            "the private key is encrypted, which is not supported: decrypt it \
             with `openssl pkey -in {} -out FILE`",
            path.display()
        )));
    }
    let secret = PrivateKeyDer::from_pem_slice(&text)
        .map_err(|_| wrong("it contains no private key in PEM form".into()))?;
    let key = provider.key_provider.load_private_key(secret);
    let key = key.map_err(|error| {
        wrong(format!(
            "{error}; keys may be RSA of 2,048 to 8,192 bits, ECDSA on the curves P-256, P-384 \
             and P-521, or Ed25519"
        ))
    })?;
    let leaf = Adapted::leaf(certificate).certificate.into_owned();
    match CertifiedKey::new(vec![leaf], key.clone()).keys_match() {
        Ok(()) | Err(rustls::Error::InconsistentKeys(InconsistentKeys::Unknown)) => Ok(key),
        Err(rustls::Error::InconsistentKeys(_)) => Err(wrong(format!(
            "it is not the key of the first certificate in {}",
            certificate_path.display()
        ))),
        Err(error) => Err(TlsError::Contents {
            path: certificate_path.to_owned(),
            reason: error.to_string(),
        }),
    }
}

/// Whether the key is encrypted, in either of OpenSSL's formats.
fn is_encrypted(text: &[u8]) -> bool {
    let marks: [&[u8]; 2] = [b"BEGIN ENCRYPTED PRIVATE KEY", b"Proc-Type: 4,ENCRYPTED"];
    marks
        .iter()
        .any(|mark| text.windows(mark.len()).any(|window| window == *mark))
}

/// All certificates of a file.
pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let text = contents(path)?;
    CertificateDer::pem_slice_iter(&text)
        .collect::<Result<_, _>>()
        .map_err(|error| TlsError::Contents {
            path: path.to_owned(),
            reason: error.to_string(),
        })
}

/// The common name of the first certificate in a file; empty if it has none.
///
/// # Errors
/// If there is no valid certificate.
pub fn common_name(path: &Path) -> Result<String, TlsError> {
    first_in(path, |first| Some(Facts::read(first)?.common_name))
}

/// The end of the first certificate in a file, in seconds since 1970.
///
/// # Errors
/// If there is no valid certificate.
pub fn expiry_unix_s(path: &Path) -> Result<i64, TlsError> {
    first_in(path, |first| {
        let (_, certificate) = X509Certificate::from_der(first).ok()?;
        Some(certificate.validity.not_after.timestamp())
    })
}

/// Reads something of the first certificate in a file.
fn first_in<T>(path: &Path, read: impl FnOnce(&[u8]) -> Option<T>) -> Result<T, TlsError> {
    let chain = certificates(path)?;
    let found = chain.first().and_then(|first| read(first));
    found.ok_or_else(|| TlsError::Contents {
        path: path.to_owned(),
        reason: "it contains no valid certificate in PEM form".into(),
    })
}

/// The contents of a file.
pub(crate) fn contents(path: &Path) -> Result<Vec<u8>, TlsError> {
    let failed = |error| TlsError::File {
        path: path.to_owned(),
        error,
    };
    let len = std::fs::metadata(path).map_err(failed)?.len();
    if len > TLS_FILE_BYTES_MAX {
        return Err(TlsError::Contents {
            path: path.to_owned(),
            reason: format!("it has {len} bytes, which is too large for a file of certificates"),
        });
    }
    let bytes = std::fs::read(path).map_err(failed)?;
    // Removes the byte order mark that editors on Windows add, which would hide the first line.
    Ok(match bytes.strip_prefix(b"\xef\xbb\xbf") {
        Some(text) => text.to_vec(),
        None => bytes,
    })
}
