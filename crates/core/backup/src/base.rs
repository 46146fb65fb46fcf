//! Writes the state of a member as a base, one part at a time, and computes the hashes that it records.

use crate::archive::Archive;
use crate::board::Now;
use crate::error::Error;
use crate::log::{Log, Source};
use crate::name::{KeyId, Kind, Mark, Name, timeline_of};
use crate::object::{Check, Header, Link, Object};
use std::iter::Peekable;
use tenet_base::crc;
use tenet_member::{EntryStream, Identity};
use tenet_mvcc::View;
use tenet_state::Export;

/// The tables that a replay must reproduce. It leaves out the members.
const REPLAYED_TABLES: [&str; 4] = ["auth", "authRoles", "authUsers", "lease"];

/// The hash of the newest revision of a view.
pub(crate) fn check_of(view: &View) -> Check {
    let hash = view.hash_kv(0).expect("the newest revision can be hashed");
    Check {
        index: view.applied().get(),
        revision: view.revision().get(),
        compact_revision: hash.compact_revision,
        hash: hash.hash,
    }
}

/// The checksum of leases, users and roles.
pub(crate) fn tables_of(export: &Export) -> u32 {
    let tables = export.before_keys.iter().chain(&export.after_keys);
    let replayed = tables.filter(|table| REPLAYED_TABLES.contains(&table.name));
    let entries = replayed.flat_map(|table| &table.entries);
    entries.fold(0, |sum, (key, value)| {
        crc::extend(crc::extend(sum, key), value)
    })
}

/// A base that is being written.
#[derive(Debug)]
pub(crate) struct Upload {
    stream: Peekable<EntryStream>,
    /// The part that is written next; its piece is empty until it is made.
    name: Name,
    part: Object,
    /// The parts that were attempted.
    pub(crate) parts: Vec<Name>,
}

impl Upload {
    pub(crate) fn begin(source: &dyn Source, now: impl Fn() -> Now) -> Result<Upload, Error> {
        let stopped = || Error::Member("it has stopped".to_owned());
        let export = source.export().ok_or_else(stopped)?;
        let link = Log::default().link(source, export.applied);
        let own = (source.frontend().identity(), source.min_lease_ttl_s());
        Ok(Upload::of(export, link, own, now()))
    }

    pub(crate) fn of(
        export: Export,
        link: Link,
        (identity, min_lease_ttl_s): (Identity, i64),
        now: Now,
    ) -> Upload {
        let revision = export.keys.revision().get();
        let header = Header {
            cluster: identity.cluster.get(),
            link,
            marks: Vec::new(),
            check: Some(check_of(&export.keys)),
            tables: tables_of(&export),
            min_lease_ttl_s,
        };
        let name = Name {
            timeline: timeline_of(revision),
            end: Mark {
                index: header.link.index,
                second: now.second(),
                revision,
            },
            writer: identity.member,
            made_ms: now.unix_ms,
            kind: Kind::Part {
                number: 0,
                is_last: false,
            },
            key: KeyId::NONE,
        };
        Upload {
            stream: EntryStream::new(export).peekable(),
            name,
            part: Object {
                header,
                ..Object::default()
            },
            parts: Vec::new(),
        }
    }

    /// Writes the next part. Returns its plain and its stored size, and whether it was the last. After an
    /// error of the bucket, the next call tries the same part again.
    pub(crate) fn write(
        &mut self,
        archive: &Archive,
        bytes_max: u64,
    ) -> Result<(u64, u64, bool), Error> {
        if self.part.piece.is_empty() {
            let mut piece = Vec::new();
            while (piece.len() as u64) < bytes_max
                && let Some(bytes) = self.stream.next()
            {
                piece.extend_from_slice(&bytes.map_err(|error| Error::Member(error.to_string()))?);
            }
            self.part.piece = piece.into();
        }
        let (number, is_last) = (self.parts.len() as u64, self.stream.peek().is_none());
        self.name.kind = Kind::Part { number, is_last };
        let (name, stored_bytes) = archive.write(self.name, &self.part)?;
        self.parts.push(name);
        let plain_bytes = std::mem::take(&mut self.part.piece).len() as u64;
        Ok((plain_bytes, stored_bytes, is_last))
    }
}
