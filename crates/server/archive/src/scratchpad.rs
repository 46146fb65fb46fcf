//! A place for a restored state that is only looked at. Its values are in a file without a name, so
//! nothing is left of them when the process ends.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use tenet_backup::Workplace;
use tenet_base::cores::{Cores, OneCore};
use tenet_base::disk::{DRAFT_ENDING, Scratch};
use tenet_cli::go::error_words;
use tenet_disk::{RealCores, ScratchFile};
use tenet_store::Store;

/// See the module.
pub struct Scratchpad<'a> {
    /// The directory on whose file system the values are kept.
    pub directory: PathBuf,
    /// Whether it shares the machine with a running member. Then it keeps to one core, and leaves the space
    /// that the member needs.
    pub is_beside_member: bool,
    /// Gets what [`Workplace::advanced`] gets.
    pub progress: &'a mut dyn FnMut(u64, f64),
}

impl Workplace for Scratchpad<'_> {
    fn begin(&mut self) -> Result<(Store, Option<Box<dyn Scratch>>), String> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let (process, number) = (std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let path = self
            .directory
            .join(format!("tenet-{process}-{number}{DRAFT_ENDING}"));
        let file = ScratchFile::create(&path)
            .map_err(|error| format!("{}: {}", self.directory.display(), error_words(&error)))?;
        let file = match self.is_beside_member {
            true => file.beside_member(self.directory.clone()),
            false => file,
        };
        Ok((Store::default(), Some(Box::new(file))))
    }

    fn cores(&self) -> &'static dyn Cores {
        if self.is_beside_member {
            &OneCore
        } else {
            &RealCores
        }
    }

    fn advanced(&mut self, bytes: u64, share: f64) {
        (self.progress)(bytes, share);
    }
}
