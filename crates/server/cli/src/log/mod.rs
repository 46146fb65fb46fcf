//! Writes log lines in etcd's two formats.
//!
//! Invariant: a JSON entry has `level`, `ts`, `caller` and `msg` in this order, then its fields in
//! theirs, and is one line whatever the texts contain.

mod journal;
mod outputs;
mod rotation;

use std::fmt::Write as _;
use std::panic::Location;
use std::str::FromStr;
use std::time::SystemTime;

use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};

use crate::go::quote;
pub use outputs::Outputs;
pub use rotation::Rotation;

/// The severity of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Details for developers.
    Debug,
    /// Normal operation.
    Info,
    /// Something to look into.
    Warn,
    /// A failure.
    Error,
    /// A bug that the program survives.
    Dpanic,
    /// A bug that ends the program.
    Panic,
    /// A failure that ends the program.
    Fatal,
}

impl Level {
    /// All levels, the lowest first.
    pub const ALL: [Level; 7] = [
        Self::Debug,
        Self::Info,
        Self::Warn,
        Self::Error,
        Self::Dpanic,
        Self::Panic,
        Self::Fatal,
    ];

    /// The name in log lines.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Debug => "debug",
            Self::Info => "info",
            Self::Warn => "warn",
            Self::Error => "error",
            Self::Dpanic => "dpanic",
            Self::Panic => "panic",
            Self::Fatal => "fatal",
        }
    }
}

impl FromStr for Level {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.to_ascii_lowercase().as_str() {
            "debug" => Ok(Self::Debug),
            "info" | "" => Ok(Self::Info),
            "warn" | "warning" => Ok(Self::Warn),
            "error" => Ok(Self::Error),
            "dpanic" => Ok(Self::Dpanic),
            "panic" => Ok(Self::Panic),
            "fatal" => Ok(Self::Fatal),
            _ => Err(format!("unrecognized level: {}", quote(text))),
        }
    }
}

/// The format of a line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// One JSON object per line.
    #[default]
    Json,
    /// Columns separated by tabs, with the fields as JSON in the last one.
    Console,
}

/// The value of a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Field {
    /// A text; also for durations and errors.
    Text(String),
    /// A boolean.
    Bool(bool),
    /// A signed number.
    Int(i64),
    /// An unsigned number.
    Uint(u64),
    /// A list of texts.
    List(Vec<String>),
}

impl From<&str> for Field {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<String> for Field {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<bool> for Field {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<i64> for Field {
    fn from(value: i64) -> Self {
        Self::Int(value)
    }
}

impl From<u64> for Field {
    fn from(value: u64) -> Self {
        Self::Uint(value)
    }
}

impl From<u32> for Field {
    fn from(value: u32) -> Self {
        Self::Uint(value.into())
    }
}

impl From<Vec<String>> for Field {
    fn from(texts: Vec<String>) -> Self {
        Self::List(texts)
    }
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The severity.
    pub level: Level,
    /// The name of the logger; usually empty.
    pub logger: &'static str,
    /// The place in the source: `folder/file.rs:line`.
    pub caller: String,
    /// The text that people and scripts search for.
    pub message: String,
    /// Numbers, names and errors, in order.
    pub fields: Vec<(String, Field)>,
}

impl Entry {
    /// An entry whose caller is the caller of this function.
    #[must_use]
    #[track_caller]
    pub fn new(level: Level, message: impl Into<String>) -> Self {
        let place = Location::caller();
        Self {
            level,
            logger: "",
            caller: caller(place.file(), place.line()),
            message: message.into(),
            fields: Vec::new(),
        }
    }

    /// Adds a field.
    #[must_use]
    pub fn with(mut self, key: &str, value: impl Into<Field>) -> Self {
        self.fields.push((key.to_owned(), value.into()));
        self
    }

    /// The entry as a line, with its newline.
    #[must_use]
    pub fn line(&self, format: Format, at: SystemTime) -> String {
        let ts = timestamp(at);
        match format {
            Format::Json => self.json_line(&ts),
            Format::Console => self.console_line(&ts),
        }
    }

    fn json_line(&self, ts: &str) -> String {
        let mut line = String::with_capacity(160);
        let logger = [("logger", self.logger)];
        let head = [("level", self.level.name()), ("ts", ts)];
        let logger = &logger[..usize::from(!self.logger.is_empty())];
        let tail = [
            ("caller", self.caller.as_str()),
            ("msg", self.message.as_str()),
        ];
        for (key, text) in head.iter().chain(logger).chain(&tail) {
            line.push(if line.is_empty() { '{' } else { ',' });
            push_text(&mut line, key);
            line.push(':');
            push_text(&mut line, text);
        }
        for (key, value) in &self.fields {
            line.push(',');
            push_text(&mut line, key);
            line.push(':');
            push_field(&mut line, value, ",");
        }
        line.push_str("}\n");
        line
    }

