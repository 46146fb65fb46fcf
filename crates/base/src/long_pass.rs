//! Lets the caller of a pass over all keys do something between its steps, such as leave the core.
//!
//! A pass only says where a step ends. It must not know what happens there, and its result must not depend
//! on that. Nothing happens unless its thread is within [`with_pauses`].

use std::cell::Cell;

type Pause = Box<dyn FnMut()>;

thread_local! {
    static PAUSE: Cell<Option<Pause>> = const { Cell::new(None) };
}

/// Runs `work`, and calls `pause` whenever a pass ends a step on this thread meanwhile.
pub fn with_pauses<T>(pause: impl FnMut() + 'static, work: impl FnOnce() -> T) -> T {
    struct Outer(Option<Pause>);
    impl Drop for Outer {
        fn drop(&mut self) {
            PAUSE.set(self.0.take());
        }
    }
    let _outer = Outer(PAUSE.replace(Some(Box::new(pause))));
    work()
}

/// Ends a step. The caller must hold no lock.
pub fn end_step() {
    if let Some(mut pause) = PAUSE.take() {
        pause();
        PAUSE.set(Some(pause));
    }
}

/// Ends a step after so many of the items.
pub fn in_steps<I: Iterator>(items: I, per_step: usize) -> impl Iterator<Item = I::Item> {
    let mut left = per_step;
    items.inspect(move |_| {
        if left == 0 {
            end_step();
            left = per_step;
        }
        left -= 1;
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::rc::Rc;

    #[test]
    fn a_pause_follows_each_whole_step_and_only_within_the_work() {
        let pauses = Rc::new(Cell::new(0));
        let counted = Rc::clone(&pauses);
        let pass = || Vec::from_iter(in_steps(0..7, 3).map(|_| pauses.get()));
        let seen = with_pauses(move || counted.set(counted.get() + 1), pass);
        assert_eq!(seen, [0, 0, 0, 1, 1, 1, 2]);
        assert_eq!(pass(), [2; 7]);
    }
}
