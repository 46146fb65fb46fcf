//! A client for each token, so that the calls of a user share streams for watches and renewals.

use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::HashMap;
use tenet_api::{Call, Status, Token};
use tenet_base::limits;
use tenet_client::Client;
use tenet_proto::ApiError;

/// The clients, with the number of uses after which each was last used.
#[derive(Debug, Default)]
struct Known {
    clients: HashMap<Bytes, (Client, u64)>,
    uses: u64,
}

/// The clients of all callers.
#[derive(Debug)]
pub(crate) struct Callers {
    /// The client for calls without a token.
    anonymous: Client,
    known: Mutex<Known>,
}

impl Callers {
    pub(crate) fn new(anonymous: Client) -> Callers {
        Callers {
            anonymous,
            known: Mutex::default(),
        }
    }

    /// The client that calls as the user of `call`.
    pub(crate) fn client(&self, call: &Call) -> Result<Client, Status> {
        let Some(token) = token(call) else {
            return Ok(self.anonymous.clone());
        };
        let known = &mut *self.known.lock();
        known.uses += 1;
        if let Some((client, used)) = known.clients.get_mut(token) {
            *used = known.uses;
            return Ok(client.clone());
        }
        let text = std::str::from_utf8(token).map_err(|_| ApiError::InvalidAuthToken)?;
        let client = self.anonymous.with_token(text);
        let client = client.map_err(|_| ApiError::InvalidAuthToken)?;
        if known.clients.len() >= limits::PROXY_TOKENS_MAX {
            let oldest = known.clients.iter().min_by_key(|(_, (_, used))| *used);
            if let Some(token) = oldest.map(|(token, _)| token.clone()) {
                known.clients.remove(&token);
            }
        }
        // Copied, since a slice would keep the headers of the call in memory.
        let key = Bytes::copy_from_slice(token);
        known.clients.insert(key, (client.clone(), known.uses));
        Ok(client)
    }
}

/// The token of a call, if it has one.
pub(crate) fn token(call: &Call) -> Option<&Bytes> {
    call.token().map(Token::text)
}
