//! Closes files on a thread for which nothing waits.
//!
//! The last close of a removed file frees its blocks, which takes seconds for gigabytes. It falls to
//! whoever drops the last view that reads the file: the applier, or a thread that serves calls.
//!
//! Invariant: a removed file only loses its name, and is never truncated. Another program, such as
//! `tar`, may still be reading it.

use crate::pacer::Pacer;
use std::fs::{self, File};
use std::io;
use std::ops::Deref;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

/// Files that wait to be closed in the background; further ones are closed at once.
const FILES_CLOSING_MAX: usize = 1_024;

static CLOSER: LazyLock<SyncSender<Closing>> = LazyLock::new(|| {
    let (sender, files) = sync_channel(FILES_CLOSING_MAX);
    let closer = thread::Builder::new().name("closer".to_owned());
    // Without the thread, as with a full queue, a file is closed where it is dropped.
    let _ = closer.spawn(move || files.into_iter().for_each(close));
    sender
});

/// Freeing a file costs the disk about one byte of work for so many of its bytes.
const FREED_BYTES_PER_SPENT: u64 = 16;

/// Closes a file, and pays for the blocks that this frees: while a disk discards them, the WAL waits.
fn close(closing: Closing) {
    let removed = closing
        .file
        .metadata()
        .ok()
        .filter(|file| file.nlink() == 0);
    let pacer = closing.pacer.clone();
    drop(closing);
    if let Some((file, pacer)) = removed.zip(pacer) {
        pacer.spend_to_free(file.len() / FREED_BYTES_PER_SPENT);
    }
}

/// A file, and a name of it that is removed when it is closed.
#[derive(Debug)]
struct Closing {
    file: File,
    name: Option<PathBuf>,
    pacer: Option<Pacer>,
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
    /// A file of a running member.
    pub(crate) fn paced(file: File, pacer: &Pacer) -> Self {
        let pacer = Some(pacer.clone());
        ClosedLater(Some(Closing {
            file,
            name: None,
            pacer,
        }))
    }

    /// A file whose `name` is removed then, too.
    pub(crate) fn temporary(file: File, name: PathBuf) -> Self {
        let name = Some(name);
        ClosedLater(Some(Closing {
            file,
            name,
            pacer: None,
        }))
    }
}

impl From<File> for ClosedLater {
    fn from(file: File) -> Self {
        ClosedLater(Some(Closing {
            file,
            name: None,
            pacer: None,
        }))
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
pub fn remove_large_file(path: &Path, pacer: &Pacer) -> io::Result<()> {
    let _open = File::open(path).map(|file| ClosedLater::paced(file, pacer));
    fs::remove_file(path)
}
