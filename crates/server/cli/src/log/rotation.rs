//! Rotates a log file by its size, with the names and options of etcd.
//!
//! A full `etcd.log` becomes `etcd-2026-01-31T23-59-59.000.log`. Old files are compressed and
//! removed on a thread of their own, so that no line waits for it. Users outside the file's group lose
//! their access to it.

use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::SystemTime;

use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp};
use serde_json::Value;

/// The form of the time in the name of an old file.
const NAME_TIME: &str = "%Y-%m-%dT%H-%M-%S%.3f";
const GZIP: &str = ".gz";
const MEGABYTE: u64 = 1024 * 1024;
const SIZE_DEFAULT_MB: u64 = 100;

/// When a file is rotated, and which old files are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rotation {
    /// The size at which the file is rotated.
    pub size_max_bytes: u64,
    /// Days after which an old file is removed; 0 for never.
    pub age_max_days: u64,
    /// The number of old files that are kept; 0 for all.
    pub backups_max: usize,
    /// Whether names have the local time, not UTC.
    pub local_time: bool,
    /// Whether old files are compressed.
    pub compress: bool,
}

impl Rotation {
    /// Parses the value of `--log-rotation-config-json`. Missing options have etcd's defaults.
    ///
    /// # Errors
    /// With the option that is wrong.
    pub fn parse(text: &str) -> Result<Rotation, String> {
        let value: Value = serde_json::from_str(text)
            .map_err(|error| format!("improperly formatted log rotation config: {error}"))?;
        let Value::Object(options) = value else {
            return Err("invalid log rotation config: it has to be a JSON object".to_owned());
        };
        // As in Go, letter case does not matter.
        let find = |name: &str| {
            let mut options = options.iter();
            let found = options.find(|(key, _)| key.eq_ignore_ascii_case(name));
            found
                .map(|(_, value)| value)
                .filter(|value| !value.is_null())
        };
        let wrong = |name: &str, kind: &str| {
            format!("invalid log rotation config: {name} has to be {kind}")
        };
        let number = |name: &str| match find(name) {
            None => Ok(0),
            Some(value) => value.as_u64().ok_or(wrong(name, "a whole number")),
        };
        let choice = |name: &str| match find(name) {
            None => Ok(false),
            Some(value) => value.as_bool().ok_or(wrong(name, "true or false")),
        };
        let size_mb = match number("maxsize")? {
            0 => SIZE_DEFAULT_MB,
            size_mb => size_mb,
        };
        Ok(Rotation {
            size_max_bytes: size_mb.saturating_mul(MEGABYTE),
            age_max_days: number("maxage")?,
            backups_max: usize::try_from(number("maxbackups")?).unwrap_or(usize::MAX),
            local_time: choice("localtime")?,
            compress: choice("compress")?,
        })
    }

    fn zone(&self) -> TimeZone {
        if self.local_time {
            TimeZone::system()
        } else {
            TimeZone::UTC
        }
    }
}

/// A file that is rotated.
#[derive(Debug)]
pub(super) struct RotatingFile {
    names: Names,
    rotation: Rotation,
    open: Mutex<Open>,
}

#[derive(Debug)]
struct Open {
    file: File,
    len_bytes: u64,
    /// Devices and pipes are not rotated.
    is_regular: bool,
}

impl Open {
    fn new(path: &Path) -> io::Result<Open> {
        let file = append_to(path)?;
        let metadata = file.metadata()?;
        if metadata.is_file() {
            // A file of another owner keeps its permissions.
            let _ = file.set_permissions(Permissions::from_mode(metadata.mode() & 0o770));
        }
        Ok(Open {
            file,
            len_bytes: metadata.len(),
            is_regular: metadata.is_file(),
        })
    }
}

impl RotatingFile {
    pub(super) fn open(path: PathBuf, rotation: Rotation) -> io::Result<RotatingFile> {
        Ok(RotatingFile {
            open: Mutex::new(Open::new(&path)?),
            names: Names::of(path),
            rotation,
        })
    }

