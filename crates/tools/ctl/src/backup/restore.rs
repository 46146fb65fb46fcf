//! `tenet backup restore`: makes a data directory or a snapshot file of any second.

use std::io::Write as _;
use std::path::Path;

use aws_lc_rs::digest::{Context, SHA256};
use tenet_archive::{local, restore_cluster};
use tenet_backup::{Point, Reader, Replay, timeline_of};
use tenet_cli::flag;
use tenet_cli::go::error_words;
use tenet_cli::print::size::bytes_si;
use tenet_cli::settings::Settings;
use tenet_member::SnapshotFile;
use tenet_member::repair::recovery::REVISION_RAISED_BY;

use super::{KEY_FILE, archive_of, failed, replay, target_of, warn_of_flaws, with_progress};
use crate::commands::print_line;
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;
use crate::tree::{Command, Run};
use crate::util::flags::{
    INITIAL_ADVERTISE_PEER_URLS, INITIAL_CLUSTER, INITIAL_CLUSTER_TOKEN, NAME, WAL_DIR,
};
use crate::util::restore::{cluster, target};

flag!(
    TO,
    "to",
    Text,
    "latest",
    "The second or the revision to restore."
);
flag!(
    DATA_DIR,
    "data-dir",
    Text,
    "",
    "Write this new data directory."
);
flag!(
    SNAPSHOT,
    "snapshot",
    Text,
    "",
    "Write this new snapshot file, which etcd restores too."
);
flag!(
    DRY_RUN,
    "dry-run",
    Bool,
    "false",
    "Only print what would be restored."
);

pub(super) static COMMAND: Command = Command {
    long: "A data directory begins a new timeline, with a revision above all in the archive. For a cluster,\n\
           restore one member only and start it first; the others start empty and get its data.",
    flags: &[
        &TO,
        &DATA_DIR,
        &SNAPSHOT,
        &DRY_RUN,
        &NAME,
        &INITIAL_CLUSTER,
        &INITIAL_CLUSTER_TOKEN,
        &INITIAL_ADVERTISE_PEER_URLS,
        &WAL_DIR,
        &KEY_FILE,
    ],
    run: Run::Now(restore),
    ..Command::below(
        "restore",
        "<URL>",
        "Makes a data directory or a snapshot file of any second",
    )
};

fn restore(invocation: &mut Invocation) -> Result<(), Failure> {
    let settings = &invocation.settings;
    let (directory, file) = (settings.text(&DATA_DIR), settings.text(&SNAPSHOT));
    let is_dry = settings.bool(&DRY_RUN);
    if directory.is_empty() == file.is_empty() && !(is_dry && file.is_empty()) {
        return Err(Failure::new(
            Exit::BadArgs,
            "give either --data-dir or --snapshot",
        ));
    }
    let (to, (_, archive)) = (target_of(settings, &TO)?, archive_of(invocation)?);
    if !directory.is_empty() {
        cluster(settings).map_err(failed)?;
        target(settings).check().map_err(failed)?;
    } else if Path::new(file).exists() {
        return Err(failed(format!("{file} exists; name a new file")));
    }
    let mut reader = Reader::open(&archive).map_err(failed)?;
    let point = reader.locate(to).map_err(failed)?;
    match (is_dry, file) {
        (true, _) => print_plan(&reader, &point),
        (false, "") => write_directory(&mut reader, &point, settings),
        (false, file) => write_snapshot(&mut reader, &point, file),
    }
}

fn print_plan(reader: &Reader<'_>, point: &Point) -> Result<(), Failure> {
    let (base, runs, bytes) = Replay::plan(reader, point).map_err(failed)?;
    let time = point
        .second
        .map(|second| format!(", as of {}", local(second)));
    print_line(&format!(
        "Would restore revision {}{}: the base of {} and {runs} runs after it, {} to read.",
        point.revision,
        time.unwrap_or_default(),
        local(base.second),
        bytes_si(bytes)
    ))
}

fn write_directory(
    reader: &mut Reader<'_>,
    point: &Point,
    settings: &Settings,
) -> Result<(), Failure> {
    let (cluster, target) = (cluster(settings).map_err(failed)?, target(settings));
    let (has_others, restore) = (
        !cluster.founders().1.is_empty(),
        target.begin().map_err(failed)?,
    );
    let restored =
        with_progress(|progress| restore_cluster(reader, point, restore, cluster, progress));
    let restored = restored.map_err(failed)?;
    warn_of_flaws(reader);
    print_line(&format!(
        "Restored revision {}, as of {}, to {}.\nIts revision is raised to {}, which begins timeline {}.",
        restored.revision,
        local(restored.second),
        target.data_dir.display(),
        restored.raised_to,
        timeline_of(restored.raised_to)
    ))?;
    match has_others {
        true => {
            print_line("Start this member first, and then the others with empty data directories.")
        }
        false => Ok(()),
    }
}

fn write_snapshot(reader: &mut Reader<'_>, point: &Point, path: &str) -> Result<(), Failure> {
    let unwritten =
        |error: std::io::Error| failed(format!("write {path}: {}", error_words(&error)));
    let parent = std::path::absolute(path)
        .map_err(unwritten)?
        .with_file_name("");
    let mut file = tempfile::NamedTempFile::with_suffix_in(".part", &parent).map_err(unwritten)?;
    let mut replay = replay(reader, point).map_err(failed)?;
    let mut sum = Context::new(&SHA256);
    for piece in SnapshotFile::plan(replay.state.export()).map_err(failed)? {
        let piece = piece.map_err(failed)?;
        sum.update(&piece);
        file.write_all(&piece).map_err(unwritten)?;
    }
    file.write_all(sum.finish().as_ref()).map_err(unwritten)?;
    file.as_file().sync_all().map_err(unwritten)?;
    file.persist_noclobber(path)
        .map_err(|error| unwritten(error.error))?;
    std::fs::File::open(parent)
        .and_then(|parent| parent.sync_all())
        .map_err(unwritten)?;
    let (revision, time) = (replay.state.revision(), local(replay.second));
    print_line(&format!(
        "Restored revision {revision}, as of {time}, to {path}."
    ))?;
    let last = reader
        .catalog()
        .spans()
        .last()
        .map_or(0, |span| span.timeline);
    match last.saturating_sub(point.timeline) {
        0 => Ok(()),
        later => print_line(&format!(
            "Clients may know later timelines: restore it with --bump-revision {}.",
            (later + 1) * REVISION_RAISED_BY
        )),
    }
}
