//! Limits repeated log messages: the same one is logged again only after a while.
//!
//! Without it, both ends would log every failed attempt to reach a peer, ten times a second.

use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::time::{Duration, Instant};

/// Time after which the same error with a member is logged again.
pub(crate) const PEER_LOG_AGAIN_MS: u64 = 30_000;
/// Different errors with members that are remembered as logged. Further ones are logged each time.
const PEER_LOG_MESSAGES_MAX: usize = 256;

/// Remembers recent messages and when they were logged.
#[derive(Debug, Default)]
pub(crate) struct LogLimit {
    /// Hashes, since a stranger may choose the length of a message.
    recent: Vec<(u64, Instant)>,
}

impl LogLimit {
    /// Whether to log this message now.
    pub(crate) fn should_log(&mut self, message: impl Hash) -> bool {
        self.should_log_at(message, Instant::now())
    }

    fn should_log_at(&mut self, message: impl Hash, now: Instant) -> bool {
        let mut hasher = DefaultHasher::new();
        message.hash(&mut hasher);
        let (hash, again) = (hasher.finish(), Duration::from_millis(PEER_LOG_AGAIN_MS));
        self.recent
            .retain(|(_, said)| now.duration_since(*said) < again);
        let is_new = self.recent.iter().all(|(known, _)| *known != hash);
        if is_new && self.recent.len() < PEER_LOG_MESSAGES_MAX {
            self.recent.push((hash, now));
        }
        is_new
    }

    /// Forgets all messages after a success, so that the next failure is logged.
    pub(crate) fn reset(&mut self) {
        self.recent.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_repeated_only_after_a_while_or_a_reset() {
        let mut log_limit = LogLimit::default();
        let (start, again) = (Instant::now(), Duration::from_millis(PEER_LOG_AGAIN_MS));
        assert!(log_limit.should_log_at("a", start));
        assert!(!log_limit.should_log_at("a", start + again / 2));
        assert!(log_limit.should_log_at("a", start + again * 2));
        assert!(log_limit.should_log_at("b", start + again * 2));
        assert!(!log_limit.should_log_at("a", start + again * 2));
        log_limit.reset();
        assert!(log_limit.should_log_at("b", start + again * 2));
    }

    #[test]
    fn messages_beyond_the_limit_are_logged_but_not_remembered() {
        let (mut log_limit, now) = (LogLimit::default(), Instant::now());
        let mut logged = || {
            let all = 0..PEER_LOG_MESSAGES_MAX + 2;
            all.filter(|message| log_limit.should_log_at(message, now))
                .count()
        };
        assert_eq!([logged(), logged()], [PEER_LOG_MESSAGES_MAX + 2, 2]);
    }
}
