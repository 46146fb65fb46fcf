//! File format of recorded histories, described in `docs/internals/histories.md`.
//!
//! Each line is one JSON object. Times are nanoseconds of one clock; revision 0 means that the
//! answer had none. The module checks only the syntax.

use std::fmt;

use serde::{Deserialize, Serialize};

/// One line of the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Line {
    /// A request of a client, with its answer.
    Op(Operation),
    /// A client requested a watch.
    Watch(Watch),
    /// A client received a response on a watch stream.
    #[serde(rename = "told")]
    WatchResponse(WatchResponse),
    /// A fault of the test. Only for human readers; the checkers ignore it.
    Fault(Fault),
}

/// A request, with its answer if one came.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operation {
    /// Unique in the history.
    pub id: u64,
    /// The client.
    pub client: u64,
    /// When the request was sent.
    pub call: i64,
    /// When the answer came, or the client gave up.
    #[serde(rename = "return")]
    pub returned: i64,
    /// The request.
    pub request: Request,
    /// The revision in the header of the answer.
    #[serde(default, skip_serializing_if = "is_default")]
    pub revision: i64,
    /// The answer. Without one the request may take effect at any time after its call, or never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<Answer>,
}

/// A request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Reads keys.
    Range(Range),
    /// Writes one key.
    Put(Put),
    /// Deletes keys.
    Delete(Delete),
    /// Runs one of two lists of requests, depending on compares.
    Txn(Txn),
    /// Drops superseded versions below a revision.
    Compact(Compact),
    /// Grants a lease.
    Grant(Grant),
    /// Revokes a lease.
    Revoke(LeaseName),
    /// Renews a lease.
    KeepAlive(LeaseName),
    /// Reads the remaining time and the keys of a lease.
    TimeToLive(LeaseName),
}

/// A key range, from `key` to before `end`. Without `end` it is one key; if `end` is a zero byte,
/// all keys from `key` on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Keys {
    /// The first key.
    pub key: String,
    /// The end, exclusive.
    #[serde(skip_serializing_if = "is_default")]
    pub end: String,
}

impl Keys {
    /// Whether `key` is in the range.
    #[must_use]
    pub fn contain(&self, key: &str) -> bool {
        match self.end.as_str() {
            "" => key == self.key,
            "\0" => key >= self.key.as_str(),
            end => key >= self.key.as_str() && key < end,
        }
    }
}

/// See [`Request::Range`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Range {
    /// Which keys.
    #[serde(flatten)]
    pub keys: Keys,
    /// The revision to read at; 0 is the newest.
    #[serde(skip_serializing_if = "is_default")]
    pub revision: i64,
    /// The maximum number of keys; 0 is no limit.
    #[serde(skip_serializing_if = "is_default")]
    pub limit: i64,
    /// Return only the number of keys.
    #[serde(skip_serializing_if = "is_default")]
    pub count_only: bool,
    /// The read may be stale.
    #[serde(skip_serializing_if = "is_default")]
    pub serializable: bool,
}

/// See [`Request::Put`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Put {
    /// The key.
    pub key: String,
    /// The value.
    pub value: String,
    /// The lease that the key is attached to, or 0.
    #[serde(skip_serializing_if = "is_default")]
    pub lease: i64,
    /// Return the previous key-value.
    #[serde(skip_serializing_if = "is_default")]
    pub prev_kv: bool,
}

/// See [`Request::Delete`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Delete {
    /// Which keys.
    #[serde(flatten)]
    pub keys: Keys,
    /// Return the previous key-values.
    #[serde(skip_serializing_if = "is_default")]
    pub prev_kv: bool,
}

/// See [`Request::Txn`]. Its requests are ranges without a revision, puts, deletes and
/// transactions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Txn {
    /// The compares.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub compare: Vec<Compare>,
    /// Run if all compares hold.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub success: Vec<Request>,
    /// Run otherwise.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failure: Vec<Request>,
}

/// A condition on a key, or on every key of a range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compare {
    /// Which keys.
    #[serde(flatten)]
    pub keys: Keys,
    /// How the field of the key must compare with the operand.
    pub result: Comparison,
    /// The field, and the operand.
    pub with: Operand,
}

/// The result of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Comparison {
    /// Equal.
    Equal,
    /// Not equal.
    NotEqual,
    /// The field is greater than the operand.
    Greater,
    /// The field is less than the operand.
    Less,
}

/// The field of a key that is compared, and what it is compared with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operand {
    /// The number of writes since the key was created.
    Version(i64),
    /// The create revision.
    Create(i64),
    /// The mod revision.
    Mod(i64),
    /// The value.
    Value(String),
    /// The lease.
    Lease(i64),
}

