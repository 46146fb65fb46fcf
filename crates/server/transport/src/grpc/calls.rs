//! The running calls of a connection, of which only those are polled that were woken.
//!
//! The future of a call is large, and under load it has left the cache by the end of its wait. Unlike
//! `FuturesUnordered`, this set knows which call is next and prefetches it, and a call starts in the memory
//! of the last one that has ended on its thread.
//!
//! Invariants: a call is polled after each of its wake-ups, in their order; the task was woken if a call
//! waits for that. A call may also be polled for a late wake-up of an earlier call in its slot.

use parking_lot::Mutex;
use std::any::Any;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};
use tenet_base::cache_lines;

/// Without calls, more slots than this are freed.
const KEPT_SLOTS_MAX: usize = 512;
/// The most places that a thread keeps: those of the calls that end in one turn.
const SPARE_PLACES_MAX: usize = 512;

/// The memory of a call.
type Place<C> = Pin<Box<Option<C>>>;

thread_local! {
    /// The empty places of this thread, as a `Vec<Place<C>>`. A server has only one `C`.
    static SPARE: RefCell<Box<dyn Any>> = RefCell::new(Box::new(()));
}

/// A set of futures.
pub(super) struct Calls<C> {
    slots: Vec<Slot<C>>,
    /// The numbers of the slots without a call.
    free: Vec<u32>,
    /// The slots that were taken from `woken`, and are polled next.
    due: VecDeque<u32>,
    woken: Arc<Woken>,
}

struct Slot<C> {
    call: Option<Place<C>>,
    waker: Waker,
}

impl<C: Future<Output = ()> + 'static> Calls<C> {
    /// An empty set. It wakes `task` when [`Calls::poll_woken`] has something to do.
    pub(super) fn new(task: Waker) -> Calls<C> {
        let list = Mutex::default();
        Calls {
            slots: Vec::new(),
            free: Vec::new(),
            due: VecDeque::new(),
            woken: Arc::new(Woken { list, task }),
        }
    }

    /// Adds the call that `make` returns, and polls it. Returns whether it has ended.
    #[inline]
    pub(super) fn start(&mut self, make: impl FnOnce() -> C) -> bool {
        let slot = self.free.pop().unwrap_or_else(|| self.add_slot());
        let spare = with_spare(|places| {
            let place = places.pop();
            places.last().inspect(|next| prefetch(next));
            place
        });
        let mut place = spare.unwrap_or_else(|| Box::pin(None));
        place.set(Some(make()));
        self.slots[slot as usize].call = Some(place);
        self.poll_slot(slot)
    }

    /// Polls the calls that were woken before, until `ends_max` have ended. Returns how many have.
    pub(super) fn poll_woken(&mut self, ends_max: usize) -> usize {
        let has_rest = !self.due.is_empty();
        if !has_rest {
            self.woken.list.lock().move_to(&mut self.due);
        }
        self.prefetch_due();
        let mut ends = 0;
        while ends < ends_max
            && let Some(slot) = self.due.pop_front()
        {
            self.prefetch_due();
            ends += usize::from(self.poll_slot(slot));
        }
        if has_rest || !self.due.is_empty() {
            self.woken.task.wake_by_ref();
        }
        ends
    }

    /// Drops all calls.
    pub(super) fn clear(&mut self) {
        *self = Calls::new(self.woken.task.clone());
    }

    /// Frees what a burst has left behind.
    pub(super) fn trim(&mut self) {
        if self.slots.len() > KEPT_SLOTS_MAX && self.free.len() == self.slots.len() {
            self.clear();
        }
    }

    #[cold]
    fn add_slot(&mut self) -> u32 {
        let (slot, woken) = (self.slots.len() as u32, Arc::clone(&self.woken));
        let waker = Arc::new(SlotWaker { slot, woken }).into();
        self.slots.push(Slot { call: None, waker });
        slot
    }

    #[inline]
    fn prefetch_due(&self) {
        let slot = self.due.front().map(|slot| &self.slots[*slot as usize]);
        slot.and_then(|slot| slot.call.as_ref()).map(prefetch);
    }

    /// Returns whether the slot had a call, and that has ended.
    fn poll_slot(&mut self, slot: u32) -> bool {
        let Slot { call, waker } = &mut self.slots[slot as usize];
        let ended = call.take_if(|place| {
            let future = place.as_mut().as_pin_mut();
            future.is_none_or(|future| future.poll(&mut Context::from_waker(waker)).is_ready())
        });
        let Some(mut place) = ended else {
            return false;
        };
        place.set(None);
        self.free.push(slot);
        with_spare(|places| {
            if places.len() < SPARE_PLACES_MAX {
                places.push(place);
            }
        });
        true
    }
}

#[inline]
fn prefetch<C>(place: &Place<C>) {
    cache_lines::prefetch::<Option<C>>(place);
}

#[inline]
fn with_spare<C: 'static, T>(work: impl FnOnce(&mut Vec<Place<C>>) -> T) -> T {
    SPARE.with_borrow_mut(|spare| match spare.downcast_mut() {
        Some(places) => work(places),
        None => {
            let mut places = Vec::new();
            let result = work(&mut places);
            *spare = Box::new(places);
            result
        }
    })
}

/// What the wakers of all slots share.
struct Woken {
    list: Mutex<WokenList>,
    task: Waker,
}

/// The slots that were woken, each once.
#[derive(Default)]
struct WokenList {
    slots: Vec<u32>,
    /// By the number of the slot.
    is_listed: Vec<bool>,
}

impl WokenList {
    /// Returns whether it is the first.
    fn add(&mut self, slot: u32) -> bool {
        if self.is_listed.len() <= slot as usize {
            self.is_listed.resize(slot as usize + 1, false);
        }
        let is_first = self.slots.is_empty();
        if !std::mem::replace(&mut self.is_listed[slot as usize], true) {
            self.slots.push(slot);
        }
        is_first
    }

    fn move_to(&mut self, due: &mut VecDeque<u32>) {
        for slot in &self.slots {
            self.is_listed[*slot as usize] = false;
        }
        due.extend(self.slots.drain(..));
    }
}

struct SlotWaker {
    slot: u32,
    woken: Arc<Woken>,
}

impl Wake for SlotWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let is_first = self.woken.list.lock().add(self.slot);
        if is_first {
            self.woken.task.wake_by_ref();
        }
    }
}

#[cfg(test)]
#[path = "calls_tests.rs"]
mod tests;
