//! The `member set-aside` command, which moves a removed member's data out of the way, so that a
//! new member can join from the same volume.
//!
//! Only a linearizable list of members proves a removal. In any doubt the data stays, and the command
//! succeeds: the cluster may need this very member to regain its quorum.

use std::io::ErrorKind;
use std::path::Path;
use std::time::Instant;

use tenet_cli::flag;
use tenet_client::{Client, Error};
use tenet_proto::etcdserverpb::{Member, MemberListRequest};

use super::{PAUSE, client_at, probe, quiet_session, rejects_caller};
use crate::commands::member::{PEER_URLS, peer_urls};
use crate::commands::print_line;
use crate::failure::{Exit, Failure, error_text};
use crate::invocation::{Invocation, Session};
use crate::tree::{Command, Run};

flag!(
    DATA_DIR,
    "data-dir",
    Text,
    "",
    "Data directory of the member, which must not be running."
);

pub(in crate::commands) static SET_ASIDE: Command = Command {
    long: "If the cluster at --endpoints has no member with this name or one of these peer URLs, the\n\
           directory is renamed to DIR.removed, in place of an earlier one. If the cluster cannot\n\
           be asked, the directory stays, and the command still succeeds.",
    flags: &[&DATA_DIR, &PEER_URLS],
    run: Run::Now(run),
    is_own: true,
    ..Command::below(
        "set-aside",
        "<memberName> [options]",
        "Sets the data of a removed member aside",
    )
};

/// What the cluster says of the member.
enum Standing {
    Listed,
    Removed,
    /// Why there is no answer.
    Unknown(String),
}

fn run(invocation: &mut Invocation) -> Result<(), Failure> {
    let [name] = &invocation.text_args()[..] else {
        return Err(Failure::new(Exit::BadArgs, "member name not provided"));
    };
    let urls = peer_urls(invocation)?;
    let directory = invocation.required(&DATA_DIR)?;
    let directory = directory.trim_end_matches('/');
    if !Path::new(directory).join("member").exists() {
        return print_line(&format!("{directory} has no data"));
    }
    // A member that has just joined has no name yet.
    let is_it = |member: &Member| {
        member.name == *name || member.peer_urls.iter().any(|url| urls.contains(url))
    };
    let session = quiet_session(invocation)?;
    match standing(&session, invocation.deadline(), &is_it)? {
        Standing::Listed => print_line(&format!("{name} is a member, so its data stays")),
        Standing::Unknown(why) => print_line(&format!("The data of {name} stays: {why}")),
        Standing::Removed => {
            let aside = format!("{directory}.removed");
            replace(directory, &aside).map_err(|error| {
                let text = format!("cannot move {directory} to {aside}: {error}");
                Failure::new(Exit::Io, text)
            })?;
            print_line(&format!("{name} was removed; its data is now in {aside}"))
        }
    }
}

/// Asks the members that run, until one of them knows.
fn standing(
    session: &Session,
    deadline: Instant,
    is_it: &dyn Fn(&Member) -> bool,
) -> Result<Standing, Failure> {
    let endpoints = &session.config.endpoints;
    loop {
        let mut failure = None;
        let running = endpoints.iter().zip(probe(session, endpoints, "/livez")?);
        for (endpoint, _) in running.filter(|(_, runs)| *runs) {
            match session.wait(ask(&client_at(session, endpoint)?, is_it)) {
                Ok(standing) => return Ok(standing),
                Err(error) => failure = Some(error),
            }
        }
        match failure {
            None => return Ok(Standing::Unknown("no other member runs".to_owned())),
            Some(error) if rejects_caller(&error) || Instant::now() >= deadline => {
                return Ok(Standing::Unknown(error_text(&error)));
            }
            Some(_) => std::thread::sleep(PAUSE),
        }
    }
}

/// The first list needs no quorum, so a cluster that waits for this member does not delay its start.
async fn ask(client: &Client, is_it: &dyn Fn(&Member) -> bool) -> Result<Standing, Error> {
    for linearizable in [false, true] {
        let list = client.member_list(MemberListRequest { linearizable });
        if list.await?.members.iter().any(is_it) {
            return Ok(Standing::Listed);
        }
    }
    Ok(Standing::Removed)
}

fn replace(directory: &str, aside: &str) -> std::io::Result<()> {
    match std::fs::remove_dir_all(aside) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => std::fs::rename(directory, aside),
    }
}
