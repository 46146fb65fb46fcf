//! Spreads work over the cores of a machine, without knowing threads.
//!
//! Invariant: results are taken in the order of the inputs, so the outcome, an error included, is the
//! same with any number of cores.

use crate::sizes::START_JOBS_PER_HELPER;
use std::sync::{Mutex, PoisonError};

/// The cores that can help the calling thread.
pub trait Cores {
    /// How many there are beside its own.
    fn helpers(&self) -> usize;

    /// Calls `own` once on this thread, and meanwhile `help` on up to `helpers` others. Returns when all
    /// have.
    fn together(&self, helpers: usize, help: &(dyn Fn() + Sync), own: &mut dyn FnMut());
}

/// Only the calling thread.
#[derive(Clone, Copy, Debug)]
pub struct OneCore;

impl Cores for OneCore {
    fn helpers(&self) -> usize {
        0
    }

    fn together(&self, _: usize, _: &(dyn Fn() + Sync), own: &mut dyn FnMut()) {
        own();
    }
}

/// Like `inputs.map(work).try_for_each(take)`, with `work` on all cores.
///
/// It goes in rounds. While the helpers begin one, this thread takes the results of the last and fetches
/// the inputs of the next.
///
/// # Errors
/// The first of `take`. Some later inputs have been worked on by then.
pub fn map_in_order<I: Send, O: Send, E>(
    cores: &dyn Cores,
    inputs: impl Iterator<Item = I>,
    work: impl Fn(I) -> O + Sync,
    mut take: impl FnMut(O) -> Result<(), E>,
) -> Result<(), E> {
    let (helpers, mut inputs) = (cores.helpers(), inputs.fuse());
    let mut fetch = || Vec::from_iter(inputs.by_ref().take(1 + helpers * START_JOBS_PER_HELPER));
    let (mut next, mut done) = (fetch(), Vec::<Option<O>>::new());
    while !next.is_empty() || !done.is_empty() {
        let round = std::mem::take(&mut next);
        let needed = helpers.min(round.len().saturating_sub(1));
        let mut results = Vec::from_iter(round.iter().map(|_| None));
        let jobs = Mutex::new(round.into_iter().zip(&mut results));
        let next_job = || jobs.lock().unwrap_or_else(PoisonError::into_inner).next();
        let help = || {
            while let Some((input, result)) = next_job() {
                *result = Some(work(input));
            }
        };
        let mut taken = Ok(());
        cores.together(needed, &help, &mut || {
            let mut results = done.drain(..).map(|one| one.expect("its round has ended"));
            taken = results.try_for_each(&mut take).map(|()| {
                next = fetch();
                help();
            });
        });
        taken?;
        done = results;
    }
    Ok(())
}
