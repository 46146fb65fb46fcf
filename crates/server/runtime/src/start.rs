//! Gives each actor of a member its thread, and ends the threads again.

use crate::clock::SystemClock;
use crate::mailboxes::Mailboxes;
use crate::metrics::Metrics;
use crate::router::run_router;
use crate::store_thread::run_keeper;
use crate::threads::{LeaseTime, run_applier, run_consensus, run_log_writer};
use crate::waiter::TaskWaiter;
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;
use tenet_disk::{Pacer, RealDisk};
use tenet_member::{Applier, Consensus, Keeper, Lessor, LogWriter, WatchHub};

/// The actors of a member, and what their threads need.
#[allow(missing_docs)]
pub struct Actors {
    pub consensus: Consensus<TaskWaiter>,
    pub log_writer: LogWriter,
    pub log_disk: RealDisk,
    pub applier: Applier<TaskWaiter>,
    pub keeper: Keeper,
    pub store_disk: RealDisk,
    pub watches: WatchHub,
    pub lessor: Arc<Lessor<TaskWaiter>>,
    pub pacer: Pacer,
    /// The heartbeat interval.
    pub tick: Duration,
    /// A batch that takes longer to apply is logged.
    pub slow_apply: Duration,
}

/// The threads of a running member.
pub struct Threads {
    /// Their mailboxes.
    pub mailboxes: Arc<Mailboxes>,
    /// What they measure.
    pub metrics: Arc<Metrics>,
    /// The clock of the lessor.
    pub clock: Arc<SystemClock>,
    /// The log writer. Its thread holds the lock during each batch, so others must only locate entries.
    pub log_writer: Arc<Mutex<LogWriter>>,
    handles: Mutex<Vec<JoinHandle<()>>>,
}

impl Threads {
    /// Starts the threads. Within a Tokio runtime, that runtime completes the writes, and must run
    /// as long as the member does.
    ///
    /// # Errors
    /// If a thread cannot be started.
    pub fn start(actors: Actors, metrics: Arc<Metrics>) -> io::Result<Threads> {
        let threads = Threads {
            mailboxes: Arc::new(Mailboxes::new()),
            metrics,
            clock: Arc::default(),
            log_writer: Arc::new(Mutex::new(actors.log_writer)),
            handles: Mutex::default(),
        };
        let time = LeaseTime {
            lessor: actors.lessor,
            clock: Arc::clone(&threads.clock),
        };
        threads.spawn("consensus", move |to, metrics| {
            run_consensus(actors.consensus, to, metrics, actors.tick, &time);
        })?;
        let log_writer = Arc::clone(&threads.log_writer);
        threads.spawn("log", move |to, _| {
            run_log_writer(&log_writer, actors.log_disk, to);
        })?;
        threads.spawn("applier", move |to, metrics| {
            run_applier(actors.applier, to, metrics, actors.slow_apply);
        })?;
        threads.spawn("store", move |mailboxes, metrics| {
            run_keeper(
                actors.keeper,
                actors.store_disk,
                &actors.pacer,
                mailboxes,
                metrics,
            );
        })?;
        threads.spawn("router", move |to, _| {
            run_router(&actors.watches, &to.router)
        })?;
        Ok(threads)
    }

    fn spawn(
        &self,
        name: &str,
        run: impl FnOnce(&Mailboxes, &Metrics) + Send + 'static,
    ) -> io::Result<()> {
        let (mailboxes, metrics) = (Arc::clone(&self.mailboxes), Arc::clone(&self.metrics));
        let thread = thread::Builder::new().name(name.to_owned());
        let handle = thread.spawn(move || run(&mailboxes, &metrics))?;
        self.handles.lock().push(handle);
        Ok(())
    }

    /// Stops the member: waiters get an error, and the threads end.
    pub async fn stop(&self) {
        self.mailboxes.stop();
        let handles = std::mem::take(&mut *self.handles.lock());
        let joined = tokio::task::spawn_blocking(move || {
            for thread in handles {
                // A panic has been reported by its thread.
                let _ = thread.join();
            }
        });
        let _ = joined.await;
    }
}
