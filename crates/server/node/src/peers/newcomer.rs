//! Asks the peers whether a member without data is new, before it may vote.
//!
//! The rules, and the reason for them, are in [`tenet_member::newcomer`].

use super::join::members_of;
use super::{Peers, parse};
use std::collections::BTreeMap;
use std::time::Duration;
use tenet_base::MemberId;
use tenet_member::Identity;
use tenet_member::newcomer::{Bootstrapped, was_bootstrapped};
use tenet_member::repair::succession::is_placeholder;
use tenet_peer::Client;
use tenet_proto::HELD_BACK;
use tenet_state::Member;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Time between requests to a peer that does not respond.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Interval of the warning that this member is held back.
const LOG_INTERVAL: Duration = Duration::from_secs(2);

/// The error for a member that has run before and lost its data. It begins with the text of etcd.
pub(crate) fn already_bootstrapped(id: MemberId, name: &str, peer_urls: &[String]) -> String {
    let urls = peer_urls.join(",");
    format!(
        "member {id} has already been bootstrapped, but has no data here: it has lost its votes and \
         the entries that it acknowledged, so it must not continue with this ID. Remove it and add \
         it again: run \"etcdctl member remove {id}\", then \"etcdctl member add {name} \
         --peer-urls={urls}\", with the endpoint of a running member; then start this member with \
         an empty data directory and --initial-cluster-state existing"
    )
}

/// Why a member without data is held back, and what to do. `silent` are the URLs of the peers that
/// have not responded. `runs` says whether the cluster has run before.
fn held_back(silent: &[String], runs: bool) -> String {
    let urls = silent.join(", ");
    if runs {
        format!(
            "{HELD_BACK}: it has no data, and too few members respond to know whether it is new or has \
             lost its data. Start the members that do not respond ({urls}). If they are lost, run \
             \"tenet recover\""
        )
    } else {
        format!(
            "{HELD_BACK}: the cluster is new, and needs a majority of its members to start. Start {urls}"
        )
    }
}

/// Gets the list of members that a peer knows. `None` if it does not respond, its list is empty, or
/// it belongs to another cluster.
async fn ask(client: &Client, own: Identity, urls: &[String]) -> Option<Vec<Member>> {
    let answer = client.members(&parse(urls).ok()?).await.ok()?;
    let members = members_of(&answer.members).ok()?;
    (answer.cluster == own.cluster && !members.is_empty()).then_some(members)
}

async fn keep_asking(
    client: Client,
    own: Identity,
    id: MemberId,
    urls: Vec<String>,
) -> (MemberId, Vec<Member>) {
    loop {
        if let Some(members) = ask(&client, own, &urls).await {
            return (id, members);
        }
        sleep(RETRY_INTERVAL).await;
    }
}

impl Peers {
    /// Lets this member vote once the peers have confirmed that it is new. If it has run before and lost
    /// its data, the process restarts to repair that.
    pub async fn admit_newcomer(&self) {
        if !self.node.is_newcomer {
            return;
        }
        let own = self.node.identity();
        let (mut others, mut lists) = (BTreeMap::new(), BTreeMap::new());
        let mut requests = JoinSet::new();
        loop {
            for (id, urls) in self.others(&lists).await {
                if others.insert(id, urls.clone()).is_none() {
                    requests.spawn(keep_asking(self.client.clone(), own, id, urls));
                }
            }
            match was_bootstrapped(own.member, &lists) {
                Bootstrapped::No => {
                    *self.node.held_back.lock() = None;
                    return self.node.take_part();
                }
                Bootstrapped::Yes => {
                    let reason = "it has run before, but has no data";
                    return self.repairs.restart(None, reason).await;
                }
                Bootstrapped::Unknown => {}
            }
            let silent = others.iter().filter(|(id, _)| !lists.contains_key(id));
            let silent: Vec<String> = silent.flat_map(|(_, urls)| urls.clone()).collect();
            let reason = held_back(&silent, has_published(&lists));
            *self.node.held_back.lock() = Some(reason.clone());
            tokio::select! {
                Some(Ok((id, members))) = requests.join_next() => {
                    lists.insert(id, members);
                }
                // Not at once, since the members of a new cluster are started one after another.
                () = sleep(LOG_INTERVAL) => tracing::warn!("{reason}"),
            }
        }
    }

    /// Completes once this member is held back for longer than peers usually need to start.
    pub async fn held_back(&self) {
        loop {
            sleep(LOG_INTERVAL).await;
            if self.node.held_back.lock().is_some() {
                return;
            }
        }
    }

    /// The other members, from the log, the settings and the `lists` of peers. A member that restarts
    /// before it has its first entry knows only those that call it.
    async fn others(
        &self,
        lists: &BTreeMap<MemberId, Vec<Member>>,
    ) -> Vec<(MemberId, Vec<String>)> {
        let own = self.node.identity().member;
        loop {
            let view = self.node.views().load();
            let members = view.cluster.members.iter().chain(lists.values().flatten());
            let members = members.filter(|member| !is_placeholder(&member.peer_urls));
            let listed = members.map(|member| (member.id, member.peer_urls.clone()));
            let mut others: Vec<_> = listed.chain(self.initial_members.iter().cloned()).collect();
            let callers = self.transport().remotes().into_iter();
            others.extend(callers.map(|(id, url)| (id, vec![url.to_string()])));
            others.retain(|(id, _)| *id != own);
            others.sort_by_key(|(id, _)| *id);
            others.dedup_by_key(|(id, _)| *id);
            if !others.is_empty() {
                return others;
            }
            // The first entries of the log are not applied yet.
            sleep(RETRY_INTERVAL).await;
        }
    }
}

/// Whether the cluster has run before: a member has published its client URLs.
fn has_published(lists: &BTreeMap<MemberId, Vec<Member>>) -> bool {
    let mut all = lists.values().flatten();
    all.any(Member::has_published)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_names_the_members_to_start() {
        let silent = ["http://b:2380".to_owned(), "http://c:2380".to_owned()];
        let new = held_back(&silent, false);
        assert!(new.starts_with(HELD_BACK) && new.ends_with("Start http://b:2380, http://c:2380"));
        let running = held_back(&silent[..1], true);
        assert!(
            running.contains("do not respond (http://b:2380)"),
            "{running}"
        );
        assert!(running.contains("tenet recover"), "{running}");
    }

    #[test]
    fn the_error_names_the_commands() {
        let text = already_bootstrapped(
            MemberId(0x5a),
            "m2",
            &["http://a:1".into(), "http://b:2".into()],
        );
        assert!(
            text.starts_with("member 5a has already been bootstrapped"),
            "{text}"
        );
        assert!(text.contains("\"etcdctl member remove 5a\""), "{text}");
        assert!(
            text.contains("member add m2 --peer-urls=http://a:1,http://b:2"),
            "{text}"
        );
    }
}
