//! The commands `member token` and `member replace`, which etcdctl lacks: they prepare the cluster for a
//! process that is started with `--join`.

use tenet_cli::print::number::parse_uint;
use tenet_member::repair::succession::is_placeholder;
use tenet_proto::etcdserverpb::{Member, MemberListRequest};
use tenet_proto::tenetpb::ReplaceMemberRequest;

use super::member::{PEER_URLS, bad, peer_urls};
use super::print_line;
use crate::display::{Answer, Change};
use crate::failure::Failure;
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

pub(super) static TOKEN: Command = Command {
    long: "The token is valid for 15 minutes, unless the member that has issued it restarts. A cluster\n\
           whose members require peer certificates needs none.",
    run: Run::Now(token),
    is_own: true,
    ..Command::below("token", "", "Prints a token for tenet --join-token")
};

pub(super) static REPLACE: Command = Command {
    long: "Removes a member that does not answer, and adds a learner of the same name. Without --peer-urls\n\
           it has the same URLs too. The leader promotes it when it has caught up.",
    flags: &[&PEER_URLS],
    run: Run::Now(replace),
    is_own: true,
    ..Command::below(
        "replace",
        "<memberName or ID> [options]",
        "Replaces a member whose machine is gone",
    )
};

fn token(invocation: &mut Invocation) -> Result<(), Failure> {
    if !invocation.text_args().is_empty() {
        return Err(bad("member token takes no arguments"));
    }
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    let client = session.client()?.with_deadline(deadline);
    print_line(&session.wait(client.join_token())?.token)
}

fn replace(invocation: &mut Invocation) -> Result<(), Failure> {
    let [named] = &invocation.text_args()[..] else {
        return Err(bad(
            "member replace takes one argument: the name or the ID of a member",
        ));
    };
    let peer_urls = peer_urls(invocation).unwrap_or_default();
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    let client = session.client()?.with_deadline(deadline);
    let listed = session.wait(client.member_list(MemberListRequest { linearizable: true }))?;
    let id = find(&listed.members, named)?;
    let answer = session.wait(client.member_replace(ReplaceMemberRequest { id, peer_urls }))?;
    let new = answer.member.unwrap_or_default();
    let others = answer
        .members
        .iter()
        .filter(|one| one.id != new.id && !is_placeholder(&one.peer_urls));
    let others: Vec<String> = others.flat_map(|one| one.peer_urls.clone()).collect();
    let text = format!(
        "Member {id:x} was replaced by {:x}. Start that one with an empty data directory, its other \
         flags, and:\n\n--name={} --initial-advertise-peer-urls={} --join={}",
        new.id,
        shell_word(&new.name),
        shell_word(&new.peer_urls.join(",")),
        shell_word(&others.join(","))
    );
    session.show(&Answer::Change(&Change {
        text,
        header: answer.header,
        member: Some(new),
        members: answer.members,
    }))
}

/// The id of the member with this name or id.
fn find(members: &[Member], named: &str) -> Result<u64, Failure> {
    let id = parse_uint(named, 16).ok();
    let mut found: Vec<&Member> = members
        .iter()
        .filter(|one| one.name == named || Some(one.id) == id)
        .collect();
    // An earlier attempt may have left a successor beside the member.
    if found.len() > 1 {
        found.retain(|one| !is_placeholder(&one.peer_urls));
    }
    match found[..] {
        [member] => Ok(member.id),
        [] => Err(bad(format!(
            "no member has the name or ID {named:?}: see \"member list\""
        ))),
        _ => Err(bad(format!(
            "several members have the name {named:?}: give the ID"
        ))),
    }
}

/// A text as one word for a shell. No argument can have a zero byte.
fn shell_word(text: &str) -> String {
    shlex::try_quote(text).unwrap_or_default().into_owned()
}
