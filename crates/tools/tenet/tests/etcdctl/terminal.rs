//! A terminal that a program has as its standard input, and the test types into.

use std::fs::File;
use std::io::{Result, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, tcgetattr};

pub(crate) struct Terminal {
    /// The side of the test.
    here: File,
    /// The side of the program, which stays open here, so that its settings can be read when the
    /// program has ended.
    there: File,
}

impl Terminal {
    pub(crate) fn open() -> Result<Terminal> {
        let here = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
        grantpt(&here)?;
        unlockpt(&here)?;
        let name = ptsname(&here, Vec::new())?;
        let name = name.to_string_lossy().into_owned();
        let there = File::options().read(true).write(true).open(name)?;
        Ok(Terminal {
            here: here.into(),
            there,
        })
    }

    /// A command that runs a program in a session with this terminal, so that keys send signals.
    pub(crate) fn command(&self, program: &Path) -> Result<Command> {
        let mut command = Command::new("setsid");
        command.arg("--ctty").arg(program);
        command.stdin(Stdio::from(self.there.try_clone()?));
        Ok(command)
    }

    pub(crate) fn write(&mut self, text: &str) -> Result<()> {
        self.here.write_all(text.as_bytes())
    }

    /// Whether the terminal shows what is typed.
    pub(crate) fn has_echo(&self) -> bool {
        tcgetattr(&self.there).is_ok_and(|settings| settings.local_modes.contains(LocalModes::ECHO))
    }
}
