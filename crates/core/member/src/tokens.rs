//! The simple tokens that this member accepts.
//!
//! Every member registers a token when it applies the entry that issued it, and forgets it by its
//! own clock: a token that is not used for its time to live ends, here and not on other members, as
//! in etcd. They are not in the replicated state, so a member that was restarted or installed a
//! snapshot may not know a token; the client gets another then.

use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use tenet_base::Index;

/// Tokens that are kept. Beyond that the oldest ends.
const TOKENS_MAX: usize = if cfg!(test) { 1_000 } else { 500_000 };

/// The registry of tokens. Shared by the applier and the callers' threads.
#[derive(Debug)]
pub struct Tokens {
    ttl_ms: u64,
    /// The time of the last tick.
    now_ms: AtomicU64,
    /// The index of the token that was issued last. All calls read it, and only a log-in writes it.
    newest: AtomicU64,
    /// By the index that each ends with: comparing numbers is quicker than comparing texts.
    by_index: RwLock<BTreeMap<Index, Arc<IssuedToken>>>,
}

/// A token that was issued to a user.
#[derive(Debug)]
pub struct IssuedToken {
    text: Box<str>,
    user: Arc<str>,
    ends_ms: AtomicU64,
    /// Whether it is no longer in the registry. Who holds it notices by this.
    has_ended: AtomicBool,
}

impl Tokens {
    /// Creates a registry in which an unused token lives for `ttl_ms`.
    #[must_use]
    pub fn new(ttl_ms: u64) -> Self {
        Tokens {
            ttl_ms,
            now_ms: AtomicU64::new(0),
            newest: AtomicU64::new(0),
            by_index: RwLock::default(),
        }
    }

    /// Finds a token by its text.
    #[must_use]
    pub fn find(&self, text: &[u8]) -> Option<Arc<IssuedToken>> {
        let tokens = self.by_index.read();
        let found = tokens.get(&index_of(text)?)?;
        (found.text.as_bytes() == text).then(|| Arc::clone(found))
    }

    /// The user of a token, unless it has ended. Its time to live begins anew.
    #[inline]
    #[must_use]
    pub fn user<'a>(&self, token: &'a IssuedToken) -> Option<&'a Arc<str>> {
        if token.has_ended.load(Ordering::Relaxed) {
            return None;
        }
        let ends_ms = self.now_ms.load(Ordering::Relaxed) + self.ttl_ms;
        // Time passes in ticks: between two of them, threads share the token without writing to it.
        if token.ends_ms.load(Ordering::Relaxed) != ends_ms {
            token.ends_ms.store(ends_ms, Ordering::Relaxed);
        }
        Some(&token.user)
    }

    /// The index of a token that this member may not know yet, since it was issued after all that
    /// were registered here.
    #[must_use]
    pub fn unseen_index(&self, token: &[u8]) -> Option<Index> {
        index_of(token).filter(|index| index.get() > self.newest.load(Ordering::Relaxed))
    }

    /// The number of tokens.
    #[must_use]
    pub fn count(&self) -> usize {
        self.by_index.read().len()
    }

    /// Removes the tokens that have ended. To be called about ten times a second.
    pub fn tick(&self, now_ms: u64) {
        let before_ms = self.now_ms.swap(now_ms, Ordering::Relaxed);
        // As in etcd, tokens end on full seconds.
        if before_ms / 1_000 == now_ms / 1_000 {
            return;
        }
        let has_ended = |token: &IssuedToken| token.ends_ms.load(Ordering::Relaxed) < now_ms;
        if self.by_index.read().values().any(|token| has_ended(token)) {
            self.end(has_ended);
        }
    }

    /// Registers a token. Its text must end with a dot and an index that no other token has.
    pub fn assign(&self, token: &str, user: &str) {
        let now_ms = self.now_ms.load(Ordering::Relaxed);
        let Some(index) = index_of(token.as_bytes()) else {
            return;
        };
        let assigned = IssuedToken {
            text: token.into(),
            user: user.into(),
            ends_ms: AtomicU64::new(now_ms + self.ttl_ms),
            has_ended: AtomicBool::new(false),
        };
        let mut tokens = self.by_index.write();
        tokens.insert(index, Arc::new(assigned));
        if tokens.len() > TOKENS_MAX
            && let Some((_, oldest)) = tokens.pop_first()
        {
            oldest.has_ended.store(true, Ordering::Relaxed);
        }
        self.newest.fetch_max(index.get(), Ordering::Relaxed);
    }

    /// Ends a token whose user has logged out.
    pub fn forget(&self, text: &str) {
        if let Some((token, index)) = self.find(text.as_bytes()).zip(index_of(text.as_bytes())) {
            token.has_ended.store(true, Ordering::Relaxed);
            self.by_index.write().remove(&index);
        }
    }

    /// Ends the tokens of a user that was deleted, or whose password has changed.
    pub(crate) fn forget_user(&self, user: &str) {
        self.end(|token| &*token.user == user);
    }

    pub(crate) fn clear(&self) {
        self.end(|_| true);
    }

    fn end(&self, which: impl Fn(&IssuedToken) -> bool) {
        self.by_index.write().retain(|_, token| {
            let ends = which(token);
            if ends {
                token.has_ended.store(true, Ordering::Relaxed);
            }
            !ends
        });
    }
}

