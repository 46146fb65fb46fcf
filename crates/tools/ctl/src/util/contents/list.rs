//! `snapshot list`: prints which keys there are, or how many below each directory.

use std::io::{BufWriter, Write as _};
use tenet_base::key_head::common_len;

use tenet_cli::flag;
use tenet_cli::print::size::bytes_si;

use super::{Format, PREFIX, REV, failed, format_of};
use crate::backup::KEY_FILE;
use crate::contents::{Contents, Selection, key_text};
use crate::failure::Failure;
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

flag!(
    KEYS,
    "keys",
    Bool,
    "false",
    "Print each key, not the directories that they are in."
);

pub(in super::super) static COMMAND: Command = Command {
    long: "Keys are grouped by what is before the next slash. Of each group it prints the number of\n\
           keys, their size, the newest revision, and the name.\n\
           In place of a file, name an archive and a time: s3://bucket/prefix@14:30.",
    flags: &[&PREFIX, &REV, &KEYS, &KEY_FILE],
    run: Run::Now(list),
    ..Command::below("list", "<filename>", "Prints the keys of a snapshot")
};

/// Some keys in numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Numbers {
    keys: u64,
    /// Of keys and values.
    bytes: u64,
    newest_revision: i64,
}

impl Numbers {
    fn add(&mut self, other: &Numbers) {
        self.keys += other.keys;
        self.bytes += other.bytes;
        self.newest_revision = self.newest_revision.max(other.newest_revision);
    }
}

fn list(invocation: &mut Invocation) -> Result<(), Failure> {
    let args = invocation.text_args();
    let [path] = &args[..] else {
        let text = format!("accepts 1 arg(s), received {}", args.len());
        return Err(Failure::misused(text));
    };
    let settings = &invocation.settings;
    let format = format_of(invocation)?;
    let prefix = settings.text(&PREFIX).as_bytes();
    let selection = Selection {
        key: prefix.to_vec(),
        is_prefix: true,
        revision: settings.int(&REV),
    };
    let contents = Contents::open(path, settings).map_err(failed)?;
    let keys = contents.at(&selection, |kv| Numbers {
        keys: 1,
        bytes: (kv.key.len() + kv.value.len()) as u64,
        newest_revision: kv.mod_revision,
    });
    let keys = keys.map_err(failed)?;
    let rows = match settings.bool(&KEYS) {
        true => keys,
        false => groups(keys, prefix.len()),
    };
    write(&rows, format).map_err(Failure::of_output)
}

/// The directories below the deepest one that has all keys, at least `from` bytes long.
fn groups(keys: Vec<(Vec<u8>, Numbers)>, from: usize) -> Vec<(Vec<u8>, Numbers)> {
    let (Some((first, _)), Some((last, _))) = (keys.first(), keys.last()) else {
        return keys;
    };
    // Keys are sorted, so what the first and the last have in common, all have.
    let same = common_len(first, last);
    let all = first[..same].iter().rposition(|byte| *byte == b'/');
    let depth = all.map_or(0, |slash| slash + 1).max(from);
    let mut groups: Vec<(Vec<u8>, Numbers)> = Vec::new();
    for (mut key, numbers) in keys {
        let rest = key.get(depth..).unwrap_or_default();
        if let Some(slash) = rest.iter().position(|byte| *byte == b'/') {
            key.truncate(depth + slash + 1);
        }
        // The keys of a group follow one another.
        match groups.last_mut() {
            Some((name, group)) if *name == key => group.add(&numbers),
            _ => groups.push((key, numbers)),
        }
    }
    groups
}

fn write(rows: &[(Vec<u8>, Numbers)], format: Format) -> std::io::Result<()> {
    let mut out = BufWriter::new(std::io::stdout().lock());
    if format == Format::Simple {
        writeln!(out, "{:>10} {:>10} {:>12}  KEY", "KEYS", "SIZE", "REVISION")?;
    }
    let mut all = Numbers::default();
    for (name, numbers) in rows {
        let (
            name,
            Numbers {
                keys,
                bytes,
                newest_revision,
            },
        ) = (key_text(name), *numbers);
        all.add(numbers);
        match format {
            Format::Simple => {
                let size = bytes_si(bytes);
                writeln!(out, "{keys:>10} {size:>10} {newest_revision:>12}  {name}")?;
            }
            // Each line is valid YAML, too, but for the dash.
            Format::Json | Format::Yaml => {
                let dash = if format == Format::Yaml { "- " } else { "" };
                let name = serde_json::Value::from(name);
                writeln!(
                    out,
                    r#"{dash}{{"key": {name}, "keys": {keys}, "bytes": {bytes}, "newestRevision": {newest_revision}}}"#
                )?;
            }
        }
    }
    if format == Format::Simple && rows.len() != 1 {
        let size = bytes_si(all.bytes);
        let Numbers {
            keys,
            newest_revision,
            ..
        } = all;
        writeln!(out, "{keys:>10} {size:>10} {newest_revision:>12}  in all")?;
    }
    out.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grouped(keys: &[&str], prefix: &str) -> Vec<(String, u64)> {
        let one = Numbers {
            keys: 1,
            ..Numbers::default()
        };
        let keys = keys.iter().map(|key| (key.as_bytes().to_vec(), one));
        let mut keys: Vec<(Vec<u8>, Numbers)> = keys.collect();
        keys.sort_by(|(a, _), (b, _)| a.cmp(b));
        let groups = groups(keys, prefix.len());
        let text = |name: Vec<u8>| String::from_utf8(name).unwrap();
        groups
            .into_iter()
            .map(|(name, all)| (text(name), all.keys))
            .collect()
    }

    #[test]
    fn keys_are_grouped_below_what_they_have_in_common() {
        let keys = ["/r/pods/a/1", "/r/pods/b/2", "/r/nodes/x", "/r/ranges"];
        let expected = [("/r/nodes/", 1), ("/r/pods/", 2), ("/r/ranges", 1)];
        let expected = expected.map(|(name, keys)| (name.to_owned(), keys));
        assert_eq!(grouped(&keys, ""), expected);
        assert_eq!(
            grouped(&keys[..2], "/r/p"),
            [("/r/pods/a/".to_owned(), 1), ("/r/pods/b/".to_owned(), 1)]
        );
        assert_eq!(grouped(&["plain", "/x"], "").len(), 2);
        assert_eq!(grouped(&["/only/one"], ""), [("/only/one".to_owned(), 1)]);
        assert!(grouped(&[], "").is_empty());
    }
}
