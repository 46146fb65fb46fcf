//! `inspect`: prints who a stopped member is, how far it got, and what is damaged.

use tenet_cli::print::table;
use tenet_datadir::{Check, Damage, DirectoryKind, Inspection, KnownMember, LogState};
use tenet_disk::Roots;

use super::flags::{INSPECT, QUICK, WAL_DIR};
use super::format::{Format, format_of};
use super::print;
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

pub(super) static COMMAND: Command = Command {
    long: "The directory is the --data-dir of a stopped member, Tenet's or etcd's. Nothing in it is\n\
           changed. The formats are simple and json. The exit code is 0 if it is sound, 3 if it is\n\
           damaged, and 1 if it cannot be inspected.",
    flags: INSPECT,
    run: Run::Now(inspect),
    ..Command::below(
        "inspect",
        "<data-dir>",
        "Shows the state of a stopped member, and checks its files",
    )
};

const UNKNOWN: &str = "unknown";

fn inspect(invocation: &mut Invocation) -> Result<(), Failure> {
    let args = invocation.text_args();
    let [data_dir] = &args[..] else {
        return Err(Failure::misused(
            "inspect needs one argument, the data directory",
        ));
    };
    let show = match format_of(invocation)? {
        Format::Simple | Format::Table => simple,
        Format::Json => as_json,
        Format::Fields => {
            let text = "inspect has no format \"fields\": use simple or json";
            return Err(Failure::new(Exit::BadFeature, text));
        }
    };
    let wal_dir = invocation.settings.text(&WAL_DIR);
    let roots = Roots {
        data_dir: data_dir.into(),
        wal_dir: (!wal_dir.is_empty()).then(|| wal_dir.into()),
    };
    let check = match invocation.settings.bool(&QUICK) {
        true => Check::Quick,
        false => Check::Full,
    };
    let found = tenet_datadir::inspect(&roots, check);
    let found = found.map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
    print(&show(&found))?;
    match found.damage.is_empty() {
        true => Ok(()),
        false => Err(Failure::new(
            Exit::InvalidInput,
            format!("{data_dir} is damaged"),
        )),
    }
}

fn as_json(found: &Inspection) -> String {
    serde_json::to_string(found).expect("it has only text and numbers") + "\n"
}

fn simple(found: &Inspection) -> String {
    let kind = match found.kind {
        DirectoryKind::Tenet => "Tenet",
        DirectoryKind::Etcd => "etcd",
    };
    let known = |text: String| Some(text).filter(|text| !text.is_empty());
    let (ids, log) = (found.ids, found.log);
    let stored = found.stored;
    let stored = stored.map(|at| format!("{} (at index {})", at.revision, at.applied));
    let committed = found.replayed.map(|it| it.committed_revision.to_string());
    let last = found.replayed.map(|it| it.last_revision.to_string());
    let rows = [
        ("directory", Some(format!("{} ({kind})", found.data_dir))),
        ("name", known(found.name.clone())),
        ("member id", ids.map(|ids| ids.member.to_string())),
        ("cluster id", ids.map(|ids| ids.cluster.to_string())),
        ("peer URLs", known(found.peer_urls.join(","))),
        ("term", log.map(|log| log.term.to_string())),
        ("vote", log.map(vote)),
        ("commit index", log.map(|log| log.commit.to_string())),
        ("last log index", log.map(last_index)),
        ("last log term", log.map(|log| log.last_term.to_string())),
        ("stored revision", stored),
        ("committed revision", committed),
        ("last revision", last),
    ];
    let mut text = String::new();
    for (label, value) in rows {
        text += &format!("{label:<20}{}\n", value.as_deref().unwrap_or(UNKNOWN));
    }
    if !found.members.is_empty() {
        let rows: Vec<_> = found.members.iter().map(member_row).collect();
        text += &table::render(&["id", "name", "role", "peer URLs"], &rows);
    }
    text.extend(found.notes.iter().map(|note| format!("Note: {note}\n")));
    text.extend(found.damage.iter().map(damage_line));
    text + match (found.damage.is_empty(), found.check) {
        (true, Check::Full) => "All files are sound.\n",
        (true, Check::Quick) => {
            "The files that a start reads are sound; the others were not checked.\n"
        }
        (false, _) => "",
    }
}

fn vote(log: LogState) -> String {
    match log.vote.is_zero() {
        true => "none".to_owned(),
        false => log.vote.to_string(),
    }
}

fn last_index(log: LogState) -> String {
    match log.reaches_end {
        true => log.last_index.to_string(),
        false => format!("{} (before the damage; there may be more)", log.last_index),
    }
}

fn member_row(member: &KnownMember) -> Vec<String> {
    let role = if member.is_learner {
        "learner"
    } else {
        "voter"
    };
    vec![
        member.id.to_string(),
        member.name.clone(),
        role.to_owned(),
        member.peer_urls.join(","),
    ]
}

fn damage_line(damage: &Damage) -> String {
    let place = damage.offset.map_or_default(|at| format!(" at byte {at}"));
    format!("Damaged: {}{place}: {}\n", damage.file, damage.reason)
}
