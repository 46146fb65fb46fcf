//! What an archive covers, from the names of its objects alone.
//!
//! A *chain* is a series of runs without a missing entry. It can be replayed from any of its bases on. A
//! *stretch* is a part of a chain in which time passed evenly: it ends where no member watched, or where
//! the clock jumped.

use crate::name::{KeyId, Kind, Mark, Name, Start};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The seconds by which two runs of a stretch may be apart or overlap: a restart, or the clocks of two
/// members.
pub(crate) const SLACK_S: i64 = 15;

/// The objects of an archive, with their sizes.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    pub(crate) objects: BTreeMap<Name, u64>,
    /// The names that no member writes.
    pub strangers: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) name: Name,
    pub(crate) start: Start,
}

/// A base that has all its parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Base {
    pub(crate) mark: Mark,
    pub(crate) parts: Vec<Name>,
}

#[derive(Clone, Debug)]
pub(crate) struct Chain {
    pub(crate) timeline: u64,
    /// The index before its first entry, and that of its last.
    pub(crate) after: u64,
    pub(crate) last: u64,
    /// By their beginning. A base that no run continues is a chain without any.
    pub(crate) runs: Vec<Run>,
    pub(crate) bases: Vec<Base>,
}

#[derive(Clone, Debug)]
pub(crate) struct Stretch {
    pub(crate) from: i64,
    pub(crate) end: Mark,
    /// Without those that others cover.
    pub(crate) runs: Vec<Run>,
}

/// The name and the size of an object.
pub type Listed = (String, u64);

/// Seconds that can all be restored, and the revisions in them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// The timeline.
    pub timeline: u64,
    /// The first and the last second.
    pub from: Mark,
    #[allow(missing_docs)]
    pub to: Mark,
    /// Whether entries are missing before it. Otherwise only time is: no member ran, or the clock jumped.
    pub follows_gap: bool,
}

impl Catalog {
    pub(crate) fn of(listed: Vec<Listed>) -> Catalog {
        let mut catalog = Catalog::default();
        for (text, bytes) in listed {
            match Name::parse(&text) {
                Some(name) => drop(catalog.objects.insert(name, bytes)),
                None => catalog.strangers.push(text),
            }
        }
        catalog
    }

    /// The number of objects.
    #[must_use]
    pub fn count(&self) -> usize {
        self.objects.len()
    }

    /// Their size.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.objects.values().sum()
    }

    /// The keys that objects were written with, and the last second that needs each.
    #[must_use]
    pub fn keys(&self) -> BTreeMap<KeyId, i64> {
        let uses = self.objects.keys().map(|name| (name.key, name.end.second));
        uses.collect()
    }

    pub(crate) fn without(mut self, names: &BTreeSet<Name>) -> Catalog {
        self.objects.retain(|name, _| !names.contains(name));
        self
    }

    /// The highest timeline; zero if there is none.
    pub(crate) fn last_timeline(&self) -> u64 {
        let last = self.objects.last_key_value();
        last.map_or(0, |(name, _)| name.timeline)
    }

    /// The parts of each base, complete or not.
    pub(crate) fn parts(&self) -> Vec<Vec<Name>> {
        let parts = self.objects.keys().filter(|name| name.start().is_none());
        let parts: Vec<Name> = parts.copied().collect();
        parts.chunk_by(Name::is_sibling).map(Vec::from).collect()
    }

    /// All chains, by timeline and index.
    pub(crate) fn chains(&self) -> Vec<Chain> {
        let run = |name: &Name| name.start().map(|start| Run { name: *name, start });
        let mut runs: Vec<Run> = self.objects.keys().filter_map(run).collect();
        runs.sort_by_key(|Run { name, start }| {
            (name.timeline, start.after, start.second, Reverse(name.end))
        });
        let mut chains: Vec<Chain> = Vec::new();
        for run @ Run { name, start } in runs {
            let has_start = |chain: &Chain| chain.has(name.timeline, start.after);
            if !chains.last().is_some_and(has_start) {
                chains.push(Chain::at(name.timeline, start.after));
            }
            let chain = chains.last_mut().expect("one was just added");
            chain.last = chain.last.max(name.end.index);
            chain.runs.push(run);
        }
        for parts in self
            .parts()
            .into_iter()
            .filter(|all| missing(all).is_none())
        {
            let (timeline, mark) = (parts[0].timeline, parts[0].end);
            let at =
                chains.partition_point(|one| (one.timeline, one.last) < (timeline, mark.index));
            if !chains
                .get(at)
                .is_some_and(|one| one.has(timeline, mark.index))
            {
                chains.insert(at, Chain::at(timeline, mark.index));
            }
            chains[at].bases.push(Base { mark, parts });
        }
        chains
    }

    /// What can be restored, by timeline and index.
    #[must_use]
    pub fn spans(&self) -> Vec<Span> {
        let mut spans: Vec<Span> = self.chains().iter().flat_map(Chain::spans).collect();
        for timeline in spans.chunk_by_mut(|a, b| a.timeline == b.timeline) {
            timeline[0].follows_gap = false;
        }
        spans
    }

    /// The second of the newest base.
    #[must_use]
    pub fn newest_base(&self) -> Option<i64> {
        let complete = |parts: &Vec<Name>| missing(parts).is_none();
        Some(self.parts().into_iter().rfind(complete)?[0].end.second)
    }
}

