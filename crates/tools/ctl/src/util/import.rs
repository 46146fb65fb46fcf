//! Builds a state from a snapshot.

use tenet_base::Revision;
use tenet_base::sizes::LEARNERS_MAX;
use tenet_bolt::BoltError;
use tenet_datadir::NewCluster;
use tenet_member::{TakeInError, take_in};
use tenet_state::{Import, State};

use crate::snapshot_file::SnapshotFile;

/// An increase of the revision.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bump {
    /// The number of revisions.
    pub(super) by: u64,
    /// Receives the revisions before and after.
    pub(super) tell: fn(before: i64, after: i64),
}

/// Passes the entries of a snapshot to `import`. Also returns its newest revision.
///
/// # Errors
/// With the file, the position and what to do.
pub(super) fn read(
    path: &str,
    file: SnapshotFile,
    mut import: Import,
) -> Result<(Import, Revision), String> {
    let newest = take_in(file, &mut import).map_err(|error| match error {
        TakeInError::File(error) if error != BoltError::NotADatabase => {
            format!("{path}: {error}; take another snapshot")
        }
        TakeInError::Scratch(_) => error.to_string(),
        error => format!("{path}: {error}"),
    })?;
    Ok((import, newest))
}

/// The state of what was [`read`], as the start of `cluster`.
///
/// # Errors
/// If the revision cannot be raised so far.
pub(super) fn finish(
    path: &str,
    (mut import, newest): (Import, Revision),
    cluster: &NewCluster,
    bump: Option<Bump>,
) -> Result<State, String> {
    if let Some(bump) = bump {
        let after = import
            .bump(bump.by)
            .map_err(|error| format!("{path}: {error}"))?;
        (bump.tell)(newest.get(), after.get());
    }
    Ok(import.finish(cluster.beginning()))
}

/// The minimum time to live is 0, so leases keep theirs; a member raises short ones when it starts.
pub(super) fn config() -> tenet_state::Config {
    tenet_state::Config {
        member: tenet_base::MemberId(0),
        min_lease_ttl_s: 0,
        quota_bytes: 0,
        learners_max: LEARNERS_MAX,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_bolt::{Planner, Writer};

    /// The error for a file with these buckets of one entry each, after `change`.
    fn refusal(buckets: &[(&str, &[u8], &[u8])], change: impl FnOnce(&mut Vec<u8>)) -> String {
        let mut planner = Planner::new();
        for (bucket, key, value) in buckets {
            planner.bucket(bucket.as_bytes());
            planner.entry(key, value.len()).unwrap();
        }
        let mut writer = Writer::new(planner.finish().unwrap());
        for (bucket, key, value) in buckets {
            writer.bucket(bucket.as_bytes()).unwrap();
            writer.entry(key, value).unwrap();
        }
        let mut bytes = writer.finish().unwrap().to_vec();
        change(&mut bytes);
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("s.db").display().to_string();
        std::fs::write(&path, bytes).unwrap();
        let import = Import::new(config(), tenet_store::Store::default());
        let file = SnapshotFile::open(&path).unwrap();
        let error = read(&path, file, import).unwrap_err();
        error.strip_prefix(&path).unwrap().to_owned()
    }

    #[test]
    fn errors_name_file_and_position() {
        let revision = b"\0\0\0\0\0\0\0\x02_\0\0\0\0\0\0\0\0";
        let sound = (
            "key",
            &revision[..],
            &b"\x0a\x01k\x10\x02\x18\x02\x20\x01"[..],
        );
        // The entry of the first bucket follows two meta pages and the free list.
        let at = 3 * 4096 + 16;
        let said = refusal(&[("key", revision, b"\x0a\x01k")], |_| {});
        let expected = format!(": byte {at}: key: revision 2.0: its key-value does not follow");
        assert!(said.starts_with(&expected), "{said}");
        let said = refusal(&[sound, ("zoo", b"k", b"v")], |_| {});
        let expected = format!(": byte {}: bucket \"zoo\" is not known", at + 4096);
        assert!(said.starts_with(&expected), "{said}");
        let said = refusal(&[("auth", b"authNumber", b"\x01"), sound], |_| {});
        let expected = format!(": byte {at}: auth: unknown key authNumber");
        assert!(said.starts_with(&expected), "{said}");
        let said = refusal(&[sound], |bytes| bytes.truncate(bytes.len() - 1));
        assert!(
            said.contains("was not copied whole; take another"),
            "{said}"
        );
        let said = refusal(&[sound], |bytes| bytes[3 * 4096 + 8] = 0x40);
        let expected = format!(": damaged at byte {}: flags", 3 * 4096);
        assert!(said.starts_with(&expected), "{said}");
        // Damage is reported although an entry before it is wrong.
        let buckets = [("auth", &b"authNumber"[..], &b"\x01"[..]), sound];
        let said = refusal(&buckets, |bytes| bytes[4 * 4096 + 8] = 0x40);
        let expected = format!(": damaged at byte {}: flags", 4 * 4096);
        assert!(said.starts_with(&expected), "{said}");
        let said = refusal(&[sound], |bytes| bytes[..8192].fill(0));
        assert!(said.starts_with(": no bbolt database"), "{said}");
    }
}
