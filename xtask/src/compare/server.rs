//! Starts, restarts and stops the measured servers, each on its own core, with a new directory on
//! the disk of the repository.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{process, thread};

use super::measure::Bench;
use super::relay::Relay;
use super::watched::Cgroup;
use crate::Failure;
use crate::repo::Repo;

/// The core of the server.
pub(super) const SERVER_CORE: &str = "0";
/// The core of the load generator.
pub(super) const CLIENT_CORE: &str = "1";
/// How long a server may take to become healthy, also one that gets 10 GB from its leader.
const START_TIMEOUT: Duration = Duration::from_secs(1_200);
/// How long a server may take to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// The kinds of measured servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Tenet,
    /// Tenet at an earlier commit.
    Earlier,
    Etcd,
    /// The empty server of the load generator.
    Floor,
    /// A store with another protocol, by its name. Only the group `others` can start it.
    Other(&'static str),
}

impl Kind {
    /// The name in files and tables.
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Tenet => "tenet",
            Kind::Earlier => "earlier",
            Kind::Etcd => "etcd",
            Kind::Floor => "floor",
            Kind::Other(name) => name,
        }
    }
}

/// A server program.
#[derive(Clone, Debug)]
pub(super) struct Contender {
    pub(super) kind: Kind,
    command: Vec<String>,
    core: &'static str,
    has_tls: bool,
    /// What is added to a round trip between members.
    distance: Option<Duration>,
    is_in_memory: bool,
}

/// A running server. Dropping it stops the process and deletes its directory.
pub(super) struct Server {
    command: Command,
    pub(super) kind: Kind,
    child: Child,
    folder: PathBuf,
    pub(super) endpoint: String,
    /// The endpoint for the load generator.
    pub(super) load_endpoint: String,
    pub(super) cgroup: Option<Cgroup>,
    _relay: Option<Arc<Relay>>,
}

/// The name and ports of a member, and its cluster.
struct Place {
    name: String,
    client: u16,
    peer: u16,
    /// The way to that port, if it is far away.
    relay: Option<Arc<Relay>>,
    has_tls: bool,
    /// All members, in the form of `--initial-cluster`.
    cluster: String,
}

/// How a server is ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// With SIGTERM.
    Stop,
    /// With SIGKILL.
    Kill,
}

impl Contender {
    /// A program that is started with these words.
    pub(super) fn new(kind: Kind, command: Vec<String>) -> Contender {
        Contender {
            kind,
            command,
            core: SERVER_CORE,
            has_tls: false,
            distance: None,
            is_in_memory: false,
        }
    }

    /// The same program on the core of the clients.
    pub(super) fn beside_clients(self) -> Contender {
        Contender {
            core: CLIENT_CORE,
            ..self
        }
    }

    /// The same program with TLS for its peers and for the load generator.
    pub(super) fn with_tls(&self) -> Contender {
        Contender {
            has_tls: true,
            ..self.with_flags("--auto-tls --peer-auto-tls")
        }
    }

    /// The same program with members that are a round trip apart.
    pub(super) fn apart(&self, round_trip: Duration) -> Contender {
        Contender {
            distance: Some(round_trip),
            ..self.clone()
        }
    }

    /// The same program with its directory in memory, in place of a disk of its own.
    pub(super) fn in_memory(&self) -> Contender {
        Contender {
            is_in_memory: true,
            ..self.clone()
        }
    }

    /// The same program with more flags.
    pub(super) fn with_flags(&self, flags: &str) -> Contender {
        let mut with = self.clone();
        with.command
            .extend(flags.split_whitespace().map(str::to_owned));
        with
    }

    /// The path of the program.
    pub(super) fn program(&self) -> &str {
        &self.command[0]
    }

    /// Starts the server, and waits until it is healthy.
    pub(super) fn start(&self, repo: &Repo) -> Result<Server, Failure> {
        self.start_in(repo, None)
    }

    /// Like [`Contender::start`], but in a memory cgroup.
    pub(super) fn start_in(&self, repo: &Repo, cgroup: Option<Cgroup>) -> Result<Server, Failure> {
        let mut server = self.launch(repo, &self.places(1)?[0], cgroup)?;
        server.wait_until_ready()?;
        Ok(server)
    }

