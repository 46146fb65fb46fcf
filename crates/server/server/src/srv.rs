//! Finds the members of a new cluster by the SRV records of a domain (`--discovery-srv`).
//!
//! The records have no names, so each member knows itself by the address, and calls the others `0`,
//! `1` and so on until they publish their names. IDs depend on the URLs alone.
//!
//! Invariant: a listed server is a member even if its host does not resolve yet. Otherwise members
//! that start at different times would found different clusters.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use tenet_cli::go::{Url, quote};
use tenet_cli::log::{Entry, Level};
use tenet_cli::members::{self, Members};
use tenet_dns::{Listed, Settings, SrvRecord, lookup_service};
use tokio::net::lookup_host;

use crate::config::ServerConfig;
use crate::log;
use crate::member::{is_initialized, texts};

/// The configuration with the members in the records as the initial cluster. `None` without
/// `--discovery-srv`, and if the member has data already.
///
/// # Errors
/// The log entries of a failed start.
pub(crate) async fn discover(config: &ServerConfig) -> Result<Option<ServerConfig>, Vec<Entry>> {
    let Some(domain) = config.discovery_srv.as_ref() else {
        return Ok(None);
    };
    if is_initialized(config) {
        return Ok(None);
    }
    let settings = Settings::of_system();
    let lists = lookup_service(&settings, "etcd-server", &domain.suffix, &domain.name).await;
    let members = members_of(config, lists).await.map_err(|error| {
        config.start_failure(&format!("error setting up initial cluster: {error}"))
    })?;
    let has_tls = members.values().flatten().any(Url::is_tls);
    let mut discovered = config.clone();
    discovered.initial_cluster = members::text(&members);
    discovered.peer_domain = has_tls.then(|| domain.name.clone());
    Ok(Some(discovered))
}

/// The members in both lists. A server that is in both counts once, with the scheme of this member.
async fn members_of(config: &ServerConfig, mut lists: [Listed; 2]) -> Result<Members, String> {
    if let [Err(with_tls), Err(without)] = lists.each_ref().map(|list| list.found.as_ref()) {
        let [tls_service, service] = lists.each_ref().map(|list| &list.service);
        return Err(format!(
            "error querying DNS SRV records for _{tls_service} {with_tls}\n\
             error querying DNS SRV records for _{service} {without}"
        ));
    }
    let own_scheme = config.initial_advertise_peer_urls.first();
    lists.sort_by_key(|list| own_scheme.is_none_or(|url| url.scheme != list.scheme));
    let own = OwnUrls::resolve(&config.initial_advertise_peer_urls).await;
    let mut found = Found::new(&config.name);
    for list in &lists {
        let before = found.nodes.len();
        for record in list.found.iter().flatten() {
            found.add(list.scheme, record, own.find(record).await);
        }
        log_list(config, list, &found.nodes[before..]);
    }
    for node in &found.nodes {
        let text = "got bootstrap from DNS for etcd-server";
        log::write(&Entry::new(Level::Info, text).with("node", node.as_str()));
    }
    found.members(&texts(&config.initial_advertise_peer_urls))
}

fn log_list(config: &ServerConfig, list: &Listed, nodes: &[String]) {
    let text = format!("get cluster for {} SRV", list.service);
    let mut entry = Entry::new(Level::Info, text)
        .with("server-name", config.name.as_str())
        .with(
            "advertise-peer-urls",
            texts(&config.initial_advertise_peer_urls),
        )
        .with("found-cluster", nodes.to_vec());
    if let Err(error) = &list.found {
        entry = entry.with("error", error.to_string());
    }
    log::write(&entry);
}

/// The advertised URLs of this member, with the addresses that their hosts resolve to.
struct OwnUrls<'a>(Vec<(&'a Url, BTreeSet<SocketAddr>)>);

impl<'a> OwnUrls<'a> {
    async fn resolve(urls: &'a [Url]) -> OwnUrls<'a> {
        let mut own = Vec::new();
        for url in urls {
            own.push((url, resolve(&url.host).await));
        }
        OwnUrls(own)
    }

    /// The URL that a record stands for, by its text or else by its address.
    async fn find(&self, record: &SrvRecord) -> Option<&'a Url> {
        let place = place(record);
        let same = |(url, _): &&(&Url, _)| url.host.eq_ignore_ascii_case(&place);
        let mut found = self.0.iter().find(same);
        if found.is_none() {
            let addresses = resolve(&place).await;
            let is_same = |own: &BTreeSet<SocketAddr>| !own.is_disjoint(&addresses);
            found = self.0.iter().find(|(_, own)| is_same(own));
        }
        found.map(|(url, _)| *url)
    }
}

fn place(record: &SrvRecord) -> String {
    format!("{}:{}", record.host, record.port)
}

