//! A client of etcd's v3 API, for Tenet and for etcd.
//!
//! A [`Client`] knows some endpoints of one cluster, keeps a connection to each, and spreads calls
//! over those that are up. Requests and responses are the messages of the API ([`proto`]).
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use tenet_client::{Client, Config, KeyRange, proto::{PutRequest, RangeRequest}};
//!
//! let client = Client::new(Config::new(["127.0.0.1:2379"]))?;
//! let put = PutRequest { key: "greeting".into(), value: "hello".into(), ..Default::default() };
//! client.put(put).await?;
//! let answer = client.range(RangeRequest::from(KeyRange::prefix("greet"))).await?;
//! assert_eq!(answer.kvs[0].value, "hello");
//! # Ok(())
//! # }
//! ```
//!
//! | for | see |
//! |---|---|
//! | keys, transactions, compaction | [`Client::range`], [`Client::put`], [`Client::txn`], … |
//! | changes as they happen | [`Client::watch`], [`WatchOptions`] |
//! | keys that are deleted with their client | [`Client::lease_grant`], [`Client::keep_alive`] |
//! | locks and elections | [`Session`], and [`concurrency`] on fencing |
//! | the server's own Lock and Election services | [`Client::lock_service`], [`Client::election_service`] |
//! | a part of the key space | [`Client::namespace`] |
//! | users, roles, permissions | [`Client::user_add`], [`Client::role_grant_permission`], … |
//! | endpoints from the SRV records of a domain | [`discover`] |
//! | members and their state | [`Client::member_list`], [`Client::status`], [`Client::at`] |
//! | passing on the calls of others | [`Client::invoke`], [`Client::with_token`] |
//!
//! **Waiting.** A call waits until an endpoint is up; [`Client::with_timeout`] and
//! [`Client::with_deadline`] give clones whose calls end with [`Error::Deadline`] instead. Watches,
//! keep-alives and sessions continue until they are dropped.
//!
//! **Retries.** A call that cannot have been processed is sent again on another connection: the
//! request was not written, or the server said that it ignored it. Beyond that only reads are
//! repeated, when the server was unavailable. A write whose outcome is unknown is never repeated;
//! [`Error::is_definite`] tells the two kinds of failure apart. The caller can make such a write
//! repeatable, with a transaction that compares the revision of what it changes.
//!
//! Invariant: no write is sent twice unless the first attempt cannot have been processed. This
//! crate prints nothing; an [`Observer`] receives the failed attempts.
//!
//! Tasks on the tokio runtime of the first call drive connections, watches and keep-alives. They
//! end with the last clone of the client.

mod auth;
mod call;
mod client;
mod cluster;
pub mod concurrency;
mod config;
mod duplex;
mod error;
mod keep_alive;
mod kv;
mod leader;
mod lease;
mod maintenance;
mod namespace;
mod range;
mod renewals;
mod responses;
mod schedule;
mod snapshot;
mod srv;
mod token;
mod transport;
mod watch;

pub use client::Client;
pub use concurrency::{ConcurrencyError, Leader, Leadership, Lock, Session};
pub use config::{Config, ConfigError, Credentials, FailedAttempt, KeepAlive, Observer};
pub use error::{Error, Status};
pub use keep_alive::{LeaseEnd, LeaseKeepAlive};
pub use kv::RangeStream;
pub use leader::LeaderWatch;
pub use range::KeyRange;
pub use responses::Responses;
pub use snapshot::Snapshot;
pub use srv::{DiscoveredMember, DiscoveryError, discover};
pub use tenet_dns::{LookupError, SrvRecord};
pub use transport::Peer;
pub use watch::{Update, Watch, WatchError, WatchOptions};

/// The messages of the API.
pub use tenet_proto::etcdserverpb as proto;
/// Key-values and the events of watches.
pub use tenet_proto::mvccpb as kv_proto;
/// The messages of the Insight service, which etcd lacks.
pub use tenet_proto::tenetpb as insight_proto;
/// The messages of the Election service.
pub use tenet_proto::v3electionpb as election_proto;
/// The messages of the Lock service.
pub use tenet_proto::v3lockpb as lock_proto;

/// Bytes of updates that a watch of the client keeps for a caller that does not read. Beyond that
/// the watch is cancelled on the server, and continued where it stopped once half of them are read.
pub const WATCH_BUFFER_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Generated: the client side of the services.
#[allow(missing_docs, clippy::all, clippy::pedantic, unreachable_pub)]
mod services {
    include!(concat!(env!("OUT_DIR"), "/etcdserverpb.rs"));
    include!(concat!(env!("OUT_DIR"), "/v3lockpb.rs"));
    include!(concat!(env!("OUT_DIR"), "/v3electionpb.rs"));
    include!(concat!(env!("OUT_DIR"), "/tenetpb.rs"));
}
