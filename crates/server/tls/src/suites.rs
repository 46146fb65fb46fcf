//! Selects TLS versions and cipher suites, by Go's names.
//!
//! The TLS library has no suites without forward secrecy and none in CBC mode. Existing lists often
//! contain some of those next to supported ones, so they are skipped with a warning.

use crate::error::TlsError;
use crate::files::{TlsFiles, TlsVersion};
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};
use std::sync::Arc;

/// Suites of TLS 1.3. Go accepts their names without effect.
const OF_TLS13: &[&str] = &[
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
];

/// Suites that Go knows and the TLS library lacks.
const WEAK: &[&str] = &[
    "TLS_RSA_WITH_RC4_128_SHA",
    "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA",
    "TLS_RSA_WITH_AES_256_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
];

/// The cryptography provider with the selected suites.
pub(crate) fn provider(files: &TlsFiles) -> Result<Arc<CryptoProvider>, TlsError> {
    let mut provider = aws_lc_rs::default_provider();
    // Go also has the post-quantum hybrids with P-256 and P-384.
    provider.kx_groups = aws_lc_rs::ALL_KX_GROUPS.to_vec();
    if !files.suites.is_empty() {
        if files.version_min == TlsVersion::Tls13 {
            return Err(TlsError::SuitesOfTls13);
        }
        let mut wanted = Vec::new();
        for name in &files.suites {
            wanted.extend(suite(name)?);
        }
        // As in Go, the order is the library's, and TLS 1.3 has its own suites.
        provider
            .cipher_suites
            .retain(|suite| suite.tls13().is_some() || wanted.contains(suite));
    }
    Ok(Arc::new(provider))
}

/// The TLS 1.2 suite with this name; `None` for a TLS 1.3 suite, or an unsupported one.
fn suite(name: &str) -> Result<Option<SupportedCipherSuite>, TlsError> {
    if OF_TLS13.contains(&name) {
        return Ok(None);
    }
    let full = match name.strip_suffix("_CHACHA20_POLY1305") {
        Some(_) => format!("{name}_SHA256"),
        None => name.to_owned(),
    };
    let found = aws_lc_rs::ALL_CIPHER_SUITES
        .iter()
        .find(|suite| suite.tls13().is_none() && format!("{:?}", suite.suite()) == full);
    match found {
        Some(suite) => Ok(Some(*suite)),
        None if WEAK.contains(&name) => {
            tracing::warn!(
                suite = name,
                "TLS cipher suite skipped: it lacks forward secrecy or authenticated encryption"
            );
            Ok(None)
        }
        None => Err(TlsError::UnknownSuite(name.to_owned())),
    }
}

/// The enabled versions.
pub(crate) fn versions(
    files: &TlsFiles,
) -> Result<Vec<&'static SupportedProtocolVersion>, TlsError> {
    let all = [(TlsVersion::Tls12, &TLS12), (TlsVersion::Tls13, &TLS13)];
    let offered: Vec<_> = all
        .into_iter()
        .filter(|(version, _)| (files.version_min..=files.version_max).contains(version))
        .map(|(_, version)| version)
        .collect();
    if offered.is_empty() {
        return Err(TlsError::NoVersion);
    }
    Ok(offered)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(suites: &[&str], version_min: TlsVersion) -> Result<Vec<String>, String> {
        let mut files = TlsFiles::new("c".into(), "k".into());
        files.suites = suites.iter().map(|&name| name.to_owned()).collect();
        files.version_min = version_min;
        let provider = provider(&files).map_err(|error| error.to_string())?;
        let names = provider.cipher_suites.iter();
        Ok(names
            .filter(|suite| suite.tls13().is_none())
            .map(|suite| format!("{:?}", suite.suite()))
            .collect())
    }

    #[test]
    fn suites_are_chosen_by_gos_names_and_aliases() {
        assert_eq!(with(&[], TlsVersion::Tls12).unwrap().len(), 6);
        let chosen = with(
            &[
                "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
                "TLS_AES_128_GCM_SHA256",
            ],
            TlsVersion::Tls12,
        );
        assert_eq!(
            chosen.unwrap(),
            ["TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"]
        );
    }

    #[test]
    fn weak_suites_are_skipped_and_unknown_ones_rejected() {
        let weak = [
            "TLS_RSA_WITH_AES_128_CBC_SHA",
            "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
        ];
        assert_eq!(with(&weak, TlsVersion::Tls12).unwrap(), weak[1..]);
        let refused = |name, min| with(&[name], min).unwrap_err();
        assert_eq!(
            refused("BAD", TlsVersion::Tls12),
            "unexpected TLS cipher suite \"BAD\""
        );
        assert_eq!(
            refused("TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", TlsVersion::Tls13),
            "cipher suites cannot be configured when only TLS1.3 is enabled"
        );
    }

    #[test]
    fn an_empty_range_of_versions_is_rejected() {
        let mut files = TlsFiles::new("c".into(), "k".into());
        assert_eq!(versions(&files).unwrap().len(), 2);
        files.version_min = TlsVersion::Tls13;
        assert_eq!(versions(&files).unwrap().len(), 1);
        files.version_max = TlsVersion::Tls12;
        assert!(versions(&files).is_err());
    }
}
