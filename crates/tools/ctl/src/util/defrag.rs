//! `defrag`: writes the database of a stopped etcd anew, without its free pages.

use std::time::Instant;

use tenet_cli::log::{Entry, Level};
use tenet_cli::print::size::bytes_si;

use super::database::{Database, is_ours};
use super::flags::{DEFRAG, DEFRAG_DATA_DIR};
use super::log;
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

pub(super) static COMMAND: Command = Command {
    long: "The data directory must not be in use. Tenet frees disk space while it runs, so in a\n\
           data directory of Tenet there is nothing to do.",
    flags: DEFRAG,
    run: Run::Now(defrag),
    ..Command::below("defrag", "", "Frees unused space in a database of etcd")
};

fn defrag(invocation: &mut Invocation) -> Result<(), Failure> {
    let data_dir = invocation.required(&DEFRAG_DATA_DIR)?;
    if is_ours(&data_dir) {
        let text = "this is a data directory of Tenet, which frees disk space while it runs: nothing to do";
        log(Entry::new(Level::Info, text).with("data-dir", &data_dir[..]));
        return Ok(());
    }
    let done = rewrite(&data_dir, invocation);
    done.map_err(|error| {
        let text = format!("Failed to defragment etcd data[{data_dir}] ({error})");
        Failure::new(Exit::Error, text)
    })
}

fn rewrite(data_dir: &str, invocation: &Invocation) -> Result<(), String> {
    let database = Database::open(data_dir, &invocation.settings)?;
    let (began, before) = (Instant::now(), database.len_bytes());
    let told = |text: &'static str, bytes: u64| {
        Entry::new(Level::Info, text)
            .with("path", database.shown())
            .with("current-db-size-bytes", bytes)
            .with("current-db-size", bytes_si(bytes))
    };
    log(told("defragmenting", before));
    database.rewrite(database.meta()?)?;
    let after = database.len_bytes();
    log(told("finished defragmenting directory", after)
        .with("current-db-size-bytes-diff", after as i64 - before as i64)
        .with("took", format!("{:?}", began.elapsed())));
    Ok(())
}
