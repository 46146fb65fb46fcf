//! Multiplexes the watches of a client on one stream: creates the requests, and routes the
//! responses.
//!
//! A state machine without I/O: requests come out of [`Mux::next_request`], responses go into
//! [`Mux::receive`]. It knows neither sockets nor time.
//!
//! Invariants:
//! - Each event of a watch is delivered once, in revision order, however often the stream breaks,
//!   and the events of a revision are delivered together.
//! - A watch with a closed buffer is not on the stream.
//! - An id is never reused on a stream, so a response for a removed watch matches none.
//! - The server responds to creations in the order in which they were sent. That is how a
//!   rejection, which carries no id, finds its watch.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::watch_create_request::FilterType;
use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tenet_proto::etcdserverpb::{
    ResponseHeader, WatchCancelRequest, WatchCreateRequest, WatchProgressRequest, WatchRequest,
    WatchResponse,
};
use tenet_proto::mvccpb::Event;

use super::buffer::{Buffer, DiskSpace};
use super::{Update, WatchError, WatchOptions};
use crate::Error;

/// A watch of this client, across streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WatchKey(u64);

/// The id of a watch on the current stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct StreamId(i64);

/// The watch id in responses that are about no watch or about all of them.
const NO_ID: i64 = -1;

#[derive(Default)]
pub(super) struct Mux {
    watches: BTreeMap<WatchKey, Entry>,
    last_key: u64,
    last_id: i64,
    /// To be created, in the order of the calls.
    waiting: VecDeque<WatchKey>,
    /// Creations without a response, oldest first.
    creating: VecDeque<(StreamId, WatchKey)>,
    active: BTreeMap<StreamId, WatchKey>,
    to_cancel: VecDeque<StreamId>,
    progress_wanted: bool,
    /// Progress requests on this stream, and the responses to them. There are fewer of these: a
    /// server that still reads the history for a watch sends none.
    progress_requests: u32,
    progress_responses: u32,
}

struct Entry {
    options: WatchOptions,
    buffer: Arc<Buffer>,
    state: State,
    /// The first revision that has not been delivered; 0 until the server has chosen it.
    next_revision: i64,
    /// The first events of a revision whose rest comes in later fragments.
    fragments: Vec<Event>,
    /// Whether the server has rejected the token once already.
    refused_token: bool,
    /// The revision at which the server created it on this stream.
    created_revision: i64,
    /// Progress requests on this stream that were sent before its creation.
    earlier_requests: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Waiting,
    Creating,
    Active(StreamId),
    /// The buffer is closed.
    Parked,
}

/// What a response requires besides delivering it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reaction {
    Nothing,
    /// The token with which the stream was opened is no longer valid.
    RenewToken,
}

impl Mux {
    pub(super) fn add(&mut self, options: WatchOptions, buffer: Arc<Buffer>) -> WatchKey {
        self.last_key += 1;
        let key = WatchKey(self.last_key);
        let entry = Entry {
            next_revision: options.start_revision,
            options,
            buffer,
            state: State::Waiting,
            fragments: Vec::new(),
            refused_token: false,
            created_revision: 0,
            earlier_requests: 0,
        };
        self.watches.insert(key, entry);
        self.waiting.push_back(key);
        key
    }

    pub(super) fn remove(&mut self, key: WatchKey) {
        if let Some(entry) = self.watches.remove(&key) {
            self.leave_stream(key, entry.state);
        }
    }

    /// Creates a watch again whose buffer is open again.
    pub(super) fn resume(&mut self, key: WatchKey) {
        if let Some(entry) = self.watches.get_mut(&key)
            && entry.state == State::Parked
        {
            entry.state = State::Waiting;
            self.waiting.push_back(key);
        }
    }

    pub(super) fn request_progress(&mut self) {
        // Without watches there is nothing to report to.
        self.progress_wanted |= !self.watches.is_empty();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.watches.is_empty()
    }

    /// The next request to send.
    pub(super) fn next_request(&mut self) -> Option<WatchRequest> {
        let request = if let Some(id) = self.to_cancel.pop_front() {
            RequestUnion::CancelRequest(WatchCancelRequest { watch_id: id.0 })
        } else if self.creating.len() < CLIENT_WATCH_CREATES_MAX
            && let Some(request) = self.next_creation()
        {
            RequestUnion::CreateRequest(request)
        } else if self.progress_wanted && self.waiting.is_empty() {
            self.progress_wanted = false;
            self.progress_requests += 1;
            RequestUnion::ProgressRequest(WatchProgressRequest {})
        } else {
            return None;
        };
        Some(WatchRequest {
            request_union: Some(request),
        })
    }

