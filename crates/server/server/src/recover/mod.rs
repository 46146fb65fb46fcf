//! `tenet recover`: gathers what the survivors of a lost quorum have, shows a plan, and after a
//! confirmation has the best survivor carry it out.
//!
//! It talks to peer ports, since a log-in needs a quorum. What the survivor does, and why an interrupted
//! run can be repeated, is in [`tenet_member::repair::recovery`].

mod options;
mod survivors;
mod texts;
mod verify;

use crate::log::{self, Form};
use options::{Options, Refusal};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, chown};
use std::process::ExitCode;
use survivors::{Place, Survivors};
use tenet_cli::log::{Level, Outputs};
use tenet_datadir::DataDir;
use tenet_disk::Roots;
use tenet_member::repair::recovery::Recovery;
use tenet_member::repair::{Reply, Request};
use tenet_peer::PeerUrl;

/// What the operator has to type.
const CONFIRMATION: &str = "recover";

/// Runs `tenet recover` with `args`, which do not include the program's name.
pub fn main(args: &[String]) -> ExitCode {
    // The server's configuration has lines for the log, which are of no use here.
    log::open(Level::Error, Form::Sentences, Outputs::stderr());
    let (text, code) = match options::parse(args) {
        Err(Refusal::Help(text)) => {
            say(&text);
            return ExitCode::SUCCESS;
        }
        Err(Refusal::Usage(text)) => (format!("{text}; see `tenet recover --help`"), 2),
        Ok(options) => {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            let runtime = runtime.map_err(|error| error.to_string());
            match runtime.and_then(|runtime| runtime.block_on(run(&options))) {
                Ok(()) => return ExitCode::SUCCESS,
                Err(text) => (text, 1),
            }
        }
    };
    let _ = writeln!(io::stderr(), "Error: {text}");
    ExitCode::from(code)
}

/// Prints a text. A reader that has gone does not stop a recovery.
fn say(text: &str) {
    let _ = writeln!(io::stdout(), "{text}");
}

async fn run(options: &Options) -> Result<(), String> {
    let survivors = Survivors::gather(options).await?;
    if let Some(leader) = survivors.recovered_leader() {
        say("The cluster was recovered and has a leader, so nothing is changed.");
        return verify::verify(options, leader, &survivors.running_names()).await;
    }
    say(&texts::table(&survivors));
    let unchanged = |why| format!("{why}. Nothing was changed");
    let recovery =
        Recovery::choose(&survivors.standings).map_err(|why| unchanged(why.to_string()))?;
    let (best, place) = survivors.find(recovery.keeps);
    say(&texts::plan(&survivors, &recovery));
    if let Place::Report = place {
        return Err(unchanged(format!(
            "the best survivor is {}, of which only a report was given. Start it with its usual flags, \
             or run this command on its machine",
            best.name
        )));
    }
    if !options.is_confirmed {
        confirm()?;
        // Minutes may have passed.
        let now = Survivors::gather(options).await?;
        if Recovery::choose(&now.standings).map_err(|why| unchanged(why.to_string()))? != recovery {
            return Err(unchanged(
                "the survivors have changed meanwhile; run the command again".to_owned(),
            ));
        }
    }
    for (other, place) in survivors.standings.iter().zip(&survivors.places) {
        // An earlier run may have chosen another one.
        if let (Place::Directory(roots), true) = (place, other.identity != best.identity) {
            DataDir::lock(roots.clone())
                .map_err(|error| error.to_string())
                .and_then(|directory| withdraw(&directory).map_err(|error| error.to_string()))?;
        }
    }
    if let Place::Directory(roots) = place {
        leave_order(roots, &recovery)?;
        say(&texts::start_next(best, &recovery));
        return Ok(());
    }
    send_order(options, &best.source, &recovery).await?;
    say(&format!("{} restarts and recovers the cluster.", best.name));
    verify::verify(options, best, &survivors.running_names()).await
}

fn withdraw(directory: &DataDir) -> Result<(), tenet_base::disk::DiskError> {
    match directory.roots().locate(&Recovery::path()).exists() {
        true => directory.run(Recovery::withdraw()),
        false => Ok(()),
    }
}

fn confirm() -> Result<(), String> {
    let _ = write!(io::stdout(), "Type \"{CONFIRMATION}\" to go on: ");
    let _ = io::stdout().flush();
    let typed = io::stdin().lines().next().and_then(Result::ok);
    say("");
    match typed.is_some_and(|line| line.trim() == CONFIRMATION) {
        true => Ok(()),
        false => Err("not confirmed. Nothing was changed. In a script, add --yes".to_owned()),
    }
}

fn leave_order(roots: &Roots, recovery: &Recovery) -> Result<(), String> {
    let directory = DataDir::lock(roots.clone()).map_err(|error| error.to_string())?;
    directory
        .run(recovery.write())
        .map_err(|error| error.to_string())?;
    // Under sudo, the member could not read it otherwise.
    let path = roots.locate(&Recovery::path());
    let owner = std::fs::metadata(&roots.data_dir);
    let given = owner.and_then(|owner| chown(&path, Some(owner.uid()), None));
    given.map_err(|error| {
        format!(
            "cannot give {} to the owner of its directory: {error}",
            path.display()
        )
    })
}

async fn send_order(options: &Options, url: &str, recovery: &Recovery) -> Result<(), String> {
    let urls = [PeerUrl::parse(url).map_err(|error| error.to_string())?];
    match options
        .client
        .repair(&urls, &Request::Recover(recovery.clone()), None)
        .await
    {
        Ok(Some(Reply::Refuse(why) | Reply::Wait(why))) => {
            Err(format!("{url} has refused: {why}. Nothing was changed"))
        }
        Ok(_) => Ok(()),
        Err(error) => Err(format!(
            "{url} has not confirmed the order: {error}. Run the command again"
        )),
    }
}
