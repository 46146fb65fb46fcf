//! Collects damage, from the errors of the parts' own readers.
//!
//! Several readers may meet the same damage; it is listed once.

use super::{Damage, Part};
use tenet_base::disk::{DiskError, FilePath};
use tenet_disk::Roots;
use tenet_state::RecoverError;
use tenet_store::{OpenError, ReadError};
use tenet_wal::WalError;

#[derive(Debug)]
pub(super) struct Findings<'a> {
    roots: &'a Roots,
    pub(super) damage: Vec<Damage>,
    pub(super) notes: Vec<String>,
}

impl<'a> Findings<'a> {
    pub(super) fn new(roots: &'a Roots) -> Self {
        Findings {
            roots,
            damage: Vec::new(),
            notes: Vec::new(),
        }
    }

    /// The real path of a file.
    pub(super) fn shown(&self, path: &FilePath) -> String {
        self.roots.locate(path).display().to_string()
    }

    pub(super) fn add(
        &mut self,
        part: Part,
        path: &FilePath,
        offset: Option<u64>,
        reason: impl ToString,
    ) {
        let file = self.shown(path);
        let is_same = |known: &Damage| known.file == file && known.offset == offset;
        if !self.damage.iter().any(is_same) {
            let reason = reason.to_string();
            self.damage.push(Damage {
                part,
                file,
                offset,
                reason,
            });
        }
    }

    /// Whether no file that a start needs was found damaged so far.
    pub(super) fn allow_a_start(&self) -> bool {
        self.damage.iter().all(|one| one.part == Part::Optional)
    }

    /// Whether damage was found in this file.
    pub(super) fn names(&self, path: &FilePath) -> bool {
        let file = self.shown(path);
        self.damage.iter().any(|known| known.file == file)
    }

    pub(super) fn of_disk(&mut self, part: Part, error: &DiskError) {
        let reason = format!("cannot {} it: {}", error.operation, error.reason);
        self.add(part, &error.path, None, reason);
    }

    pub(super) fn of_log(&mut self, dir: &FilePath, error: WalError) {
        match error {
            WalError::Disk(error) => self.of_disk(Part::Log, &error),
            WalError::Damaged {
                file,
                offset,
                reason,
            } => self.add(Part::Log, &file, Some(offset), reason),
            error => self.add(Part::Log, dir, None, error),
        }
    }

    pub(super) fn of_read(&mut self, dir: &FilePath, error: ReadError) {
        match error {
            ReadError::Disk(error) => self.of_disk(Part::Store, &error),
            ReadError::Damaged {
                path,
                offset,
                reason,
            } => self.add(Part::Store, &path, Some(offset), reason),
            ReadError::Cold => self.add(Part::Store, dir, None, error),
        }
    }

    pub(super) fn of_open(&mut self, dir: &FilePath, error: OpenError) {
        match error {
            OpenError::Read(error) => self.of_read(dir, error),
            OpenError::Newer { ref path, .. } | OpenError::Older { ref path, .. } => {
                self.add(Part::Store, path, None, &error);
            }
        }
    }

    pub(super) fn of_recovery(&mut self, dir: &FilePath, error: RecoverError) {
        match error {
            RecoverError::Keys(error) => self.of_read(dir, error),
            RecoverError::Disk(error) => self.of_disk(Part::Store, &error),
            RecoverError::Damaged {
                path,
                offset,
                reason,
            } => self.add(Part::Store, &path, Some(offset), reason),
            RecoverError::NotTables { ref path } | RecoverError::Mixed { ref path, .. } => {
                self.add(Part::Store, path, Some(0), &error);
            }
        }
    }
}
