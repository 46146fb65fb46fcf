//! The synchronization primitives of [`crate::mailbox`]. `tests/loom.rs` replaces them with loom's,
//! which try every interleaving of the threads.

pub(crate) use parking_lot::Mutex;
pub(crate) use std::sync::atomic::{AtomicBool, Ordering};
pub(crate) use std::thread::{self, Thread};
