//! Watches: changes of keys as they happen, in order, each once.
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use tenet_client::{Client, Config, KeyRange, Update, WatchOptions};
//!
//! let client = Client::new(Config::new(["127.0.0.1:2379"]))?;
//! let mut watch = client.watch(WatchOptions::new(KeyRange::prefix("jobs/"))).await?;
//! loop {
//!     match watch.next().await? {
//!         Update::Events { events, .. } => println!("{} changes", events.len()),
//!         Update::Progress { header } => println!("nothing new up to {}", header.revision),
//!         Update::Compacted { compact_revision, .. } => {
//!             // Changes before this revision are gone: read the keys anew.
//!             println!("continues at {compact_revision}");
//!         }
//!     }
//! }
//! # }
//! ```
//!
//! **One stream.** All watches of a client and its clones share one stream to one server. There is
//! a second one if some watches require a leader and some do not.
//!
//! **Resuming.** When the stream breaks, or its server has lost the leader, all watches continue on
//! another endpoint, from the first event that was not delivered. If that event has been compacted
//! meanwhile, [`Update::Compacted`] says at which revision the watch continues. With
//! [`WatchOptions::end_when_compacted`] and [`WatchOptions::end_without_leader`] the watch ends
//! instead.
//!
//! **Whole revisions.** The events of one revision arrive in one [`Update::Events`], even if the
//! server sends them in fragments. An update may hold several revisions.
//!
//! **Slow callers.** For each watch, unread updates are buffered up to
//! [`WATCH_BUFFER_BYTES_MAX`](crate::WATCH_BUFFER_BYTES_MAX). Above that the watch is canceled on
//! the server. It is created again, from where it stopped, once half of the buffer has been read.
//! So memory is bounded, other watches are not held up, and no event is lost.

mod buffer;
mod hub;
mod mux;

use std::sync::Arc;

use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::ResponseHeader;
use tenet_proto::mvccpb::Event;

pub(crate) use hub::{Hub, open};

use crate::call::within;
use crate::{Client, Error, KeyRange};
use buffer::Buffer;
use mux::WatchKey;

/// The keys to watch, and how.
#[derive(Clone, Debug)]
#[must_use]
pub struct WatchOptions {
    pub(crate) range: KeyRange,
    pub(crate) start_revision: i64,
    pub(crate) prev_kv: bool,
    pub(crate) progress_notify: bool,
    pub(crate) no_puts: bool,
    pub(crate) no_deletes: bool,
    pub(crate) fragments: bool,
    pub(crate) require_leader: bool,
    pub(crate) end_without_leader: bool,
    pub(crate) end_when_compacted: bool,
}

impl WatchOptions {
    /// Watches these keys from now on.
    pub fn new(range: KeyRange) -> WatchOptions {
        WatchOptions {
            range,
            start_revision: 0,
            prev_kv: false,
            progress_notify: false,
            no_puts: false,
            no_deletes: false,
            fragments: true,
            require_leader: true,
            end_without_leader: false,
            end_when_compacted: false,
        }
    }

    /// Starts at this revision, past or future; 0 means now.
    pub fn from_revision(mut self, revision: i64) -> WatchOptions {
        self.start_revision = revision;
        self
    }

    /// Includes the previous key-values, unless they have been compacted.
    pub fn prev_kv(mut self) -> WatchOptions {
        self.prev_kv = true;
        self
    }

    /// Sends [`Update::Progress`] after every ten minutes without events (a setting of the server).
    pub fn progress_notify(mut self) -> WatchOptions {
        self.progress_notify = true;
        self
    }

    /// Leaves out puts.
    pub fn no_puts(mut self) -> WatchOptions {
        self.no_puts = true;
        self
    }

    /// Leaves out deletions.
    pub fn no_deletes(mut self) -> WatchOptions {
        self.no_deletes = true;
        self
    }

    /// Asks the server not to split large responses. Fragments are joined in any case, so this only
    /// shows how the server batches.
    pub fn unfragmented(mut self) -> WatchOptions {
        self.fragments = false;
        self
    }

