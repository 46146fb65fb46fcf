//! The wrapper of an allocator, and the walk of a call stack.
//!
//! It passes every call on unchanged, and never reads or writes a block.

#![allow(unsafe_code)]

use crate::{allocated, freed, is_started};
use std::alloc::{GlobalAlloc, Layout};

/// An allocator whose allocations are sampled after [`crate::start`].
#[derive(Debug)]
pub struct Sampled<A>(pub A);

// SAFETY: all blocks are those of `A`, and the sampler does not unwind.
unsafe impl<A: GlobalAlloc> GlobalAlloc for Sampled<A> {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the same contract.
        observed(None, layout.size(), move || unsafe { self.0.alloc(layout) })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the same contract.
        observed(None, layout.size(), move || unsafe {
            self.0.alloc_zeroed(layout)
        })
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, len_bytes: usize) -> *mut u8 {
        // SAFETY: the caller keeps the same contract, and the block is one of `A`.
        observed(Some(block), len_bytes, move || unsafe {
            self.0.realloc(block, layout, len_bytes)
        })
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if is_started() {
            freed(block.addr());
        }
        // SAFETY: the caller keeps the same contract, and the block is one of `A`.
        unsafe { self.0.dealloc(block, layout) }
    }
}

/// Allocates a block, which may replace an `old` one.
#[inline]
fn observed(old: Option<*mut u8>, len_bytes: usize, allocate: impl FnOnce() -> *mut u8) -> *mut u8 {
    if !is_started() {
        return allocate();
    }
    if let Some(old) = old {
        freed(old.addr());
    }
    let block = allocate();
    allocated(block.addr(), len_bytes);
    block
}

/// The return addresses of this thread, the innermost first, as far as they fit into `frames`.
pub(crate) fn call_stack(frames: &mut [usize]) -> &[usize] {
    let mut count = 0;
    let add = |frame: &backtrace::Frame| {
        let Some(place) = frames.get_mut(count) else {
            return false;
        };
        *place = frame.ip().addr();
        count += 1;
        true
    };
    // The safe function shares a lock with the lookup of symbols, which may take seconds.
    // SAFETY: only Windows needs that lock: `_Unwind_Backtrace` may run on all threads at once.
    unsafe { backtrace::trace_unsynchronized(add) };
    &frames[..count]
}
