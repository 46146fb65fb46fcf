//! Prints sentences, and on a terminal a table below them, which is updated in place.

use std::fmt::Write as _;
use std::io::{self, IsTerminal as _, Write as _};

use rustix::process::getpgrp;
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcgetpgrp, tcsetattr};

use crate::cluster::{Life, Member};
use crate::command::{Keys, WORDS};
use crate::status::Report;

/// Terminal sequences.
const GREEN: &str = "\x1b[32m";
const YELLOW: &str = "\x1b[33m";
const RED: &str = "\x1b[31m";
const FAINT: &str = "\x1b[2m";
const PLAIN: &str = "\x1b[0m";
const WRAP_OFF: &str = "\x1b[?7l";
const WRAP_ON: &str = "\x1b[?7h";

/// The output, with or without a terminal.
#[derive(Debug, Default)]
pub(crate) struct Screen {
    /// The original settings of the terminal, if this program controls one.
    before: Option<Termios>,
    /// The table that is shown now.
    drawn: String,
}

impl Screen {
    /// Opens the terminal, if there is one. Keys are then read at once and without echo.
    pub(crate) fn open() -> Screen {
        let stdin = io::stdin();
        // Changing the terminal from the background would stop this program.
        let in_background = tcgetpgrp(&stdin).is_ok_and(|group| group != getpgrp());
        let is_ours = stdin.is_terminal() && io::stdout().is_terminal() && !in_background;
        let before = if is_ours {
            tcgetattr(&stdin).ok()
        } else {
            None
        };
        if let Some(before) = &before {
            let mut settings = before.clone();
            settings.local_modes -= LocalModes::ICANON | LocalModes::ECHO;
            // If this fails, keys are only read at the end of a line.
            let _ = tcsetattr(&stdin, OptionalActions::Now, &settings);
        }
        Screen {
            before,
            drawn: String::new(),
        }
    }

    /// Whether there is a table, and keys instead of lines.
    pub(crate) fn is_live(&self) -> bool {
        self.before.is_some()
    }

    /// Prints lines above the table.
    pub(crate) fn say(&mut self, lines: &[String]) {
        if lines.is_empty() {
            return;
        }
        let table = self.erase();
        write(&format!("{table}{}\n", lines.join("\n")));
    }

    /// Updates the table.
    pub(crate) fn draw(&mut self, members: &[Member], reports: &[Option<Report>], keys: &Keys) {
        if !self.is_live() {
            return;
        }
        let table = table(members, reports, keys);
        if table != self.drawn {
            write(&format!("{}{WRAP_OFF}{table}{WRAP_ON}", self.erase()));
            self.drawn = table;
        }
    }

    /// The terminal sequence that removes the table.
    fn erase(&mut self) -> String {
        match std::mem::take(&mut self.drawn).lines().count() {
            0 => String::new(),
            lines => format!("\x1b[{lines}A\x1b[J"),
        }
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        if let Some(before) = &self.before {
            let _ = tcsetattr(io::stdin(), OptionalActions::Now, before);
        }
    }
}

/// Errors are ignored, because the cluster also runs without a reader.
fn write(text: &str) {
    let mut out = io::stdout().lock();
    let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
}

fn table(members: &[Member], reports: &[Option<Report>], keys: &Keys) -> String {
    let newest = reports.iter().flatten().map(|report| report.applied).max();
    let mut text = format!(
        "\n  {FAINT}{:<8}{:<10}{:<10}{:>6}{:>10}{:>8}  clients{PLAIN}\n",
        "member", "state", "role", "term", "index", "lag"
    );
    for (member, report) in members.iter().zip(reports) {
        let (state, colour) = state(member);
        let _ = write!(text, "  {:<8}{colour}{state:<10}{PLAIN}", member.name);
        match report.filter(|_| member.life == Life::Runs) {
            Some(report) => {
                let role = match (report.leads(), report.leader) {
                    (true, _) => "leader",
                    (false, 0) => "no leader",
                    (false, _) => "follower",
                };
                let lag = newest.unwrap_or_default() - report.applied;
                let _ = write!(
                    text,
                    "{role:<10}{:>6}{:>10}{lag:>8}",
                    report.term, report.applied
                );
            }
            None => {
                let _ = write!(text, "{:<10}{:>6}{:>10}{:>8}", "-", "-", "-", "-");
            }
        }
        let _ = writeln!(text, "  127.0.0.1:{}", member.ports.client);
    }
    let _ = match keys.waiting() {
        Some(word) => writeln!(text, "\n  {word} which member? 1 to {}", members.len()),
        None => writeln!(
            text,
            "\n  {FAINT}{}: the first letter, then a member's number{PLAIN}",
            WORDS.join(", ")
        ),
    };
    text
}

fn state(member: &Member) -> (&'static str, &'static str) {
    match member.life {
        Life::Runs if member.is_cut => ("cut off", YELLOW),
        Life::Runs => ("up", GREEN),
        Life::Starts => ("starting", YELLOW),
        Life::Paused => ("paused", YELLOW),
        Life::Stops => ("stopping", YELLOW),
        Life::Ended => ("down", RED),
    }
}
