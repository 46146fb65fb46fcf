//! Tests of the mailbox with real threads. `tests/loom.rs` checks it under every interleaving.

use crate::mailbox::Mailbox;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

#[test]
fn nothing_is_lost_between_many_senders_and_a_sleeper() {
    let mailbox = Arc::new(Mailbox::new());
    let senders: Vec<_> = (0..4)
        .map(|sender| {
            let mailbox = Arc::clone(&mailbox);
            thread::spawn(move || {
                for n in 0..10_000u64 {
                    mailbox.push((sender, n));
                }
            })
        })
        .collect();
    let mut next = [0u64; 4];
    let mut batch = Vec::new();
    while next.iter().sum::<u64>() < 40_000 {
        mailbox.receive(&mut batch, None);
        for (sender, n) in batch.drain(..) {
            assert_eq!(next[sender], n, "messages of one sender stay in order");
            next[sender] += 1;
        }
    }
    for sender in senders {
        sender.join().unwrap();
    }
}

#[test]
fn a_deadline_ends_the_wait() {
    let mailbox: Mailbox<()> = Mailbox::new();
    let mut batch = Vec::new();
    mailbox.receive(&mut batch, Some(Instant::now() + Duration::from_millis(1)));
    assert!(batch.is_empty());
}
