//! Locks with one holder per name.

use bytes::Bytes;
use tenet_proto::etcdserverpb::{Compare, RangeResponse, ResponseHeader};

use super::claim::Claim;
use super::{ConcurrencyError, Session};

/// A lock that is held. Dropping it unlocks in the background, without a report of the outcome;
/// [`Lock::unlock`] reports it.
pub struct Lock {
    claim: Claim,
    header: ResponseHeader,
}

impl Session {
    /// Waits for the lock with this name. Locking it twice in one session holds it once.
    ///
    /// The future may be dropped while it waits, which gives up the place in the queue.
    ///
    /// # Errors
    /// If the session expires, or a call fails.
    pub async fn lock(&self, name: impl AsRef<[u8]>) -> Result<Lock, ConcurrencyError> {
        let name = name.as_ref();
        let (claim, found) = Claim::make(self, name, Bytes::new()).await?;
        let mut header = claim.header;
        if !found.is_first {
            claim.wait_for_turn(self, name).await?;
            // That the older keys are gone does not prove that this one still exists: the lease may
            // have expired.
            let own = claim.read().await?;
            header = own
                .ok_or(ConcurrencyError::SessionExpired)?
                .header
                .unwrap_or_default();
        }
        Ok(Lock { claim, header })
    }

    /// Takes the lock with this name if it is free.
    ///
    /// # Errors
    /// [`ConcurrencyError::Held`] if another session holds it, or another error if a call fails.
    pub async fn try_lock(&self, name: impl AsRef<[u8]>) -> Result<Lock, ConcurrencyError> {
        let (claim, found) = Claim::make(self, name.as_ref(), Bytes::new()).await?;
        if !found.is_first {
            claim.give_up().await?;
            return Err(ConcurrencyError::Held);
        }
        let header = claim.header;
        Ok(Lock { claim, header })
    }
}

impl Lock {
    /// The key whose existence is the lock.
    #[must_use]
    pub fn key(&self) -> &Bytes {
        &self.claim.key
    }

    /// The revision at which the key was created: the fencing token. It grows from holder to
    /// holder.
    #[must_use]
    pub fn revision(&self) -> i64 {
        self.claim.revision
    }

    /// The header of the response that confirmed the lock.
    #[must_use]
    pub fn header(&self) -> &ResponseHeader {
        &self.header
    }

    /// A comparison for a transaction, which holds as long as the lock is held.
    #[must_use]
    pub fn guard(&self) -> Compare {
        self.claim.guard()
    }

    /// Reads the key; `None` if the lock is lost.
    ///
    /// # Errors
    /// If the call fails.
    pub async fn read(&self) -> Result<Option<RangeResponse>, crate::Error> {
        self.claim.read().await
    }

    /// Releases the lock.
    ///
    /// # Errors
    /// If the call fails. The lock is then released when the lease ends.
    pub async fn unlock(self) -> Result<(), crate::Error> {
        self.claim.give_up().await.map(|_| ())
    }
}

impl std::fmt::Debug for Lock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Lock")
            .field("key", self.key())
            .field("revision", &self.revision())
            .finish_non_exhaustive()
    }
}
