//! The metrics of calls: those of go-grpc-middleware, and those that etcd adds.
//!
//! A call changes a dozen counters. Each thread has its own, which a scrape adds up: shared ones would move
//! between the caches of the cores for every call.

use super::Page;
use crate::{Description, Method, StepTimes, code_name};
use parking_lot::RwLock;
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;
use tenet_base::counters::{Counter, Histogram, doubling};
use tenet_base::limits;
use thread_local::ThreadLocal;

/// The bounds of `grpc_server_handling_seconds`, in seconds.
const HANDLING_SECONDS: &[f64] = &[
    0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
];

/// The bounds of `etcd_server_request_duration_seconds`.
static REQUEST_SECONDS: [f64; 14] = doubling(0.001);

/// The bounds of `tenet_write_step_duration_seconds`.
static STEP_SECONDS: [f64; 16] = doubling(0.0001);

/// The number of codes in gRPC.
const CODES: usize = 17;

/// The metrics of all calls.
#[derive(Debug)]
pub struct CallMetrics {
    tallies: ThreadLocal<Tally>,
    is_extensive: bool,
    /// Calls by `client-api-version`.
    pub client_versions: ClientVersions,
}

/// The counters of the calls that began on one thread, or their sum.
#[derive(Debug)]
#[repr(align(128))] // Those of two threads never share a cache line.
pub(crate) struct Tally {
    methods: Vec<MethodCounters>,
    /// Transactions that only read.
    read_txns: RequestSeconds,
    /// Bytes of decoded requests.
    pub received_bytes: Counter,
    /// Bytes of encoded responses, before compression.
    pub sent_bytes: Counter,
    pub steps: StepSeconds,
}

/// The counters of one method.
#[derive(Debug)]
pub(crate) struct MethodCounters {
    /// Started calls.
    pub started: Counter,
    /// Received messages.
    pub received: Counter,
    /// Sent messages.
    pub sent: Counter,
    /// Ended calls, by code.
    pub handled: [Counter; CODES],
    /// Their durations, with `--metrics extensive`.
    pub seconds: Option<Histogram>,
    /// The durations of unary calls until the result is known.
    requests: RequestSeconds,
}

impl MethodCounters {
    fn new(is_extensive: bool) -> MethodCounters {
        MethodCounters {
            started: Counter::new(),
            received: Counter::new(),
            sent: Counter::new(),
            handled: [const { Counter::new() }; CODES],
            seconds: is_extensive.then(|| Histogram::new(HANDLING_SECONDS)),
            requests: RequestSeconds::new(),
        }
    }

    fn add(&self, other: &MethodCounters) {
        for (sum, part) in self.handled.iter().zip(&other.handled) {
            sum.add(part.get());
        }
        self.sent.add(other.sent.get());
        self.received.add(other.received.get());
        self.started.add(other.started.get());
        if let (Some(sum), Some(part)) = (&self.seconds, &other.seconds) {
            sum.add(part);
        }
        self.requests.add(&other.requests);
    }
}

/// The durations of requests, by whether they succeeded.
#[derive(Debug)]
pub(crate) struct RequestSeconds {
    failed: Histogram,
    succeeded: Histogram,
}

impl RequestSeconds {
    fn new() -> RequestSeconds {
        RequestSeconds {
            failed: Histogram::new(&REQUEST_SECONDS),
            succeeded: Histogram::new(&REQUEST_SECONDS),
        }
    }

    pub(crate) fn record(&self, succeeded: bool, took: Duration) {
        let histogram = if succeeded {
            &self.succeeded
        } else {
            &self.failed
        };
        histogram.record(took.as_secs_f64());
    }

    fn add(&self, other: &RequestSeconds) {
        self.failed.add(&other.failed);
        self.succeeded.add(&other.succeeded);
    }

    fn collect(&self, page: &mut Page, request: &str) {
        for (success, histogram) in [("false", &self.failed), ("true", &self.succeeded)] {
            if histogram.cumulative().1 > 0 {
                let name = "etcd_server_request_duration_seconds";
                let help = "Duration of requests of clients.";
                let labels = [("success", success), ("type", request)];
                page.histogram(name, help, &labels, histogram);
            }
        }
    }
}

