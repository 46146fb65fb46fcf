//! The `member` and `move-leader` commands.

use tenet_cli::flag;
use tenet_cli::go::quote;
use tenet_cli::print::number::parse_uint;
use tenet_cli::value::parse_urls;
use tenet_proto::etcdserverpb::{
    Member, MemberAddRequest, MemberListRequest, MemberPromoteRequest, MemberRemoveRequest,
    MemberUpdateRequest, MoveLeaderRequest, ResponseHeader,
};

use super::get::is_serializable;
use super::member_join::{REPLACE, TOKEN};
use super::pod::{RETIRE, SET_ASIDE, WAIT_PEERS};
use crate::display::{Answer, Change};
use crate::failure::{Exit, Failure};
use crate::flags::CONSISTENCY;
use crate::invocation::Invocation;
use crate::tree::{Command, Run, Section};

flag!(
    PEER_URLS,
    "peer-urls",
    Text,
    "",
    "Peer URLs of the member, separated by commas."
);
flag!(
    LEARNER,
    "learner",
    Bool,
    "false",
    "Add the member as a learner."
);

pub(super) static COMMAND: Command = Command {
    commands: &[
        &ADD,
        &REMOVE,
        &UPDATE,
        &LIST,
        &PROMOTE,
        &REPLACE,
        &TOKEN,
        &RETIRE,
        &SET_ASIDE,
        &WAIT_PEERS,
    ],
    run: Run::Help,
    ..Command::new(
        "member",
        "<subcommand>",
        "Lists and changes the members",
        Some(Section::Maintenance),
    )
};

static ADD: Command = Command {
    long: "Prints the environment variables to start the new member with.",
    flags: &[&LEARNER, &PEER_URLS],
    run: Run::Now(add),
    ..Command::below("add", "<memberName> [options]", "Adds a member")
};
static REMOVE: Command = Command {
    run: Run::Now(remove),
    ..Command::below("remove", "<memberID>", "Removes a member")
};
static UPDATE: Command = Command {
    flags: &[&PEER_URLS],
    run: Run::Now(update),
    ..Command::below(
        "update",
        "<memberID> [options]",
        "Changes the peer URLs of a member",
    )
};
static PROMOTE: Command = Command {
    run: Run::Now(promote),
    ..Command::below("promote", "<memberID>", "Promotes a learner to a voter")
};

static LIST: Command = Command {
    long: "In the simple format, a line for each member: id, started or unstarted, name, peer \
           URLs,\nclient URLs, is learner.",
    flags: &[&CONSISTENCY],
    run: Run::Now(list),
    ..Command::below("list", "", "Lists the members")
};

pub(super) static MOVE_LEADER: Command = Command {
    long: "One of --endpoints must be the leader.",
    run: Run::Now(move_leader),
    ..Command::new(
        "move-leader",
        "<transferee-member-id>",
        "Transfers leadership to another member",
        Some(Section::Maintenance),
    )
};

pub(super) fn bad(text: impl Into<String>) -> Failure {
    Failure::new(Exit::BadArgs, text)
}

/// The only argument, which is a member id.
fn member_id(invocation: &Invocation) -> Result<u64, Failure> {
    let [id] = &invocation.text_args()[..] else {
        return Err(bad("member ID is not provided"));
    };
    parse_uint(id, 16)
        .map_err(|error| bad(format!("bad member ID arg ({error}), expecting ID in Hex")))
}

pub(super) fn peer_urls(invocation: &Invocation) -> Result<Vec<String>, Failure> {
    match invocation.settings.text(&PEER_URLS) {
        "" => Err(bad("member peer urls not provided")),
        urls => Ok(urls.split(',').map(|url| url.trim().to_owned()).collect()),
    }
}

/// The text for the simple format. Ids are padded with spaces, as in etcdctl.
fn text(id: u64, done: &str, header: Option<ResponseHeader>) -> String {
    let cluster = header.unwrap_or_default().cluster_id;
    format!("Member {id:16x} {done} cluster {cluster:16x}")
}

/// The answer for a change of an existing member.
fn changed(id: u64, done: &str, header: Option<ResponseHeader>, members: Vec<Member>) -> Change {
    Change {
        text: text(id, done, header),
        header,
        member: None,
        members,
    }
}

