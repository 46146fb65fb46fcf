//! Relays connections on loopback and delays their bytes, as a long cable does.
//!
//! It needs neither root nor the kernel's netem. TCP itself does not see the delay, so its windows and
//! handshakes are as fast as without it.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

/// Reads that are on their way in one direction, and the bytes of each.
const CHUNKS_MAX: usize = 1_024;
const CHUNK_BYTES_MAX: usize = 64 * 1024;

/// A listener that relays to another port, until it is dropped.
pub(super) struct Relay {
    pub(super) port: u16,
    is_wanted: Option<Arc<()>>,
}

impl Relay {
    /// Relays from a free port to `target`.
    pub(super) fn start(target: u16, round_trip: Duration) -> io::Result<Relay> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let (port, is_wanted) = (listener.local_addr()?.port(), Arc::new(()));
        let owner = Arc::downgrade(&is_wanted);
        thread::spawn(move || {
            let accepted = listener.incoming().take_while(|_| owner.strong_count() > 0);
            for near in accepted.flatten() {
                // The caller sees its connection closed while the target is down.
                let _ = connect(near, target, round_trip / 2);
            }
        });
        let is_wanted = Some(is_wanted);
        Ok(Relay { port, is_wanted })
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        drop(self.is_wanted.take());
        // This wakes the listener's thread.
        let _ = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port));
    }
}

fn connect(near: TcpStream, target: u16, delay: Duration) -> io::Result<()> {
    let far = TcpStream::connect((Ipv4Addr::LOCALHOST, target))?;
    pass(near.try_clone()?, far.try_clone()?, delay)?;
    pass(far, near, delay)
}

/// Passes bytes on in one direction. Reading goes on while earlier ones wait.
fn pass(mut from: TcpStream, mut to: TcpStream, delay: Duration) -> io::Result<()> {
    to.set_nodelay(true)?;
    let (sender, chunks) = mpsc::sync_channel(CHUNKS_MAX);
    thread::spawn(move || {
        let mut buffer = vec![0; CHUNK_BYTES_MAX];
        while let Ok(len @ 1..) = from.read(&mut buffer) {
            let chunk = (Instant::now(), buffer[..len].to_vec());
            if sender.send(chunk).is_err() {
                break;
            }
        }
    });
    thread::spawn(move || {
        // Either end may close first.
        let _ = chunks.into_iter().try_for_each(|(read_at, bytes)| {
            thread::sleep(delay.saturating_sub(read_at.elapsed()));
            to.write_all(&bytes)
        });
        let _ = to.shutdown(Shutdown::Write);
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_echo_comes_whole_and_not_before_a_round_trip() {
        let round_trip = Duration::from_millis(100);
        let echo = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let relay = Relay::start(echo.local_addr().unwrap().port(), round_trip).unwrap();
        let begin = Instant::now();
        let mut client = TcpStream::connect((Ipv4Addr::LOCALHOST, relay.port)).unwrap();
        let sent = "abc".repeat(CHUNK_BYTES_MAX);
        client.write_all(sent.as_bytes()).unwrap();
        client.shutdown(Shutdown::Write).unwrap();
        let (server, _) = echo.accept().unwrap();
        io::copy(&mut &server, &mut &server).unwrap();
        drop(server);
        assert_eq!(io::read_to_string(client).unwrap(), sent);
        assert!(begin.elapsed() >= round_trip);
    }
}
