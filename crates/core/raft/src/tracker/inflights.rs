//! The append messages in flight to one follower.
//!
//! Invariants: indexes increase from front to back; `bytes` is the sum of the sizes. The byte limit
//! is soft: a message may be sent while the sum is below the limit.

use std::collections::VecDeque;

use tenet_base::Index;

/// A sliding window over the unacknowledged messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inflights {
    /// The last index and the size of each message.
    window: VecDeque<(Index, u64)>,
    bytes: u64,
    max_count: usize,
    max_bytes: u64,
}

impl Inflights {
    /// An empty window with its limits.
    #[must_use]
    pub fn new(max_count: usize, max_bytes: u64) -> Self {
        Inflights {
            window: VecDeque::new(),
            bytes: 0,
            max_count,
            max_bytes,
        }
    }

    /// Adds a message with entries up to `last`.
    ///
    /// # Panics
    /// If the window is [full](Inflights::is_full), or `last` is not above the last index in it.
    pub fn add(&mut self, last: Index, bytes: u64) {
        assert!(
            !self.is_full(),
            "message {last} into a full window of {}",
            self.count()
        );
        if let Some((newest, _)) = self.window.back() {
            assert!(
                *newest < last,
                "message {last} is sent after message {newest}"
            );
        }
        self.window.push_back((last, bytes));
        self.bytes += bytes;
    }

    /// Removes the messages with entries up to `index`, which the follower has acknowledged.
    pub fn free_through(&mut self, index: Index) {
        while let Some((last, bytes)) = self.window.front().copied() {
            if last > index {
                break;
            }
            self.window.pop_front();
            self.bytes -= bytes;
        }
    }

    /// Removes all messages.
    pub fn clear(&mut self) {
        self.window.clear();
        self.bytes = 0;
    }

    /// Whether no more messages may be sent.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.window.len() >= self.max_count || self.bytes >= self.max_bytes
    }

    /// The number of messages in flight.
    #[must_use]
    pub fn count(&self) -> usize {
        self.window.len()
    }
}
