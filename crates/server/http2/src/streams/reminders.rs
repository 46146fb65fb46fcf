//! One timer for the streams of a connection that wait and have a distant deadline.
//!
//! Most clients give each call a deadline, and nearly all calls end long before. A timer for each would
//! take a lock twice that all threads share. So a call sets its own only once it was reminded.
//!
//! Invariant: while a stream awaits a reminder, a task sleeps until `Streams::reminder`.

use super::{Streams, register};
use crate::frame::StreamId;
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use std::task::Waker;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Longer than most calls, and shorter than most timeouts.
const INTERVAL: Duration = Duration::from_millis(500);

/// See [`crate::Responder::remind_by`].
#[inline]
pub(crate) fn remind_by(
    shared: &Arc<Mutex<Streams>>,
    id: StreamId,
    waker: &Waker,
    deadline: Instant,
) -> bool {
    let mut streams = shared.lock();
    let time = match streams.reminder {
        Some(time) => time,
        // For a lone call, the task would cost more than a timer.
        None if streams.count() < 2 => return false,
        None => Instant::now() + INTERVAL,
    };
    let Some(stream) = streams.open.get_mut(id).filter(|_| time <= deadline) else {
        return false;
    };
    stream.response.awaits_reminder = true;
    register(&mut stream.response.writer, waker);
    if streams.reminder.replace(time).is_none() {
        tokio::spawn(remind_at(time, Arc::downgrade(shared)));
    }
    true
}

async fn remind_at(time: Instant, shared: Weak<Mutex<Streams>>) {
    sleep_until(time).await;
    let Some(shared) = shared.upgrade() else {
        return;
    };
    let mut streams = shared.lock();
    streams.reminder = None;
    for (_, stream) in streams.open.iter_mut() {
        if std::mem::take(&mut stream.response.awaits_reminder) {
            stream.response.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::Output;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::task::{Context, Wake};
    use tokio::time::sleep;

    #[derive(Default)]
    struct Wakes(AtomicUsize);

    impl Wake for Wakes {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }

    fn with_open(ids: &[u32]) -> Arc<Mutex<Streams>> {
        let mut streams = Streams::new(Output::new());
        ids.iter()
            .for_each(|id| streams.open(StreamId(*id), true, None));
        Arc::new(Mutex::new(streams))
    }

    #[tokio::test(start_paused = true)]
    async fn those_that_asked_are_woken_together_and_once() {
        let (streams, wakes) = (with_open(&[1, 3, 5]), Arc::new(Wakes::default()));
        let waker = Waker::from(wakes.clone());
        let ask = |id| remind_by(&streams, StreamId(id), &waker, Instant::now() + INTERVAL);
        for [first, second, other] in [[1, 3, 5], [3, 5, 1]] {
            let cx = Context::from_waker(&waker);
            assert!(streams.lock().poll_gone(StreamId(other), &cx).is_pending());
            for (id, woken) in [(first, 0), (second, 2)] {
                assert!(ask(id));
                sleep(INTERVAL / 2 + Duration::from_millis(5)).await;
                assert_eq!(wakes.0.swap(0, Ordering::SeqCst), woken);
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn there_is_none_for_a_near_deadline_or_a_stream_that_is_alone_or_closed() {
        let ask = |streams, id, time| {
            remind_by(streams, StreamId(id), Waker::noop(), Instant::now() + time)
        };
        let (one, two) = (with_open(&[1]), with_open(&[1, 3]));
        assert!(!ask(&one, 1, INTERVAL));
        for _ in 0..2 {
            assert!(!ask(&two, 1, INTERVAL / 2));
            assert!(!ask(&two, 5, INTERVAL));
            assert!(ask(&two, 3, INTERVAL));
        }
    }
}