/// See [`Request::Compact`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compact {
    /// The compact revision.
    pub revision: i64,
}

/// See [`Request::Grant`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The id; in a request 0 lets the server choose.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lease: i64,
    /// The time to live in seconds.
    pub ttl: i64,
}

/// The lease of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseName {
    /// The id of the lease.
    pub lease: i64,
}

/// The answer to a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// The request was rejected and had no effect.
    Refused(Refusal),
    /// To [`Request::Range`].
    Range(RangeAnswer),
    /// To [`Request::Put`].
    Put(PutAnswer),
    /// To [`Request::Delete`].
    Delete(DeleteAnswer),
    /// To [`Request::Txn`].
    Txn(TxnAnswer),
    /// To [`Request::Compact`] and [`Request::Revoke`].
    Done,
    /// To [`Request::Grant`].
    Grant(Grant),
    /// To [`Request::KeepAlive`] and [`Request::TimeToLive`].
    Lease(LeaseAnswer),
}

/// Why a request was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Refusal {
    /// The lease does not exist.
    LeaseNotFound,
    /// A lease with this id exists already.
    LeaseExists,
    /// The revision was compacted.
    Compacted,
    /// The revision is above the newest one.
    Future,
}

/// See [`Answer::Range`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RangeAnswer {
    /// The keys, up to the limit.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kvs: Vec<Kv>,
    /// The number of keys in the range.
    pub count: i64,
    /// Whether the limit left out keys.
    #[serde(skip_serializing_if = "is_default")]
    pub more: bool,
}

/// See [`Answer::Put`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PutAnswer {
    /// The previous key-value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prev: Option<Kv>,
}

/// See [`Answer::Delete`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DeleteAnswer {
    /// The number of deleted keys.
    pub deleted: i64,
    /// The deleted key-values.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub prevs: Vec<Kv>,
}

/// See [`Answer::Txn`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TxnAnswer {
    /// Whether all compares held.
    pub succeeded: bool,
    /// The answers to the requests that were run.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub results: Vec<Answer>,
}

/// The state of a lease.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaseAnswer {
    /// The remaining time in seconds. If the lease does not exist it is 0 after a renewal, and -1
    /// otherwise.
    pub ttl: i64,
    /// The time to live that was granted.
    #[serde(skip_serializing_if = "is_default")]
    pub granted: i64,
    /// The keys attached to it, in any order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<String>,
}

/// A key-value. Of a deleted key only `key` and `mod` are set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Kv {
    /// The key.
    pub key: String,
    /// The value.
    #[serde(skip_serializing_if = "is_default")]
    pub value: String,
    /// The create revision.
    #[serde(rename = "create", skip_serializing_if = "is_default")]
    pub created: i64,
    /// The mod revision.
    #[serde(rename = "mod")]
    pub modified: i64,
    /// The number of writes since the key was created.
    #[serde(skip_serializing_if = "is_default")]
    pub version: i64,
    /// The lease that it is attached to.
    #[serde(skip_serializing_if = "is_default")]
    pub lease: i64,
}

/// A watch that a client requested.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Watch {
    /// Unique in the history.
    pub id: u64,
    /// The stream of the watch; unique in the history.
    pub stream: u64,
    /// The client.
    pub client: u64,
    /// When it was requested.
    pub call: i64,
    /// Which keys.
    #[serde(flatten)]
    pub keys: Keys,
    /// The first revision; 0 is the next one.
    #[serde(skip_serializing_if = "is_default")]
    pub start: i64,
    /// The earlier watch that this one resumes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resumes: Option<u64>,
    /// Events have the previous key-value.
    #[serde(skip_serializing_if = "is_default")]
    pub prev_kv: bool,
    /// Filters out puts.
    #[serde(skip_serializing_if = "is_default")]
    pub no_put: bool,
    /// Filters out deletes.
    #[serde(skip_serializing_if = "is_default")]
    pub no_delete: bool,
    /// Large responses may be fragmented.
    #[serde(skip_serializing_if = "is_default")]
    pub fragment: bool,
}

/// A response on a watch stream.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WatchResponse {
    /// The stream.
    pub stream: u64,
    /// The watch; `None` if the response is for all watches of the stream.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub watch: Option<u64>,
    /// When it was received.
    pub at: i64,
    /// The revision in its header.
    pub revision: i64,
    /// The watch was created.
    #[serde(skip_serializing_if = "is_default")]
    pub created: bool,
    /// The watch was canceled.
    #[serde(skip_serializing_if = "is_default")]
    pub canceled: bool,
    /// The compact revision, if the watch needed compacted revisions.
    #[serde(skip_serializing_if = "is_default")]
    pub compacted: i64,
    /// The rest of this response follows in the next one.
    #[serde(skip_serializing_if = "is_default")]
    pub fragment: bool,
    /// The events.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<Event>,
}