/// The first part that a base lacks.
pub(crate) fn missing(parts: &[Name]) -> Option<Name> {
    let mut number = 0;
    for part in parts {
        match part.kind {
            Kind::Part { number: own, .. } if own != number => break,
            Kind::Part { is_last: true, .. } if parts.last() == Some(part) => return None,
            _ => number += 1,
        }
    }
    let is_last = false;
    Some(Name {
        kind: Kind::Part { number, is_last },
        ..parts[0]
    })
}

impl Chain {
    fn at(timeline: u64, index: u64) -> Chain {
        Chain {
            timeline,
            after: index,
            last: index,
            runs: Vec::new(),
            bases: Vec::new(),
        }
    }

    pub(crate) fn has(&self, timeline: u64, index: u64) -> bool {
        self.timeline == timeline && (self.after..=self.last).contains(&index)
    }

    /// The object that reaches furthest.
    pub(crate) fn head(&self) -> Name {
        let runs = self.runs.iter().map(|run| run.name).max();
        runs.unwrap_or_else(|| self.bases[0].parts[0])
    }

    /// The fewest runs that have the entries after `after`, up to `last` or the end of the chain.
    pub(crate) fn path(&self, mut after: u64, last: u64) -> Vec<Run> {
        let (mut path, mut rest) = (Vec::new(), &self.runs[..]);
        while after < last {
            let (begun, later) =
                rest.split_at(rest.partition_point(|run| run.start.after <= after));
            let best = begun.iter().max_by_key(|run| run.name.end);
            let Some(best) = best.filter(|run| run.name.end.index > after) else {
                break;
            };
            path.push(*best);
            (after, rest) = (best.name.end.index, later);
        }
        path
    }

    pub(crate) fn stretches(&self) -> Vec<Stretch> {
        let mut stretches: Vec<Stretch> = Vec::new();
        for run in &self.runs {
            match stretches.last_mut() {
                Some(last) if last.covers(run) => {}
                Some(last) if last.is_continued_by(run) => last.extend(run),
                _ => stretches.push(Stretch::of(run)),
            }
        }
        if let ([], Some(Base { mark, .. })) = (&self.runs[..], self.bases.first()) {
            stretches.push(Stretch {
                from: mark.second,
                end: *mark,
                runs: Vec::new(),
            });
        }
        stretches
    }

    /// The stretches that can be restored, each with the part of it that can.
    pub(crate) fn restorable(&self) -> Vec<(Span, Stretch)> {
        let Some(Base { mark: base, .. }) = self.bases.first() else {
            return Vec::new();
        };
        let mut found: Vec<(Span, Stretch)> = Vec::new();
        for stretch in self.stretches() {
            let from = match found.last() {
                None if stretch.end.index < base.index => continue,
                None => Mark {
                    second: stretch.from.max(base.second),
                    ..*base
                },
                Some((before, _)) => Mark {
                    second: stretch.from,
                    ..before.to
                },
            };
            let to = Mark {
                index: stretch.end.index,
                second: stretch.end.second.max(from.second),
                revision: stretch.end.revision.max(from.revision),
            };
            let span = Span {
                timeline: self.timeline,
                from,
                to,
                follows_gap: found.is_empty(),
            };
            found.push((span, stretch));
        }
        found
    }

    fn spans(&self) -> Vec<Span> {
        Vec::from_iter(self.restorable().into_iter().map(|(span, _)| span))
    }
}

impl Stretch {
    pub(crate) fn of(run: &Run) -> Stretch {
        Stretch {
            from: run.start.second,
            end: run.name.end,
            runs: vec![*run],
        }
    }

    /// Whether a run adds nothing. One that ends with an older entry is from a member that was behind.
    pub(crate) fn covers(&self, Run { name, .. }: &Run) -> bool {
        (name.end.index, name.end.second) <= (self.end.index, self.end.second)
    }

    /// A run that was shipped again may have only an old mark, which does not say that the clock went back.
    pub(crate) fn is_continued_by(&self, Run { name, start }: &Run) -> bool {
        let is_onward =
            name.end.second >= self.end.second - SLACK_S || name.end.revision < self.end.revision;
        start.second <= self.end.second + SLACK_S && is_onward
    }

    pub(crate) fn extend(&mut self, run: &Run) {
        let end = run.name.end;
        self.end = Mark {
            index: self.end.index.max(end.index),
            second: self.end.second.max(end.second),
            revision: self.end.revision.max(end.revision),
        };
        self.runs.push(*run);
    }
}
