//! Estimates which directories, users and clients make most requests.
//!
//! Only some calls are looked at, so that the others cost nothing measurable: each stands for itself
//! and for those of its connection since the last one. How many are passed over follows from the
//! load, so with few requests the numbers are exact. Memory is bounded by [`Busiest`].

mod busiest;
mod request;

pub(crate) use busiest::Busiest;
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::ops::AddAssign;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tenet_base::directory::directory_of;
use tenet_base::world::{Rng, SplitMix64};
use tokio::time::Instant;

use crate::Call;
use bytes::Bytes;

/// Bytes at the beginning of a key that count for its directory.
const ACTIVITY_NAME_BYTES_MAX: usize = 256;
/// Parts of a key that make a directory, in counts of requests and bytes.
pub(crate) const DIRECTORY_DEPTH_MAX: usize = 4;

/// Calls looked at in a second, about.
const LOOKS_PER_SECOND: f64 = 1_000.0;
/// How often the share of calls that are looked at is adjusted.
const ADJUSTED_EVERY: Duration = Duration::from_millis(100);
/// The numbers cover the last one or two of these.
const WINDOW: Duration = Duration::from_secs(5);

/// Numbers of requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Requests {
    pub reads: u64,
    pub writes: u64,
}

impl Requests {
    pub(crate) fn total(self) -> u64 {
        self.reads + self.writes
    }
}

impl AddAssign for Requests {
    fn add_assign(&mut self, other: Requests) {
        self.reads += other.reads;
        self.writes += other.writes;
    }
}

/// Counts the calls of a connection that were not looked at. Only the task of the connection uses
/// it, so plain loads and stores are enough.
#[derive(Debug, Default)]
pub(crate) struct PassedOver {
    calls: AtomicU32,
    /// At this number of calls the next one is looked at.
    until: AtomicU32,
}

/// What the clients of this member do.
#[derive(Debug)]
pub(crate) struct Activity {
    /// On average one of so many calls is looked at.
    one_of: AtomicU32,
    seen: Mutex<Seen>,
}

#[derive(Debug)]
struct Seen {
    rng: SplitMix64,
    looks: u32,
    adjusted: Instant,
    before: Window,
    now: Window,
}

/// What was seen in one period.
#[derive(Clone, Debug)]
pub(crate) struct Window {
    pub since: Instant,
    pub requests: Requests,
    /// By depth, beginning with 1.
    pub directories: [Busiest; DIRECTORY_DEPTH_MAX],
    pub users: Busiest,
    pub clients: Busiest,
}

impl Window {
    fn new(since: Instant) -> Window {
        Window {
            since,
            requests: Requests::default(),
            directories: std::array::from_fn(|_| Busiest::default()),
            users: Busiest::default(),
            clients: Busiest::default(),
        }
    }

    fn add(&mut self, other: &Window) {
        self.requests += other.requests;
        let own = self.directories.iter_mut();
        own.zip(&other.directories)
            .for_each(|(own, other)| own.merge(other));
        self.users.merge(&other.users);
        self.clients.merge(&other.clients);
    }
}

impl Default for Activity {
    fn default() -> Self {
        let now = Instant::now();
        Activity {
            one_of: AtomicU32::new(1),
            seen: Mutex::new(Seen {
                rng: SplitMix64::new(0),
                looks: 0,
                adjusted: now,
                before: Window::new(now),
                now: Window::new(now),
            }),
        }
    }
}

impl Activity {
    /// Whether a call is looked at, and for how many it stands then.
    #[inline]
    pub(crate) fn looks_at(&self, call: &Call) -> Option<u32> {
        let passed_over = &call.caller.passed_over;
        let calls = passed_over.calls.load(Ordering::Relaxed) + 1;
        let until = passed_over.until.load(Ordering::Relaxed);
        // After the load has fallen, the number drawn before may be too high.
        if calls < until && calls < 2 * self.one_of.load(Ordering::Relaxed) {
            passed_over.calls.store(calls, Ordering::Relaxed);
            return None;
        }
        Some(calls)
    }

    /// Records a call that is looked at.
    #[cold]
    pub(crate) fn look(
        &self,
        call: &Call,
        stands_for: u32,
        request: &Bytes,
        user: Option<Arc<str>>,
    ) {
        let one_of = self.one_of.load(Ordering::Relaxed);
        let touched = request::touched(call.method, request);
        let client = host_of(&call.caller.address);
        let mut seen = self.seen.lock();
        let until = 1 + seen.rng.below(2 * u64::from(one_of) - 1);
        let passed_over = &call.caller.passed_over;
        passed_over.calls.store(0, Ordering::Relaxed);
        passed_over.until.store(until as u32, Ordering::Relaxed);
        seen.looks += 1;
        seen.renew(&self.one_of, Instant::now());
        let Some((key, writes)) = touched else { return };
        let stands_for = u64::from(stands_for);
        let requests = Requests {
            reads: if writes { 0 } else { stands_for },
            writes: if writes { stands_for } else { 0 },
        };
        let key = &key[..key.len().min(ACTIVITY_NAME_BYTES_MAX)];
        let now = &mut seen.now;
        now.requests += requests;
        for (depth, directories) in (1..).zip(&mut now.directories) {
            directories.add(directory_of(key, depth), requests);
        }
        if let Some(user) = user {
            now.users.add(user.as_bytes(), requests);
        }
        now.clients.add(client.as_bytes(), requests);
    }

