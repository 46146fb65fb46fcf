//! Reads passwords from standard input: hidden behind a question, or as the first word.
//!
//! Invariant: the terminal shows what is typed again when the program goes on or ends, also when a
//! signal ends it.

use std::io::{self, BufRead as _, IsTerminal as _, Write as _};

use nix::sys::signal::{SigSet, SigmaskHow, Signal, kill};
use nix::unistd::Pid;
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};

use crate::failure::{Exit, Failure};

/// Asks for a password, and reads a line without spaces around it. If standard input is no
/// terminal, the line is read all the same.
pub(crate) fn password(question: &str) -> Result<String, Failure> {
    let mut out = io::stdout();
    out.write_all(question.as_bytes())
        .and_then(|()| out.flush())
        .map_err(Failure::of_output)?;
    let line = if io::stdin().is_terminal() {
        hidden_line()
    } else {
        line().map(Some)
    };
    if !matches!(line, Ok(None)) {
        out.write_all(b"\n").map_err(Failure::of_output)?;
    }
    match line {
        Ok(Some(line)) => Ok(line.trim().to_owned()),
        Ok(None) => Err(Failure::silent(Exit::Signal)),
        Err(error) => {
            let text = format!("failed during password entry: {error}");
            Err(Failure::new(Exit::Error, text))
        }
    }
}

/// Asks for the new password of a user, twice.
pub(crate) fn new_password(user: &str) -> Result<String, Failure> {
    let bad = |text: &str| Failure::new(Exit::BadArgs, text);
    let first = password(&format!("Password of {user}: "))?;
    if first.is_empty() {
        return Err(bad("empty password"));
    }
    let again = format!("Type password of {user} again for confirmation: ");
    if first != password(&again)? {
        return Err(bad("given passwords are different"));
    }
    Ok(first)
}

/// The first word of the next line; empty if there is none.
pub(crate) fn word() -> String {
    let mut line = Vec::new();
    // As in etcdctl, what cannot be read is an empty password.
    let _ = io::stdin().lock().read_until(b'\n', &mut line);
    let line = String::from_utf8_lossy(&line);
    line.split_whitespace().next().unwrap_or("").to_owned()
}

fn line() -> io::Result<String> {
    let mut line = String::new();
    io::stdin().lock().read_line(&mut line)?;
    Ok(line)
}

/// Reads a line from the terminal without echo. Returns `None` if a signal came instead.
fn hidden_line() -> io::Result<Option<String>> {
    // Dropped last: a signal that comes later finds the terminal as it was.
    let signals = HeldSignals::hold()?;
    let _shown = Shown::hide()?;
    // Nothing interrupts a read, so another thread does it, and sends a signal as well.
    let reader = std::thread::spawn(|| {
        let line = line();
        kill(Pid::this(), LINE_READ)?;
        line
    });
    if signals.held.wait()? != LINE_READ {
        return Ok(None);
    }
    let line = reader.join();
    line.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        .map(Some)
}

/// Does nothing to a process that does not wait for it.
const LINE_READ: Signal = Signal::SIGURG;

/// The signals that end the program, and the one above. They wait until this is dropped.
struct HeldSignals {
    held: SigSet,
    before: SigSet,
}

impl HeldSignals {
    fn hold() -> io::Result<HeldSignals> {
        let signals = [
            Signal::SIGHUP,
            Signal::SIGINT,
            Signal::SIGQUIT,
            Signal::SIGTERM,
            LINE_READ,
        ];
        let held: SigSet = signals.into_iter().collect();
        let before = held.thread_swap_mask(SigmaskHow::SIG_BLOCK)?;
        Ok(HeldSignals { held, before })
    }
}

impl Drop for HeldSignals {
    fn drop(&mut self) {
        // `drop` cannot return an error.
        let _ = self.before.thread_set_mask();
    }
}

/// The terminal's settings with echo, which are restored when this is dropped.
struct Shown(Termios);

impl Shown {
    fn hide() -> rustix::io::Result<Shown> {
        let before = tcgetattr(io::stdin())?;
        let mut hidden = before.clone();
        hidden.local_modes.remove(LocalModes::ECHO);
        tcsetattr(io::stdin(), OptionalActions::Now, &hidden)?;
        Ok(Shown(before))
    }
}

impl Drop for Shown {
    fn drop(&mut self) {
        // `drop` cannot return an error.
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.0);
    }
}
