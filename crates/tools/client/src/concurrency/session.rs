//! Sessions: leases that are kept alive for locks and elections.

use std::time::Duration;

use tenet_proto::etcdserverpb::{LeaseGrantRequest, LeaseRevokeRequest};
use tokio::time::Instant;

use crate::{Client, Error, LeaseEnd, LeaseKeepAlive};

/// A lease that is kept alive as long as this value exists. Dropping it lets the lease expire;
/// [closing](Session::close) it revokes the lease at once.
#[derive(Debug)]
pub struct Session {
    pub(super) client: Client,
    keep_alive: LeaseKeepAlive,
}

impl Session {
    /// Grants a lease of this many seconds, and keeps it alive.
    ///
    /// # Errors
    /// If the lease cannot be granted.
    pub async fn new(client: &Client, ttl_seconds: i64) -> Result<Session, Error> {
        let sent = Instant::now();
        let request = LeaseGrantRequest {
            ttl: ttl_seconds,
            id: 0,
        };
        let granted = client.lease_grant(request).await?;
        let ttl = Duration::from_secs(granted.ttl.max(1).unsigned_abs());
        let deadline = sent.checked_add(ttl);
        let keep_alive = match deadline {
            Some(deadline) => client.keep_alive_until(granted.id, deadline),
            None => client.keep_alive(granted.id),
        };
        Ok(Session {
            client: client.clone(),
            keep_alive,
        })
    }

    /// A session on a lease that exists already.
    #[must_use]
    pub fn with_lease(client: &Client, lease: i64) -> Session {
        Session {
            client: client.clone(),
            keep_alive: client.keep_alive(lease),
        }
    }

    /// The lease.
    #[must_use]
    pub fn lease(&self) -> i64 {
        self.keep_alive.lease()
    }

    /// Whether the lease is alive, as far as the client can tell.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        self.keep_alive.is_alive()
    }

    /// Waits until the lease is lost, and returns why.
    pub async fn expired(&self) -> LeaseEnd {
        self.keep_alive.ended().await
    }

    /// Revokes the lease, which releases everything that the session holds.
    ///
    /// # Errors
    /// If the call fails. The lease then expires.
    pub async fn close(self) -> Result<(), Error> {
        let id = self.lease();
        let client = self.client.clone();
        // Dropped first, so that the lease is not renewed whatever the call returns.
        drop(self);
        client.lease_revoke(LeaseRevokeRequest { id }).await?;
        Ok(())
    }
}
