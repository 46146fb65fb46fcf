//! Ships the committed entries of a member, a run each second.
//!
//! Every member has a shipper, and they agree through the archive alone. One ships. The others watch, and
//! one of them takes over when the archive stops moving. So in a directory of its own each member ships,
//! and in a shared one a single member does. If two ship at once their runs overlap, and one gives way.
//!
//! Invariant: before it writes, a member compares the newest entry of the archive with its own log.

use crate::archive::Archive;
use crate::board::{Board, Now, Sample};
use crate::catalog::{Catalog, Chain};
use crate::error::Error;
use crate::log::{Log, Source};
use crate::name::{Mark, Name, timeline_of};
use crate::object::{Header, Link, Object};
use crate::tidy::Policy;
use tenet_base::Index;
use tenet_base::limits::ARCHIVE_LOG_BYTES_MAX;
use tenet_member::directory::Layout;
use tenet_member::spare_bytes;

/// An idle cluster writes an empty run after so many seconds, which shows that nothing has happened.
const HEARTBEAT_S: u64 = 10;
/// Time between two looks at the newest objects: while entries wait, and otherwise.
const LOOK_MS: u64 = 3_000;
const IDLE_LOOK_MS: u64 = 10_000;
/// Time between two listings of all objects, for the member that ships and for the others.
const LIST_MS: u64 = 30_000;
const IDLE_LIST_MS: u64 = 600_000;
/// A member takes over when entries have waited so long, and longer by its rank so that one is first.
const PATIENCE_MS: u64 = 2_500;
const RANK_MS: u64 = 1_000;
/// The further time that it leaves to one that ships but is behind, or that could avoid a gap.
const LONG_PATIENCE_MS: u64 = 20_000;

/// The last entry that was shipped, and the last mark.
#[derive(Clone, Debug)]
struct Cursor {
    link: Link,
    mark: Option<Mark>,
}

/// What a step works with.
#[derive(Clone, Copy)]
struct Scene<'a> {
    source: &'a dyn Source,
    archive: &'a Archive,
    board: &'a Board,
    now: Now,
    latest: Sample,
}

/// See the module.
#[derive(Debug, Default)]
pub struct Shipper {
    log: Log,
    timeline: u64,
    catalog: Catalog,
    /// The newest run of the timeline.
    head: Option<Name>,
    /// Whether a base comes before it.
    has_base: bool,
    /// Present while it ships.
    cursor: Option<Cursor>,
    /// The index after which it has failed to read its log.
    unreadable: Option<u64>,
    /// Whether the archive has this cluster's history.
    is_own: bool,
    /// When it last looked and listed; `None` if that is due.
    looked_ms: Option<u64>,
    listed_ms: Option<u64>,
    /// When it last saw the archive get a new entry, and a new object.
    moved_ms: Option<u64>,
    changed_ms: u64,
}

impl Shipper {
    /// Does what is due; to be called after each sample, and again at once if it returns `true`.
    ///
    /// # Errors
    /// If the archive cannot be written. The next step tries again.
    pub fn step(
        &mut self,
        source: &dyn Source,
        archive: &Archive,
        board: &Board,
        policy: &Policy,
        now: Now,
    ) -> Result<bool, Error> {
        let Some(latest) = board.lock().latest else {
            self.hold(source);
            return Ok(false);
        };
        if timeline_of(latest.mark.revision) != self.timeline {
            *self = Shipper {
                timeline: timeline_of(latest.mark.revision),
                log: std::mem::take(&mut self.log),
                ..Shipper::default()
            };
        }
        let scene = Scene {
            source,
            archive,
            board,
            now,
            latest,
        };
        let stepped = self.look(scene).and_then(|()| self.ship(scene, policy));
        if let Err(error) = &stepped {
            board.note(error);
            // The others cannot write either, so their silence says nothing.
            (self.looked_ms, self.changed_ms) = (None, now.ms);
        }
        self.hold(source);
        let status = &mut board.lock().status;
        status.is_shipping = self.cursor.is_some();
        status.failure = stepped.clone().err();
        stepped
    }

    /// Has the log keep what the archive lacks, unless that could make the disk run short. Each step does that,
    /// and the start of a member should.
    pub fn hold(&self, source: &dyn Source) {
        let shipped = self.cursor.as_ref().map(|cursor| cursor.link.index);
        let shipped = shipped.or(self.head.map(|head| head.end.index));
        let space = source.disk().space(&Layout::new().wal);
        let has_room = space.is_ok_and(|space| spare_bytes(space) > 2 * ARCHIVE_LOG_BYTES_MAX);
        let is_wanted = has_room && (self.is_own || !source.has_refused());
        let first = is_wanted.then_some(Index(shipped.unwrap_or(0)));
        source.frontend().progress().set_unarchived(first);
    }

