//! `tenet backup log`: what changed when, and by whom.
//!
//! Changes are summed up by second, user and kind. Only the largest deletes and the last rows are kept, so a
//! week needs no more memory than a minute.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::io::{BufWriter, Write as _};
use std::ops::RangeInclusive;

use serde_json::json;
use tenet_archive::local;
use tenet_backup::{Change, Reader, Span, Target, each_change};
use tenet_cli::flag;
use tenet_cli::flag::Flag;
use tenet_cli::print::table;
use tenet_cli::settings::Settings;

use super::{
    KEY_FILE, WRITE_OUT, archive_of, failed, quoted, target_of, wants_json, warn, with_scratchpad,
};
use crate::commands::print_line;
use crate::contents::key_text;
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

/// The deletes that are shown first.
const LARGEST: usize = 5;

flag!(
    PREFIX,
    "prefix",
    Text,
    "",
    "Only keys that begin with this."
);
flag!(SINCE, "since", Text, "1h ago", "The first second to show.");
flag!(UNTIL, "until", Text, "latest", "The last second to show.");
flag!(
    LIMIT,
    "limit",
    Uint64,
    "30",
    "Show so many rows, the last ones; 0 means all."
);
flag!(
    KEYS,
    "keys",
    Bool,
    "false",
    "Print a line for each change of a key instead."
);

pub(super) static COMMAND: Command = Command {
    long: "A row sums up what one user has put or deleted in one second. The time of a row is a moment before\n\
           its changes, so it can be given to --to.",
    flags: &[
        &PREFIX, &SINCE, &UNTIL, &LIMIT, &KEYS, &KEY_FILE, &WRITE_OUT,
    ],
    run: Run::Now(log),
    ..Command::below(
        "log",
        "<URL>",
        "Prints what changed when, the largest deletes first",
    )
};

/// Changes of one kind by one user in one second.
#[derive(Clone, Debug, PartialEq)]
struct Row {
    second: i64,
    /// The first.
    revision: i64,
    user: String,
    kind: &'static str,
    count: u64,
    /// What all keys begin with, and whether they are all the same.
    prefix: Vec<u8>,
    is_one_key: bool,
}

