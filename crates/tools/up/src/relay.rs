//! Relays connections between members. If one end is cut off, existing connections are closed, and
//! so are new ones at once.

use std::net::Ipv4Addr;
use std::pin::pin;
use std::time::Duration;

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::place::Ports;

const ACCEPT_AGAIN: Duration = Duration::from_millis(100);

/// The state of a member, for the relays.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct End {
    /// The id of its process.
    pub(crate) pid: Option<u32>,
    /// Whether it is cut off from the others.
    pub(crate) is_cut: bool,
}

/// Relays connections to the member `to`. Never returns after the start.
pub(crate) async fn serve(
    listener: std::net::TcpListener,
    to: usize,
    ports: Ports,
    ends: watch::Receiver<Vec<End>>,
) -> std::io::Result<()> {
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    loop {
        match listener.accept().await {
            Ok((from, address)) => {
                tokio::spawn(carry(from, address.port(), to, ports, ends.clone()));
            }
            // Too many files are open, which is temporary.
            Err(_) => tokio::time::sleep(ACCEPT_AGAIN).await,
        }
    }
}

async fn carry(
    mut from: TcpStream,
    port: u16,
    to: usize,
    ports: Ports,
    mut ends: watch::Receiver<Vec<End>>,
) {
    if is_cut(port, to, ports, &mut ends).await {
        return;
    }
    let Ok(mut member) = TcpStream::connect((Ipv4Addr::LOCALHOST, ports.behind)).await else {
        return;
    };
    // Raft's messages are small and urgent. If this fails, they are only delayed.
    let _ = (from.set_nodelay(true), member.set_nodelay(true));
    let mut carried = pin!(copy_bidirectional(&mut from, &mut member));
    loop {
        tokio::select! {
            _ = &mut carried => return,
            Ok(()) = ends.changed() => {
                if is_cut(port, to, ports, &mut ends).await {
                    return;
                }
            }
        }
    }
}

/// Whether an end of the connection is cut off. The process at the other end is only looked up if
/// some member is.
async fn is_cut(port: u16, to: usize, ports: Ports, ends: &mut watch::Receiver<Vec<End>>) -> bool {
    let cut: Vec<u32> = {
        let ends = ends.borrow_and_update();
        if ends[to].is_cut {
            return true;
        }
        let cut = ends.iter().filter(|end| end.is_cut);
        cut.filter_map(|end| end.pid).collect()
    };
    if cut.is_empty() {
        return false;
    }
    let look_up = move || tenet_process::opener(port, ports.peer, &cut).is_some();
    // If the lookup fails, the connection counts as one of a member that is not cut off.
    tokio::task::spawn_blocking(look_up).await.unwrap_or(false)
}
