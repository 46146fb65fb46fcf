//! Archives in directories and object stores, and the data directories that are restored from them.
//!
//! `tenet-backup` decides what is read and written. This crate does the I/O, and reads what people type:
//! URLs, key files and times.

mod bucket;
mod directory;
mod location;
mod scratchpad;
mod time;

pub use directory::{Restored, Standby, restore_cluster, restore_standby};
pub use location::Location;
pub use scratchpad::Scratchpad;
pub use time::{local, parse_period, parse_target};

use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;
use tenet_backup::{Archive, Keys};
use tenet_cli::go::error_words;

/// A longer file is no key file.
const KEY_FILE_BYTES_MAX: u64 = 64 * 1024;

/// Prepares the access to an archive, without a request to it.
///
/// # Errors
/// If the key file is invalid, or credentials are missing.
pub fn open(location: &Location, key_file: Option<&Path>) -> Result<Archive, String> {
    let keys = key_file.map(read_keys).transpose()?.unwrap_or_default();
    let variables = std::env::vars_os();
    let text = |text: std::ffi::OsString| text.into_string().ok();
    let variables = variables.filter_map(|(name, value)| Some((text(name)?, text(value)?)));
    let bucket = bucket::ObjectBucket::open(location, &Vec::from_iter(variables))?;
    Ok(Archive::new(Arc::new(bucket), keys))
}

/// Reads a key file.
///
/// # Errors
/// With the file, the cause and the remedy.
pub fn read_keys(path: &Path) -> Result<Keys, String> {
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path);
    let read = file.and_then(|file| file.take(KEY_FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    let keys = match read {
        Err(error) => Err(error_words(&error)),
        Ok(len) if len as u64 > KEY_FILE_BYTES_MAX => {
            Err("it is too long for a key file".to_owned())
        }
        Ok(_) => Keys::parse(&encoding_rs::UTF_8.decode(&bytes).0),
    };
    keys.map_err(|why| format!("--backup-key-file {}: {why}", path.display()))
}