/// The addresses of `host:port`; none if the host does not resolve.
async fn resolve(place: &str) -> BTreeSet<SocketAddr> {
    lookup_host(place).await.into_iter().flatten().collect()
}

/// The members that were found so far.
struct Found<'a> {
    own_name: &'a str,
    /// Each member as `name=URL`.
    nodes: Vec<String>,
    places: BTreeSet<String>,
    next_name: usize,
    /// The error if this member is listed, but with the other scheme.
    mismatch: Option<String>,
}

impl<'a> Found<'a> {
    fn new(own_name: &'a str) -> Found<'a> {
        Found {
            own_name,
            nodes: Vec::new(),
            places: BTreeSet::new(),
            next_name: 0,
            mismatch: None,
        }
    }

    /// Adds a server. `own` is the URL of this member, if the record stands for it.
    fn add(&mut self, scheme: &str, record: &SrvRecord, own: Option<&Url>) {
        let place = place(record).to_ascii_lowercase();
        let url = format!("{scheme}://{place}");
        if !self.places.insert(place) {
            return;
        }
        let name = match own {
            Some(own) if own.scheme != scheme => {
                self.mismatch = Some(format!(
                    "bootstrap at {url} from DNS has scheme mismatch with expected peer {own}"
                ));
                return;
            }
            Some(_) => self.own_name.to_owned(),
            None => self.temporary_name(),
        };
        self.nodes.push(format!("{name}={url}"));
    }

    fn temporary_name(&mut self) -> String {
        loop {
            let name = self.next_name.to_string();
            self.next_name += 1;
            if name != self.own_name {
                return name;
            }
        }
    }

    /// All members, if this one is among them.
    fn members(self, advertised: &[String]) -> Result<Members, String> {
        let members = members::parse(&self.nodes.join(","))?;
        if members.contains_key(self.own_name) {
            return Ok(members);
        }
        Err(self.mismatch.unwrap_or_else(|| {
            format!(
                "cannot find local etcd member {} in SRV records: none is for \
                 --initial-advertise-peer-urls={}",
                quote(self.own_name),
                advertised.join(",")
            )
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(place: &str) -> SrvRecord {
        let (host, port) = place.split_once(':').unwrap();
        SrvRecord {
            host: host.to_owned(),
            port: port.parse().unwrap(),
            priority: 0,
            weight: 0,
        }
    }

    #[test]
    fn each_server_is_one_member_with_a_name_of_its_own() {
        let own = Url::parse("http://x.example:1").unwrap();
        let mut found = Found::new("1");
        found.add("http", &record("a.example:1"), None);
        found.add("http", &record("X.example:1"), Some(&own));
        found.add("http", &record("b.example:1"), None);
        found.add("https", &record("b.example:1"), None);
        found.add("https", &record("c.example:1"), None);
        found.add("https", &record("x.example:1"), Some(&own));
        let members = found.members(&[]).unwrap();
        assert_eq!(
            members::text(&members),
            "0=http://a.example:1,1=http://x.example:1,2=http://b.example:1,3=https://c.example:1"
        );
    }

    #[test]
    fn a_member_must_be_in_the_records_with_its_scheme() {
        let own = Url::parse("https://x.example:1").unwrap();
        let mut found = Found::new("x");
        found.add("http", &record("a.example:1"), None);
        let missing = found.members(&["https://x.example:1".to_owned()]);
        assert_eq!(
            missing.unwrap_err(),
            "cannot find local etcd member \"x\" in SRV records: none is for \
             --initial-advertise-peer-urls=https://x.example:1"
        );
        let mut found = Found::new("x");
        found.add("http", &record("x.example:1"), Some(&own));
        assert_eq!(
            found.members(&[]).unwrap_err(),
            "bootstrap at http://x.example:1 from DNS has scheme mismatch with expected peer \
             https://x.example:1"
        );
    }

    #[tokio::test]
    async fn a_member_is_found_by_text_or_address() {
        let urls = [
            "http://localhost:1",
            "http://[::1]:2",
            "http://none.invalid:3",
        ];
        let urls = urls.map(|url| Url::parse(url).unwrap());
        let own = OwnUrls(vec![
            (&urls[0], BTreeSet::from(["127.0.0.1:1".parse().unwrap()])),
            (&urls[1], BTreeSet::from(["[::1]:2".parse().unwrap()])),
            (&urls[2], BTreeSet::new()),
        ]);
        for (place, found) in [
            ("localhost:1", Some(&urls[0])),
            ("LOCALHOST:1", Some(&urls[0])),
            ("127.0.0.1:1", Some(&urls[0])),
            ("127.0.0.1:2", None),
            ("none.invalid:3", Some(&urls[2])),
        ] {
            assert_eq!(own.find(&record(place)).await, found, "{place}");
        }
    }
}
