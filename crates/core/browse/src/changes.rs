//! The past of keys, from the index alone: the revisions of one, and what changed among many.
//!
//! Invariant: nothing that a compaction has dropped is shown, even while it is still in the index.

use crate::Query;
use crate::cursor::{Cursor, LOOKUP_WORK, Next};
use crate::page::Page;
use bytes::Bytes;
use tenet_base::Revision;
use tenet_mvcc::{KeyRevision, MvccError, View};
use tenet_proto::tenetpb::{
    ChangesRequest, ChangesResponse, HistoryResponse, KeyChange, KeyVersion, Span,
};

/// A page of the keys that were written between two revisions.
#[derive(Debug)]
pub struct Changes {
    cursor: Cursor,
    since: i64,
    only_deleted: bool,
    page: Page<KeyChange>,
}

impl Changes {
    /// Prepares a request for the keys of a span.
    #[must_use]
    pub fn new(span: &Span, request: &ChangesRequest) -> Changes {
        Changes {
            cursor: Cursor::new(span, b""),
            since: request.since,
            only_deleted: request.only_deleted,
            page: Page::new(request.limit),
        }
    }
}

impl Query for Changes {
    type Response = ChangesResponse;

    fn step(&mut self, view: &View) -> Result<Option<ChangesResponse>, MvccError> {
        let revision = self.cursor.pin(view)?;
        if self.since <= 0 {
            self.since = compact_revision(view).max(1);
        }
        let since = view.resolve(self.since)?;
        let done = self.cursor.advance(view, |key, after| {
            if after.mod_revision() <= since || self.only_deleted && after.is_live() {
                return Next::Key(1);
            }
            let earlier = if self.only_deleted {
                after.mod_revision() - 1
            } else {
                since
            };
            let before = view.find(key, earlier).filter(|before| before.is_live());
            if before.is_some() || after.is_live() {
                if self.page.is_full() {
                    return Next::Stop;
                }
                let change = KeyChange {
                    key: Bytes::copy_from_slice(key),
                    before: before.map(|before| version(view, before)),
                    after: Some(version(view, after)),
                };
                self.page.push(change, key.len());
            }
            Next::Key(LOOKUP_WORK)
        });
        Ok(done.then(|| ChangesResponse {
            header: None,
            revision,
            since,
            changes: self.page.take(),
            next: self.cursor.next_key(),
        }))
    }
}

/// A page of the revisions of a key, also from before it was last deleted.
#[derive(Debug)]
pub struct History {
    key: Bytes,
    revision: i64,
    page: Page<KeyVersion>,
}

impl History {
    /// Prepares a request for the first key of a span.
    #[must_use]
    pub fn new(span: &Span, limit: u32) -> History {
        History {
            key: span.key.clone(),
            revision: span.revision,
            page: Page::new(limit),
        }
    }
}

impl Query for History {
    type Response = HistoryResponse;

    fn step(&mut self, view: &View) -> Result<Option<HistoryResponse>, MvccError> {
        let compact_revision = compact_revision(view);
        let find = |at: i64| {
            let found = view
                .find(&self.key, at)
                .filter(|_| at >= compact_revision)?;
            (found.is_live() || found.mod_revision() > compact_revision).then_some(found)
        };
        let mut next = find(view.resolve(self.revision)?);
        while let Some(found) = next
            && !self.page.is_full()
        {
            self.page.push(version(view, found), 0);
            next = find(found.mod_revision() - 1);
        }
        Ok(Some(HistoryResponse {
            header: None,
            versions: self.page.take(),
            more: next.is_some(),
            compact_revision,
        }))
    }
}

fn compact_revision(view: &View) -> i64 {
    view.compact_revision().map_or(0, Revision::get)
}

pub(crate) fn version(view: &View, found: KeyRevision) -> KeyVersion {
    KeyVersion {
        mod_revision: found.mod_revision(),
        version: found.version(),
        bytes: view.stored_bytes(found),
    }
}
