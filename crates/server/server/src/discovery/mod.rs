//! Finds the members of a new cluster at a discovery service, which is another cluster.
//!
//! An operator has put the size of the new cluster there, under its token. Each member registers
//! itself, and waits until there are enough. The first ones form the cluster.
//!
//! Invariant: what a member has found is the same for all members, since the order of registration
//! decides. Failed requests are repeated with growing pauses, practically for ever, as in etcd.

mod registry;

use crate::config::DiscoveryService;
use crate::log;
use std::time::Duration;
use tenet_base::MemberId;
use tenet_cli::go::{GoDuration, Url};
use tenet_cli::log::{Entry, Level};
use tenet_cli::members::{self, Members};
use tenet_client::proto::{PutRequest, RangeRequest};
use tenet_client::{Client, KeyRange, Update, WatchOptions};

use registry::{Keys, Registry};

/// After this many failures in a row, the pauses stay the same.
const DOUBLINGS_MAX: u32 = 8;

/// Why discovery fails for good. The texts are etcd's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Failure {
    #[error("discovery: size key not found")]
    SizeNotFound,
    #[error("discovery: size key is bad")]
    BadSize,
    #[error("discovery: cluster is full")]
    Full,
    #[error("discovery: invalid peer URL")]
    InvalidUrl,
}

/// Registers this member, and waits for the others. Returns all members.
///
/// # Errors
/// The log entries of a failed start.
pub(crate) async fn join(
    service: &DiscoveryService,
    member: MemberId,
    name: &str,
    urls: &[Url],
) -> Result<Members, Vec<Entry>> {
    log::write(&Entry::new(
        Level::Info,
        "Bootstrapping cluster using v3 discovery.",
    ));
    let own = urls.iter().map(|url| format!("{name}={url}"));
    let own = own.collect::<Vec<_>>().join(",");
    let joined = match service.client() {
        Ok(client) => Discovery::new(service, client, member).join(&own).await,
        Err(error) => Err(error),
    };
    joined.map_err(|error| {
        let used = "failed to bootstrap; discovery token was already used";
        let advice = "do not reuse discovery token; generate a new one to bootstrap a cluster";
        let entry = Entry::new(Level::Warn, used)
            .with("discovery-token", service.token.as_str())
            .with("discovery-endpoints", service.endpoints.clone())
            .with("error", error);
        vec![entry, Entry::new(Level::Warn, advice)]
    })
}

struct Discovery<'a> {
    service: &'a DiscoveryService,
    client: Client,
    keys: Keys,
    /// The key of this member.
    own: String,
    /// Failed requests in a row.
    failures: u32,
}

/// What is registered at a revision.
struct Found {
    registry: Registry,
    size: usize,
    revision: i64,
}

