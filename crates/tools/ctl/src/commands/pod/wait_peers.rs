//! The `member wait-peers` command, which holds a member's stop back while another one is down.
//!
//! The list of members comes from a file, not from the cluster: while a member is being replaced,
//! the cluster does not list it for a moment, and the remaining members would look complete.

use std::time::{Duration, Instant};

use tenet_cli::flag;

use super::{PAUSE, probe, quiet_session};
use crate::commands::print_line;
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

flag!(
    MEMBERS_FILE,
    "members-file",
    Text,
    "",
    "File with a client URL of each member, separated by commas or white space."
);

pub(in crate::commands) static WAIT_PEERS: Command = Command {
    long: "The member is the only one of --endpoints. Returns when all other members in the file are\n\
           ready, or when the member itself has not been ready for 15 seconds. The file is read\n\
           again for each check. It needs no user.",
    flags: &[&MEMBERS_FILE],
    run: Run::Now(run),
    is_own: true,
    ..Command::below(
        "wait-peers",
        "[options]",
        "Waits until the cluster can spare a member",
    )
};

/// A member that is unready for this long holds no quorum together. An election takes less.
const UNREADY_TIME_MAX: Duration = Duration::from_secs(15);

fn run(invocation: &mut Invocation) -> Result<(), Failure> {
    let file = invocation.required(&MEMBERS_FILE)?;
    let session = quiet_session(invocation)?;
    let [own] = &session.config.endpoints[..] else {
        let text = "--endpoints must name only the member that is to stop";
        return Err(Failure::new(Exit::BadArgs, text));
    };
    let mut last_ready = Instant::now();
    let mut reported = Vec::new();
    loop {
        let mut endpoints = others(&file, own)?;
        endpoints.push(own.clone());
        let mut ready = probe(&session, &endpoints, "/readyz")?;
        if ready.pop() == Some(true) {
            last_ready = Instant::now();
        }
        let down = endpoints.into_iter().zip(ready);
        let down: Vec<_> = down.filter_map(|(url, ok)| (!ok).then_some(url)).collect();
        if down.is_empty() {
            return print_line("All other members are ready, so this member can stop");
        }
        if last_ready.elapsed() > UNREADY_TIME_MAX {
            return print_line("This member is not ready itself, so it can stop");
        }
        if down != reported {
            // A full or closed log is no reason to let the member stop.
            let _ = print_line(&format!("Waiting for {} to be ready", down.join(", ")));
            reported = down;
        }
        std::thread::sleep(PAUSE);
    }
}

/// The URLs in the file, except for the member's own.
fn others(file: &str, own: &str) -> Result<Vec<String>, Failure> {
    let text = std::fs::read_to_string(file)
        .map_err(|error| Failure::new(Exit::Io, format!("cannot read {file}: {error}")))?;
    let urls = text.split(|c: char| c == ',' || c.is_whitespace());
    let urls = urls.filter(|url| !url.is_empty() && *url != own);
    Ok(urls.map(str::to_owned).collect())
}
