//! Runs a load: connects, warms up, measures.
//!
//! Each worker thread has a single-threaded runtime with its own connections and clients, so no
//! call crosses threads. The phases are jobs for the workers. Between two phases no call is
//! running, and the CPU time of the processes is read then.

use std::collections::BTreeMap;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use hdrhistogram::Histogram;
use tenet_process::{Memory, Process};

use crate::BenchError;
use crate::describe::Describe;
use crate::gateway;
use crate::login;
use crate::options::{Common, Load};
use crate::pace::{Extent, Pace};
use crate::progress::Progress;
use crate::wire::{CallError, Connection};
use crate::workload::Workload;

/// The longest latency that is recorded: one hour. Longer ones count as this.
const LATENCY_NS_MAX: u64 = 3_600_000_000_000;
/// The significant decimal digits of a latency.
const LATENCY_DIGITS: u8 = 3;

/// What the clients of a phase measured.
#[derive(Debug)]
pub(crate) struct Tally {
    pub(crate) latency_ns: Histogram<u64>,
    pub(crate) errors: BTreeMap<String, u64>,
    /// The responses in each second since the start of the phase.
    pub(crate) answers_by_second: Vec<u64>,
}

impl Default for Tally {
    fn default() -> Tally {
        Tally::new()
    }
}

impl Tally {
    /// An empty tally.
    pub(crate) fn new() -> Tally {
        Tally {
            latency_ns: Histogram::new_with_bounds(1, LATENCY_NS_MAX, LATENCY_DIGITS)
                .expect("the bounds are constant and in order"),
            errors: BTreeMap::new(),
            answers_by_second: Vec::new(),
        }
    }

    /// Records a response to an operation that was due at `due`, in a phase that began at `start`.
    pub(crate) fn answered(&mut self, start: Instant, due: Instant) {
        self.answered_at(start, due, Instant::now());
    }

    /// Like [`Tally::answered`], for a caller that has read the clock.
    pub(crate) fn answered_at(&mut self, start: Instant, due: Instant, now: Instant) {
        let latency = now.saturating_duration_since(due).as_nanos();
        self.latency_ns
            .saturating_record(u64::try_from(latency).unwrap_or(u64::MAX));
        let second = now.saturating_duration_since(start).as_secs() as usize;
        if self.answers_by_second.len() <= second {
            self.answers_by_second.resize(second + 1, 0);
        }
        self.answers_by_second[second] += 1;
    }

    /// Records an error.
    pub(crate) fn failed(&mut self, error: &CallError) {
        *self.errors.entry(error.to_string()).or_default() += 1;
    }

    /// The number of errors.
    pub(crate) fn error_count(&self) -> u64 {
        self.errors.values().sum()
    }

    fn merge(&mut self, other: &Tally) {
        self.latency_ns
            .add(&other.latency_ns)
            .expect("all tallies have the same bounds");
        for (text, count) in &other.errors {
            *self.errors.entry(text.clone()).or_default() += count;
        }
        let seconds = self
            .answers_by_second
            .len()
            .max(other.answers_by_second.len());
        self.answers_by_second.resize(seconds, 0);
        for (sum, count) in self
            .answers_by_second
            .iter_mut()
            .zip(&other.answers_by_second)
        {
            *sum += count;
        }
    }
}

/// The results of the measured phase.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) tally: Tally,
    pub(crate) elapsed: Duration,
    pub(crate) client_cpu_us: Option<u64>,
    pub(crate) server: Option<ServerUse>,
    /// Further results, by name.
    pub(crate) findings: Vec<(&'static str, f64)>,
}

/// The server's resources in the measured phase.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ServerUse {
    pub(crate) cpu_us: u64,
    pub(crate) memory: Memory,
}

