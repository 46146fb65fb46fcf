//! The TLS settings of a proxy, towards the cluster and towards its clients.

use std::path::Path;
use tenet_cli::flag::Flag;
use tenet_cli::go::Url;
use tenet_cli::log::{Entry, Level};
use tenet_cli::settings::Settings;
use tenet_tls::{
    ClientFlags, ClientTls, SelfSigned, ServerTls, TlsFiles, TlsVersion, common_name,
    make_self_signed,
};

use super::flags;
use crate::config::{check_versions, tls_version};
use crate::log;

/// The settings for connections to the cluster; `None` without TLS.
///
/// # Errors
/// If a file is unusable, or the certificate has a common name: the cluster would take that for the
/// user of every call.
pub(super) fn for_cluster(settings: &Settings) -> Result<Option<ClientTls>, String> {
    let text = |flag| settings.text(flag).to_owned();
    let flags = ClientFlags {
        required: false,
        certificate: text(&flags::CERT),
        key: text(&flags::KEY),
        trusted_ca: text(&flags::CACERT),
        skip_server_verification: settings.bool(&flags::INSECURE_SKIP_TLS_VERIFY),
        server_name: None,
    };
    let certificate = &flags.certificate;
    if !certificate.is_empty() && !flags.key.is_empty() {
        let name = common_name(Path::new(certificate)).map_err(|error| error.to_string())?;
        if !name.is_empty() {
            return Err(format!(
                "cert has non empty Common Name ({name}): {certificate}"
            ));
        }
    }
    let tls = flags.tls().map_err(|error| error.to_string())?;
    if flags.skip_server_verification {
        let warning = "--insecure-skip-tls-verify was given, this grpc proxy process skips \
                       authentication of etcd server TLS certificates. This option should be \
                       enabled only for testing purposes.";
        log::write(&Entry::new(Level::Warn, warning));
    }
    Ok(tls)
}

/// The settings for clients; `None` without TLS.
///
/// # Errors
/// If a flag or a file is invalid.
pub(super) fn for_clients(settings: &Settings, address: &str) -> Result<Option<ServerTls>, String> {
    let versions = versions(settings)?;
    let text = |error: tenet_tls::TlsError| error.to_string();
    let path = |flag| Some(settings.text(flag)).filter(|path| !path.is_empty());
    let (certificate, key) = (path(&flags::CERT_FILE), path(&flags::KEY_FILE));
    let trusted_ca = path(&flags::TRUSTED_CA_FILE);
    let files = if certificate.or(key).or(trusted_ca).is_some() {
        let (certificate, key) = (certificate.unwrap_or(""), key.unwrap_or(""));
        TlsFiles {
            trusted_ca: trusted_ca.map(Into::into),
            revoked: path(&flags::CLIENT_CRL_FILE).map(Into::into),
            ..TlsFiles::from_flags(certificate, key, "", "").map_err(text)?
        }
    } else if settings.bool(&flags::AUTO_TLS) {
        self_signed(settings, address)?
    } else {
        return Ok(None);
    };
    let tls = ServerTls::new(&TlsFiles {
        suites: settings.list(&flags::LISTEN_CIPHER_SUITES).to_vec(),
        version_min: versions.0,
        version_max: versions.1,
        ..files
    });
    tls.map(Some).map_err(text)
}

fn self_signed(settings: &Settings, address: &str) -> Result<TlsFiles, String> {
    let years = settings.uint(&flags::SELF_SIGNED_CERT_VALIDITY);
    if years == 0 {
        return Err("selfSignedCertValidity is invalid,it should be greater than 0".to_owned());
    }
    let url = Url::parse(&format!("https://{address}")).map_err(|error| error.to_string())?;
    let host = url.host_port().map_err(|error| error.to_string())?.0;
    let directory = Path::new(settings.text(&flags::DATA_DIR)).join("fixtures/proxy");
    let made = make_self_signed(SelfSigned {
        directory: &directory,
        hosts: &[host.to_owned()],
        years: u32::try_from(years).unwrap_or(u32::MAX),
    });
    made.map_err(|error| error.to_string())
}

fn versions(settings: &Settings) -> Result<(TlsVersion, TlsVersion), String> {
    let version = |flag: &Flag, empty| {
        let version = tls_version(settings.text(flag), empty);
        version.map_err(|error| format!("{} is invalid: {error}", flag.name))
    };
    let min = version(&flags::TLS_MIN_VERSION, TlsVersion::Tls12)?;
    let max = version(&flags::TLS_MAX_VERSION, TlsVersion::Tls13)?;
    check_versions(min, max, settings.list(&flags::LISTEN_CIPHER_SUITES))?;
    Ok((min, max))
}
