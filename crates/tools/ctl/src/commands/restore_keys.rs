//! `snapshot restore-keys`: puts keys that are gone from a running cluster back from a snapshot.

use bytes::Bytes;
use tenet_cli::flag;
use tenet_proto::mvccpb::KeyValue;

use crate::contents::{Contents, Selection, owned};
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;
use crate::put_back::{APPLY, Kept, Rules, put_back};
use crate::snapshot_file::SnapshotFile;
use crate::tree::{Command, Run};

flag!(
    PREFIX,
    "prefix",
    Text,
    "",
    "Restore the keys that begin with this. Required."
);
flag!(
    REV,
    "rev",
    Int64,
    "0",
    "Restore them as of this revision of the snapshot; 0 means the newest."
);
flag!(
    OVERWRITE,
    "overwrite",
    Bool,
    "false",
    "Also replace keys that the cluster has with another value."
);

pub(super) static COMMAND: Command = Command {
    long: "Prints what it would write, and writes it only with --apply. Keys that the cluster has are\n\
           left alone unless there is --overwrite. Keys with a lease are left out, as their owner\n\
           created them anew or is gone.",
    flags: &[&PREFIX, &REV, &APPLY, &OVERWRITE],
    run: Run::Now(restore),
    ..Command::below(
        "restore-keys",
        "<filename>",
        "Puts deleted keys back into the cluster from a snapshot",
    )
};

fn restore(invocation: &mut Invocation) -> Result<(), Failure> {
    let args = invocation.text_args();
    let [path] = &args[..] else {
        let text = "snapshot restore-keys expects one argument <filename>";
        return Err(Failure::new(Exit::BadArgs, text));
    };
    let prefix = invocation.required(&PREFIX)?.into_bytes();
    let rules = Rules {
        overwrites: invocation.settings.bool(&OVERWRITE),
        deletes: false,
        applies: invocation.settings.bool(&APPLY),
    };
    let selection = Selection {
        key: prefix.clone(),
        is_prefix: true,
        revision: invocation.settings.int(&REV),
    };
    let kept = read(path, &selection).map_err(|text| Failure::new(Exit::Error, text))?;
    if kept.is_empty() {
        let text = format!(
            "{path} has no key that begins with {:?}; `snapshot list` of etcdutl shows what it has",
            String::from_utf8_lossy(&prefix)
        );
        return Err(Failure::new(Exit::Error, text));
    }
    let session = invocation.session()?;
    put_back(&session, &session.client()?, &prefix, &kept, rules)
}

/// The keys of a snapshot. Since they go to a running cluster, the checksum has to be right.
fn read(path: &str, selection: &Selection) -> Result<Vec<(Vec<u8>, KeyValue)>, String> {
    let contents = Contents::of_file(path)?;
    let file = SnapshotFile::open(path)?;
    if file.has_sum() {
        file.verify()
            .map_err(|error| format!("{path}: {error}; take another snapshot"))?;
    }
    contents.at(selection, owned)
}

impl Kept for Vec<(Vec<u8>, KeyValue)> {
    fn keys(&self, _: &[u8]) -> Vec<Bytes> {
        self.iter().map(|(_, kv)| kv.key.clone()).collect()
    }

    fn get(&self, key: &Bytes) -> Result<KeyValue, Failure> {
        Ok(self[self.partition_point(|(own, _)| own[..] < key[..])]
            .1
            .clone())
    }
}
