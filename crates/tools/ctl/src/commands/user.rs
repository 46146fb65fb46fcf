//! The `user` command.

use tenet_cli::flag;
use tenet_cli::settings::Settings;
use tenet_proto::authpb::UserAddOptions;
use tenet_proto::etcdserverpb::{
    AuthRoleGetRequest, AuthUserAddRequest, AuthUserChangePasswordRequest, AuthUserDeleteRequest,
    AuthUserGetRequest, AuthUserGrantRoleRequest, AuthUserRevokeRoleRequest, ResponseHeader,
};

use super::print_line;
use crate::display::Answer;
use crate::failure::{Exit, Failure};
use crate::invocation::{Invocation, Session};
use crate::prompt;
use crate::tree::{Command, Run, Section};

flag!(
    INTERACTIVE,
    "interactive",
    Bool,
    "true",
    "Ask for the password twice; otherwise it is the first word of standard input."
);
flag!(
    NEW_USER_PASSWORD,
    "new-user-password",
    Text,
    "",
    "Password of the new user."
);
flag!(
    NO_PASSWORD,
    "no-password",
    Bool,
    "false",
    "Add a user that can only log in with a certificate."
);
flag!(
    DETAIL,
    "detail",
    Bool,
    "false",
    "Print the permissions of the user's roles."
);

pub(super) static COMMAND: Command = Command {
    commands: &[
        &ADD,
        &DELETE,
        &GET,
        &LIST,
        &PASSWD,
        &GRANT_ROLE,
        &REVOKE_ROLE,
    ],
    run: Run::Help,
    ..Command::new(
        "user",
        "<subcommand>",
        "Manages users",
        Some(Section::Authentication),
    )
};

static ADD: Command = Command {
    flags: &[&INTERACTIVE, &NEW_USER_PASSWORD, &NO_PASSWORD],
    run: Run::Now(add),
    ..Command::below(
        "add",
        "<user name or user:password> [options]",
        "Adds a user",
    )
};
static DELETE: Command = Command {
    run: Run::Now(delete),
    ..Command::below("delete", "<user name>", "Deletes a user")
};
static GET: Command = Command {
    flags: &[&DETAIL],
    run: Run::Now(get),
    ..Command::below("get", "<user name> [options]", "Prints the roles of a user")
};
static LIST: Command = Command {
    run: Run::Now(list),
    ..Command::below("list", "", "Lists the users")
};
static PASSWD: Command = Command {
    flags: &[&INTERACTIVE],
    run: Run::Now(change_password),
    ..Command::below("passwd", "<user name> [options]", "Changes a password")
};
static GRANT_ROLE: Command = Command {
    run: Run::Now(grant_role),
    ..Command::below(
        "grant-role",
        "<user name> <role name>",
        "Grants a role to a user",
    )
};
static REVOKE_ROLE: Command = Command {
    run: Run::Now(revoke_role),
    ..Command::below(
        "revoke-role",
        "<user name> <role name>",
        "Revokes a role from a user",
    )
};

fn bad(text: &str) -> Failure {
    Failure::new(Exit::BadArgs, text)
}

/// Prints the answer to a change: a text in the simple format, otherwise the header.
fn done(session: &Session, text: &str, header: Option<ResponseHeader>) -> Result<(), Failure> {
    session.show(&Answer::Managed(text.as_bytes(), header))
}

fn add(invocation: &mut Invocation) -> Result<(), Failure> {
    let [given] = &invocation.names()?[..] else {
        return Err(bad("user add command requires user name as its argument"));
    };
    let no_password = invocation.settings.bool(&NO_PASSWORD);
    let (name, password) = if no_password {
        (given.clone(), String::new())
    } else {
        name_and_password(&invocation.settings, given)?
    };
    let session = invocation.session()?;
    let client = session.client()?;
    let answer = session.wait(client.user_add(AuthUserAddRequest {
        name: name.clone(),
        password,
        options: Some(UserAddOptions { no_password }),
        ..AuthUserAddRequest::default()
    }))?;
    done(&session, &format!("User {name} created"), answer.header)
}

