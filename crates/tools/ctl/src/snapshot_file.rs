//! Snapshot files: a bbolt database, followed by its SHA-256 if the snapshot was taken from a
//! running member.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::{Arc, OnceLock};
use std::thread;

use aws_lc_rs::digest::{Context, SHA256};
use bytes::{Bytes, BytesMut};
use tenet_bolt::{Source, SourceError};
use tenet_cli::go::error_words;

/// The length of the checksum.
pub(crate) const SUM_BYTES: usize = 32;
/// The length of a database is a multiple of this, so the length shows whether a checksum follows.
const SECTOR_BYTES: u64 = 512;
/// The bytes that are read at once to compute the checksum.
const READ_BYTES: usize = 1024 * 1024;

/// Whether a file of this length ends with a checksum.
pub(crate) fn has_sum(len_bytes: u64) -> bool {
    len_bytes % SECTOR_BYTES == SUM_BYTES as u64
}

/// Bytes as Go prints a slice.
pub(crate) fn digits(bytes: &[u8]) -> String {
    let digits: Vec<String> = bytes.iter().map(u8::to_string).collect();
    format!("[{}]", digits.join(" "))
}

/// An error of a file, in Go's words.
pub(crate) fn go_error(operation: &str, path: &str, error: &io::Error) -> String {
    format!("{operation} {path}: {}", error_words(error))
}

/// An open snapshot file.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotFile {
    file: Arc<File>,
    len_bytes: u64,
    /// Why its checksum could not be verified. Clones share it.
    failure: Arc<OnceLock<String>>,
}

impl SnapshotFile {
    pub(crate) fn open(path: &str) -> Result<SnapshotFile, String> {
        let opened = File::open(path).and_then(|file| Ok((file.metadata()?.len(), file)));
        let (len_bytes, file) = opened.map_err(|error| go_error("open", path, &error))?;
        let mut head = [0; SECTOR_BYTES as usize];
        if file.read_at(&mut head, 0).is_ok() && tenet_member::is_note(&head) {
            return Err(format!(
                "{path} is the note that Tenet keeps at member/snap/db, and holds no data: that is in \
                 member/store and member/wal. Take a snapshot of a running member with \"etcdctl \
                 snapshot save\""
            ));
        }
        let file = Arc::new(file);
        Ok(SnapshotFile {
            file,
            len_bytes,
            failure: Arc::default(),
        })
    }

    /// Whether it ends with a checksum.
    pub(crate) fn has_sum(&self) -> bool {
        has_sum(self.len_bytes)
    }

    /// Verifies the checksum.
    ///
    /// # Errors
    /// With etcdutl's texts.
    pub(crate) fn verify(&self) -> Result<(), String> {
        if !has_sum(self.len_bytes) {
            return Err("snapshot missing hash but --skip-hash-check=false".to_owned());
        }
        let end = self.database_bytes();
        let mut sum = Context::new(&SHA256);
        let mut at = 0;
        while at < end {
            let len = (end - at).min(READ_BYTES as u64) as usize;
            sum.update(&self.bytes(at, len).map_err(|error| error.to_string())?);
            at += len as u64;
        }
        let found = sum.finish();
        let expected = self
            .bytes(end, SUM_BYTES)
            .map_err(|error| error.to_string())?;
        match found.as_ref() == &expected[..] {
            true => Ok(()),
            false => Err(format!(
                "expected sha256 {}, got {}",
                digits(&expected),
                digits(found.as_ref())
            )),
        }
    }

    /// Verifies the checksum on another thread while `work` runs, whose result counts only if it is right.
    /// Otherwise its next read fails, so that it ends early.
    ///
    /// # Errors
    /// As [`SnapshotFile::verify`].
    pub(crate) fn verify_during<T>(&self, work: impl FnOnce() -> T) -> Result<T, String> {
        let fail_reads = |error: &String| drop(self.failure.set(error.clone()));
        let verify = || self.verify().inspect_err(fail_reads);
        thread::scope(|scope| {
            let spawn = || thread::Builder::new().spawn_scoped(scope, verify);
            // Without a checksum it fails at once.
            let Some(Ok(verifier)) = self.has_sum().then(spawn) else {
                return self.verify().map(|()| work());
            };
            let result = work();
            verifier.join().expect("it does not panic").map(|()| result)
        })
    }

    /// The length without the checksum.
    fn database_bytes(&self) -> u64 {
        match has_sum(self.len_bytes) {
            true => self.len_bytes - SUM_BYTES as u64,
            false => self.len_bytes,
        }
    }

    fn bytes(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        let mut bytes = BytesMut::zeroed(len);
        self.file.read_exact_at(&mut bytes, offset)?;
        Ok(bytes.freeze())
    }
}

impl Source for SnapshotFile {
    fn len_bytes(&self) -> u64 {
        self.database_bytes()
    }

    fn read_at(&self, offset: u64, len: usize) -> Result<Bytes, SourceError> {
        if let Some(failure) = self.failure.get() {
            return Err(SourceError(failure.clone()));
        }
        self.bytes(offset, len)
            .map_err(|error| SourceError(error_words(&error)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, Instant};

    #[test]
    fn a_wrong_checksum_ends_the_work_beside_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("s.db").display().to_string();
        std::fs::write(&path, [0; 512 + SUM_BYTES]).unwrap();
        let file = SnapshotFile::open(&path).unwrap();
        let (reader, began) = (file.clone(), Instant::now());
        let verified = file.verify_during(|| {
            while reader.read_at(0, 1).is_ok() {
                assert!(began.elapsed() < Duration::from_secs(60), "it goes on");
            }
        });
        assert!(verified.unwrap_err().starts_with("expected sha256"));
    }
}