    /// Reads what is new in the archive if that is due, and decides who ships.
    fn look(&mut self, scene: Scene<'_>) -> Result<(), Error> {
        let is_due = |last: Option<u64>, ms| last.is_none_or(|last| scene.now.ms >= last + ms);
        let is_idle = self
            .head
            .is_some_and(|head| head.end.index >= scene.latest.mark.index);
        let (look_ms, list_ms) = match (&self.cursor, is_idle && self.has_base) {
            (Some(_), true) => (IDLE_LOOK_MS, LIST_MS),
            (Some(_), false) => (LOOK_MS, LIST_MS),
            (None, true) => (IDLE_LOOK_MS, IDLE_LIST_MS),
            (None, false) if self.head.is_none() => (0, 0),
            (None, false) => (LOOK_MS, IDLE_LIST_MS),
        };
        if std::mem::take(&mut scene.board.lock().has_news) {
            (self.looked_ms, self.listed_ms) = (None, None);
        }
        if !is_due(self.looked_ms, look_ms) {
            return Ok(());
        }
        let is_whole = is_due(self.listed_ms, list_ms) || !self.has_base || !self.is_own;
        let news = self.list(scene, is_whole)?;
        if self.cursor.is_some() {
            self.keep_shipping(scene, &news, is_whole)?;
        } else if self.is_overdue(scene) {
            if !is_whole {
                self.list(scene, true)?;
            }
            self.cursor = self.place(scene)?;
        } else if let (false, Some(head)) = (self.is_own, self.head) {
            self.compare(scene, &head)?;
        }
        self.looked_ms = Some(scene.now.ms);
        self.report(scene.board);
        Ok(())
    }

    /// Updates the catalog. Returns the runs that are newer than the newest so far.
    fn list(&mut self, scene: Scene<'_>, is_whole: bool) -> Result<Vec<Name>, Error> {
        let after = self.head.filter(|_| !is_whole);
        let after = after.map(|head| Name::before(self.timeline, head.end));
        let listed = scene.archive.catalog_after(&after.unwrap_or_default())?;
        let listed = listed.without(&scene.board.lock().unusable);
        let is_run = |name: &&Name| name.timeline == self.timeline && name.start().is_some();
        let news = listed.objects.keys().filter(is_run);
        let is_new = |name: &&Name| {
            self.head.is_none_or(|head| name.end >= head.end)
                && !self.catalog.objects.contains_key(name)
        };
        let news: Vec<Name> = news.filter(is_new).copied().collect();
        match is_whole {
            true => (self.catalog, self.listed_ms) = (listed, Some(scene.now.ms)),
            false => self.catalog.objects.extend(listed.objects),
        }
        let head = self.catalog.objects.keys().rfind(is_run).copied();
        let index = |head: Option<Name>| head.map(|head| head.end.index);
        if index(head) > index(self.head) || self.moved_ms.is_none() {
            self.moved_ms = Some(scene.now.ms);
        }
        if !news.is_empty() {
            self.changed_ms = scene.now.ms;
        }
        self.head = head;
        Ok(news)
    }

    fn chains(&self) -> Vec<Chain> {
        let mut chains = self.catalog.chains();
        chains.retain(|chain| chain.timeline == self.timeline);
        chains
    }

    fn report(&mut self, board: &Board) {
        let chains = self.chains();
        self.has_base = chains.last().is_some_and(|last| !last.bases.is_empty());
        let spans = Vec::from_iter(self.catalog.spans().into_iter().filter(|_| self.is_own));
        let newest = spans.iter().rfind(|span| span.timeline == self.timeline);
        let mut notes = board.lock();
        notes.lacks_base = !self.has_base;
        notes.status.newest = newest.map(|span| span.to.second);
        notes.status.spans = spans;
        notes.status.bytes = self.catalog.bytes();
    }

