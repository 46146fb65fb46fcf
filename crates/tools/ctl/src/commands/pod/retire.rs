//! The `member retire` command, which shrinks a cluster without losing its quorum.
//!
//! Each step starts from a fresh list of members, so the command can be interrupted and repeated.

use std::time::Instant;

use tenet_client::{Client, Error};
use tenet_proto::etcdserverpb::{
    Member, MemberListRequest, MemberRemoveRequest, MoveLeaderRequest,
};

use super::{PATIENCE, PAUSE, client_at, probe, quiet_session, rejects_caller};
use crate::commands::print_line;
use crate::failure::{Exit, Failure, error_text};
use crate::invocation::{Invocation, Session};
use crate::tree::{Command, Run};

pub(in crate::commands) static RETIRE: Command = Command {
    long: "Removes the members with these peer URLs, and skips URLs that no member has. Before each\n\
           removal, all voters that stay must be ready, and one of them is made the leader.\n\
           --endpoints should name members that stay. --command-timeout counts for each removal.",
    run: Run::Now(run),
    is_own: true,
    ..Command::below(
        "retire",
        "<peerURL>...",
        "Removes members one at a time, when it is safe",
    )
};

/// Why a step has not removed a member.
enum Obstacle {
    /// One that may pass.
    Passing(String),
    Final(Failure),
}

impl From<Error> for Obstacle {
    fn from(error: Error) -> Obstacle {
        match rejects_caller(&error) {
            true => Obstacle::Final(error.into()),
            false => Obstacle::Passing(error_text(&error)),
        }
    }
}

impl From<Failure> for Obstacle {
    fn from(failure: Failure) -> Obstacle {
        Obstacle::Final(failure)
    }
}

fn run(invocation: &mut Invocation) -> Result<(), Failure> {
    let urls = invocation.text_args();
    if urls.is_empty() {
        return Err(Failure::new(Exit::BadArgs, "peer URLs not provided"));
    }
    let session = quiet_session(invocation)?;
    let mut deadline = invocation.deadline();
    loop {
        match remove_next(&session, &urls) {
            Ok(None) => return print_line("No member has any of these peer URLs now"),
            Ok(Some(member)) => {
                print_line(&format!("Member {} removed", describe(&member)))?;
                deadline = invocation.deadline();
            }
            Err(Obstacle::Final(failure)) => return Err(failure),
            Err(Obstacle::Passing(why)) if Instant::now() >= deadline => {
                let text = format!("cannot remove a member now: {why}");
                return Err(Failure::new(Exit::Error, text));
            }
            Err(Obstacle::Passing(_)) => std::thread::sleep(PAUSE),
        }
    }
}

/// Removes one of the members with these peer URLs and returns it, if there is one.
fn remove_next(session: &Session, urls: &[String]) -> Result<Option<Member>, Obstacle> {
    let is_leaving = |member: &Member| member.peer_urls.iter().any(|url| urls.contains(url));
    let (leaving, mut staying): (Vec<_>, Vec<_>) =
        members(session)?.into_iter().partition(is_leaving);
    staying.retain(|member| !member.is_learner);
    let Some(heir) = staying.first() else {
        return Err(Failure::new(Exit::BadArgs, "no voter would be left").into());
    };
    // A member that is down goes first: it counts towards the quorum without helping to reach it.
    let candidates = leaving.iter().zip(readiness(session, &leaving)?);
    let Some((next, _)) = candidates.min_by_key(|(_, is_ready)| *is_ready) else {
        return Ok(None);
    };
    let mut states = staying.iter().zip(readiness(session, &staying)?);
    if let Some((down, _)) = states.find(|(_, is_ready)| !is_ready) {
        let text = format!("member {} is to stay, but is not ready", describe(down));
        return Err(Obstacle::Passing(text));
    }
    let client = client_of(session, heir)?;
    let leader = session.wait(client.status())?.leader;
    if let Some(leader) = leaving.iter().find(|member| member.id == leader) {
        let request = MoveLeaderRequest { target_id: heir.id };
        session.wait(client_of(session, leader)?.move_leader(request))?;
    }
    session.wait(client.member_remove(MemberRemoveRequest { id: next.id }))?;
    Ok(Some(next.clone()))
}

/// The members, from any of the endpoints.
fn members(session: &Session) -> Result<Vec<Member>, Obstacle> {
    let client = Client::new(session.config.clone())
        .map_err(|error| Failure::new(Exit::BadConnection, error.to_string()))?
        .with_timeout(PATIENCE);
    match session.wait(client.member_list(MemberListRequest { linearizable: true })) {
        Ok(list) => Ok(list.members),
        Err(Error::Deadline) => {
            let endpoints = session.config.endpoints.join(", ");
            let text = format!("the cluster is not ready at {endpoints}");
            Err(Obstacle::Passing(text))
        }
        Err(error) => Err(error.into()),
    }
}

/// Whether each member is ready. One that has never started has no client URL, and is not.
fn readiness(session: &Session, members: &[Member]) -> Result<Vec<bool>, Failure> {
    let urls = members
        .iter()
        .filter_map(|member| member.client_urls.first());
    let urls: Vec<_> = urls.cloned().collect();
    let mut ready = probe(session, &urls, "/readyz")?.into_iter();
    let is_ready = |member: &Member| !member.client_urls.is_empty() && ready.next() == Some(true);
    Ok(members.iter().map(is_ready).collect())
}

fn client_of(session: &Session, member: &Member) -> Result<Client, Obstacle> {
    match member.client_urls.first() {
        Some(endpoint) => Ok(client_at(session, endpoint)?),
        None => {
            let text = format!("member {} has no client URL", describe(member));
            Err(Obstacle::Passing(text))
        }
    }
}

fn describe(member: &Member) -> String {
    format!("{:x} ({})", member.id, member.peer_urls.join(","))
}
