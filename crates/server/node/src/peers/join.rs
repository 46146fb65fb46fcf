//! Joins an existing cluster: gets its members, and finds this member among them.

use super::newcomer::already_bootstrapped;
use super::parse;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use tenet_base::MemberId;
use tenet_cli::go::Url;
use tenet_cli::log::Entry;
use tenet_cli::resolved::{Resolver, is_same_text};
use tenet_cli::value::parse_urls;
use tenet_member::Identity;
use tenet_member::joining::{JoinError, find_own};
use tenet_peer::Client;
use tenet_state::Member;

/// The information from the cluster that a joining member needs.
#[derive(Clone, Debug)]
pub struct Joined {
    /// The IDs of the cluster and of this member.
    pub identity: Identity,
    /// All members with their peer URLs.
    pub members: Vec<(MemberId, Vec<String>)>,
}

#[derive(Deserialize)]
struct MemberJson {
    id: u64,
    #[serde(rename = "peerURLs", default)]
    peer_urls: Option<Vec<String>>,
    #[serde(default)]
    name: String,
    #[serde(rename = "clientURLs", default)]
    client_urls: Option<Vec<String>>,
    #[serde(rename = "isLearner", default)]
    is_learner: bool,
}

/// Parses the list of members that a peer returns.
pub(crate) fn members_of(json: &[u8]) -> Result<Vec<Member>, String> {
    let read: Vec<MemberJson> = serde_json::from_slice(json).map_err(|error| error.to_string())?;
    let members = read.into_iter().map(|member| Member {
        id: MemberId(member.id),
        peer_urls: member.peer_urls.unwrap_or_default(),
        is_learner: member.is_learner,
        name: member.name,
        client_urls: member.client_urls.unwrap_or_default(),
    });
    Ok(members.collect())
}

/// Gets the members of the cluster from one of the others in `initial`, and finds the member `name`
/// among them by its peer URLs.
///
/// # Errors
/// If no member responds, if the members differ from `initial`, or if this member has run before.
/// The texts begin with etcd's.
pub async fn join(
    initial: &BTreeMap<String, Vec<String>>,
    name: &str,
    client: &Client,
    log: fn(&Entry),
) -> Result<Joined, String> {
    let others: BTreeSet<&String> = initial
        .iter()
        .filter(|(other, _)| other.as_str() != name)
        .flat_map(|(_, urls)| urls)
        .collect();
    for url in others {
        let answer = client.members(&parse(std::slice::from_ref(url))?).await;
        let answer = match answer {
            Ok(answer) => answer,
            Err(error) => {
                tracing::warn!(address = %url, %error, "failed to get cluster response");
                continue;
            }
        };
        let members = match members_of(&answer.members) {
            // A member of an older release that has just restarted.
            Ok(members) if members.is_empty() => continue,
            Ok(members) => members,
            Err(error) => {
                tracing::warn!(address = %url, error, "failed to unmarshal cluster response");
                continue;
            }
        };
        let own = resolve_own(initial.clone(), name.to_owned(), members.clone(), log).await?;
        // A member publishes its client URLs when it runs for the first time.
        if let Some(known) = members.iter().find(|m| m.id == own && m.has_published()) {
            return Err(already_bootstrapped(own, name, &known.peer_urls));
        }
        return Ok(Joined {
            identity: Identity {
                cluster: answer.cluster,
                member: own,
            },
            members: members.into_iter().map(|m| (m.id, m.peer_urls)).collect(),
        });
    }
    Err("cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs".to_owned())
}

/// Runs [`compare`] on a thread that may block, since it may resolve names.
async fn resolve_own(
    initial: BTreeMap<String, Vec<String>>,
    name: String,
    members: Vec<Member>,
    log: fn(&Entry),
) -> Result<MemberId, String> {
    let comparing = tokio::task::spawn_blocking(move || {
        let log = |entry| log(&entry);
        compare(&initial, &name, &members, &Resolver::new(&log))
    });
    comparing.await.map_err(|error| error.to_string())?
}

