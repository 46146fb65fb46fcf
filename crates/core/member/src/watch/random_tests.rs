//! Random histories, watches and readers, checked against the list of all events.

use super::*;

/// A watch as its client sees it.
struct Followed {
    request: WatchCreateRequest,
    /// All wanted events before this revision have arrived.
    next: i64,
    ended: bool,
    /// Events of an unfinished response.
    parts: Vec<Event>,
}

/// A client that checks every response.
struct Reader {
    session: WatchSession,
    watches: BTreeMap<i64, Followed>,
    /// Requests without a response yet, in order.
    asked: Vec<WatchCreateRequest>,
    seen: u64,
    compactions: u64,
    progress: u64,
    /// Pulls that had to wait for the medium.
    waited: u64,
}

impl Reader {
    fn new(world: &World) -> Reader {
        Reader {
            session: world.hub.open(),
            watches: BTreeMap::new(),
            asked: Vec::new(),
            seen: 0,
            compactions: 0,
            progress: 0,
            waited: 0,
        }
    }

    fn pull(&mut self, world: &World, budget_bytes: usize) -> Pulled {
        let mut out = Vec::new();
        let session = &mut self.session;
        let mut pulled = pull_whole(session, budget_bytes, ReadMode::Cached, &mut out);
        if pulled == Pulled::Cold {
            self.waited += 1;
            pulled = pull_whole(session, budget_bytes, ReadMode::Blocking, &mut out);
            assert_ne!(pulled, Pulled::Cold);
        }
        for bytes in out {
            let response = WatchResponse::decode(&bytes[..]).expect("a response");
            assert!(
                bytes.len() < RESPONSE_BYTES_MAX
                    || !response.fragment
                    || response.events.len() == 1
            );
            self.take(world, response);
        }
        pulled
    }

    fn take(&mut self, world: &World, response: WatchResponse) {
        let header = response.header.expect("every response has one");
        let id = response.watch_id;
        if response.created {
            let request = self.asked.remove(0);
            if response.canceled {
                assert_eq!(id, -1);
                return;
            }
            assert!(request.watch_id == 0 || request.watch_id == id);
            let next = match request.start_revision {
                0 => header.revision + 1,
                start => start,
            };
            let followed = Followed {
                request,
                next,
                ended: false,
                parts: Vec::new(),
            };
            assert!(
                self.watches
                    .insert(id, followed)
                    .is_none_or(|before| before.ended)
            );
            return;
        }
        if id == -1 {
            self.progress += 1;
            for watch in self.watches.values_mut().filter(|watch| !watch.ended) {
                watch.check_complete(world, header.revision);
            }
            return;
        }
        let watch = self.watches.get_mut(&id).expect("a watch that was created");
        if watch.ended {
            assert!(response.canceled, "an event after the end");
            return;
        }
        if response.canceled {
            assert!(watch.parts.is_empty());
            if response.compact_revision > 0 {
                self.compactions += 1;
                assert_eq!(header.revision, 0);
                assert!(watch.next < response.compact_revision, "nothing was lost");
                assert!(response.compact_revision <= world.compacted);
            }
            watch.ended = true;
        } else if response.events.is_empty() {
            self.progress += 1;
            assert!(watch.request.progress_notify);
            watch.check_complete(world, header.revision);
        } else {
            self.seen += response.events.len() as u64;
            assert!(watch.request.fragment || !response.fragment);
            watch.parts.extend(response.events);
            if !response.fragment {
                watch.check_parts(world);
            }
        }
    }
}

