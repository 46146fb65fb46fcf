//! Tests of a log writer that is behind the store.

use std::sync::Arc;
use tenet_base::disk::{Disk as _, FilePath, Token};
use tenet_base::memory_disk::MemoryDisk;
use tenet_base::{ClusterId, Index, MemberId, Term};
use tenet_member::{LogAppend, LogInput, LogOutputs, LogWriter};
use tenet_proto::raftpb::{ConfState, Entry, HardState};
use tenet_wal::{Metadata, Options, Position};

fn position(index: u64) -> Position {
    Position {
        index: Index(index),
        term: Term(1),
        conf_state: Some(ConfState {
            voters: vec![1],
            ..ConfState::default()
        }),
    }
}

fn flushed(index: u64) -> LogInput {
    LogInput::Truncate {
        position: position(index),
        release_through: Index(index),
    }
}

fn append(position: Option<Position>, term: u64, commit: u64, indexes: &[u64]) -> LogInput {
    let entry = |&index| Entry {
        term,
        index,
        ..Entry::default()
    };
    LogInput::Append(LogAppend {
        position,
        hard_state: HardState {
            term,
            vote: 0,
            commit,
        },
        entries: indexes.iter().map(entry).collect(),
    })
}

/// Writes two entries, and then inputs that have piled up. Returns the log's newest position and its term.
fn write(piled_up: Vec<LogInput>) -> (Position, u64) {
    let (dir, mut disk, mut ops) = (FilePath::new("wal"), MemoryDisk::default(), Vec::new());
    let metadata = Metadata {
        member: MemberId(1),
        cluster: ClusterId(1),
    };
    let options = Options {
        segment_bytes: 4_096,
    };
    let wal = tenet_wal::create_with(&dir, metadata, options, &mut ops);
    disk.submit(Token(0), ops);
    assert_eq!(disk.take_completions()[0].result, Ok(()));
    let (mut writer, mut out) = (
        LogWriter::new(wal, Arc::default(), 1),
        LogOutputs::default(),
    );
    for mut inputs in [vec![append(None, 1, 0, &[1, 2])], piled_up] {
        while !inputs.is_empty() {
            writer.handle(&mut inputs, &mut disk, &mut out);
            inputs.extend(disk.take_completions().into_iter().map(LogInput::Completed));
        }
    }
    let read = tenet_wal::read(&disk, &dir, tenet_wal::From::Newest).unwrap();
    (read.start, read.hard_state.term)
}

#[test]
fn a_snapshot_overtakes_the_record_of_an_earlier_flush() {
    let snapshot = append(Some(position(9)), 2, 9, &[]);
    assert_eq!(write(vec![flushed(2), snapshot]), (position(9), 2));
}

#[test]
fn the_record_of_a_flush_overtakes_an_append_with_an_older_commit_index() {
    let [first, next_batch] = [1, 2].map(|term| append(None, term, 1, &[3]));
    assert_eq!(write(vec![first, next_batch, flushed(2)]), (position(2), 2));
}