/// The durations of the steps of writes.
#[derive(Debug)]
pub(crate) struct StepSeconds([Histogram; 3]);

impl StepSeconds {
    fn new() -> StepSeconds {
        StepSeconds([(); 3].map(|()| Histogram::new(&STEP_SECONDS)))
    }

    pub(crate) fn record(&self, steps: &StepTimes) {
        for (histogram, took) in self.0.iter().zip(steps.in_order()) {
            histogram.record_doubling(took);
        }
    }

    fn collect(&self, page: &mut Page) {
        for (step, histogram) in StepTimes::NAMES.iter().zip(&self.0) {
            let name = "tenet_write_step_duration_seconds";
            let help = "Duration of each step of a write of a client.";
            page.histogram(name, help, &[("step", step)], histogram);
        }
    }
}

impl CallMetrics {
    /// Creates the metrics. `extensive` adds a histogram of durations.
    #[must_use]
    pub fn new(extensive: bool) -> CallMetrics {
        CallMetrics {
            tallies: ThreadLocal::new(),
            is_extensive: extensive,
            client_versions: ClientVersions::default(),
        }
    }

    /// The counters for a call that begins on this thread. It may use them on any other.
    #[inline]
    pub(crate) fn tally(&self) -> &Tally {
        self.tallies.get_or(|| Tally::new(self.is_extensive))
    }

    /// Writes the metrics to the page.
    pub fn collect(&self, page: &mut Page) {
        let sum = Tally::new(self.is_extensive);
        self.tallies.iter().for_each(|tally| sum.add(tally));
        sum.collect(page);
        self.client_versions.collect(page);
    }
}

impl Tally {
    fn new(is_extensive: bool) -> Tally {
        Tally {
            methods: Vec::from_iter(Method::all().map(|_| MethodCounters::new(is_extensive))),
            read_txns: RequestSeconds::new(),
            received_bytes: Counter::new(),
            sent_bytes: Counter::new(),
            steps: StepSeconds::new(),
        }
    }

    fn add(&self, other: &Tally) {
        for (sum, part) in self.methods.iter().zip(&other.methods) {
            sum.add(part);
        }
        self.read_txns.add(&other.read_txns);
        self.received_bytes.add(other.received_bytes.get());
        self.sent_bytes.add(other.sent_bytes.get());
        for (sum, part) in self.steps.0.iter().zip(&other.steps.0) {
            sum.add(part);
        }
    }

    /// The counters of a method.
    pub(crate) fn method(&self, method: Method) -> &MethodCounters {
        &self.methods[method as usize]
    }

    /// The durations of the requests of a method.
    pub(crate) fn requests<'a>(
        &'a self,
        method: &'a MethodCounters,
        only_reads: bool,
    ) -> &'a RequestSeconds {
        if only_reads {
            &self.read_txns
        } else {
            &method.requests
        }
    }

    fn collect(&self, page: &mut Page) {
        page.counter(
            "etcd_network_client_grpc_received_bytes_total",
            "Bytes of decoded requests from clients.",
            self.received_bytes.get(),
        );
        page.counter(
            "etcd_network_client_grpc_sent_bytes_total",
            "Bytes of responses to clients before compression.",
            self.sent_bytes.get(),
        );
        for ((_, row), counters) in Method::all().zip(&self.methods) {
            if let Some(request) = request_type(row) {
                counters.requests.collect(page, &request);
            }
        }
        self.read_txns.collect(page, "ReadonlyTxn");
        self.steps.collect(page);
        let mut rows: Vec<_> = Method::all()
            .map(|(_, row)| row)
            .zip(&self.methods)
            .filter(|(row, counters)| is_shown_at_zero(row) || counters.started.get() > 0)
            .collect();
        rows.sort_by_key(|(row, _)| (row.name, row.service));
        type Pick = fn(&MethodCounters) -> &Counter;
        let plain: [(&str, &str, Pick); 3] = [
            ("grpc_server_started_total", "Calls started.", |counters| {
                &counters.started
            }),
            (
                "grpc_server_msg_received_total",
                "Messages received in calls.",
                |c| &c.received,
            ),
            (
                "grpc_server_msg_sent_total",
                "Messages sent in calls.",
                |counters| &counters.sent,
            ),
        ];
        for (name, help, pick) in plain {
            let mut out = page.counters(name, help);
            for (row, counters) in &rows {
                out.row(&labels(row), pick(counters).get() as f64);
            }
        }
        let mut codes: Vec<usize> = (0..CODES).collect();
        codes.sort_by_key(|code| code_name(*code));
        let mut out = page.counters("grpc_server_handled_total", "Calls completed, by code.");
        for code in codes {
            for (row, counters) in &rows {
                let [method, service, kind] = labels(row);
                let labels = [("grpc_code", code_name(code)), method, service, kind];
                out.row(&labels, counters.handled[code].get() as f64);
            }
        }
        for (row, counters) in &rows {
            if let Some(seconds) = counters
                .seconds
                .as_ref()
                .filter(|_| counters.started.get() > 0)
            {
                let name = "grpc_server_handling_seconds";
                page.histogram(name, "Duration of calls.", &labels(row), seconds);
            }
        }
    }
}

