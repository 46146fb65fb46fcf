//! `snapshot get`: prints keys with their values.

use std::io::{BufWriter, Write as _};

use tenet_cli::flag;

use super::{Format, REV, failed, format_of, shown};
use crate::backup::KEY_FILE;
use crate::contents::{Change, Contents, Selection, key_text, owned};
use crate::failure::Failure;
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

flag!(
    PREFIX,
    "prefix",
    Bool,
    "false",
    "Print all keys that begin with this one."
);
flag!(
    HISTORY,
    "history",
    Bool,
    "false",
    "Print every revision of the keys that the file has, the oldest first."
);
flag!(
    RAW,
    "raw",
    Bool,
    "false",
    "Print only the value, byte for byte."
);

pub(in super::super) static COMMAND: Command = Command {
    long: "Objects of Kubernetes are printed as YAML. With -w yaml, that is all that is printed, so\n\
           kubectl can read it; with -w json, each key is a line.\n\
           In place of a file, name an archive and a time: s3://bucket/prefix@14:30.",
    flags: &[&PREFIX, &REV, &HISTORY, &RAW, &KEY_FILE],
    run: Run::Now(get),
    ..Command::below(
        "get",
        "<filename> <key>",
        "Prints keys of a snapshot with their values",
    )
};

fn get(invocation: &mut Invocation) -> Result<(), Failure> {
    let [path, key] = &invocation.args[..] else {
        let text = format!("accepts 2 arg(s), received {}", invocation.args.len());
        return Err(Failure::misused(text));
    };
    let settings = &invocation.settings;
    let format = format_of(invocation)?;
    let selection = Selection {
        key: key.clone(),
        is_prefix: settings.bool(&PREFIX),
        revision: settings.int(&REV),
    };
    let contents = Contents::open(&String::from_utf8_lossy(path), settings).map_err(failed)?;
    if settings.bool(&HISTORY) {
        return history(&contents, &selection, format);
    }
    let found = contents.at(&selection, owned).map_err(failed)?;
    if found.is_empty() {
        return Err(missing(&selection));
    }
    let mut out = BufWriter::new(std::io::stdout().lock());
    for (_, kv) in &found {
        let written = match settings.bool(&RAW) {
            true => out.write_all(&kv.value),
            false => shown::write(&mut out, kv, format),
        };
        written.map_err(Failure::of_output)?;
    }
    out.flush().map_err(Failure::of_output)
}

fn missing(selection: &Selection) -> Failure {
    let what = match selection.is_prefix {
        true => "no key begins with",
        false => "there is no key",
    };
    let key = key_text(&selection.key);
    failed(format!(
        "{what} {key:?}; `snapshot list` shows what the file has, and --history what was deleted"
    ))
}

fn history(contents: &Contents, selection: &Selection, format: Format) -> Result<(), Failure> {
    let mut out = BufWriter::new(std::io::stdout().lock());
    let (mut result, mut count) = (Ok(()), 0);
    let seen = contents.changes(selection, |change| {
        count += 1;
        if result.is_ok() {
            result = write_change(&mut out, &change, format);
        }
    });
    result.map_err(Failure::of_output)?;
    out.flush().map_err(Failure::of_output)?;
    seen.map_err(failed)?;
    match count {
        0 => Err(missing(selection)),
        _ => Ok(()),
    }
}

fn write_change(
    out: &mut impl std::io::Write,
    change: &Change,
    format: Format,
) -> std::io::Result<()> {
    let (revision, key) = (change.revision, key_text(&change.kv.key));
    match (format, change.deleted) {
        (Format::Simple, true) => writeln!(out, "# revision {revision}: deleted\n{key}"),
        (Format::Yaml, true) => writeln!(out, "---\n# {key}, revision {revision}: deleted"),
        (Format::Json, true) => {
            let key = serde_json::Value::from(key);
            writeln!(
                out,
                r#"{{"key":{key},"modRevision":{revision},"deleted":true}}"#
            )
        }
        (Format::Simple, false) => {
            writeln!(out, "# revision {revision}")?;
            shown::write(out, &change.kv, format)
        }
        (_, false) => shown::write(out, &change.kv, format),
    }
}