    /// What was seen in the last seconds, and the time since its beginning.
    pub(crate) fn latest(&self) -> (Window, Duration) {
        let now = Instant::now();
        let mut seen = self.seen.lock();
        seen.renew(&self.one_of, now);
        let (mut latest, current) = (seen.before.clone(), seen.now.clone());
        // Calls wait for the lock.
        drop(seen);
        latest.add(&current);
        let since = latest.since;
        (latest, now - since)
    }
}

impl Seen {
    /// Adjusts the share of calls that are looked at, and begins a new window if it is time.
    fn renew(&mut self, one_of: &AtomicU32, now: Instant) {
        let elapsed = now - self.adjusted;
        if elapsed >= ADJUSTED_EVERY {
            let per_second = f64::from(self.looks) / elapsed.as_secs_f64();
            let factor = (per_second / LOOKS_PER_SECOND).min(8.0);
            let next = f64::from(one_of.load(Ordering::Relaxed)) * factor;
            one_of.store(next.clamp(1.0, 1e6) as u32, Ordering::Relaxed);
            (self.looks, self.adjusted) = (0, now);
        }
        let age = now - self.now.since;
        if age >= WINDOW {
            self.before = std::mem::replace(&mut self.now, Window::new(now));
        }
        if age >= 2 * WINDOW {
            self.before = Window::new(now - WINDOW);
        }
    }
}

/// The address of a client without its port.
fn host_of(address: &str) -> String {
    match address.parse::<SocketAddr>() {
        Ok(address) => address.ip().to_canonical().to_string(),
        Err(_) => address.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Caller, Method, Origin};
    use prost::Message as _;
    use tenet_proto::etcdserverpb::{PutRequest, RangeRequest};

    fn call(method: Method, client: &str) -> Call {
        let mut call = Call::of_server(method, Origin::Client);
        call.caller = Arc::new(Caller::new(client.to_owned(), None, false));
        call
    }

    fn put(key: &'static str) -> Bytes {
        let request = PutRequest {
            key: Bytes::from_static(key.as_bytes()),
            ..PutRequest::default()
        };
        request.encode_to_vec().into()
    }

    /// Makes a call, and returns whether it was looked at.
    fn make(activity: &Activity, call: &Call, request: &Bytes) -> bool {
        let stands_for = activity.looks_at(call);
        if let Some(stands_for) = stands_for {
            activity.look(call, stands_for, request, Some("ann".into()));
        }
        stands_for.is_some()
    }

    fn writes_of(busiest: &Busiest, name: &str) -> u64 {
        let mut names = busiest.iter();
        let found = names.find(|(found, _)| *found == name.as_bytes());
        found.map_or(0, |(_, requests)| requests.writes)
    }

    #[tokio::test(start_paused = true)]
    async fn few_requests_are_counted_exactly() {
        let activity = Activity::default();
        let (writer, reader) = (
            call(Method::KvPut, "10.0.0.1:5"),
            call(Method::KvRange, "[::1]:6"),
        );
        let range = RangeRequest {
            key: Bytes::from_static(b"/a/b/"),
            ..RangeRequest::default()
        };
        for _ in 0..30 {
            make(&activity, &writer, &put("/a/b/c"));
            make(&activity, &reader, &range.encode_to_vec().into());
            make(&activity, &call(Method::LeaseGrant, "x"), &Bytes::new());
        }
        let (latest, _) = activity.latest();
        let all = Requests {
            reads: 30,
            writes: 30,
        };
        assert_eq!(latest.requests, all);
        let found: Vec<_> = latest.directories[1].iter().collect();
        assert_eq!(found, [(&b"/a/b/"[..], all)]);
        assert_eq!(writes_of(&latest.users, "ann"), 30);
        assert_eq!(writes_of(&latest.clients, "10.0.0.1"), 30);
        tokio::time::advance(3 * WINDOW).await;
        assert_eq!(activity.latest().0.requests, Requests::default());
    }

    #[tokio::test(start_paused = true)]
    async fn many_requests_are_estimated_from_few() {
        let activity = Activity::default();
        let callers = ["10.0.0.1:1", "10.0.0.2:2"].map(|client| call(Method::KvPut, client));
        let (often, seldom) = (put("/often/x"), put("/seldom/x"));
        let mut looks = 0;
        for millisecond in 0..4_000 {
            for number in 0..50 {
                let request = if number % 5 == 0 { &seldom } else { &often };
                let call = &callers[(millisecond + number) % 2];
                looks += u32::from(make(&activity, call, request));
            }
            tokio::time::advance(Duration::from_millis(1)).await;
        }
        assert!(looks < 10_000, "{looks} of 200,000 calls were looked at");
        let (latest, _) = activity.latest();
        let near = |found: u64, expected: u64| found.abs_diff(expected) < expected / 10;
        assert!(near(latest.requests.writes, 200_000), "{latest:?}");
        let directories = &latest.directories[0];
        assert!(
            near(writes_of(directories, "/often/"), 160_000),
            "{latest:?}"
        );
        assert!(
            near(writes_of(directories, "/seldom/"), 40_000),
            "{latest:?}"
        );
        assert!(
            near(writes_of(&latest.clients, "10.0.0.1"), 100_000),
            "{latest:?}"
        );
    }
}