fn add(invocation: &mut Invocation) -> Result<(), Failure> {
    let name = match &invocation.text_args()[..] {
        [] => return Err(bad("member name not provided")),
        [name] => name.clone(),
        _ => return Err(bad("too many arguments")),
    };
    let request = MemberAddRequest {
        peer_urls: peer_urls(invocation)?,
        is_learner: invocation.settings.bool(&LEARNER),
    };
    let done = if request.is_learner {
        "added as learner to"
    } else {
        "added to"
    };
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    let client = session.client()?.with_deadline(deadline);
    parse_urls(invocation.settings.text(&PEER_URLS))
        .map_err(|error| Failure::new(Exit::Error, error))?;
    let answer = session.wait(client.member_add(request))?;
    let member = answer.member.unwrap_or_default();
    let text = text(member.id, done, answer.header);
    session.show(&Answer::Change(&Change {
        text: format!(
            "{text}\n\n{}",
            start_settings(&name, &member, &answer.members)
        ),
        header: answer.header,
        member: Some(member),
        members: answer.members,
    }))
}

/// The environment variables to start a new member with.
fn start_settings(name: &str, new: &Member, members: &[Member]) -> String {
    let mut cluster = Vec::new();
    for member in members {
        let name = if member.id == new.id {
            name
        } else {
            &member.name
        };
        let urls = member.peer_urls.iter();
        cluster.extend(urls.map(|url| format!("{name}={url}")));
    }
    format!(
        "ETCD_NAME={}\nETCD_INITIAL_CLUSTER={}\nETCD_INITIAL_ADVERTISE_PEER_URLS={}\n\
         ETCD_INITIAL_CLUSTER_STATE=\"existing\"",
        quote(name),
        quote(&cluster.join(",")),
        quote(&new.peer_urls.join(","))
    )
}

fn remove(invocation: &mut Invocation) -> Result<(), Failure> {
    let id = member_id(invocation)?;
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    let client = session.client()?.with_deadline(deadline);
    let answer = session.wait(client.member_remove(MemberRemoveRequest { id }))?;
    let change = changed(id, "removed from", answer.header, answer.members);
    session.show(&Answer::Change(&change))
}

fn update(invocation: &mut Invocation) -> Result<(), Failure> {
    let id = member_id(invocation)?;
    let urls = peer_urls(invocation)?;
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    let client = session.client()?.with_deadline(deadline);
    let answer = session.wait(client.member_update(MemberUpdateRequest {
        id,
        peer_urls: urls,
    }))?;
    let change = changed(id, "updated in", answer.header, answer.members);
    session.show(&Answer::Change(&change))
}

fn promote(invocation: &mut Invocation) -> Result<(), Failure> {
    let id = member_id(invocation)?;
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    let client = session.client()?.with_deadline(deadline);
    let answer = session.wait(client.member_promote(MemberPromoteRequest { id }))?;
    let change = changed(id, "promoted in", answer.header, answer.members);
    session.show(&Answer::Change(&change))
}

fn list(invocation: &mut Invocation) -> Result<(), Failure> {
    // etcdctl quotes the value of another command's flag here, which is always its default.
    let serializable = is_serializable(invocation.settings.text(&CONSISTENCY), "l")?;
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    let client = session.client()?.with_deadline(deadline);
    let request = MemberListRequest {
        linearizable: !serializable,
    };
    let answer = session.wait(client.member_list(request))?;
    session.show(&Answer::Members(&answer))
}

fn move_leader(invocation: &mut Invocation) -> Result<(), Failure> {
    let [target] = &invocation.text_args()[..] else {
        return Err(bad("move-leader command needs 1 argument"));
    };
    let target_id = parse_uint(target, 16).map_err(|error| bad(error.to_string()))?;
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    session.client()?;
    for endpoint in &session.config.endpoints {
        let client = session.client_at(endpoint)?.with_deadline(deadline);
        let status = session.wait(client.status())?;
        let leader = status.leader;
        if status.header.unwrap_or_default().member_id != leader {
            continue;
        }
        let answer = session.wait(client.move_leader(MoveLeaderRequest { target_id }))?;
        return session.show(&Answer::Change(&Change {
            text: format!("Leadership transferred from {leader:x} to {target_id:x}"),
            header: answer.header,
            ..Change::default()
        }));
    }
    let endpoints = session.config.endpoints.join(" ");
    Err(bad(format!("no leader endpoint given at [{endpoints}]")))
}