impl ServerUse {
    /// The sum for two processes.
    fn and(&self, other: &ServerUse) -> ServerUse {
        ServerUse {
            cpu_us: self.cpu_us + other.cpu_us,
            memory: Memory {
                resident_kib: self.memory.resident_kib + other.memory.resident_kib,
                resident_peak_kib: self.memory.resident_peak_kib + other.memory.resident_peak_kib,
            },
        }
    }
}

/// Reads the CPU time of client and server around a phase.
pub(crate) struct Meter {
    /// The server's processes, with their CPU time at the start.
    server: Vec<(Process, u64)>,
    started: Instant,
    client_cpu_us: Option<u64>,
}

impl Meter {
    /// Starts to measure this process, and the server if the ids of its processes are given.
    pub(crate) fn start(server_ids: &[String]) -> Result<Meter, BenchError> {
        let mut server = Vec::new();
        for id in server_ids {
            let process = id.parse().ok().and_then(Process::with_id);
            let started = process.and_then(|process| process.cpu_us().map(|us| (process, us)));
            server.push(started.ok_or_else(|| BenchError::NoProcess(id.clone()))?);
        }
        Ok(Meter {
            client_cpu_us: Process::own().and_then(|own| own.cpu_us()),
            started: Instant::now(),
            server,
        })
    }

    /// Ends the measurement.
    pub(crate) fn stop(self, tally: Tally) -> Outcome {
        let elapsed = self.started.elapsed();
        let uses = self.server.iter().map(|(process, cpu_us)| {
            Some(ServerUse {
                cpu_us: process.cpu_us()?.saturating_sub(*cpu_us),
                memory: process.memory()?,
            })
        });
        let server = uses.reduce(|one, other| Some(one?.and(&other?))).flatten();
        let own_cpu_us = Process::own().and_then(|own| own.cpu_us());
        Outcome {
            tally,
            elapsed,
            client_cpu_us: own_cpu_us
                .zip(self.client_cpu_us)
                .map(|(now, then)| now.saturating_sub(then)),
            server,
            findings: Vec::new(),
        }
    }
}

/// Runs the load of the options.
pub(crate) fn run(load: &Load) -> Result<Outcome, BenchError> {
    let began = Instant::now();
    let workload = load.workload().map_err(BenchError::Options)?;
    let workers = Workers::start(load, &workload)?;
    if !load.warm_up.is_zero() {
        let progress = Progress::start("warm-up", load.common.quiet);
        // So generators that start together measure the same time, also if one of them logs in.
        let left = load.warm_up - began.elapsed().min(load.warm_up / 2);
        workers.phase(load, Extent::Time(left), &progress);
    }
    let progress = Progress::start(load.operation(), load.common.quiet);
    let meter = Meter::start(&load.common.server_pids)?;
    let tally = workers.phase(load, load.extent, &progress);
    Ok(meter.stop(tally))
}

/// The worker threads, which are connected and wait for jobs.
struct Workers {
    jobs: Vec<mpsc::Sender<Arc<Pace>>>,
    tallies: mpsc::Receiver<Tally>,
}

impl Workers {
    fn start(load: &Load, workload: &Workload) -> Result<Workers, BenchError> {
        let (tallies_in, tallies) = mpsc::channel();
        let (ready_in, ready) = mpsc::channel();
        let mut jobs = Vec::new();
        for worker in 0..load.threads {
            let (jobs_in, own_jobs) = mpsc::channel();
            jobs.push(jobs_in);
            let worker = Worker {
                common: load.common.clone(),
                connections: load.connections_of(worker),
                clients: load.clients_of(worker),
                workload: workload.clone(),
            };
            let (ready_in, tallies_in) = (ready_in.clone(), tallies_in.clone());
            thread::Builder::new()
                .name("bench-worker".into())
                .spawn(move || worker.serve(&ready_in, &own_jobs, &tallies_in))
                .map_err(BenchError::Runtime)?;
        }
        for _ in 0..load.threads {
            ready
                .recv()
                .expect("a worker reports that it is ready before it ends")?;
        }
        Ok(Workers { jobs, tallies })
    }

