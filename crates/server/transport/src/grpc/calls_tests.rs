//! Tests of the set of calls, with futures that end when they are told to.

use super::*;
use proptest::prelude::*;
use proptest::sample::Index;
use std::cell::Cell;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

/// The task of a connection: whether it was woken.
#[derive(Default)]
struct Task(AtomicBool);

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// What a test shares with one call.
#[derive(Default)]
struct Probe {
    number: usize,
    ends: Cell<bool>,
    wakes_itself: Cell<bool>,
    /// Whether it was woken after its last poll.
    is_woken: Cell<bool>,
    waker: RefCell<Option<Waker>>,
    address: Cell<usize>,
}

impl Probe {
    fn wake(&self) {
        self.is_woken.set(true);
        self.waker.borrow().as_ref().expect("polled").wake_by_ref();
    }

    fn end(&self) {
        self.ends.set(true);
        self.wake();
    }

    fn is_running(self: &Rc<Self>) -> bool {
        Rc::strong_count(self) > 1
    }
}

struct Call {
    probe: Rc<Probe>,
    polled: Rc<RefCell<Vec<usize>>>,
}

impl Future for Call {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let probe = &self.probe;
        self.polled.borrow_mut().push(probe.number);
        probe.is_woken.set(false);
        probe.waker.replace(Some(cx.waker().clone()));
        probe.address.set(std::ptr::from_ref(&*self).addr());
        if probe.wakes_itself.get() {
            probe.wake();
        }
        match probe.ends.get() {
            true => Poll::Ready(()),
            false => Poll::Pending,
        }
    }
}

struct Connection {
    calls: Calls<Call>,
    task: Arc<Task>,
    probes: Vec<Rc<Probe>>,
    polled: Rc<RefCell<Vec<usize>>>,
}

impl Connection {
    fn with_calls(count: usize) -> Connection {
        let task = Arc::new(Task::default());
        let mut new = Connection {
            calls: Calls::new(task.clone().into()),
            task,
            probes: Vec::new(),
            polled: Rc::default(),
        };
        (0..count).for_each(|_| new.start(false));
        assert_eq!(new.polled.take(), Vec::from_iter(0..count));
        new
    }

    fn start(&mut self, ends: bool) {
        let probe = Rc::new(Probe {
            number: self.probes.len(),
            ends: ends.into(),
            ..Probe::default()
        });
        self.probes.push(probe.clone());
        let polled = self.polled.clone();
        assert_eq!(self.calls.start(|| Call { probe, polled }), ends);
    }

    /// Returns the calls that were polled; `None` if the task was not woken.
    fn run(&mut self, ends_max: usize) -> Option<Vec<usize>> {
        self.task.0.swap(false, Ordering::SeqCst).then(|| {
            let (before, _) = (self.running(), self.polled.take());
            let ends = self.calls.poll_woken(ends_max);
            assert!(ends <= ends_max && ends == before - self.running());
            self.polled.take()
        })
    }

    fn running(&self) -> usize {
        self.probes.iter().filter(|one| one.is_running()).count()
    }
}

#[test]
fn woken_calls_are_polled_once_in_the_order_of_their_wake_ups() {
    let mut one = Connection::with_calls(5);
    assert_eq!(one.run(9), None);
    one.probes[4].wakes_itself.set(true);
    for number in [3, 4, 0, 3] {
        one.probes[number].wake();
    }
    assert_eq!(one.run(9), Some(vec![3, 4, 0]));
    one.probes[4].wakes_itself.set(false);
    assert_eq!([one.run(9), one.run(9)], [Some(vec![4]), None]);
}

#[test]
fn calls_beyond_the_limit_are_polled_before_those_that_were_woken_later() {
    let mut one = Connection::with_calls(4);
    one.probes[1..].iter().for_each(|probe| probe.end());
    assert_eq!(one.run(2), Some(vec![1, 2]));
    one.probes[0].wake();
    let rest = [(); 3].map(|()| one.run(2));
    assert_eq!(rest, [Some(vec![3]), Some(vec![0]), None]);
}

#[test]
fn a_call_starts_in_the_memory_of_the_last_that_ended_on_any_connection() {
    let (mut one, mut other) = (Connection::with_calls(3), Connection::with_calls(0));
    for number in [2, 0, 1] {
        one.probes[number].end();
    }
    one.run(9);
    assert_eq!(with_spare::<Call, _>(|places| places.len()), 3);
    for number in [1, 0, 2] {
        other.start(false);
        let last = other.probes.last().expect("a call");
        assert_eq!(last.address, one.probes[number].address);
    }
}

#[test]
fn the_memory_of_a_burst_is_freed_after_its_last_call_and_late_wake_ups_are_ignored() {
    let count = 2 * KEPT_SLOTS_MAX.max(SPARE_PLACES_MAX);
    let mut one = Connection::with_calls(count);
    for (ending, slots) in [(1..count, count), (0..1, 0)] {
        one.probes[ending].iter().for_each(|probe| probe.end());
        one.run(count);
        one.calls.trim();
        assert_eq!(one.calls.slots.len(), slots);
    }
    let spare = with_spare::<Call, _>(|places| places.len());
    assert_eq!(spare, SPARE_PLACES_MAX);
    one.start(false);
    one.probes[count - 1].wake();
    assert_eq!(one.run(9), Some(vec![]));
}

proptest! {
    #[test]
    fn no_wake_up_is_lost(steps in prop::collection::vec((0..9usize, any::<Index>()), 0..200)) {
        let mut one = Connection::with_calls(1);
        for (kind, pick) in steps {
            match kind {
                0..2 => one.start(pick.index(4) == 0),
                2..4 => pick.get(&one.probes).wake(),
                4..6 => pick.get(&one.probes).end(),
                6 => pick.get(&one.probes).wakes_itself.set(true),
                _ => drop(one.run(pick.index(3))),
            }
            prop_assert!(one.calls.due.len() <= one.calls.slots.len());
        }
        one.probes.iter().for_each(|probe| probe.wakes_itself.set(false));
        while one.run(1).is_some() {}
        for probe in &one.probes {
            prop_assert_eq!(probe.is_running(), !probe.ends.get());
            prop_assert!(!probe.is_running() || !probe.is_woken.get());
        }
    }
}
