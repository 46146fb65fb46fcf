//! Keys as a tree: the children of a prefix.
//!
//! The keys of a branch are counted by the index and skipped by a seek, so the cost of a page does
//! not depend on what is below it. Only bytes need a visit of each key.

use crate::Query;
use crate::cursor::{Cursor, LOOKUP_WORK, Next};
use crate::page::BROWSE_PAGE_BYTES;
use crate::page::Page;
use bytes::Bytes;
use tenet_mvcc::{MvccError, View};
use tenet_proto::tenetpb::{
    Child, ChildrenRequest, ChildrenResponse, OutlineRequest, OutlineResponse, Span,
};

/// Marks in the outline of a branch.
const OUTLINE_MARKS_MAX: usize = 4_096;

/// The children between two marks, until there are too many marks.
const STRIDE_MIN: u64 = 1024;

/// A page of children.
#[derive(Debug)]
pub struct Children {
    cursor: Cursor,
    splitter: Splitter,
    skip: u64,
    sizes: bool,
    page: Page<Child>,
}

impl Children {
    /// Prepares a request for the keys of a span.
    #[must_use]
    pub fn new(span: &Span, request: &ChildrenRequest) -> Children {
        Children {
            cursor: Cursor::new(span, &request.prefix),
            splitter: Splitter::new(&request.prefix, &request.separator),
            skip: request.skip,
            sizes: request.sizes,
            page: Page::new(request.limit),
        }
    }
}

impl Query for Children {
    type Response = ChildrenResponse;

    fn step(&mut self, view: &View) -> Result<Option<ChildrenResponse>, MvccError> {
        let revision = self.cursor.pin(view)?;
        let ahead = self.cursor.clone();
        let done = self.cursor.advance(view, |key, found| {
            if !found.is_live() {
                return Next::Key(1);
            }
            if self.splitter.is_in_branch(key) {
                let Some(branch) = self.page.last_mut().filter(|_| self.sizes) else {
                    return self.splitter.pass();
                };
                branch.bytes += view.stored_bytes(found);
                return Next::Key(LOOKUP_WORK);
            }
            if self.page.is_full() {
                return Next::Stop;
            }
            let branch = self.splitter.enter(key);
            if self.skip > 0 {
                self.skip -= 1;
                return Next::Key(1);
            }
            let is_measured = self.sizes || branch.is_none();
            let child = Child {
                key: Bytes::copy_from_slice(branch.unwrap_or(key)),
                is_branch: branch.is_some(),
                keys: branch.map_or(1, |branch| ahead.count(view, branch)),
                bytes: if is_measured {
                    view.stored_bytes(found)
                } else {
                    0
                },
            };
            self.page.push(child, key.len());
            Next::Key(LOOKUP_WORK)
        });
        Ok(done.then(|| ChildrenResponse {
            header: None,
            revision,
            children: self.page.take(),
            next: self.cursor.next_key(),
        }))
    }
}

/// The number of children, and evenly spaced marks among them.
#[derive(Debug)]
pub struct Outline {
    cursor: Cursor,
    splitter: Splitter,
    outline: OutlineResponse,
    mark_bytes: usize,
}

impl Outline {
    /// Prepares a request for the keys of a span.
    #[must_use]
    pub fn new(span: &Span, request: &OutlineRequest) -> Outline {
        Outline {
            cursor: Cursor::new(span, &request.prefix),
            splitter: Splitter::new(&request.prefix, &request.separator),
            outline: OutlineResponse {
                stride: STRIDE_MIN,
                ..OutlineResponse::default()
            },
            mark_bytes: 0,
        }
    }
}

impl Query for Outline {
    type Response = OutlineResponse;

    fn step(&mut self, view: &View) -> Result<Option<OutlineResponse>, MvccError> {
        self.outline.revision = self.cursor.pin(view)?;
        let OutlineResponse {
            children,
            stride,
            marks,
            ..
        } = &mut self.outline;
        let done = self.cursor.advance(view, |key, found| {
            if !found.is_live() {
                return Next::Key(1);
            }
            if self.splitter.is_in_branch(key) {
                return self.splitter.pass();
            }
            self.splitter.enter(key);
            if *children == marks.len() as u64 * *stride {
                marks.push(Bytes::copy_from_slice(key));
                self.mark_bytes += key.len();
                if marks.len() > OUTLINE_MARKS_MAX || self.mark_bytes > BROWSE_PAGE_BYTES {
                    *marks = marks.drain(..).step_by(2).collect();
                    *stride *= 2;
                    self.mark_bytes = marks.iter().map(Bytes::len).sum();
                }
            }
            *children += 1;
            Next::Key(1)
        });
        Ok(done.then(|| std::mem::take(&mut self.outline)))
    }
}

/// Groups keys, given in order, into children.
#[derive(Debug)]
struct Splitter {
    prefix_len: usize,
    separator: Bytes,
    /// The prefix of the latest child; empty unless that is a branch.
    branch: Vec<u8>,
    /// The keys of that branch that were passed.
    passed: usize,
}

impl Splitter {
    fn new(prefix: &[u8], separator: &Bytes) -> Splitter {
        Splitter {
            prefix_len: prefix.len(),
            separator: separator.clone(),
            branch: Vec::new(),
            passed: 0,
        }
    }

    fn is_in_branch(&self, key: &[u8]) -> bool {
        !self.branch.is_empty() && key.starts_with(&self.branch)
    }

    /// Begins the child whose first key this is. Returns its prefix if it is a branch.
    fn enter<'k>(&mut self, key: &'k [u8]) -> Option<&'k [u8]> {
        self.branch.clear();
        self.passed = 0;
        let first = *self.separator.first()?;
        let at = (self.prefix_len..key.len())
            .find(|&at| key[at] == first && key[at..].starts_with(&self.separator))?;
        let branch = &key[..at + self.separator.len()];
        self.branch.extend_from_slice(branch);
        Some(branch)
    }

    /// Passes a key of the branch. For a small branch that is cheaper than a seek.
    fn pass(&mut self) -> Next {
        self.passed += 1;
        if self.passed < LOOKUP_WORK {
            Next::Key(1)
        } else {
            Next::AfterPrefix(self.branch.len())
        }
    }
}
