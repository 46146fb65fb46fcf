//! Finds the process behind a TCP connection or port of this machine, in Linux's `/proc`.

use std::fs;

/// States of sockets in the kernel's tables.
const ESTABLISHED: &str = "01";
const LISTENING: &str = "0A";

/// The process, out of some, that opened the connection from one local port to another.
#[must_use]
pub fn opener(from: u16, to: u16, among: &[u32]) -> Option<u32> {
    let inode = socket(|local, remote, state| (local, remote, state) == (from, to, ESTABLISHED))?;
    among.iter().copied().find(|pid| holds(*pid, &inode))
}

/// The name and id of the process that listens on a port. Processes of other users are not found.
#[must_use]
pub fn listener(port: u16) -> Option<String> {
    let inode = socket(|local, _, state| (local, state) == (port, LISTENING))?;
    let processes = fs::read_dir("/proc").ok()?.flatten();
    let mut pids = processes.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let pid = pids.find(|pid| holds(*pid, &inode))?;
    let name = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    Some(format!("{} (pid {pid})", name.trim()))
}

fn socket(is_it: impl Fn(u16, u16, &str) -> bool) -> Option<String> {
    ["/proc/net/tcp", "/proc/net/tcp6"]
        .into_iter()
        .find_map(|path| find(&fs::read_to_string(path).ok()?, &is_it))
}

/// The inode of the first matching socket in a table.
fn find(table: &str, is_it: impl Fn(u16, u16, &str) -> bool) -> Option<String> {
    let port = |address: &str| u16::from_str_radix(address.rsplit_once(':')?.1, 16).ok();
    table.lines().skip(1).find_map(|line| {
        let mut fields = line.split_whitespace().skip(1);
        let (local, remote) = (port(fields.next()?)?, port(fields.next()?)?);
        let found = is_it(local, remote, fields.next()?);
        found.then(|| fields.nth(5).map(str::to_owned))?
    })
}

fn holds(pid: u32, inode: &str) -> bool {
    let wanted = format!("socket:[{inode}]");
    let Ok(files) = fs::read_dir(format!("/proc/{pid}/fd")) else {
        return false;
    };
    let links = files.flatten().map(|file| fs::read_link(file.path()));
    links.flatten().any(|link| link.as_os_str() == &*wanted)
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
