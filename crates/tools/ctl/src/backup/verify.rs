//! `tenet backup verify`: restores an archive for real, and compares the hashes that the cluster has recorded.

use tenet_archive::{local, restore_cluster};
use tenet_backup::{Point, Reader, Scope, Target};
use tenet_cli::flag;
use tenet_datadir::{Check, NewCluster, RestoreTarget, inspect};
use tenet_disk::Roots;
use tenet_member::Founder;

use super::{KEY_FILE, archive_of, failed, with_progress, with_scratchpad};
use crate::commands::print_line;
use crate::failure::Failure;
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

flag!(
    NEWEST,
    "newest",
    Bool,
    "false",
    "Verify only the newest base and what follows it."
);

pub(super) static COMMAND: Command = Command {
    long: "Replays the archive from each base to the next, and compares keys, leases and users with the hashes\n\
           that the cluster has recorded. Then it restores the newest second as a data directory in $TMPDIR,\n\
           checks every byte of that, and removes it. The exit code is 1 if anything is missing or damaged.",
    flags: &[&NEWEST, &KEY_FILE],
    run: Run::Now(verify),
    ..Command::below("verify", "<URL>", "Restores the archive on trial")
};

fn verify(invocation: &mut Invocation) -> Result<(), Failure> {
    let (_, archive) = archive_of(invocation)?;
    let mut reader = Reader::open(&archive).map_err(failed)?;
    let newest = reader.locate(Target::Latest).map_err(failed)?;
    let scope = match invocation.settings.bool(&NEWEST) {
        true => Scope::Newest(newest.timeline),
        false => Scope::All,
    };
    let verified = with_scratchpad(|place| tenet_backup::verify(&mut reader, scope, place));
    let verified = verified.map_err(failed)?;
    let (bases, entries, hashes) = (verified.bases, verified.entries, verified.hashes);
    print_line(&format!(
        "bases loaded: {bases}; entries replayed: {entries}; hashes that agree: {hashes}"
    ))?;
    drop(verified);
    restore_on_trial(&mut reader, &newest)?;
    let mut faults = Vec::from_iter(reader.flaws().iter().map(ToString::to_string));
    faults.extend(reader.gaps().into_iter().filter(|_| scope == Scope::All));
    match faults.is_empty() {
        true => print_line("The archive is sound."),
        false => Err(failed(format!(
            "{}. \"tenet backup status\" lists what can be restored all the same",
            faults.join("; ")
        ))),
    }
}

fn restore_on_trial(reader: &mut Reader<'_>, point: &Point) -> Result<(), Failure> {
    let scratch = tempfile::TempDir::with_prefix("tenet-verify-").map_err(failed)?;
    let (data_dir, wal_dir) = (scratch.path().join("data"), None);
    let own = Founder {
        name: "trial".to_owned(),
        peer_urls: vec!["http://localhost:2380".to_owned()],
    };
    let cluster = NewCluster::new(vec![own], "trial", "").map_err(failed)?;
    let target = RestoreTarget { data_dir, wal_dir };
    let restore = target.begin().map_err(failed)?;
    let restored =
        with_progress(|progress| restore_cluster(reader, point, restore, cluster, progress));
    let (restored, RestoreTarget { data_dir, wal_dir }) = (restored.map_err(failed)?, target);
    let found = inspect(&Roots { data_dir, wal_dir }, Check::Full).map_err(failed)?;
    if let Some(damage) = found.damage.first() {
        return Err(failed(format!(
            "the restored directory is damaged: {damage:?}. Check the disk of $TMPDIR"
        )));
    }
    let (revision, time) = (restored.revision, local(restored.second));
    print_line(&format!(
        "restored and checked a data directory: revision {revision}, as of {time}"
    ))
}
