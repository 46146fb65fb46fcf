//! Decides from a catalog when a base is due, which runs are merged, and what expires.
//!
//! Retention counts the seconds that the archive covers, not the age by a clock. So neither a cluster that
//! was off for a month nor a clock that jumps ahead makes anything expire.

use crate::catalog::{Base, Catalog, Chain, Run, Stretch};
use crate::name::Name;

/// What the replay of an entry costs beside its bytes, in bytes.
const ENTRY_COST: u64 = 256;
const DAY_S: i64 = 24 * 3_600;

/// The sizes and times of an archive. Only tests change more than the retention.
#[derive(Clone, Debug)]
pub struct Policy {
    /// The seconds that stay restorable.
    pub retention_s: i64,
    /// The most bytes of entries in a shipped run, and of a snapshot in a part of a base.
    pub run_bytes: u64,
    /// The cost of a replay from which on a base is due, unless the store is so large that its base costs more.
    pub replay_bytes: u64,
    /// Small runs are merged into one for each of these periods, once it is over. The longest comes first.
    pub merged_s: [i64; 2],
    /// Time between two rounds of the upkeep, and between two hashes of the keys.
    pub round_ms: u64,
    #[allow(missing_docs)]
    pub check_ms: u64,
}

impl Policy {
    /// The policy of a server.
    #[must_use]
    pub fn keeping(retention_s: i64) -> Policy {
        Policy {
            retention_s,
            run_bytes: 8 << 20,
            replay_bytes: 1 << 30,
            merged_s: [3_600, 60],
            round_ms: 30_000,
            check_ms: 300_000,
        }
    }

    /// Whether the last chain of a timeline needs a new base.
    pub(crate) fn wants_base(&self, chain: &Chain, store_bytes: u64) -> bool {
        let Some(Base { mark, .. }) = chain.bases.last() else {
            return true;
        };
        let runs = chain.path(mark.index, chain.last);
        let bytes: u64 = runs.iter().map(|run| run.start.bytes).sum();
        let cost = bytes + ENTRY_COST * (chain.last - mark.index);
        // Nothing before a base can expire until the next one is old enough.
        let is_old = chain.head().end.second - mark.second >= DAY_S.min(self.retention_s / 2);
        cost > self.replay_bytes.max(2 * store_bytes) || (is_old && cost > 0)
    }

    /// The groups of runs in a chain that are each to become one.
    pub(crate) fn merges(&self, chain: &Chain, now_s: i64) -> Vec<Vec<Name>> {
        let period_of = |run: &Run| {
            let is_over = |period: &&i64| run.name.end.second / **period != now_s / **period;
            let period = self.merged_s.iter().find(is_over)?;
            let is_small = run.start.bytes <= self.run_bytes / 2;
            is_small.then_some((*period, run.name.end.second / period))
        };
        let mut groups: Vec<(Stretch, u64)> = Vec::new();
        for run in chain.runs.iter().filter(|run| period_of(run).is_some()) {
            let fits = |(group, bytes): &&mut (Stretch, u64)| {
                period_of(&group.runs[0]) == period_of(run)
                    && run.start.after <= group.end.index
                    && (group.is_continued_by(run) || group.covers(run))
                    && *bytes <= 4 * self.run_bytes
            };
            match groups.last_mut().filter(fits) {
                Some((group, bytes)) => {
                    group.extend(run);
                    *bytes += run.start.bytes;
                }
                None => groups.push((Stretch::of(run), run.start.bytes)),
            }
        }
        let names =
            |(group, _): (Stretch, u64)| Vec::from_iter(group.runs.iter().map(|run| run.name));
        let groups = groups.into_iter().map(names);
        groups.filter(|names| names.len() > 1).collect()
    }

    /// The oldest base of a timeline that a restore within the retention needs, and the objects that none
    /// needs. `usable` is `all` without the objects that are known to be damaged.
    pub(crate) fn expired(
        &self,
        all: &Catalog,
        usable: &[Chain],
        now_s: i64,
    ) -> Option<(Base, Vec<Name>)> {
        let oldest = self.oldest_needed(usable)?;
        let bases = usable.iter().flat_map(|chain| &chain.bases);
        let base = bases.rev().find(|base| {
            base.mark.index <= oldest.start.after && base.mark.second <= oldest.start.second
        })?;
        let (timeline, index) = (oldest.name.timeline, base.mark.index);
        let is_recent = |name: &&Name| name.end.second > now_s - self.retention_s;
        // Another cluster may still write an earlier timeline: the one that this one was copied from.
        let live = all.objects.keys().find(is_recent).map(|name| name.timeline);
        let is_expired = |name: &&Name| match name.start() {
            _ if name.timeline != timeline => {
                name.timeline < timeline.min(live.unwrap_or(timeline))
            }
            Some(_) if name.end.index == index => name.end.second < oldest.start.second,
            _ => name.end.index < index,
        };
        let expired = Vec::from_iter(all.objects.keys().filter(is_expired).copied());
        (!expired.is_empty()).then(|| (base.clone(), expired))
    }

    /// The run in which the retention begins; `None` if less than that can be restored.
    fn oldest_needed(&self, chains: &[Chain]) -> Option<Run> {
        let mut left_s = self.retention_s;
        for (span, stretch) in chains.iter().flat_map(Chain::restorable).rev() {
            let first = span.to.second - left_s;
            if first >= span.from.second {
                return stretch
                    .runs
                    .into_iter()
                    .rfind(|run| run.start.second <= first);
            }
            left_s -= span.to.second - span.from.second;
        }
        None
    }
}
