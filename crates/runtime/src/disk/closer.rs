//! Closes files on a thread for which nothing waits.
//!
//! The last close of a removed file frees its blocks, which takes seconds for gigabytes. It falls to
//! whoever drops the last view that reads the file: the applier, or a thread that serves calls.

use std::fs::{self, File};
use std::io;
use std::ops::Deref;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;
use std::time::Instant;
use tenet_base::limits::FILES_CLOSING_MAX;

/// Bytes of a file that are freed at once.
const STEP_BYTES: u64 = 8 * 1024 * 1024;

static CLOSER: LazyLock<SyncSender<Closing>> = LazyLock::new(|| {
    let (sender, files) = sync_channel(FILES_CLOSING_MAX);
    let closer = thread::Builder::new().name("closer".to_owned());
    // Without the thread, as with a full queue, a file is closed where it is dropped.
    let _ = closer.spawn(move || files.into_iter().for_each(close));
    sender
});

fn close(closing: Closing) {
    let _ = shrink(&closing.file);
    with_rest(|| drop(closing));
}

/// Frees blocks, and rests as long as that took: while a disk discards them, writes of the log wait.
fn with_rest<T>(free: impl FnOnce() -> T) -> T {
    let began = Instant::now();
    let result = free();
    thread::sleep(began.elapsed());
    result
}

/// Frees the blocks of a removed file in steps.
///
/// This fails for the segments of the store, which are open only for reading. They are small, and
/// another process may still be copying them.
fn shrink(file: &File) -> io::Result<()> {
    let found = file.metadata()?;
    let mut len = found.len();
    while found.nlink() == 0 && len > STEP_BYTES {
        len -= STEP_BYTES;
        with_rest(|| file.set_len(len))?;
    }
    Ok(())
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

/// A file that is closed soon after it is dropped. It must hold no lock.
#[derive(Debug)]
pub(super) struct ClosedLater(Option<Closing>);

impl ClosedLater {
    /// A file whose name is removed then, too.
    pub(super) fn with_name(file: File, name: PathBuf) -> Self {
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

/// Removes a file that nobody needs to read any more, without waiting until its blocks are free.
///
/// # Errors
/// If it cannot be removed.
pub fn remove_large_file(path: &Path) -> io::Result<()> {
    let _open = File::options()
        .write(true)
        .open(path)
        .map(ClosedLater::from);
    fs::remove_file(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_removed_file_that_is_open_for_writing_shrinks() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let (writer, reader) = (File::create(&path).unwrap(), File::open(&path).unwrap());
        writer.set_len(3 * STEP_BYTES).unwrap();
        let steps_left = |file: &File| {
            let _ = shrink(file);
            file.metadata().unwrap().len() / STEP_BYTES
        };
        assert_eq!(steps_left(&writer), 3);
        fs::remove_file(path).unwrap();
        assert_eq!(steps_left(&reader), 3);
        assert_eq!(steps_left(&writer), 1);
    }
}
