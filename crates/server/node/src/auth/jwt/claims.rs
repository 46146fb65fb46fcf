//! The contents of a token, as etcd writes and checks them.
//!
//! A token is a header, the claims and a signature, each in base64, with dots between them
//! (RFC 7519).

use super::key::Key;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine as _};
use serde_json::{Map, Value, json};

/// What a token says about its bearer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Claims {
    pub(super) user: String,
    /// The auth revision for which the token holds.
    pub(super) revision: u64,
    /// The second at which it expires, counted from 1970.
    pub(super) expires: u64,
}

impl Claims {
    /// Writes a token.
    ///
    /// # Errors
    /// The text for the client.
    pub(super) fn sign(&self, key: &Key) -> Result<String, &'static str> {
        let header = json!({ "alg": key.method.name, "typ": "JWT" });
        let claims = json!({
            "exp": self.expires,
            "revision": self.revision,
            "username": self.user,
        });
        let [header, claims] = [header, claims].map(|part| BASE64.encode(part.to_string()));
        let message = format!("{header}.{claims}");
        let signature = key.sign(message.as_bytes())?;
        Ok(format!("{message}.{signature}"))
    }

    /// Reads a token and checks it as of `now`, in seconds since 1970.
    ///
    /// # Errors
    /// Why it is invalid, for the log.
    pub(super) fn verify(token: &str, key: &Key, now: u64) -> Result<Claims, &'static str> {
        let (message, signature) = token.rsplit_once('.').ok_or("it has no signature")?;
        let (header, claims) = message.split_once('.').ok_or("it has no claims")?;
        if object(header)?.get("alg").and_then(Value::as_str) != Some(key.method.name) {
            return Err("it has another signing method");
        }
        let is_signed = key.verifies(message.as_bytes(), signature);
        if !is_signed.ok_or("it is malformed")? {
            return Err("its signature is invalid");
        }
        let claims = object(claims)?;
        let expires = time(&claims, "exp")?.unwrap_or(u64::MAX);
        if now >= expires {
            return Err("it has expired");
        }
        if time(&claims, "nbf")?.is_some_and(|begins| now < begins) {
            return Err("it is not valid yet");
        }
        let user = claims.get("username").and_then(Value::as_str);
        let revision = claims.get("revision").and_then(Value::as_f64);
        Ok(Claims {
            user: user.ok_or("it names no user")?.to_owned(),
            revision: revision.ok_or("it names no auth revision")? as u64,
            expires,
        })
    }
}

fn object(part: &str) -> Result<Map<String, Value>, &'static str> {
    let json = BASE64.decode(part).map_err(|_| "it is malformed")?;
    serde_json::from_slice(&json).map_err(|_| "it is malformed")
}

/// A time in whole seconds. Zero means none, as in etcd.
fn time(claims: &Map<String, Value>, name: &str) -> Result<Option<u64>, &'static str> {
    match claims.get(name).map(Value::as_f64) {
        None | Some(Some(0.0)) => Ok(None),
        Some(Some(seconds)) => Ok(Some(seconds as u64)),
        Some(None) => Err("one of its times is no number"),
    }
}
