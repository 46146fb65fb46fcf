//! Closes files on a thread for which nothing waits.
//!
//! The last close of a removed file frees its blocks, which takes seconds for gigabytes. It falls to
//! whoever drops the last view that reads the file: the applier, or a thread that serves calls.
//!
//! Invariant: a segment of the store shrinks only when it has no name and no reader. Each reader that
//! outlives a single read, in any process of Tenet, holds a shared lock on it. A single read of a segment
//! that is being removed fails either way: it is short, or finds no file.

use super::system::uninterrupted;
use std::fs::{self, File};
use std::io;
use std::ops::Deref;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;
use std::time::Instant;
use tenet_base::limits::FILES_CLOSING_MAX;

/// Bytes of a file that are freed at once. A disk may stand still for a millisecond to discard them.
const STEP_BYTES: u64 = 2 * 1024 * 1024;

/// Then no segment shrinks. Not every file system has locks, and another program may hold one.
static HAS_READER_WITHOUT_LOCK: AtomicBool = AtomicBool::new(false);

static CLOSER: LazyLock<SyncSender<Closing>> = LazyLock::new(|| {
    let (sender, files) = sync_channel(FILES_CLOSING_MAX);
    let closer = thread::Builder::new().name("closer".to_owned());
    // Without the thread, as with a full queue, a file is closed where it is dropped.
    let _ = closer.spawn(move || files.into_iter().for_each(close));
    sender
});

fn close(closing: Closing) {
    let _ = match closing.is_segment {
        true => shrink_segment(&closing.file, &HAS_READER_WITHOUT_LOCK),
        false => shrink(&closing.file),
    };
    with_rest(|| drop(closing));
}

/// Frees blocks, and rests as long as that took: while a disk discards them, writes of the log wait.
fn with_rest<T>(free: impl FnOnce() -> T) -> T {
    let began = Instant::now();
    let result = free();
    thread::sleep(began.elapsed());
    result
}

/// Frees the blocks of a removed file in steps. Fails if it is open only for reading.
fn shrink(file: &File) -> io::Result<()> {
    let found = file.metadata()?;
    let mut len = found.len();
    while found.nlink() == 0 && len > STEP_BYTES {
        // A cut within a block would read it, to fill its end with zeros.
        len = (len - 1) / STEP_BYTES * STEP_BYTES;
        with_rest(|| file.set_len(len))?;
    }
    Ok(())
}

/// Frees the blocks of a removed segment in steps, if this is its last reader.
fn shrink_segment(reader: &File, has_reader_without_lock: &AtomicBool) -> io::Result<()> {
    if reader.metadata()?.nlink() > 0 || has_reader_without_lock.load(Ordering::SeqCst) {
        return Ok(());
    }
    reader.try_lock()?;
    let path = format!("/proc/self/fd/{}", reader.as_raw_fd());
    shrink(&File::options().write(true).open(path)?)
}

/// Keeps a segment from shrinking while `reader` is open. Fails if it was removed since it was opened.
fn hold(reader: &File, has_reader_without_lock: &AtomicBool) -> io::Result<()> {
    let locked = uninterrupted(|| Ok(reader.try_lock_shared()?));
    if reader.metadata()?.nlink() == 0 {
        return Err(io::ErrorKind::NotFound.into());
    }
    if locked.is_err() {
        has_reader_without_lock.store(true, Ordering::SeqCst);
    }
    Ok(())
}

/// A file, and a name of it that is removed when it is closed.
#[derive(Debug)]
struct Closing {
    file: File,
    name: Option<PathBuf>,
    is_segment: bool,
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
pub(super) struct ClosedLater(Option<Closing>);

impl ClosedLater {
    /// A reader of a segment of the store. A draft has a `name`, which is removed then, too.
    pub(super) fn segment(file: File, name: Option<PathBuf>) -> io::Result<Self> {
        let closing = Closing {
            file,
            name,
            is_segment: true,
        };
        hold(&closing.file, &HAS_READER_WITHOUT_LOCK)?;
        Ok(ClosedLater(Some(closing)))
    }
}

impl From<File> for ClosedLater {
    fn from(file: File) -> Self {
        ClosedLater(Some(Closing {
            file,
            name: None,
            is_segment: false,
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

    #[test]
    fn a_segment_shrinks_when_its_last_name_and_its_last_reader_are_gone() {
        let folder = tempfile::tempdir().unwrap();
        let (path, link) = (folder.path().join("segment"), folder.path().join("link"));
        let witness = File::create(&path).unwrap();
        witness.set_len(3 * STEP_BYTES).unwrap();
        fs::hard_link(&path, &link).unwrap();
        let open = || File::open(&path).unwrap();
        let [first, second, last] = [(); 3].map(|()| ClosedLater::segment(open(), None).unwrap());
        let late = open();
        let steps_left = |mut reader: ClosedLater| {
            let closing = reader.0.take().unwrap();
            // A process that another test starts may have a copy of the descriptor for a moment.
            let copy = closing.file.try_clone().unwrap();
            close(closing);
            copy.unlock().unwrap();
            witness.metadata().unwrap().len() / STEP_BYTES
        };
        fs::remove_file(&path).unwrap();
        assert_eq!(steps_left(first), 3);
        fs::remove_file(link).unwrap();
        assert_eq!(steps_left(second), 3);
        assert_eq!(steps_left(last), 1);
        let error = ClosedLater::segment(late, None).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
    }

    #[test]
    fn a_segment_stays_whole_for_a_reader_that_got_no_lock() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("segment");
        let other_program = File::create(&path).unwrap();
        other_program.set_len(3 * STEP_BYTES).unwrap();
        let [early, late] = [(); 2].map(|()| File::open(&path).unwrap());
        let has_reader_without_lock = AtomicBool::new(false);
        other_program.lock().unwrap();
        hold(&early, &has_reader_without_lock).unwrap();
        other_program.unlock().unwrap();
        hold(&late, &has_reader_without_lock).unwrap();
        fs::remove_file(path).unwrap();
        shrink_segment(&late, &has_reader_without_lock).unwrap();
        assert_eq!(early.metadata().unwrap().len(), 3 * STEP_BYTES);
    }

    #[test]
    fn a_segment_with_another_name_stays_whole_after_its_last_reader() {
        let folder = tempfile::tempdir().unwrap();
        let (draft, path) = (folder.path().join("draft"), folder.path().join("segment"));
        File::create(&draft)
            .unwrap()
            .set_len(3 * STEP_BYTES)
            .unwrap();
        fs::hard_link(&draft, &path).unwrap();
        let mut reader = ClosedLater::segment(File::open(&draft).unwrap(), None).unwrap();
        fs::remove_file(draft).unwrap();
        close(reader.0.take().unwrap());
        assert_eq!(fs::metadata(path).unwrap().len(), 3 * STEP_BYTES);
    }
}
