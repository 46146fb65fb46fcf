//! The targets of log lines.

use std::fs::File;
use std::io::{self, Write as _};

use super::Level;
use super::journal::{self, Journal};
use super::rotation::{RotatingFile, Rotation, append_to};
use crate::go::quote;

/// The value of `--log-outputs` for the journal of systemd.
const JOURNAL: &str = "systemd/journal";

/// The targets of log lines.
#[derive(Debug)]
pub struct Outputs {
    outputs: Vec<Output>,
}

#[derive(Debug)]
enum Output {
    Stderr,
    Stdout,
    File(File),
    Rotating(RotatingFile),
    Journal(Journal),
}

impl Outputs {
    /// Only standard error.
    #[must_use]
    pub fn stderr() -> Self {
        Self {
            outputs: vec![Output::Stderr],
        }
    }

    /// Opens the targets of `--log-outputs`: `stderr`, `stdout`, `systemd/journal`, or files to
    /// append to, which are rotated if there is a `rotation`. A target that is given twice gets each
    /// line once; `/dev/null` disables all targets.
    ///
    /// # Errors
    /// If a file cannot be opened, in etcd's words.
    pub fn open(targets: &[String], rotation: Option<&Rotation>) -> Result<Self, String> {
        let mut targets: Vec<&str> = targets.iter().map(String::as_str).collect();
        if targets.contains(&"/dev/null") {
            return Ok(Self {
                outputs: Vec::new(),
            });
        }
        targets.sort_unstable();
        targets.dedup();
        let opened = targets
            .into_iter()
            .map(|target| open_target(target, rotation));
        let outputs: Result<_, _> = opened.collect();
        Ok(Self { outputs: outputs? })
    }

    /// Writes a line to every target, with [`Level::Info`]. A target that fails loses the line.
    pub fn write(&self, line: &str) {
        let _ = self.write_as(Level::Info, line);
    }

    /// Writes a line to every target. If the journal fails, its line goes to standard error.
    ///
    /// # Errors
    /// That of the first target that has lost the line.
    pub fn write_as(&self, level: Level, line: &str) -> io::Result<()> {
        let mut result = Ok(());
        for output in &self.outputs {
            let written = match output {
                Output::Stderr => io::stderr().lock().write_all(line.as_bytes()),
                Output::Stdout => io::stdout().lock().write_all(line.as_bytes()),
                Output::File(file) => { file }.write_all(line.as_bytes()),
                Output::Rotating(file) => file.write(line.as_bytes()),
                Output::Journal(journal) => journal
                    .send(level, line)
                    .or_else(|_| io::stderr().lock().write_all(line.as_bytes())),
            };
            result = result.and(written);
        }
        result
    }
}

fn open_target(target: &str, rotation: Option<&Rotation>) -> Result<Output, String> {
    let path = match target {
        JOURNAL => {
            let journal = Journal::open(journal::SOCKET.as_ref());
            return journal.map(Output::Journal).map_err(|error| {
                let error = crate::go::error_words(&error);
                format!(
                    "can't find journal (dial unixgram {}: {error})",
                    journal::SOCKET
                )
            });
        }
        "stderr" => return Ok(Output::Stderr),
        "stdout" => return Ok(Output::Stdout),
        _ => target.trim_prefix("file://"),
    };
    if let Some((scheme, _)) = target
        .split_once("://")
        .filter(|(scheme, _)| *scheme != "file")
    {
        return Err(format!(
            "open sink {}: no sink found for scheme {}",
            quote(target),
            quote(scheme)
        ));
    }
    let file = match rotation {
        Some(rotation) => RotatingFile::open(path.into(), *rotation).map(Output::Rotating),
        None => append_to(path.as_ref()).map(Output::File),
    };
    file.map_err(|error| {
        format!(
            "open sink {}: open {path}: {}",
            quote(target),
            crate::go::error_words(&error)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_that_cannot_be_opened_are_named_as_etcd_does() {
        let open = |target: &str| Outputs::open(&[target.to_owned()], None).map(|_| ());
        let missing =
            "open sink \"/nonexistent/x\": open /nonexistent/x: no such file or directory";
        assert_eq!(open("/nonexistent/x"), Err(missing.to_owned()));
        assert_eq!(
            open("http://x"),
            Err("open sink \"http://x\": no sink found for scheme \"http\"".to_owned())
        );
        assert_eq!(
            open(""),
            Err("open sink \"\": open : no such file or directory".to_owned())
        );
        let silent =
            Outputs::open(&["stdout".to_owned(), "/dev/null".to_owned()], None).expect("silence");
        assert!(silent.outputs.is_empty());
        let once = Outputs::open(&["stderr".to_owned(), "stderr".to_owned()], None)
            .expect("standard error");
        assert_eq!(once.outputs.len(), 1);
    }
}