/// The name and password of a new user. The argument holds both only if no flag has the password.
fn name_and_password(settings: &Settings, given: &str) -> Result<(String, String), Failure> {
    let password = settings.text(&NEW_USER_PASSWORD);
    if !password.is_empty() {
        return Ok((given.to_owned(), password.to_owned()));
    }
    match given.split_once(':') {
        Some(("", _)) => Err(bad("empty user name is not allowed")),
        Some((name, password)) => Ok((name.to_owned(), password.to_owned())),
        None => Ok((given.to_owned(), new_password(settings, given)?)),
    }
}

fn new_password(settings: &Settings, user: &str) -> Result<String, Failure> {
    if settings.bool(&INTERACTIVE) {
        prompt::new_password(user)
    } else {
        Ok(prompt::word())
    }
}

fn delete(invocation: &mut Invocation) -> Result<(), Failure> {
    let [name] = &invocation.names()?[..] else {
        return Err(bad(
            "user delete command requires user name as its argument",
        ));
    };
    let session = invocation.session()?;
    let client = session.client()?;
    let request = AuthUserDeleteRequest { name: name.clone() };
    let answer = session.wait(client.user_delete(request))?;
    done(&session, &format!("User {name} deleted"), answer.header)
}

fn get(invocation: &mut Invocation) -> Result<(), Failure> {
    let [name] = &invocation.names()?[..] else {
        return Err(bad("user get command requires user name as its argument"));
    };
    let session = invocation.session()?;
    let client = session.client()?;
    let request = AuthUserGetRequest { name: name.clone() };
    let user = session.wait(client.user_get(request))?;
    if !invocation.settings.bool(&DETAIL) {
        return session.show(&Answer::User(name, &user));
    }
    print_line(&format!("User: {name}"))?;
    for role in user.roles {
        print_line("")?;
        let request = AuthRoleGetRequest { role: role.clone() };
        let answer = session.wait(client.role_get(request))?;
        session.show(&Answer::Role(&role, &answer))?;
    }
    Ok(())
}

fn list(invocation: &mut Invocation) -> Result<(), Failure> {
    if !invocation.args.is_empty() {
        return Err(bad("user list command requires no arguments"));
    }
    let session = invocation.session()?;
    let client = session.client()?;
    let answer = session.wait(client.user_list())?;
    session.show(&Answer::Users(&answer))
}

fn change_password(invocation: &mut Invocation) -> Result<(), Failure> {
    let [name] = &invocation.names()?[..] else {
        return Err(bad(
            "user passwd command requires user name as its argument",
        ));
    };
    let password = new_password(&invocation.settings, name)?;
    let session = invocation.session()?;
    let client = session.client()?;
    let answer = session.wait(client.user_change_password(AuthUserChangePasswordRequest {
        name: name.clone(),
        password,
        ..AuthUserChangePasswordRequest::default()
    }))?;
    done(&session, "Password updated", answer.header)
}

fn grant_role(invocation: &mut Invocation) -> Result<(), Failure> {
    let [user, role] = &invocation.names()?[..] else {
        return Err(bad(
            "user grant command requires user name and role name as its argument",
        ));
    };
    let session = invocation.session()?;
    let client = session.client()?;
    let answer = session.wait(client.user_grant_role(AuthUserGrantRoleRequest {
        user: user.clone(),
        role: role.clone(),
    }))?;
    let text = format!("Role {role} is granted to user {user}");
    done(&session, &text, answer.header)
}

fn revoke_role(invocation: &mut Invocation) -> Result<(), Failure> {
    let [user, role] = &invocation.names()?[..] else {
        return Err(bad(
            "user revoke-role requires user name and role name as its argument",
        ));
    };
    let session = invocation.session()?;
    let client = session.client()?;
    let answer = session.wait(client.user_revoke_role(AuthUserRevokeRoleRequest {
        name: user.clone(),
        role: role.clone(),
    }))?;
    let text = format!("Role {role} is revoked from user {user}");
    done(&session, &text, answer.header)
}
