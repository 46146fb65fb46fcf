//! Finds the members of a cluster by the SRV records of a domain.

use tenet_dns::{LookupError, Settings, SrvRecord, lookup_service};

/// A member in the SRV records of a domain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiscoveredMember {
    /// Its client URL, for [`Config::new`](crate::Config::new).
    pub url: String,
    /// Its record, with priority and weight.
    pub record: SrvRecord,
}

impl DiscoveredMember {
    /// Whether the member uses TLS.
    #[must_use]
    pub fn has_tls(&self) -> bool {
        self.url.starts_with("https:")
    }
}

/// Why no members were found.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("dns lookup errors: {with_tls} and {without_tls}")]
pub struct DiscoveryError {
    /// The error for members with TLS.
    pub with_tls: LookupError,
    /// The error for members without TLS.
    pub without_tls: LookupError,
}

/// Finds the members of the cluster of a domain: `_etcd-client-ssl._tcp.<domain>` lists those with
/// TLS, and `_etcd-client._tcp.<domain>` those without. The name servers are those of the system.
///
/// `suffix` distinguishes several clusters of a domain, and may be empty. With `blue`, the records
/// are those of `_etcd-client-ssl-blue._tcp.<domain>` and `_etcd-client-blue._tcp.<domain>`.
///
/// ```no_run
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// use tenet_client::{Client, Config, discover};
///
/// let members = discover("example.com", "").await?;
/// let client = Client::new(Config::new(members.into_iter().map(|member| member.url)))?;
/// # Ok(())
/// # }
/// ```
///
/// # Errors
/// If there are neither members with TLS nor members without.
#[expect(
    clippy::result_large_err,
    reason = "the type is released, and returned once"
)]
pub async fn discover(domain: &str, suffix: &str) -> Result<Vec<DiscoveredMember>, DiscoveryError> {
    let settings = Settings::of_system();
    let mut members = Vec::new();
    let [with_tls, without_tls] = lookup_service(&settings, "etcd-client", suffix, domain).await;
    for list in [&with_tls, &without_tls] {
        let records = list.found.iter().flatten();
        members.extend(records.map(|record| DiscoveredMember {
            url: format!("{}://{}:{}", list.scheme, record.host, record.port),
            record: record.clone(),
        }));
    }
    match (with_tls.found, without_tls.found) {
        (Err(with_tls), Err(without_tls)) => Err(DiscoveryError {
            with_tls,
            without_tls,
        }),
        _ => Ok(members),
    }
}