    /// Stays with a server that has no leader and so receives no changes.
    pub fn without_leader(mut self) -> WatchOptions {
        self.require_leader = false;
        self
    }

    /// Ends the watch when the server has no leader, instead of continuing on another endpoint.
    pub fn end_without_leader(mut self) -> WatchOptions {
        self.end_without_leader = true;
        self
    }

    /// Ends the watch when events have been compacted, instead of continuing after them.
    pub fn end_when_compacted(mut self) -> WatchOptions {
        self.end_when_compacted = true;
        self
    }
}

/// What a watch delivers.
#[derive(Clone, Debug, PartialEq)]
pub enum Update {
    /// Events, in revision order.
    Events {
        /// The server's header. To resume, use the revision of the last event, not this one.
        header: ResponseHeader,
        /// At least one event.
        events: Vec<Event>,
    },
    /// All events up to the header's revision have been delivered, so a watch can resume after it.
    Progress {
        /// The server's header.
        header: ResponseHeader,
    },
    /// Events before `compact_revision` that were not delivered are lost to compaction. The watch
    /// continues at that revision.
    Compacted {
        /// The server's header.
        header: ResponseHeader,
        /// The compact revision, which is the first one left.
        compact_revision: i64,
    },
}

/// Why a watch has ended.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum WatchError {
    /// The server rejected the watch.
    #[error("{reason}")]
    Refused {
        /// The server's text.
        reason: String,
    },
    /// The server canceled the watch.
    #[error("watch is canceled by the server")]
    Canceled {
        /// The server's text; may be empty.
        reason: String,
    },
    /// Events of the watch have been compacted (with [`WatchOptions::end_when_compacted`]).
    #[error("{}", ApiError::Compacted)]
    Compacted {
        /// The server's header.
        header: ResponseHeader,
        /// The compact revision, which is the first one left.
        compact_revision: i64,
    },
    /// The stream failed permanently.
    #[error("{0}")]
    Call(Error),
}

/// A running watch. Dropping it cancels it.
pub struct Watch {
    client: Client,
    hub: Arc<Hub>,
    key: WatchKey,
    buffer: Arc<Buffer>,
}

impl Client {
    /// Creates a watch, and returns once the server has it: it delivers the events from then on.
    /// The deadline of the client only applies to the creation.
    ///
    /// # Errors
    /// If the server rejects the watch, or the deadline passes.
    pub async fn watch(&self, options: WatchOptions) -> Result<Watch, WatchError> {
        let options = self.watch_inward(options).map_err(WatchError::Call)?;
        let hub = self.shared.hub(options.require_leader);
        let buffer = Arc::new(Buffer::default());
        let key = hub.add(self, options, buffer.clone());
        let watch = Watch {
            client: self.clone(),
            hub,
            key,
            buffer,
        };
        match within(self.deadline.instant(), watch.buffer.created()).await {
            Some(created) => created.map(|()| watch),
            None => Err(WatchError::Call(Error::Deadline)),
        }
    }

    /// Requests [`Update::Progress`] for all watches that require a leader, like
    /// [`Watch::request_progress`].
    pub fn request_watch_progress(&self) {
        self.shared.hub(true).request_progress();
    }
}

impl Watch {
    /// The next update; waits for it. The future may be dropped at any point without losing an
    /// update.
    ///
    /// # Errors
    /// If the watch has ended. All updates before the end are returned first.
    pub async fn next(&mut self) -> Result<Update, WatchError> {
        loop {
            let taken = self.buffer.take();
            if taken.has_room_again {
                self.hub.resume(self.key);
            }
            match taken.update {
                Some(update) => return update.map(|update| self.client.update_outward(update)),
                None => self.buffer.changed().await,
            }
        }
    }

    /// Requests [`Update::Progress`] for all watches on the same stream. The server responds once
    /// it has sent all events to all of them, and may send nothing until then.
    pub fn request_progress(&self) {
        self.hub.request_progress();
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.hub.remove(self.key);
    }
}

impl std::fmt::Debug for Watch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Watch").finish_non_exhaustive()
    }
}
