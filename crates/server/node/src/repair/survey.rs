//! Asks processes for their standing: those at given URLs, and the members that these name.

use crate::peers::{members_of, parse};
use futures_util::future::join_all;
use std::collections::BTreeSet;
use tenet_base::MemberId;
use tenet_base::limits::PEER_REMOTES_MAX;
use tenet_member::Identity;
use tenet_member::repair::succession::is_placeholder;
use tenet_member::repair::{Reply, Request, Stage, Standing};
use tenet_peer::Client;
use tenet_state::Member;

/// The result of asking around.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// One for each process that has answered.
    pub standings: Vec<Standing>,
    /// The URLs without an answer, each with the reason.
    pub silent: Vec<(String, String)>,
}

/// The peer URLs of those members that have any.
pub(super) fn urls_of(members: &[Member]) -> impl Iterator<Item = String> {
    let reachable = members
        .iter()
        .filter(|member| !is_placeholder(&member.peer_urls));
    reachable.flat_map(|member| member.peer_urls.iter().cloned())
}

/// Asks at `urls`, and then at the URLs of the members that the answers name, but not at `skipped`.
pub async fn survey(client: &Client, urls: Vec<String>, skipped: &[String]) -> Survey {
    let (mut found, mut next) = (Survey::default(), urls);
    let mut asked: BTreeSet<String> = skipped.iter().cloned().collect();
    loop {
        next.retain(|url| asked.len() < 2 * PEER_REMOTES_MAX && asked.insert(url.clone()));
        if next.is_empty() {
            return found;
        }
        let urls = std::mem::take(&mut next);
        let answers = join_all(urls.iter().map(|url| standing_at(client, url))).await;
        for (url, answer) in urls.into_iter().zip(answers) {
            let is_known = |new: &Standing| {
                let mut known = found.standings.iter();
                !new.process.is_empty() && known.any(|one| one.process == new.process)
            };
            match answer {
                Ok(standing) if is_known(&standing) => {}
                Ok(standing) => {
                    next.extend(urls_of(&standing.members));
                    found.standings.push(standing);
                }
                Err(why) => found.silent.push((url, why)),
            }
        }
    }
}

/// The standing of the process at a URL, or why it does not tell.
pub(super) async fn standing_at(client: &Client, url: &str) -> Result<Standing, String> {
    let (source, urls) = (url.to_owned(), parse(&[url.to_owned()])?);
    match client.repair(&urls, &Request::Standing, None).await {
        Ok(Some(Reply::Standing(standing))) => Ok(Standing {
            source,
            ..*standing
        }),
        Ok(Some(Reply::Wait(why))) => Err(why),
        Ok(Some(other)) => Err(format!("unexpected reply: {other:?}")),
        Ok(None) => {
            let answer = client.members(&urls).await.map_err(|error| {
                format!("it does not list the members, so this may not be a peer URL ({error})")
            })?;
            let members = members_of(&answer.members)?;
            Ok(Standing {
                source,
                stage: Stage::Other,
                identity: Some(Identity {
                    cluster: answer.cluster,
                    member: MemberId::ZERO,
                }),
                is_current: !members.is_empty(),
                members,
                ..Standing::default()
            })
        }
        Err(error) => Err(error.to_string()),
    }
}
