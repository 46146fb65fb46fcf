//! A simulated disk with latency, failures and losses of power, from one seed.
//!
//! Operations are queued, and the simulation decides when they run: [`SimDisk::next_due_us`] says
//! when the first one completes, and [`SimDisk::advance`] advances the time. The disk can hang,
//! fail, run full or flip bits, and the process can exit ([`SimDisk::end_process`]). After a loss
//! of power ([`SimDisk::crash`]) any subset of the unsynced writes may survive: torn at sectors,
//! reordered, and names without contents.
//!
//! Invariant: the behaviour depends only on the seed, the configuration and the calls;
//! [`SimDisk::digest`] is equal for equal histories.

mod crash_points;
mod medium;
#[cfg(test)]
mod tests;

pub use crash_points::{CrashPoint, crash_points};
pub use medium::{SECTOR_BYTES, Survival};

use bytes::Bytes;
use medium::{FsError, Medium};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Write as _;
use std::sync::Arc;
use tenet_base::Rng;
use tenet_base::disk::{
    Completion, Disk, DiskError, DiskOp, DiskSpace, DiskView, FilePath, FileReader, Token,
};
use tenet_base::world::SplitMix64;

/// The behaviour of a simulated disk without faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// Capacity for files.
    pub capacity_bytes: u64,
    /// Longest time of a sync, in microseconds. Each takes at least a quarter of it.
    pub sync_us_max: u64,
    /// Longest time of any other operation, in microseconds.
    pub other_us_max: u64,
}

impl Default for Config {
    fn default() -> Self {
        Config {
            capacity_bytes: 1 << 40,
            sync_us_max: 4_000,
            other_us_max: 40,
        }
    }
}

/// A failure to be injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// An I/O error. A part of a failed write or sync may have taken effect.
    Io,
    /// The disk is full.
    NoSpace,
}

#[derive(Clone, Debug)]
struct Submission {
    token: Token,
    ops: VecDeque<DiskOp>,
}

/// A simulated disk. A clone has the same content and state.
#[derive(Clone, Debug)]
pub struct SimDisk {
    medium: Medium,
    config: Config,
    rng: SplitMix64,
    queue: VecDeque<Submission>,
    /// When the first operation of the queue completes.
    due_us: Option<u64>,
    hung: bool,
    /// The lowest bit of the tokens that hang while others go on, and their submissions.
    held: Option<(u64, VecDeque<Submission>)>,
    performed: u64,
    syncs: u64,
    faults: BTreeMap<u64, Fault>,
    skipped_sync: Option<u64>,
    unreadable: BTreeSet<FilePath>,
    trace: Trace,
}

impl SimDisk {
    /// An empty disk.
    #[must_use]
    pub fn new(seed: u64, config: Config) -> SimDisk {
        SimDisk {
            medium: Medium::new(config.capacity_bytes),
            config,
            rng: SplitMix64::new(seed),
            queue: VecDeque::new(),
            due_us: None,
            hung: false,
            held: None,
            performed: 0,
            syncs: 0,
            faults: BTreeMap::new(),
            skipped_sync: None,
            unreadable: BTreeSet::new(),
            trace: Trace::default(),
        }
    }

    /// When the first operation of the queue completes, if it starts at `now_us` or has started
    /// before. `None` if the queue is empty or the disk hangs.
    pub fn next_due_us(&mut self, now_us: u64) -> Option<u64> {
        let head = self.queue.front()?;
        if self.due_us.is_none() {
            let latency = match head.ops.front() {
                Some(op) => latency_us(op, &self.config, &mut self.rng),
                None => 0,
            };
            self.due_us = Some(now_us + latency);
        }
        self.due_us.filter(|_| !self.hung)
    }

    /// Runs all operations that are due by `now_us`. Returns the completed submissions.
    pub fn advance(&mut self, now_us: u64) -> Vec<Completion> {
        let mut completions = Vec::new();
        let mut begin = now_us;
        while let Some(due) = self.next_due_us(begin).filter(|due| *due <= now_us) {
            begin = due;
            completions.extend(self.perform_next());
        }
        completions
    }

    /// Runs all queued operations at once.
    pub fn run_to_idle(&mut self) -> Vec<Completion> {
        let mut completions = Vec::new();
        while !self.hung && !self.queue.is_empty() {
            completions.extend(self.perform_next());
        }
        completions
    }

    /// Runs the first operation of the queue. Returns the completion if it was the last one of its
    /// submission, or failed.
    pub fn perform_next(&mut self) -> Option<Completion> {
        self.due_us = None;
        let head = self.queue.front_mut()?;
        let result = match head.ops.pop_front() {
            Some(op) => self.perform(&op),
            None => Ok(()),
        };
        let head = self.queue.front().expect("it was there");
        if result.is_ok() && !head.ops.is_empty() {
            return None;
        }
        let token = self.queue.pop_front().expect("it was there").token;
        Some(Completion { token, result })
    }

