//! Watches: routes changes to watchers and encodes the responses.
//!
//! After each publication, the applier or the router routes the changes through an interest index to the sessions
//! with matching watchers ([`WatchHub`]). A [`WatchSession`] is one stream of a client: it handles
//! the client's requests and returns encoded responses when the transport can send them.
//!
//! The inbox of a session has references to changes (a revision and positions in it), not events.
//! An event is read from a published view when it is sent. If the inbox is full or is not read
//! for a while, its references are dropped and only one revision per watcher is kept, the cursor.
//! Such a watcher is *lagging*: it reads the history in revision order until it has caught up. So
//! the cost of a client that does not read does not grow with the number of changes that it misses.
//!
//! A revision whose events are too long to hold is measured, and read while it is sent ([`LongResponses`]).
//!
//! Guarantees, as in etcd: the events of a watch arrive in revision order, each once, without gaps;
//! those of one revision arrive together, or in fragments of one response. A progress response
//! means that all events up to its revision were sent. A watch whose next events were compacted is
//! cancelled with the compact revision.
//!
//! Invariants: every change up to [`hub::Hub`]'s `routed` revision is in the inboxes of all
//! watchers that want it, or the watcher is lagging with a cursor at or before it. The lock of the
//! hub is taken before that of an inbox or of [`unrouted`]. Wakers are never called under a lock.

mod encode;
mod fill;
mod hub;
mod inbox;
mod lag;
mod long;
mod places;
mod session;
mod shared;
mod source;
mod steps;
#[cfg(test)]
mod tests;
mod unrouted;

pub use long::{LongEvents, LongResponses};
pub use session::{Pulled, WatchSession};
pub use shared::{WatchCounts, WatchHub, WatchOptions};
