//! The TCP gateway: forwards each connection to a member that accepts it.
//!
//! As in etcd, members are chosen by the priority and weight of their SRV records, or in turns. One
//! that does not accept a connection rests, and is tried again after a while. Nothing here knows
//! what runs over a connection.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use tenet_base::sizes::CLIENT_CONNECT_TIMEOUT_MS;
use tenet_cli::go::GoDuration;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

/// A member behind the gateway.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The host name or IP address, without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
    /// Members with the lowest number are used while any of them accepts connections.
    pub priority: u16,
    /// The share of the connections among members with the same priority; 0 for an equal share.
    pub weight: u16,
}

impl std::fmt::Display for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// The gateway.
#[derive(Debug)]
pub struct Gateway {
    members: Vec<Member>,
    /// How long a member rests (`--retry-delay`).
    rest: Duration,
    turns: AtomicUsize,
}

#[derive(Debug)]
struct Member {
    target: Target,
    rests: AtomicBool,
}

/// Pause after a connection could not be accepted, usually because the process is out of file
/// descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

impl Gateway {
    /// A gateway to these members.
    #[must_use]
    pub fn new(targets: Vec<Target>, rest: Duration) -> Arc<Gateway> {
        let member = |target| Member {
            target,
            rests: AtomicBool::new(false),
        };
        Arc::new(Gateway {
            members: targets.into_iter().map(member).collect(),
            rest,
            turns: AtomicUsize::new(0),
        })
    }

    /// Forwards the connections of a listener. Never completes.
    pub async fn run(self: Arc<Self>, listener: TcpListener) {
        tokio::spawn(self.clone().wake_members());
        loop {
            match listener.accept().await {
                Ok((client, _)) => {
                    tokio::spawn(self.clone().forward(client));
                }
                Err(error) => {
                    tracing::warn!(%error, "failed to accept a connection; retrying after a pause");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    /// Forwards a connection. It is closed if no member accepts it.
    async fn forward(self: Arc<Self>, mut client: TcpStream) {
        while let Some(member) = self.pick(random()) {
            match member.connect().await {
                Ok(mut stream) => {
                    let _ = (client.set_nodelay(true), stream.set_nodelay(true));
                    // The ends notice a broken connection themselves.
                    let _ = copy_bidirectional(&mut client, &mut stream).await;
                    return;
                }
                Err(error) => {
                    member.rests.store(true, Ordering::Relaxed);
                    tracing::warn!(
                        address = %member.target,
                        interval = %shown(self.rest),
                        error,
                        "deactivated endpoint"
                    );
                }
            }
        }
    }

    /// The member for the next connection. `chance` decides between members with weights.
    fn pick(&self, chance: u64) -> Option<&Member> {
        let awake = || {
            let members = self.members.iter();
            members.filter(|member| !member.rests.load(Ordering::Relaxed))
        };
        let best = awake().map(|member| member.target.priority).min()?;
        let candidates: Vec<&Member> = awake()
            .filter(|member| member.target.priority == best)
            .collect();
        let weights = candidates
            .iter()
            .map(|member| u64::from(member.target.weight));
        let total: u64 = weights.sum();
        if total == 0 {
            let turn = self.turns.fetch_add(1, Ordering::Relaxed);
            return Some(candidates[turn % candidates.len()]);
        }
        let mut left = chance % total;
        candidates.into_iter().find(|member| {
            let weight = u64::from(member.target.weight);
            let is_chosen = left < weight;
            left = left.saturating_sub(weight);
            is_chosen
        })
    }

    /// Tries members that rest, from time to time.
    async fn wake_members(self: Arc<Self>) {
        loop {
            tokio::time::sleep(self.rest).await;
            let members = self.members.iter();
            for member in members.filter(|member| member.rests.load(Ordering::Relaxed)) {
                match member.connect().await {
                    Ok(_) => {
                        member.rests.store(false, Ordering::Relaxed);
                        tracing::info!(address = %member.target, "activated");
                    }
                    Err(error) => tracing::warn!(
                        address = %member.target,
                        interval = %shown(self.rest),
                        error,
                        "failed to activate endpoint (stay inactive for another interval)"
                    ),
                }
            }
        }
    }
}

impl Member {
    async fn connect(&self) -> Result<TcpStream, String> {
        let connecting = tenet_dial::connect(&self.target.host, self.target.port);
        let patience = Duration::from_millis(CLIENT_CONNECT_TIMEOUT_MS);
        match tokio::time::timeout(patience, connecting).await {
            Ok(connected) => connected.map_err(|error| error.to_string()),
            Err(_) => Err("timed out".to_owned()),
        }
    }
}

fn shown(duration: Duration) -> GoDuration {
    GoDuration(i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX))
}

/// Every `RandomState` has its own keys, which is random enough to spread connections.
fn random() -> u64 {
    RandomState::new().hash_one(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    fn target(port: u16, priority: u16, weight: u16) -> Target {
        Target {
            host: "127.0.0.1".to_owned(),
            port,
            priority,
            weight,
        }
    }

    fn picked(gateway: &Gateway, chances: std::ops::Range<u64>) -> Vec<u16> {
        let picked = chances.filter_map(|chance| gateway.pick(chance));
        picked.map(|member| member.target.port).collect()
    }

    #[test]
    fn members_are_chosen_by_priority_then_weight_then_in_turns() {
        let rest = Duration::from_secs(60);
        let equal = Gateway::new(vec![target(1, 0, 0), target(2, 0, 0)], rest);
        assert_eq!(picked(&equal, 0..4), [1, 2, 1, 2]);
        let weighted = vec![target(1, 5, 1), target(2, 5, 3), target(3, 9, 0)];
        let weighted = Gateway::new(weighted, rest);
        assert_eq!(picked(&weighted, 0..5), [1, 2, 2, 2, 1]);
        for member in &weighted.members[..2] {
            member.rests.store(true, Ordering::Relaxed);
        }
        assert_eq!(picked(&weighted, 0..2), [3, 3]);
        weighted.members[2].rests.store(true, Ordering::Relaxed);
        assert!(weighted.pick(0).is_none());
    }

    /// Connects through the gateway, and returns what the member behind it sends.
    async fn greeting(address: std::net::SocketAddr) -> String {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).await.unwrap();
        text
    }

    #[tokio::test]
    async fn a_member_that_is_gone_rests_until_it_is_back() {
        let member = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let behind = member.local_addr().unwrap();
        drop(member);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let targets = vec![target(behind.port(), 0, 0)];
        let gateway = Gateway::new(targets, Duration::from_millis(10));
        tokio::spawn(gateway.run(listener));
        assert_eq!(greeting(address).await, "", "the connection is closed");
        let member = TcpListener::bind(behind).await.unwrap();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = member.accept().await {
                let _ = stream.write_all(b"hello").await;
            }
        });
        let back = async { while greeting(address).await != "hello" {} };
        tokio::time::timeout(Duration::from_secs(10), back)
            .await
            .expect("the member is used again");
    }
}