    fn console_line(&self, ts: &str) -> String {
        let mut line = format!("{ts}\t{}\t", self.level.name());
        if !self.logger.is_empty() {
            line.push_str(self.logger);
            line.push('\t');
        }
        line.push_str(&self.caller);
        line.push('\t');
        line.push_str(&self.message);
        for (n, (key, value)) in self.fields.iter().enumerate() {
            line.push_str(if n == 0 { "\t{" } else { ", " });
            push_text(&mut line, key);
            line.push_str(": ");
            push_field(&mut line, value, ", ");
        }
        line.push_str(if self.fields.is_empty() { "\n" } else { "}\n" });
        line
    }
}

/// A place in the source in the short form of log lines: the last folder, the file, the line.
#[must_use]
pub fn caller(file: &str, line: u32) -> String {
    let mut parts = file.rsplitn(3, '/');
    match (parts.next(), parts.next()) {
        (Some(file), Some(folder)) => format!("{folder}/{file}:{line}"),
        _ => format!("{file}:{line}"),
    }
}

/// A time in the form of log lines: local, with microseconds, and `Z` for UTC.
#[must_use]
pub fn timestamp(at: SystemTime) -> String {
    let at = Timestamp::try_from(at).unwrap_or(Timestamp::UNIX_EPOCH);
    zoned_text(&at.to_zoned_datetime(TimeZone::system()))
}

fn zoned_text(at: &ZonedDateTime) -> String {
    let form = if at.offset().is_zero() {
        "%Y-%m-%dT%H:%M:%S%.6fZ"
    } else {
        "%Y-%m-%dT%H:%M:%S%.6f%z"
    };
    at.strftime(form).to_string()
}

fn push_field(line: &mut String, field: &Field, comma: &str) {
    match field {
        Field::Text(text) => push_text(line, text),
        Field::Bool(value) => line.push_str(if *value { "true" } else { "false" }),
        Field::Int(value) => push_display(line, value),
        Field::Uint(value) => push_display(line, value),
        Field::List(texts) => {
            line.push('[');
            for (n, text) in texts.iter().enumerate() {
                line.push_str(if n == 0 { "" } else { comma });
                push_text(line, text);
            }
            line.push(']');
        }
    }
}

fn push_display(line: &mut String, value: impl std::fmt::Display) {
    write!(line, "{value}").expect("a String takes every write");
}

/// Appends a JSON string, with only the necessary escapes.
fn push_text(line: &mut String, text: &str) {
    line.push('"');
    for c in text.chars() {
        match c {
            '"' => line.push_str("\\\""),
            '\\' => line.push_str("\\\\"),
            '\n' => line.push_str("\\n"),
            '\r' => line.push_str("\\r"),
            '\t' => line.push_str("\\t"),
            c if c < ' ' => push_display(line, format_args!("\\u{:04x}", u32::from(c))),
            c => line.push(c),
        }
    }
    line.push('"');
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn entry() -> Entry {
        Entry::new(Level::Warn, "a \"b\"\n\u{1}<ü>")
            .with("text", "x")
            .with("list", vec!["a".to_owned(), "b".to_owned()])
            .with("yes", true)
            .with("int", -3i64)
    }

    #[test]
    fn a_json_line_has_etcds_keys_in_order() {
        let line = Entry {
            caller: "config/mod.rs:7".to_owned(),
            ..entry()
        }
        .json_line("T");
        let expected = r#"{"level":"warn","ts":"T","caller":"config/mod.rs:7","msg":"a \"b\"\n\u0001<ü>","text":"x","list":["a","b"],"yes":true,"int":-3}"#;
        assert_eq!(line, format!("{expected}\n"));
        let named = Entry {
            logger: "raft",
            ..entry()
        }
        .json_line("T");
        assert!(
            named.starts_with(r#"{"level":"warn","ts":"T","logger":"raft","caller":""#),
            "{named}"
        );
    }

    #[test]
    fn a_console_line_has_columns_and_spaced_fields() {
        let entry = Entry {
            caller: "a/b.rs:1".to_owned(),
            message: "m".to_owned(),
            ..entry()
        };
        let expected = "T\twarn\ta/b.rs:1\tm\t{\"text\": \"x\", \"list\": [\"a\", \"b\"], \"yes\": true, \"int\": -3}\n";
        assert_eq!(entry.console_line("T"), expected);
        let bare = Entry {
            fields: Vec::new(),
            ..entry
        };
        assert_eq!(bare.console_line("T"), "T\twarn\ta/b.rs:1\tm\n");
    }

    #[test]
    fn the_caller_is_one_folder_and_the_file() {
        assert_eq!(
            caller("crates/server/server/src/config/mod.rs", 7),
            "config/mod.rs:7"
        );
        assert_eq!(caller("main.rs", 7), "main.rs:7");
        assert!(
            entry().caller.starts_with("log/mod.rs:"),
            "{}",
            entry().caller
        );
    }

    #[test]
    fn times_are_local_with_microseconds() {
        let at = Timestamp::try_from(
            SystemTime::UNIX_EPOCH + Duration::from_nanos(1_500_000_123_456_789_000),
        );
        let at = at.expect("a time");
        assert_eq!(
            zoned_text(&at.to_zoned_datetime(TimeZone::UTC)),
            "2017-07-14T02:42:03.456789Z"
        );
        let plus_two = TimeZone::fixed(jiff::tz::offset(2));
        assert_eq!(
            zoned_text(&at.to_zoned_datetime(plus_two)),
            "2017-07-14T04:42:03.456789+0200"
        );
    }

    #[test]
    fn levels_are_read_in_any_case() {
        assert_eq!("WARNING".parse(), Ok(Level::Warn));
        assert_eq!("".parse(), Ok(Level::Info));
        assert_eq!(
            "foo".parse::<Level>(),
            Err("unrecognized level: \"foo\"".to_owned())
        );
        assert!(Level::Debug < Level::Info && Level::Error < Level::Fatal);
    }
}
