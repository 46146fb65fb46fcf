//! The metrics page in the text format of Prometheus, and the metrics of calls.
//!
//! At a scrape, each source writes its metric families to a [`Page`], which sorts and prints them
//! like the library that etcd uses. Sources have plain counters. There is no registration: the page
//! has a family if a source has written a series of it.

mod calls;
mod page;

use std::fmt;
use std::sync::Arc;

pub use calls::{CallMetrics, ClientVersions, VersionCounters};
pub(crate) use calls::{MethodCounters, Tally};
pub use page::{Page, Rows};

/// A function that writes metrics to a page.
type Collect = dyn Fn(&mut Page) + Send + Sync;

/// Additional sources of metrics, besides the backend and its calls.
#[derive(Clone, Default)]
pub struct Collectors(Vec<Arc<Collect>>);

impl Collectors {
    /// Adds a source.
    pub fn add(&mut self, collect: impl Fn(&mut Page) + Send + Sync + 'static) {
        self.0.push(Arc::new(collect));
    }

    /// Writes the metrics of all sources.
    pub fn collect(&self, page: &mut Page) {
        for collect in &self.0 {
            collect(page);
        }
    }
}

impl fmt::Debug for Collectors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Collectors").field(&self.0.len()).finish()
    }
}
