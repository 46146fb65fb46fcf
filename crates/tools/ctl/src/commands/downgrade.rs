//! The `downgrade` command: prepares the cluster for the previous minor version.

use tenet_proto::etcdserverpb::DowngradeRequest;
use tenet_proto::etcdserverpb::downgrade_request::DowngradeAction;

use crate::display::Answer;
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;
use crate::tree::{Command, Run, Section};

pub(super) static COMMAND: Command = Command {
    commands: &[&VALIDATE, &ENABLE, &CANCEL],
    run: Run::Help,
    ..Command::new(
        "downgrade",
        "<subcommand>",
        "Downgrades the cluster to the previous version",
        Some(Section::Maintenance),
    )
};

static VALIDATE: Command = Command {
    run: Run::Now(|invocation| {
        let version = target(invocation)?;
        ask(invocation, "validate", DowngradeAction::Validate, version)
    }),
    ..Command::below(
        "validate",
        "<TARGET_VERSION>",
        "Checks whether a downgrade is possible",
    )
};

static ENABLE: Command = Command {
    long: "The target is the minor version before that of the cluster, such as 3.6. Members of that\n\
           version can join from then on; replace the others one by one.",
    run: Run::Now(|invocation| {
        let version = target(invocation)?;
        ask(invocation, "enable", DowngradeAction::Enable, version)
    }),
    ..Command::below("enable", "<TARGET_VERSION>", "Starts a downgrade")
};

static CANCEL: Command = Command {
    run: Run::Now(|invocation| ask(invocation, "cancel", DowngradeAction::Cancel, String::new())),
    ..Command::below("cancel", "", "Cancels a downgrade")
};

fn target(invocation: &Invocation) -> Result<String, Failure> {
    let wrong = |text| Failure::new(Exit::BadArgs, text);
    match &invocation.text_args()[..] {
        [] => Err(wrong("TARGET_VERSION not provided")),
        [version] if version.is_empty() => Err(wrong("target version not provided")),
        [version] => Ok(version.clone()),
        _ => Err(wrong("too many arguments")),
    }
}

fn ask(
    invocation: &mut Invocation,
    name: &'static str,
    action: DowngradeAction,
    version: String,
) -> Result<(), Failure> {
    let deadline = invocation.deadline();
    let session = invocation.session()?;
    let client = session.client()?.with_deadline(deadline);
    let request = DowngradeRequest {
        action: action.into(),
        version,
    };
    let answer = session.wait(client.downgrade(request))?;
    session.show(&Answer::Downgrade(name, &answer))
}
