//! The revisions that watches have covered, and the changes that they reported there.
//!
//! If a watch got what came before and after a revision but no event of it, the revision changed
//! nothing that matches the watch. This narrows down which operation made a revision that no answer
//! names. It is only a hint: the watch may have missed an event, which is a violation of its own.

use std::collections::{BTreeMap, BTreeSet};

use super::format::{History, Line, Watch, WatchResponse};
use super::model::Change;
use super::watch::wants;

/// The coverage of all watches of a history.
#[derive(Debug, Default)]
pub(super) struct Coverage<'a> {
    /// Watches with the first and the last revision that they cover completely.
    watches: BTreeMap<u64, (&'a Watch, i64, i64)>,
    /// Reported changes of revisions without a known maker: watch, revision and key.
    reported: BTreeSet<(u64, i64, &'a str)>,
    /// Watches that were canceled. Later responses to all watches of their stream are not for them.
    canceled: BTreeSet<u64>,
}

impl<'a> Coverage<'a> {
    pub(super) fn gather(history: &'a History, makers: &BTreeMap<i64, usize>) -> Coverage<'a> {
        let mut coverage = Coverage::default();
        let mut streams: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
        for line in &history.lines {
            match line {
                Line::Watch(watch) => {
                    coverage.watches.insert(watch.id, (watch, i64::MAX, 0));
                    streams.entry(watch.stream).or_default().push(watch.id);
                }
                Line::WatchResponse(response) => match response.watch {
                    Some(id) => coverage.note(id, response, makers),
                    None => {
                        for id in streams.get(&response.stream).into_iter().flatten() {
                            coverage.note(*id, response, makers);
                        }
                    }
                },
                Line::Op(_) | Line::Fault(_) => {}
            }
        }
        coverage
    }

    fn note(&mut self, id: u64, response: &'a WatchResponse, makers: &BTreeMap<i64, usize>) {
        let Some((watch, first, last)) = self.watches.get_mut(&id) else {
            return;
        };
        if self.canceled.contains(&id) {
            return;
        }
        if response.canceled {
            self.canceled.insert(id);
        }
        if response.created {
            *first = match watch.start {
                0 => response.revision + 1,
                start => start,
            };
        }
        if response.is_progress() && *first < i64::MAX {
            *last = response.revision.max(*last);
        }
        for event in &response.events {
            let revision = event.kv.modified;
            *last = (revision - i64::from(response.fragment)).max(*last);
            if !makers.contains_key(&revision) {
                self.reported.insert((id, revision, &event.kv.key));
            }
        }
    }

    /// Whether the watches that cover `revision` have reported all of these changes.
    pub(super) fn allows(&self, revision: i64, changes: &[Change]) -> bool {
        let listening =
            |(_, first, last): &&(&Watch, i64, i64)| (*first..=*last).contains(&revision);
        self.watches.values().filter(listening).all(|(watch, ..)| {
            let mut wanted = changes.iter().filter(|change| wants(watch, change));
            wanted.all(|change| self.reported.contains(&(watch.id, revision, &change.key)))
        })
    }
}
