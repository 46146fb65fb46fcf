//! The list of a member's last rebuilds and rejoins, in the file `repairs` of its data directory.
//!
//! It tells an operator what has happened, and the member when to stop trying: a disk that keeps
//! failing would keep a peer busy and the cluster short of a voter. Each line is one JSON object. No
//! data depends on the file, so a line that cannot be read is skipped.

use super::files;
use serde::{Deserialize, Serialize};
use tenet_base::disk::{DiskOp, DiskView, FilePath};
use tenet_base::limits::REPAIRS_PER_DAY_MAX;

/// Milliseconds of a day.
pub const DAY_MS: u64 = 24 * 3_600_000;
const NAME: &str = "repairs";
const LINES_MAX: usize = 100;
const BYTES_MAX: usize = 1024 * 1024;

/// A step of a repair: see [the module](super).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs)]
pub enum Step {
    Fetch,
    Log,
    Rebuild,
    Rejoin,
    /// The change of its peer URLs in the list of members.
    Move,
}

impl Step {
    /// All steps.
    pub const ALL: [Step; 5] = [
        Step::Fetch,
        Step::Log,
        Step::Rebuild,
        Step::Rejoin,
        Step::Move,
    ];

    /// Its name in logs and metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        ["fetch", "log", "rebuild", "rejoin", "move"][self as usize]
    }
}

/// A repair that was begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Line {
    pub unix_ms: u64,
    pub step: Step,
    pub reason: String,
}

/// The last repairs, oldest first.
#[derive(Clone, Debug, Default)]
pub struct Journal(pub Vec<Line>);

impl Journal {
    /// Reads as much of it as can be read.
    #[must_use]
    pub fn read(view: &dyn DiskView) -> Journal {
        let text = view.read_at(&FilePath::new(NAME), 0, BYTES_MAX);
        let text = text.unwrap_or_default();
        let lines = text.split(|byte| *byte == b'\n');
        Journal(lines.flat_map(serde_json::from_slice).collect())
    }

    /// Adds a line, and returns the operations that write the file.
    pub fn add(&mut self, line: Line) -> Vec<DiskOp> {
        self.0.push(line);
        self.0.drain(..self.0.len().saturating_sub(LINES_MAX));
        let lines = self.0.iter().flat_map(serde_json::to_string);
        let text: String = lines.map(|line| line + "\n").collect();
        files::write(&FilePath::new(NAME), text.into())
    }

    /// Why the member begins no further repair, if it has had too many.
    #[must_use]
    pub fn objection(&self, unix_ms: u64) -> Option<String> {
        let is_recent = |line: &&Line| line.unix_ms.abs_diff(unix_ms) < DAY_MS;
        let count = self.0.iter().filter(is_recent).count();
        (count >= REPAIRS_PER_DAY_MAX).then(|| {
            format!(
                "this member has repaired itself {count} times within a day, and stops trying: its \
                 disk keeps failing. Give it a new disk, or remove the file \"{NAME}\" in its data \
                 directory to let it try again"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::memory_disk::MemoryDisk;

    #[test]
    fn too_many_repairs_within_a_day_end_the_attempts() {
        let mut disk = MemoryDisk::default();
        for hour in 0..REPAIRS_PER_DAY_MAX as u64 {
            let mut journal = Journal::read(&disk);
            assert_eq!(journal.objection(hour * 3_600_000), None);
            let ops = journal.add(Line {
                unix_ms: hour * 3_600_000,
                step: Step::Rebuild,
                reason: "two\nlines".to_owned(),
            });
            disk.run(ops).unwrap();
        }
        let journal = Journal::read(&disk);
        assert!(journal.objection(DAY_MS - 1).is_some());
        assert_eq!(journal.objection(DAY_MS), None);
    }
}
