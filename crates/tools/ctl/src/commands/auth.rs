//! The `auth` command.

use tenet_client::{Client, Error};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{AuthRoleAddRequest, AuthUserGrantRoleRequest};

use super::{can, print_line};
use crate::display::Answer;
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;
use crate::tree::{Command, Run, Section};

pub(super) static COMMAND: Command = Command {
    commands: &[&ENABLE, &DISABLE, &STATUS, &can::COMMAND],
    run: Run::Help,
    ..Command::new(
        "auth",
        "<subcommand>",
        "Enables and disables authentication",
        Some(Section::Authentication),
    )
};

static ENABLE: Command = Command {
    long: "This needs a user root. It gets the role root if it does not have it.",
    run: Run::Now(enable),
    ..Command::below("enable", "", "Enables authentication")
};
static DISABLE: Command = Command {
    run: Run::Now(disable),
    ..Command::below("disable", "", "Disables authentication")
};
static STATUS: Command = Command {
    run: Run::Now(status),
    ..Command::below("status", "", "Prints whether authentication is enabled")
};

fn without_arguments(invocation: &Invocation) -> Result<(), Failure> {
    if invocation.args.is_empty() {
        return Ok(());
    }
    let name = invocation.path.name();
    let text = format!("{name} command does not accept any arguments");
    Err(Failure::new(Exit::BadArgs, text))
}

fn enable(invocation: &mut Invocation) -> Result<(), Failure> {
    without_arguments(invocation)?;
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    let client = session.client()?.with_deadline(deadline);
    session.wait(enable_with_root(&client))?;
    print_line("Authentication Enabled")
}

/// Enables authentication, and makes the user `root` an administrator if it is none yet.
async fn enable_with_root(client: &Client) -> Result<(), Error> {
    loop {
        match client.auth_enable().await {
            Err(Error::Api(ApiError::RootRoleNotExist)) => {}
            enabled => return enabled.map(|_| ()),
        }
        let root = || "root".to_owned();
        let role = AuthRoleAddRequest { name: root() };
        client.role_add(role).await?;
        let grant = AuthUserGrantRoleRequest {
            user: root(),
            role: root(),
        };
        client.user_grant_role(grant).await?;
    }
}

fn disable(invocation: &mut Invocation) -> Result<(), Failure> {
    without_arguments(invocation)?;
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    let client = session.client()?.with_deadline(deadline);
    session.wait(client.auth_disable())?;
    print_line("Authentication Disabled")
}

fn status(invocation: &mut Invocation) -> Result<(), Failure> {
    without_arguments(invocation)?;
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    let client = session.client()?.with_deadline(deadline);
    let answer = session.wait(client.auth_status())?;
    session.show(&Answer::AuthStatus(&answer))
}
