//! Sets up TLS at the start: reads or creates certificates, and warns about flags that are ignored.

use crate::config::{ServerConfig, TlsFlags};
use std::path::Path;
use tenet_cli::go::Url;
use tenet_cli::log::{Entry, Level};
use tenet_node::PeerTls;
use tenet_tls::{ClientTls, PairFiles, ServerTls, TlsError, TlsFiles};

/// The TLS configuration for connections between members.
///
/// # Errors
/// If a file or a flag is invalid.
pub(crate) fn for_peers(config: &ServerConfig) -> Result<PeerTls, TlsError> {
    let flags = &config.peer_tls;
    let urls: Vec<&Url> = config.listen_peer_urls.iter().collect();
    let files = files(config, flags, "peer", &urls)?;
    for url in urls.iter().filter(|url| url.scheme == "http") {
        warn_ignored(flags, "HTTP", "--peer-client-cert-auth", "peer-url", url);
    }
    let secure = urls.iter().any(|url| url.is_tls());
    let server = secure.then(|| ServerTls::new(&files)).transpose()?;
    // Anybody has a certificate of the system's authorities for a host of their own, but not for
    // the domain that lists the members.
    let domain = config.peer_domain.clone();
    Ok(PeerTls {
        server,
        client: ClientTls::new(&TlsFiles {
            server_name: domain.filter(|_| files.trusted_ca.is_none()),
            ..files
        })?,
    })
}

/// The TLS configuration for clients; `None` if no client or metrics listener uses TLS.
///
/// # Errors
/// If a file or a flag is invalid.
pub(crate) fn for_clients(config: &ServerConfig) -> Result<Option<ServerTls>, TlsError> {
    let flags = &config.client_tls;
    let urls = config.listen_client_urls.iter();
    let urls: Vec<&Url> = urls.chain(&config.listen_client_http_urls).collect();
    for url in urls.iter().filter(|url| !url.is_tls()) {
        warn_ignored(
            flags,
            "http or unix",
            "--client-cert-auth",
            "client-url",
            url,
        );
    }
    if config.auth.is_initial && !(flags.client_cert_auth && urls.iter().any(|url| url.is_tls())) {
        return Err(TlsError::Setup(
            "--initial-auth creates root without a password, so nobody could log in: add \
             --client-cert-auth and an https URL in --listen-client-urls"
                .to_owned(),
        ));
    }
    let mut all = urls.iter().copied().chain(&config.listen_metrics_urls);
    if !all.any(Url::is_tls) {
        return Ok(None);
    }
    ServerTls::new(&files(config, flags, "client", &urls)?).map(Some)
}

/// The files named by flags, or created ones with `--auto-tls` if no certificate is given.
fn files(
    config: &ServerConfig,
    flags: &TlsFlags,
    side: &str,
    urls: &[&Url],
) -> Result<TlsFiles, TlsError> {
    let files = if flags.auto && !flags.is_given() {
        flags.make(&config.data_dir.join("fixtures").join(side), urls)?
    } else {
        flags.files()?
    };
    if flags.auto && flags.is_given() {
        let text = format!("ignoring {side} auto TLS since certs given");
        crate::log::write(&Entry::new(Level::Warn, &text));
    }
    if files.pair.is_some() {
        let entry = Entry::new(Level::Info, format!("starting with {side} TLS"))
            .with("tls-info", described(&files))
            .with("cipher-suites", files.suites.clone());
        crate::log::write(&entry);
    }
    Ok(files)
}

/// Describes the files as etcd does.
fn described(files: &TlsFiles) -> String {
    let shown = |path: Option<&Path>| path.unwrap_or(Path::new("")).display().to_string();
    let pair = |pair: &Option<PairFiles>| {
        let pair = pair.as_ref();
        (
            shown(pair.map(|pair| &*pair.certificate)),
            shown(pair.map(|pair| &*pair.key)),
        )
    };
    let (certificate, key) = pair(&files.pair);
    let (client_certificate, client_key) = pair(&files.client_pair);
    format!(
        "cert = {certificate}, key = {key}, client-cert={client_certificate}, \
         client-key={client_key}, trusted-ca = {}, client-cert-auth = {}, crl-file = {}",
        shown(files.trusted_ca.as_deref()),
        files.client_cert_auth,
        shown(files.revoked.as_deref()),
    )
}

/// Warns that certificates are ignored for a URL without TLS.
fn warn_ignored(flags: &TlsFlags, scheme: &str, auth: &str, key: &str, url: &Url) {
    let warn = |text: String| {
        let entry = Entry::new(Level::Warn, &text).with(key, url.to_string());
        crate::log::write(&entry);
    };
    if flags.can_listen() {
        warn(format!(
            "scheme is {scheme} while key and cert files are present; ignoring key and cert files"
        ));
    }
    if flags.client_cert_auth {
        warn(format!(
            "scheme is {scheme} while {auth} is enabled; ignoring client cert auth for this URL"
        ));
    }
}
