//! Closes files on a thread for which nothing waits.
//!
//! The last close of a removed file frees its blocks, which takes seconds for gigabytes. It falls to
//! whoever drops the last view that reads the file: the applier, or a thread that serves calls.
//!
//! Invariant: a removed file only loses its name, and is never truncated. Another program, such as
//! `tar`, may still be reading it.

use std::fs::{self, File};
use std::io;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;
use std::time::Instant;
use tenet_base::limits::FILES_CLOSING_MAX;

static CLOSER: LazyLock<SyncSender<Closing>> = LazyLock::new(|| {
    let (sender, files) = sync_channel(FILES_CLOSING_MAX);
    let closer = thread::Builder::new().name("closer".to_owned());
    // Without the thread, as with a full queue, a file is closed where it is dropped.
    let _ = closer.spawn(move || files.into_iter().for_each(close));
    sender
});

/// Closes a file, and rests as long as that took: while a disk discards blocks, writes of the log wait.
fn close(closing: Closing) {
    let began = Instant::now();
    drop(closing);
    thread::sleep(began.elapsed());
}

/// A file, and a name of it that is removed when it is closed.
#[derive(Debug)]
struct Closing {
    file: File,
    name: Option<PathBuf>,
}

impl Drop for Closing {
    fn drop(&mut self) {
        if let Some(name) = &self.name {
            // It may be gone, and otherwise the next start removes it.
            let _ = fs::remove_file(name);
        }
    }
}

/// A file that is closed soon after it is dropped. Nothing may wait for a lock of it.
#[derive(Debug)]
pub(crate) struct ClosedLater(Option<Closing>);

impl ClosedLater {
    /// A file whose `name` is removed then, too.
    pub(crate) fn temporary(file: File, name: PathBuf) -> Self {
        let name = Some(name);
        ClosedLater(Some(Closing { file, name }))
    }
}

impl From<File> for ClosedLater {
    fn from(file: File) -> Self {
        ClosedLater(Some(Closing { file, name: None }))
    }
}

impl Deref for ClosedLater {
    type Target = File;

    fn deref(&self) -> &File {
        &self.0.as_ref().expect("open until it is dropped").file
    }
}

impl Drop for ClosedLater {
    fn drop(&mut self) {
        if let Some(file) = self.0.take() {
            let _ = CLOSER.try_send(file);
        }
    }
}

/// Removes a file without waiting until its blocks are free.
///
/// # Errors
/// If it cannot be removed.
pub fn remove_large_file(path: &Path) -> io::Result<()> {
    let _open = File::open(path).map(ClosedLater::from);
    fs::remove_file(path)
}
