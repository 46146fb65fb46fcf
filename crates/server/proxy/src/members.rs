//! The member list of a proxy: the proxies that clients can reach instead of the members.
//!
//! Proxies that share a prefix register themselves below it, each with a lease, in the form of
//! etcd's `naming/endpoints`. Without a prefix, a proxy lists only itself.

use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tenet_client::{Client, Error, KeyRange, Session, Update, WatchError, WatchOptions};
use tenet_proto::etcdserverpb::{Member, PutRequest, RangeRequest};
use tenet_proto::mvccpb::event::EventType;
use tenet_proto::mvccpb::{Event, KeyValue};
use tokio::task::JoinSet;

/// Pause before a proxy registers itself again, or looks for other proxies again.
const PROXY_REGISTER_WAIT_MS: u64 = 1_000;

/// Where and for how long a proxy registers itself.
#[derive(Clone, Debug)]
pub struct Registration {
    /// The prefix of the keys (`--resolver-prefix`).
    pub prefix: String,
    /// The time to live of the lease (`--resolver-ttl`).
    pub ttl_seconds: i64,
}

/// A registered proxy, as etcd's Go client writes it.
#[derive(Debug, Serialize, Deserialize)]
struct Endpoint {
    #[serde(rename = "Op", default)]
    operation: u8,
    #[serde(rename = "Addr", default)]
    address: String,
    /// [`Metadata`] as JSON within the JSON.
    #[serde(rename = "Metadata", default)]
    metadata: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Metadata {
    name: String,
}

type Registered = Mutex<BTreeMap<Bytes, Member>>;

/// See the module.
#[derive(Debug)]
pub(crate) struct Members {
    /// This proxy; `None` if the real members are listed.
    own: Option<Member>,
    registered: Arc<Registered>,
    /// They end with this value.
    _tasks: JoinSet<()>,
}

impl Members {
    pub(crate) fn new(client: &Client, address: &str, registration: Option<&Registration>) -> Self {
        let own = (!address.is_empty()).then(|| member(host_name(), address));
        let registered = Arc::<Registered>::default();
        let mut tasks = JoinSet::new();
        if let Some(registration) = registration.filter(|_| own.is_some()) {
            let (client, address) = (client.clone(), address.to_owned());
            tasks.spawn(register(client.clone(), address, registration.clone()));
            let range = KeyRange::prefix(format!("{}/", registration.prefix));
            tasks.spawn(observe(client, range, registered.clone()));
        }
        Members {
            own,
            registered,
            _tasks: tasks,
        }
    }

    /// The members; `None` if the cluster has to be asked for them.
    pub(crate) fn list(&self) -> Option<Vec<Member>> {
        let own = self.own.as_ref()?;
        let registered: Vec<Member> = self.registered.lock().values().cloned().collect();
        Some(if registered.is_empty() {
            vec![own.clone()]
        } else {
            registered
        })
    }
}

/// A proxy as a member, which has no ID.
fn member(name: String, address: &str) -> Member {
    Member {
        name,
        client_urls: vec![address.to_owned()],
        ..Member::default()
    }
}

fn host_name() -> String {
    let system = rustix::system::uname();
    system.nodename().to_string_lossy().into_owned()
}

/// Keeps this proxy registered.
async fn register(client: Client, address: String, registration: Registration) {
    loop {
        match register_once(&client, &address, &registration).await {
            Ok(session) => {
                tracing::info!(
                    addr = address,
                    "lease-ttl" = registration.ttl_seconds,
                    "registered session with lease"
                );
                session.expired().await;
                tracing::warn!("session expired; possible network partition or server restart");
                tracing::warn!("creating a new session to rejoin");
            }
            Err(error) => tracing::warn!(%error, "failed to create a session"),
        }
        tokio::time::sleep(Duration::from_millis(PROXY_REGISTER_WAIT_MS)).await;
    }
}

async fn register_once(
    client: &Client,
    address: &str,
    registration: &Registration,
) -> Result<Session, Error> {
    let session = Session::new(client, registration.ttl_seconds).await?;
    let put = PutRequest {
        key: format!("{}/{address}", registration.prefix).into(),
        value: endpoint(address, host_name()).into(),
        lease: session.lease(),
        ..PutRequest::default()
    };
    client.put(put).await?;
    Ok(session)
}

fn endpoint(address: &str, name: String) -> String {
    let metadata = serde_json::json!(Metadata { name }).to_string();
    let endpoint = Endpoint {
        operation: 0,
        address: address.to_owned(),
        metadata: Some(metadata),
    };
    serde_json::json!(endpoint).to_string()
}

/// Keeps the list of registered proxies up to date.
async fn observe(client: Client, range: KeyRange, registered: Arc<Registered>) {
    loop {
        if let Err(error) = observe_once(&client, &range, &registered).await {
            tracing::warn!(%error, "failed to watch the registered proxies");
        }
        tokio::time::sleep(Duration::from_millis(PROXY_REGISTER_WAIT_MS)).await;
    }
}

async fn observe_once(
    client: &Client,
    range: &KeyRange,
    registered: &Registered,
) -> Result<(), WatchError> {
    let found = client.range(RangeRequest::from(range.clone())).await;
    let found = found.map_err(WatchError::Call)?;
    let members = found.kvs.iter();
    let members = members.filter_map(|kv| Some((kv.key.clone(), read(kv)?)));
    *registered.lock() = members.collect();
    let revision = found.header.map_or(0, |header| header.revision);
    let options = WatchOptions::new(range.clone()).from_revision(revision + 1);
    let mut watch = client.watch(options.end_when_compacted()).await?;
    loop {
        if let Update::Events { events, .. } = watch.next().await? {
            let mut registered = registered.lock();
            for event in events {
                apply(&mut registered, event);
            }
        }
    }
}

fn apply(registered: &mut BTreeMap<Bytes, Member>, event: Event) {
    let kind = event.r#type();
    let Some(kv) = event.kv else { return };
    match read(&kv).filter(|_| kind == EventType::Put) {
        Some(member) => registered.insert(kv.key, member),
        None => registered.remove(&kv.key),
    };
}

/// The proxy in a key-value; `None` if the value has another form.
fn read(kv: &KeyValue) -> Option<Member> {
    let endpoint: Endpoint = serde_json::from_slice(&kv.value).ok()?;
    let metadata = endpoint.metadata.unwrap_or_default();
    let metadata: Metadata = serde_json::from_str(&metadata).unwrap_or_default();
    Some(member(metadata.name, &endpoint.address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_is_registered_in_the_form_of_etcds_client() {
        let value = endpoint("127.0.0.1:23790", "host".to_owned());
        let expected = r#"{"Op":0,"Addr":"127.0.0.1:23790","Metadata":"{\"name\":\"host\"}"}"#;
        assert_eq!(value, expected);
        let mut kv = KeyValue {
            key: "p/127.0.0.1:23790".into(),
            value: value.into(),
            ..KeyValue::default()
        };
        let found = read(&kv).expect("a proxy");
        assert_eq!((found.name.as_str(), found.id), ("host", 0));
        assert_eq!(found.client_urls, ["127.0.0.1:23790"]);
        kv.value = "something else".into();
        assert_eq!(read(&kv), None);
    }
}
