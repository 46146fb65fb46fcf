//! A watched range: its history, and the tasks that read it from the cluster.

use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tenet_base::sizes::WATCH_RESPONSE_BYTES;
use tenet_client::{Client, KeyRange, Update, Watch, WatchError, WatchOptions};
use tenet_proto::ApiError;
use tokio::sync::Notify;

use super::create::{check, rejection};
use super::history::{Follower, History, Read, SegmentId, Subscription, Task};
use super::inbox::End;

/// How long a proxy with a full buffer waits for slow watchers. Later they read the events from the
/// cluster again.
const PROXY_SLOW_WATCHER_MS: u64 = 100;

/// Pause before progress is asked for again. A server does not respond while a watch is new.
const ASK_AGAIN: Duration = Duration::from_millis(100);

/// A range of keys with at least one watcher.
#[derive(Debug)]
pub(super) struct WatchedRange {
    range: KeyRange,
    pub(super) history: Mutex<History>,
    /// Notified when a follower has read or left.
    changed: Notify,
}

/// The user as whom events are read from the cluster.
#[derive(Clone, Debug)]
pub(crate) struct Reader {
    pub(crate) client: Client,
    pub(crate) token: Option<Bytes>,
}

impl WatchedRange {
    pub(super) fn new(range: KeyRange) -> WatchedRange {
        WatchedRange {
            range,
            history: Mutex::default(),
            changed: Notify::new(),
        }
    }

    /// Reads the next events of a follower. If they are not here, begins to read them from the
    /// cluster, and notifies the follower when they are.
    pub(super) fn read(
        self: &Arc<Self>,
        follower: &mut Follower,
        reader: &Reader,
        subscription: impl FnOnce() -> Subscription,
    ) -> Read {
        let bytes_max = WATCH_RESPONSE_BYTES;
        let read = self.history.lock().read(follower, bytes_max, subscription);
        match &read {
            Read::Missing(segment) => {
                let fed = Arc::clone(self).feed(*segment, follower.next, reader.clone());
                tokio::spawn(fed);
            }
            Read::Waiting => self.changed.notify_waiters(),
            Read::Events(..) => {}
        }
        read
    }

    /// Removes a follower.
    pub(super) fn leave(&self, follower: Follower) {
        self.history.lock().leave(follower);
        self.changed.notify_waiters();
    }

    /// Feeds a segment from revision `first` on, for as long as it needs that.
    async fn feed(self: Arc<Self>, segment: SegmentId, first: i64, reader: Reader) {
        let options = WatchOptions::new(self.range.clone())
            .from_revision(first)
            .prev_kv()
            .progress_notify()
            .end_when_compacted();
        let stopped = self.until(|history| history.is_complete(segment).then_some(()));
        let opened = tokio::select! {
            opened = reader.client.watch(options) => opened,
            () = stopped => return,
        };
        let ended = match opened {
            Ok(watch) => self.receive(segment, watch, &reader.client).await,
            Err(error) => Err(error),
        };
        if let Err(error) = ended {
            let end = end_of(error);
            self.history.lock().end(segment, &end);
        }
    }

    async fn receive(
        &self,
        segment: SegmentId,
        mut watch: Watch,
        client: &Client,
    ) -> Result<(), WatchError> {
        let mut awaits_progress = false;
        loop {
            let update = tokio::select! {
                update = watch.next() => update?,
                task = self.until(|history| history.task(segment)) => match task {
                    Task::Stop => return Ok(()),
                    Task::AskProgress => {
                        awaits_progress = !self.is_current(segment, client).await;
                        if awaits_progress {
                            watch.request_progress();
                        }
                        continue;
                    }
                },
                () = tokio::time::sleep(ASK_AGAIN), if awaits_progress => {
                    watch.request_progress();
                    continue;
                }
            };
            awaits_progress = false;
            match update {
                Update::Events { header, events } => {
                    self.history.lock().push(segment, header, events);
                    self.make_room(segment).await;
                }
                Update::Progress { header } => self.history.lock().progress(segment, header),
                // The option ends the watch instead.
                Update::Compacted { .. } => {}
            }
        }
    }

    /// Notes progress if a segment has all events up to the current revision of the cluster. A server
    /// reports no progress to a watch from a later revision on, and most begin after the current one.
    async fn is_current(&self, segment: SegmentId, client: &Client) -> bool {
        let checking = tokio::time::timeout(ASK_AGAIN, check(client.clone(), self.range.clone()));
        let Ok(Ok(header)) = checking.await else {
            return false;
        };
        let mut history = self.history.lock();
        let is_current = history.has_all(segment, header.revision);
        if is_current {
            history.progress(segment, header);
        }
        is_current
    }

    /// Waits a short while until the followers of a full segment have read its events, and then
    /// drops the oldest ones.
    async fn make_room(&self, segment: SegmentId) {
        if !self.history.lock().is_full(segment) {
            return;
        }
        let patience = Duration::from_millis(PROXY_SLOW_WATCHER_MS);
        let read = self.until(|history| (!history.is_full(segment)).then_some(()));
        if tokio::time::timeout(patience, read).await.is_err() {
            self.history.lock().drop_oldest(segment);
        }
    }

    /// Waits until the history has a result.
    async fn until<T>(&self, find: impl Fn(&mut History) -> Option<T>) -> T {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            // Registered before the check, so that no change is missed.
            changed.as_mut().enable();
            if let Some(found) = find(&mut self.history.lock()) {
                return found;
            }
            changed.await;
        }
    }
}

/// Why the watchers of a segment end.
fn end_of(error: WatchError) -> End {
    let reason = match error {
        WatchError::Compacted {
            compact_revision, ..
        } => return End::Compacted(compact_revision),
        WatchError::Refused { reason } | WatchError::Canceled { reason } => reason,
        WatchError::Call(error) => rejection(error.code(), &error.to_string()),
    };
    End::Rejected { reason }
}

/// Whether a watch was rejected because of its user's token, not of its keys.
pub(super) fn is_about_token(reason: &str) -> bool {
    let text = reason.split(" desc = ").last().unwrap_or(reason);
    matches!(
        ApiError::from_text(text),
        Some(ApiError::InvalidAuthToken | ApiError::AuthOldRevision | ApiError::UserEmpty)
    )
}
