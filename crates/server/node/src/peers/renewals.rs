//! Forwards the renewals of many streams to the leader in one request.
//!
//! Most clients have one lease, and a request for each would take a connection to the leader for each.
//! A renewal leaves at once, unless a request is under way: then with all others that come meanwhile.
//!
//! The leader answers for an expired lease only once it is revoked. That must not make other clients lose
//! theirs, so the next request does not wait long for it, and the other streams in this one soon ask alone as well.
//! If the whole leader was slow, the shared response comes first, and ends their wait for a connection.
//!
//! Invariant: a renewal is answered from a request that left after it came. The queue needs no limit of its
//! own: [`LEASE_RENEWALS_TOGETHER_MAX`] leave as soon as they are taken, without a wait for the leader.

use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tenet_base::limits::LEASE_RENEWALS_TOGETHER_MAX;
use tenet_base::{LeaseId, MemberId};
use tenet_member::ForwardError;
use tenet_peer::ResponseFuture;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// How long renewals wait for the response to the last request before they are forwarded in the next.
const LEASE_RENEWALS_GATHER_MS: u64 = 20;
/// How long streams wait for the response to a shared request before each also asks by itself.
const LEASE_RENEWALS_SHARED_MS: u64 = 500;

/// The TTLs in seconds, or `None` if each stream has to ask by itself.
pub(super) type Renewed = Result<Option<Vec<i64>>, ForwardError>;

/// The renewals of one stream.
#[derive(Debug)]
struct Asked {
    leases: Vec<LeaseId>,
    reply: oneshot::Sender<Renewed>,
}

/// The renewals that wait for a request, by leader. One task sends for each entry, and then removes it.
#[derive(Clone, Debug, Default)]
pub(super) struct Renewals(Arc<Mutex<BTreeMap<MemberId, VecDeque<Asked>>>>);

impl Renewals {
    /// Renews the leases of one stream. `send` makes a shared request to that leader, `alone` one for them only.
    /// That is rare, and its future is large, so it is made only when it is needed.
    pub(super) async fn renew(
        &self,
        leader: MemberId,
        leases: Vec<LeaseId>,
        send: impl Fn(Vec<LeaseId>) -> ResponseFuture<Renewed> + Send + 'static,
        alone: impl FnOnce() -> ResponseFuture<Result<Vec<i64>, ForwardError>>,
    ) -> Result<Vec<i64>, ForwardError> {
        let mut shared = self.share(leader, leases, send);
        match timeout(Duration::from_millis(LEASE_RENEWALS_SHARED_MS), &mut shared).await {
            Ok(renewed) => match renewed.unwrap_or(Ok(None))? {
                Some(ttls) => Ok(ttls),
                None => alone().await,
            },
            Err(_) => tokio::select! {
                renewed = alone() => renewed,
                Ok(Ok(Some(ttls))) = shared => Ok(ttls),
            },
        }
    }

    /// Adds the leases to the next request.
    fn share(
        &self,
        leader: MemberId,
        leases: Vec<LeaseId>,
        send: impl Fn(Vec<LeaseId>) -> ResponseFuture<Renewed> + Send + 'static,
    ) -> oneshot::Receiver<Renewed> {
        let (reply, renewed) = oneshot::channel();
        if self.push(leader, Asked { leases, reply }) {
            let renewals = self.clone();
            tokio::spawn(async move {
                while let Some((batch, is_full)) = renewals.next_batch(leader) {
                    let leases = batch.iter().flat_map(|asked| &asked.leases);
                    let request = send(leases.copied().collect());
                    let answered = tokio::spawn(answer(batch, request));
                    if !is_full {
                        let _ = timeout(Duration::from_millis(LEASE_RENEWALS_GATHER_MS), answered)
                            .await;
                    }
                }
            });
        }
        renewed
    }

    /// Returns whether no task sends to this leader yet.
    fn push(&self, leader: MemberId, asked: Asked) -> bool {
        let mut all = self.0.lock();
        let is_idle = !all.contains_key(&leader);
        all.entry(leader).or_default().push_back(asked);
        is_idle
    }

    /// What fits into one request, and whether more is left.
    fn next_batch(&self, leader: MemberId) -> Option<(Vec<Asked>, bool)> {
        let mut all = self.0.lock();
        let Some(waiting) = all.get_mut(&leader).filter(|waiting| !waiting.is_empty()) else {
            all.remove(&leader);
            return None;
        };
        let mut leases = 0;
        let fitting = waiting.iter().take_while(|asked| {
            leases += asked.leases.len();
            leases <= LEASE_RENEWALS_TOGETHER_MAX
        });
        let count = fitting.count().max(1);
        Some((waiting.drain(..count).collect(), !waiting.is_empty()))
    }
}

