//! Runs each call according to the kind of its method: one response, a long one, a stream of
//! responses, or a session in which both sides stream.
//!
//! A new method of an existing kind needs no change here.

use super::connection::Link;
use super::exchange::{Exchange, open, race};
use super::head::Head;
use super::sides::{Incoming, Outgoing};
use super::{keep_alive, watch};
use futures_util::future::Either;
use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::Arc;
use tenet_api::{
    Answer, Backend, Budget, Call, Front, KvDeleteRange, KvPut, KvRange, KvRangeStream, KvTxn,
    Messages, Method, Opened, Rpc, ServerStream, Status, Unary, VisitServerStream, VisitUnary,
    visit_server_stream, visit_unary,
};
use tenet_http2::{RequestBody, Responder};

/// Serves one call.
pub(super) async fn serve<B: Backend>(
    link: Arc<Link<B>>,
    head: Head,
    body: RequestBody,
    responder: Responder,
) {
    let mut exchange = open(&link, head, body, responder);
    run(&link.server.front, &mut exchange).await;
}

/// Runs a call that was started.
#[inline]
pub(crate) async fn run<B: Backend, I: Incoming, O: Outgoing>(
    front: &Front<B>,
    exchange: &mut Exchange<'_, I, O>,
) {
    match exchange.call.method {
        Method::KvPut => exchange.unary::<KvPut, B>(front).await,
        Method::KvRange => exchange.opened::<KvRange, B>(front).await,
        Method::KvTxn => exchange.opened::<KvTxn, B>(front).await,
        Method::KvDeleteRange => exchange.opened::<KvDeleteRange, B>(front).await,
        // Rare or long-lived calls are boxed, so that the future of a common call stays small.
        Method::KvRangeStream => Box::pin(exchange.range_stream(front)).await,
        Method::WatchWatch => Box::pin(watch::watch(front, exchange)).await,
        Method::LeaseKeepAlive => Box::pin(keep_alive::keep_alive(front, exchange)).await,
        method => any(front, exchange, method).await,
    }
}

/// A unary method whose response can have many key-values.
trait Opens: Rpc {
    fn open<B: Backend>(
        front: &Front<B>,
        call: &Call,
        request: Self::Request,
    ) -> impl Answer<Opened<Self::Response>>;
}

impl Opens for KvRange {
    #[inline]
    fn open<B: Backend>(
        front: &Front<B>,
        call: &Call,
        request: Self::Request,
    ) -> impl Answer<Opened<Self::Response>> {
        front.range(call, request)
    }
}

impl Opens for KvTxn {
    #[inline]
    fn open<B: Backend>(
        front: &Front<B>,
        call: &Call,
        request: Self::Request,
    ) -> impl Answer<Opened<Self::Response>> {
        front.backend().txn(call, request)
    }
}

impl Opens for KvDeleteRange {
    #[inline]
    fn open<B: Backend>(
        front: &Front<B>,
        call: &Call,
        request: Self::Request,
    ) -> impl Answer<Opened<Self::Response>> {
        front.backend().delete_range(call, request)
    }
}

type Boxed<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

/// Runs a call of any other method.
fn any<'a, B: Backend, I: Incoming, O: Outgoing>(
    front: &'a Front<B>,
    exchange: &'a mut Exchange<'_, I, O>,
    method: Method,
) -> Boxed<'a> {
    let any = Any { front, exchange };
    match method.description().kind {
        tenet_api::Kind::Unary => visit_unary(method, any),
        _ => visit_server_stream(method, any),
    }
    .unwrap_or_else(|| panic!("{method:?} streams its requests and is not dispatched"))
}

struct Any<'a, 'b, B, I, O> {
    front: &'a Front<B>,
    exchange: &'a mut Exchange<'b, I, O>,
}

impl<'a, B: Backend, I: Incoming, O: Outgoing> VisitUnary for Any<'a, '_, B, I, O> {
    type Output = Boxed<'a>;

    fn visit<M: Unary>(self) -> Boxed<'a> {
        Box::pin(self.exchange.unary::<M, B>(self.front))
    }
}

