//! A service of etcd in DNS: two lists of servers, one with TLS and one without.

use crate::{LookupError, Settings, SrvRecord, lookup_srv};

/// The servers of a service that use TLS, or those that do not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The scheme of their URLs: `https` or `http`.
    pub scheme: &'static str,
    /// The name of the service in DNS, without the underscore.
    pub service: String,
    /// The servers.
    pub found: Result<Vec<SrvRecord>, LookupError>,
}

/// Looks up both lists, first the one with TLS: `_service-ssl._tcp.domain` and
/// `_service._tcp.domain`. The suffix distinguishes clusters with the same domain. If it is not
/// empty, it follows the name of the service after a hyphen.
pub async fn lookup_service(
    settings: &Settings,
    service: &str,
    suffix: &str,
    domain: &str,
) -> [Listed; 2] {
    let suffix = match suffix {
        "" => String::new(),
        suffix => format!("-{suffix}"),
    };
    let list = async |scheme, tls: &str| {
        let service = format!("{service}{tls}{suffix}");
        Listed {
            scheme,
            found: lookup_srv(settings, &service, domain).await,
            service,
        }
    };
    [list("https", "-ssl").await, list("http", "").await]
}