/// Gives each stream its part of the response, which has a TTL for every lease. The request ends once no stream
/// waits for it.
async fn answer(mut batch: Vec<Asked>, request: ResponseFuture<Renewed>) {
    let abandoned = async {
        for asked in &mut batch {
            asked.reply.closed().await;
        }
    };
    let renewed = tokio::select! {
        renewed = request => renewed,
        () = abandoned => return,
    };
    let mut ttls = renewed.map(|ttls| ttls.map(Vec::into_iter));
    for Asked { leases, reply } in batch {
        // The receiver is gone if the client has disconnected.
        let _ = reply.send(match &mut ttls {
            Ok(ttls) => Ok(ttls.as_mut().map(|ttls| ttls.take(leases.len()).collect())),
            Err(error) => Err(error.clone()),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use futures_util::future::join_all;
    use tokio::time::{Instant, sleep};

    /// A request with this lease gets no response.
    const EXPIRED: i64 = -1;
    /// One with this fails.
    const FAILING: i64 = -2;
    /// The response to one with this is late.
    const SLOW: i64 = -3;
    /// One with this is refused.
    const REFUSED: i64 = -4;
    /// The time of a request for one stream. Its response has no TTLs, so that a test can tell.
    const ALONE_MS: u64 = 100;

    /// Leaders that answer after 5 ms, with the ids as TTLs.
    #[derive(Default)]
    struct Leaders {
        renewals: Renewals,
        /// The leader of each request, and the number of its leases.
        requests: Arc<Mutex<Vec<(u64, usize)>>>,
    }

    impl Leaders {
        /// Returns the result, and after how many milliseconds it came.
        async fn renew(
            &self,
            at_ms: u64,
            leader: u64,
            ids: Vec<i64>,
        ) -> (Result<Vec<i64>, ForwardError>, u64) {
            let (began, requests) = (Instant::now(), Arc::clone(&self.requests));
            sleep(Duration::from_millis(at_ms)).await;
            let send = move |leases: Vec<LeaseId>| -> ResponseFuture<Renewed> {
                requests.lock().push((leader, leases.len()));
                let (ids, held) = (leases.iter().map(|id| id.get()).collect(), requests.clone());
                Box::pin(respond(ids).inspect(move |_| drop(held)))
            };
            let leases = ids.into_iter().map(LeaseId).collect();
            let alone = || {
                let response = sleep(Duration::from_millis(ALONE_MS));
                response.map(|()| Ok(Vec::new())).boxed()
            };
            let renewed = self.renewals.renew(MemberId(leader), leases, send, alone);
            (renewed.await, began.elapsed().as_millis() as u64)
        }
    }

    async fn respond(ids: Vec<i64>) -> Renewed {
        sleep(Duration::from_millis(5)).await;
        match ids[0] {
            EXPIRED => std::future::pending().await,
            FAILING => Err(ForwardError::Unavailable(String::new())),
            SLOW => {
                sleep(Duration::from_millis(LEASE_RENEWALS_SHARED_MS)).await;
                Ok(Some(ids))
            }
            REFUSED => Ok(None),
            _ => Ok(Some(ids)),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn streams_that_come_during_a_request_share_the_next_and_get_their_own_times() {
        let leaders = Leaders::default();
        let gone = timeout(Duration::from_millis(2), leaders.renew(1, 1, vec![8, 9]));
        let streams = [
            (0, 1, vec![1], 5),
            (2, 1, vec![2, 3], 10),
            (2, 2, vec![4], 7),
            (3, 1, vec![5], 10),
            (4, 1, vec![6; LEASE_RENEWALS_TOGETHER_MAX], 10),
            (50, 1, vec![7], 55),
        ];
        let streams = streams.map(async |(at_ms, leader, ids, done_ms)| {
            let renewed = leaders.renew(at_ms, leader, ids.clone()).await;
            assert_eq!(renewed, (Ok(ids), done_ms));
        });
        assert!(tokio::join!(gone, join_all(streams)).0.is_err());
        let expected = [
            (1, 1),
            (2, 1),
            (1, 5),
            (1, LEASE_RENEWALS_TOGETHER_MAX),
            (1, 1),
        ];
        assert_eq!(*leaders.requests.lock(), expected);
    }

    #[tokio::test(start_paused = true)]
    async fn an_expired_lease_delays_other_streams_only_briefly() {
        let leaders = Leaders::default();
        let streams = [(0, EXPIRED), (0, 1), (1, 2)];
        let all = join_all(streams.map(|(at_ms, id)| leaders.renew(at_ms, 1, vec![id]))).await;
        assert_eq!(all[1], (Ok(vec![]), LEASE_RENEWALS_SHARED_MS + ALONE_MS));
        assert_eq!(all[2], (Ok(vec![2]), LEASE_RENEWALS_GATHER_MS + 5));
        // Each request under way has a reference.
        sleep(Duration::from_millis(1)).await;
        assert_eq!(Arc::strong_count(&leaders.requests), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_response_still_counts_and_after_a_refusal_streams_ask_alone() {
        let leaders = Leaders::default();
        let late = (Ok(vec![SLOW]), LEASE_RENEWALS_SHARED_MS + 5);
        assert_eq!(leaders.renew(0, 1, vec![SLOW]).await, late);
        let alone = (Ok(vec![]), 5 + ALONE_MS);
        assert_eq!(leaders.renew(0, 1, vec![REFUSED]).await, alone);
    }

    #[tokio::test(start_paused = true)]
    async fn a_failure_reaches_all_streams_of_its_request_and_no_later_one() {
        let leaders = Leaders::default();
        let streams = [(0, FAILING), (0, 1), (1, 2)];
        let all = join_all(streams.map(|(at_ms, id)| leaders.renew(at_ms, 1, vec![id]))).await;
        assert!(
            all.iter()
                .map(|(renewed, _)| renewed.is_ok())
                .eq([false, false, true])
        );
    }
}
