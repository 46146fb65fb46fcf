//! The `role` command.

use bytes::Bytes;
use tenet_cli::flag;
use tenet_cli::settings::Settings;
use tenet_client::KeyRange;
use tenet_proto::authpb::{Permission, permission};
use tenet_proto::etcdserverpb::{
    AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGetRequest, AuthRoleGrantPermissionRequest,
    AuthRoleRevokePermissionRequest,
};

use crate::display::{Answer, interval};
use crate::failure::{Exit, Failure};
use crate::invocation::{Invocation, utf8};
use crate::tree::{Command, Run, Section};

flag!(
    PREFIX,
    "prefix",
    Bool,
    "false",
    "The permission is for all keys with this prefix."
);
flag!(
    FROM_KEY,
    "from-key",
    Bool,
    "false",
    "The permission is for all keys that are greater than or equal to this one."
);

pub(super) static COMMAND: Command = Command {
    commands: &[
        &ADD,
        &DELETE,
        &GET,
        &LIST,
        &GRANT_PERMISSION,
        &REVOKE_PERMISSION,
    ],
    run: Run::Help,
    ..Command::new(
        "role",
        "<subcommand>",
        "Manages roles",
        Some(Section::Authentication),
    )
};

static ADD: Command = Command {
    run: Run::Now(add),
    ..Command::below("add", "<role name>", "Adds a role")
};
static DELETE: Command = Command {
    run: Run::Now(delete),
    ..Command::below("delete", "<role name>", "Deletes a role")
};
static GET: Command = Command {
    run: Run::Now(get),
    ..Command::below("get", "<role name>", "Prints the permissions of a role")
};
static LIST: Command = Command {
    run: Run::Now(list),
    ..Command::below("list", "", "Lists the roles")
};
static GRANT_PERMISSION: Command = Command {
    long: "The permission type is read, write or readwrite.",
    flags: &[&PREFIX, &FROM_KEY],
    run: Run::Now(grant_permission),
    ..Command::below(
        "grant-permission",
        "[options] <role name> <permission type> <key> [endkey]",
        "Grants a permission to a role",
    )
};
static REVOKE_PERMISSION: Command = Command {
    long: "The key, the end and the flags must be those that the permission was granted with.",
    flags: &[&PREFIX, &FROM_KEY],
    run: Run::Now(revoke_permission),
    ..Command::below(
        "revoke-permission",
        "<role name> <key> [endkey]",
        "Revokes a permission from a role",
    )
};

fn bad(text: impl Into<String>) -> Failure {
    Failure::new(Exit::BadArgs, text)
}

/// The only argument.
fn role_name(invocation: &Invocation) -> Result<String, Failure> {
    match &invocation.names()?[..] {
        [name] => Ok(name.clone()),
        _ => {
            let command = invocation.path.name();
            let text = format!("{command} command requires role name as its argument");
            Err(bad(text))
        }
    }
}

fn add(invocation: &mut Invocation) -> Result<(), Failure> {
    let name = role_name(invocation)?;
    let session = invocation.session()?;
    let client = session.client()?;
    let request = AuthRoleAddRequest { name: name.clone() };
    let answer = session.wait(client.role_add(request))?;
    let text = format!("Role {name} created");
    session.show(&Answer::Managed(text.as_bytes(), answer.header))
}

fn delete(invocation: &mut Invocation) -> Result<(), Failure> {
    let role = role_name(invocation)?;
    let session = invocation.session()?;
    let client = session.client()?;
    let request = AuthRoleDeleteRequest { role: role.clone() };
    let answer = session.wait(client.role_delete(request))?;
    let text = format!("Role {role} deleted");
    session.show(&Answer::Managed(text.as_bytes(), answer.header))
}

fn get(invocation: &mut Invocation) -> Result<(), Failure> {
    let role = role_name(invocation)?;
    let session = invocation.session()?;
    let client = session.client()?;
    let request = AuthRoleGetRequest { role: role.clone() };
    let answer = session.wait(client.role_get(request))?;
    session.show(&Answer::Role(&role, &answer))
}

