//! The keys in a snapshot, in the database of a stopped etcd, or in an archive at some second, as of any
//! revision that they have.
//!
//! The file has the changes in the order of their revisions, so a reader sees all of them to know
//! the state of one key. It is read once from start to end, and only what was asked for is kept.

use std::fs::DirEntry;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use std::thread;

use bytes::Bytes;
use tenet_archive::parse_target;
use tenet_base::Revision;
use tenet_bolt::{BoltError, Bucket, Content, Db, Entry, ReadAhead};
use tenet_cli::print::quote;
use tenet_cli::settings::Settings;
use tenet_mvcc::View;
use tenet_proto::mvccpb::KeyValue;
use tenet_proto::prost::Message as _;
use tenet_state::Authorized;
use tenet_store::ReadMode;

use crate::backup;
use crate::snapshot_file::SnapshotFile;

/// Changes that one thread hands to the other at once.
const BATCH_CHANGES: usize = 1024;
/// The most batches that wait.
const BATCHES_MAX: usize = 32;

/// An open file, or a state from an archive.
#[derive(Debug)]
pub(crate) enum Contents {
    File(Box<Database>),
    Restored(Arc<View>),
}

#[derive(Debug)]
pub(crate) struct Database {
    db: Db<ReadAhead<SnapshotFile>>,
    path: String,
}

/// A change of a key.
#[derive(Debug)]
pub(crate) struct Change {
    pub(crate) revision: i64,
    /// Whether the key was deleted. Then only the key is set.
    pub(crate) deleted: bool,
    pub(crate) kv: KeyValue,
}

/// Some keys, and a revision; 0 means the newest.
#[derive(Clone, Debug, Default)]
pub(crate) struct Selection {
    pub(crate) key: Vec<u8>,
    pub(crate) is_prefix: bool,
    pub(crate) revision: i64,
}

impl Selection {
    fn has(&self, key: &[u8]) -> bool {
        match self.is_prefix {
            true => key.starts_with(&self.key),
            false => key == self.key,
        }
    }
}

impl Contents {
    /// Opens a file, or an archive as `URL` or `URL@TIME`.
    ///
    /// # Errors
    /// With the file or the object, and what to do.
    pub(crate) fn open(name: &str, settings: &Settings) -> Result<Contents, String> {
        let (url, time) = match name.rsplit_once('@') {
            // Credentials in a URL are no time, and must not be repeated.
            Some((url, time)) if !Path::new(name).exists() && !time.contains('/') => (url, time),
            _ => (name, "latest"),
        };
        let is_timeline =
            |file: DirEntry| file.file_name().to_string_lossy().starts_with("timeline-");
        let is_archive = std::fs::read_dir(url).is_ok_and(|files| files.flatten().any(is_timeline));
        if !is_archive && !url.contains("://") {
            return Contents::of_file(name);
        }
        let archive = backup::open(url, settings)?;
        let view = backup::state_at(&archive, parse_target(time)?)?
            .state
            .views()
            .load();
        Ok(Contents::Restored(Arc::clone(
            view.keys(Authorized::internal()),
        )))
    }

    /// # Errors
    /// With the file and what to do.
    pub(crate) fn of_file(path: &str) -> Result<Contents, String> {
        if std::fs::metadata(path).is_ok_and(|found| found.is_dir()) {
            return Err(format!(
                "{path} is a directory; name a snapshot, an archive, or member/snap/db of a stopped etcd"
            ));
        }
        let file = ReadAhead::new(SnapshotFile::open(path)?);
        let db = Db::open(file).map_err(|error| damaged(path, &error))?;
        let path = path.to_owned();
        Ok(Contents::File(Box::new(Database { db, path })))
    }

    /// Calls `see` for each change of the selected keys, in the order of their revisions.
    pub(crate) fn changes(
        &self,
        selection: &Selection,
        see: impl FnMut(Change),
    ) -> Result<(), String> {
        match self {
            Contents::File(database) => database.changes(selection, see),
            Contents::Restored(view) => changes_in(view, selection, see),
        }
    }

