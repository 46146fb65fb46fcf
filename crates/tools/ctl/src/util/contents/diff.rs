//! `snapshot diff`: prints what is different in two snapshots.

use std::collections::BTreeMap;
use std::hash::BuildHasher as _;
use std::io::{BufWriter, Result, Write};
use std::thread;

use foldhash::quality::RandomState;
use similar::TextDiff;
use tenet_cli::flag;
use tenet_cli::print::json;
use tenet_proto::mvccpb::KeyValue;

use super::{Format, PREFIX, failed, format_of, shown};
use crate::backup::KEY_FILE;
use crate::contents::{Contents, Selection, key_text, owned};
use crate::failure::Failure;
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

flag!(
    VALUES,
    "values",
    Bool,
    "false",
    "Print also which lines of the values are different."
);

pub(in super::super) static COMMAND: Command = Command {
    long: "A line for each key that is only in the new file (+), only in the old one (-), or has\n\
           another value or lease (~). With -w json or yaml, both key-values are printed.\n\
           In place of a file, name an archive and a time: s3://bucket/prefix@14:30.",
    flags: &[&PREFIX, &VALUES, &KEY_FILE],
    run: Run::Now(diff),
    ..Command::below(
        "diff",
        "<old filename> <new filename>",
        "Prints what is different in two snapshots",
    )
};

/// What is compared: the lease and a hash of the value, with a new random seed for each run.
type Print = (i64, u64);
type Sides<T> = (Option<T>, Option<T>);
type Keys<T> = BTreeMap<Vec<u8>, Sides<T>>;

fn diff(invocation: &mut Invocation) -> std::result::Result<(), Failure> {
    let args = invocation.text_args();
    let [old, new] = &args[..] else {
        let text = format!("accepts 2 arg(s), received {}", args.len());
        return Err(Failure::misused(text));
    };
    let format = format_of(invocation)?;
    let values = invocation.settings.bool(&VALUES) || format != Format::Simple;
    let selection = Selection {
        key: invocation.settings.text(&PREFIX).as_bytes().to_vec(),
        is_prefix: true,
        revision: 0,
    };
    let open = |name| Contents::open(name, &invocation.settings).map_err(failed);
    let (old, new) = (&open(old)?, &open(new)?);
    let hasher = RandomState::default();
    let print = |kv: &KeyValue| (kv.lease, hasher.hash_one(&kv.value[..]));
    let (keys, same) = different([old, new], &selection, print).map_err(failed)?;
    let sides: BTreeMap<Vec<u8>, Sides<KeyValue>> = match values {
        false => BTreeMap::new(),
        // Only those that differ are kept.
        true => different([old, new], &selection, |kv| {
            keys.contains_key(&kv.key[..]).then(|| owned(kv))
        })
        .map_err(failed)?
        .0
        .into_iter()
        .map(|(key, (old, new))| (key, (old.flatten(), new.flatten())))
        .collect(),
    };
    let mut out = BufWriter::new(std::io::stdout().lock());
    let written = keys.iter().try_for_each(|(key, (old, new))| {
        let none = (None, None);
        let values = sides.get(key).unwrap_or(&none);
        let mark = match (old, new) {
            (None, _) => Mark::Added,
            (_, None) => Mark::Removed,
            _ => Mark::Changed,
        };
        write(&mut out, mark, key, values, format)
    });
    let count = |mark: fn(&Sides<Print>) -> bool| keys.values().filter(|sides| mark(sides)).count();
    let (added, removed) = (
        count(|(old, _)| old.is_none()),
        count(|(_, new)| new.is_none()),
    );
    let changed = keys.len() - added - removed;
    let summary = match format {
        Format::Simple => {
            writeln!(
                out,
                "{added} added, {removed} removed, {changed} changed, {same} the same"
            )
        }
        Format::Json | Format::Yaml => Ok(()),
    };
    written
        .and(summary)
        .and(out.flush())
        .map_err(Failure::of_output)
}

/// Reads both files at once, and returns what `keep` makes of each key for which that differs,
/// with the number of the others.
fn different<T: Send + PartialEq>(
    [old, new]: [&Contents; 2],
    selection: &Selection,
    keep: impl Fn(&KeyValue) -> T + Sync,
) -> std::result::Result<(Keys<T>, usize), String> {
    let read = |contents: &Contents| contents.at(selection, &keep);
    let (old, new) = thread::scope(|scope| {
        let old = scope.spawn(|| read(old));
        let new = read(new);
        (old.join().expect("the reader returns errors"), new)
    });
    let (old, mut new) = (old?, new?.into_iter().peekable());
    let (mut keys, mut same) = (Keys::new(), 0);
    let added = |(key, kept)| (key, (None, Some(kept)));
    for (key, before) in old {
        keys.extend(std::iter::from_fn(|| new.next_if(|next| next.0 < key)).map(added));
        let after = new.next_if(|next| next.0 == key).map(|(_, kept)| kept);
        if after.as_ref() == Some(&before) {
            same += 1;
        } else {
            keys.insert(key, (Some(before), after));
        }
    }
    keys.extend(new.map(added));
    Ok((keys, same))
}

#[derive(Clone, Copy)]
enum Mark {
    Added,
    Removed,
    Changed,
}

fn write(
    out: &mut impl Write,
    mark: Mark,
    key: &[u8],
    (old, new): &Sides<KeyValue>,
    format: Format,
) -> Result<()> {
    let (sign, word) = match mark {
        Mark::Added => ('+', "added"),
        Mark::Removed => ('-', "removed"),
        Mark::Changed => ('~', "changed"),
    };
    if format == Format::Simple {
        writeln!(out, "{sign} {}", key_text(key))?;
        return match (old, new) {
            (None, None) => Ok(()),
            _ => lines(out, old.as_ref(), new.as_ref()),
        };
    }
    let mut record = Vec::new();
    let mut object = json::Object::begin(&mut record)?;
    object.string_always("change", word)?;
    for (name, side) in [("old", old), ("new", new)] {
        if let Some(kv) = side {
            shown::record(object.name(name)?, kv)?;
        }
    }
    object.end()?;
    if format == Format::Yaml {
        writeln!(out, "---")?;
        return tenet_cli::print::yaml::write(out, &serde_json::from_slice(&record)?);
    }
    out.write_all(&record)?;
    out.write_all(b"\n")
}

/// Writes the lines of the values that are different, with three around them.
fn lines(out: &mut impl Write, old: Option<&KeyValue>, new: Option<&KeyValue>) -> Result<()> {
    let text = |kv: Option<&KeyValue>| {
        let mut text = Vec::new();
        if let Some(kv) = kv {
            shown::text(&mut text, &kv.value)?;
            if kv.lease != 0 {
                writeln!(text, "(lease {:x})", kv.lease)?;
            }
        }
        Ok::<_, std::io::Error>(String::from_utf8_lossy_owned(text))
    };
    let (old, new) = (text(old)?, text(new)?);
    let diff = TextDiff::from_lines(&old, &new);
    for line in diff.unified_diff().to_string().lines() {
        writeln!(out, "    {line}")?;
    }
    Ok(())
}
