//! A token that a caller sent.

use bytes::Bytes;
use std::any::Any;
use std::fmt;
use std::sync::OnceLock;

/// A token. The calls of a connection that send the same one share it, so that the backend has to
/// look for its user only once.
pub struct Token {
    text: Bytes,
    known: OnceLock<Box<dyn Any + Send + Sync>>,
}

impl Token {
    /// Creates a token from its text.
    #[must_use]
    pub fn new(text: Bytes) -> Token {
        Token {
            text,
            known: OnceLock::new(),
        }
    }

    /// The text.
    #[must_use]
    pub fn text(&self) -> &Bytes {
        &self.text
    }

    /// What the backend knows about the token, which it finds out at most once. It must notice by
    /// itself when the token ends.
    pub fn known<T: Any + Send + Sync>(&self, find: impl FnOnce() -> Option<T>) -> Option<&T> {
        let known = match self.known.get() {
            Some(known) => known,
            None => {
                let found = find()?;
                self.known.get_or_init(|| Box::new(found))
            }
        };
        known.downcast_ref()
    }

    /// Whether the backend knows the token.
    #[must_use]
    pub fn is_known(&self) -> bool {
        self.known.get().is_some()
    }
}

impl fmt::Debug for Token {
    /// Leaves out the text.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token")
    }
}
