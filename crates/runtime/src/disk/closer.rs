//! Closes files on a thread for which nothing waits.
//!
//! The last close of a removed file frees its blocks, which takes seconds for gigabytes. It falls to
//! whoever drops the last view that reads the file: the applier, or a thread that serves calls.

use std::fs::{self, File};
use std::io;
use std::ops::Deref;
use std::path::Path;
use std::sync::LazyLock;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;
use tenet_base::limits::FILES_CLOSING_MAX;

static CLOSER: LazyLock<SyncSender<File>> = LazyLock::new(|| {
    let (sender, files) = sync_channel(FILES_CLOSING_MAX);
    let closer = thread::Builder::new().name("closer".to_owned());
    // Without the thread, as with a full queue, a file is closed where it is dropped.
    let _ = closer.spawn(move || files.into_iter().for_each(drop));
    sender
});

/// A file that is closed soon after it is dropped. It must hold no lock.
#[derive(Debug)]
pub(super) struct ClosedLater(Option<File>);

impl From<File> for ClosedLater {
    fn from(file: File) -> Self {
        ClosedLater(Some(file))
    }
}

impl Deref for ClosedLater {
    type Target = File;

    fn deref(&self) -> &File {
        self.0.as_ref().expect("open until it is dropped")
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
