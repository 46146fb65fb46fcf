//! The transport between members: client and server of etcd's peer protocol over HTTP/1.1.
//!
//! Each member opens two streams to each peer and reads from them: one for appended entries, one
//! for all other messages. So messages are sent in the responses to the peer's requests. While a
//! peer has no stream open, messages are posted to it one by one. Snapshots are always posted. A
//! few other requests, for members, versions, leases and hashes, are plain calls.
//!
//! ```text
//! consensus ──▶ Transport ──▶ link ────▶ response to GET ══▶ reader ──▶ Handler ──▶ consensus
//!                  │            (no stream)                                ▲
//!                  └────────▶ pipeline ──▶ POST /raft ═════▶ server ───────┘
//! ```
//!
//! An idle stream carries heartbeats of its own, and a connection that stays silent is closed. The
//! protocol is etcd's, so either end can be etcd. A member announces in a header of its requests
//! that it also accepts snapshots as a stream of entries.
//!
//! Invariants: sending never waits; messages that do not fit into a queue are dropped and reported,
//! since Raft sends them again. Messages of one stream arrive in order or not at all. Messages from
//! removed members, or for another receiver, are rejected. The transport does not know what a
//! message means; the [`Handler`] does.

mod body;
mod call;
mod client;
mod connect;
mod contact;
mod error;
mod handler;
mod headers;
mod link;
mod log_limit;
mod metrics;
mod network;
mod options;
mod peer;
mod picker;
mod pipeline;
mod probe;
mod queue;
mod reader;
mod serve;
mod shared;
mod snapshot;
mod status;
mod transport;
mod url;
mod write_timeout;

pub use body::{Database, DatabaseError};
pub use client::{Client, HashKvAnswer, MembersAnswer};
pub use error::CallError;
pub use handler::{
    Handler, LeaseError, PromoteError, QueueFull, ReceiveSnapshotError, ResponseFuture,
};
pub use metrics::{Metrics, PeerCounts};
pub use network::Network;
pub use options::Options;
pub use serve::{PeerServer, Phase, StandIn, StandInServer};
pub use snapshot::DatabaseStream;
pub use transport::Transport;
pub use url::{PeerUrl, UrlError};