    /// The first operation of the queue.
    #[must_use]
    pub fn next_op(&self) -> Option<&DiskOp> {
        self.queue.front()?.ops.front()
    }

    /// Whether the queue is empty.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether there are queued operations and the disk does not hang.
    #[must_use]
    pub fn works(&self) -> bool {
        !self.hung && !self.queue.is_empty()
    }

    /// Number of operations that were run, including failed ones.
    #[must_use]
    pub fn performed(&self) -> u64 {
        self.performed
    }

    /// Number of syncs of files and directories, including skipped ones.
    #[must_use]
    pub fn syncs(&self) -> u64 {
        self.syncs
    }

    /// Bytes that files take.
    #[must_use]
    pub fn used_bytes(&self) -> u64 {
        self.medium.used_bytes()
    }

    /// Bytes that are left for files.
    pub(crate) fn free_bytes(&self) -> u64 {
        self.medium.capacity().saturating_sub(self.used_bytes())
    }

    /// Runs operations beside the queue, as another thread would.
    ///
    /// # Panics
    /// If one fails.
    pub(crate) fn run_now(&mut self, ops: &[DiskOp]) {
        for op in ops {
            self.trace.operation(op, None);
            assert_eq!(self.apply(op), Ok(()), "{:?}", describe(op));
        }
    }

    /// Stops completing operations until [`SimDisk::resume`].
    pub fn hang(&mut self) {
        self.trace.line(format_args!("hang"));
        self.hung = true;
    }

    /// The same, only for the submissions whose tokens have this lowest bit.
    pub(crate) fn hang_only(&mut self, bit: u64) {
        self.resume();
        self.trace.line(format_args!("hang {bit}"));
        let (held, others) = self.queue.drain(..).partition(|one| one.token.0 & 1 == bit);
        (self.held, self.queue) = (Some((bit, held)), others);
    }

    /// Ends a hang.
    pub fn resume(&mut self) {
        self.trace.line(format_args!("resume"));
        self.hung = false;
        self.queue.extend(self.held.take().unwrap_or_default().1);
    }

    /// Makes the operation fail that runs after `later` others.
    pub fn fail_operation(&mut self, later: u64, fault: Fault) {
        self.faults.insert(self.performed + later, fault);
    }

    /// Removes all planned failures. Returns whether there were any.
    pub fn heal(&mut self) -> bool {
        !std::mem::take(&mut self.faults).is_empty()
    }

    /// Makes reads of a file fail, or work again.
    pub fn set_unreadable(&mut self, path: &FilePath, unreadable: bool) {
        if unreadable {
            self.unreadable.insert(path.clone());
        } else {
            self.unreadable.remove(path);
        }
    }

    /// Changes the capacity.
    pub fn set_capacity_bytes(&mut self, bytes: u64) {
        self.medium.set_capacity(bytes);
    }

    /// Makes the sync with this number, counted from zero, succeed without an effect. This shows
    /// whether a test detects that the sync is missing.
    pub fn skip_sync(&mut self, number: u64) {
        self.skipped_sync = Some(number);
    }

    /// Flips a bit of a file, both in its durable and in its current content.
    ///
    /// # Panics
    /// If the file has no such byte.
    pub fn flip_bit(&mut self, path: &FilePath, offset: u64, bit: u8) {
        self.trace.line(format_args!("flip {path} {offset} {bit}"));
        let flipped = self.medium.flip(path, offset, bit);
        assert!(flipped.is_ok(), "no bit to flip in {path}: {flipped:?}");
    }

    /// Simulates the exit of the process. The current operation may or may not take effect, queued
    /// ones do not, and locks are released. Written data stays readable.
    pub fn end_process(&mut self, rng: &mut dyn Rng) {
        self.trace.line(format_args!("end of process"));
        self.abandon_queue(Survival::Random, rng);
        self.medium.end_process();
    }

    /// Simulates a loss of power. `survival` decides about the current operation and all unsynced
    /// writes.
    pub fn crash(&mut self, survival: Survival, rng: &mut dyn Rng) {
        self.trace.line(format_args!("crash {survival:?}"));
        self.abandon_queue(survival, rng);
        self.medium.crash(survival, rng);
    }

    /// A hash of all operations and events, which is equal for equal histories.
    #[must_use]
    pub fn digest(&self) -> u64 {
        self.trace.digest
    }

