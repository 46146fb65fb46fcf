//! The directory of a cluster, and its ports. The ports never change, because members know each
//! other by them.
//!
//! Each member has three of ten consecutive ports: the first for clients, the second for the other
//! members (a relay listens there), and the third for itself, behind the relay. This process keeps
//! the second ones open as long as it runs, so two clusters never share ports.

use std::fs::{self, File, TryLockError};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::UpError;
use crate::options::Options;

/// The file that marks the directory of a cluster.
const PLAN: &str = "up.json";
/// The ports that are tried for new clusters, and their distances.
const FIRST_PORT: u16 = 2_379;
const LAST_PORT: u16 = 9_000;
const BETWEEN_CLUSTERS: usize = 100;
const BETWEEN_MEMBERS: u16 = 10;
const MEMBERS: usize = 3;

/// The settings that a cluster keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Plan {
    members: usize,
    port: u16,
}

/// The ports of one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ports {
    /// The port for clients.
    pub(crate) client: u16,
    /// The port for the other members, where the relay listens.
    pub(crate) peer: u16,
    /// The port on which the member listens for the relay.
    pub(crate) behind: u16,
}

/// The directory and the ports of a running cluster.
#[derive(Debug)]
pub(crate) struct Place {
    pub(crate) folder: PathBuf,
    pub(crate) ports: Vec<Ports>,
    /// The relays' listeners on the peer ports, in the order of the members.
    pub(crate) relays: Vec<TcpListener>,
    is_temporary: bool,
    /// The lock on the plan, held while the cluster runs.
    _plan: File,
}

impl Place {
    /// Opens the cluster in the directory, or creates a new one.
    ///
    /// # Errors
    /// If the directory has other files, the cluster is already running, or its ports are taken.
    pub(crate) fn open(options: &Options) -> Result<Place, UpError> {
        let temporary = || std::env::temp_dir().join(format!("tenet-up-{}", std::process::id()));
        let folder = options.data_dir.clone().unwrap_or_else(temporary);
        let at = |error| UpError::File {
            path: folder.clone(),
            error,
        };
        fs::create_dir_all(&folder).map_err(at)?;
        let path = folder.join(PLAN);
        if !path.exists() && fs::read_dir(&folder).map_err(at)?.next().is_some() {
            return Err(UpError::Foreign(folder));
        }
        let opened = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path);
        let mut file = opened.map_err(at)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(UpError::Runs(folder)),
            Err(TryLockError::Error(error)) => return Err(at(error)),
        }
        let mut text = String::new();
        file.read_to_string(&mut text).map_err(at)?;
        let (plan, relays) = if text.is_empty() {
            let (plan, relays) = begin(options)?;
            let text = serde_json::to_string(&plan).unwrap_or_default();
            file.write_all(text.as_bytes()).map_err(at)?;
            (plan, relays)
        } else {
            let plan = serde_json::from_str(&text);
            let plan: Plan = plan.map_err(|error| UpError::Plan { path, error })?;
            refuse_differences(plan, options, &folder)?;
            (plan, take(plan)?)
        };
        Ok(Place {
            ports: ports(plan),
            relays,
            is_temporary: options.data_dir.is_none(),
            folder,
            _plan: file,
        })
    }

    /// Deletes a temporary directory.
    pub(crate) fn close(self) {
        if self.is_temporary {
            // Errors are ignored, because the system cleans up its directory for temporary files.
            let _ = fs::remove_dir_all(&self.folder);
        }
    }
}

fn refuse_differences(plan: Plan, options: &Options, folder: &Path) -> Result<(), UpError> {
    let asked = [
        ("--members", plan.members, options.members),
        ("--port", plan.port.into(), options.port.map(usize::from)),
    ];
    for (flag, there, asked) in asked {
        if let Some(asked) = asked.filter(|asked| *asked != there) {
            return Err(UpError::Differs {
                path: folder.to_owned(),
                flag,
                there,
                asked,
            });
        }
    }
    Ok(())
}

/// A plan whose ports are free, with the listeners of the relays.
fn begin(options: &Options) -> Result<(Plan, Vec<TcpListener>), UpError> {
    let members = options.members.unwrap_or(MEMBERS);
    let plan = |port| Plan { members, port };
    if let Some(port) = options.port {
        return Ok((plan(port), take(plan(port))?));
    }
    (FIRST_PORT..LAST_PORT)
        .step_by(BETWEEN_CLUSTERS)
        .find_map(|port| Some((plan(port), take(plan(port)).ok()?)))
        .ok_or(UpError::NoPorts(FIRST_PORT))
}

fn ports(plan: Plan) -> Vec<Ports> {
    let firsts = (plan.port..).step_by(BETWEEN_MEMBERS.into());
    let own = |first| Ports {
        client: first,
        peer: first + 1,
        behind: first + 2,
    };
    firsts.take(plan.members).map(own).collect()
}

/// Listens on the ports of the relays, and checks that the others are free.
fn take(plan: Plan) -> Result<Vec<TcpListener>, UpError> {
    let listen = |port: u16, at: usize| {
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|_| UpError::Port {
            port,
            member: at + 1,
            owner: tenet_process::listener(port),
        })
    };
    let ports = ports(plan).into_iter().enumerate();
    ports
        .map(|(at, ports)| {
            let relay = listen(ports.peer, at)?;
            listen(ports.client, at)?;
            listen(ports.behind, at)?;
            Ok(relay)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;

    /// Keeps tests from taking the ports that another one has just released.
    static PORTS: Mutex<()> = Mutex::new(());

    fn options(folder: &Path) -> Options {
        Options {
            members: None,
            data_dir: Some(folder.to_owned()),
            port: None,
            flags: Vec::new(),
        }
    }

    fn refusal(options: &Options) -> String {
        Place::open(options).unwrap_err().to_string()
    }

    #[test]
    fn a_directory_keeps_its_ports_and_two_clusters_share_none() {
        let _alone = PORTS.lock();
        let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let first = Place::open(&options(one.path())).unwrap();
        let other = Place::open(&options(two.path())).unwrap();
        assert!(first.ports.iter().all(|ports| !other.ports.contains(ports)));
        let refused = refusal(&options(one.path()));
        assert!(refused.contains("is already running"), "{refused}");
        let before = first.ports.clone();
        drop(first);
        let again = Place::open(&options(one.path())).unwrap();
        assert_eq!(again.ports, before);
        assert_eq!(again.ports.len(), 3);
    }

    #[test]
    fn conflicts_are_errors_that_name_the_cause() {
        let _alone = PORTS.lock();
        let folder = tempfile::tempdir().unwrap();
        let mut asked = options(folder.path());
        let place = Place::open(&asked).unwrap();
        let port = place.ports[1].client;
        drop(place);
        let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
        let refused = refusal(&asked);
        assert!(
            refused.contains(&format!("port {port} is taken")),
            "{refused}"
        );
        assert!(
            refused.contains(&format!("pid {}", std::process::id())),
            "{refused}"
        );
        drop(taken);
        asked.members = Some(5);
        let refused = refusal(&asked);
        assert!(refused.contains("--members 3, not 5"), "{refused}");
        fs::remove_file(folder.path().join(PLAN)).unwrap();
        fs::write(folder.path().join("letter"), "x").unwrap();
        let refused = refusal(&asked);
        assert!(refused.contains("is not empty"), "{refused}");
    }
}
