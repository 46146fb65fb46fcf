//! A history beside an obvious twin: the list of all events.

use super::*;
use bytes::Bytes;
use proptest::prelude::*;

/// Shared by all events, so that they count as large without needing memory.
static VALUE: &[u8] = &[0; 1 << 20];

fn event(revision: i64, number: i64) -> Event {
    let kv = KeyValue {
        mod_revision: revision,
        version: number,
        value: Bytes::from_static(VALUE),
        ..KeyValue::default()
    };
    Event {
        kv: Some(kv),
        ..Event::default()
    }
}

/// Every third revision has two events. Every other has none, since it changed other keys.
fn events(revision: i64) -> Vec<Event> {
    let count = match revision % 6 {
        0 | 3 => 2,
        1 | 5 => 0,
        _ => 1,
    };
    (0..count).map(|number| event(revision, number)).collect()
}

fn header(revision: i64) -> ResponseHeader {
    ResponseHeader {
        revision,
        ..ResponseHeader::default()
    }
}

fn place(event: &Event) -> (i64, i64) {
    let kv = event.kv.as_ref().expect("an event");
    (kv.mod_revision, kv.version)
}

struct Watcher {
    follower: Option<Follower>,
    first: i64,
    inbox: Arc<Inbox>,
    is_waiting: bool,
    found: Vec<(i64, i64)>,
}

/// A cluster whose newest revision is `last`, with the watches that feed the history.
#[derive(Default)]
struct World {
    history: History,
    last: i64,
    watchers: Vec<Watcher>,
    feeds: Vec<Feed>,
}

/// A watch that feeds a segment.
struct Feed {
    segment: SegmentId,
    next: i64,
    asks_progress: bool,
}

#[derive(Clone, Debug)]
enum Step {
    Write,
    Join(i64),
    Read(usize),
    Feed(usize),
    DropOldest(usize),
    Leave(usize),
}

impl World {
    fn run(&mut self, step: &Step) {
        let pick = |n: usize, len: usize| (len > 0).then(|| n % len);
        match *step {
            Step::Write => self.last += 1,
            Step::Join(back) => {
                let first = (self.last + 1 - back).max(1);
                self.watchers.push(Watcher {
                    follower: Some(self.history.follow(first)),
                    first,
                    inbox: Arc::default(),
                    is_waiting: false,
                    found: Vec::new(),
                });
            }
            Step::Read(n) => {
                if let Some(at) = pick(n, self.watchers.len()) {
                    self.read(at);
                }
            }
            Step::Feed(n) => {
                if let Some(at) = pick(n, self.feeds.len()) {
                    self.feed(at);
                }
            }
            Step::DropOldest(n) => {
                if let Some(at) = pick(n, self.feeds.len()) {
                    self.history.drop_oldest(self.feeds[at].segment);
                }
            }
            Step::Leave(n) => {
                if let Some(at) = pick(n, self.watchers.len())
                    && let Some(follower) = self.watchers[at].follower.take()
                {
                    self.history.leave(follower);
                }
            }
        }
    }

    /// Lets a watcher read, unless it waits for a notice that has not come.
    fn read(&mut self, at: usize) -> bool {
        let watcher = &mut self.watchers[at];
        let Some(follower) = &mut watcher.follower else {
            return false;
        };
        if watcher.is_waiting && watcher.inbox.pop().is_none() {
            return false;
        }
        watcher.is_waiting = false;
        let subscription = Subscription {
            inbox: watcher.inbox.clone(),
            watch: 0,
            wants_progress: false,
            asks_progress: false,
        };
        match self.history.read(follower, 3 << 20, || subscription) {
            Read::Events(header, events) => {
                watcher.found.extend(events.iter().map(place));
                assert_eq!(header.revision + 1, follower.next);
            }
            Read::Waiting => watcher.is_waiting = true,
            Read::Missing(segment) => {
                watcher.is_waiting = true;
                self.feeds.push(Feed {
                    segment,
                    next: follower.next,
                    asks_progress: false,
                });
            }
        }
        true
    }