/// The index that a token ends with, after a dot: that of the entry before the one that issued it.
/// No two tokens have the same.
fn index_of(token: &[u8]) -> Option<Index> {
    let dot = token.iter().rposition(|byte| *byte == b'.')?;
    let digits = &token[dot + 1..];
    // Every call with a token needs this, and so many digits fit into the number.
    let fits = digits.len() < 20;
    digits.iter().try_fold(Index(0), |Index(number), byte| {
        let digit = u64::from(byte.wrapping_sub(b'0'));
        let next = match fits {
            true => number * 10 + digit,
            false => number.checked_mul(10)?.checked_add(digit)?,
        };
        (digit < 10).then_some(Index(next))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_token_ends_when_there_are_too_many() {
        let tokens = Tokens::new(1_000);
        tokens.assign("a.0", "ann");
        let oldest = tokens.find(b"a.0").expect("assigned");
        (1..=TOKENS_MAX).for_each(|index| tokens.assign(&format!("a.{index}"), "ann"));
        assert_eq!((tokens.count(), tokens.user(&oldest)), (TOKENS_MAX, None));
    }

    fn user(tokens: &Tokens, text: &[u8]) -> Option<Arc<str>> {
        let token = tokens.find(text)?;
        tokens.user(&token).cloned()
    }

    #[test]
    fn a_token_lives_as_long_as_it_is_used() {
        let tokens = Tokens::new(5_000);
        tokens.tick(10_000);
        tokens.assign("used.1", "ann");
        tokens.assign("idle.2", "bob");
        for now_ms in (11_000..=25_000).step_by(1_000) {
            tokens.tick(now_ms);
            assert_eq!(user(&tokens, b"used.1").as_deref(), Some("ann"), "{now_ms}");
        }
        assert_eq!(user(&tokens, b"idle.2"), None);
        tokens.tick(31_000);
        assert_eq!(tokens.count(), 0);
    }

    #[test]
    fn who_holds_a_token_notices_its_end() {
        let tokens = Tokens::new(5_000);
        tokens.assign("idle.1", "ann");
        tokens.assign("deleted.2", "bob");
        let held = [b"idle.1".as_slice(), b"deleted.2"].map(|text| tokens.find(text).expect("new"));
        let users = || {
            held.each_ref()
                .map(|token| tokens.user(token).map(|user| &**user))
        };
        assert_eq!(users(), [Some("ann"), Some("bob")]);
        tokens.forget_user("bob");
        assert_eq!(users(), [Some("ann"), None]);
        tokens.tick(6_000);
        assert_eq!(users(), [None, None]);
    }

    #[test]
    fn only_the_whole_token_names_its_user() {
        let tokens = Tokens::new(5_000);
        tokens.assign("abc.17", "ann");
        assert_eq!(user(&tokens, b"abc.17").as_deref(), Some("ann"));
        assert_eq!(tokens.unseen_index(b"abc.17"), None);
        assert_eq!(tokens.unseen_index(b"abc.18"), Some(Index(18)));
        for forged in [
            "abd.17", ".17", "abc.017", "abc.1.17", "abc.18", "abc", "abc.", "",
        ] {
            assert_eq!(user(&tokens, forged.as_bytes()), None, "{forged}");
        }
    }

    #[test]
    fn tokens_end_with_an_index() {
        assert_eq!(index_of(b"abc.17"), Some(Index(17)));
        assert_eq!(index_of(b"a.18446744073709551615"), Some(Index(u64::MAX)));
        for other in [
            "17",
            "a.18446744073709551616",
            "a.1x",
            "a.-1",
            "a.\u{e9}",
            "",
        ] {
            assert_eq!(index_of(other.as_bytes()), None, "{other}");
        }
    }

    #[test]
    fn tokens_end_with_their_user() {
        let tokens = Tokens::new(5_000);
        tokens.assign("a.1", "ann");
        tokens.assign("a.2", "ann");
        tokens.assign("b.3", "bob");
        tokens.forget_user("ann");
        assert_eq!((user(&tokens, b"a.1"), user(&tokens, b"a.2")), (None, None));
        assert_eq!(user(&tokens, b"b.3").as_deref(), Some("bob"));
        tokens.clear();
        assert_eq!(tokens.count(), 0);
    }
}
