//! The items of one response, limited by number and bytes.

use tenet_base::limits::BROWSE_PAGE_ITEMS_MAX;

/// Bytes of keys after which a page of a browse query is full.
pub(crate) const BROWSE_PAGE_BYTES: usize = 1024 * 1024;

#[derive(Debug)]
pub(crate) struct Page<T> {
    items: Vec<T>,
    count_max: usize,
    key_bytes: usize,
}

impl<T> Page<T> {
    /// A page for the limit of a request, in which zero means the maximum.
    pub(crate) fn new(limit: u32) -> Self {
        let count_max = match limit as usize {
            0 => BROWSE_PAGE_ITEMS_MAX,
            limit => limit.min(BROWSE_PAGE_ITEMS_MAX),
        };
        Page {
            items: Vec::new(),
            count_max,
            key_bytes: 0,
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.items.len() >= self.count_max || self.key_bytes >= BROWSE_PAGE_BYTES
    }

    pub(crate) fn push(&mut self, item: T, key_bytes: usize) {
        self.items.push(item);
        self.key_bytes += key_bytes;
    }

    pub(crate) fn last_mut(&mut self) -> Option<&mut T> {
        self.items.last_mut()
    }

    /// Empties the page.
    pub(crate) fn take(&mut self) -> Vec<T> {
        self.key_bytes = 0;
        std::mem::take(&mut self.items)
    }
}