    /// Gives way to a member that is ahead, or ships again what the archive has lost.
    fn keep_shipping(
        &mut self,
        scene: Scene<'_>,
        news: &[Name],
        is_whole: bool,
    ) -> Result<(), Error> {
        let own = scene.source.frontend().identity().member;
        let shipped = self.cursor.as_ref().map_or(0, |cursor| cursor.link.index);
        let wins =
            |other: &Name| other.writer != own && (other.end.index > shipped || other.writer < own);
        if news.iter().any(wins) {
            (self.cursor, self.moved_ms) = (None, Some(scene.now.ms));
        } else if is_whole
            && (self.head.is_none_or(|head| head.end.index < shipped) || self.hole(scene).is_some())
        {
            self.cursor = None;
            self.cursor = self.place(scene)?;
        }
        Ok(())
    }

    /// The first run after which entries are missing that this member still has.
    fn hole(&self, scene: Scene<'_>) -> Option<Name> {
        let chains = self.chains();
        let mut heads = Vec::from_iter(chains.iter().map(Chain::head));
        heads.retain(|head| head.start().is_some() && Some(*head) != self.head);
        heads
            .into_iter()
            .find(|head| self.has_next(scene, head.end.index))
    }

    /// Whether the log has the entry after `index`.
    fn has_next(&self, scene: Scene<'_>, index: u64) -> bool {
        self.unreadable != Some(index) && self.log.entry(scene.source, index + 1).is_some()
    }

    /// Whether nobody else seems to ship.
    fn is_overdue(&self, scene: Scene<'_>) -> bool {
        let member = scene.source.frontend();
        let (own, view) = (member.identity().member, member.views().load());
        let rank = match member.progress().leader() == Some(own) {
            true => 0,
            false => 1 + view.cluster.members.partition_point(|one| one.id < own) as u64,
        };
        let waited_ms = scene.now.ms - self.moved_ms.unwrap_or(scene.now.ms);
        let Some(head) = self.head else {
            return waited_ms >= 2 * rank * RANK_MS;
        };
        let first = scene.board.lock().after(head.end.index).next().copied();
        let first = first.filter(|first| first.mark.index > head.end.index);
        let unshipped_ms = first.map_or(0, |first| scene.now.ms.saturating_sub(first.taken.ms));
        let patience_ms = PATIENCE_MS + rank * RANK_MS;
        let is_late = waited_ms.min(unshipped_ms) >= patience_ms
            || unshipped_ms >= patience_ms + LONG_PATIENCE_MS;
        let leaves_no_gap = || first.is_none() || self.has_next(scene, head.end.index);
        view.cluster.members.len() == 1
            || ((head.writer == own || is_late) && leaves_no_gap())
            || scene.now.ms - self.changed_ms >= patience_ms + LONG_PATIENCE_MS
    }

    /// Where to go on; `None` if this member has to catch up first.
    fn place(&mut self, scene: Scene<'_>) -> Result<Option<Cursor>, Error> {
        let Scene { source, latest, .. } = scene;
        let newest = self.head.or_else(|| Some(self.chains().last()?.head()));
        let cursor = match newest {
            Some(head) => match self.compare(scene, &head)? {
                Some(cursor) if cursor.link.index <= latest.mark.index => Some(cursor),
                _ => return Ok(None),
            },
            None if self.catalog.last_timeline() > self.timeline => {
                let last = self.catalog.last_timeline();
                let why = format!("timeline {last}, and this cluster is in {}", self.timeline);
                return Err(self.refuse(source, why));
            }
            None => {
                self.accept(source);
                None
            }
        };
        if let Some(before) = self.hole(scene) {
            return Ok(Some(cursor_after(&scene.archive.read(&before)?)));
        }
        let goes_on = |Cursor { link, .. }: &Cursor| {
            link.index == latest.mark.index || self.has_next(scene, link.index)
        };
        // After a gap, a new base makes what follows restorable again.
        let cursor = cursor.filter(goes_on);
        Ok(Some(cursor.unwrap_or_else(|| self.beginning(scene))))
    }

    /// A cursor that leaves out all entries so far.
    fn beginning(&self, Scene { source, latest, .. }: Scene<'_>) -> Cursor {
        let link = self
            .log
            .link(source, (Index(latest.mark.index), latest.term));
        Cursor { link, mark: None }
    }

