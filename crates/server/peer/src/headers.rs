//! The headers of requests between members, and the compatibility checks on them.

use crate::options::Options;
use http::header::{HeaderMap, HeaderName, HeaderValue};
use tenet_base::{ClusterId, MemberId, Term};
use tenet_member::Witness;

/// The id of the sender.
pub(crate) const FROM: HeaderName = HeaderName::from_static("x-server-from");
/// The version of the sender.
pub(crate) const SERVER_VERSION: HeaderName = HeaderName::from_static("x-server-version");
/// The lowest cluster version that the sender supports.
pub(crate) const MIN_CLUSTER_VERSION: HeaderName = HeaderName::from_static("x-min-cluster-version");
/// The cluster of the sender.
pub(crate) const CLUSTER_ID: HeaderName = HeaderName::from_static("x-etcd-cluster-id");
/// The id of the receiver.
pub(crate) const TO: HeaderName = HeaderName::from_static("x-raft-to");
/// The peer URLs of the sender.
pub(crate) const PEER_URLS: HeaderName = HeaderName::from_static("x-peerurls");
/// The forms of snapshots that the sender accepts beside bbolt files. Only Tenet sends it.
pub(crate) const TAKES: HeaderName = HeaderName::from_static("x-tenet-takes");
/// Its value: version 1 of the stream of entries.
const ENTRIES: HeaderValue = HeaderValue::from_static("entries-1");
/// The term of the sender of renewals. Only Tenet sends it.
const TERM: HeaderName = HeaderName::from_static("x-tenet-term");

/// The version of a member that sends none, as in etcd.
const VERSION_IF_MISSING: &str = "2.0.0";

/// Major and minor version. The patch level does not affect compatibility.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version(u64, u64);

impl Version {
    /// Parses `major.minor.patch`, with an optional suffix.
    pub(crate) fn parse(text: &str) -> Option<Version> {
        let mut parts = text.splitn(3, '.');
        let mut number = || parts.next()?.parse().ok();
        let version = Version(number()?, number()?);
        let patch = parts.next()?;
        let digits = patch.split(['-', '+']).next()?;
        digits.parse::<u64>().ok().map(|_| version)
    }

    /// The oldest version with these streams.
    pub(crate) const FIRST_WITH_STREAMS: Version = Version(2, 1);

    /// The version in a header.
    pub(crate) fn of(headers: &HeaderMap, name: &HeaderName) -> Option<Version> {
        match headers.get(name) {
            None => Version::parse(VERSION_IF_MISSING),
            Some(value) => Version::parse(value.to_str().ok()?),
        }
    }
}

/// A header as text; empty if it is missing or not ASCII.
pub(crate) fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> &'a str {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

/// Parses a member id as it is written in headers and paths.
pub(crate) fn member_id(text: &str) -> Option<MemberId> {
    // Only digits: the parser would also take a sign.
    if !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    u64::from_str_radix(text, 16).ok().map(MemberId)
}

/// Why a request is rejected because of its headers. The texts are etcd's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Incompatible {
    /// The versions are not compatible.
    #[error("incompatible version")]
    Version,
    /// The sender is in another cluster.
    #[error("cluster ID mismatch")]
    Cluster,
}

/// Checks that a request comes from a compatible member of the same cluster.
pub(crate) fn check(headers: &HeaderMap, options: &Options) -> Result<(), Incompatible> {
    let ours = |text| Version::parse(text).expect("own versions are valid");
    let good = Version::of(headers, &SERVER_VERSION)
        .zip(Version::of(headers, &MIN_CLUSTER_VERSION))
        .is_some_and(|(server, cluster_min)| {
            server >= ours(options.cluster_version_min)
                && cluster_min <= ours(options.server_version)
        });
    if !good {
        return Err(Incompatible::Version);
    }
    if text(headers, &CLUSTER_ID) != options.cluster.to_string() {
        return Err(Incompatible::Cluster);
    }
    Ok(())
}

/// The headers of this member for requests with Raft messages and for streams.
pub(crate) fn own(options: &Options) -> HeaderMap {
    let value =
        |text: &str| HeaderValue::from_str(text).expect("ids and URLs are valid in headers");
    let mut headers = HeaderMap::new();
    headers.insert(FROM, value(&options.local.to_string()));
    headers.insert(SERVER_VERSION, value(options.server_version));
    headers.insert(MIN_CLUSTER_VERSION, value(options.cluster_version_min));
    headers.insert(CLUSTER_ID, cluster(options.cluster));
    let urls: Vec<String> = options.urls.iter().map(ToString::to_string).collect();
    headers.insert(PEER_URLS, value(&urls.join(",")));
    headers.insert(TAKES, ENTRIES);
    headers
}

