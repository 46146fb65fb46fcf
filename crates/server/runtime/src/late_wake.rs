//! Wakes the thread of a mailbox only after the task that queues messages for it has run.
//!
//! The task of a connection reads many requests at once. If each woke the consensus thread, that would
//! take the core or the lock from the task, and send each request on as a batch of its own. Under
//! load the wake-up also waits for the other tasks that are ready on that worker: a batch costs messages
//! and a sync on every member, so fewer and larger ones leave more time for requests.
//!
//! Invariant: a message waits for no other worker than the one that has queued it, or an idle one
//! that has taken its wake-up over.

use crate::mailbox::Mailbox;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, ThreadId};
use tokio::runtime::Handle;

/// A mailbox, and the worker on which a task waits to wake its thread.
#[derive(Debug)]
pub(crate) struct LateWake<T> {
    mailbox: Arc<Mailbox<T>>,
    planned_by: Mutex<Option<ThreadId>>,
    is_loaded: AtomicBool,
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
            is_loaded: AtomicBool::new(false),
        })
    }

    /// Whether further messages are likely. If not, to look for them only adds to the latency.
    pub(crate) fn is_loaded(&self) -> bool {
        self.is_loaded.load(Ordering::Relaxed)
    }

    pub(crate) fn set_loaded(&self, is_loaded: bool) {
        self.is_loaded.store(is_loaded, Ordering::Relaxed);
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
        // A worker runs a task that it has spawned next, and one that has yielded after the others.
        let planned = Planned(Arc::clone(self));
        workers.spawn(async move {
            if planned.0.is_loaded() {
                tokio::task::yield_now().await;
            }
            drop(planned);
        });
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
    /// Time in which another thread would act.
    const SETTLE: Duration = Duration::from_millis(200);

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
        thread::sleep(SETTLE);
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
    fn under_load_the_messages_of_all_ready_tasks_arrive_together() {
        for (is_loaded, expected) in [(true, &[0, 1][..]), (false, &[0])] {
            let (late, batch, runtime) = sleeper();
            late.set_loaded(is_loaded);
            let received = runtime.block_on(async move {
                push(&late, 0);
                let next = tokio::spawn(async move {
                    let patience = if is_loaded { SETTLE } else { PATIENCE };
                    let early = batch.recv_timeout(patience).ok();
                    push(&late, 1);
                    let later = move || batch.recv_timeout(PATIENCE).unwrap();
                    tokio::task::spawn_blocking(move || early.unwrap_or_else(later)).await
                });
                next.await
            });
            assert_eq!(received.unwrap().unwrap(), expected);
        }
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