    /// Starts a cluster with this many members, all on the server's core, and waits until all are
    /// healthy.
    pub(super) fn start_members(&self, repo: &Repo, count: usize) -> Result<Vec<Server>, Failure> {
        let launched = self
            .places(count)?
            .iter()
            .map(|place| self.launch(repo, place, None))
            .collect::<Result<Vec<_>, _>>();
        let mut members = launched?;
        for member in &mut members {
            member.wait_until_ready()?;
        }
        Ok(members)
    }

    /// Adds a learner to the cluster of a server, and waits until it has caught up.
    pub(super) fn add_learner(
        &self,
        repo: &Repo,
        to: &Server,
        bench: &Bench,
    ) -> Result<Server, Failure> {
        let mut place = self.places(2)?.remove(1);
        let (name, peer) = (&place.name, place.advertised_url());
        let add = format!("member add {name} --learner --peer-urls {peer}");
        let added = bench.client(to, &add)?;
        let cluster = added
            .lines()
            .find_map(|line| line.strip_prefix("ETCD_INITIAL_CLUSTER="));
        place.cluster = cluster.unwrap_or_default().replace('"', "");
        // Its warnings say why it does not catch up.
        let mut joining = self.with_flags("--initial-cluster-state=existing --log-level=warn");
        // In a real cluster it takes no CPU time from the leader. Here its threads would leave the
        // leader's worker too little while they replay the log.
        let nice = ["nice", "-n", "10"].map(str::to_owned);
        joining.command.splice(..0, nice);
        let mut learner = joining.launch(repo, &place, None)?;
        learner.wait_until_ready()?;
        Ok(learner)
    }

    fn launch(
        &self,
        repo: &Repo,
        place: &Place,
        cgroup: Option<Cgroup>,
    ) -> Result<Server, Failure> {
        let name = format!("{}-{}-{}", self.kind.name(), process::id(), place.client);
        let folder = match self.is_in_memory {
            true => Path::new("/dev/shm").join(name),
            false => repo.path("target/compare").join(name),
        };
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder).map_err(|source| Failure::File {
            path: folder.display().to_string(),
            source,
        })?;
        let endpoint = format!("127.0.0.1:{}", place.client);
        let mut command = pinned(self.core, cgroup.as_ref());
        command.args(&self.command).stdin(Stdio::null());
        let has_level = self
            .command
            .iter()
            .any(|word| word.starts_with("--log-level"));
        match self.kind {
            Kind::Floor => command.args(["floor", "--threads", "1", "--listen", &endpoint]),
            Kind::Tenet | Kind::Earlier | Kind::Etcd => command
                .args(flags(place))
                .args((!has_level).then_some("--log-level=error"))
                .arg("--data-dir")
                .arg(folder.join("data")),
            Kind::Other(name) => unreachable!("{name} is started by interop/others"),
        };
        let child = launch(&mut command, &folder)?;
        Ok(Server {
            command,
            kind: self.kind,
            child,
            folder,
            load_endpoint: match self.has_tls {
                true => place.url(place.client),
                false => endpoint.clone(),
            },
            endpoint,
            cgroup,
            _relay: place.relay.clone(),
        })
    }

    /// Names and free ports for the members of a new cluster.
    fn places(&self, count: usize) -> Result<Vec<Place>, Failure> {
        let (mut places, mut reserved) = (Vec::new(), Vec::new());
        for number in 0..count {
            let peer = free_port(&mut reserved)?;
            let relay = self.distance.map(|far| Relay::start(peer, far)).transpose();
            let relay = relay.map_err(|source| Failure::Text(format!("no relay: {source}")))?;
            places.push(Place {
                name: format!("m{number}"),
                client: free_port(&mut reserved)?,
                peer,
                relay: relay.map(Arc::new),
                has_tls: self.has_tls,
                cluster: String::new(),
            });
        }
        let urls = places
            .iter()
            .map(|place| format!("{}={}", place.name, place.advertised_url()));
        let cluster = urls.collect::<Vec<_>>().join(",");
        for place in &mut places {
            place.cluster.clone_from(&cluster);
        }
        Ok(places)
    }
}

