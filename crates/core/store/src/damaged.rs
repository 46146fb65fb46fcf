//! The damaged records of one file, and the copies that peers have sent of them.
//!
//! A record that a reader cannot read is only *suspected*: the disk may answer the next time. One
//! that the scrub or a rewrite cannot read is *certain* to be damaged, and no view returns it any
//! more. A copy of either kind is wanted, and takes the place of the record until the file is
//! rewritten.

use crate::ReadError;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Damaged records of one file that are listed; beyond that the whole file counts as damaged.
const STORE_DAMAGES_PER_FILE_MAX: usize = 1_000;

/// The damaged records of a file, by their positions in it.
#[derive(Debug, Default)]
pub(crate) struct DamagedRecords {
    /// Whether there are any; checked at every read.
    any: AtomicBool,
    lists: Mutex<Lists>,
}

#[derive(Debug, Default)]
struct Lists {
    suspected: BTreeSet<usize>,
    certain: BTreeSet<usize>,
    fetched: BTreeMap<usize, Bytes>,
}

impl DamagedRecords {
    fn lists(&self) -> MutexGuard<'_, Lists> {
        self.lists.lock().unwrap_or_else(PoisonError::into_inner)
    }

    #[inline]
    pub(crate) fn is_any(&self) -> bool {
        self.any.load(Ordering::Acquire)
    }

    pub(crate) fn has_certain(&self) -> bool {
        !self.lists().certain.is_empty()
    }

    /// Whether the file has so much damage that none of it is trusted.
    pub(crate) fn is_overrun(&self) -> bool {
        self.lists().certain.len() >= STORE_DAMAGES_PER_FILE_MAX
    }

    /// Whether a record must not be read.
    #[inline]
    pub(crate) fn rejects(&self, at: usize) -> bool {
        self.is_any() && self.fetched(at).is_none() && {
            self.is_overrun() || self.lists().certain.contains(&at)
        }
    }

    #[inline]
    pub(crate) fn has_fetched(&self) -> bool {
        self.is_any() && !self.lists().fetched.is_empty()
    }

    #[inline]
    pub(crate) fn fetched(&self, at: usize) -> Option<Bytes> {
        self.is_any()
            .then(|| self.lists().fetched.get(&at).cloned())?
    }

    /// The records that have no copy.
    pub(crate) fn unfetched(&self) -> Vec<usize> {
        let lists = self.lists();
        let all = lists.suspected.union(&lists.certain).copied();
        all.filter(|at| !lists.fetched.contains_key(at)).collect()
    }

    /// Notes that a reader has failed on these records.
    #[cold]
    pub(crate) fn suspect(&self, range: Range<usize>, error: &ReadError) {
        if *error != ReadError::Cold {
            self.extend(&mut self.lists().suspected, range);
        }
    }

    pub(crate) fn mark(&self, range: Range<usize>) {
        self.extend(&mut self.lists().certain, range);
    }

    fn extend(&self, list: &mut BTreeSet<usize>, range: Range<usize>) {
        let room = STORE_DAMAGES_PER_FILE_MAX.saturating_sub(list.len());
        list.extend(range.take(room));
        self.any.fetch_or(!list.is_empty(), Ordering::Release);
    }

    /// Keeps a copy, which the caller has checked. Returns whether it is the first.
    pub(crate) fn replace(&self, at: usize, copy: Bytes) -> bool {
        self.lists().fetched.insert(at, copy).is_none()
    }
}