    /// Runs a phase on all workers, and sums up their results.
    fn phase(&self, load: &Load, extent: Extent, progress: &Progress) -> Tally {
        let pace = Arc::new(Pace::start(extent, load.rate, load.clients));
        let driver = thread::spawn({
            let pace = Arc::clone(&pace);
            move || pace.drive()
        });
        for jobs in &self.jobs {
            jobs.send(Arc::clone(&pace))
                .expect("a worker waits for jobs until its sender is dropped");
        }
        let mut sum = Tally::new();
        let mut outstanding = self.jobs.len();
        while outstanding > 0 {
            match self.tallies.recv_timeout(progress.interval()) {
                Ok(tally) => {
                    sum.merge(&tally);
                    outstanding -= 1;
                }
                Err(RecvTimeoutError::Timeout) => progress.show(&pace),
                Err(RecvTimeoutError::Disconnected) => unreachable!("workers outlive their jobs"),
            }
        }
        driver.join().expect("the pace does not panic");
        sum
    }
}

/// The configuration of a worker thread.
struct Worker {
    common: Common,
    /// The numbers of its connections.
    connections: Vec<usize>,
    clients: usize,
    workload: Workload,
}

impl Worker {
    fn serve(
        self,
        ready: &mpsc::Sender<Result<(), BenchError>>,
        jobs: &mpsc::Receiver<Arc<Pace>>,
        tallies: &mpsc::Sender<Tally>,
    ) {
        let runtime = match tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
        {
            Ok(runtime) => runtime,
            Err(error) => {
                let _ = ready.send(Err(BenchError::Runtime(error)));
                return;
            }
        };
        let connections = match runtime.block_on(self.connect()) {
            Ok(connections) => connections,
            Err(error) => {
                let _ = ready.send(Err(error));
                return;
            }
        };
        let _ = ready.send(Ok(()));
        for pace in jobs {
            let tally = runtime.block_on(self.phase(&connections, &pace));
            if tallies.send(tally).is_err() {
                return;
            }
        }
    }

    async fn connect(&self) -> Result<Vec<Line>, BenchError> {
        let mut lines = Vec::with_capacity(self.connections.len());
        for number in &self.connections {
            lines.push(if self.workload.is_json() {
                let endpoint = self.common.endpoint(*number);
                let opened = gateway::Line::open(endpoint).await;
                Line::Json(opened.map_err(|source| BenchError::Connect {
                    endpoint: endpoint.to_owned(),
                    source,
                })?)
            } else {
                Line::Grpc(login::connect(&self.common, *number, self.workload.path()).await?)
            });
        }
        Ok(lines)
    }

    async fn phase(&self, connections: &[Line], pace: &Arc<Pace>) -> Tally {
        let tally = Arc::new(Mutex::new(Tally::new()));
        let clients: Vec<_> = (0..self.clients)
            .map(|client| {
                tokio::spawn(client_loop(
                    connections[client % connections.len()].clone(),
                    self.workload.clone(),
                    Arc::clone(pace),
                    Arc::clone(&tally),
                ))
            })
            .collect();
        for client in clients {
            client.await.expect("a client does not panic");
        }
        Arc::into_inner(tally)
            .expect("all clients have ended")
            .into_inner()
            .expect("a client does not panic")
    }
}

/// A connection of either protocol.
#[derive(Clone)]
enum Line {
    Grpc(Connection),
    Json(gateway::Line),
}

impl Line {
    async fn call(&mut self, request: Bytes) -> Result<usize, CallError> {
        match self {
            Line::Grpc(connection) => connection.call(request).await,
            Line::Json(line) => line.call(&request).await,
        }
    }
}