    /// Appends a line, to a new file if it would make this one too large.
    pub(super) fn write(&self, line: &[u8]) -> io::Result<()> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        let len = line.len() as u64;
        let is_full = open.len_bytes > 0 && open.len_bytes + len > self.rotation.size_max_bytes;
        if is_full && open.is_regular {
            // If this fails, the line still goes to the file that is open.
            if let Ok(next) = self.rotate(&open.file) {
                *open = next;
            }
        }
        open.len_bytes += len;
        open.file.write_all(line)
    }

    fn rotate(&self, full: &File) -> io::Result<Open> {
        let now = Timestamp::try_from(SystemTime::now()).unwrap_or(Timestamp::UNIX_EPOCH);
        let now = now.to_zoned_datetime(self.rotation.zone()).datetime();
        fs::rename(&self.names.path, self.names.old(now))?;
        let open = Open::new(&self.names.path)?;
        copy_permissions(full, &open.file);
        let (names, rotation) = (self.names.clone(), self.rotation);
        // Without the thread, the old files wait for the next rotation.
        let _ = thread::Builder::new()
            .name("log-rotation".to_owned())
            .spawn(move || names.tidy(&rotation, now));
        Ok(open)
    }
}

/// The names of a log file and of its old files.
#[derive(Clone, Debug)]
struct Names {
    path: PathBuf,
    /// What is before the time in the name of an old file, and what is after it.
    before: String,
    after: String,
}

impl Names {
    fn of(path: PathBuf) -> Names {
        let text = |part: Option<&std::ffi::OsStr>| {
            part.map_or(String::new(), |part| part.to_string_lossy().into_owned())
        };
        let after = match text(path.extension()) {
            extension if extension.is_empty() => extension,
            extension => format!(".{extension}"),
        };
        let before = format!("{}-", text(path.file_stem()));
        Names {
            path,
            before,
            after,
        }
    }

    fn old(&self, at: DateTime) -> PathBuf {
        let time = at.strftime(NAME_TIME);
        self.path
            .with_file_name(format!("{}{time}{}", self.before, self.after))
    }

    /// The time in the name of an old file, compressed or not.
    fn time_of(&self, name: &str) -> Option<DateTime> {
        let name = name.trim_suffix(GZIP);
        let time = name.strip_prefix(&self.before)?.strip_suffix(&self.after)?;
        DateTime::strptime(NAME_TIME, time).ok()
    }

    /// Removes the old files that are not to be kept, and compresses the others. An error leaves a
    /// file as it is.
    fn tidy(&self, rotation: &Rotation, now: DateTime) {
        let folder = match self.path.parent() {
            Some(folder) if !folder.as_os_str().is_empty() => folder,
            _ => Path::new("."),
        };
        let Ok(files) = fs::read_dir(folder) else {
            return;
        };
        let mut old: Vec<(DateTime, PathBuf)> = files
            .filter_map(|file| {
                let file = file.ok()?;
                let time = self.time_of(file.file_name().to_str()?)?;
                Some((time, file.path()))
            })
            .collect();
        old.sort_by(|(a, _), (b, _)| b.cmp(a));
        let days = i64::try_from(rotation.age_max_days).unwrap_or(i64::MAX);
        let oldest = (days > 0)
            .then(|| now.checked_sub(Span::new().try_days(days).ok()?).ok())
            .flatten();
        for (at, (time, path)) in old.into_iter().enumerate() {
            let is_surplus = rotation.backups_max > 0 && at >= rotation.backups_max;
            let is_too_old = oldest.is_some_and(|oldest| time < oldest);
            let is_packed = path.extension().is_some_and(|end| end == &GZIP[1..]);
            if is_surplus || is_too_old {
                let _ = fs::remove_file(path);
            } else if rotation.compress && !is_packed {
                let _ = compress(&path);
            }
        }
    }
}

/// Keeps a log readable for a group that the operator has let in.
fn copy_permissions(from: &File, to: &File) {
    // If this fails, only the owner can read the new file.
    let _ = from.metadata().and_then(|from| {
        fchown(to, None, Some(from.gid()))?;
        to.set_permissions(from.permissions())
    });
}

/// Replaces a file by its compressed form.
fn compress(path: &Path) -> io::Result<()> {
    let mut packed = path.as_os_str().to_owned();
    packed.push(GZIP);
    let mut unfinished = packed.clone();
    unfinished.push(".part");
    let (mut from, to) = (File::open(path)?, append_to(unfinished.as_ref())?);
    to.set_len(0)?;
    copy_permissions(&from, &to);
    let mut encoder = GzEncoder::new(to, Compression::default());
    io::copy(&mut from, &mut encoder)?;
    encoder.finish()?;
    fs::rename(unfinished, packed)?;
    fs::remove_file(path)
}

