//! Waits until the running survivors have rejoined, and checks that all members hold the same.

use super::options::Options;
use super::say;
use super::survivors::is_recovered;
use super::texts::{names, shown};
use std::time::Duration;
use tenet_member::repair::succession::is_due;
use tenet_member::repair::{Stage, Standing};
use tenet_peer::{HashKvAnswer, PeerUrl};
use tenet_state::Member;
use tokio::time::{Instant, sleep};

const LOOK: Duration = Duration::from_millis(200);

/// Checks the cluster of `first`, as that was before the order. The members called `awaited` were running.
///
/// # Errors
/// If they have not rejoined in time, or their hashes differ.
pub(super) async fn verify(
    options: &Options,
    first: &Standing,
    awaited: &[String],
) -> Result<(), String> {
    let (deadline, mut said) = (Instant::now() + options.timeout, String::new());
    let (url, name) = (&first.source, shown(&first.name));
    loop {
        let running = tenet_node::survey(&options.client, vec![url.to_owned()], &[])
            .await
            .standings;
        let has_restarted =
            |one: &&Standing| one.identity == first.identity && one.process != first.process;
        let restarted = running.iter().find(has_restarted);
        if restarted.is_some_and(|one| one.stage == Stage::Running && !is_recovered(one)) {
            return Err(format!(
                "{name} has not carried out the order, and its log says why. Nothing was changed"
            ));
        }
        let waits_for = match running.iter().find(|one| one.is_leader()) {
            None => format!("{name} to lead; its log tells how far it is"),
            Some(leader) => {
                let is_late = |member: &&Member| {
                    (is_due(member) || !member.has_published()) && awaited.contains(&member.name)
                };
                let late = names(leader.members.iter().filter(is_late));
                if !late.is_empty() {
                    format!("{late} to rejoin")
                } else if has_equal_hashes(options, leader, &running).await? {
                    say(&summary(leader));
                    return Ok(());
                } else {
                    "the hashes of all members".to_owned()
                }
            }
        };
        if Instant::now() >= deadline {
            return Err(format!(
                "still waiting for {waits_for}. The recovery goes on without this command: look at the \
                 members' logs, and run it again to check"
            ));
        }
        if said != waits_for {
            say(&format!("Waiting for {waits_for}."));
            said = waits_for;
        }
        sleep(LOOK).await;
    }
}

/// Whether the running members have the leader's hash; false if that cannot be told yet.
async fn has_equal_hashes(
    options: &Options,
    leader: &Standing,
    running: &[Standing],
) -> Result<bool, String> {
    let is_member = |one: &&Standing| {
        leader
            .members
            .iter()
            .any(|member| one.id() == Some(member.id))
    };
    let mut hashes = Vec::new();
    for one in running
        .iter()
        .filter(|one| one.stage == Stage::Running)
        .filter(is_member)
    {
        let (urls, cluster) = (
            PeerUrl::parse(&one.source),
            one.identity.map(|ids| ids.cluster),
        );
        let (urls, cluster) = (Vec::from_iter(urls), cluster.unwrap_or_default());
        // Zero is the newest. A revision that was just compacted has no hash of its own everywhere.
        let mut hash = options.hash_client.hash_kv(&urls, cluster, 0.into()).await;
        if matches!(hash, Ok(HashKvAnswer::Hash(newest)) if newest.hash_revision != leader.revision)
        {
            hash = options
                .hash_client
                .hash_kv(&urls, cluster, leader.revision)
                .await;
        }
        let Ok(HashKvAnswer::Hash(hash)) = hash else {
            return Ok(false);
        };
        hashes.push(hash);
    }
    if hashes
        .windows(2)
        .any(|two| two[0].compact_revision != two[1].compact_revision)
    {
        return Ok(false);
    }
    match hashes.windows(2).all(|two| two[0].hash == two[1].hash) {
        true => Ok(true),
        false => Err(format!(
            "the members have different hashes at revision {}; run \"tenet ctl doctor\"",
            leader.revision
        )),
    }
}

fn summary(leader: &Standing) -> String {
    let voters: Vec<&Member> = leader
        .members
        .iter()
        .filter(|member| !member.is_learner)
        .collect();
    let mut text = format!(
        "The cluster is at revision {}, and its running members have the same hash. Voters: {}.",
        leader.revision,
        names(voters.iter().copied())
    );
    let stopped = names(
        leader
            .members
            .iter()
            .filter(|member| !member.has_published()),
    );
    if !stopped.is_empty() {
        text += &format!("\nStart these with their usual flags, and they rejoin: {stopped}.");
    }
    if voters.len() < 3 {
        text += "\nWith fewer than three voters the cluster survives no failure: add members with \"tenet --join\".";
    }
    text
}