impl Place {
    fn advertised_url(&self) -> String {
        self.url(self.relay.as_ref().map_or(self.peer, |relay| relay.port))
    }

    fn url(&self, port: u16) -> String {
        let scheme = if self.has_tls { "https" } else { "http" };
        format!("{scheme}://127.0.0.1:{port}")
    }
}

/// A command that starts a program on a core, and in a cgroup if there is one. Each program
/// in the chain replaces itself with the next.
fn pinned(core: &str, cgroup: Option<&Cgroup>) -> Command {
    let taskset = ["taskset", "-c", core];
    let Some(cgroup) = cgroup else {
        let mut command = Command::new(taskset[0]);
        command.args(&taskset[1..]);
        return command;
    };
    let mut command = Command::new("sh");
    command
        .args(["-c", "echo $$ > \"$0\" && exec \"$@\""])
        .arg(cgroup.procs_file())
        .args(taskset);
    command
}

fn launch(command: &mut Command, folder: &Path) -> Result<Child, Failure> {
    let log = File::create(folder.join("log")).map_err(|source| Failure::File {
        path: folder.display().to_string(),
        source,
    })?;
    let spawned = command.stdout(Stdio::null()).stderr(log).spawn();
    spawned.map_err(|source| Failure::Program {
        program: format!("{command:?}"),
        source,
    })
}

/// The flags, which are the same for both servers.
fn flags(place: &Place) -> Vec<String> {
    let (mut client, peer) = (place.url(place.client), place.url(place.peer));
    if place.has_tls {
        // Health and metrics are read without TLS, from the same port.
        client += &format!(",http://127.0.0.1:{}", place.client);
    }
    vec![
        format!("--name={}", place.name),
        // A million keys exceed the default quota.
        "--quota-backend-bytes=34359738368".into(),
        format!("--listen-client-urls={client}"),
        format!("--advertise-client-urls={client}"),
        format!("--listen-peer-urls={peer}"),
        format!("--initial-advertise-peer-urls={}", place.advertised_url()),
        format!("--initial-cluster={}", place.cluster),
    ]
}

impl Server {
    /// The id of the server's process, since the programs that start it replace themselves.
    pub(super) fn process_id(&self) -> u32 {
        self.child.id()
    }

    /// Waits until it is healthy, which takes a linearizable read.
    pub(super) fn wait_until_ready(&mut self) -> Result<(), Failure> {
        let (kind, deadline) = (self.kind, Instant::now() + START_TIMEOUT);
        while Instant::now() < deadline {
            let ready = match kind {
                Kind::Floor | Kind::Other(_) => TcpStream::connect(&self.endpoint).is_ok(),
                Kind::Tenet | Kind::Earlier | Kind::Etcd => is_healthy(&self.endpoint),
            };
            if ready {
                return Ok(());
            }
            if let Ok(Some(status)) = self.child.try_wait() {
                return Err(Failure::Text(format!(
                    "{} ended during its start with {status}: {}",
                    kind.name(),
                    self.log()
                )));
            }
            thread::sleep(Duration::from_millis(50));
        }
        Err(Failure::Text(format!(
            "{} was not healthy within {START_TIMEOUT:?}: {}",
            kind.name(),
            self.log()
        )))
    }

    fn log(&self) -> String {
        fs::read_to_string(self.folder.join("log")).unwrap_or_default()
    }

    /// The flags with which a restore makes the same member.
    pub(super) fn founding_flags(&self) -> impl Iterator<Item = &str> {
        let words = self.command.get_args().filter_map(|word| word.to_str());
        words.filter(|word| word.starts_with("--name=") || word.starts_with("--initial-"))
    }

    /// Gives the server the core of the clients as well, from its next start on.
    pub(super) fn allow_both_cores(&mut self) {
        let cores = format!("{SERVER_CORE},{CLIENT_CORE}");
        let mut command = pinned(&cores, self.cgroup.as_ref());
        let pinning_words = command.get_args().len();
        command.args(self.command.get_args().skip(pinning_words));
        command.stdin(Stdio::null());
        self.command = command;
    }

