//! `tenet backup status`: what an archive can restore, by the names of its objects.

use std::time::SystemTime;

use serde_json::json;
use tenet_archive::local;
use tenet_backup::{Archive, KeyId, Reader, Span, Target};
use tenet_cli::print::size::bytes_si;
use tenet_cli::print::table;
use tenet_doctor::period;

use super::{KEY_FILE, WRITE_OUT, archive_of, failed, wants_json};
use crate::commands::print_line;
use crate::contents::key_text;
use crate::failure::Failure;
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

pub(super) static COMMAND: Command = Command {
    long: "Lists the objects, and reads none: \"verify\" does that. The exit code is 1 if the newest writes in\n\
           the archive cannot be restored.",
    flags: &[&KEY_FILE, &WRITE_OUT],
    run: Run::Now(status),
    ..Command::below(
        "status",
        "<URL>",
        "Prints which times and revisions can be restored",
    )
};

fn status(invocation: &mut Invocation) -> Result<(), Failure> {
    let is_json = wants_json(&invocation.settings)?;
    let (_, archive) = archive_of(invocation)?;
    let mut reader = Reader::open(&archive).map_err(failed)?;
    match is_json {
        true => print_json(&reader)?,
        false => print(&archive, &reader)?,
    }
    reader.locate(Target::Latest).map(drop).map_err(failed)
}

fn age_s(second: i64) -> f64 {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    (now.as_secs_f64() - second as f64).max(0.0)
}

fn print(archive: &Archive, reader: &Reader<'_>) -> Result<(), Failure> {
    let (catalog, spans) = (reader.catalog(), reader.catalog().spans());
    let line = |name: &str, text: String| print_line(&format!("{name:<8}{text}"));
    let dated = |second: i64| format!("{} ({} ago)", local(second), period(age_s(second)));
    if let Some(Span { to, .. }) = spans.last() {
        line(
            "newest",
            format!("{}, revision {}", dated(to.second), to.revision),
        )?;
    }
    line(
        "base",
        catalog.newest_base().map_or("none yet".to_owned(), dated),
    )?;
    line(
        "size",
        format!(
            "{} in {} objects",
            bytes_si(catalog.bytes()),
            catalog.count()
        ),
    )?;
    for (key, second) in catalog.keys() {
        let is_known = archive.keys().ids().any(|id| id == key);
        let name = if key == KeyId::NONE {
            "none (not encrypted)".to_owned()
        } else {
            key.to_string()
        };
        let lack = if is_known {
            ""
        } else {
            "; not in --backup-key-file"
        };
        line(
            "key",
            format!("{name}, last used for {}{lack}", local(second)),
        )?;
    }
    if let [first, ..] = &catalog.strangers[..] {
        let (count, first) = (catalog.strangers.len(), key_text(first.as_bytes()));
        line(
            "others",
            format!("{count} that are no part of the archive, such as {first}"),
        )?;
    }
    let row = |Span {
                   timeline, from, to, ..
               }: &Span| {
        let revisions = format!("{} to {}", from.revision, to.revision);
        vec![
            timeline.to_string(),
            local(from.second),
            local(to.second),
            revisions,
        ]
    };
    let rows = Vec::from_iter(spans.iter().map(row));
    print_line(table::render(&["timeline", "from", "to", "revisions"], &rows).trim_end())?;
    reader
        .gaps()
        .into_iter()
        .try_for_each(|gap| line("gap", gap))
}

fn print_json(reader: &Reader<'_>) -> Result<(), Failure> {
    let catalog = reader.catalog();
    let span = |span: Span| {
        json!({
            "timeline": span.timeline,
            "from": {"time": local(span.from.second), "revision": span.from.revision},
            "to": {"time": local(span.to.second), "revision": span.to.revision},
            "followsGap": span.follows_gap,
        })
    };
    let key = |(id, second): (KeyId, i64)| json!({"id": id.to_string(), "lastUsed": local(second)});
    let spans = catalog.spans();
    let status = json!({
        "ageSeconds": spans.last().map(|last| age_s(last.to.second) as u64),
        "newestBase": catalog.newest_base().map(local),
        "bytes": catalog.bytes(),
        "objects": catalog.count(),
        "keys": Vec::from_iter(catalog.keys().into_iter().map(key)),
        "spans": Vec::from_iter(spans.into_iter().map(span)),
        "gaps": reader.gaps(),
    });
    print_line(&status.to_string())
}
