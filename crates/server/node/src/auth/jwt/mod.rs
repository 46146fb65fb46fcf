//! Signed tokens (JSON Web Tokens): every member with the key accepts them, and none stores them.
//!
//! The signature of a token is verified once, in a separate task, since that takes up to some
//! milliseconds. Then the token is remembered until it expires. The key files are checked for changes
//! while tokens are used. If a new file is invalid, the old key stays in use. A new key is used at
//! once, also for the tokens that were remembered.
//!
//! `jsonwebtoken` makes and verifies the signatures. This module has what the library lacks: ES512, all key
//! forms that etcd reads, the check of a key at start-up, and etcd's rules for claims. The library's header type
//! cannot name ES512, so [`claims`] also joins and splits the parts of a token.
//!
//! Invariant: neither a token nor a key is ever logged.

mod claims;
mod key;
mod method;
mod pair;
mod pem;
mod remembered;
mod settings;

use crate::task::own_task;
use arc_swap::ArcSwap;
use aws_lc_rs::digest::{SHA256, digest};
use claims::Claims;
use key::Key;
use parking_lot::Mutex;
use remembered::Remembered;
use settings::Settings;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{SystemTime, UNIX_EPOCH};
use tenet_member::AuthInfo;
use tenet_tls::Stamp;

/// Time for which an invalid token is rejected without a check, in seconds.
const INVALID_FOR: u64 = 1;

/// Issues and checks tokens.
#[derive(Debug)]
pub(super) struct Jwt {
    settings: Settings,
    keyed: ArcSwap<Keyed>,
    /// The second in which the key files were last checked.
    looked: AtomicU64,
    /// Their state at that time.
    stamps: Mutex<[Option<Stamp>; 2]>,
}

/// A key, and the tokens that were checked with it.
#[derive(Debug)]
struct Keyed {
    key: Key,
    valid: Remembered,
    /// Apart, so that they do not displace valid ones.
    invalid: Remembered,
}

impl Jwt {
    /// Checks the options and reads the key files.
    ///
    /// # Errors
    /// What is wrong, and what to do.
    pub(super) fn open(options: &BTreeMap<&str, &str>) -> Result<Jwt, String> {
        let settings = Settings::parse(options)?;
        // The stamps come first, so that a change while the files are read is noticed later.
        let stamps = settings.stamps();
        Ok(Jwt {
            keyed: ArcSwap::from_pointee(Keyed::new(Key::load(&settings)?)),
            settings,
            looked: AtomicU64::new(now()),
            stamps: Mutex::new(stamps),
        })
    }

    /// Signs a token for a user at an auth revision.
    ///
    /// # Errors
    /// The text for the client.
    pub(super) fn issue(&self, user: &str, revision: u64) -> Result<String, &'static str> {
        let now = now();
        self.reload_if_changed(now);
        let claims = Claims {
            user: user.to_owned(),
            revision,
            expires: now.saturating_add(self.settings.ttl.as_secs()),
        };
        let token = claims.sign(&self.keyed.load().key)?;
        tracing::debug!(
            "user-name" = user,
            revision,
            "token-fingerprint" = fingerprint(&token),
            "created/assigned a new JWT token"
        );
        Ok(token)
    }

    /// Checks a token in a separate task, unless it is remembered. [`Jwt::user_of`] then has the
    /// result at once.
    pub(super) async fn check_apart(self: &Arc<Self>, token: &str) {
        if self.keyed.load().get(token, now()).is_none() {
            let (jwt, token) = (Arc::clone(self), token.to_owned());
            own_task(async move { jwt.user_of(&token) }).await;
        }
    }

    /// The user that a token names.
    pub(super) fn user_of(&self, token: &str) -> AuthInfo {
        let now = now();
        self.reload_if_changed(now);
        let keyed = self.keyed.load();
        if let Some(who) = keyed.get(token, now) {
            return who;
        }
        match Claims::verify(token, &keyed.key, now) {
            Ok(claims) => {
                let who = AuthInfo::UserAt(claims.user.into(), claims.revision);
                keyed.valid.insert(token, who.clone(), claims.expires);
                who
            }
            Err(error) => {
                let fingerprint = fingerprint(token);
                tracing::warn!(
                    "token-fingerprint" = fingerprint,
                    error,
                    "failed to parse a JWT token"
                );
                let end = now.saturating_add(INVALID_FOR);
                keyed.invalid.insert(token, AuthInfo::Invalid, end);
                AuthInfo::Invalid
            }
        }
    }

    /// Checks the files at most once a second.
    fn reload_if_changed(&self, now: u64) {
        let looked = self.looked.load(Relaxed);
        // Of several threads, one looks.
        let is_due = looked != now
            && (self.looked)
                .compare_exchange(looked, now, Relaxed, Relaxed)
                .is_ok();
        if !is_due {
            return;
        }
        let stamps = self.settings.stamps();
        let mut known = self.stamps.lock();
        if *known == stamps {
            return;
        }
        *known = stamps;
        match Key::load(&self.settings) {
            Ok(key) => {
                self.keyed.store(Arc::new(Keyed::new(key)));
                tracing::info!("reloaded the changed key of the JWT tokens");
            }
            Err(error) => {
                tracing::warn!(
                    error,
                    "failed to reload the changed key of the JWT tokens; the old one stays in use"
                );
            }
        }
    }
}

impl Keyed {
    fn new(key: Key) -> Keyed {
        Keyed {
            key,
            valid: Remembered::default(),
            invalid: Remembered::default(),
        }
    }

    fn get(&self, token: &str, now: u64) -> Option<AuthInfo> {
        let valid = self.valid.get(token, now);
        valid.or_else(|| self.invalid.get(token, now))
    }
}

/// Seconds since 1970.
fn now() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.unwrap_or_default().as_secs()
}

/// What stands for a token in the log, as in etcd.
fn fingerprint(token: &str) -> String {
    let digest = digest(&SHA256, token.as_bytes());
    let start = digest.as_ref().iter().take(6);
    start.map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests;