/// Whether the sender accepts snapshots as streams of entries.
pub(crate) fn takes_entries(headers: &HeaderMap) -> bool {
    headers.get(TAKES) == Some(&ENTRIES)
}

pub(crate) fn insert_witness(headers: &mut HeaderMap, witness: Witness) {
    let from = HeaderValue::from_str(&witness.member.to_string());
    headers.insert(FROM, from.expect("numbers are valid in headers"));
    headers.insert(TERM, witness.term.get().into());
}

/// The sender and its term, if it names both.
pub(crate) fn witness(headers: &HeaderMap) -> Option<Witness> {
    Some(Witness {
        member: member_id(text(headers, &FROM))?,
        term: Term(text(headers, &TERM).parse().ok()?),
    })
}

/// The cluster as a header.
pub(crate) fn cluster(id: ClusterId) -> HeaderValue {
    HeaderValue::from_str(&id.to_string()).expect("numbers are valid in headers")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::url::PeerUrl;
    use std::time::Duration;

    fn options() -> Options {
        Options {
            local: MemberId(0x5a),
            cluster: ClusterId(0xc1),
            urls: PeerUrl::parse_list("http://a:1,http://b:2").unwrap(),
            server_version: "3.7.1",
            cluster_version_min: "3.0.0",
            dial_timeout: Duration::from_secs(2),
            tls: None,
        }
    }

    fn verdict(change: impl FnOnce(&mut HeaderMap)) -> Result<(), Incompatible> {
        let mut headers = own(&options());
        change(&mut headers);
        check(&headers, &options())
    }

    #[test]
    fn own_headers_equal_etcds_and_are_accepted() {
        let headers = own(&options());
        assert_eq!(text(&headers, &FROM), "5a");
        assert_eq!(text(&headers, &CLUSTER_ID), "c1");
        assert_eq!(text(&headers, &SERVER_VERSION), "3.7.1");
        assert_eq!(text(&headers, &PEER_URLS), "http://a:1,http://b:2");
        assert_eq!(verdict(|_| {}), Ok(()));
    }

    #[test]
    fn incompatible_versions_and_other_clusters_are_rejected() {
        let set = |name: HeaderName, value: &'static str| {
            verdict(|headers| {
                headers.insert(name, HeaderValue::from_static(value));
            })
        };
        assert_eq!(set(SERVER_VERSION, "2.3.8"), Err(Incompatible::Version));
        assert_eq!(set(SERVER_VERSION, "3.0.0"), Ok(()));
        assert_eq!(set(SERVER_VERSION, "4.0.0"), Ok(()));
        assert_eq!(set(MIN_CLUSTER_VERSION, "3.7.9"), Ok(()));
        assert_eq!(
            set(MIN_CLUSTER_VERSION, "3.8.0"),
            Err(Incompatible::Version)
        );
        assert_eq!(set(SERVER_VERSION, "3.7"), Err(Incompatible::Version));
        assert_eq!(set(SERVER_VERSION, "x"), Err(Incompatible::Version));
        assert_eq!(set(CLUSTER_ID, "C1"), Err(Incompatible::Cluster));
        assert_eq!(set(CLUSTER_ID, ""), Err(Incompatible::Cluster));
        let without = verdict(|headers| {
            headers.remove(SERVER_VERSION);
        });
        assert_eq!(without, Err(Incompatible::Version), "taken for 2.0.0");
    }

    #[test]
    fn versions_may_have_a_suffix() {
        assert_eq!(Version::parse("3.8.0-alpha.0+git"), Some(Version(3, 8)));
        for bad in ["", "3", "3.7", "3.7.x", "v3.7.1", "3.7.-1", "-3.7.1"] {
            assert_eq!(Version::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn member_ids_are_hexadecimal() {
        assert_eq!(member_id("5a"), Some(MemberId(0x5a)));
        for bad in ["", "+5a", "xyz", "10000000000000000"] {
            assert_eq!(member_id(bad), None, "{bad}");
        }
    }
}
