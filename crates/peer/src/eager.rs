//! Runs a connection on the thread that has just given it something to send.
//!
//! To wake a worker for one small message takes longer than to write it. So a connection is a future
//! that its task shares with senders: within [`on_this_thread`] it is polled by whoever has woken it.
//!
//! Invariants: a sender never waits, since a poll does not, and a connection that is being polled is
//! left to its task. No wake-up is lost. The future is dropped with its task.

use parking_lot::Mutex;
use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use tokio::runtime::Handle;

type Connection = Pin<Box<dyn Future<Output = ()> + Send>>;

thread_local! {
    /// The connections that were woken within [`on_this_thread`]; `None` outside.
    static WOKEN: RefCell<Option<Vec<Arc<Shared>>>> = const { RefCell::new(None) };
}

/// A connection, and the waker that it is polled with.
struct Shared {
    /// `None` once it has ended.
    connection: Mutex<Option<Connection>>,
    task: Mutex<Waker>,
    runtime: Handle,
}

impl Shared {
    fn poll(self: &Arc<Self>, connection: &mut Option<Connection>) -> Poll<()> {
        let waker = Waker::from(Arc::clone(self));
        if let Some(open) = connection {
            std::task::ready!(open.as_mut().poll(&mut Context::from_waker(&waker)));
        }
        *connection = None;
        Poll::Ready(())
    }

    fn wake_task(&self) {
        let task = self.task.lock().clone();
        task.wake();
    }
}

impl Wake for Shared {
    fn wake(self: Arc<Self>) {
        let collect = |woken: &RefCell<Option<Vec<_>>>| {
            let mut woken = woken.borrow_mut();
            woken.as_mut().map(|woken| woken.push(Arc::clone(&self)))
        };
        // A thread that is ending has no list any more.
        if WOKEN.try_with(collect).ok().flatten().is_none() {
            self.wake_task();
        }
    }
}

/// Drops the connection, whose wakers would keep it alive.
struct Owner(Arc<Shared>);

impl Drop for Owner {
    fn drop(&mut self) {
        *self.0.connection.lock() = None;
    }
}

/// Runs a connection to its end.
pub(crate) async fn run(connection: impl Future<Output = ()> + Send + 'static) {
    let owner = Owner(Arc::new(Shared {
        connection: Mutex::new(Some(Box::pin(connection))),
        task: Mutex::new(Waker::noop().clone()),
        runtime: Handle::current(),
    }));
    let shared = &owner.0;
    poll_fn(|cx| {
        shared.task.lock().clone_from(cx.waker());
        shared.poll(&mut shared.connection.lock())
    })
    .await;
}

/// Calls `send`, and then polls the connections that it has woken, in place of their tasks.
pub(crate) fn on_this_thread(send: impl FnOnce()) {
    WOKEN.set(Some(Vec::new()));
    send();
    for shared in WOKEN.take().into_iter().flatten() {
        let _timers = shared.runtime.enter();
        let connection = shared.connection.try_lock();
        if connection.is_none_or(|mut connection| shared.poll(&mut connection).is_ready()) {
            shared.wake_task();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::thread::{self, ThreadId};
    use std::time::Duration;
    use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
    use tokio::task::{JoinHandle, yield_now};

    /// A connection that reports on which thread it gets each message, and then sleeps as long as that says.
    fn connection() -> (
        UnboundedSender<u64>,
        UnboundedReceiver<ThreadId>,
        JoinHandle<()>,
    ) {
        let ((sender, mut messages), (report, threads)) =
            (unbounded_channel(), unbounded_channel());
        let task = tokio::spawn(run(async move {
            while let Some(ms) = messages.recv().await {
                report.send(thread::current().id()).unwrap();
                if ms > 0 {
                    tokio::time::sleep(Duration::from_millis(ms)).await;
                }
            }
        }));
        (sender, threads, task)
    }

    fn send_eagerly(send: impl FnOnce() + Send) -> ThreadId {
        thread::scope(|scope| scope.spawn(|| on_this_thread(send)).thread().id())
    }

    #[tokio::test(start_paused = true)]
    async fn the_sender_runs_the_connection_until_that_waits_and_then_its_task_goes_on() {
        let (sender, mut threads, task) = connection();
        yield_now().await;
        let eager = send_eagerly(|| {
            [0, 5, 0]
                .into_iter()
                .for_each(|ms| sender.send(ms).unwrap())
        });
        for thread in [eager, eager, thread::current().id()] {
            assert_eq!(threads.recv().await, Some(thread));
        }
        send_eagerly(|| drop(sender));
        let ended = tokio::time::timeout(Duration::from_secs(1), task).await;
        ended.expect("the task is woken at the end").unwrap();
    }

    #[tokio::test]
    async fn the_connection_is_dropped_with_its_task() {
        let (sender, _threads, task) = connection();
        yield_now().await;
        task.abort();
        assert!(task.await.is_err() && sender.is_closed());
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn no_message_is_left_when_the_sender_and_the_task_take_turns() {
        let (sender, mut threads, _task) = connection();
        for _ in 0..2_000 {
            sender.send(0).unwrap();
            on_this_thread(|| sender.send(0).unwrap());
            for _ in 0..2 {
                let received = tokio::time::timeout(Duration::from_secs(60), threads.recv());
                assert!(received.await.expect("no wake-up is lost").is_some());
            }
        }
    }
}
