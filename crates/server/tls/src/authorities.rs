//! The trusted authorities, reloaded when their file changes.
//!
//! Every handshake checks the file for changes, which costs one call of `stat`. While the file is
//! missing or invalid, the last valid authorities stay in force: a file that is being copied must not
//! cut a member off from its cluster. The authorities of the system are read once.

use crate::error::TlsError;
use crate::pair::{Stamp, certificates, stamp};
use crate::trust::Trusted;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use x509_parser::parse_x509_certificate;

/// The trusted authorities, and the file that they come from.
#[derive(Debug)]
pub(crate) struct Authorities {
    path: Option<PathBuf>,
    read: Mutex<Read>,
}

#[derive(Debug)]
struct Read {
    /// The state of the file when it was last read; `None` if it was missing.
    stamp: Option<Stamp>,
    /// Whether that failed. It is tried again, since a change of permissions leaves the stamp alone.
    has_failed: bool,
    trusted: Arc<Trusted>,
}

impl Authorities {
    /// Reads the authorities in a file, or those of the system.
    pub(crate) fn open(path: Option<&Path>) -> Result<Authorities, TlsError> {
        let read = Read {
            // The stamp comes first, so that a change while the file is read is noticed the next time.
            stamp: path.map(stamp).transpose()?,
            has_failed: false,
            trusted: Arc::new(Trusted::read(path)?),
        };
        Ok(Authorities {
            path: path.map(Path::to_owned),
            read: Mutex::new(read),
        })
    }

    /// The authorities, reloaded if the file has changed and is valid.
    pub(crate) fn current(&self) -> Arc<Trusted> {
        // No code panics while it holds the lock, so the value is never half-written.
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(path) = &self.path {
            read.refresh(path);
        }
        Arc::clone(&read.trusted)
    }
}

impl Read {
    fn refresh(&mut self, path: &Path) {
        let stamp = stamp(path).ok();
        let has_changed = std::mem::replace(&mut self.stamp, stamp) != stamp;
        if !has_changed && !self.has_failed {
            return;
        }
        let trusted = Trusted::read(Some(path));
        self.has_failed = trusted.is_err();
        match trusted {
            Ok(trusted) => {
                self.trusted = Arc::new(trusted);
                tracing::info!("trusted-ca-file" = %path.display(), "reloaded the trusted authorities");
            }
            Err(error) if has_changed => tracing::warn!(
                "trusted-ca-file" = %path.display(),
                %error,
                "failed to reload the trusted authorities; keeping the previous ones. Fix the file \
                 before the next restart"
            ),
            Err(_) => {}
        }
    }
}

/// The end of the authority in a file that ends first, in seconds since 1970.
///
/// Bundles often keep authorities that ended long ago. One that ended before `now_unix_s` counts only
/// if it has signed a certificate in the file `own`, or if all have ended.
///
/// # Errors
/// If the file has no valid certificate.
pub fn authority_expiry_unix_s(
    path: &Path,
    own: Option<&Path>,
    now_unix_s: i64,
) -> Result<i64, TlsError> {
    let (authorities, own) = (
        certificates(path)?,
        own.and_then(|own| certificates(own).ok()),
    );
    let parse = |der| Some(parse_x509_certificate(der).ok()?.1);
    let own = Vec::from_iter(own.iter().flatten().filter_map(|der| parse(der)));
    let authorities = Vec::from_iter(authorities.iter().filter_map(|der| parse(der)));
    let ends = authorities
        .iter()
        .map(|one| (one.subject(), one.validity.not_after.timestamp()));
    // An authority that was signed again under its name has not ended.
    let is_renewed = |name| {
        ends.clone()
            .any(|(other, end)| other == name && end > now_unix_s)
    };
    let has_signed = |name| own.iter().any(|one| one.issuer() == name);
    let counted = ends
        .clone()
        .filter(|&(name, end)| end > now_unix_s || (has_signed(name) && !is_renewed(name)));
    let first = counted.map(|(_, end)| end).min();
    let first = first.or_else(|| ends.map(|(_, end)| end).max());
    first.ok_or_else(|| TlsError::Contents {
        path: path.to_owned(),
        reason: "it contains no valid certificate in PEM form".into(),
    })
}
