//! Locks and elections, made of keys, leases and watches. The protocol is etcd's, so they work
//! together with its Go client, `etcdctl lock` and `etcdctl elect`.
//!
//! A session that wants the lock or the leadership `name` puts the key `name/<lease in
//! hexadecimal>` once, attached to its lease. The oldest key is the holder's; the other sessions
//! wait until all older keys are deleted. When a holder dies its lease expires, and the key with
//! it.
//!
//! **Fencing.** A lock that rests on time alone cannot keep two holders apart: after a long pause
//! or a network delay, a process may act on a lock that it has lost. What can be checked is the
//! revision at which the key was created ([`Lock::revision`], [`Leadership::revision`]). It grows
//! from holder to holder, and the comparison from [`Lock::guard`] or [`Leadership::guard`] makes a
//! transaction fail once the key is gone:
//!
//! ```no_run
//! # async fn example(client: tenet_client::Client) -> Result<(), Box<dyn std::error::Error>> {
//! use tenet_client::proto::{PutRequest, RequestOp, TxnRequest, request_op::Request};
//! use tenet_client::Session;
//!
//! let session = Session::new(&client, 10).await?;
//! let lock = session.lock("jobs").await?;
//! let put = PutRequest { key: "job".into(), value: "mine".into(), ..Default::default() };
//! let written = client
//!     .txn(TxnRequest {
//!         compare: vec![lock.guard()],
//!         success: vec![RequestOp { request: Some(Request::RequestPut(put)) }],
//!         failure: vec![],
//!     })
//!     .await?;
//! if !written.succeeded {
//!     println!("the lock was lost meanwhile, and nothing was written");
//! }
//! lock.unlock().await?;
//! session.close().await?;
//! # Ok(())
//! # }
//! ```
//!
//! Other stores can do the same by rejecting a revision lower than one that they have seen.

mod claim;
mod election;
mod lock;
mod services;
mod session;

pub use election::{Leader, Leadership, Observer as ElectionObserver};
pub use lock::Lock;
pub use services::{ElectionService, LeaderStream, LockService};
pub use session::Session;

use crate::{Error, WatchError};

/// Why a lock or an election was not won or kept.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ConcurrencyError {
    /// Another session holds it.
    #[error("held by another session")]
    Held,
    /// The session's lease has expired, so all its locks and leaderships are lost.
    #[error("the session has expired")]
    SessionExpired,
    /// It was held and is lost.
    #[error("not held any more")]
    Lost,
    /// A call failed.
    #[error("{0}")]
    Call(#[from] Error),
    /// A watch failed.
    #[error("{0}")]
    Watch(#[from] WatchError),
}
