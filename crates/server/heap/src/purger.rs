//! The thread that returns the free memory of mimalloc to the system.
//!
//! By itself, mimalloc does so once a second on whichever thread frees a page. That can hold up a worker or
//! the applier for milliseconds, and in an idle process nobody does it.
//!
//! It never touches a block.

#![allow(unsafe_code)]

use libmimalloc_sys::{
    mi_collect, mi_option_get, mi_option_purge_delay, mi_option_set, mi_thread_init,
};
use std::ffi::c_long;
use std::time::Duration;
use std::{io, thread};

/// The default of `mi_option_purge_delay`, and the interval of the thread.
const PURGE_MS: u16 = 1_000;
/// Other threads still purge, after so long, if that thread does not.
const FALLBACK_MS: c_long = 10_000;

/// Starts the thread, once, unless `MIMALLOC_PURGE_DELAY` asks for another interval. To be called before
/// other threads are started.
///
/// # Errors
/// If the system refuses another thread.
pub fn start_purger() -> io::Result<()> {
    // SAFETY: it takes no pointer, and checks the number of the option.
    if unsafe { mi_option_get(mi_option_purge_delay) } != c_long::from(PURGE_MS) {
        return Ok(());
    }
    // SAFETY: the same. It stores one aligned word, of which any value is valid.
    unsafe { mi_option_set(mi_option_purge_delay, FALLBACK_MS) };
    thread::Builder::new().name("purger".to_owned()).spawn(|| {
        // SAFETY: any thread may call it at any time.
        unsafe { mi_thread_init() };
        loop {
            thread::sleep(Duration::from_millis(PURGE_MS.into()));
            // SAFETY: the same.
            unsafe { mi_collect(true) };
        }
    })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use libmimalloc_sys::{mi_free, mi_malloc};
    use std::os::unix::fs::FileExt as _;
    use std::time::Instant;

    #[test]
    fn a_freed_block_is_returned_although_nothing_else_happens() {
        const BYTES: usize = 8 << 20;
        start_purger().expect("a thread");
        // SAFETY: the block is written within its length, and freed once.
        let address = unsafe {
            let block = mi_malloc(BYTES).cast::<u8>();
            assert!(!block.is_null());
            block.write_bytes(1, BYTES);
            mi_free(block.cast());
            block.addr()
        };
        // A page that was returned reads as zeros.
        let memory = std::fs::File::open("/proc/self/mem").expect("its own memory");
        let (began, mut byte) = (Instant::now(), [1]);
        while byte != [0] {
            assert!(began.elapsed() < Duration::from_secs(30), "it stays");
            thread::sleep(Duration::from_millis(50));
            let read = memory.read_exact_at(&mut byte, (address + BYTES / 2) as u64);
            read.expect("still mapped");
        }
    }
}
