//! What `tenet recover` tells the operator before anything is changed.

use super::survivors::{Place, Survivors};
use tenet_cli::print::table;
use tenet_member::repair::recovery::{REVISION_RAISED_BY, Recovery};
use tenet_member::repair::{Stage, Standing};
use tenet_state::Member;

/// A name that a terminal cannot take for a command.
pub(super) fn shown(name: &str) -> String {
    name.escape_debug().to_string()
}

pub(super) fn names<'a>(members: impl IntoIterator<Item = &'a Member>) -> String {
    let name = |member: &Member| match member.is_started() {
        true => shown(&member.name),
        false => member.id.to_string(),
    };
    let mut names: Vec<String> = members.into_iter().map(name).collect();
    names.sort_unstable();
    names.join(", ")
}

/// The survivors, and the URLs of the other members.
pub(super) fn table(survivors: &Survivors) -> String {
    let row = |(one, place): (&Standing, &Place)| {
        let state = match (one.stage, place) {
            (Stage::Running, _) if one.is_leader() => "leader",
            (Stage::Running, _) if one.is_damaged => "running, damaged",
            (Stage::Running, _) => "running",
            (Stage::Stopped, _) => "stopped",
            (Stage::Starting, _) => "starting",
            (Stage::Empty, _) => "no data",
            (Stage::Other, _) => "etcd",
            (Stage::Repairing, Place::Running) => "running, data unusable",
            (Stage::Repairing, _) => "stopped, data unusable",
        };
        let has_data = one.has_data();
        let numbers = [
            one.log.last.0.to_string(),
            one.log.last.1.to_string(),
            one.revision.to_string(),
        ];
        let numbers = numbers.map(|number| if has_data { number } else { String::new() });
        [shown(&one.name), shown(&one.source), state.to_owned()]
            .into_iter()
            .chain(numbers)
            .collect()
    };
    let rows: Vec<Vec<String>> = survivors
        .standings
        .iter()
        .zip(&survivors.places)
        .map(row)
        .collect();
    let mut text = table::render(
        &[
            "member",
            "found at",
            "state",
            "last term",
            "last entry",
            "revision",
        ],
        &rows,
    );
    let is_found = |url: &String| {
        survivors
            .standings
            .iter()
            .any(|one| one.peer_urls.contains(url))
    };
    for (url, why) in survivors.silent.iter().filter(|(url, _)| !is_found(url)) {
        text += &format!("No answer from {}: {}\n", shown(url), shown(why));
    }
    text
}

/// The best survivor, what may be lost, and the steps.
pub(super) fn plan(survivors: &Survivors, recovery: &Recovery) -> String {
    let (best, place) = survivors.find(recovery.keeps);
    let name = shown(&best.name);
    let first = match place {
        Place::Running => format!("{name} restarts and"),
        _ => format!("You start {name} with its usual flags. It"),
    };
    let mut steps = vec![
        format!("{first} applies its whole log, also writes whose clients got no response."),
        format!(
            "It raises the revision by {REVISION_RAISED_BY} and compacts the history, so that watchers start again."
        ),
    ];
    if !recovery.lost.is_empty() {
        let lost = names(&recovery.lost);
        steps.push(format!("It removes these members for good: {lost}. If one of them returns, it stops when it reaches the cluster."));
    }
    steps.push("It serves writes again, as the only voter.".to_owned());
    if !recovery.rejoining.is_empty() {
        let others = names(&recovery.rejoining);
        steps.push(format!("These survivors set their data aside, copy that of {name}, and vote under new ids: {others}."));
    }
    steps.push("This command checks that all members have the same hash.".to_owned());
    let steps = steps
        .iter()
        .zip(1..)
        .map(|(step, number)| format!("  {number}. {step}\n"));
    format!(
        "The best survivor is {name}: of those with sound data, its log has the latest entry.\n\n{}\n\nSteps:\n{}",
        loss(survivors, recovery, best),
        String::from_iter(steps)
    )
}

fn loss(survivors: &Survivors, recovery: &Recovery, best: &Standing) -> String {
    let has_data = |member: &&Member| {
        let mut all = survivors.standings.iter();
        all.any(|one| one.id() == Some(member.id) && !one.is_damaged && one.has_data())
    };
    let voters = best.members.iter().filter(|member| !member.is_learner);
    let gone: Vec<&Member> = voters.clone().filter(|member| !has_data(member)).collect();
    if 2 * gone.len() <= voters.count() {
        return "No acknowledged write is lost: each was on the disk of a survivor too.".to_owned();
    }
    let promises = survivors
        .standings
        .iter()
        .flat_map(|one| one.log.promises.values());
    let ahead = promises.map(|promise| promise.index.get()).max();
    let ahead = ahead
        .and_then(|index| index.checked_sub(best.log.last.1.get()))
        .filter(|count| *count > 0);
    format!(
        "May be lost: writes after entry {} that only {} had, even if they were acknowledged.{}\n\
         If one of these machines can be started again, do that instead. Otherwise keep them off{}.",
        best.log.last.1,
        names(gone),
        ahead.map_or(String::new(), |count| format!(
            " They are known to have had {count} more entries."
        )),
        match recovery.lost.len() > 1 {
            true => ": together, and cut off from the others, they would go on as a second cluster",
            false => "",
        }
    )
}

/// What is left to do after the order was left in a data directory.
pub(super) fn start_next(best: &Standing, recovery: &Recovery) -> String {
    let others = match names(&recovery.rejoining) {
        names if names.is_empty() => names,
        names => format!(", and the other survivors if they are stopped ({names})"),
    };
    format!(
        "The order is in {}. Now start {} with its usual flags{others}.\n\
         Then run \"tenet recover {}\" to check the result.",
        shown(&best.source),
        shown(&best.name),
        shown(&best.peer_urls.join(","))
    )
}
