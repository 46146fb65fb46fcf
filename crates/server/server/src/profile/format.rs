//! Encodes profiles as pprof's `profile.proto` says, with the names of all functions in them.

use indexmap::IndexSet;
use prost::Message;
use std::time::Duration;

/// What a value means, and its unit.
type Meaning = (&'static str, &'static str);

/// A line of source code.
pub(super) struct Source {
    pub(super) function: String,
    pub(super) file: String,
    pub(super) line: u32,
}

/// A profile whose texts, functions and places get their numbers as samples are added.
#[derive(Default)]
pub(super) struct Builder {
    profile: Profile,
    texts: IndexSet<String>,
    /// By name and file.
    functions: IndexSet<(i64, i64)>,
    /// The lines at a place, each with its function: more than one if calls were inlined.
    places: IndexSet<Vec<Line>>,
}

impl Builder {
    /// Begins a profile whose samples have these values, and were taken once in a `period`.
    pub(super) fn new(values: &[Meaning], period_meaning: Meaning, period: i64) -> Builder {
        let mut builder = Builder::default();
        // The first text must be the empty one.
        builder.text("");
        builder.profile.kinds = values.iter().map(|value| builder.kind(*value)).collect();
        builder.profile.period_kind = Some(builder.kind(period_meaning));
        builder.profile.period = period;
        builder
    }

    pub(super) fn set_duration(&mut self, duration: Duration) {
        self.profile.duration_ns = duration.as_nanos() as i64;
    }

    /// The number of the place with these lines, the innermost first.
    pub(super) fn place(&mut self, inlined: impl IntoIterator<Item = Source>) -> u64 {
        let lines = inlined.into_iter().map(|source| {
            let names = (self.text(&source.function), self.text(&source.file));
            Line {
                function: self.functions.insert_full(names).0 as u64 + 1,
                line: source.line.into(),
            }
        });
        let lines = lines.collect();
        self.places.insert_full(lines).0 as u64 + 1
    }

    /// Adds the values of a call stack.
    pub(super) fn add(&mut self, places: Vec<u64>, values: Vec<i64>, thread: Option<&str>) {
        let label = thread.map(|name| Label {
            key: self.text("thread"),
            text: self.text(name),
        });
        let labels = label.into_iter().collect();
        self.profile.samples.push(Sample {
            places,
            values,
            labels,
        });
    }

    /// Encodes the profile. Viewers begin with the values that are named `shown`.
    pub(super) fn encode(mut self, shown: &str) -> Vec<u8> {
        let profile = Profile {
            shown_kind: self.text(shown),
            places: self.places(),
            functions: self.functions(),
            texts: self.texts.into_iter().collect(),
            ..self.profile
        };
        profile.encode_to_vec()
    }

    fn text(&mut self, text: &str) -> i64 {
        match self.texts.get_index_of(text) {
            Some(number) => number as i64,
            None => self.texts.insert_full(text.to_owned()).0 as i64,
        }
    }

    fn kind(&mut self, (name, unit): Meaning) -> Kind {
        Kind {
            name: self.text(name),
            unit: self.text(unit),
        }
    }

    fn places(&self) -> Vec<Place> {
        let numbered = (1..).zip(&self.places);
        let place = |(id, lines): (u64, &Vec<Line>)| Place {
            id,
            lines: lines.clone(),
        };
        numbered.map(place).collect()
    }

    fn functions(&self) -> Vec<Function> {
        let numbered = (1..).zip(&self.functions);
        let function = |(id, (name, file)): (u64, &(i64, i64))| Function {
            id,
            name: *name,
            file: *file,
        };
        numbered.map(function).collect()
    }
}

#[derive(Clone, PartialEq, Message)]
struct Profile {
    #[prost(message, repeated, tag = "1")]
    kinds: Vec<Kind>,
    #[prost(message, repeated, tag = "2")]
    samples: Vec<Sample>,
    #[prost(message, repeated, tag = "4")]
    places: Vec<Place>,
    #[prost(message, repeated, tag = "5")]
    functions: Vec<Function>,
    #[prost(string, repeated, tag = "6")]
    texts: Vec<String>,
    #[prost(int64, tag = "10")]
    duration_ns: i64,
    #[prost(message, optional, tag = "11")]
    period_kind: Option<Kind>,
    #[prost(int64, tag = "12")]
    period: i64,
    #[prost(int64, tag = "14")]
    shown_kind: i64,
}

/// What a value means.
#[derive(Clone, Copy, PartialEq, Message)]
struct Kind {
    #[prost(int64, tag = "1")]
    name: i64,
    #[prost(int64, tag = "2")]
    unit: i64,
}

#[derive(Clone, PartialEq, Message)]
struct Sample {
    /// The innermost first.
    #[prost(uint64, repeated, tag = "1")]
    places: Vec<u64>,
    #[prost(int64, repeated, tag = "2")]
    values: Vec<i64>,
    #[prost(message, repeated, tag = "3")]
    labels: Vec<Label>,
}

#[derive(Clone, PartialEq, Message)]
struct Label {
    #[prost(int64, tag = "1")]
    key: i64,
    #[prost(int64, tag = "2")]
    text: i64,
}

#[derive(Clone, PartialEq, Message)]
struct Place {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(message, repeated, tag = "4")]
    lines: Vec<Line>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Message)]
struct Line {
    #[prost(uint64, tag = "1")]
    function: u64,
    #[prost(int64, tag = "2")]
    line: i64,
}

#[derive(Clone, PartialEq, Message)]
struct Function {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(int64, tag = "2")]
    name: i64,
    #[prost(int64, tag = "4")]
    file: i64,
}
