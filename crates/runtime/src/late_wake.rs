//! Wakes the thread of a mailbox only after the task that queues messages for it has run.
//!
//! The task of a connection reads many requests at once. If each woke the consensus thread, that would
//! take the core or the lock from the task, and send each request on as a batch of its own.
//!
//! Invariant: a message waits for no other worker than the one that has queued it.

use crate::mailbox::Mailbox;
use parking_lot::Mutex;
use std::sync::Arc;
use std::thread::{self, ThreadId};
use tokio::runtime::Handle;

/// A mailbox, and the worker on which a task waits to wake its thread.
#[derive(Debug)]
pub(crate) struct LateWake<T> {
    mailbox: Arc<Mailbox<T>>,
    planned_by: Mutex<Option<ThreadId>>,
}

/// Wakes the thread when it is dropped, so also if its task never runs.
struct Planned<T>(Arc<LateWake<T>>);

impl<T> Drop for Planned<T> {
    fn drop(&mut self) {
        *self.0.planned_by.lock() = None;
        self.0.mailbox.wake();
    }
}

impl<T: Send + 'static> LateWake<T> {
    pub(crate) fn new(mailbox: &Arc<Mailbox<T>>) -> Arc<Self> {
        Arc::new(LateWake {
            mailbox: Arc::clone(mailbox),
            planned_by: Mutex::new(None),
        })
    }

    /// Plans the wake-up for a message that was just queued. Returns false if the caller has to wake the
    /// thread: outside a runtime, or if another worker has planned one.
    pub(crate) fn plan(self: &Arc<Self>) -> bool {
        if !self.mailbox.is_sleeping() {
            return true;
        }
        let Ok(workers) = Handle::try_current() else {
            return false;
        };
        let own = thread::current().id();
        match &mut *self.planned_by.lock() {
            Some(planner) => return *planner == own,
            nobody => *nobody = Some(own),
        }
        // A worker runs a task that it has spawned next.
        let planned = Planned(Arc::clone(self));
        workers.spawn(async move { drop(planned) });
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::{Receiver, channel};
    use std::time::Duration;
    use tokio::runtime::{Builder, Runtime};

    const PATIENCE: Duration = Duration::from_secs(60);

    /// A thread that sleeps until it receives its one batch, and a runtime that runs only on demand.
    fn sleeper() -> (Arc<LateWake<u8>>, Receiver<Vec<u8>>, Runtime) {
        let mailbox = Arc::new(Mailbox::new());
        let (late, (sender, batch)) = (LateWake::new(&mailbox), channel());
        thread::spawn(move || {
            let mut received = Vec::new();
            mailbox.receive(&mut received, None);
            sender.send(received)
        });
        while !late.mailbox.is_sleeping() {
            thread::yield_now();
        }
        // It looks at its queue once more before it sleeps.
        thread::sleep(Duration::from_millis(200));
        (late, batch, Builder::new_current_thread().build().unwrap())
    }

    fn push(late: &Arc<LateWake<u8>>, message: u8) {
        late.mailbox.push_quietly(message, || late.plan());
    }

    #[test]
    fn the_messages_of_a_task_arrive_together() {
        let (late, batch, runtime) = sleeper();
        runtime.block_on(async {
            for message in 0..3 {
                push(&late, message);
                thread::sleep(Duration::from_millis(20));
            }
            tokio::task::yield_now().await;
        });
        assert_eq!(batch.recv_timeout(PATIENCE).unwrap(), [0, 1, 2]);
    }

    #[test]
    fn a_message_does_not_wait_for_another_worker() {
        let (late, batch, runtime) = sleeper();
        let in_runtime = |message| {
            let _entered = runtime.enter();
            push(&late, message);
        };
        in_runtime(0);
        thread::scope(|scope| drop(scope.spawn(|| in_runtime(1))));
        assert!(batch.recv_timeout(PATIENCE).is_ok());
    }

    #[test]
    fn the_thread_is_woken_if_the_runtime_ends_or_there_is_none() {
        for has_runtime in [true, false] {
            let (late, batch, runtime) = sleeper();
            let entered = has_runtime.then(|| runtime.enter());
            push(&late, 0);
            drop(entered);
            drop(runtime);
            assert_eq!(batch.recv_timeout(PATIENCE).unwrap(), [0]);
        }
    }
}