/// Runs [`find_own`] with parsed URLs, and returns the errors of etcd.
fn compare(
    initial: &BTreeMap<String, Vec<String>>,
    name: &str,
    members: &[Member],
    resolver: &Resolver<'_>,
) -> Result<MemberId, String> {
    let failed = |why: String| format!("error validating peerURLs: {why}");
    let parse = |urls: &[String]| parse_urls(&urls.join(",")).map_err(failed);
    let given = initial.iter();
    let given = given.map(|(name, urls)| Ok((name.as_str(), parse(urls)?)));
    let listed = members.iter();
    let listed = listed.map(|member| Ok((member.id, parse(&member.peer_urls)?)));
    let given = given.collect::<Result<Vec<_>, String>>()?;
    let listed = listed.collect::<Result<Vec<_>, String>>()?;
    let is_same = |a: &Vec<Url>, b: &Vec<Url>| is_same_text(a, b);
    let resolves = |a: &Vec<Url>, b: &Vec<Url>| resolver.compare(a, b);
    find_own(given, name, &listed, is_same, resolves).map_err(|error| match error {
        JoinError::Count => failed("member count is unequal".to_owned()),
        JoinError::NotNamed { member, reason } => {
            let urls = members.iter().find(|m| m.id == member);
            let urls = urls.map_or_else(String::new, |m| m.peer_urls.join(" "));
            failed(format!(
                "PeerURLs: no match found for existing member ({member}, [{urls}]), last resolver \
                 error ({reason})"
            ))
        }
        JoinError::NoLocalName => {
            format!("couldn't find local name {name:?} in the initial cluster")
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members() -> Vec<Member> {
        let json = br#"[{"id":1,"peerURLs":["http://a:1","http://b:1"],"name":"m1"},{"id":2,"peerURLs":["http://c:1"],"isLearner":true}]"#;
        members_of(json).unwrap()
    }

    fn initial(pairs: &[(&str, &[&str])]) -> BTreeMap<String, Vec<String>> {
        let own = |urls: &[&str]| urls.iter().map(|url| (*url).to_owned()).collect();
        pairs
            .iter()
            .map(|(name, urls)| ((*name).to_owned(), own(urls)))
            .collect()
    }

    fn find(pairs: &[(&str, &[&str])], members: &[Member]) -> Result<MemberId, String> {
        compare(&initial(pairs), "new", members, &Resolver::new(&|_| ()))
    }

    #[test]
    fn a_joining_member_is_found_by_its_peer_urls() {
        let flags: &[(&str, &[&str])] = &[
            ("m1", &["http://b:1", "http://a:1"]),
            ("new", &["http://c:1"]),
        ];
        assert_eq!(find(flags, &members()), Ok(MemberId(2)));
        let error = find(&flags[1..], &members()).unwrap_err();
        assert!(error.contains("member count is unequal"), "{error}");
    }

    #[test]
    fn urls_in_another_notation_are_equal() {
        let mut members = members();
        members[1].peer_urls = vec!["HTTP://[0:0::1]:1".into()];
        let flags: &[(&str, &[&str])] = &[
            ("m1", &["http://a:1", "http://b:1"]),
            ("new", &["http://[::1]:1"]),
        ];
        assert_eq!(find(flags, &members), Ok(MemberId(2)));
    }

    #[test]
    fn a_joining_member_with_another_url_is_rejected() {
        let mut members = members();
        members[1].peer_urls = vec!["http://10.0.0.1:1".into()];
        let flags: &[(&str, &[&str])] = &[
            ("m1", &["http://a:1", "http://b:1"]),
            ("new", &["http://10.0.0.2:1"]),
        ];
        assert_eq!(
            find(flags, &members).unwrap_err(),
            "error validating peerURLs: PeerURLs: no match found for existing member \
             (2, [http://10.0.0.1:1]), last resolver error \
             (resolved urls: \"http://10.0.0.1:1\" != \"http://10.0.0.2:1\")"
        );
    }
}