#[derive(Debug, Default)]
struct Summary {
    limit: usize,
    /// The rows of the current second.
    open: BTreeMap<(String, &'static str), Row>,
    last: VecDeque<Row>,
    rows: usize,
    largest: Vec<Row>,
}

fn kind_of(change: &Change<'_>) -> &'static str {
    match (change.is_delete, change.is_lease_end) {
        (false, _) => "put",
        (true, false) => "delete",
        (true, true) => "lease end",
    }
}

impl Row {
    fn of(change: &Change<'_>) -> Row {
        Row {
            second: change.second,
            revision: change.revision,
            user: change.user.to_owned(),
            kind: kind_of(change),
            count: 0,
            prefix: change.key.to_vec(),
            is_one_key: true,
        }
    }

    fn add(&mut self, key: &[u8]) {
        self.count += 1;
        self.is_one_key &= self.prefix == key;
        let common = self
            .prefix
            .iter()
            .zip(key)
            .take_while(|(a, b)| a == b)
            .count();
        self.prefix.truncate(common);
    }

    /// The prefix without a character that it has only in part.
    fn whole_prefix(&self) -> &[u8] {
        match std::str::from_utf8(&self.prefix) {
            Err(cut) if cut.error_len().is_none() && !self.is_one_key => {
                &self.prefix[..cut.valid_up_to()]
            }
            _ => &self.prefix,
        }
    }

    fn cells(&self) -> Vec<String> {
        let more = if self.is_one_key { "" } else { "…" };
        vec![
            local(self.second),
            self.revision.to_string(),
            key_text(self.user.as_bytes()),
            self.kind.to_owned(),
            self.count.to_string(),
            format!("{}{more}", key_text(self.whole_prefix())),
        ]
    }

    fn json(&self) -> serde_json::Value {
        json!({
            "time": local(self.second),
            "revision": self.revision,
            "user": self.user,
            "kind": self.kind,
            "count": self.count,
            if self.is_one_key { "key" } else { "prefix" }: key_text(self.whole_prefix()),
        })
    }
}

impl Summary {
    fn add(&mut self, change: &Change<'_>) {
        if self
            .open
            .values()
            .next()
            .is_some_and(|row| row.second != change.second)
        {
            self.close();
        }
        let row = self.open.entry((change.user.to_owned(), kind_of(change)));
        row.or_insert_with(|| Row::of(change)).add(change.key);
    }

    fn close(&mut self) {
        let mut rows = Vec::from_iter(std::mem::take(&mut self.open).into_values());
        rows.sort_by_key(|row| row.revision);
        self.largest
            .extend(rows.iter().filter(|row| row.kind != "put").cloned());
        self.largest
            .sort_by_key(|row| Reverse((row.count, row.revision)));
        self.largest.truncate(LARGEST);
        self.rows += rows.len();
        self.last.extend(rows);
        if self.limit > 0 {
            self.last
                .drain(..self.last.len().saturating_sub(self.limit));
        }
    }

    fn print(&self, url: &str, settings: &Settings) -> Result<(), Failure> {
        let show = |title: &str, rows: &mut dyn Iterator<Item = &Row>| {
            let headings = ["time", "revision", "user", "kind", "count", "keys"];
            let rows = Vec::from_iter(rows.map(Row::cells));
            print_line(&format!(
                "{title}\n{}",
                table::render(&headings, &rows).trim_end()
            ))
        };
        if let Some(largest) = self.largest.first() {
            show("The largest deletes:", &mut self.largest.iter())?;
            let key_file = Some(settings.text(&KEY_FILE)).filter(|path| !path.is_empty());
            let key_file = key_file.map(|path| format!(" --backup-key-file {}", quoted(path)));
            if let Some(prefix) = str::from_utf8(largest.whole_prefix())
                .ok()
                .filter(|text| !text.contains(char::is_control))
            {
                print_line(&format!(
                    "To see what undoing the first would do:\n  tenet backup undo {}{} --prefix {} --to {}",
                    quoted(url),
                    key_file.unwrap_or_default(),
                    quoted(prefix),
                    largest.revision - 1
                ))?;
            }
            print_line("")?;
        }
        match self.rows - self.last.len() {
            _ if self.rows == 0 => print_line("The archive has no such change."),
            0 => show("All changes:", &mut self.last.iter()),
            _ => show(
                &format!("The last {} of {} rows:", self.last.len(), self.rows),
                &mut self.last.iter(),
            ),
        }
    }
}

fn second_of(settings: &Settings, flag: &Flag) -> Result<i64, Failure> {
    match target_of(settings, flag)? {
        Target::Second(second) => Ok(second),
        Target::Latest => Ok(i64::MAX),
        Target::Revision(_) => {
            let text = format!(
                "--{} takes a time, such as \"10m ago\", not a revision",
                flag.name
            );
            Err(Failure::new(Exit::BadArgs, text))
        }
    }
}

fn log(invocation: &mut Invocation) -> Result<(), Failure> {
    let settings = &invocation.settings;
    let (is_json, seconds) = (
        wants_json(settings)?,
        second_of(settings, &SINCE)?..=second_of(settings, &UNTIL)?,
    );
    if seconds.is_empty() {
        return Err(Failure::new(Exit::BadArgs, "--since is later than --until"));
    }
    let (url, archive) = archive_of(invocation)?;
    let mut reader = Reader::open(&archive).map_err(failed)?;
    let covered = covered(&reader.catalog().spans(), &seconds);
    let (prefix, lists_keys) = (settings.text(&PREFIX).as_bytes(), settings.bool(&KEYS));
    let mut summary = Summary {
        limit: settings.uint(&LIMIT) as usize,
        ..Summary::default()
    };
    let (mut out, mut written) = (BufWriter::new(std::io::stdout()), Ok(()));
    let mut see = |change: Change<'_>| match change.key.starts_with(prefix) && written.is_ok() {
        true if lists_keys => written = writeln!(out, "{}", line(&change, is_json)),
        true => summary.add(&change),
        false => {}
    };
    let read = with_scratchpad(|place| each_change(&mut reader, seconds, place, &mut see));
    written.and(out.flush()).map_err(Failure::of_output)?;
    read.map_err(failed)?;
    warn(&format!("Of that time, the archive has {covered}."));
    for gap in reader.gaps() {
        warn(&format!("Warning: {gap}. The changes there are not shown."));
    }
    summary.close();
    let rows = |rows: &mut dyn Iterator<Item = &Row>| Vec::from_iter(rows.map(Row::json));
    match (lists_keys, is_json) {
        (true, _) => Ok(()),
        (false, false) => summary.print(&url, settings),
        (false, true) => {
            let (largest, last) = (
                rows(&mut summary.largest.iter()),
                rows(&mut summary.last.iter()),
            );
            print_line(
                &json!({"largestDeletes": largest, "changes": last, "rows": summary.rows})
                    .to_string(),
            )
        }
    }
}

/// The parts of a period whose changes are known. While no member ran, there were none.
fn covered(spans: &[Span], seconds: &RangeInclusive<i64>) -> String {
    let parts = spans.chunk_by(|a, b| a.timeline == b.timeline && !b.follows_gap);
    let parts = parts.filter_map(|part| {
        let from = part.first()?.from.second.max(*seconds.start());
        let to = part.last()?.to.second.min(*seconds.end());
        (from <= to).then(|| format!("{} to {}", local(from), local(to)))
    });
    match Vec::from_iter(parts) {
        parts if parts.is_empty() => "nothing".to_owned(),
        parts => parts.join(", and "),
    }
}

fn line(change: &Change<'_>, is_json: bool) -> String {
    let row = Row {
        count: 1,
        ..Row::of(change)
    };
    let mut cells = row.cells();
    cells.remove(4);
    if is_json {
        row.json().to_string()
    } else {
        cells.join("\t")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_tells_which_of_the_seconds_it_knows() {
        let mark = |second| tenet_backup::Mark {
            second,
            ..Default::default()
        };
        let spans = [
            (1, 10, 20, false),
            (1, 30, 40, false),
            (1, 50, 60, true),
            (2, 70, 80, false),
        ];
        let spans = spans.map(|(timeline, from, to, follows_gap)| Span {
            timeline,
            from: mark(from),
            to: mark(to),
            follows_gap,
        });
        let parts = [(10, 40), (50, 60), (70, 75)]
            .map(|(from, to)| format!("{} to {}", local(from), local(to)));
        assert_eq!(covered(&spans, &(0..=75)), parts.join(", and "));
        assert_eq!(covered(&spans, &(41..=49)), "nothing");
    }

    #[test]
    fn the_largest_delete_outlasts_the_limit() {
        let mut summary = Summary {
            limit: 2,
            ..Summary::default()
        };
        let changes = [
            (1, "ann", true, "/a/ä"),
            (1, "bob", true, "/b"),
            (1, "ann", true, "/a/ö"),
        ];
        let later = (2..9).map(|second| (second, "", false, "/c"));
        for ((second, user, is_delete, key), revision) in changes.into_iter().chain(later).zip(2..)
        {
            let key = key.as_bytes();
            summary.add(&Change {
                second,
                revision,
                user,
                is_lease_end: false,
                is_delete,
                key,
            });
        }
        summary.close();
        let cells = |row: &Row| row.cells()[1..].join(" ");
        assert_eq!(
            Vec::from_iter(summary.largest.iter().map(cells)),
            ["2 ann delete 2 /a/…", "3 bob delete 1 /b"]
        );
        assert_eq!(
            Vec::from_iter(summary.last.iter().map(cells)),
            ["10  put 1 /c", "11  put 1 /c"]
        );
        assert_eq!(summary.rows, 9);
    }
}
