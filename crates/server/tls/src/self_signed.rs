//! Self-signed certificates, for connections that need encryption but no proof of identity.
//!
//! Existing files are reused, also those of etcd. New keys are on the curve P-256: browsers reject
//! etcd's P-521.

use crate::error::TlsError;
use crate::files::TlsFiles;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose,
};
use std::fs::{DirBuilder, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;
use time::{Duration, OffsetDateTime};

/// What a self-signed certificate is made for.
#[derive(Clone, Copy, Debug)]
pub struct SelfSigned<'a> {
    /// The directory of the files: `<data-dir>/fixtures/peer` or `…/client`.
    pub directory: &'a Path,
    /// The host names and addresses in the certificate.
    pub hosts: &'a [String],
    /// The years that it is valid.
    pub years: u32,
}

/// The pair in the directory, which is created if it does not exist.
///
/// # Errors
/// If it cannot be written, or `years` is 0.
pub fn make_self_signed(wanted: SelfSigned<'_>) -> Result<TlsFiles, TlsError> {
    if wanted.years == 0 {
        return Err(TlsError::NoValidity);
    }
    let failed = |error| TlsError::File {
        path: wanted.directory.to_owned(),
        error,
    };
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(wanted.directory)
        .map_err(failed)?;
    let directory = std::path::absolute(wanted.directory).map_err(failed)?;
    let (certificate, key) = (directory.join("cert.pem"), directory.join("key.pem"));
    if !(certificate.exists() && key.exists()) {
        let (certificate_text, key_text) = make(wanted)?;
        write(&key, &key_text)?;
        write(&certificate, &certificate_text)?;
        tracing::info!(path = %certificate.display(), "created cert file");
        tracing::info!(path = %key.display(), "created key file");
    }
    let mut files = TlsFiles::new(certificate, key);
    files.client_pair.clone_from(&files.pair);
    files.skip_server_verification = true;
    Ok(files)
}

/// A new certificate and its key, in PEM.
fn make(wanted: SelfSigned<'_>) -> Result<(String, String), TlsError> {
    let setup = |error: rcgen::Error| TlsError::Setup(error.to_string());
    let mut params = CertificateParams::new(wanted.hosts).map_err(setup)?;
    params.distinguished_name = DistinguishedName::new();
    params
        .distinguished_name
        .push(DnType::OrganizationName, "etcd");
    params.not_before = OffsetDateTime::now_utc();
    params.not_after = params.not_before + Duration::days(i64::from(wanted.years) * 365);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![
        KeyUsagePurpose::KeyEncipherment,
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::CrlSign,
    ];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    tracing::warn!(
        "certificate-validity-bound-not-after" = %params.not_after,
        "automatically generate certificates"
    );
    let key = KeyPair::generate().map_err(setup)?;
    let certificate = params.self_signed(&key).map_err(setup)?;
    Ok((certificate.pem(), key.serialize_pem()))
}

/// Writes a file that only its owner can read.
fn write(path: &Path, text: &str) -> Result<(), TlsError> {
    OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)
        .and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            file.sync_all()
        })
        .map_err(|error| TlsError::File {
            path: path.to_owned(),
            error,
        })
}