    /// Starts the server again with the same data. Returns once it accepts connections, which may
    /// be before it responds.
    pub(super) fn start_again(&mut self) -> Result<(), Failure> {
        self.child = launch(&mut self.command, &self.folder)?;
        while TcpStream::connect(&self.endpoint).is_err() {
            if let Ok(Some(status)) = self.child.try_wait() {
                return Err(Failure::Text(format!(
                    "{} ended during its restart with {status}: {}",
                    self.kind.name(),
                    self.log()
                )));
            }
            thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }

    /// Ends the process.
    pub(super) fn end(&mut self, how: End) {
        match how {
            End::Stop => self.stop(),
            End::Kill => {
                let _ = self.child.kill();
                let _ = self.child.wait();
            }
        }
    }

    /// The syncs of its WAL so far; not a number if it does not say.
    pub(super) fn wal_syncs(&self) -> f64 {
        self.metric("etcd_disk_wal_fsync_duration_seconds_count")
            .unwrap_or(f64::NAN)
    }

    /// The leader changes that it has seen so far.
    pub(super) fn leader_changes(&self) -> f64 {
        self.metric("etcd_server_leader_changes_seen_total")
            .unwrap_or(f64::NAN)
    }

    /// Its watchers that read the history to catch up.
    pub(super) fn lagging_watchers(&self) -> f64 {
        self.metric("etcd_debugging_mvcc_slow_watcher_total")
            .unwrap_or(f64::NAN)
    }

    /// The compactions that it has finished since its start.
    pub(super) fn compactions(&self) -> f64 {
        self.metric("etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count")
            .unwrap_or(0.0)
    }

    pub(super) fn is_leader(&self) -> bool {
        self.metric("etcd_server_is_leader")
            .is_some_and(|is| is > 0.0)
    }

    fn metric(&self, name: &str) -> Option<f64> {
        let metrics = page(&self.endpoint, "/metrics").unwrap_or_default();
        let mut values = metrics
            .lines()
            .filter_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        values.next()?.parse().ok()
    }

    /// The directory with the member's data.
    pub(super) fn data(&self) -> PathBuf {
        self.folder.join("data/member")
    }

    /// Sends SIGTERM, and waits for the end of the process.
    fn stop(&mut self) {
        // Its id may be that of another process by now.
        if let Ok(Some(_)) = self.child.try_wait() {
            return;
        }
        let _ = Command::new("kill")
            .arg(self.child.id().to_string())
            .status();
        let deadline = Instant::now() + STOP_TIMEOUT;
        while Instant::now() < deadline {
            if matches!(self.child.try_wait(), Ok(Some(_)) | Err(_)) {
                return;
            }
            thread::sleep(Duration::from_millis(20));
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop();
        let _ = fs::remove_dir_all(&self.folder);
    }
}

/// Whether `GET /health` reports a healthy server.
fn is_healthy(endpoint: &str) -> bool {
    page(endpoint, "/health").is_ok_and(|page| page.contains("\"health\":\"true\""))
}

/// The response to a GET request, with its headers.
fn page(endpoint: &str, path: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(endpoint)?;
    stream.set_read_timeout(Some(Duration::from_secs(1)))?;
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}

/// A port that is free once `reserved` is dropped. Until then the system does not offer it again.
fn free_port(reserved: &mut Vec<TcpListener>) -> Result<u16, Failure> {
    let failure = |source| Failure::Text(format!("no free port: {source}"));
    let listener = TcpListener::bind("127.0.0.1:0").map_err(failure)?;
    let port = listener.local_addr().map_err(failure)?.port();
    reserved.push(listener);
    Ok(port)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// The system draws ports at random. Unless they are reserved, most such clusters get one twice.
    #[test]
    fn no_port_is_given_to_two_members() {
        let (contender, members) = (Contender::new(Kind::Tenet, Vec::new()), 100);
        for _ in 0..20 {
            let places = contender.places(members).unwrap();
            let ports = places.iter().flat_map(|place| [place.client, place.peer]);
            assert_eq!(BTreeSet::from_iter(ports).len(), 2 * members);
        }
    }
}