    /// Records all operations and events as text from now on.
    pub fn keep_trace(&mut self) {
        self.trace.lines.get_or_insert_default();
    }

    /// The recorded lines.
    #[must_use]
    pub fn trace(&self) -> &[String] {
        self.trace.lines.as_deref().unwrap_or_default()
    }

    fn abandon_queue(&mut self, survival: Survival, rng: &mut dyn Rng) {
        let in_work = self.queue.front_mut().and_then(|head| head.ops.pop_front());
        self.queue.clear();
        (self.due_us, self.hung, self.held) = (None, false, None);
        let syncs = |op: &DiskOp| matches!(op, DiskOp::SyncData { .. } | DiskOp::SyncDir { .. });
        if let Some(op) = in_work.filter(|op| !syncs(op))
            && (survival == Survival::Everything || rng.below(2) == 1)
        {
            // An error does not matter, since the submission is gone.
            let _ = self.apply(&op);
        }
    }

    fn perform(&mut self, op: &DiskOp) -> Result<(), DiskError> {
        let number = self.performed;
        self.performed += 1;
        let result = match self.faults.remove(&number) {
            None => self.apply(op),
            Some(Fault::NoSpace) => Err(FsError::NoSpace),
            Some(Fault::Io) => return Err(self.fail(op)),
        };
        self.trace.operation(op, result.err().map(FsError::text));
        result.map_err(|error| disk_error(op, error))
    }

    /// Simulates an I/O error in the middle of `op`.
    fn fail(&mut self, op: &DiskOp) -> DiskError {
        let reason = "input/output error";
        self.trace.operation(op, Some(reason));
        match op {
            DiskOp::Write { path, offset, data } => {
                let done = self.rng.below(data.len() as u64 + 1) as usize;
                // A part may have been written; errors do not matter here.
                let _ = self.medium.write(path, *offset, &data[..done]);
            }
            DiskOp::SyncData { path } => self.medium.fail_sync(path, &mut self.rng),
            _ => {}
        }
        let (operation, path) = describe(op);
        DiskError {
            operation,
            path: path.clone(),
            reason: reason.to_owned(),
            no_space: false,
            is_data_lost: false,
        }
    }

    fn apply(&mut self, op: &DiskOp) -> Result<(), FsError> {
        match op {
            DiskOp::CreateDir { path } => self.medium.create_dir(path),
            DiskOp::Create {
                path,
                reserve_bytes,
            } => self.medium.create(path, *reserve_bytes),
            DiskOp::Write { path, offset, data } => self.medium.write(path, *offset, data),
            DiskOp::SetLen { path, len } => self.medium.set_len(path, *len),
            DiskOp::SyncData { path } => match self.count_sync() {
                true => self.medium.len(path).map(|_| ()),
                false => self.medium.sync_data(path),
            },
            DiskOp::SyncDir { path } => match self.count_sync() {
                true => self.medium.list(path).map(|_| ()),
                false => self.medium.sync_dir(path),
            },
            DiskOp::Rename { from, to } => self.medium.rename(from, to),
            DiskOp::Link { from, to } => self.medium.link(from, to),
            DiskOp::Remove { path } => self.medium.remove(path),
            DiskOp::RemoveDir { path } => self.medium.remove_dir(path),
            DiskOp::Lock { path } => self.medium.lock(path),
            DiskOp::Close { path } => {
                self.medium.unlock(path);
                Ok(())
            }
        }
    }

    /// Counts a sync. Returns whether to skip it.
    fn count_sync(&mut self) -> bool {
        self.syncs += 1;
        self.skipped_sync == Some(self.syncs - 1)
    }

    fn read_refused(&self, operation: &'static str, path: &FilePath) -> Result<(), DiskError> {
        if !self.unreadable.contains(path) {
            return Ok(());
        }
        let reason = "input/output error".to_owned();
        Err(DiskError {
            operation,
            path: path.clone(),
            reason,
            no_space: false,
            is_data_lost: false,
        })
    }
}

impl Disk for SimDisk {
    fn submit(&mut self, token: Token, ops: Vec<DiskOp>) {
        let queue = match &mut self.held {
            Some((bit, held)) if token.0 & 1 == *bit => held,
            _ => &mut self.queue,
        };
        queue.push_back(Submission {
            token,
            ops: ops.into(),
        });
    }
}

impl DiskView for SimDisk {
    fn list(&self, dir: &FilePath) -> Result<Option<Vec<String>>, DiskError> {
        self.read_refused("list", dir)?;
        self.medium
            .list(dir)
            .map_err(|error| read_error("list", dir, error))
    }

