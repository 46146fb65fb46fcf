//! `tenet backup`: looks into an archive, and gets things back from it.

mod log;
mod promote;
mod restore;
mod status;
mod undo;
mod verify;

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use tenet_archive::{Location, Scratchpad, parse_target};
use tenet_backup::{Archive, Point, Reader, Replay, Target};
use tenet_cli::flag;
use tenet_cli::flag::{Flag, Kind};
use tenet_cli::settings::Settings;

use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

/// Time between two lines about the progress, where there is no terminal.
const PROGRESS_TOLD: Duration = Duration::from_secs(5);

flag!(
    KEY_FILE,
    "backup-key-file",
    Text,
    "",
    "File with the secrets of an encrypted archive; empty means $ETCD_BACKUP_KEY_FILE."
);
static WRITE_OUT: Flag = Flag::new(
    "write-out",
    Kind::Text,
    "simple",
    "Output format: simple or json.",
)
.short('w');

/// The program with all its commands.
pub(crate) static ROOT: Command = Command {
    long: "URL is the --backup-url of the cluster: a directory, or s3://bucket/prefix. A time is RFC 3339, a\n\
           local time such as \"14:30\", or \"10m ago\". Only undo and promote need a running server.\n\
           Restored values wait in $TMPDIR, except for a restore into a data directory.",
    commands: &[
        &status::COMMAND,
        &log::COMMAND,
        &undo::COMMAND,
        &restore::COMMAND,
        &verify::COMMAND,
        &promote::COMMAND,
        &HELP,
    ],
    run: Run::Help,
    ..Command::below(
        "backup",
        "[command]",
        "Goes back to any second of an archive",
    )
};

static HELP: Command = Command {
    run: Run::Now(crate::commands::help),
    ..Command::below("help", "[command]", "Prints help about a command")
};

fn failed(error: impl ToString) -> Failure {
    Failure::new(Exit::Error, error.to_string())
}

/// The archive at a URL, with the keys of the flags.
pub(crate) fn open(url: &str, settings: &Settings) -> Result<Archive, String> {
    let given =
        Some(settings.text(&KEY_FILE).into()).filter(|path: &PathBuf| path != Path::new(""));
    let inherited = || std::env::var_os("ETCD_BACKUP_KEY_FILE").filter(|path| !path.is_empty());
    let key_file = given.or_else(|| inherited().map(PathBuf::from));
    tenet_archive::open(&Location::parse(url)?, key_file.as_deref())
}

/// The only argument, and the archive that it names.
fn archive_of(invocation: &Invocation) -> Result<(String, Archive), Failure> {
    let [url] = &invocation.text_args()[..] else {
        let (count, name) = (invocation.args.len(), invocation.path.name());
        let text = match count {
            0 => format!(
                "{name} needs the URL of the archive, which is the --backup-url of the cluster"
            ),
            _ => format!(
                "{name} takes one argument, the URL of the archive, but has {count}. Put a time such as \
                 \"10m ago\" in quotes"
            ),
        };
        return Err(Failure::new(Exit::BadArgs, text));
    };
    Ok((
        url.clone(),
        open(url, &invocation.settings).map_err(failed)?,
    ))
}

fn target_of(settings: &Settings, flag: &Flag) -> Result<Target, Failure> {
    let target = parse_target(settings.text(flag));
    target.map_err(|why| Failure::new(Exit::BadArgs, format!("--{}: {why}", flag.name)))
}

fn wants_json(settings: &Settings) -> Result<bool, Failure> {
    match settings.text(&WRITE_OUT) {
        format @ ("simple" | "json") => Ok(format == "json"),
        other => {
            let text = format!("{other:?} is not a format of this command; use simple or json");
            Err(Failure::new(Exit::BadFeature, text))
        }
    }
}

/// A word as it has to be typed in a shell.
fn quoted(word: &str) -> String {
    shlex::try_quote(word).map_or_else(|_| word.to_owned(), Into::into)
}

/// Runs `work` with a function that shows its progress on standard error, once it has taken a while.
fn with_progress<T>(work: impl FnOnce(&mut dyn FnMut(u64, f64)) -> T) -> T {
    let style = ProgressStyle::with_template("restoring [{bar:40}] {percent} % {eta}");
    let bar = ProgressBar::new(1_000).with_style(style.expect("it is valid").progress_chars("=> "));
    let (began, mut told) = (Instant::now(), Instant::now());
    let done = work(&mut |_, share| {
        if std::io::stderr().is_terminal() && began.elapsed() >= PROGRESS_TOLD / 10 {
            bar.set_position((1_000.0 * share) as u64);
        } else if told.elapsed() >= PROGRESS_TOLD {
            told = Instant::now();
            warn(&format!("restoring: {:.0} %", 100.0 * share));
        }
    });
    bar.finish_and_clear();
    done
}

fn warn(text: &str) {
    use std::io::Write as _;
    let _ = writeln!(std::io::stderr(), "{text}");
}

/// Runs `work` with a place for states that are only looked at.
fn with_scratchpad<T>(work: impl FnOnce(&mut Scratchpad<'_>) -> T) -> T {
    with_progress(|progress| {
        work(&mut Scratchpad {
            directory: std::env::temp_dir(),
            is_beside_member: false,
            progress,
        })
    })
}

/// Tells of the objects that others had to stand in for.
fn warn_of_flaws(reader: &Reader<'_>) {
    for flaw in reader.flaws() {
        warn(&format!(
            "Warning: {flaw}. Other objects were used instead."
        ));
    }
}

/// The state at a point, to be looked at.
fn replay(reader: &mut Reader<'_>, point: &Point) -> Result<Replay, String> {
    let replay = with_scratchpad(|place| Replay::to(reader, point, place));
    let replay = replay.map_err(|error| error.to_string())?;
    warn_of_flaws(reader);
    Ok(replay)
}

/// The state at a target, to be looked at.
pub(crate) fn state_at(archive: &Archive, target: Target) -> Result<Replay, String> {
    let mut reader = Reader::open(archive).map_err(|error| error.to_string())?;
    let point = reader.locate(target).map_err(|error| error.to_string())?;
    replay(&mut reader, &point)
}
