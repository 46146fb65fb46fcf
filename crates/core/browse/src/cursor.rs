//! The place of a query in its span, kept from one step to the next.

use bytes::Bytes;
use std::ops::ControlFlow::{Break, Continue};
use tenet_base::directory::prefix_end;
use tenet_base::sizes::BROWSE_STEP_KEYS;
use tenet_mvcc::{KeyRevision, MvccError, View};
use tenet_proto::tenetpb::Span;

/// The work of a lookup in the index or the store, in visited keys.
pub(crate) const LOOKUP_WORK: usize = 16;

/// How a walk goes on after a key.
#[derive(Debug)]
pub(crate) enum Next {
    /// With the following key. This one took so much work.
    Key(usize),
    /// After all keys that begin with so many bytes of this one.
    AfterPrefix(usize),
    /// Not at all. The cursor stays before this key.
    Stop,
}

#[derive(Clone, Debug)]
pub(crate) struct Cursor {
    /// Where the walk goes on; `None` at the end.
    from: Option<Vec<u8>>,
    to: Option<Vec<u8>>,
    revision: i64,
}

impl Cursor {
    /// A cursor before the keys of a span that have a prefix.
    pub(crate) fn new(span: &Span, prefix: &[u8]) -> Cursor {
        let to = match &span.range_end[..] {
            [] => Some([&span.key[..], &[0]].concat()),
            [0] => None,
            end => Some(end.to_vec()),
        };
        Cursor {
            from: Some(prefix.max(&span.key[..]).to_vec()),
            to: to.into_iter().chain(prefix_end(prefix)).min(),
            revision: span.revision,
        }
    }

    /// Fixes the revision at the first step, and checks that it can still be read.
    pub(crate) fn pin(&mut self, view: &View) -> Result<i64, MvccError> {
        self.revision = view.resolve(self.revision)?;
        Ok(self.revision)
    }

    /// The number of live keys ahead that have a prefix. The cursor must be pinned.
    pub(crate) fn count(&self, view: &View, prefix: &[u8]) -> u64 {
        let end = prefix_end(prefix);
        let to = self.to.as_deref().into_iter().chain(end.as_deref()).min();
        self.from.as_deref().map_or(0, |from| {
            view.count_live(from.max(prefix), to, self.revision)
        })
    }

    /// Whether a key is in the rest of the span.
    pub(crate) fn has_ahead(&self, key: &[u8]) -> bool {
        self.from.as_deref().is_some_and(|from| from <= key)
            && self.to.as_deref().is_none_or(|to| key < to)
    }

    /// The key at which the walk would go on; empty at the end.
    pub(crate) fn next_key(&self) -> Bytes {
        self.from.clone().unwrap_or_default().into()
    }

    /// Visits keys, also deleted ones, for the work of one step. Returns whether the span has ended
    /// or `see` has stopped. The cursor must be pinned.
    pub(crate) fn advance(
        &mut self,
        view: &View,
        mut see: impl FnMut(&[u8], KeyRevision) -> Next,
    ) -> bool {
        let (mut work, mut stopped) = (0, false);
        while let Some(from) = &self.from
            && !stopped
            && work < BROWSE_STEP_KEYS
        {
            let walked = view.walk(from, self.to.as_deref(), self.revision, |key, found| {
                if work >= BROWSE_STEP_KEYS {
                    return Break(Some(key.to_vec()));
                }
                match see(key, found) {
                    Next::Key(done) => {
                        work += done;
                        Continue(())
                    }
                    Next::AfterPrefix(len) => {
                        work += LOOKUP_WORK;
                        Break(prefix_end(&key[..len]))
                    }
                    Next::Stop => {
                        stopped = true;
                        Break(Some(key.to_vec()))
                    }
                }
            });
            self.from = walked.break_value().flatten();
        }
        stopped || self.from.is_none()
    }
}