    /// The selected keys at the revision in their order, each with what `keep` makes of it.
    /// Another thread sorts them while the file is read.
    pub(crate) fn at<T: Send>(
        &self,
        selection: &Selection,
        mut keep: impl FnMut(&KeyValue) -> T,
    ) -> Result<Vec<(Vec<u8>, T)>, String> {
        thread::scope(|scope| {
            let (sender, batches) = sync_channel(BATCHES_MAX);
            let sorter = scope.spawn(|| newest(batches));
            let mut batch = Vec::new();
            // The other thread takes all that is sent.
            self.changes(selection, |Change { deleted, kv, .. }| {
                batch.push((kv.key.to_vec(), (!deleted).then(|| keep(&kv))));
                if batch.len() == BATCH_CHANGES {
                    let next = Vec::with_capacity(BATCH_CHANGES);
                    let _ = sender.send(std::mem::replace(&mut batch, next));
                }
            })?;
            let _ = sender.send(batch);
            drop(sender);
            Ok(sorter.join().expect("sorting does not panic"))
        })
    }
}

fn changes_in(
    view: &View,
    selection: &Selection,
    mut see: impl FnMut(Change),
) -> Result<(), String> {
    let newest = view.resolve(selection.revision).map_err(|_| {
        format!(
            "revision {0} is not in that state of the archive; name it as URL@{0}",
            selection.revision
        )
    })?;
    for event in view.events(Revision::ZERO, ReadMode::Blocking) {
        let event = event.map_err(|error| error.to_string())?;
        if event.revision.get() > newest {
            break;
        }
        // A raise of the revision has left a record without a key.
        if selection.has(&event.key) && !event.key.is_empty() {
            see(Change {
                revision: event.revision.get(),
                deleted: event.is_delete,
                kv: KeyValue::decode(event.record).map_err(|error| error.to_string())?,
            });
        }
    }
    Ok(())
}

impl Database {
    fn changes(&self, selection: &Selection, mut see: impl FnMut(Change)) -> Result<(), String> {
        let newest = match selection.revision {
            0 => i64::MAX,
            revision => revision,
        };
        let compacted = self.compact_revision()?;
        if newest < compacted {
            return Err(format!(
                "{}: revision {newest} was compacted; the oldest one is {compacted}",
                self.path
            ));
        }
        let mut last = 0;
        let Some(keys) = self.bucket(b"key")? else {
            return Err(format!("{} has no keys of etcd", self.path));
        };
        for entry in self.db.walk(&keys) {
            let entry = entry.map_err(|error| damaged(&self.path, &error))?;
            let strange = || {
                let offset = entry.offset;
                format!("{}: byte {offset}: this is no change of a key", self.path)
            };
            let (revision, deleted) = revision_of(&entry.key).ok_or_else(strange)?;
            if revision > newest {
                return Ok(());
            }
            last = revision;
            if key_of(&entry).is_some_and(|key| !selection.has(key)) {
                continue;
            }
            let Content::Value(value) = &entry.content else {
                return Err(strange());
            };
            let kv = KeyValue::decode(value.clone()).map_err(|_| strange())?;
            if selection.has(&kv.key) {
                see(Change {
                    revision,
                    deleted,
                    kv,
                });
            }
        }
        match newest {
            i64::MAX => Ok(()),
            newest if newest <= last => Ok(()),
            newest => Err(format!(
                "{}: revision {newest} is in the future; the newest one is {last}",
                self.path
            )),
        }
    }

    fn compact_revision(&self) -> Result<i64, String> {
        let Some(meta) = self.bucket(b"meta")? else {
            return Ok(0);
        };
        for entry in self.db.walk(&meta) {
            let entry = entry.map_err(|error| damaged(&self.path, &error))?;
            if let (b"finishedCompactRev", Content::Value(value)) = (&entry.key[..], &entry.content)
            {
                return Ok(value
                    .first_chunk()
                    .map_or(0, |main| i64::from_be_bytes(*main)));
            }
        }
        Ok(0)
    }

