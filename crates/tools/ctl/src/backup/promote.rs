//! `tenet backup promote`: makes a stand-by a cluster.

use std::time::{Duration, Instant};

use tenet_archive::local;
use tenet_cli::flag;

use super::failed;
use crate::commands::print_line;
use crate::failure::{Exit, Failure, error_text};
use crate::flags;
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

/// The time that a stand-by gets to read the rest of its archive, and then to copy its state.
const PATIENCE: Duration = Duration::from_secs(3_600);
const LOOK: Duration = Duration::from_millis(200);

flag!(
    FORCE,
    "force",
    Bool,
    "false",
    "Promote it even if the cluster that it follows seems to be running."
);

pub(super) static COMMAND: Command = Command {
    long: "The stand-by at --endpoints applies what its archive still has, restarts as a cluster of one member,\n\
           and raises its revision. Further members join it with --join.",
    flags: &[&FORCE],
    shared: flags::GLOBAL,
    run: Run::Now(promote),
    ..Command::below("promote", "", "Makes a stand-by a cluster")
};

fn promote(invocation: &mut Invocation) -> Result<(), Failure> {
    let mut session = invocation.session()?;
    let ([], [endpoint]) = (&invocation.args[..], &session.config.endpoints[..]) else {
        return Err(Failure::new(
            Exit::BadArgs,
            "name the stand-by, and only it, with --endpoints",
        ));
    };
    let (endpoint, deadline) = (endpoint.clone(), Instant::now() + PATIENCE);
    session.config.observer = None;
    // A call waits for its connection, so a wrong address is found by a short one.
    session.wait(
        session
            .client()?
            .with_deadline(invocation.deadline())
            .status(),
    )?;
    let client = session.client()?.with_deadline(deadline);
    let promoted = session.wait(client.promote_standby(invocation.settings.bool(&FORCE)));
    let promoted = promoted.map_err(|error| failed(error_text(&error)))?;
    let revision = promoted.header.unwrap_or_default().revision;
    let time = (promoted.unix_s > 0).then(|| format!(", as of {}", local(promoted.unix_s)));
    print_line(&format!(
        "Promoting the stand-by at revision {revision}{}.",
        time.unwrap_or_default()
    ))?;
    while Instant::now() < deadline {
        std::thread::sleep(LOOK);
        // Each attempt logs in anew, since the restart has ended the token.
        let client = session
            .client()
            .map(|client| client.with_deadline(invocation.deadline()));
        let status = client
            .ok()
            .and_then(|client| session.wait(client.status()).ok());
        if let Some(status) = status.filter(|status| !status.is_learner && status.leader != 0) {
            let revision = status.header.unwrap_or_default().revision;
            return print_line(&format!(
                "{endpoint} takes writes, from revision {revision} on. Remove --standby-url from its flags."
            ));
        }
    }
    Err(failed("it does not take writes yet; see its log"))
}
