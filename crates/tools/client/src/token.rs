//! Fetching authentication tokens.

use std::sync::PoisonError;

use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::AuthenticateRequest;
use tokio::time::Instant;
use tonic::metadata::AsciiMetadataValue;
use tonic::metadata::errors::InvalidMetadataValueBytes;

use crate::call::call;
use crate::client::Deadline;
use crate::services::auth_client::AuthClient;
use crate::{Client, Credentials, Error, Status};

impl Client {
    /// Fetches a token for the name and password in the settings, if there are any. Calls do this
    /// by themselves when the server asks for a token; doing it first tells a wrong password apart
    /// from a failed call.
    ///
    /// # Errors
    /// If the server rejects the name or the password. A cluster without authentication accepts
    /// any.
    pub async fn authenticate(&self) -> Result<(), Error> {
        let Some(Credentials::Password { user, password }) = &self.shared.credentials else {
            return Ok(());
        };
        let request = AuthenticateRequest {
            name: user.clone(),
            password: password.clone(),
        };
        let name = "/etcdserverpb.Auth/Authenticate";
        // Boxed, because this call is itself part of a call.
        let fetching =
            Box::pin(async { call!(self, name, Authenticate, AuthClient::authenticate, request) });
        let token = match fetching.await {
            Ok(answer) => Some(answer.token),
            Err(Error::Api(ApiError::AuthNotEnabled)) => None,
            Err(error) => return Err(error),
        };
        let token = token.as_deref().map(metadata).transpose().map_err(|_| {
            let text = "the server's token has characters that metadata cannot carry";
            Error::Status(Status::new(tenet_proto::Code::Internal, text))
        })?;
        *self
            .shared
            .token
            .write()
            .unwrap_or_else(PoisonError::into_inner) = token;
        Ok(())
    }

    /// Fetches a new token in the middle of a call, within its deadline.
    pub(crate) async fn renew_token(&self, deadline: Option<Instant>) -> Result<(), Error> {
        let deadline = deadline.map_or(Deadline::None, Deadline::At);
        self.with(deadline).authenticate().await
    }
}

/// The token as metadata, which no log shows.
pub(crate) fn metadata(token: &str) -> Result<AsciiMetadataValue, InvalidMetadataValueBytes> {
    let mut value = AsciiMetadataValue::try_from(token.as_bytes())?;
    value.set_sensitive(true);
    Ok(value)
}
