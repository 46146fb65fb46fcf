//! SRV records of DNS and the names of an address, from the name servers of the system.
//!
//! The search list, the order of servers, retries and errors are those of Go's resolver, so that a
//! domain that works for etcd also works here. Nothing is cached.
//!
//! Invariant: only the servers in the [`Settings`] are asked. Addresses of hosts are left to the
//! system.

mod exchange;
mod service;
mod settings;

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};

use exchange::{Answer, Failure};
pub use service::{Listed, lookup_service};
pub use settings::Settings;
use simple_dns::TYPE;
use simple_dns::rdata::RData;

/// A server that provides a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SrvRecord {
    /// Its host name, without the dot at the end.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// Servers with the lowest number are preferred.
    pub priority: u16,
    /// The share of the connections among servers with the same priority.
    pub weight: u16,
}

/// Why a service has no servers, in the words of Go's resolver.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("lookup {name}{}: {reason}", shown(.server.as_ref()))]
pub struct LookupError {
    /// The name of the records.
    pub name: String,
    /// The name server that has failed or denied the name.
    pub server: Option<SocketAddr>,
    /// The reason.
    pub reason: String,
}

fn shown(server: Option<&SocketAddr>) -> String {
    server
        .map(|server| format!(" on {server}"))
        .unwrap_or_default()
}

/// The reason if a name does not exist or has no SRV records.
const NO_SUCH_HOST: &str = "no such host";

/// The lookups since the process started, which `rotate` distributes over the name servers.
static LOOKUPS: AtomicUsize = AtomicUsize::new(0);

/// Looks up the records `_service._tcp.domain`. Those with the lowest priority number come first;
/// within a priority, the order is that of the name server.
///
/// # Errors
/// If there are none, or no name server responds.
pub async fn lookup_srv(
    settings: &Settings,
    service: &str,
    domain: &str,
) -> Result<Vec<SrvRecord>, LookupError> {
    let name = format!("_{service}._tcp.{domain}");
    let mut error = LookupError {
        name: name.clone(),
        server: None,
        reason: NO_SUCH_HOST.to_owned(),
    };
    if !is_domain_name(&name) {
        return Err(error);
    }
    for full_name in settings.full_names(&name) {
        match ask_servers(settings, &full_name, TYPE::SRV).await {
            Ok(records) => return servers_of(records, domain),
            Err((server, reason)) => {
                error.server = server;
                error.reason = reason;
            }
        }
    }
    Err(error)
}

/// Looks up all names of an address. If no name server responds, there are none.
pub async fn lookup_names(settings: &Settings, address: IpAddr) -> Vec<String> {
    let found = ask_servers(settings, &reverse_name(address), TYPE::PTR).await;
    let names = found.unwrap_or_default().into_iter();
    names
        .filter_map(|data| match data {
            RData::PTR(name) => Some(name.0.to_string()),
            _ => None,
        })
        .collect()
}

/// The name whose PTR records name an address.
fn reverse_name(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => {
            let [a, b, c, d] = address.octets();
            format!("{d}.{c}.{b}.{a}.in-addr.arpa")
        }
        IpAddr::V6(address) => {
            let digits = format!("{:032x}", address.to_bits());
            let labels: String = digits
                .chars()
                .rev()
                .flat_map(|digit| [digit, '.'])
                .collect();
            format!("{labels}ip6.arpa")
        }
    }
}

/// Asks one server after the other until one has the records, or says that there are none.
async fn ask_servers(
    settings: &Settings,
    full_name: &str,
    kind: TYPE,
) -> Result<Vec<RData<'static>>, (Option<SocketAddr>, String)> {
    let servers = &settings.servers;
    let first = match settings.rotates {
        true => LOOKUPS.fetch_add(1, Ordering::Relaxed),
        false => 0,
    };
    let mut last = (None, NO_SUCH_HOST.to_owned());
    for turn in 0..servers.len() * settings.attempts as usize {
        let server = servers[first.wrapping_add(turn) % servers.len()];
        let reason = match exchange::ask(settings, server, full_name, kind).await {
            Ok(Answer::Records(records)) => return Ok(records),
            // Another server would say the same.
            Ok(Answer::Nothing) => return Err((Some(server), NO_SUCH_HOST.to_owned())),
            Err(Failure(reason)) => reason,
        };
        last = (Some(server), reason);
    }
    Err(last)
}

/// Checks and sorts the records. The root as host means that the domain does not have the service
/// (RFC 2782).
fn servers_of(records: Vec<RData<'static>>, domain: &str) -> Result<Vec<SrvRecord>, LookupError> {
    let failed = |reason: &str| {
        Err(LookupError {
            name: domain.to_owned(),
            server: None,
            reason: reason.to_owned(),
        })
    };
    let servers = records.into_iter().filter_map(|data| match data {
        RData::SRV(srv) => Some(SrvRecord {
            host: srv.target.to_string(),
            port: srv.port,
            priority: srv.priority,
            weight: srv.weight,
        }),
        _ => None,
    });
    let mut records: Vec<SrvRecord> = servers.collect();
    records.retain(|record| !record.host.is_empty());
    if records.is_empty() {
        return failed(NO_SUCH_HOST);
    }
    if !records.iter().all(|record| is_domain_name(&record.host)) {
        return failed("DNS response contained records which contain invalid names");
    }
    records.sort_by_key(|record| record.priority);
    Ok(records)
}

/// Whether a text is a domain name: labels of letters, digits, hyphens and underscores, and not an
/// IP address.
fn is_domain_name(text: &str) -> bool {
    let name = text.trim_suffix('.');
    let is_label = |label: &str| {
        let mut bytes = label.bytes();
        matches!(label.len(), 1..=63)
            && !label.starts_with('-')
            && !label.ends_with('-')
            && bytes.all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
    };
    let is_number = |byte: u8| byte.is_ascii_digit() || byte == b'.';
    name.len() <= 253 && name.split('.').all(is_label) && !name.bytes().all(is_number)
}

#[cfg(test)]
mod tests;
