//! The names of objects. They say what each object covers, so one listing is the whole catalog.
//!
//! ```text
//! timeline-T/INDEX-SECOND-REVISION-WRITER-MADE-KEY-run-AFTER-FROM-BYTES
//! timeline-T/INDEX-SECOND-REVISION-WRITER-MADE-KEY-base-PART[-end]
//! ```
//!
//! Within a timeline, names sort by their last entry. So a listing from a name on has all that is newer.

use std::fmt;
use tenet_base::MemberId;
use tenet_member::repair::recovery::REVISION_RAISED_BY;

/// No number in a name is larger, so sums of a few do not overflow.
const NUMBER_MAX: u64 = 1 << 56;

/// The newest entry and revision at the beginning of a second.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, prost::Message)]
pub struct Mark {
    /// The index of the entry.
    #[prost(uint64, tag = "1")]
    pub index: u64,
    /// Unix time.
    #[prost(int64, tag = "2")]
    pub second: i64,
    /// The revision after the entry.
    #[prost(int64, tag = "3")]
    pub revision: i64,
}

/// The timeline of a revision, from 1 on. Each restore and recovery raises the revision into another.
#[must_use]
pub fn timeline_of(revision: i64) -> u64 {
    revision.unsigned_abs() / REVISION_RAISED_BY + 1
}

/// The public name of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyId(pub(crate) u32);

impl KeyId {
    /// That of objects which are not encrypted.
    pub const NONE: KeyId = KeyId(0);
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", self.0)
    }
}

/// The name of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    pub(crate) timeline: u64,
    /// The last entry. The second and the revision of a run are those of its last mark, which may be earlier.
    pub(crate) end: Mark,
    pub(crate) writer: MemberId,
    /// The writer's clock in milliseconds, which makes the name unique.
    pub(crate) made_ms: u64,
    pub(crate) kind: Kind,
    pub(crate) key: KeyId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Run(Start),
    Part { number: u64, is_last: bool },
}

/// Where a run begins, and its size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Start {
    /// The index before its first entry.
    pub(crate) after: u64,
    /// The second of its first mark.
    pub(crate) second: i64,
    /// The bytes of its entries.
    pub(crate) bytes: u64,
}

impl Name {
    /// `None` if the text is not exactly what a member writes.
    #[must_use]
    pub fn parse(text: &str) -> Option<Name> {
        let (timeline, rest) = text.strip_prefix("timeline-")?.split_once('/')?;
        let fields: Vec<&str> = rest.split('-').collect();
        let ([index, second, revision, writer, made_ms, key], kind) = fields.split_first_chunk()?;
        let number = |text: &str| text.parse().ok().filter(|number| *number <= NUMBER_MAX);
        let kind = match kind {
            ["run", after, second, bytes] => Kind::Run(Start {
                after: number(after).filter(|after| Some(*after) <= number(index))?,
                second: number(second)? as i64,
                bytes: number(bytes).filter(|bytes| *bytes <= u32::MAX.into())?,
            }),
            ["base", part, end @ ..] => Kind::Part {
                number: number(part)?,
                is_last: !end.is_empty(),
            },
            _ => return None,
        };
        let name = Name {
            timeline: number(timeline)?,
            end: Mark {
                index: number(index)?,
                second: number(second)? as i64,
                revision: revision.parse().ok().filter(|revision| *revision > 0)?,
            },
            writer: MemberId(u64::from_str_radix(writer, 16).ok()?),
            made_ms: number(made_ms)?,
            kind,
            key: KeyId(u32::from_str_radix(key, 16).ok()?),
        };
        let is_exact = name.timeline == timeline_of(name.end.revision) && name.to_string() == text;
        is_exact.then_some(name)
    }

    /// The text after which a listing has all objects that end at `end` or later.
    pub(crate) fn before(timeline: u64, end: Mark) -> String {
        format!(
            "timeline-{timeline:04}/{:020}-{:012}",
            end.index, end.second
        )
    }

    /// `None` for a part of a base.
    pub(crate) fn start(&self) -> Option<Start> {
        match self.kind {
            Kind::Run(start) => Some(start),
            Kind::Part { .. } => None,
        }
    }

    /// Whether both are parts of one base.
    pub(crate) fn is_sibling(&self, other: &Name) -> bool {
        let base = |name: &Name| (name.end, name.writer, name.made_ms, name.start());
        base(self) == base(other) && self.start().is_none()
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (place, revision) = (Name::before(self.timeline, self.end), self.end.revision);
        let (writer, made_ms, key) = (self.writer, self.made_ms, self.key);
        write!(f, "{place}-{revision}-{writer}-{made_ms}-{key}-")?;
        match self.kind {
            Kind::Run(Start {
                after,
                second,
                bytes,
            }) => write!(f, "run-{after}-{second}-{bytes}"),
            Kind::Part { number, is_last } => {
                write!(f, "base-{number:06}{}", if is_last { "-end" } else { "" })
            }
        }
    }
}
