//! Access rules for HTTP requests: the allowed Host headers and the allowed origins.
//!
//! Browsers name the origin of a page in every request that could read or change keys. Such a
//! request is served only if the origin is listed, or is the server's own.
//!
//! With DNS rebinding, a page calls a local server under a name of the page's owner, and so has the
//! same origin. Without TLS, only addresses, `localhost` and configured names count as the server's.

use std::collections::BTreeSet;
use std::net::IpAddr;

/// The rules of `--host-whitelist` and `--cors`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessRules {
    hosts: BTreeSet<String>,
    origins: BTreeSet<String>,
    /// The hosts in the server's own URLs.
    names: BTreeSet<String>,
}

impl AccessRules {
    /// Rules from the values of the flags.
    #[must_use]
    pub fn new(
        hosts: impl IntoIterator<Item = String>,
        origins: impl IntoIterator<Item = String>,
    ) -> Self {
        // Lists are often written with a space after the comma.
        let trimmed = |text: String| text.trim().to_owned();
        Self {
            hosts: hosts.into_iter().map(trimmed).collect(),
            origins: origins.into_iter().map(trimmed).collect(),
            names: BTreeSet::new(),
        }
    }

    /// The same rules for a server that is reached at these hosts, with or without a port.
    #[must_use]
    pub fn known_as<'a>(mut self, hosts: impl IntoIterator<Item = &'a str>) -> Self {
        let names = hosts.into_iter().map(|host| host_name(host).to_owned());
        self.names.extend(names);
        self
    }

    /// Whether a request with this Host header is served. An empty list or `*` allows all.
    #[must_use]
    pub fn allows_host(&self, header: &str) -> bool {
        let host = host_name(header);
        self.hosts.is_empty() || self.hosts.contains("*") || self.hosts.contains(host)
    }

    /// Whether a request with this Origin header is served. `host` is its Host header.
    pub(crate) fn allows_origin(&self, origin: &str, host: &str, is_secure: bool) -> bool {
        self.lists_all() || self.lists(origin) || self.is_own(origin, host, is_secure)
    }

    /// The value of `Access-Control-Allow-Origin` for a request with this Origin header (empty if
    /// there is none), or `None` if the origin is not listed. By default, a client that is no page
    /// gets etcd's value.
    pub(crate) fn shares_with<'a>(&self, origin: &'a str) -> Option<&'a str> {
        if self.lists_all() || (self.origins.is_empty() && origin.is_empty()) {
            return Some("*");
        }
        self.lists(origin).then_some(origin)
    }

    /// Whether `--cors` has `*`.
    pub(crate) fn lists_all(&self) -> bool {
        self.origins.contains("*")
    }

    fn lists(&self, origin: &str) -> bool {
        self.origins.iter().any(|one| is_same_origin(one, origin))
    }

    fn is_own(&self, origin: &str, host: &str, is_secure: bool) -> bool {
        let has = |scheme| is_same_origin(origin, &format!("{scheme}://{host}"));
        match is_secure {
            // The certificate has confirmed the name.
            true => has("https"),
            // A proxy in front may have ended TLS.
            false => (has("http") || has("https")) && self.is_own_name(host_name(host)),
        }
    }

    /// Whether no stranger can point this name at the server.
    fn is_own_name(&self, name: &str) -> bool {
        let configured = self.names.iter().chain(&self.hosts).map(String::as_str);
        let mut known = configured.chain(["localhost"]);
        name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || known.any(|known| known.eq_ignore_ascii_case(name))
    }

    /// The allowed host names, sorted.
    #[must_use]
    pub fn hosts(&self) -> Vec<String> {
        self.hosts.iter().cloned().collect()
    }

    /// The allowed origins, sorted.
    #[must_use]
    pub fn origins(&self) -> Vec<String> {
        self.origins.iter().cloned().collect()
    }
}

/// Compares origins. Browsers omit the default port, and `--cors` requires it.
fn is_same_origin(a: &str, b: &str) -> bool {
    let [a, b] = [a, b].map(|origin| match origin.starts_with("https:") {
        true => origin.trim_suffix(":443"),
        false => origin.trim_suffix(":80"),
    });
    a.eq_ignore_ascii_case(b)
}

/// The value of a Host header without the port.
fn host_name(header: &str) -> &str {
    tenet_cli::go::url::split_host_port(header).map_or(header, |(host, _)| host)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(hosts: &[&str], origins: &[&str]) -> AccessRules {
        let own = |texts: &[&str]| {
            texts
                .iter()
                .map(|text| (*text).to_owned())
                .collect::<Vec<_>>()
        };
        AccessRules::new(own(hosts), own(origins))
    }

    #[test]
    fn hosts_are_compared_without_port() {
        let rules = rules(&["a.example", "::1"], &[]);
        for (header, allowed) in [
            ("a.example", true),
            ("a.example:2379", true),
            ("[::1]:2379", true),
            ("b.example:2379", false),
            ("localhost", false),
            ("a.example:1:2", false),
            ("", false),
        ] {
            assert_eq!(rules.allows_host(header), allowed, "{header}");
        }
    }

    #[test]
    fn an_empty_list_and_a_star_allow_all_hosts() {
        assert!(rules(&[], &[]).allows_host("evil.example"));
        assert!(rules(&["a", "*"], &[]).allows_host("evil.example"));
    }

    #[test]
    fn only_listed_origins_are_echoed() {
        assert_eq!(rules(&[], &[]).shares_with("http://x:1"), None);
        assert_eq!(rules(&[], &["*", "http://a:1"]).shares_with(""), Some("*"));
        let rules = rules(&[], &["http://a:1", "https://b:443"]);
        for origin in ["http://a:1", "https://b"] {
            assert_eq!(rules.shares_with(origin), Some(origin));
        }
        for origin in ["http://b:1", "http://b", "http://a", "null", ""] {
            assert_eq!(rules.shares_with(origin), None, "{origin}");
        }
    }

    #[test]
    fn the_own_origin_needs_a_name_that_cannot_be_rebound() {
        let rules = rules(&["*", "listed"], &[]).known_as(["etcd.lan:2379"]);
        for (origin, host, is_secure, allowed) in [
            ("http://127.0.0.1:1", "127.0.0.1:1", false, true),
            ("http://[::1]:1", "[::1]:1", false, true),
            ("http://[::1]", "[::1]", false, true),
            ("http://localhost:1", "localhost:1", false, true),
            ("http://etcd.lan:1", "ETCD.lan:1", false, true),
            ("https://listed", "listed:443", false, true),
            ("https://any.example:1", "any.example:1", true, true),
            ("http://any.example:1", "any.example:1", true, false),
            ("http://evil.example:1", "evil.example:1", false, false),
            ("http://localhost.evil:1", "localhost.evil:1", false, false),
            ("http://localhost:2", "localhost:1", false, false),
            ("http://127.0.0.1:1", "localhost:1", false, false),
            ("null", "localhost:1", false, false),
            ("", "", false, false),
        ] {
            let found = rules.allows_origin(origin, host, is_secure);
            assert_eq!(found, allowed, "{origin} at {host}");
        }
    }
}