/// Opens a file to append to. Only its owner can read a new one: logs name users and keys.
pub(super) fn append_to(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    options.append(true).create(true).mode(0o600).open(path)
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use flate2::read::GzDecoder;

    use super::*;

    fn names(folder: &Path) -> Vec<String> {
        let files = fs::read_dir(folder).expect("a folder");
        let mut names: Vec<String> = files
            .map(|file| {
                file.expect("a file")
                    .file_name()
                    .into_string()
                    .expect("text")
            })
            .collect();
        names.sort();
        names
    }

    const SMALL: Rotation = Rotation {
        size_max_bytes: 10,
        age_max_days: 0,
        backups_max: 0,
        local_time: false,
        compress: false,
    };

    #[test]
    fn a_full_file_gets_the_time_in_its_name() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("etcd.log");
        fs::write(&path, "before").expect("written");
        let file = RotatingFile::open(path.clone(), SMALL).expect("open");
        file.write(b"1234").expect("written");
        file.write(b"a line that is longer than a file\n")
            .expect("written");
        let names = names(folder.path());
        let [old, new] = &names[..] else {
            panic!("two files, not {names:?}");
        };
        assert_eq!(new, "etcd.log");
        assert!(Names::of(path.clone()).time_of(old).is_some(), "{old}");
        assert_eq!(old.len(), "etcd-2026-01-31T23-59-59.000.log".len());
        let read = |name: &str| fs::read_to_string(folder.path().join(name)).expect("text");
        assert_eq!(read(old), "before1234");
        assert_eq!(read(new), "a line that is longer than a file\n");
    }

    #[test]
    fn old_files_are_removed_by_number_and_age_and_compressed() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("etcd.log");
        let names_of = Names::of(path.clone());
        let now: DateTime = "2026-03-10T12:00:00".parse().expect("a time");
        for days in [1, 2, 3, 20] {
            let time = now - Span::new().days(days);
            fs::write(names_of.old(time), "old").expect("written");
        }
        for other in [
            "etcd.log",
            "etcd-notes.log",
            "other-2026-03-01T00-00-00.000.log",
        ] {
            fs::write(folder.path().join(other), "").expect("written");
        }
        let kept = |rotation: Rotation| {
            names_of.tidy(&rotation, now);
            let names = names(folder.path()).into_iter();
            names
                .filter(|name| name.starts_with("etcd-2"))
                .collect::<Vec<_>>()
        };
        let aged = Rotation {
            age_max_days: 7,
            ..SMALL
        };
        assert_eq!(kept(aged).len(), 3);
        let packed = Rotation {
            backups_max: 2,
            compress: true,
            ..SMALL
        };
        assert_eq!(
            kept(packed),
            [
                "etcd-2026-03-08T12-00-00.000.log.gz",
                "etcd-2026-03-09T12-00-00.000.log.gz"
            ]
        );
        assert_eq!(names(folder.path()).len(), 5, "others are left alone");
        let packed = fs::read(folder.path().join("etcd-2026-03-09T12-00-00.000.log.gz"));
        let mut text = String::new();
        GzDecoder::new(&packed.expect("a file")[..])
            .read_to_string(&mut text)
            .expect("gzip");
        assert_eq!(text, "old");
    }

    #[test]
    fn the_options_are_etcds() {
        let default = Rotation::parse(
            r#"{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}"#,
        );
        assert_eq!(default, Rotation::parse("{}"));
        let parsed = Rotation::parse(r#"{"MaxSize": 1, "maxBackups": 3, "compress": true}"#);
        let parsed = parsed.expect("valid");
        assert_eq!((parsed.size_max_bytes, parsed.backups_max), (1 << 20, 3));
        assert!(parsed.compress);
        for (text, error) in [
            ("{", "improperly formatted log rotation config: "),
            ("[]", "invalid log rotation config: it has to be"),
            (r#"{"maxage": "1d"}"#, "invalid log rotation config: maxage"),
            (
                r#"{"compress": 1}"#,
                "invalid log rotation config: compress",
            ),
        ] {
            let found = Rotation::parse(text).expect_err(text);
            assert!(found.starts_with(error), "{found}");
        }
    }
}
