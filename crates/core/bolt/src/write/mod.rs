//! Writes a new bbolt file.
//!
//! The order of the pages is: two meta pages, an empty list of free pages, then for each bucket its
//! leaves and branches, each branch directly after the last page below it, and at the end the
//! bucket of all buckets. So a page is complete before the next one begins, and only one page for
//! each level is kept in memory. Pages are filled as far as possible; a branch has at least two
//! children.
//!
//! The meta pages at the start of the file contain the number of the root page, which is known only
//! at the end: therefore there are two passes over the same stream. Both run the same code, and the
//! second one is checked against the number of pages and the root of the first.

mod tree;

use crate::error::WriteError;
use crate::format::{self, FREELIST, HEADER_BYTES, Header, META, Meta, PAGE_BYTES};
use bytes::Bytes;
use tree::{Out, Tree};

/// The page with the list of free pages.
const FREELIST_PAGE: u64 = 2;
/// The first page of the first bucket.
const FIRST_PAGE: u64 = 3;
/// The transaction of the newer meta page. The other one has the previous number.
const TRANSACTION: u64 = 2;

/// The length of a file and its root page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Plan {
    pages: u64,
    root: u64,
}

impl Plan {
    /// The length of the file.
    #[must_use]
    pub fn len_bytes(&self) -> u64 {
        self.pages * PAGE_BYTES as u64
    }
}

/// The state that both passes have in common.
#[derive(Debug)]
struct Layout {
    out: Out,
    bucket: Option<(Vec<u8>, Tree)>,
    buckets: Vec<(Vec<u8>, u64)>,
}

impl Layout {
    fn new(out: Out) -> Self {
        Layout {
            out,
            bucket: None,
            buckets: Vec::new(),
        }
    }

    fn begin(&mut self, name: &[u8]) {
        self.end_bucket();
        self.bucket = Some((name.to_vec(), Tree::default()));
    }

    fn end_bucket(&mut self) {
        if let Some((name, tree)) = self.bucket.take() {
            let root = tree.finish(&mut self.out);
            self.buckets.push((name, root));
        }
    }

    fn tree(&mut self) -> Result<(&mut Tree, &mut Out), WriteError> {
        match &mut self.bucket {
            Some((_, tree)) => Ok((tree, &mut self.out)),
            None => Err(WriteError::NoBucket),
        }
    }

    /// Writes the bucket of all buckets and returns its page.
    fn finish(&mut self) -> Result<u64, WriteError> {
        self.end_bucket();
        let mut tree = Tree::default();
        for (name, root) in std::mem::take(&mut self.buckets) {
            let value = format::bucket_value(root);
            tree.add(&name, value.len(), Some(&value), true, &mut self.out)?;
        }
        Ok(tree.finish(&mut self.out))
    }
}

/// The first pass, which computes the layout.
#[derive(Debug)]
pub struct Planner(Layout);

impl Default for Planner {
    fn default() -> Self {
        Self::new()
    }
}

impl Planner {
    /// Creates an empty plan.
    #[must_use]
    pub fn new() -> Self {
        Planner(Layout::new(Out::counting(FIRST_PAGE)))
    }

    /// Begins a bucket. Its name must be above all earlier ones.
    pub fn bucket(&mut self, name: &[u8]) {
        self.0.begin(name);
    }

    /// Adds the next entry of the bucket.
    ///
    /// # Errors
    /// If the key or the length of the value is not allowed, the key is not above the previous one,
    /// or there is no bucket.
    pub fn entry(&mut self, key: &[u8], value_len: usize) -> Result<(), WriteError> {
        let (tree, out) = self.0.tree()?;
        tree.add(key, value_len, None, false, out)
    }

    /// Completes the plan.
    ///
    /// # Errors
    /// If the names of the buckets are not in order.
    pub fn finish(mut self) -> Result<Plan, WriteError> {
        let root = self.0.finish()?;
        Ok(Plan {
            pages: self.0.out.next_page(),
            root,
        })
    }
}

/// The second pass, which returns the bytes.
#[derive(Debug)]
pub struct Writer {
    layout: Layout,
    plan: Plan,
}

impl Writer {
    /// Creates a writer for the planned file.
    #[must_use]
    pub fn new(plan: Plan) -> Self {
        let mut head = Vec::with_capacity(FIRST_PAGE as usize * PAGE_BYTES);
        for page in 0..2 {
            let flags = META;
            put_page(&mut head, page, flags, |out| {
                let meta = Meta {
                    page_bytes: PAGE_BYTES as u32,
                    root: plan.root,
                    sequence: 0,
                    freelist: FREELIST_PAGE,
                    end: plan.pages,
                    transaction: TRANSACTION - page,
                };
                meta.put(out);
            });
        }
        put_page(&mut head, FREELIST_PAGE, FREELIST, |_| {});
        Writer {
            layout: Layout::new(Out::writing(FIRST_PAGE, head)),
            plan,
        }
    }

    /// As [`Planner::bucket`].
    ///
    /// # Errors
    /// If the previous bucket differs from the plan.
    pub fn bucket(&mut self, name: &[u8]) -> Result<(), WriteError> {
        self.layout.begin(name);
        self.keep_to_plan()
    }

    /// As [`Planner::entry`].
    ///
    /// # Errors
    /// As there, and if the entries differ from the plan.
    pub fn entry(&mut self, key: &[u8], value: &[u8]) -> Result<(), WriteError> {
        let (tree, out) = self.layout.tree()?;
        tree.add(key, value.len(), Some(value), false, out)?;
        self.keep_to_plan()
    }

    /// The number of complete bytes that were not taken yet.
    #[must_use]
    pub fn ready_bytes(&self) -> usize {
        self.layout.out.ready_bytes()
    }

    /// Returns the next complete bytes of the file, in whole units of `unit_bytes`.
    #[must_use]
    pub fn take(&mut self, unit_bytes: usize) -> Bytes {
        let ready = self.ready_bytes();
        self.layout.out.take(ready - ready % unit_bytes)
    }

    /// Returns the rest of the file.
    ///
    /// # Errors
    /// If the file differs from the plan.
    pub fn finish(mut self) -> Result<Bytes, WriteError> {
        let root = self.layout.finish()?;
        self.keep_to_plan()?;
        let pages = self.layout.out.next_page();
        if pages != self.plan.pages || root != self.plan.root {
            return Err(self.unplanned());
        }
        let rest = self.ready_bytes();
        Ok(self.layout.out.take(rest))
    }

    fn keep_to_plan(&self) -> Result<(), WriteError> {
        match self.layout.out.next_page() <= self.plan.pages {
            true => Ok(()),
            false => Err(self.unplanned()),
        }
    }

    fn unplanned(&self) -> WriteError {
        WriteError::Unplanned {
            pages: self.layout.out.next_page(),
            planned: self.plan.pages,
        }
    }
}

/// Appends one page.
fn put_page(out: &mut Vec<u8>, id: u64, flags: u16, body: impl FnOnce(&mut Vec<u8>)) {
    let end = out.len() + PAGE_BYTES;
    let header = Header {
        id,
        flags,
        count: 0,
        overflow: 0,
    };
    header.put(out);
    debug_assert_eq!(out.len() + PAGE_BYTES - HEADER_BYTES, end);
    body(out);
    out.resize(end, 0);
}