    fn len(&self, path: &FilePath) -> Result<Option<u64>, DiskError> {
        self.medium
            .len(path)
            .map_err(|error| read_error("look at", path, error))
    }

    fn read_at(&self, path: &FilePath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.read_refused("read", path)?;
        self.medium
            .read(path, offset, len)
            .map_err(|error| read_error("read", path, error))
    }

    fn open(&self, path: &FilePath) -> Result<Arc<dyn FileReader>, DiskError> {
        self.read_refused("open", path)?;
        let file = self.medium.opened(path);
        let file = file.map_err(|error| read_error("open", path, error))?;
        Ok(Arc::new(OpenFile {
            path: path.clone(),
            file,
        }))
    }

    fn space(&self, _: &FilePath) -> Result<DiskSpace, DiskError> {
        Ok(DiskSpace {
            free_bytes: self.free_bytes(),
            capacity_bytes: self.medium.capacity(),
            file_system: 0,
        })
    }
}

/// A copy of a file when it was opened. This is enough, since files are not written after they were
/// opened for reading.
#[derive(Debug)]
struct OpenFile {
    path: FilePath,
    file: medium::File,
}

impl FileReader for OpenFile {
    fn read(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let bytes = self.file.read(offset, len);
        if bytes.len() < len {
            return Err(DiskError::short_read(&self.path, offset, len));
        }
        Ok(bytes)
    }

    fn read_cached(&self, offset: u64, len: usize) -> Result<Option<Bytes>, DiskError> {
        self.read(offset, len).map(Some)
    }
}

fn latency_us(op: &DiskOp, config: &Config, rng: &mut dyn Rng) -> u64 {
    match op {
        DiskOp::SyncData { .. } | DiskOp::SyncDir { .. } => {
            let least = config.sync_us_max / 4;
            least + rng.below(config.sync_us_max - least + 1)
        }
        _ => rng.below(config.other_us_max + 1),
    }
}

fn describe(op: &DiskOp) -> (&'static str, &FilePath) {
    match op {
        DiskOp::CreateDir { path } => ("create directory", path),
        DiskOp::Create { path, .. } => ("create", path),
        DiskOp::Write { path, .. } => ("write", path),
        DiskOp::SetLen { path, .. } => ("set length of", path),
        DiskOp::SyncData { path } => ("sync", path),
        DiskOp::SyncDir { path } => ("sync directory", path),
        DiskOp::Rename { from, .. } => ("rename", from),
        DiskOp::Link { from, .. } => ("link", from),
        DiskOp::Remove { path } => ("remove", path),
        DiskOp::RemoveDir { path } => ("remove directory", path),
        DiskOp::Lock { path } => ("lock", path),
        DiskOp::Close { path } => ("close", path),
    }
}

fn disk_error(op: &DiskOp, error: FsError) -> DiskError {
    let (operation, path) = describe(op);
    read_error(operation, path, error)
}

fn read_error(operation: &'static str, path: &FilePath, error: FsError) -> DiskError {
    DiskError {
        operation,
        path: path.clone(),
        reason: error.text().to_owned(),
        no_space: error == FsError::NoSpace,
        is_data_lost: false,
    }
}

/// A hash of the history, and its lines if they are recorded.
#[derive(Clone, Debug, Default)]
struct Trace {
    digest: u64,
    lines: Option<Vec<String>>,
}

impl Trace {
    fn line(&mut self, text: std::fmt::Arguments<'_>) {
        let mut line = String::new();
        // Writing to a string cannot fail.
        let _ = line.write_fmt(text);
        // FNV-1a, continued over all lines.
        for byte in line.bytes().chain(*b"\n") {
            self.digest = (self.digest ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
        if let Some(lines) = &mut self.lines {
            lines.push(line);
        }
    }

    fn operation(&mut self, op: &DiskOp, failure: Option<&str>) {
        let (operation, path) = describe(op);
        let failure = failure.map_or(String::new(), |reason| format!(": {reason}"));
        match op {
            DiskOp::Create { reserve_bytes, .. } => {
                self.line(format_args!(
                    "{operation} {path} of {reserve_bytes}{failure}"
                ));
            }
            DiskOp::Write { offset, data, .. } => {
                let crc = tenet_base::crc::crc32c(data);
                let len = data.len();
                self.line(format_args!(
                    "{operation} {path} {offset} {len} {crc:08x}{failure}"
                ));
            }
            DiskOp::SetLen { len, .. } => {
                self.line(format_args!("{operation} {path} {len}{failure}"));
            }
            DiskOp::Rename { to, .. } => {
                self.line(format_args!("{operation} {path} to {to}{failure}"));
            }
            _ => self.line(format_args!("{operation} {path}{failure}")),
        }
    }
}
