//! Measures the directories of keys.

use crate::View;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use tenet_base::directory::directory_of;

/// What the keys of a directory take, subdirectories included.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DirectorySize {
    /// The directory, with the separator at its end.
    pub name: Bytes,
    /// The number of live keys.
    pub keys: u64,
    /// The number of revisions that no compaction has dropped, also of deleted keys.
    pub revisions: u64,
    /// The bytes of these revisions.
    pub bytes: u64,
}

impl View {
    /// The largest `max` directories of up to `depth` parts, the largest first. Reads no values, but
    /// visits the whole index.
    ///
    /// With very many directories, only the largest so far are kept in memory. So one whose keys lie
    /// far apart in the index may be measured only in part.
    #[must_use]
    pub fn directory_sizes(&self, depth: usize, max: usize) -> Vec<DirectorySize> {
        let mut measured = Measured::default();
        let seen: ControlFlow<()> = self.tree.visit_entries(&[], |key, entry, is_head| {
            if is_head {
                measured.enter(directory_of(key, depth), max);
            }
            let size = &mut measured.current;
            size.keys += u64::from(is_head && !entry.tombstone);
            size.revisions += 1;
            let info = self.store.info(entry.rev());
            size.bytes += info.map_or(0, |info| info.len as u64);
            ControlFlow::Continue(())
        });
        debug_assert!(seen.is_continue());
        measured.leave();
        let mut sizes: Vec<DirectorySize> = measured.others.into_values().collect();
        sizes.sort_by(|a, b| (b.bytes, &a.name).cmp(&(a.bytes, &b.name)));
        sizes.truncate(max);
        sizes
    }
}

#[derive(Default)]
struct Measured {
    /// The directory of the present key. Most keys are in that of the key before.
    current: DirectorySize,
    others: BTreeMap<Bytes, DirectorySize>,
}

impl Measured {
    fn enter(&mut self, name: &[u8], max: usize) {
        if self.current.name == name {
            return;
        }
        self.leave();
        if self.others.len() >= 4 * max.max(16) {
            self.forget_small(name, max);
        }
        let name = Bytes::copy_from_slice(name);
        let known = self.others.remove(&name);
        self.current = known.unwrap_or_else(|| DirectorySize {
            name,
            ..DirectorySize::default()
        });
    }

    fn leave(&mut self) {
        let left = std::mem::take(&mut self.current);
        if left.revisions > 0 {
            self.others.insert(left.name.clone(), left);
        }
    }

    /// Forgets all but the largest, and those whose keys go on after this subdirectory.
    fn forget_small(&mut self, current: &[u8], max: usize) {
        let mut bytes: Vec<u64> = self.others.values().map(|size| size.bytes).collect();
        let last_kept = bytes.len().saturating_sub(max.max(1));
        let (_, least, _) = bytes.select_nth_unstable(last_kept);
        let least = *least;
        self.others
            .retain(|name, size| size.bytes >= least || current.starts_with(name));
    }
}