    /// Checks that the archive ends with an entry of this cluster. `None` if that cannot be told yet.
    fn compare(&mut self, scene: Scene<'_>, head: &Name) -> Result<Option<Cursor>, Error> {
        let (source, object) = (scene.source, scene.archive.read(head)?);
        let (member, cursor) = (source.frontend(), cursor_after(&object));
        let (link, cluster) = (&cursor.link, object.header.cluster);
        if cluster != member.identity().cluster.get() {
            return Err(self.refuse(source, format!("that of cluster {cluster:x}")));
        }
        if member.progress().applied().get() < link.index && !source.catch_up() {
            return Ok(None);
        }
        let view = member.views().load();
        let (applied, term) = view.applied();
        let is_behind = applied.get() < link.index
            || term.get() < link.term
            || view.revision().get() < head.end.revision;
        let is_same = match self.log.entry(source, link.index) {
            _ if is_behind => false,
            Some(entry) => Link::to(&entry).matches(link),
            None => !source.has_refused() && !source.peer_has_refused(),
        };
        if !is_same {
            let why = format!(
                "this cluster has not written its revision {}",
                head.end.revision
            );
            return Err(self.refuse(source, why));
        }
        self.accept(source);
        Ok(Some(cursor))
    }

    fn accept(&mut self, source: &dyn Source) {
        self.is_own = true;
        source.set_refused(false);
    }

    fn refuse(&mut self, source: &dyn Source, why: String) -> Error {
        self.is_own = false;
        source.set_refused(true);
        Error::Foreign(why)
    }

    /// Writes the next run, if one is due. Returns whether entries are left.
    fn ship(&mut self, scene: Scene<'_>, policy: &Policy) -> Result<bool, Error> {
        let (Some(cursor), latest) = (&self.cursor, scene.latest.mark) else {
            return Ok(false);
        };
        let is_recent = |mark: Mark| mark.second.abs_diff(latest.second) < HEARTBEAT_S;
        if cursor.link.index >= latest.index && cursor.mark.is_some_and(is_recent) {
            return Ok(false);
        }
        let Some(run) = self.next_run(scene, cursor, policy) else {
            // The log has moved on, or is damaged. Another member may still have these entries.
            self.unreadable = Some(cursor.link.index);
            (self.cursor, self.looked_ms) = (None, None);
            return Ok(false);
        };
        let own = scene.source.frontend().identity().member;
        let name = run.name(own, scene.now.unix_ms);
        let (name, bytes) = scene.archive.write(name, &run)?;
        let is_continued = self
            .head
            .is_some_and(|head| head.end.index >= cursor.link.index);
        self.catalog.objects.insert(name, bytes);
        self.head = self.head.max(Some(name));
        self.changed_ms = scene.now.ms;
        self.cursor = Some(cursor_after(&run));
        if !self.has_base || !is_continued {
            self.report(scene.board);
        }
        let mut notes = scene.board.lock();
        notes
            .check
            .take_if(|check| Some(*check) == run.header.check);
        notes.status.written_bytes += bytes;
        if self.has_base && self.head == Some(name) {
            notes.status.newest = Some(name.end.second);
        }
        Ok(name.end.index < latest.index)
    }

    /// The entries after the cursor with their marks, within one stretch. `None` if the log lacks them.
    fn next_run(&self, scene: Scene<'_>, cursor: &Cursor, policy: &Policy) -> Option<Object> {
        let (after, notes) = (cursor.link.index, scene.board.lock());
        let first = *notes.after(after).next()?;
        let is_even = |one: &&Sample| one.since.ms == first.since.ms;
        let samples = notes.after(after).take_while(is_even);
        let marks = samples
            .map(|one| one.mark)
            .take_while(|one| one.index <= scene.latest.mark.index);
        let (marks, check) = (Vec::from_iter(marks), notes.check);
        drop(notes);
        let entries = match marks.last().map_or(after, |last| last.index) {
            last if last > after => self.log.read(scene.source, after, last, policy.run_bytes)?,
            _ => Vec::new(),
        };
        let last = after + entries.len() as u64;
        let mut run = Object {
            header: Header {
                cluster: scene.source.frontend().identity().cluster.get(),
                link: cursor.link.clone(),
                check: check.filter(|check| check.index <= last),
                ..Header::default()
            },
            entries,
            ..Object::default()
        };
        let has_watched =
            |mark: &Mark| (first.since.second()..=first.mark.second).contains(&mark.second);
        // Entries that come before the first mark of this stretch belong to the last mark of the run before.
        let earlier = cursor
            .mark
            .filter(|mark| has_watched(mark) || first.mark.index > last);
        let marks = earlier.into_iter().chain(marks);
        marks
            .filter(|mark| mark.index <= last)
            .for_each(|mark| run.add_mark(mark));
        (!run.header.marks.is_empty()).then_some(run)
    }
}

fn cursor_after(object: &Object) -> Cursor {
    Cursor {
        link: object.end(),
        mark: object.header.marks.last().copied(),
    }
}
