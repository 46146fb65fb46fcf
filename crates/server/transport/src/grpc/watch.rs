//! The method Watch.
//!
//! The backend returns encoded responses, and is polled only while the stream can send them. As in
//! etcd, watches continue after the client has ended its side of the stream.

use super::duplex::Session;
use super::exchange::{Exchange, fits};
use super::outbox::Outbox;
use super::sides::{Incoming, Outgoing};
use std::collections::VecDeque;
use std::task::{Context, Poll};
use tenet_api::{AuditedWatches, Backend, Call, Front, Method, Record, Status, WatchStream};
use tenet_base::sizes::STREAM_TURN_BYTES;
use tenet_proto::Parted;
use tenet_proto::etcdserverpb::WatchRequest;

/// Serves the watches of a client until the call ends.
pub(super) async fn watch<B: Backend, I: Incoming, O: Outgoing>(
    front: &Front<B>,
    exchange: &mut Exchange<'_, I, O>,
) {
    let open = |call: &Call, record: &Record<'_>| Watches {
        stream: front.backend().watch(call),
        audited: record.audit_watches(call, front.backend()),
        ready: VecDeque::new(),
        pulled_bytes: 0,
    };
    exchange.run_session(front, open).await;
}

struct Watches<S> {
    stream: S,
    audited: Option<AuditedWatches>,
    /// Responses that wait for room in the outbox.
    ready: VecDeque<Parted>,
    /// The size of the responses that were pulled last.
    pulled_bytes: usize,
}

impl<S: WatchStream> Session for Watches<S> {
    type Request = WatchRequest;

    fn takes_requests(&self) -> bool {
        self.stream.takes_requests()
    }

    fn held_bytes(&self) -> usize {
        self.pulled_bytes
    }

    fn receive(&mut self, request: WatchRequest) {
        if let Some(audited) = &self.audited {
            audited.request(&request);
        }
        self.stream.request(request);
    }

    fn half_close(&mut self) {}

    fn poll(&mut self, cx: &mut Context<'_>, out: &mut Outbox) -> Poll<Status> {
        let mut gave = false;
        let mut more = true;
        while out.has_room() {
            if let Some(response) = self.ready.pop_front() {
                // All events of a revision come in one message, unless the client wants fragments.
                if let Err(status) = fits(response.len_bytes() as u64, Method::WatchWatch) {
                    return Poll::Ready(status);
                }
                let Parted { own, shared } = &response;
                match shared.is_empty() {
                    true => out.parted(0, |_| (), own),
                    false => out.parted(own.len(), |out| out.extend_from_slice(own), shared),
                }
                gave = true;
                continue;
            }
            if !more {
                return Poll::Pending;
            }
            out.long(self.stream.take_long());
            if !out.has_room() {
                break;
            }
            self.stream.set_frugal(out.is_frugal);
            more = match self
                .stream
                .pull(cx.waker(), STREAM_TURN_BYTES, &mut self.ready)
            {
                Ok(more) => more,
                Err(error) => return Poll::Ready(error.into()),
            };
            self.pulled_bytes = self.ready.iter().map(Parted::len_bytes).sum();
            if more && self.ready.is_empty() {
                // The stream has read a part of the history without events. Other calls run before
                // the next part. After a turn with output the driver wakes the task anyway.
                if !gave {
                    cx.waker().wake_by_ref();
                }
                return Poll::Pending;
            }
        }
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use std::task::Waker;
    use tenet_proto::ApiError;

    /// A stream with one response of this size.
    struct Once(usize);

    impl WatchStream for Once {
        fn takes_requests(&self) -> bool {
            true
        }

        fn request(&mut self, _: WatchRequest) {}

        fn pull(
            &mut self,
            _: &Waker,
            _: usize,
            out: &mut VecDeque<Parted>,
        ) -> Result<bool, ApiError> {
            let response = vec![0_u8; std::mem::take(&mut self.0)];
            if !response.is_empty() {
                out.push_back(Bytes::from(response).into());
            }
            Ok(false)
        }
    }

    fn poll(response_bytes: usize) -> Poll<Status> {
        let mut watches = Watches {
            audited: None,
            stream: Once(response_bytes),
            ready: VecDeque::new(),
            pulled_bytes: 0,
        };
        let mut out = Outbox::new(false);
        watches.poll(&mut Context::from_waker(Waker::noop()), &mut out)
    }

    #[test]
    fn events_larger_than_a_message_end_the_stream() {
        assert!(poll(1 << 20).is_pending());
        let Poll::Ready(status) = poll(1 << 31) else {
            panic!("the stream continues");
        };
        assert_eq!(
            (status.code, &status.text[..]),
            (
                tenet_proto::Code::ResourceExhausted,
                "trying to send message larger than max (2147483648 vs. 2147483647)"
            )
        );
    }
}
