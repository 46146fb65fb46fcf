//! Model checks of the mailbox with loom: every interleaving of its threads, with every value that
//! an atomic load may return. A lost wake-up shows as a deadlock.
#![allow(dead_code, reason = "the mailbox has more than one model needs")]

mod sync {
    pub(crate) use loom::sync::atomic::{AtomicBool, Ordering};
    pub(crate) use loom::thread::Thread;

    /// As parking_lot's.
    #[derive(Debug)]
    pub(crate) struct Mutex<T>(loom::sync::Mutex<T>);

    impl<T> Mutex<T> {
        pub(crate) fn new(value: T) -> Self {
            Mutex(loom::sync::Mutex::new(value))
        }

        pub(crate) fn lock(&self) -> loom::sync::MutexGuard<'_, T> {
            self.0.lock().expect("no holder panics")
        }
    }

    pub(crate) mod thread {
        pub(crate) use loom::thread::{current, park};

        /// Models have no clock, so they use no deadlines.
        pub(crate) fn park_timeout(_: std::time::Duration) {
            unreachable!("a model with a deadline")
        }
    }
}

#[path = "../src/mailbox.rs"]
mod mailbox;

use loom::sync::Arc;
use loom::thread;
use mailbox::Mailbox;

fn receive(mailbox: &Mailbox<u32>, count: usize) -> Vec<u32> {
    let (mut all, mut batch) = (Vec::new(), Vec::new());
    while all.len() < count {
        mailbox.receive(&mut batch, None);
        all.append(&mut batch);
    }
    all
}

/// Tries all interleavings with at most three preemptions. More would take hours, and few are
/// enough to show most concurrency bugs.
fn model(run: impl Fn() + Send + Sync + 'static) {
    let mut builder = loom::model::Builder::new();
    builder.preemption_bound = Some(3);
    builder.check(run);
}

#[test]
fn a_sleeper_is_woken_for_each_message() {
    model(|| {
        let mailbox = Arc::new(Mailbox::new());
        let senders = [1, 2].map(|message| {
            let mailbox = Arc::clone(&mailbox);
            thread::spawn(move || mailbox.push(message))
        });
        let mut all = receive(&mailbox, 2);
        all.sort_unstable();
        assert_eq!(all, [1, 2]);
        for sender in senders {
            sender.join().expect("no panic");
        }
    });
}

/// A sender that finds the receiver awake does not wake it, as `LateWake` does.
#[test]
fn a_message_for_a_receiver_that_is_awake_needs_no_wake_up() {
    model(|| {
        let mailbox = Arc::new(Mailbox::new());
        let senders = [1, 2].map(|message| {
            let mailbox = Arc::clone(&mailbox);
            thread::spawn(move || mailbox.push_quietly(message, || !mailbox.is_sleeping()))
        });
        assert_eq!(receive(&mailbox, 2).len(), 2);
        for sender in senders {
            sender.join().expect("no panic");
        }
    });
}
