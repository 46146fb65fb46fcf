//! Finds the process behind a TCP connection or port of this machine.

use procfs::net::{TcpNetEntry, TcpState, tcp, tcp6};
use procfs::process::{FDTarget, Process, all_processes};

/// The process, out of some, that opened the connection from one local port to another.
#[must_use]
pub fn opener(from: u16, to: u16, among: &[u32]) -> Option<u32> {
    let socket =
        sockets(from, TcpState::Established).find(|one| one.remote_address.port() == to)?;
    let is_opener = |pid: &u32| Process::new(pid.cast_signed()).is_ok_and(|it| holds(&it, &socket));
    among.iter().copied().find(is_opener)
}

/// The name and id of the process that listens on a port. Processes of other users are not found.
#[must_use]
pub fn listener(port: u16) -> Option<String> {
    let socket = sockets(port, TcpState::Listen).next()?;
    let mut processes = all_processes().ok()?.flatten();
    let process = processes.find(|process| holds(process, &socket))?;
    let name = process.stat().map(|stat| stat.comm).unwrap_or_default();
    Some(format!("{} (pid {})", name.trim(), process.pid))
}

/// The sockets of both address families with this local port and state.
fn sockets(port: u16, state: TcpState) -> impl Iterator<Item = TcpNetEntry> {
    let all = [tcp, tcp6].into_iter().flat_map(|read| read()).flatten();
    all.filter(move |socket| socket.local_address.port() == port && socket.state == state)
}

fn holds(process: &Process, socket: &TcpNetEntry) -> bool {
    let mut files = process.fd().into_iter().flatten().flatten();
    files.any(|file| matches!(file.target, FDTarget::Socket(inode) if inode == socket.inode))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn the_processes_at_both_ends_are_found() {
        let here = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = here.local_addr().unwrap().port();
        let calling = TcpStream::connect(("127.0.0.1", port)).unwrap();
        let from = calling.local_addr().unwrap().port();
        let own = std::process::id();
        assert_eq!(opener(from, port, &[1, own]), Some(own));
        assert_eq!(opener(from, port, &[]), None);
        assert_eq!(opener(port, 1, &[own]), None);
        let name = listener(port).unwrap();
        assert!(name.ends_with(&format!("(pid {own})")), "{name}");
    }
}
