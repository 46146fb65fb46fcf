//! Starts and ends members of Tenet or etcd, and reads what they take of the machine.
//!
//! Invariants: both programs get the same flags. A dropped server leaves no process and no file.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{self, Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use super::{Client, SERVER_CORE, output_of, pinned};
use crate::Failure;
use crate::repo::Repo;

/// How long a server may take to become healthy, or to stop.
const PATIENCE: Duration = Duration::from_secs(120);
/// The precision of a measured start.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The unit of CPU times in `/proc`, on every architecture.
const TICK: Duration = Duration::from_millis(10);

/// A server program.
#[derive(Clone)]
pub(crate) struct Program {
    path: PathBuf,
    /// The program that restores a snapshot, and its arguments before `snapshot restore`.
    util: (PathBuf, &'static [&'static str]),
    /// Holds a directory for each running server.
    folder: PathBuf,
    has_tls: bool,
}

/// A running member.
pub(crate) struct Server {
    command: Command,
    child: Child,
    place: Place,
}

/// The name, ports and directory of a member.
struct Place {
    name: String,
    scheme: &'static str,
    client_port: u16,
    peer_port: u16,
    folder: PathBuf,
}

impl Program {
    /// A binary of Tenet.
    pub(crate) fn tenet(repo: &Repo, path: &Path) -> Program {
        Program {
            path: path.to_owned(),
            util: (path.to_owned(), &["util"]),
            folder: repo.path("target/rig"),
            has_tls: false,
        }
    }

    /// The `etcd` and `etcdutl` in a directory.
    pub(crate) fn etcd(repo: &Repo, folder: &Path) -> Program {
        Program {
            util: (folder.join("etcdutl"), &[]),
            ..Program::tenet(repo, &folder.join("etcd"))
        }
    }

    /// The same program with TLS for its peers and for the load generator.
    pub(crate) fn with_tls(&self) -> Program {
        Program {
            has_tls: true,
            ..self.clone()
        }
    }

    /// Starts a new cluster, and waits until all members are healthy.
    pub(crate) fn start<const N: usize>(&self) -> Result<[Server; N], Failure> {
        let places = self.places(N)?;
        let cluster = Vec::from_iter(places.iter().map(Place::member)).join(",");
        let mut members = Vec::new();
        for place in places {
            members.push(self.launch(place, &cluster, "new")?);
        }
        members.iter_mut().try_for_each(Server::await_health)?;
        Ok(std::array::from_fn(|_| members.remove(0)))
    }

    /// Starts a cluster of one member from a snapshot, with its history. Also returns how long the
    /// restore and the start took together.
    pub(crate) fn restore(&self, snapshot: &Path) -> Result<(Server, Duration), Failure> {
        let place = self.places(1)?.remove(0);
        let (cluster, begin) = (place.member(), Instant::now());
        let mut restore = pinned(SERVER_CORE, &self.util.0);
        restore.args(self.util.1).args(["snapshot", "restore"]);
        restore.arg(snapshot).arg("--bump-revision=0");
        output_of(restore.args(place.identity(&cluster)))?;
        let mut server = self.launch(place, &cluster, "new")?;
        server.await_health()?;
        Ok((server, begin.elapsed()))
    }

    /// Adds a learner to the cluster of one member, and waits until it has caught up.
    pub(crate) fn add_learner(&self, to: &Server, client: &Client) -> Result<Server, Failure> {
        let place = self.places(2)?.remove(1);
        let (name, url) = (&place.name, place.url(place.peer_port));
        client.ctl(
            to,
            &format!("member add {name} --learner --peer-urls {url}"),
        )?;
        let cluster = format!("{},{}", to.place.member(), place.member());
        let mut learner = self.launch(place, &cluster, "existing")?;
        learner.await_health()?;
        Ok(learner)
    }

    fn launch(&self, place: Place, cluster: &str, state: &str) -> Result<Server, Failure> {
        let mut command = pinned(SERVER_CORE, &self.path);
        let mut client = place.url(place.client_port);
        if self.has_tls {
            command.args(["--auto-tls", "--peer-auto-tls"]);
            // The health is read without TLS, from the same port.
            client += &format!(",http://127.0.0.1:{}", place.client_port);
        }
        command.args(place.identity(cluster)).args([
            format!("--initial-cluster-state={state}"),
            format!("--listen-client-urls={client}"),
            format!("--advertise-client-urls={client}"),
            format!("--listen-peer-urls={}", place.url(place.peer_port)),
            // Seconds of large puts can exceed the default of 2 GiB.
            format!("--quota-backend-bytes={}", 8_u64 << 30),
            "--log-level=error".to_owned(),
        ]);
        let child = spawn(&mut command, &place.folder)?;
        Ok(Server {
            command,
            child,
            place,
        })
    }

    fn places(&self, count: usize) -> Result<Vec<Place>, Failure> {
        let ports = free_ports(2 * count)
            .map_err(|source| Failure::Text(format!("no free port: {source}")))?;
        let place = |(number, ports): (usize, &[u16])| Place {
            name: format!("m{number}"),
            scheme: if self.has_tls { "https" } else { "http" },
            client_port: ports[0],
            peer_port: ports[1],
            folder: self.folder.join(format!("{}-{}", process::id(), ports[0])),
        };
        Ok(ports.chunks(2).enumerate().map(place).collect())
    }
}

impl Place {
    fn url(&self, port: u16) -> String {
        format!("{}://127.0.0.1:{port}", self.scheme)
    }

