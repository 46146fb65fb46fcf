//! A queue from many senders to one thread, which receives all queued messages at once.
//!
//! A sender wakes the thread only if it sleeps. If something else is about to wake it, a message
//! can be queued without a wake-up ([`Mailbox::push_quietly`]).

use crate::sync::{AtomicBool, Mutex, Ordering, Thread, thread};
use std::sync::OnceLock;
use std::time::Instant;

/// The queue, and the state of its receiving thread.
#[derive(Debug)]
pub(crate) struct Mailbox<T> {
    /// `None` once it is closed.
    queue: Mutex<Option<Vec<T>>>,
    receiver: OnceLock<Thread>,
    sleeping: AtomicBool,
}

impl<T> Mailbox<T> {
    pub(crate) fn new() -> Self {
        Mailbox {
            queue: Mutex::new(Some(Vec::new())),
            receiver: OnceLock::new(),
            sleeping: AtomicBool::new(false),
        }
    }

    /// Queues a message and wakes the receiver if it sleeps.
    pub(crate) fn push(&self, message: T) {
        self.push_all([message]);
    }

    /// Queues messages, and wakes the receiver if it sleeps and there are any.
    pub(crate) fn push_all(&self, messages: impl IntoIterator<Item = T>) {
        let mut messages = messages.into_iter().peekable();
        if messages.peek().is_some() {
            self.enqueue(messages);
            self.wake();
        }
    }

    /// Queues a message. Wakes the receiver only if `will_wake`, called after the push, returns
    /// false: then nothing else is going to wake it.
    pub(crate) fn push_quietly(&self, message: T, will_wake: impl FnOnce() -> bool) {
        self.enqueue([message]);
        // `will_wake` is called after the push. A receiver that is about to sleep locks the queue
        // once more after it has set `sleeping`, so either it finds the message or we find it asleep.
        if !will_wake() {
            self.wake();
        }
    }

    fn enqueue(&self, messages: impl IntoIterator<Item = T>) {
        if let Some(queue) = &mut *self.queue.lock() {
            queue.extend(messages);
        }
    }

    /// Drops the queued messages and all later ones, so that nobody waits for a thread that has ended.
    pub(crate) fn close(&self) {
        let unread = self.queue.lock().take();
        drop(unread);
    }

    /// Whether the receiver sleeps. If not, it finds the messages that were queued before this call.
    pub(crate) fn is_sleeping(&self) -> bool {
        self.sleeping.load(Ordering::SeqCst)
    }

    /// Wakes the receiver if it sleeps.
    pub(crate) fn wake(&self) {
        // Only one sender unparks the thread. The plain load keeps the others from writing to the
        // shared cache line.
        let wakes = || {
            let (expected, awake) = (true, false);
            self.is_sleeping()
                && self
                    .sleeping
                    .compare_exchange(expected, awake, Ordering::SeqCst, Ordering::SeqCst)
                    .is_ok()
        };
        if let Some(thread) = self.receiver.get().filter(|_| wakes()) {
            thread.unpark();
        }
    }

    /// Moves all queued messages into `into`. Sleeps until there is a message or `deadline` has
    /// passed. Must always be called from the same thread.
    pub(crate) fn receive(&self, into: &mut Vec<T>, deadline: Option<Instant>) {
        self.receiver.get_or_init(thread::current);
        loop {
            if self.try_take(into) {
                return;
            }
            self.sleeping.store(true, Ordering::SeqCst);
            if self.try_take(into) {
                self.sleeping.store(false, Ordering::SeqCst);
                return;
            }
            match deadline {
                None => thread::park(),
                Some(deadline) => {
                    let now = Instant::now();
                    if now >= deadline {
                        self.sleeping.store(false, Ordering::SeqCst);
                        return;
                    }
                    thread::park_timeout(deadline - now);
                }
            }
            self.sleeping.store(false, Ordering::SeqCst);
        }
    }

    fn try_take(&self, into: &mut Vec<T>) -> bool {
        let mut queue = self.queue.lock();
        let Some(queue) = queue.as_mut().filter(|queue| !queue.is_empty()) else {
            return false;
        };
        if into.is_empty() {
            std::mem::swap(queue, into);
        } else {
            into.append(queue);
        }
        true
    }
}