impl Followed {
    fn wants(&self, event: &Event) -> bool {
        let kv = event.kv.as_ref().expect("always there");
        let request = &self.request;
        let key = if request.key.is_empty() {
            &[0][..]
        } else {
            &request.key[..]
        };
        let covered = match &request.range_end[..] {
            [] => kv.key == key,
            [0] => &kv.key[..] >= key,
            end => &kv.key[..] >= key && &kv.key[..] < end,
        };
        let kinds = [EventType::Put, EventType::Delete];
        let filtered = request
            .filters
            .iter()
            .any(|filter| kinds.get(*filter as usize) == Some(&event.r#type()));
        covered && !filtered
    }

    /// The events that it must have received from `self.next` up to `last`.
    fn due(&self, world: &World, last: i64) -> Vec<Event> {
        let due = world.events.iter().filter(|event| {
            let revision = event.kv.as_ref().expect("always there").mod_revision;
            revision >= self.next && revision <= last && self.wants(event)
        });
        due.cloned().collect()
    }

    /// Checks a complete response: it must have all events that are due up to its last revision.
    fn check_parts(&mut self, world: &World) {
        let found = std::mem::take(&mut self.parts);
        let last = found.last().and_then(|event| event.kv.as_ref());
        let last = last.expect("checked by the caller").mod_revision;
        let mut due = self.due(world, last);
        assert_eq!(
            found.len(),
            due.len(),
            "events up to {last} from {}",
            self.next
        );
        for (found, due) in found.iter().zip(&mut due) {
            if !self.request.prev_kv || found.prev_kv.is_none() {
                let revision = due.kv.as_ref().expect("always there").mod_revision;
                let compacted = revision <= world.compacted;
                assert!(!self.request.prev_kv || due.prev_kv.is_none() || compacted);
                due.prev_kv = None;
            }
            assert_eq!(found, due);
        }
        self.next = last + 1;
    }

    /// Checks a progress response: no event up to `revision` may be missing.
    fn check_complete(&mut self, world: &World, revision: i64) {
        assert!(self.parts.is_empty());
        assert_eq!(
            self.due(world, revision),
            [],
            "progress at {revision} from {}",
            self.next
        );
        self.next = self.next.max(revision + 1);
    }
}

fn key(rng: &mut SplitMix64) -> Bytes {
    let len = 1 + rng.below(2);
    (0..len).map(|_| b"abc"[rng.below(3) as usize]).collect()
}

fn create(rng: &mut SplitMix64, world: &World) -> WatchCreateRequest {
    let now = world.revision();
    WatchCreateRequest {
        key: if rng.below(8) == 0 {
            Bytes::new()
        } else {
            key(rng)
        },
        range_end: match rng.below(4) {
            0 => Bytes::from_static(&[0]),
            1 => key(rng),
            _ => Bytes::new(),
        },
        start_revision: match rng.below(4) {
            0 => 1 + rng.below(now as u64 + 6) as i64,
            1 => (now - 3).max(1) + rng.below(8) as i64,
            _ => 0,
        },
        progress_notify: rng.below(3) == 0,
        filters: [vec![], vec![], vec![0], vec![1], vec![0, 1], vec![9]][rng.below(6) as usize]
            .clone(),
        prev_kv: rng.below(2) == 0,
        watch_id: [0, 0, 3, 9][rng.below(4) as usize],
        fragment: rng.below(2) == 0,
    }
}

fn random_ops(rng: &mut SplitMix64) -> Vec<(Bytes, Option<Bytes>)> {
    let mut ops = BTreeMap::new();
    for _ in 0..1 + rng.below(4) {
        let value = (rng.below(4) > 0).then(|| vec![b'v'; rng.below(90) as usize].into());
        ops.insert(key(rng), value);
    }
    ops.into_iter().collect()
}

fn write_some(world: &mut World, rng: &mut SplitMix64, count: u64) {
    let mut revision = world.revision();
    // Revisions with one change each are routed in runs.
    let ops_max = [1, usize::MAX][rng.below(2) as usize];
    for _ in 0..count {
        let mut ops = random_ops(rng);
        ops.truncate(ops_max);
        let before = world.events.len();
        world.write(revision + 1, &ops);
        revision += i64::from(world.events.len() > before);
        // As in the applier, maintenance runs only after applied changes were passed on.
    }
    if rng.below(8) == 0 {
        world.publish();
        world.flush();
    }
    if rng.below(6) == 0 && revision > world.compacted {
        let span = (revision - world.compacted.max(0)) as u64;
        let at = world.compacted.max(0) + 1 + rng.below(span) as i64;
        world.compact(at);
    }
    world.publish();
    for _ in 0..rng.below(3) {
        if world.state.step_maintenance(200) {
            world.state.publish();
        }
    }
}

fn ask(reader: &mut Reader, world: &World, rng: &mut SplitMix64) {
    if !reader.session.takes_requests() {
        return;
    }
    let request = match rng.below(8) {
        0 => RequestUnion::ProgressRequest(WatchProgressRequest {}),
        1 => {
            let watch_id = [0, 1, 2, 3, 9][rng.below(5) as usize];
            RequestUnion::CancelRequest(WatchCancelRequest { watch_id })
        }
        _ => {
            let request = create(rng, world);
            reader.asked.push(request.clone());
            RequestUnion::CreateRequest(request)
        }
    };
    reader.session.request(
        WatchRequest {
            request_union: Some(request),
        },
        &AuthInfo::Member,
    );
}

/// Runs a random history. Returns the numbers of events, compactions and progress responses that
/// readers saw, and how often they had to wait.
fn run(seed: u64) -> [u64; 4] {
    let mut rng = SplitMix64::new(seed);
    let mut world = World::new(seed);
    world.start_router([0, 5, u64::MAX][seed as usize % 3]);
    let mut readers: Vec<Reader> = (0..3).map(|_| Reader::new(&world)).collect();
    let mut sums = [0; 4];
    for _ in 0..300 {
        let at = rng.below(readers.len() as u64) as usize;
        match rng.below(12) {
            0..4 => {
                let count = 1 + rng.below(5);
                write_some(&mut world, &mut rng, count);
            }
            4 if rng.below(20) == 0 => write_some(&mut world, &mut rng, 1_500),
            // A backlog of many publications.
            4 if rng.below(10) == 0 => (0..100).for_each(|_| write_some(&mut world, &mut rng, 3)),
            4..6 => ask(&mut readers[at], &world, &mut rng),
            6..10 => {
                let budget = [1, 300, 100_000][rng.below(3) as usize];
                readers[at].pull(&world, budget);
            }
            10 => {
                world.now_ms += rng.below(2_500);
                world.hub.tick(world.now_ms);
            }
            _ if rng.below(10) == 0 => {
                let gone = std::mem::replace(&mut readers[at], Reader::new(&world));
                add(&mut sums, &gone);
            }
            _ => world.run_router(),
        }
    }
    world.run_router();
    let last = world.revision();
    for reader in &mut readers {
        while reader.pull(&world, 10_000) == Pulled::Part {}
        for watch in reader.watches.values_mut().filter(|watch| !watch.ended) {
            watch.check_complete(&world, last);
        }
        add(&mut sums, reader);
    }
    assert_eq!(world.hub.counts().lagging, 0);
    assert_eq!(world.hub.counts().waiting, 0);
    drop(readers);
    let counts = world.hub.counts();
    assert_eq!((counts.sessions, counts.watches), (0, 0));
    sums
}

fn add(sums: &mut [u64; 4], reader: &Reader) {
    sums[0] += reader.seen;
    sums[1] += reader.compactions;
    sums[2] += reader.progress;
    sums[3] += reader.waited;
}

#[test]
fn every_watch_gets_its_events_once_in_order_whatever_happens() {
    let mut sums = [0; 4];
    for seed in 0..150 {
        let more = run(seed);
        for (sum, more) in sums.iter_mut().zip(more) {
            *sum += more;
        }
    }
    let [events, compactions, progress, waited] = sums;
    assert!(
        events > 50_000 && compactions > 100 && progress > 200 && waited > 500,
        "too little was tried: {events} events, {compactions} compacted, {progress} progress, \
         {waited} waited for"
    );
}

#[test]
fn a_watch_that_is_not_read_keeps_only_a_cursor() {
    let mut world = World::new(1);
    let mut reader = Reader::new(&world);
    let everything = WatchCreateRequest {
        range_end: Bytes::from_static(&[0]),
        ..WatchCreateRequest::default()
    };
    reader.asked.push(everything.clone());
    reader.session.request(
        WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(everything)),
        },
        &AuthInfo::Member,
    );
    reader.pull(&world, 1_000);
    let mut rng = SplitMix64::new(1);
    write_some(&mut world, &mut rng, 20);
    assert_eq!(world.hub.counts().lagging, 0);
    world.hub.tick(2_000);
    assert_eq!(world.hub.counts().lagging, 0, "not long enough");
    world.hub.tick(4_000);
    assert_eq!(world.hub.counts().lagging, 1);
    for _ in 0..100 {
        write_some(&mut world, &mut rng, 20);
    }
    while reader.pull(&world, 100) == Pulled::Part {}
    let last = world.revision();
    let watch = reader.watches.get_mut(&0).unwrap();
    if !watch.ended {
        watch.check_complete(&world, last);
    }
}
