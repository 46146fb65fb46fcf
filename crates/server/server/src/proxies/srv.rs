//! Finds the members behind a proxy or gateway by the SRV records of a domain (`--discovery-srv`).
//!
//! Without `--insecure-discovery`, only members count that use TLS and accept a connection.

use std::time::Duration;

use tenet_cli::go::quote;
use tenet_cli::log::{Entry, Level};
use tenet_cli::settings::Settings;
use tenet_client::{DiscoveredMember, discover};
use tenet_tls::ClientTls;

use super::flags;
use crate::log;

/// Time for the check of a member.
const PATIENCE: Duration = Duration::from_secs(5);

/// The members in the records. There are none without `--discovery-srv`, and if none is secure but
/// `--endpoints` names others.
///
/// With settings for TLS, the certificates of the members are checked, too.
///
/// # Errors
/// If there are no records, or no member is secure.
pub(super) async fn find(
    settings: &Settings,
    tls: Option<&ClientTls>,
) -> Result<Vec<DiscoveredMember>, String> {
    let domain = settings.text(&flags::DISCOVERY_SRV);
    if domain.is_empty() {
        return Ok(Vec::new());
    }
    let found = discover(domain, settings.text(&flags::DISCOVERY_SRV_NAME)).await;
    let found = found.map_err(|error| error.to_string())?;
    say(Level::Info, "discovered cluster from SRV", domain, &found);
    if settings.bool(&flags::INSECURE_DISCOVERY) {
        return Ok(found);
    }
    let mut secure = Vec::new();
    for member in found {
        match check(&member, domain, tls).await {
            Ok(()) => secure.push(member),
            Err(error) => {
                let text = "failed to validate discovered endpoint";
                let entry = Entry::new(Level::Warn, text).with("endpoint", member.url);
                log::write(&entry.with("error", error));
            }
        }
    }
    if secure.is_empty() && !settings.is_given(&flags::ENDPOINTS) {
        return Err(format!(
            "no endpoint in the SRV records of {domain} is secure; accept those without TLS with \
             --insecure-discovery, or name others with --endpoints"
        ));
    }
    let text = "using validated discovered SRV endpoints";
    say(Level::Info, text, domain, &secure);
    Ok(secure)
}

fn say(level: Level, text: &str, domain: &str, members: &[DiscoveredMember]) {
    let urls: Vec<String> = members.iter().map(|member| member.url.clone()).collect();
    let entry = Entry::new(level, text).with("srv-server", domain);
    log::write(&entry.with("endpoints", urls));
}

/// Connects to a member. Its certificate may be for its host or for the domain.
async fn check(
    member: &DiscoveredMember,
    domain: &str,
    tls: Option<&ClientTls>,
) -> Result<(), String> {
    if !member.has_tls() {
        return Err(format!("{} is insecure", quote(&member.url)));
    }
    let mut error = String::new();
    for name in [&*member.record.host, domain] {
        let connecting = connect(member, name, tls);
        let connected = tokio::time::timeout(PATIENCE, connecting).await;
        match connected.unwrap_or_else(|_| Err("i/o timeout".to_owned())) {
            Ok(()) => return Ok(()),
            Err(reason) => error = reason,
        }
    }
    Err(format!("{} failed to dial ({error})", quote(&member.url)))
}

async fn connect(
    member: &DiscoveredMember,
    name: &str,
    tls: Option<&ClientTls>,
) -> Result<(), String> {
    let stream = tenet_dial::connect(&member.record.host, member.record.port).await;
    let stream = stream.map_err(|error| error.to_string())?;
    match tls {
        Some(tls) => {
            let stream = tls.connect(stream, name).await;
            stream.map(|_| ()).map_err(|error| error.to_string())
        }
        None => Ok(()),
    }
}
