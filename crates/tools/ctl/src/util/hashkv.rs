//! `hashkv`: prints the hash of the keys in a file, which equals that of the HashKV RPC.

use tenet_cli::go::error_words;
use tenet_cli::print::{json, table};
use tenet_datadir::RestoreTarget;
use tenet_member::take_in;
use tenet_mvcc::KvHash;
use tenet_state::{Authorized, Import};
use tenet_store::Store;

use super::flags::{HASHKV, REV};
use super::format::{Format, format_of};
use super::import::config;
use super::print;
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;
use crate::snapshot_file::SnapshotFile;
use crate::tree::{Command, Run};

pub(super) static COMMAND: Command = Command {
    long: "The file is a snapshot, or the database of a stopped etcd (member/snap/db). In the simple\n\
           format, a line: hash, hashed revision, compact revision.",
    flags: HASHKV,
    run: Run::Now(hashkv),
    ..Command::below(
        "hashkv",
        "<filename>",
        "Prints the hash of the keys in a file",
    )
};

fn hashkv(invocation: &mut Invocation) -> Result<(), Failure> {
    let args = invocation.text_args();
    let [path] = &args[..] else {
        let text = format!("accepts 1 arg(s), received {}", args.len());
        return Err(Failure::misused(text));
    };
    let failed = |text: String| Failure::new(Exit::Error, text);
    if let Err(error) = std::fs::metadata(path) {
        return Err(failed(format!("stat {path}: {}", error_words(&error))));
    }
    let show = match format_of(invocation)? {
        Format::Simple => simple,
        Format::Fields => fields,
        Format::Json => as_json,
        Format::Table => as_table,
    };
    let revision = invocation.settings.int(&REV);
    print(&show(&hash(path, revision).map_err(failed)?))
}

fn hash(path: &str, revision: i64) -> Result<KvHash, String> {
    let mut import = Import::new(config(), Store::default());
    let temporary = RestoreTarget {
        data_dir: std::env::temp_dir(),
        wal_dir: None,
    };
    if let Some(scratch) = temporary.scratch() {
        // The temporary directory is often small, and nothing has to reach a disk in the end.
        import = import
            .with_scratch(scratch)
            .with_unwritten_bytes_max(u64::MAX);
    }
    let file = SnapshotFile::open(path)?;
    take_in(file, &mut import).map_err(|error| format!("{path}: {error}"))?;
    let state = import.finish_of_leader();
    let view = state.views().load();
    let hash = view.keys(Authorized::internal()).hash_kv(revision);
    hash.map_err(|error| error.to_string())
}

fn simple(hash: &KvHash) -> String {
    let KvHash {
        hash,
        hash_revision,
        compact_revision,
    } = hash;
    format!("{hash}, {hash_revision}, {compact_revision}\n")
}

fn fields(hash: &KvHash) -> String {
    format!(
        "\"Hash\" : {}\n\"Hash revision\" : {}\n\"Compact revision\" : {}\n",
        hash.hash, hash.hash_revision, hash.compact_revision
    )
}

fn as_json(hash: &KvHash) -> String {
    let mut out = Vec::new();
    let written = (|| {
        let mut object = json::Object::begin(&mut out)?;
        object.number_always("hash", hash.hash)?;
        object.number_always("hashRevision", hash.hash_revision)?;
        object.number_always("compactRevision", hash.compact_revision)?;
        object.end()
    })();
    written.expect("memory takes every write");
    out.push(b'\n');
    String::from_utf8_lossy_owned(out)
}

fn as_table(hash: &KvHash) -> String {
    let headings = ["hash", "hash revision", "compact revision"];
    let row = vec![
        hash.hash.to_string(),
        hash.hash_revision.to_string(),
        hash.compact_revision.to_string(),
    ];
    table::render(&headings, &[row])
}