    pub(super) fn has_request(&self) -> bool {
        let creates = self.creating.len() < CLIENT_WATCH_CREATES_MAX;
        !self.to_cancel.is_empty()
            || (creates && !self.waiting.is_empty())
            || (self.progress_wanted && self.waiting.is_empty())
    }

    fn next_creation(&mut self) -> Option<WatchCreateRequest> {
        // Skips watches that were removed while they waited.
        let key = loop {
            let key = self.waiting.pop_front()?;
            if self.watches.contains_key(&key) {
                break key;
            }
        };
        self.last_id += 1;
        let id = StreamId(self.last_id);
        let entry = self.watches.get_mut(&key)?;
        entry.state = State::Creating;
        entry.earlier_requests = self.progress_requests;
        self.creating.push_back((id, key));
        let mut filters = Vec::new();
        if entry.options.no_puts {
            filters.push(FilterType::Noput.into());
        }
        if entry.options.no_deletes {
            filters.push(FilterType::Nodelete.into());
        }
        Some(WatchCreateRequest {
            key: entry.options.range.key.clone(),
            range_end: entry.options.range.end.clone(),
            start_revision: entry.next_revision,
            progress_notify: entry.options.progress_notify,
            filters,
            prev_kv: entry.options.prev_kv,
            watch_id: id.0,
            fragment: entry.options.fragments,
        })
    }

    /// Handles a response of the server.
    pub(super) fn receive(&mut self, response: WatchResponse) -> Reaction {
        if response.created {
            return self.receive_created(&response);
        }
        if response.watch_id == NO_ID {
            self.receive_progress_for_all(&response);
            return Reaction::Nothing;
        }
        let id = StreamId(response.watch_id);
        let Some(&key) = self.active.get(&id) else {
            return Reaction::Nothing;
        };
        if response.canceled {
            self.active.remove(&id);
            self.receive_canceled(key, response);
        } else if response.events.is_empty() && !response.fragment {
            self.receive_progress(key, header_of(&response));
        } else {
            self.receive_events(key, response);
        }
        Reaction::Nothing
    }

    fn receive_created(&mut self, response: &WatchResponse) -> Reaction {
        let Some((id, key)) = self.creating.pop_front() else {
            return Reaction::Nothing;
        };
        let Some(entry) = self.watches.get_mut(&key) else {
            // Removed meanwhile.
            if !response.canceled {
                self.to_cancel.push_back(id);
            }
            return Reaction::Nothing;
        };
        if response.canceled {
            if is_about_token(&response.cancel_reason) && !entry.refused_token {
                entry.refused_token = true;
                return Reaction::RenewToken;
            }
            let reason = response.cancel_reason.clone();
            self.end(key, WatchError::Refused { reason });
            return Reaction::Nothing;
        }
        entry.refused_token = false;
        entry.state = State::Active(id);
        entry.created_revision = header_of(response).revision;
        if entry.next_revision == 0 {
            // An event of this very revision may be newer than the watch. Starting here again after
            // a break does not miss it.
            entry.next_revision = header_of(response).revision;
        }
        entry.buffer.set_created();
        self.active.insert(id, key);
        Reaction::Nothing
    }

    fn receive_canceled(&mut self, key: WatchKey, response: WatchResponse) {
        let Some(entry) = self.watches.get_mut(&key) else {
            return;
        };
        let compact_revision = response.compact_revision;
        let header = header_of(&response);
        if compact_revision == 0 {
            let reason = response.cancel_reason;
            return self.end(key, WatchError::Canceled { reason });
        }
        if entry.options.end_when_compacted {
            let error = WatchError::Compacted {
                header,
                compact_revision,
            };
            return self.end(key, error);
        }
        entry.fragments.clear();
        entry.next_revision = compact_revision;
        // The server has removed the watch from the stream.
        entry.state = State::Parked;
        let update = Update::Compacted {
            header,
            compact_revision,
        };
        if entry.buffer.push(update) == DiskSpace::Yes {
            self.resume(key);
        }
    }