impl<'a> Discovery<'a> {
    fn new(service: &'a DiscoveryService, client: Client, member: MemberId) -> Discovery<'a> {
        let keys = Keys::new(&service.token);
        Discovery {
            service,
            own: keys.member(member),
            keys,
            client,
            failures: 0,
        }
    }

    async fn join(mut self, urls: &str) -> Result<Members, String> {
        let joined = self.find_all(urls).await;
        let (level, message) = match &joined {
            Ok(_) => (Level::Info, "discovery joined cluster successfully"),
            Err(_) => (Level::Error, "discovery failed to join cluster"),
        };
        let cluster = joined.as_ref().map(String::as_str).unwrap_or_default();
        let mut entry = self.entry(level, message).with("cluster", cluster);
        if let Err(failure) = &joined {
            entry = entry.with("error", failure.to_string());
        }
        log::write(&entry);
        let cluster = joined.map_err(|failure| failure.to_string())?;
        members::parse(&cluster)
    }

    async fn find_all(&mut self, urls: &str) -> Result<String, Failure> {
        self.look().await?;
        self.register(urls).await;
        let mut found = self.look().await?;
        while found.registry.len() < found.size {
            self.wait(&mut found).await;
        }
        let cluster = found.registry.initial_cluster(found.size);
        match members::parse(&cluster) {
            Ok(_) => Ok(cluster),
            Err(_) => Err(Failure::InvalidUrl),
        }
    }

    /// Reads the size and the members. Fails if the cluster is full without this member.
    async fn look(&mut self) -> Result<Found, Failure> {
        loop {
            let Some(size) = self.size().await? else {
                self.pause("cluster status check").await;
                continue;
            };
            let Some((registry, revision)) = self.members().await else {
                self.pause("cluster status check").await;
                continue;
            };
            self.failures = 0;
            if registry.is_full_without(&self.own, size) {
                return Err(Failure::Full);
            }
            return Ok(Found {
                registry,
                size,
                revision,
            });
        }
    }

    /// The size of the cluster; `None` if the request has failed.
    async fn size(&self) -> Result<Option<usize>, Failure> {
        let key = self.keys.size();
        let request = RangeRequest::from(KeyRange::key(key.clone()));
        let answer = match self.in_time().range(request).await {
            Ok(answer) => answer,
            Err(error) => {
                let message = "failed to get cluster size from discovery service";
                let entry = self.entry(Level::Warn, message).with("clusterSizeKey", key);
                log::write(&entry.with("error", error.to_string()));
                return Ok(None);
            }
        };
        let size = answer.kvs.first().ok_or(Failure::SizeNotFound)?;
        let size = std::str::from_utf8(&size.value).ok();
        let size = size.and_then(|text| text.parse().ok());
        size.filter(|size| *size > 0)
            .map(Some)
            .ok_or(Failure::BadSize)
    }

    /// The members and their revision; `None` if the request has failed.
    async fn members(&self) -> Option<(Registry, i64)> {
        let prefix = self.keys.members();
        let request = RangeRequest::from(KeyRange::prefix(prefix.clone()));
        match self.in_time().range(request).await {
            Ok(answer) => {
                let mut registry = Registry::default();
                for kv in &answer.kvs {
                    self.add(&mut registry, &kv.key, &kv.value, kv.create_revision);
                }
                let revision = answer.header.map_or(0, |header| header.revision);
                Some((registry, revision))
            }
            Err(error) => {
                let message = "failed to get cluster members from discovery service";
                let entry = self.entry(Level::Warn, message);
                let entry = entry.with("membersKeyPrefix", prefix);
                log::write(&entry.with("error", error.to_string()));
                None
            }
        }
    }

    fn add(&self, registry: &mut Registry, key: &[u8], value: &[u8], revision: i64) {
        let (key, value) = (String::from_utf8_lossy(key), String::from_utf8_lossy(value));
        let (key, value) = (key.trim(), value.trim());
        let entry = match registry.add(key, value, revision) {
            Ok(()) => self.entry(Level::Info, "found peer from discovery service"),
            Err(reason) => self.entry(Level::Warn, reason),
        };
        log::write(&entry.with("memberKey", key).with("memberInfo", value));
    }

    async fn register(&mut self, urls: &str) {
        let request = PutRequest {
            key: self.own.clone().into(),
            value: urls.to_owned().into(),
            ..PutRequest::default()
        };
        while let Err(error) = self.in_time().put(request.clone()).await {
            let message = "failed to register members itself to the discovery service";
            let entry = self.entry(Level::Warn, message);
            let entry = entry.with("memberKey", self.own.as_str());
            log::write(&entry.with("error", error.to_string()));
            self.pause("register member itself").await;
        }
        self.failures = 0;
        let entry = self.entry(Level::Info, "register member itself successfully");
        let entry = entry.with("memberKey", self.own.as_str());
        log::write(&entry.with("memberInfo", urls));
    }

    /// Waits for members until there are enough, or the watch ends.
    async fn wait(&mut self, found: &mut Found) {
        let counts = |entry: Entry, found: &Found| {
            let entry = entry.with("clusterSize", found.size as u64);
            entry.with("found-peers", found.registry.len() as u64)
        };
        let entry = self.entry(Level::Info, "waiting for peers from discovery service");
        log::write(&counts(entry, found));
        let range = KeyRange::prefix(self.keys.members());
        let options = WatchOptions::new(range).from_revision(found.revision + 1);
        let Ok(mut watch) = self.client.watch(options).await else {
            return self.pause("waiting for peers").await;
        };
        while found.registry.len() < found.size {
            let Ok(update) = watch.next().await else {
                return self.pause("waiting for peers").await;
            };
            if let Update::Events { events, .. } = update {
                for kv in events.into_iter().filter_map(|event| event.kv) {
                    found.revision = kv.mod_revision;
                    self.add(&mut found.registry, &kv.key, &kv.value, kv.create_revision);
                }
            }
        }
        let entry = self.entry(Level::Info, "found all needed peers from discovery service");
        log::write(&counts(entry, found));
    }

    /// Pauses after a failed request: longer after each.
    async fn pause(&mut self, step: &str) {
        self.failures = self.failures.saturating_add(1);
        let pause = Duration::from_secs(1 << self.failures.min(DOUBLINGS_MAX));
        let entry = self.entry(Level::Warn, "retry connecting to discovery service");
        let entry = entry.with("reason", step);
        log::write(&entry.with("backoff", GoDuration::from_std(pause).to_string()));
        tokio::time::sleep(pause).await;
    }

    fn in_time(&self) -> Client {
        self.client.with_timeout(self.service.request_timeout)
    }

    fn entry(&self, level: Level, message: &str) -> Entry {
        Entry::new(level, message)
            .with("discovery-token", self.service.token.as_str())
            .with("discovery-endpoints", self.service.endpoints.join(","))
    }
}