    /// The member's entry in `--initial-cluster`.
    fn member(&self) -> String {
        format!("{}={}", self.name, self.url(self.peer_port))
    }

    /// The flags that a restore and a start have in common.
    fn identity(&self, cluster: &str) -> [String; 4] {
        [
            format!("--name={}", self.name),
            format!("--data-dir={}", self.folder.join("data").display()),
            format!("--initial-advertise-peer-urls={}", self.url(self.peer_port)),
            format!("--initial-cluster={cluster}"),
        ]
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.folder);
    }
}

impl Server {
    pub(super) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// The URL for load generators, with TLS if the program has it.
    pub(super) fn url(&self) -> String {
        self.place.url(self.place.client_port)
    }

    /// The host and port for clients without TLS.
    pub(crate) fn address(&self) -> String {
        format!("127.0.0.1:{}", self.place.client_port)
    }

    /// A path on the member's disk that is deleted with the member.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.place.folder.join(name)
    }

    /// Ends the process with SIGKILL.
    pub(crate) fn kill(&mut self) {
        // Both fail only if the process has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Ends the process with SIGTERM.
    pub(crate) fn stop(&mut self) -> Result<(), Failure> {
        output_of(Command::new("kill").arg(self.pid().to_string()))?;
        let begin = Instant::now();
        while let Ok(None) = self.child.try_wait() {
            if begin.elapsed() > PATIENCE {
                return Err(self.failure("did not stop"));
            }
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Starts an ended server again, and returns how long it took to become healthy.
    pub(crate) fn start_again(&mut self) -> Result<Duration, Failure> {
        let begin = Instant::now();
        self.child = spawn(&mut self.command, &self.place.folder)?;
        self.await_health()?;
        Ok(begin.elapsed())
    }

    /// The user and system time of all threads so far.
    pub(crate) fn cpu_time(&self) -> Result<Duration, Failure> {
        self.read_proc("stat", |stat| {
            let mut fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11);
            let mut ticks = || fields.next()?.parse::<u32>().ok();
            Some(TICK * (ticks()? + ticks()?))
        })
    }

    /// The resident memory without mapped files, which are page cache that the kernel can take back.
    pub(crate) fn memory_bytes(&self) -> Result<u64, Failure> {
        self.read_proc("status", |status| {
            let kib = status.split_once("RssAnon:")?.1.split_whitespace().next()?;
            Some(kib.parse::<u64>().ok()? << 10)
        })
    }

    /// The space that the whole data directory takes.
    pub(crate) fn disk_bytes(&self) -> Result<u64, Failure> {
        let data = self.file("data");
        allocated_bytes(&data).map_err(Failure::file(&data))
    }

    fn read_proc<T>(&self, name: &str, parse: fn(&str) -> Option<T>) -> Result<T, Failure> {
        let path = PathBuf::from(format!("/proc/{}/{name}", self.pid()));
        let text = fs::read_to_string(&path).map_err(Failure::file(&path))?;
        parse(&text).ok_or_else(|| self.failure(&format!("has an unreadable {name} in /proc")))
    }

    /// A server is healthy once it serves a linearizable read.
    fn await_health(&mut self) -> Result<(), Failure> {
        let begin = Instant::now();
        while !health(&self.address()).is_ok_and(|page| page.contains(r#""health":"true""#)) {
            if let Ok(Some(status)) = self.child.try_wait() {
                return Err(self.failure(&format!("ended with {status}")));
            }
            if begin.elapsed() > PATIENCE {
                return Err(self.failure("did not become healthy"));
            }
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    fn failure(&self, what: &str) -> Failure {
        let log = fs::read_to_string(self.file("log")).unwrap_or_default();
        Failure::Text(format!("{:?} {what}: {log}", self.command))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

fn spawn(command: &mut Command, folder: &Path) -> Result<Child, Failure> {
    let log = fs::create_dir_all(folder).and_then(|()| File::create(folder.join("log")));
    let log = log.map_err(Failure::file(folder))?;
    let child = command.stdout(Stdio::null()).stderr(log).spawn();
    child.map_err(|source| Failure::Program {
        program: format!("{command:?}"),
        source,
    })
}

fn health(address: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_secs(1)))?;
    stream.write_all(b"GET /health HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut page = String::new();
    stream.read_to_string(&mut page)?;
    Ok(page)
}

fn allocated_bytes(path: &Path) -> io::Result<u64> {
    let metadata = match fs::symlink_metadata(path) {
        // The running server has deleted the file since it was listed.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
        metadata => metadata?,
    };
    if !metadata.is_dir() {
        return Ok(metadata.blocks() * 512);
    }
    let entries = fs::read_dir(path)?;
    entries.map(|entry| allocated_bytes(&entry?.path())).sum()
}

/// All listeners stay open until the last is bound, or the system could offer a port twice.
fn free_ports(count: usize) -> io::Result<Vec<u16>> {
    let listeners = (0..count).map(|_| TcpListener::bind("127.0.0.1:0"));
    let listeners = listeners.collect::<io::Result<Vec<_>>>()?;
    let addresses = listeners.iter().map(TcpListener::local_addr);
    addresses.map(|address| Ok(address?.port())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// The system draws ports at random. Unless they are reserved, most such draws have one twice.
    #[test]
    fn no_port_is_given_twice() {
        for _ in 0..20 {
            assert_eq!(BTreeSet::from_iter(free_ports(200).unwrap()).len(), 200);
        }
    }
}