fn list(invocation: &mut Invocation) -> Result<(), Failure> {
    if !invocation.args.is_empty() {
        return Err(bad("role list command requires no arguments"));
    }
    let session = invocation.session()?;
    let client = session.client()?;
    let answer = session.wait(client.role_list())?;
    session.show(&Answer::Roles(&answer))
}

fn grant_permission(invocation: &mut Invocation) -> Result<(), Failure> {
    let [role, kind, keys @ ..] = &invocation.args[..] else {
        return Err(few_arguments());
    };
    let (Some(key), end) = (keys.first(), keys.get(1)) else {
        return Err(few_arguments());
    };
    let kind = String::from_utf8_lossy(kind);
    let perm_type = permission::Type::from_str_name(&kind.to_uppercase())
        .ok_or_else(|| bad(format!("invalid permission type: {kind}")))?;
    let range = range(&invocation.settings, key, end)?;
    let name = utf8(role)?;
    let session = invocation.session()?;
    let client = session.client()?;
    let request = AuthRoleGrantPermissionRequest {
        name: name.clone(),
        perm: Some(Permission {
            perm_type: perm_type.into(),
            key: range.key,
            range_end: range.end,
        }),
    };
    let answer = session.wait(client.role_grant_permission(request))?;
    let text = format!("Role {name} updated");
    session.show(&Answer::Managed(text.as_bytes(), answer.header))
}

fn few_arguments() -> Failure {
    bad("role grant command requires role name, permission type, and key [endkey] as its argument")
}

fn revoke_permission(invocation: &mut Invocation) -> Result<(), Failure> {
    let [role, key, more @ ..] = &invocation.args[..] else {
        return Err(bad(
            "role revoke-permission command requires role name and key [endkey] as its argument",
        ));
    };
    let range = range(&invocation.settings, key, more.first())?;
    let (role, key) = (utf8(role)?, key.clone());
    let session = invocation.session()?;
    let client = session.client()?;
    let request = AuthRoleRevokePermissionRequest {
        role: role.clone(),
        key: range.key,
        range_end: range.end.clone(),
    };
    let answer = session.wait(client.role_revoke_permission(request))?;
    // The text has the key as it was given, also if the request has another one.
    let what = if range.end.is_empty() {
        [b"key ", &key[..]].concat()
    } else {
        [b"range ", &interval(&key, &range.end)[..]].concat()
    };
    let text = [
        b"Permission of ",
        &what[..],
        b" is revoked from role ",
        role.as_bytes(),
    ]
    .concat();
    session.show(&Answer::Managed(&text, answer.header))
}

/// The range of a permission. An empty key stands for the whole key space if a flag is given, else
/// for the smallest key; an end is then ignored.
fn range(settings: &Settings, key: &[u8], end: Option<&Vec<u8>>) -> Result<KeyRange, Failure> {
    let (prefix, from_key) = (settings.bool(&PREFIX), settings.bool(&FROM_KEY));
    let end = end.filter(|_| !key.is_empty());
    if end.is_none() && prefix && from_key {
        return Err(bad("--from-key and --prefix flags are mutually exclusive"));
    }
    let key = Bytes::copy_from_slice(key);
    match end {
        Some(_) if prefix => Err(bad("unexpected endkey argument with --prefix flag")),
        Some(_) if from_key => Err(bad("unexpected endkey argument with --from-key flag")),
        Some(end) => Ok(KeyRange::between(key, Bytes::copy_from_slice(end))),
        None if prefix && !key.is_empty() => Ok(KeyRange::prefix(key)),
        None if prefix || from_key => Ok(KeyRange::from(key)),
        None if key.is_empty() => Ok(KeyRange::key(Bytes::from_static(&[0]))),
        None => Ok(KeyRange::key(key)),
    }
}
