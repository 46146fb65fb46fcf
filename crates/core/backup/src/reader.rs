//! Finds a second or a revision in an archive, and explains why one cannot be had.
//!
//! An object that turns out to be unusable is left out of the catalog, and the search goes on without it:
//! another run or an older base may do. A listing is repeated then, since members merge and expire
//! objects meanwhile.

use crate::archive::Archive;
use crate::catalog::{Base, Catalog, Chain, Run, SLACK_S, Span, Stretch, missing};
use crate::error::{Error, Flaw, Utc};
use crate::name::{Kind, Mark, Name, timeline_of};
use std::collections::BTreeSet;

/// Objects that may fail before a search gives up.
const FLAWS_MAX: usize = 100;

/// What to restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// Everything that was shipped.
    Latest,
    /// The state at the beginning of a second, in Unix time.
    Second(i64),
    /// The state when a revision was new.
    Revision(i64),
}

/// A place in an archive that can be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Point {
    /// The timeline.
    pub timeline: u64,
    /// The revision. That of [`Target::Latest`] may turn out higher, by a part of a second.
    pub revision: i64,
    /// The last entry; `None` if the replay has to find the revision.
    pub index: Option<u64>,
    /// The second, if it is known before the replay.
    pub second: Option<i64>,
}

impl Point {
    fn at(mark: Mark) -> Point {
        Point {
            timeline: timeline_of(mark.revision),
            revision: mark.revision,
            index: Some(mark.index),
            second: Some(mark.second),
        }
    }

    fn is_at_or_after(&self, mark: Mark) -> bool {
        (self.index).map_or(mark.revision <= self.revision, |index| mark.index <= index)
    }
}

/// See the module.
#[derive(Debug)]
pub struct Reader<'a> {
    pub(crate) archive: &'a Archive,
    catalog: Catalog,
    unusable: BTreeSet<Name>,
    /// What was wrong with them.
    flaws: Vec<Error>,
}

