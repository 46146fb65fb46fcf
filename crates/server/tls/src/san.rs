//! Checks that a client's certificate is for the address that it connects from, as etcd does for
//! members.
//!
//! If the certificate has IP addresses, the client's may be among them. If it has DNS names, the
//! client's address may also belong to one of them: either a reverse lookup of the address gives a
//! name that matches, possibly a wildcard, or a lookup of a name gives the address. A certificate
//! without any of these is accepted from everywhere.

use crate::certificate::Facts;
use crate::error::TlsError;
use std::net::IpAddr;
use tenet_dns::{Settings, lookup_names};

/// Checks a client.
pub(crate) async fn check(facts: &Facts, caller: IpAddr) -> Result<(), TlsError> {
    let caller = caller.to_canonical();
    if !facts.names_a_place() || facts.addresses.iter().any(|at| at.to_canonical() == caller) {
        return Ok(());
    }
    if facts.dns_names.is_empty() {
        let valid: Vec<String> = facts.addresses.iter().map(IpAddr::to_string).collect();
        return Err(TlsError::ElsewhereAddresses {
            address: caller.to_string(),
            valid: valid.join(", "),
        });
    }
    let own_name = system_name(caller).await;
    let is_named = |name: &String| matches_any(name, &facts.dns_names);
    if own_name.as_ref().is_some_and(is_named) {
        return Ok(());
    }
    for name in facts
        .dns_names
        .iter()
        .filter(|name| !name.starts_with("*."))
    {
        let found = tokio::net::lookup_host((name.as_str(), 0)).await;
        if found.is_ok_and(|mut found| found.any(|at| at.ip().to_canonical() == caller)) {
            return Ok(());
        }
    }
    // Last, since name servers may be slow or out of reach where the system has a list of hosts.
    if let Some(own_name) = own_name {
        let names = lookup_names(&Settings::of_system(), caller).await;
        // If its name is not among them, it is from that list, which then counts alone.
        if names.contains(&own_name) && names.iter().any(is_named) {
            return Ok(());
        }
    }
    Err(TlsError::ElsewhereNames {
        address: caller.to_string(),
        names: facts.dns_names.clone(),
    })
}

/// The name that the system gives an address; only one, even if the address has several. A name
/// server that does not respond counts as one that does not know the address.
async fn system_name(address: IpAddr) -> Option<String> {
    let asked = tokio::task::spawn_blocking(move || dns_lookup::lookup_addr(&address));
    let name = asked.await.ok()?.ok()?;
    // Without a name, the system gives the address as text.
    let is_name = name.parse::<IpAddr>().is_err();
    is_name.then(|| name.trim_end_matches('.').to_owned())
}

/// Whether a host name matches one in the certificate. As in etcd, a wildcard matches any number of
/// labels.
fn matches_any(name: &str, of_certificate: &[String]) -> bool {
    of_certificate
        .iter()
        .any(|pattern| match pattern.strip_prefix('*') {
            Some(end) if end.starts_with('.') => name.ends_with(end),
            _ => name == pattern,
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn facts(names: &[&str], addresses: &[&str]) -> Facts {
        Facts {
            dns_names: names.iter().map(|&name| name.to_owned()).collect(),
            addresses: addresses.iter().map(|at| at.parse().unwrap()).collect(),
            ..Facts::default()
        }
    }

    async fn verdict(names: &[&str], addresses: &[&str], caller: &str) -> Result<(), String> {
        check(&facts(names, addresses), caller.parse().unwrap())
            .await
            .map_err(|error| error.to_string())
    }

    #[tokio::test]
    async fn a_certificate_with_only_addresses_is_for_those() {
        assert_eq!(verdict(&[], &[], "10.0.0.1").await, Ok(()));
        assert_eq!(verdict(&[], &["10.0.0.1"], "10.0.0.1").await, Ok(()));
        assert_eq!(verdict(&[], &["10.0.0.1"], "::ffff:10.0.0.1").await, Ok(()));
        assert_eq!(
            verdict(&[], &["10.0.0.1", "::1"], "10.0.0.2").await,
            Err("x509: certificate is valid for 10.0.0.1, ::1, not 10.0.0.2".into())
        );
    }

    #[tokio::test]
    async fn a_dns_name_must_resolve_to_the_address() {
        assert_eq!(verdict(&["localhost"], &[], "127.0.0.1").await, Ok(()));
        assert_eq!(
            verdict(&["nowhere.invalid"], &["10.0.0.1"], "192.0.2.1").await,
            Err(r#"tls: "192.0.2.1" does not match any of DNSNames ["nowhere.invalid"]"#.into())
        );
    }

    #[test]
    fn wildcards_match_any_number_of_labels() {
        let names = ["*.a.example".to_owned(), "b.example".to_owned()];
        for (name, good) in [
            ("x.a.example", true),
            ("y.x.a.example", true),
            ("a.example", false),
            ("b.example", true),
            ("x.b.example", false),
        ] {
            assert_eq!(matches_any(name, &names), good, "{name}");
        }
    }
}
