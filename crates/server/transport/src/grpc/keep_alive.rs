//! The method LeaseKeepAlive.
//!
//! Requests that arrive during a renewal are batched into the next one. Responses are in the order
//! of the requests.

use super::duplex::Session;
use super::exchange::Exchange;
use super::outbox::Outbox;
use super::sides::{Incoming, Outgoing};
use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tenet_api::{Backend, Call, Front, Record, Status};
use tenet_base::limits;
use tenet_proto::etcdserverpb::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};

/// Renews leases until the client ends its side of the stream.
pub(super) async fn keep_alive<B: Backend, I: Incoming, O: Outgoing>(
    front: &Front<B>,
    exchange: &mut Exchange<'_, I, O>,
) {
    let session = |call: &Call, _: &Record<'_>| {
        let call = call.clone();
        let renew = move |requests| {
            let (backend, call) = (front.backend().clone(), call.clone());
            async move { backend.keep_alive(&call, requests).await }
        };
        KeepAlive::new(renew)
    };
    exchange.run_session(front, session).await;
}

/// The session of [`keep_alive`].
struct KeepAlive<R, F> {
    renew: R,
    /// Requests for the next renewal.
    waiting: Vec<LeaseKeepAliveRequest>,
    /// The current renewal. The allocation is reused for all renewals.
    renewing: Pin<Box<Option<F>>>,
    /// Responses that wait for room in the outbox.
    renewed: VecDeque<LeaseKeepAliveResponse>,
    input_ended: bool,
}

impl<R, F> KeepAlive<R, F> {
    fn new(renew: R) -> Self {
        KeepAlive {
            renew,
            waiting: Vec::new(),
            renewing: Box::pin(None),
            renewed: VecDeque::new(),
            input_ended: false,
        }
    }
}

impl<R, F> Session for KeepAlive<R, F>
where
    R: Fn(Vec<LeaseKeepAliveRequest>) -> F,
    F: Future<Output = Result<Vec<LeaseKeepAliveResponse>, Status>>,
{
    type Request = LeaseKeepAliveRequest;

    fn takes_requests(&self) -> bool {
        self.waiting.len() < limits::LEASE_RENEWALS_TOGETHER_MAX
    }

    fn held_bytes(&self) -> usize {
        self.waiting.capacity() * size_of::<LeaseKeepAliveRequest>()
            + self.renewed.capacity() * size_of::<LeaseKeepAliveResponse>()
    }

    fn receive(&mut self, request: LeaseKeepAliveRequest) {
        self.waiting.push(request);
    }

    fn half_close(&mut self) {
        self.input_ended = true;
    }

    fn poll(&mut self, cx: &mut Context<'_>, out: &mut Outbox) -> Poll<Status> {
        while out.has_room() {
            if let Some(response) = self.renewed.pop_front() {
                out.message(&response);
            } else if let Some(renewing) = self.renewing.as_mut().as_pin_mut() {
                let renewed = ready!(renewing.poll(cx));
                self.renewing.set(None);
                match renewed {
                    Ok(responses) => self.renewed = responses.into(),
                    Err(status) => return Poll::Ready(status),
                }
            } else if !self.waiting.is_empty() {
                let requests = std::mem::take(&mut self.waiting);
                self.renewing.set(Some((self.renew)(requests)));
            } else if self.input_ended {
                return Poll::Ready(Status::OK);
            } else {
                break;
            }
        }
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::{Cell, RefCell};
    use std::task::Waker;

    fn response(id: i64) -> LeaseKeepAliveResponse {
        LeaseKeepAliveResponse {
            id,
            ttl: 60,
            ..LeaseKeepAliveResponse::default()
        }
    }

    #[test]
    fn requests_during_a_renewal_are_batched_and_answered_in_order() {
        let (asked, may_answer) = (RefCell::new(Vec::new()), Cell::new(false));
        let renew = |requests: Vec<LeaseKeepAliveRequest>| {
            let ids: Vec<i64> = requests.iter().map(|request| request.id).collect();
            asked.borrow_mut().push(ids.clone());
            let may_answer = &may_answer;
            std::future::poll_fn(move |_| match may_answer.get() {
                true => Poll::Ready(Ok(ids.iter().map(|&id| response(id)).collect())),
                false => Poll::Pending,
            })
        };
        let mut session = KeepAlive::new(renew);
        let mut out = Outbox::new(false);
        let mut cx = Context::from_waker(Waker::noop());
        for id in [7, 8, 9] {
            assert!(session.takes_requests());
            session.receive(LeaseKeepAliveRequest { id });
            assert!(session.poll(&mut cx, &mut out).is_pending());
        }
        session.half_close();
        assert_eq!((out.take_added().0, &**asked.borrow()), (0, &[vec![7]][..]));
        may_answer.set(true);
        assert!(session.poll(&mut cx, &mut out).is_ready());
        assert_eq!(out.take_added().0, 3);
        assert_eq!(*asked.borrow(), [vec![7], vec![8, 9]]);
    }
}
