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
use loom::sync::atomic::{AtomicBool, Ordering};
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

/// While the log writer has an append of the consensus thread, a request does not wake that thread,
/// since the completion of the append will. It must wake it if the completion was received already.
#[test]
fn a_quiet_message_is_seen_with_the_end_of_the_append_or_wakes_by_itself() {
    const APPENDED: u32 = 1;
    const REQUEST: u32 = 2;
    model(|| {
        let mailbox = Arc::new(Mailbox::new());
        let syncing = Arc::new(AtomicBool::new(true));
        let log = {
            let mailbox = Arc::clone(&mailbox);
            thread::spawn(move || mailbox.push(APPENDED))
        };
        let client = {
            let (mailbox, syncing) = (Arc::clone(&mailbox), Arc::clone(&syncing));
            thread::spawn(move || {
                mailbox.push_quietly(REQUEST, || syncing.load(Ordering::SeqCst));
            })
        };
        let (mut seen, mut batch) = (0, Vec::new());
        while seen != APPENDED + REQUEST {
            mailbox.receive(&mut batch, None);
            for message in batch.drain(..) {
                seen += message;
                if message == APPENDED {
                    syncing.store(false, Ordering::SeqCst);
                }
            }
        }
        log.join().expect("no panic");
        client.join().expect("no panic");
    });
}