    fn receive_progress_for_all(&mut self, response: &WatchResponse) {
        if response.canceled || !response.events.is_empty() {
            return;
        }
        self.progress_responses += 1;
        let header = header_of(response);
        // etcd may send the response to an earlier request after a watch was created, and before its
        // first events. That response says nothing about the watch.
        let is_covered = |key: &WatchKey| {
            self.watches.get(key).is_some_and(|entry| {
                header.revision > entry.created_revision
                    || self.progress_responses > entry.earlier_requests
            })
        };
        let active = self.active.values().copied();
        for key in active.filter(is_covered).collect::<Vec<_>>() {
            self.receive_progress(key, header);
        }
    }

    fn receive_progress(&mut self, key: WatchKey, header: ResponseHeader) {
        let Some(entry) = self.watches.get_mut(&key) else {
            return;
        };
        entry.next_revision = entry.next_revision.max(header.revision + 1);
        if entry.buffer.push(Update::Progress { header }) == DiskSpace::No {
            self.park(key);
        }
    }

    fn receive_events(&mut self, key: WatchKey, response: WatchResponse) {
        let Some(entry) = self.watches.get_mut(&key) else {
            return;
        };
        let header = header_of(&response);
        let mut events = std::mem::take(&mut entry.fragments);
        events.extend(response.events);
        if response.fragment {
            // The last revision may continue in the next fragment; those before it are complete.
            let last = events.last().map_or(0, revision_of);
            let whole = events.partition_point(|event| revision_of(event) < last);
            entry.fragments = events.split_off(whole);
        }
        let Some(last) = events.last() else { return };
        entry.next_revision = revision_of(last) + 1;
        if entry.buffer.push(Update::Events { header, events }) == DiskSpace::No {
            self.park(key);
        }
    }

    fn park(&mut self, key: WatchKey) {
        if let Some(entry) = self.watches.get_mut(&key) {
            entry.fragments.clear();
            let state = std::mem::replace(&mut entry.state, State::Parked);
            self.leave_stream(key, state);
        }
    }

    fn end(&mut self, key: WatchKey, error: WatchError) {
        if let Some(entry) = self.watches.remove(&key) {
            entry.buffer.end(error);
            self.leave_stream(key, entry.state);
        }
    }

    fn leave_stream(&mut self, key: WatchKey, state: State) {
        match state {
            State::Active(id) => {
                // A watch that the server canceled is not active any more.
                if self.active.remove(&id).is_some() {
                    self.to_cancel.push_back(id);
                }
            }
            State::Waiting => self.waiting.retain(|waiting| *waiting != key),
            // The response to a creation is handled when it arrives.
            State::Creating | State::Parked => {}
        }
    }

    /// The stream broke: its watches wait for the next one.
    pub(super) fn disconnect(&mut self) {
        self.creating.clear();
        self.active.clear();
        self.to_cancel.clear();
        self.waiting.clear();
        self.last_id = 0;
        self.progress_requests = 0;
        self.progress_responses = 0;
        for (key, entry) in &mut self.watches {
            entry.fragments.clear();
            if entry.state != State::Parked {
                entry.state = State::Waiting;
                self.waiting.push_back(*key);
            }
        }
    }

    /// The server has no leader.
    pub(super) fn lose_leader(&mut self) {
        let ending = self
            .watches
            .iter()
            .filter(|(_, entry)| entry.options.end_without_leader)
            .map(|(key, _)| *key);
        let ending: Vec<WatchKey> = ending.collect();
        for key in ending {
            self.end(key, WatchError::Call(Error::Api(ApiError::NoLeader)));
        }
    }

    /// Ends all watches with an error.
    pub(super) fn fail(&mut self, error: &Error) {
        for entry in std::mem::take(&mut self.watches).into_values() {
            entry.buffer.end(WatchError::Call(error.clone()));
        }
        self.disconnect();
    }
}

fn header_of(response: &WatchResponse) -> ResponseHeader {
    response.header.unwrap_or_default()
}

fn revision_of(event: &Event) -> i64 {
    event.kv.as_ref().map_or(0, |kv| kv.mod_revision)
}

/// Whether the server rejected the caller, not the watch. The reason is the text of a whole status.
fn is_about_token(reason: &str) -> bool {
    let text = reason.split(" desc = ").last().unwrap_or(reason);
    matches!(
        ApiError::from_text(text),
        Some(ApiError::InvalidAuthToken | ApiError::AuthOldRevision | ApiError::UserEmpty)
    )
}

#[cfg(test)]
#[path = "mux_tests.rs"]
mod tests;

/// Watches on one stream of the client that were requested and not confirmed by the server yet.
pub(crate) const CLIENT_WATCH_CREATES_MAX: usize = 64;
