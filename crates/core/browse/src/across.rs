//! What has changed among many keys since a revision that only an older view still has.
//!
//! The history in between is not known, so this compares the two states.

use crate::Query;
use crate::changes::version;
use crate::cursor::{Cursor, LOOKUP_WORK, Next};
use crate::page::Page;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::Arc;
use tenet_base::Revision;
use tenet_mvcc::{KeyRevision, MvccError, View};
use tenet_proto::tenetpb::{ChangesRequest, ChangesResponse, KeyChange, KeyVersion, Span};

/// Like [`Changes`](crate::Changes), but keys that were created and deleted in between are not found, and
/// a deletion that was compacted has the compact revision.
#[derive(Debug)]
pub struct ChangesAcross {
    older: Arc<View>,
    /// The keys that are left, at the later revision.
    rest: Span,
    since: i64,
    only_deleted: bool,
    page: Page<KeyChange>,
}

impl ChangesAcross {
    /// Prepares a request whose earlier revision is in `older`.
    #[must_use]
    pub fn new(span: &Span, request: &ChangesRequest, older: Arc<View>) -> ChangesAcross {
        let mut rest = span.clone();
        if rest.range_end.is_empty() {
            rest.range_end = [&span.key[..], &[0]].concat().into();
        }
        ChangesAcross {
            older,
            rest,
            since: request.since,
            only_deleted: request.only_deleted,
            page: Page::new(request.limit),
        }
    }

    /// The next live keys of a view, and the key after them; empty at the end.
    fn walk(
        &self,
        view: &View,
        revision: i64,
    ) -> Result<(Vec<(Bytes, KeyRevision)>, Bytes), MvccError> {
        let span = Span {
            revision,
            ..self.rest.clone()
        };
        let (mut cursor, mut found) = (Cursor::new(&span, b""), Vec::new());
        cursor.pin(view)?;
        cursor.advance(view, |key, at| {
            found.extend(at.is_live().then(|| (Bytes::copy_from_slice(key), at)));
            Next::Key(LOOKUP_WORK)
        });
        Ok((found, cursor.next_key()))
    }

    fn deletion(&self, view: &View, key: &[u8]) -> KeyVersion {
        let tombstone = view
            .find(key, self.rest.revision)
            .map(KeyRevision::mod_revision);
        KeyVersion {
            mod_revision: tombstone
                .or(view.compact_revision().map(Revision::get))
                .unwrap_or(0),
            ..KeyVersion::default()
        }
    }
}

impl Query for ChangesAcross {
    type Response = ChangesResponse;

    fn step(&mut self, view: &View) -> Result<Option<ChangesResponse>, MvccError> {
        self.rest.revision = view.resolve(self.rest.revision)?;
        let (before, older_next) = self.walk(&self.older, self.since)?;
        let (after, next) = self.walk(view, self.rest.revision)?;
        let ends = [older_next, next].into_iter().filter(|key| !key.is_empty());
        let mut next = ends.min().unwrap_or_default();
        let mut keys: BTreeMap<Bytes, [Option<KeyRevision>; 2]> = BTreeMap::new();
        for (side, found) in [before, after].into_iter().enumerate() {
            for (key, at) in found
                .into_iter()
                .filter(|(key, _)| next.is_empty() || *key < next)
            {
                keys.entry(key).or_default()[side] = Some(at);
            }
        }
        for (key, [before, after]) in keys {
            // After a restore of the cluster, the later state may have an older version.
            let written = before.map(KeyRevision::mod_revision);
            if after.is_some_and(|after| self.only_deleted || Some(after.mod_revision()) == written)
            {
                continue;
            }
            if self.page.is_full() {
                next = key;
                break;
            }
            let (len, deletion) = (key.len(), || self.deletion(view, &key));
            let change = KeyChange {
                before: before.map(|before| version(&self.older, before)),
                after: Some(after.map_or_else(deletion, |after| version(view, after))),
                key,
            };
            self.page.push(change, len);
        }
        self.rest.key = next.clone();
        Ok(
            (next.is_empty() || self.page.is_full()).then(|| ChangesResponse {
                header: None,
                revision: self.rest.revision,
                since: self.since,
                changes: self.page.take(),
                next,
            }),
        )
    }
}
