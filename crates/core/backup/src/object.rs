//! The content of an object: a header, and entries or a piece of a snapshot.
//!
//! ```text
//! content  length of the header, varint | header, protobuf | rest
//! run      ( type, varint | term, varint | length, varint | data ) …
//! base     the next bytes of the stream that members send each other
//! ```

use crate::error::Flaw;
use crate::name::{Kind, Mark, Name, Start, timeline_of};
use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use prost::Message as _;
use tenet_base::{Index, MemberId, Term, varint};
use tenet_proto::raftpb::Entry;

/// Identifies an entry. Requests have unique ids, so it also identifies the whole log up to there.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct Link {
    #[prost(uint64, tag = "1")]
    pub(crate) index: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) term: u64,
    /// The SHA-256 of its data; empty if the writer had the entry only as part of a snapshot.
    #[prost(bytes = "vec", tag = "3")]
    pub(crate) hash: Vec<u8>,
}

impl Link {
    pub(crate) fn to(entry: &Entry) -> Link {
        Link {
            index: entry.index,
            term: entry.term,
            hash: digest(&SHA256, &entry.data).as_ref().to_vec(),
        }
    }

    pub(crate) fn without_hash((index, term): (Index, Term)) -> Link {
        Link {
            index: index.get(),
            term: term.get(),
            hash: Vec::new(),
        }
    }

    pub(crate) fn matches(&self, other: &Link) -> bool {
        let is_unknown = self.hash.is_empty() || other.hash.is_empty();
        (self.index, self.term) == (other.index, other.term)
            && (is_unknown || self.hash == other.hash)
    }
}

/// The hash of the keys, as `etcdctl endpoint hashkv` shows it.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct Check {
    #[prost(uint64, tag = "1")]
    pub(crate) index: u64,
    #[prost(int64, tag = "2")]
    pub(crate) revision: i64,
    #[prost(int64, tag = "3")]
    pub(crate) compact_revision: i64,
    #[prost(fixed32, tag = "4")]
    pub(crate) hash: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Header {
    #[prost(fixed64, tag = "1")]
    pub(crate) cluster: u64,
    /// The entry before a run, or the last one of a base.
    #[prost(message, required, tag = "2")]
    pub(crate) link: Link,
    /// Those of a run, ascending, and at least one. The first may repeat the last of an earlier run.
    #[prost(message, repeated, tag = "3")]
    pub(crate) marks: Vec<Mark>,
    /// That of a base; in a run, a recent one now and then.
    #[prost(message, optional, tag = "4")]
    pub(crate) check: Option<Check>,
    /// In a base: the checksum of leases, users and roles.
    #[prost(fixed32, tag = "5")]
    pub(crate) tables: u32,
    /// In a base: the one flag that changes what an entry does.
    #[prost(int64, tag = "6")]
    pub(crate) min_lease_ttl_s: i64,
}

/// A run, or a part of a base.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Object {
    pub(crate) header: Header,
    pub(crate) entries: Vec<Entry>,
    pub(crate) piece: Bytes,
}