impl WatchResponse {
    /// Whether this is a progress response: all events up to its revision were sent.
    #[must_use]
    pub fn is_progress(&self) -> bool {
        self.events.is_empty() && !self.created && !self.canceled
    }
}

/// One change of a key in a watch response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Whether the key was deleted.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deleted: bool,
    /// The key-value after the change.
    pub kv: Kv,
    /// The key-value before the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prev: Option<Kv>,
}

/// A fault that the test caused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// Its description.
    pub what: String,
    /// When it happened.
    pub at: i64,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// A recorded history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// In the order of the file, which matters only within a watch stream.
    pub lines: Vec<Line>,
}

/// A line that is not valid.
#[derive(Debug, thiserror::Error)]
#[error("line {number}: {why}")]
pub struct ParseError {
    /// The line number, from 1.
    pub number: usize,
    /// What is wrong.
    pub why: String,
}

impl History {
    /// Parses the text of a file.
    ///
    /// # Errors
    /// If a line does not have the format of `docs/internals/histories.md`.
    pub fn parse(text: &str) -> Result<History, ParseError> {
        let mut history = History::default();
        for (at, line) in text.lines().enumerate() {
            let parsed = serde_json::from_str(line).map_err(|error| ParseError {
                number: at + 1,
                why: error.to_string(),
            })?;
            history.lines.push(parsed);
        }
        Ok(history)
    }

    /// The text of the file.
    #[must_use]
    pub fn text(&self) -> String {
        let mut text = String::new();
        for line in &self.lines {
            text += &json(line);
            text.push('\n');
        }
        text
    }

    /// The operations of the history.
    pub fn operations(&self) -> impl Iterator<Item = &Operation> {
        self.lines.iter().filter_map(|line| match line {
            Line::Op(op) => Some(op),
            _ => None,
        })
    }

    /// The watches of the history.
    pub fn watches(&self) -> impl Iterator<Item = &Watch> {
        self.lines.iter().filter_map(|line| match line {
            Line::Watch(watch) => Some(watch),
            _ => None,
        })
    }

    /// The watch responses of the history.
    pub fn watch_responses(&self) -> impl Iterator<Item = &WatchResponse> {
        self.lines.iter().filter_map(|line| match line {
            Line::WatchResponse(response) => Some(response),
            _ => None,
        })
    }
}

/// Formats an operation in one line, for violations.
impl fmt::Display for Operation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "operation {} of client {}, from {} to {}: {}",
            self.id,
            self.client,
            millis(self.call),
            millis(self.returned),
            json(&self.request)
        )?;
        match &self.answer {
            None => write!(out, " -> no answer"),
            Some(answer) => write!(out, " -> {} at revision {}", json(answer), self.revision),
        }
    }
}

/// A time in milliseconds.
pub(super) fn millis(time_ns: i64) -> String {
    format!("{:.3} ms", time_ns as f64 / 1e6)
}

/// Formats a part of a history as in the file.
pub(super) fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("names and numbers can be written")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_examples_of_the_documentation_are_parsed_and_written_unchanged() {
        let document = include_str!("../../../../../docs/internals/histories.md");
        let lines: Vec<_> = document
            .lines()
            .filter(|line| line.starts_with("{\""))
            .collect();
        assert!(lines.len() >= 12, "{} examples", lines.len());
        for line in lines {
            let history = History::parse(line).unwrap();
            assert_eq!(history.text().trim_end(), line);
        }
    }

    #[test]
    fn an_invalid_line_is_reported_with_its_number() {
        let good = r#"{"fault":{"what":"kill","at":1}}"#;
        for bad in ["", "{}", r#"{"op":{"id":1}}"#, r#"{"other":{}}"#] {
            let error = History::parse(&format!("{good}\n{bad}\n{good}")).unwrap_err();
            assert_eq!(error.number, 2, "{bad}");
        }
    }

    #[test]
    fn the_end_of_a_key_range_is_exclusive() {
        let keys = |key: &str, end: &str| Keys {
            key: key.into(),
            end: end.into(),
        };
        assert!(keys("b", "").contain("b") && !keys("b", "").contain("ba"));
        assert!(keys("b", "c").contain("ba") && !keys("b", "c").contain("c"));
        assert!(keys("b", "\0").contain("z") && !keys("b", "\0").contain("a"));
    }
}