impl<'a> Reader<'a> {
    /// Lists an archive.
    ///
    /// # Errors
    /// If that fails, or it is empty.
    pub fn open(archive: &'a Archive) -> Result<Reader<'a>, Error> {
        let catalog = archive.catalog()?;
        if catalog.count() == 0 {
            return Err(Error::Empty);
        }
        Ok(Reader {
            archive,
            catalog,
            unusable: BTreeSet::new(),
            flaws: Vec::new(),
        })
    }

    /// The objects that are not known to be unusable.
    #[must_use]
    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// What was wrong with objects so far. One that was only merged or expired meanwhile is not among them.
    #[must_use]
    pub fn flaws(&self) -> &[Error] {
        &self.flaws
    }

    /// The highest timeline, usable or not.
    pub(crate) fn last_timeline(&self) -> u64 {
        let unusable = self.unusable.last().map_or(0, |name| name.timeline);
        self.catalog.last_timeline().max(unusable)
    }

    /// Goes on without the object that an error is about.
    ///
    /// # Errors
    /// The error itself, if it is about no object or there were too many.
    pub(crate) fn skip(&mut self, error: Error) -> Result<(), Error> {
        let (Error::Object(name, flaw), true) = (&error, self.flaws.len() < FLAWS_MAX) else {
            return Err(error);
        };
        let listed = self.archive.catalog()?;
        let has_same_key = |other: &&Name| *flaw == Flaw::Key(other.key);
        self.unusable
            .extend(listed.objects.keys().filter(has_same_key));
        self.unusable.insert(**name);
        if listed.objects.contains_key(name) {
            self.flaws.push(error);
        }
        self.catalog = listed.without(&self.unusable);
        Ok(())
    }

    /// Finds a target.
    ///
    /// # Errors
    /// If it cannot be restored, with the nearest second that can.
    pub fn locate(&mut self, target: Target) -> Result<Point, Error> {
        let point = match target {
            Target::Latest => self.latest()?,
            Target::Revision(revision) => self.revision(revision)?,
            Target::Second(second) => loop {
                match self.second(second) {
                    Err(error @ Error::Object(..)) => self.skip(error)?,
                    found => break found?,
                }
            },
        };
        self.base_of(&point).map(|_| point)
    }

    fn latest(&self) -> Result<Point, Error> {
        let chains = self.catalog.chains();
        let timelines = chains.chunk_by(|a, b| a.timeline == b.timeline);
        let ends =
            timelines.map(|chains| (chains[0].runs.first(), chains[chains.len() - 1].head().end));
        let ends: Vec<_> = ends.collect();
        let Some(((first, last), earlier)) = ends.split_last() else {
            return Err(self.unavailable(self.lack_of_base(self.last_timeline(), 0), None));
        };
        let began = first.map_or(last.second, |run| run.start.second);
        if let Some((_, other)) = earlier.iter().find(|(_, end)| end.second > began + SLACK_S) {
            let cause = format!(
                "two clusters have written this archive at the same time. Name revision {} for timeline \
                 {}, or {} for timeline {}",
                other.revision,
                timeline_of(other.revision),
                last.revision,
                timeline_of(last.revision)
            );
            return Err(self.unavailable(cause, Some(last.second.max(other.second))));
        }
        Ok(Point::at(*last))
    }

    fn revision(&self, revision: i64) -> Result<Point, Error> {
        let spans = self.catalog.spans();
        let has = |span: &Span| (span.from.revision..=span.to.revision).contains(&revision);
        if let Some(span) = spans.iter().find(|span| has(span)) {
            return Ok(Point {
                timeline: span.timeline,
                revision,
                index: None,
                second: None,
            });
        }
        let edges = spans.iter().flat_map(|span| [span.from, span.to]);
        let nearest = edges.min_by_key(|edge| edge.revision.abs_diff(revision));
        let cause = match nearest {
            Some(edge) => format!(
                "revision {revision} cannot be restored; the nearest one is {}{}",
                edge.revision,
                self.hole(|before, after| (before.revision..after.revision).contains(&revision))
            ),
            None => self.lack_of_base(self.last_timeline(), 0),
        };
        Err(self.unavailable(cause, nearest.map(|edge| edge.second)))
    }

    fn second(&self, second: i64) -> Result<Point, Error> {
        let chains = self.catalog.chains();
        let all = chains.iter().flat_map(|chain| {
            let found = chain.restorable().into_iter();
            found.map(move |(span, stretch)| (span, stretch, chain))
        });
        let has = |span: &Span| (span.from.second..=span.to.second).contains(&second);
        let mut found: Vec<(Span, Stretch, &Chain)> = all.filter(|(span, ..)| has(span)).collect();
        // A span may end in the second in which the next one begins. No clock has to go back for that.
        found.reverse();
        found.dedup_by(|(earlier, ..), (later, ..)| {
            earlier.timeline == later.timeline && earlier.to.second == later.from.second
        });
        found.reverse();
        let marks = found
            .iter()
            .map(|(_, stretch, chain)| self.mark_in(chain, stretch, second));
        let mut marks: Vec<Mark> = marks.collect::<Result<_, _>>()?;
        marks.retain(|mark| mark.second <= second);
        marks.dedup_by_key(|mark| mark.revision);
        let cause = match marks[..] {
            [mark] => return Ok(Point::at(Mark { second, ..mark })),
            [] => self.outside(second),
            _ => format!(
                "{} occurs more than once: a clock was set back, or two timelines overlap. Name one of \
                 the revisions {}",
                Utc(second),
                Vec::from_iter(marks.iter().map(|mark| mark.revision.to_string())).join(", ")
            ),
        };
        Err(self.unavailable(cause, Some(second)))
    }

    /// The last mark of a stretch up to a second.
    fn mark_in(&self, chain: &Chain, stretch: &Stretch, second: i64) -> Result<Mark, Error> {
        let begun = stretch.runs.iter().filter(|run| run.start.second <= second);
        // The runs of two writers may overlap, so their order is not that of their marks.
        let (ended, others): (Vec<&Run>, _) = begun.partition(|run| run.name.end.second <= second);
        let last = ended
            .into_iter()
            .max_by_key(|run| (run.name.end.revision, run.name.end.second));
        // The first base may be a little newer than the mark of its second.
        let mut marks = vec![chain.bases[0].mark];
        for run in last.into_iter().chain(others) {
            let run = self.archive.read(&run.name)?.header.marks.into_iter();
            marks.extend(run.filter(|mark| mark.second <= second));
        }
        Ok(marks.into_iter().max().expect("there is a base"))
    }

    /// Why a second is in no span.
    fn outside(&self, second: i64) -> String {
        let (time, spans) = (Utc(second), self.catalog.spans());
        let hole = self.hole(|before, after| (before.second..after.second).contains(&second));
        let before = spans
            .iter()
            .map(|span| span.to.second)
            .filter(|to| *to < second);
        let after = spans.iter().map(|span| span.from.second);
        match (before.max(), after.filter(|from| *from > second).min()) {
            (None, None) => self.lack_of_base(self.last_timeline(), 0),
            _ if !hole.is_empty() => format!("{time} cannot be restored{hole}"),
            (None, Some(_)) => format!("{time} is before the beginning of the archive"),
            (Some(_), None) => format!("{time} is after the end of the archive"),
            (Some(before), Some(after)) => format!(
                "nothing was recorded between {} and {}: no member shipped, or the clock jumped",
                Utc(before),
                Utc(after)
            ),
        }
    }

    /// Describes the missing entries that keep a part of a timeline from being restored. `is_it` gets the last
    /// mark before that part and the first one after it.
    fn hole(&self, is_it: impl Fn(Mark, Mark) -> bool) -> String {
        let mut holes = self.holes().into_iter();
        let found = holes.rfind(|(before, after, _)| is_it(*before, *after));
        found.map_or(String::new(), |(.., text)| format!(": {text}"))
    }

    fn holes(&self) -> Vec<(Mark, Mark, String)> {
        let describe = |[before, after]: &[Chain; 2]| {
            let next = after
                .runs
                .first()
                .filter(|_| before.timeline == after.timeline)?;
            let (first, last, head, next) =
                (before.last + 1, after.after, before.head(), next.name);
            let mut beyond = after.head().end;
            (beyond.second, beyond.revision) =
                (beyond.second + 1, beyond.revision.saturating_add(1));
            let text = format!("entries {first} to {last} are missing, between {head} and {next}");
            Some((
                head.end,
                after.bases.first().map_or(beyond, |base| base.mark),
                text,
            ))
        };
        self.catalog
            .chains()
            .array_windows()
            .filter_map(describe)
            .collect()
    }

    /// What the names of the objects show to be missing.
    #[must_use]
    pub fn gaps(&self) -> Vec<String> {
        let was_finished = |parts: &&Vec<Name>| {
            let last = parts.last().map(|last| last.kind);
            matches!(last, Some(Kind::Part { is_last: true, .. }))
        };
        let bases = self.catalog.parts();
        let parts = bases
            .iter()
            .filter(was_finished)
            .filter_map(|parts| missing(parts));
        let parts = parts.map(|part| format!("{part} is missing"));
        self.holes()
            .into_iter()
            .map(|(.., text)| text)
            .chain(parts)
            .collect()
    }

    /// Why no base comes before an entry.
    fn lack_of_base(&self, timeline: u64, index: u64) -> String {
        let hole = self.hole(|before, after| {
            timeline_of(before.revision) == timeline
                && (before.index..=after.index).contains(&index)
        });
        let parts = self.catalog.parts().into_iter();
        let mut lacking = parts.rev().filter_map(|parts| missing(&parts));
        match lacking.find(|part| part.timeline == timeline) {
            _ if !hole.is_empty() => format!("no base follows the last gap{hole}"),
            Some(part) => format!("the base is incomplete: {part} is missing, or not written yet"),
            None => format!("timeline {timeline} has no base yet"),
        }
    }

    /// The newest base from which a point can be reached.
    pub(crate) fn base_of(&self, point: &Point) -> Result<Base, Error> {
        let chains = self.catalog.chains();
        let reaches = |chain: &&Chain| match point.index {
            Some(index) => chain.has(point.timeline, index),
            None => {
                let last = chain.restorable().pop().map(|(span, _)| span.to.revision);
                chain.timeline == point.timeline && last >= Some(point.revision)
            }
        };
        let bases = chains.iter().filter(reaches).flat_map(|chain| &chain.bases);
        let base = bases.rev().find(|base| point.is_at_or_after(base.mark));
        base.cloned().ok_or_else(|| {
            let cause = self.lack_of_base(point.timeline, point.index.unwrap_or(0));
            self.unreachable(cause, point)
        })
    }

    /// The error for a point that was found, but cannot be reached.
    pub(crate) fn unreachable(&self, cause: String, point: &Point) -> Error {
        let spans = self.catalog.spans();
        let edges = spans.iter().flat_map(|span| [span.from, span.to]);
        let by_revision = || edges.min_by_key(|edge| edge.revision.abs_diff(point.revision));
        self.unavailable(cause, point.second.or_else(|| Some(by_revision()?.second)))
    }

    /// An error with the second nearest to `wanted` that can be restored. An unusable object is the better cause.
    fn unavailable(&self, cause: String, wanted: Option<i64>) -> Error {
        let (wanted, spans) = (wanted.unwrap_or(i64::MAX), self.catalog.spans());
        let closest = |span: &Span| Mark {
            second: wanted.clamp(span.from.second, span.to.second),
            ..span.to
        };
        let closest = spans.iter().map(closest);
        Error::Unavailable {
            cause: self.flaws.last().map_or(cause, ToString::to_string),
            nearest: closest.min_by_key(|mark| mark.second.abs_diff(wanted)),
        }
    }
}