impl Object {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let rest = self.entry_bytes() as usize + 16 * self.entries.len() + self.piece.len();
        let mut out = self.header.encode_length_delimited_to_vec();
        out.reserve(rest);
        for entry in &self.entries {
            varint::put(&mut out, entry.entry_type as u64);
            varint::put(&mut out, entry.term);
            varint::put(&mut out, entry.data.len() as u64);
            out.extend_from_slice(&entry.data);
        }
        out.extend_from_slice(&self.piece);
        out
    }

    /// Reads the content of an object, which must be what its name says.
    pub(crate) fn decode(name: &Name, mut content: Bytes) -> Result<Object, Flaw> {
        let invalid = |what: &str| Flaw::Invalid(what.to_owned());
        let header = Header::decode_length_delimited(&mut content);
        let mut object = Object {
            header: header.map_err(|error| invalid(&error.to_string()))?,
            ..Object::default()
        };
        let Header { link, marks, .. } = &object.header;
        let Some(start) = name.start() else {
            object.piece = content;
            let is_right = link.index == name.end.index;
            return (is_right.then_some(object)).ok_or_else(|| invalid("it is of another entry"));
        };
        let ascend = |a: &Mark, b: &Mark| a.index <= b.index && a.second <= b.second;
        let is_known = |last: &Mark| last.index <= name.end.index;
        if link.index != start.after
            || !marks.is_sorted_by(ascend)
            || !marks.last().is_some_and(is_known)
        {
            return Err(invalid("its marks are not in order"));
        }
        object.entries = entries_of(&content, link).ok_or_else(|| invalid("an entry is cut"))?;
        match object.name(name.writer, name.made_ms) {
            own if (own.end, own.kind) == (name.end, name.kind) => Ok(object),
            _ => Err(invalid("it has other entries than its name says")),
        }
    }

    /// The name of a run, but for its key.
    pub(crate) fn name(&self, writer: MemberId, made_ms: u64) -> Name {
        let (Header { link, marks, .. }, last) = (&self.header, self.last_mark());
        Name {
            timeline: timeline_of(last.revision),
            end: Mark {
                index: link.index + self.entries.len() as u64,
                ..last
            },
            writer,
            made_ms,
            kind: Kind::Run(Start {
                after: link.index,
                second: marks[0].second,
                bytes: self.entry_bytes(),
            }),
            key: crate::KeyId::NONE,
        }
    }

    fn entry_bytes(&self) -> u64 {
        self.entries.iter().map(|one| one.data.len() as u64).sum()
    }

    pub(crate) fn last_mark(&self) -> Mark {
        *self.header.marks.last().expect("a run has a mark")
    }

    /// The link to its last entry.
    pub(crate) fn end(&self) -> Link {
        let last = self.entries.last();
        last.map_or_else(|| self.header.link.clone(), Link::to)
    }

    /// The entries of a run after the one that `link` names, which it must have or follow.
    pub(crate) fn after(&self, cluster: u64, link: &Link) -> Result<&[Entry], Flaw> {
        let known = link.index.checked_sub(self.header.link.index);
        let split = known.and_then(|known| self.entries.split_at_checked(known as usize));
        let (known, rest) = split.ok_or(Flaw::Foreign)?;
        let own = known.last().map(Link::to);
        let is_same = own.as_ref().unwrap_or(&self.header.link).matches(link);
        (is_same && cluster == self.header.cluster)
            .then_some(rest)
            .ok_or(Flaw::Foreign)
    }

    /// Appends a run that begins within this one or at its end.
    pub(crate) fn append(&mut self, other: &Object) -> Result<(), Flaw> {
        let (cluster, end) = (self.header.cluster, self.end());
        match other.end() {
            inner if inner.index < end.index => drop(self.after(other.header.cluster, &inner)?),
            _ => self.entries.extend_from_slice(other.after(cluster, &end)?),
        }
        for mark in &other.header.marks {
            self.add_mark(*mark);
        }
        self.header.check = other.header.check.or(self.header.check);
        Ok(())
    }

    /// Adds a mark if it is later than the last. Of the seconds without an entry only the last is kept.
    pub(crate) fn add_mark(&mut self, mut mark: Mark) {
        let marks = &mut self.header.marks;
        if let Some(last) = marks.last() {
            if (mark.index, mark.second) <= (last.index, last.second) {
                return;
            }
            // The clocks of two writers differ.
            mark.second = mark.second.max(last.second);
        }
        if marks.last_chunk().is_some_and(|[a, b]| a.index == b.index) {
            marks.pop();
        }
        marks.push(mark);
    }
}

/// `None` if an entry is cut, or terms go back.
fn entries_of(content: &Bytes, link: &Link) -> Option<Vec<Entry>> {
    let (mut rest, mut entries, mut last_term) = (&content[..], Vec::new(), link.term);
    while !rest.is_empty() {
        let entry_type = varint::take(&mut rest)?.try_into().ok()?;
        last_term = varint::take(&mut rest).filter(|term| *term >= last_term)?;
        let len = usize::try_from(varint::take(&mut rest)?).ok()?;
        entries.push(Entry {
            entry_type,
            term: last_term,
            index: link.index + 1 + entries.len() as u64,
            data: content.slice_ref(rest.split_off(..len)?),
        });
    }
    Some(entries)
}