/// etcd's name of the requests of a method in `etcd_server_request_duration_seconds`; `None` if it
/// does not measure them.
fn request_type(row: &Description) -> Option<Cow<'static, str>> {
    match (row.service, row.name) {
        ("etcdserverpb.KV", "Compact") => Some("Compaction".into()),
        ("etcdserverpb.KV", name @ ("Range" | "Put" | "DeleteRange" | "Txn"))
        | ("etcdserverpb.Lease", name @ ("LeaseGrant" | "LeaseRevoke"))
        | ("etcdserverpb.Maintenance", name @ "Alarm") => Some(name.into()),
        ("etcdserverpb.Auth", name) if name.starts_with("Auth") => Some(name.into()),
        ("etcdserverpb.Auth", name) => Some(format!("Auth{name}").into()),
        _ => None,
    }
}

fn labels(row: &Description) -> [(&'static str, &'static str); 3] {
    [
        ("grpc_method", row.name),
        ("grpc_service", row.service),
        ("grpc_type", row.kind.name()),
    ]
}

/// Whether a method has series before its first call. etcd registers two services too late for
/// that, and those of the console would add 200 series to every scrape.
fn is_shown_at_zero(row: &Description) -> bool {
    !matches!(
        row.service,
        "v3lockpb.Lock" | "v3electionpb.Election" | "tenetpb.Browse" | "tenetpb.Overview"
    )
}

/// Counts calls by the API version of the client. Clients can send any text, so the number of
/// versions is limited.
#[derive(Debug, Default)]
pub struct ClientVersions {
    versions: RwLock<Vec<(String, Arc<VersionCounters>)>>,
}

/// The counters of one version.
#[derive(Debug, Default)]
pub struct VersionCounters(ThreadLocal<CallsByKind>);

#[derive(Debug, Default)]
#[repr(align(128))] // Those of two threads never share a cache line.
struct CallsByKind {
    unary: Counter,
    stream: Counter,
}

impl VersionCounters {
    #[inline]
    pub(crate) fn count(&self, is_unary: bool) {
        let own = self.0.get_or_default();
        if is_unary { &own.unary } else { &own.stream }.add(1);
    }

    /// The calls of all threads, by their label.
    pub(crate) fn sums(&self) -> [(&'static str, u64); 2] {
        let stream = self.0.iter().map(|one| one.stream.get()).sum();
        let unary = self.0.iter().map(|one| one.unary.get()).sum();
        [("stream", stream), ("unary", unary)]
    }
}

impl ClientVersions {
    /// The counters of a version. Connections cache them.
    pub fn get(&self, version: &str) -> Arc<VersionCounters> {
        let find = |versions: &[(String, Arc<VersionCounters>)], version: &str| {
            versions
                .iter()
                .find(|(name, _)| name == version)
                .map(|(_, found)| found.clone())
        };
        if let Some(found) = find(&self.versions.read(), version) {
            return found;
        }
        let mut versions = self.versions.write();
        let name = if versions.len() < limits::CLIENT_VERSIONS_MAX {
            version
        } else {
            "other"
        };
        find(&versions, name).unwrap_or_else(|| {
            let counters = Arc::new(VersionCounters::default());
            versions.push((name.to_owned(), counters.clone()));
            counters
        })
    }