impl<'a, B: Backend, I: Incoming, O: Outgoing> VisitServerStream for Any<'a, '_, B, I, O> {
    type Output = Boxed<'a>;

    fn visit<M: ServerStream>(self) -> Boxed<'a> {
        Box::pin(self.exchange.server_stream::<M, B>(self.front))
    }
}

impl<I: Incoming, O: Outgoing> Exchange<'_, I, O> {
    async fn unary<M: Unary, B: Backend>(&mut self, front: &Front<B>) {
        let Some(request) = self.receive::<M, B>(front).await else {
            return;
        };
        // The block ends the work before the response is sent, so the future never stores both.
        let result = {
            let work = pin!(front.run::<M>(&self.call, request));
            race(&mut self.outbound, self.call.deadline, work).await
        };
        self.answer::<M>(front.budget(), result.flatten()).await;
    }

    async fn opened<M: Opens, B: Backend>(&mut self, front: &Front<B>) {
        let Some(request) = self.receive::<M, B>(front).await else {
            return;
        };
        let opened = {
            let work = pin!(M::open(front, &self.call, request));
            race(&mut self.outbound, self.call.deadline, work).await
        };
        let answer = match opened.flatten() {
            Ok(Opened::Whole(response)) => {
                Either::Left(self.answer::<M>(front.budget(), Ok(response)))
            }
            // Boxed, so that the future of a common call stays small.
            Ok(Opened::Long(long)) => {
                Either::Right(Box::pin(self.answer_long(front.budget(), *long)))
            }
            Err(status) => return self.fail(&status),
        };
        answer.await;
    }

    /// Sends the chunks one by one, each as the client's window opens.
    async fn range_stream<B: Backend>(&mut self, front: &Front<B>) {
        let Some(request) = self.receive::<KvRangeStream, B>(front).await else {
            return;
        };
        let opened = {
            let work = pin!(front.backend().range_stream(&self.call, request));
            race(&mut self.outbound, self.call.deadline, work).await
        };
        let mut chunks = match opened.flatten() {
            Ok(chunks) => chunks,
            Err(status) => return self.finish(&status),
        };
        loop {
            let sent = match self.race(pin!(chunks.next())).await {
                Ok(Some(Ok(chunk))) => self.send_chunk(front.budget(), chunk).await,
                Ok(Some(Err(status))) | Err(status) => Err(status),
                Ok(None) => return self.finish(&Status::OK),
            };
            if let Err(status) = sent {
                return self.finish(&status);
            }
        }
    }

    /// Sends the messages one by one, each as the client's window opens.
    async fn server_stream<M: ServerStream, B: Backend>(&mut self, front: &Front<B>) {
        let Some(request) = self.receive::<M, B>(front).await else {
            return;
        };
        let opened = {
            let work = pin!(front.open::<M>(&self.call, request));
            race(&mut self.outbound, self.call.deadline, work).await
        };
        match opened.flatten() {
            Ok(messages) => self.send_all(front.budget(), messages).await,
            Err(status) => self.finish(&status),
        }
    }

    async fn send_all<T: prost::Message, S: Messages<T>>(
        &mut self,
        budget: &Budget,
        mut messages: S,
    ) {
        let mut turn_bytes = 0;
        loop {
            let sent = match self.race(pin!(messages.next())).await {
                Ok(Some(Ok(message))) => self.send(budget, message).await,
                Ok(Some(Err(status))) | Err(status) => return self.finish(&status),
                Ok(None) => return self.finish(&Status::OK),
            };
            match sent {
                Ok(len) => turn_bytes += len,
                Err(status) => return self.finish(&status),
            }
            // Yield, so that a fast client does not block other calls of the connection.
            if turn_bytes >= S::TURN_BYTES {
                turn_bytes = 0;
                tokio::task::yield_now().await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::Fake;

    fn future_bytes<A, B, C, D, F: Future>(_: fn(A, B, C, D) -> F) -> usize {
        size_of::<F>()
    }

    #[test]
    fn calls_stay_small() {
        // Each call is moved to the heap once, and a thousand may wait on one connection.
        // With the 72 bytes of its task, it fills the allocator's size class of 1,536.
        let bytes = future_bytes(serve::<Fake>);
        assert!(bytes <= 1_464, "a call takes {bytes} bytes");
    }
}