    fn bucket(&self, name: &[u8]) -> Result<Option<Bucket>, String> {
        let found = self.db.bucket(name);
        found.map_err(|error| damaged(&self.path, &error))
    }
}

/// Keys with what is kept of them; `None` for a deletion.
type Batch<T> = Vec<(Vec<u8>, Option<T>)>;

/// The keys that exist after all batches, in order. Old versions are dropped whenever the list has
/// doubled, so a long history needs no more memory than a short one.
fn newest<T>(batches: impl IntoIterator<Item = Batch<T>>) -> Vec<(Vec<u8>, T)> {
    let (mut all, mut settled) = (Vec::new(), 0);
    for mut batch in batches {
        // The later sorts then only merge.
        batch.sort_by(|a, b| a.0.cmp(&b.0));
        all.append(&mut batch);
        if all.len() >= 2 * settled {
            settle(&mut all);
            settled = all.len();
        }
    }
    settle(&mut all);
    all.into_iter()
        .filter_map(|(key, kept)| Some((key, kept?)))
        .collect()
}

/// Sorts changes by key, and leaves the last of each key unless it is a deletion.
fn settle<T>(changes: &mut Batch<T>) {
    changes.sort_by(|a, b| a.0.cmp(&b.0));
    changes.dedup_by(|later, first| {
        let is_same = later.0 == first.0;
        if is_same {
            first.1 = later.1.take();
        }
        is_same
    });
    changes.retain(|(_, kept)| kept.is_some());
}

/// A key as text; other bytes are escaped.
pub(crate) fn key_text(key: &[u8]) -> String {
    match std::str::from_utf8(key) {
        Ok(text) if !text.chars().any(char::is_control) => text.to_owned(),
        _ => quote::quoted(key),
    }
}

/// A key-value that does not share the memory of its page.
pub(crate) fn owned(kv: &KeyValue) -> KeyValue {
    KeyValue {
        key: Bytes::copy_from_slice(&kv.key),
        value: Bytes::copy_from_slice(&kv.value),
        ..*kv
    }
}

fn damaged(path: &str, error: &BoltError) -> String {
    match error {
        BoltError::NotADatabase => format!("{path} is neither a snapshot nor a database of etcd"),
        error => format!("{path}: {error}; take another snapshot"),
    }
}

/// The key in an entry, found without decoding the rest. `None` if it has an unusual form.
fn key_of(entry: &Entry) -> Option<&[u8]> {
    match &entry.content {
        // The key is the first field; a length below 128 is one byte.
        Content::Value(value) => match value.get(..2)? {
            [0x0a, len @ 0..0x80] => value.get(2..2 + usize::from(*len)),
            _ => None,
        },
        Content::Bucket(_) => None,
    }
}

/// The revision that the name of a change has, and whether the change is a deletion. `None` if it
/// names no change.
pub(crate) fn revision_of(name: &[u8]) -> Option<(i64, bool)> {
    let deleted = match name.len() {
        17 => false,
        18 if name[17] == b't' => true,
        _ => return None,
    };
    Some((i64::from_be_bytes(*name.first_chunk()?), deleted))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    #[test]
    fn batches_leave_the_keys_that_a_map_would() {
        for seed in 0..200 {
            let mut rng = SplitMix64::new(seed);
            let change = |at| {
                (
                    vec![rng.below(1 + seed) as u8],
                    (rng.below(3) > 0).then_some(at),
                )
            };
            let changes: Batch<u32> = (0..500).map(change).collect();
            let mut map = BTreeMap::new();
            for (key, kept) in changes.clone() {
                match kept {
                    Some(kept) => map.insert(key, kept),
                    None => map.remove(&key),
                };
            }
            let batches = changes.chunks(1 + seed as usize % 40).map(<[_]>::to_vec);
            assert_eq!(newest(batches), Vec::from_iter(map));
        }
    }
}