    fn collect(&self, page: &mut Page) {
        let mut versions = self.versions.read().clone();
        versions.sort_by(|a, b| a.0.cmp(&b.0));
        if versions.is_empty() {
            return;
        }
        let name = "etcd_server_client_requests_total";
        let mut rows = page.counters(name, "Calls by the API version of the client.");
        for (version, counters) in versions {
            for (kind, count) in counters.sums() {
                if count > 0 {
                    let labels = [("client_api_version", version.as_str()), ("type", kind)];
                    rows.row(&labels, count as f64);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_methods_but_lock_election_and_console_start_at_zero() {
        let metrics = CallMetrics::new(false);
        let mut page = Page::new();
        metrics.collect(&mut page);
        let text = page.print();
        let count = |start: &str| text.lines().filter(|line| line.starts_with(start)).count();
        // Two methods of Lock, five of Election, eight of Browse and seven of Overview.
        let shown = Method::all().count() - 22;
        assert_eq!(count("grpc_server_started_total{"), shown);
        assert_eq!(count("grpc_server_handled_total{"), shown * CODES);
        assert!(text.contains(
            "grpc_server_handled_total{grpc_code=\"Canceled\",grpc_method=\"Watch\",\
             grpc_service=\"etcdserverpb.Watch\",grpc_type=\"bidi_stream\"} 0\n"
        ));
        assert!(!text.contains("grpc_server_handling_seconds"));
        assert!(!text.contains("Campaign"));
    }

    #[test]
    fn a_scrape_is_the_same_whether_one_thread_or_several_have_counted() {
        fn count(metrics: &CallMetrics, number: u32) {
            let (tally, took) = (metrics.tally(), Duration::from_millis(1 << number));
            let (counters, amount) = (tally.method(Method::KvTxn), u64::from(number));
            counters.started.add(amount);
            counters.received.add(2 * amount);
            counters.sent.add(3 * amount);
            counters.handled[1].add(4 * amount);
            tally.received_bytes.add(5 * amount);
            tally.sent_bytes.add(6 * amount);
            counters.seconds.as_ref().unwrap().record(0.5);
            for (only_reads, succeeded) in [(false, false), (false, true), (true, true)] {
                tally.requests(counters, only_reads).record(succeeded, took);
            }
            let [propose, commit, apply] = [took, 2 * took, 3 * took];
            tally.steps.record(&StepTimes {
                propose,
                commit,
                apply,
            });
            metrics.client_versions.get("3.7").count(number > 1);
        }
        let (alone, shared) = (CallMetrics::new(true), CallMetrics::new(true));
        (1..=3).for_each(|number| count(&alone, number));
        let mut expected = Page::new();
        alone.tally().collect(&mut expected);
        alone.client_versions.collect(&mut expected);
        // A thread that has ended leaves its counters to the next.
        count(&shared, 2);
        for number in [1, 3] {
            std::thread::scope(|scope| scope.spawn(|| count(&shared, number)).join()).unwrap();
        }
        assert!(shared.tallies.iter().count() > 1);
        let mut page = Page::new();
        shared.collect(&mut page);
        assert_eq!(page.print(), expected.print());
    }

    #[test]
    fn client_versions_are_counted_apart_up_to_a_limit() {
        let versions = ClientVersions::default();
        for n in 0..limits::CLIENT_VERSIONS_MAX + 10 {
            versions.get(&n.to_string()).count(true);
        }
        versions.get("0").count(false);
        let mut page = Page::new();
        versions.collect(&mut page);
        let text = page.print();
        let shown = text.lines().filter(|line| !line.starts_with('#')).count();
        assert_eq!(shown, limits::CLIENT_VERSIONS_MAX + 2);
        assert!(text.contains("{client_api_version=\"other\",type=\"unary\"} 10\n"));
    }
}