/// Runs one operation at a time until the phase ends or the connection is lost.
async fn client_loop(
    mut connection: Line,
    workload: Workload,
    pace: Arc<Pace>,
    tally: Arc<Mutex<Tally>>,
) {
    while let Some(ticket) = pace.next().await {
        let answer = connection.call(workload.request(ticket.operation)).await;
        let mut tally = tally.lock().expect("a client does not panic");
        match answer {
            Ok(_) => tally.answered(pace.started(), ticket.due),
            Err(error) => {
                tally.failed(&error);
                if !error.leaves_connection_usable() {
                    return;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::empty_server;
    use crate::options::{self, Command};
    use std::assert_matches;
    use std::ffi::OsString;

    /// Runs a command line with an empty server in this process.
    fn run_on_empty_server(line: &str) -> Result<Outcome, BenchError> {
        let address = empty_server::start();
        let line = format!("bench {line} --quiet --warm-up 0s --endpoints {address}");
        match options::parse(line.split(' ').skip(1).map(OsString::from).collect()) {
            Ok(Command::Load(load)) => run(&load),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn every_operation_is_counted_once() {
        for line in [
            "put --total 300 --conns 3 --clients 20 --threads 2",
            "range --total 300 --clients 2 --consistency s",
            "put --total 300 --clients 5 --rate 3000",
        ] {
            let outcome = run_on_empty_server(line).unwrap();
            assert_eq!(outcome.tally.latency_ns.len(), 300, "{line}");
            assert_eq!(
                outcome.tally.answers_by_second.iter().sum::<u64>(),
                300,
                "{line}"
            );
            assert_eq!(outcome.tally.errors, BTreeMap::new(), "{line}");
        }
    }

    #[test]
    fn logins_fail_on_a_server_without_users() {
        let refused = run_on_empty_server("put --user ann:x --total 5").unwrap_err();
        assert_matches!(refused, BenchError::Login(_));
    }

    #[test]
    fn a_duration_ends_the_run() {
        let outcome = run_on_empty_server("put --duration 100ms").unwrap();
        assert!(outcome.tally.latency_ns.len() > 10);
        assert!(outcome.elapsed >= Duration::from_millis(100));
    }

    #[test]
    fn an_unknown_method_is_an_error_that_keeps_the_connection() {
        let endpoint = empty_server::start().to_string();
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        let error = runtime
            .block_on(async {
                let mut connection = Connection::open(&endpoint, "/etcdserverpb.KV/Txn").await?;
                connection.call(vec![0; 5].into()).await
            })
            .unwrap_err();
        assert!(error.to_string().starts_with("code 12"), "{error}");
        assert!(error.leaves_connection_usable());
    }

    #[test]
    fn a_missing_server_is_named_in_the_error() {
        let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = free.local_addr().unwrap().to_string();
        drop(free);
        let line = format!("bench put --quiet --endpoints {address}");
        let Ok(Command::Load(load)) =
            options::parse(line.split(' ').skip(1).map(OsString::from).collect())
        else {
            panic!("{line}");
        };
        let error = run(&load).unwrap_err().to_string();
        assert!(error.contains(&address), "{error}");
    }

    #[test]
    fn tallies_merge_by_second_and_by_error() {
        let start = Instant::now();
        let mut one = Tally::new();
        one.answered_at(start, start, start + Duration::from_secs(2));
        one.failed(&CallError::Protocol("x".into()));
        let mut two = Tally::new();
        two.failed(&CallError::Protocol("x".into()));
        two.answered_at(start, start, start + Duration::from_secs(2));
        two.merge(&one);
        assert_eq!(two.answers_by_second, [0, 0, 2]);
        let mut three = Tally::new();
        three.answered_at(start, start, start);
        two.merge(&three);
        assert_eq!(two.answers_by_second.iter().sum::<u64>(), 3);
        assert_eq!(two.error_count(), 2);
        assert_eq!(two.latency_ns.len(), 3);
        assert!(two.latency_ns.max() >= 1_990_000_000);
    }
}