    fn feed(&mut self, at: usize) -> bool {
        let feed = &mut self.feeds[at];
        match self.history.task(feed.segment) {
            Some(Task::Stop) => {
                self.feeds.remove(at);
                return true;
            }
            Some(Task::AskProgress) => feed.asks_progress = true,
            None => {}
        }
        if feed.next > self.last {
            let asks = std::mem::take(&mut feed.asks_progress);
            if asks {
                self.history.progress(feed.segment, header(self.last));
            }
            return asks;
        }
        let events = events(feed.next);
        feed.next += 1;
        if !events.is_empty() {
            self.history.push(feed.segment, header(self.last), events);
        }
        true
    }

    /// Runs until nothing more happens.
    fn settle(&mut self) {
        loop {
            let mut moved = false;
            for at in 0..self.watchers.len() {
                while self.read(at) {
                    moved = true;
                }
            }
            for at in (0..self.feeds.len()).rev() {
                moved |= self.feed(at);
            }
            if !moved {
                return;
            }
        }
    }
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => Just(Step::Write),
        1 => (0_i64..30).prop_map(Step::Join),
        6 => any::<usize>().prop_map(Step::Read),
        6 => any::<usize>().prop_map(Step::Feed),
        1 => any::<usize>().prop_map(Step::DropOldest),
        1 => any::<usize>().prop_map(Step::Leave),
    ]
}

proptest! {
    #[test]
    fn every_watcher_gets_each_event_once_and_in_order(steps in prop::collection::vec(step(), 0..300)) {
        let mut world = World::default();
        for step in &steps {
            world.run(step);
        }
        world.settle();
        for watcher in &world.watchers {
            let expected: Vec<(i64, i64)> =
                (watcher.first..=world.last).flat_map(events).map(|event| place(&event)).collect();
            let found = &watcher.found[..];
            prop_assert!(expected.starts_with(found), "{found:?} of {expected:?}");
            if watcher.follower.is_some() {
                prop_assert_eq!(found.len(), expected.len());
            }
        }
        let stay = world.watchers.iter().filter(|watcher| watcher.follower.is_some()).count();
        prop_assert_eq!(world.history.followers, stay);
        // However they began, in the end they share one watch.
        prop_assert_eq!(world.history.growing(), usize::from(stay > 0));
        for at in 0..world.watchers.len() {
            world.run(&Step::Leave(at));
        }
        prop_assert!(world.history.segments.is_empty());
    }
}

/// Two watches that both dropped what everybody had read once began at the same revision.
#[test]
fn watchers_that_have_read_everything_share_one_watch() {
    let mut world = World::default();
    let writes = |count| std::iter::repeat_n(Step::Write, count);
    let steps = writes(13)
        .chain([Step::Join(1)])
        .chain(writes(3))
        .chain([Step::Join(5)]);
    for step in steps {
        world.run(&step);
    }
    world.settle();
    assert_eq!(world.history.growing(), 1);
}

#[test]
fn progress_reaches_only_those_who_want_it() {
    let mut history = History::default();
    let (wants, other) = (Arc::<Inbox>::default(), Arc::<Inbox>::default());
    let mut followers = [history.follow(5), history.follow(5)];
    let mut segment = None;
    for (follower, inbox) in followers.iter_mut().zip([&wants, &other]) {
        let subscription = Subscription {
            inbox: inbox.clone(),
            watch: 7,
            wants_progress: Arc::ptr_eq(inbox, &wants),
            asks_progress: false,
        };
        if let Read::Missing(id) = history.read(follower, 1, || subscription) {
            segment = Some(id);
        }
    }
    history.progress(segment.expect("the first begins it"), header(9));
    assert_eq!(wants.pop(), Some((7, Notice::Progress(header(9)))));
    assert_eq!(other.pop(), None);
}

#[test]
fn the_end_of_a_watch_reaches_those_who_wait() {
    let mut history = History::default();
    let inbox = Arc::<Inbox>::default();
    let mut follower = history.follow(5);
    let subscription = Subscription {
        inbox: inbox.clone(),
        watch: 7,
        wants_progress: false,
        asks_progress: false,
    };
    let Read::Missing(segment) = history.read(&mut follower, 1, || subscription) else {
        panic!("there are no events yet");
    };
    history.end(segment, &End::Compacted(9));
    assert_eq!(inbox.pop(), Some((7, Notice::Ended(End::Compacted(9)))));
    assert_eq!(history.task(segment), Some(Task::Stop));
    history.leave(follower);
    assert_eq!(history.followers, 0);
}
