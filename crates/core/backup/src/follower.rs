//! Feeds a stand-by: turns the runs of an archive into the messages that a leader would send.
//!
//! A stand-by is an ordinary learner. Its log, its store, its watches and its restarts need no code of their
//! own, and its applied index is its place in the archive.

use crate::archive::Archive;
use crate::catalog::{Catalog, SLACK_S};
use crate::error::{Error, Flaw, Utc};
use crate::log::{Log, Source};
use crate::name::{Mark, Name};
use crate::object::Link;
use crate::replay::is_about_members;
use std::collections::BTreeSet;
use tenet_base::{Index, MemberId, Term};
use tenet_member::Logged;
use tenet_proto::raftpb::{Entry, Message, MessageType};

/// The id under which the archive leads a stand-by: "archive" in ASCII.
pub const ARCHIVE_LEADER: MemberId = MemberId(0x61_7263_6869_7665);

/// The history that a stand-by follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Origin {
    /// The id of the cluster that writes it.
    pub cluster: u64,
    /// The timeline.
    pub timeline: u64,
}

/// What a stand-by does next.
#[derive(Debug)]
pub enum Followed {
    /// It takes this message, and asks again once it has applied the entries.
    Append(Box<Message>),
    /// It has all that the archive has.
    Waits,
    /// It cannot go on from its state, for this reason, but it can from a newer base.
    Anew(String),
}

/// See the module.
#[derive(Debug)]
pub struct Follower {
    origin: Origin,
    log: Log,
    unusable: BTreeSet<Name>,
    /// The last mark of the run that was sent last.
    sent: Option<Mark>,
    second: Option<i64>,
}

impl Follower {
    /// Follows a history.
    #[must_use]
    pub fn new(origin: Origin) -> Follower {
        Follower {
            origin,
            log: Log::default(),
            unusable: BTreeSet::new(),
            sent: None,
            second: None,
        }
    }

    /// The second that the stand-by has the state of, once that is known.
    #[must_use]
    pub fn second(&self) -> Option<i64> {
        self.second
    }

    /// A message that tells a stand-by who its leader is.
    #[must_use]
    pub fn greeting(source: &dyn Source) -> Message {
        let link = Link::without_hash(source.frontend().views().load().applied());
        append(source, &link, Vec::new())
    }

    /// Looks for the entries after those that the stand-by has applied.
    ///
    /// # Errors
    /// If the archive cannot be read, or lacks them. A later step may succeed.
    pub fn step(&mut self, source: &dyn Source, archive: &Archive) -> Result<Followed, Error> {
        let view = source.frontend().views().load().clone();
        let (index, timeline) = (view.applied().0.get(), self.origin.timeline);
        if let Some(mark) = self.sent.take_if(|mark| mark.index <= index) {
            if mark.index == index && mark.revision != view.revision().get() {
                return Ok(Followed::Anew(
                    "its revision differs from the cluster's".to_owned(),
                ));
            }
            self.second = Some(mark.second);
        }
        let from = Mark {
            index,
            second: self.second.unwrap_or(0),
            revision: 0,
        };
        let catalog = archive.catalog_after(&Name::before(timeline, from))?;
        let catalog = catalog.without(&self.unusable);
        let chains = catalog.chains();
        let chain = chains.iter().find(|chain| chain.has(timeline, index));
        let next = chain.and_then(|chain| chain.path(index, index + 1).pop());
        let Some(name) = next.map(|run| run.name) else {
            return self.wait(&catalog, chain.map(|chain| chain.head()), index);
        };
        let link = self.own_link(source, view.applied());
        let read = archive.read(&name).and_then(|run| {
            let entries = run.after(self.origin.cluster, &link);
            let entries = entries.map_err(|flaw| Error::of(&name, flaw))?;
            let entries = entries.iter().map(without_members).collect();
            self.sent = Some(run.last_mark());
            Ok(Followed::Append(Box::new(append(source, &link, entries))))
        });
        match read {
            // It was merged meanwhile.
            Err(Error::Object(_, Flaw::Missing)) => Ok(Followed::Waits),
            Err(Error::Object(_, ref flaw)) if flaw.is_lasting() => {
                self.unusable.insert(name);
                read
            }
            read => read,
        }
    }

    /// The stand-by's log has empty entries in place of those about members, whose hash is not known.
    fn own_link(&self, source: &dyn Source, applied: (Index, Term)) -> Link {
        let entry = self.log.entry(source, applied.0.get());
        let entry = entry.filter(|entry| !entry.data.is_empty());
        entry.map_or(Link::without_hash(applied), |entry| Link::to(&entry))
    }

    /// Decides what to do if no run continues entry `index`. `head` is the newest object that ends with it.
    fn wait(
        &mut self,
        catalog: &Catalog,
        head: Option<Name>,
        index: u64,
    ) -> Result<Followed, Error> {
        self.second = head.map(|head| head.end.second).or(self.second);
        let timeline = self.origin.timeline;
        let (spans, second) = (catalog.spans(), self.second().unwrap_or(0));
        let is_ahead = |name: &&Name| name.timeline == timeline && name.end.index > index;
        let later = catalog
            .objects
            .keys()
            .filter(is_ahead)
            .find_map(Name::start);
        match spans.last() {
            Some(span) if span.timeline > timeline && span.to.second > second + SLACK_S => {
                let text = format!(
                    "its cluster was restored, and writes timeline {}",
                    span.timeline
                );
                return Ok(Followed::Anew(text));
            }
            _ => {}
        }
        let Some(later) = later else {
            return Ok(Followed::Waits);
        };
        let gap = format!(
            "the archive lacks the entries {} to {}, before {}",
            index + 1,
            later.after,
            Utc(later.second)
        );
        match spans
            .iter()
            .any(|span| span.timeline == timeline && span.to.index > index)
        {
            true => Ok(Followed::Anew(gap)),
            false => Err(Error::Bucket(format!(
                "{gap}; waiting for them, or for a new base"
            ))),
        }
    }
}

/// The stand-by is the only member that its clients must see.
fn without_members(entry: &Entry) -> Entry {
    match Logged::decode(entry) {
        Some(Logged::Request(request)) if !is_about_members(&request) => entry.clone(),
        None => entry.clone(),
        Some(_) => Entry {
            index: entry.index,
            term: entry.term,
            ..Entry::default()
        },
    }
}

fn append(source: &dyn Source, link: &Link, entries: Vec<Entry>) -> Message {
    let member = source.frontend();
    let term = entries.last().map_or(link.term, |last| last.term);
    Message {
        msg_type: MessageType::App.into(),
        to: member.identity().member.get(),
        from: ARCHIVE_LEADER.get(),
        term: term.max(member.progress().term().get()),
        log_term: link.term,
        index: link.index,
        commit: link.index + entries.len() as u64,
        entries,
        ..Message::default()
    }
}
