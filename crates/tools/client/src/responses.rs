//! The responses of a call in which only the server streams: a large range, a snapshot.
//!
//! Invariant: such a call is repeated only while it has no response, with a new token if the server
//! rejects the old one. What a part that has arrived is good for, only the caller knows.

use std::future::Future;

use tenet_proto::prost::Message;
use tokio::time::Instant;
use tonic::codegen::http::uri::PathAndQuery;
use tonic_prost::ProstCodec;

use crate::call::{is_unsent, service, within};
use crate::duplex::Opened;
use crate::transport::Channel;
use crate::{Client, Error};

/// The responses of a call in which only the server streams.
pub struct Responses<A> {
    messages: tonic::Streaming<A>,
    client: Client,
    deadline: Option<Instant>,
}

impl<A> std::fmt::Debug for Responses<A> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Responses").finish_non_exhaustive()
    }
}

impl Client {
    /// Makes the call with this full name, whose responses the server streams; see
    /// [`Client::invoke`].
    ///
    /// # Errors
    /// If the server rejects the call, or cannot be reached before the deadline.
    pub async fn invoke_stream<Q, A>(
        &self,
        method: &'static str,
        request: Q,
    ) -> Result<Responses<A>, Error>
    where
        Q: Message + Clone + 'static,
        A: Message + Default + 'static,
    {
        let send = |channel, request| async move {
            let mut service = service(channel);
            let path = PathAndQuery::from_static(method);
            service
                .server_streaming(request, path, ProstCodec::default())
                .await
        };
        Responses::open(self, method, request, send).await
    }
}

impl<A> Responses<A> {
    /// Makes the call. The deadline of the client applies to all of its responses.
    pub(crate) async fn open<Q, F, R>(
        client: &Client,
        method: &'static str,
        request: Q,
        send: F,
    ) -> Result<Responses<A>, Error>
    where
        Q: Message + Clone,
        F: Fn(Channel, tonic::Request<Q>) -> R,
        R: Future<Output = Opened<A>>,
    {
        let deadline = client.deadline.instant();
        let opening = async {
            client.check_size(&request)?;
            client.renew_token(deadline).await?;
            let mut may_renew = true;
            loop {
                let channel = client.channel(method).await;
                let message = client.message(request.clone(), deadline);
                let error = match send(channel, message).await {
                    Ok(answer) => return Ok(answer.into_inner()),
                    Err(error) => error,
                };
                // The connection closed before the request went out: the next one is taken.
                if is_unsent(&error) {
                    continue;
                }
                let status = client.status_of(&error);
                if !may_renew || !client.wants_new_token(status.api_error()) {
                    return Err(Error::from(status));
                }
                may_renew = false;
                client.renew_token(deadline).await?;
            }
        };
        let opened = within(deadline, opening).await;
        Ok(Responses {
            messages: opened.ok_or(Error::Deadline)??,
            client: client.clone(),
            deadline,
        })
    }

    /// The next response; `None` when the server has ended the stream without an error.
    ///
    /// # Errors
    /// If the stream broke off.
    pub async fn next(&mut self) -> Result<Option<A>, Error> {
        match within(self.deadline, self.messages.message()).await {
            Some(Ok(message)) => Ok(message),
            Some(Err(error)) => Err(self.client.status_of(&error).into_error()),
            None => Err(Error::Deadline),
        }
    }
}
