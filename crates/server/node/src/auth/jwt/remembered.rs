//! Tokens that were checked, so that a call does not pay for a signature.
//!
//! A token is found by its whole text, since a cryptographic hash of it takes more than a microsecond
//! on processors without instructions for that. The hash of the map only needs to be fast.

use foldhash::quality::RandomState;
use parking_lot::RwLock;
use std::collections::HashMap;
use tenet_base::limits::JWT_REMEMBERED_MAX;
use tenet_member::AuthInfo;

/// Length of the longest token that is remembered; longer ones are verified for each call. One with
/// an RSA key of 4,096 bits has 800 bytes.
const JWT_REMEMBERED_LEN_MAX: usize = 2_048;

/// The results of checks, each up to a second since 1970.
#[derive(Debug, Default)]
pub(super) struct Remembered(RwLock<HashMap<Box<str>, (AuthInfo, u64), RandomState>>);

impl Remembered {
    pub(super) fn get(&self, token: &str, now: u64) -> Option<AuthInfo> {
        let tokens = self.0.read();
        let (who, end) = tokens.get(token)?;
        (now < *end).then(|| who.clone())
    }

    /// When there is no space, all are dropped. Those in use are then checked once more.
    pub(super) fn insert(&self, token: &str, who: AuthInfo, end: u64) {
        if token.len() > JWT_REMEMBERED_LEN_MAX {
            return;
        }
        let mut tokens = self.0.write();
        if tokens.len() >= JWT_REMEMBERED_MAX {
            tokens.clear();
        }
        tokens.insert(token.into(), (who, end));
    }
}
