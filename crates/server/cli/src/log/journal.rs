//! Writes to the journal of systemd, in its own protocol.

use std::io;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

use super::Level;

/// Where journald listens.
pub(super) const SOCKET: &str = "/run/systemd/journal/socket";

/// A connection to journald.
#[derive(Debug)]
pub(super) struct Journal(UnixDatagram);

impl Journal {
    pub(super) fn open(socket: &Path) -> io::Result<Journal> {
        let connection = UnixDatagram::unbound()?;
        connection.connect(socket)?;
        Ok(Journal(connection))
    }

    /// Sends a line. One that is too long for a datagram is an error.
    pub(super) fn send(&self, level: Level, line: &str) -> io::Result<()> {
        let mut entry = Vec::with_capacity(line.len() + 64);
        push(&mut entry, "PRIORITY", priority(level));
        push(&mut entry, "SYSLOG_IDENTIFIER", "tenet");
        push(&mut entry, "MESSAGE", line.trim_end_matches('\n'));
        self.0.send(&entry).map(|_| ())
    }
}

/// Appends a field in the form that any text may have: with its length.
fn push(entry: &mut Vec<u8>, name: &str, value: &str) {
    entry.extend(name.as_bytes());
    entry.push(b'\n');
    entry.extend((value.len() as u64).to_le_bytes());
    entry.extend(value.as_bytes());
    entry.push(b'\n');
}

/// The priority in the numbers of syslog, as etcd chooses it.
fn priority(level: Level) -> &'static str {
    match level {
        Level::Debug => "7",
        Level::Info => "6",
        Level::Warn => "4",
        Level::Error => "3",
        Level::Dpanic | Level::Panic | Level::Fatal => "2",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_arrives_with_its_priority() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("socket");
        let journald = UnixDatagram::bind(&path).expect("a socket");
        let journal = Journal::open(&path).expect("connected");
        journal.send(Level::Warn, "two\nlines\n").expect("sent");
        let mut entry = [0; 200];
        let len = journald.recv(&mut entry).expect("received");
        let expected = b"PRIORITY\n\x01\0\0\0\0\0\0\x004\n\
                         SYSLOG_IDENTIFIER\n\x05\0\0\0\0\0\0\0tenet\n\
                         MESSAGE\n\x09\0\0\0\0\0\0\0two\nlines\n";
        assert_eq!(&entry[..len], expected);
    }
}
