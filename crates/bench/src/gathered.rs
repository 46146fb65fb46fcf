//! A socket that gathers the requests of all ready tasks into one write, as the gRPC library of Go does.
//!
//! `h2` flushes after each message of 256 bytes or more. A system call for each put would take half of
//! the generator's time, and the generator would set the rate. So a flush only wakes the task of the
//! connection, and the bytes leave when that reads, which it does first whenever it runs.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, BufWriter, ReadBuf};

/// That of Go's library.
const BUFFER_BYTES: usize = 32 * 1024;

/// A socket whose flushes are put off until the next read.
pub(crate) struct Gathered<S> {
    socket: BufWriter<S>,
    is_written_since_flush: bool,
    is_flush_due: bool,
}

impl<S: AsyncWrite> Gathered<S> {
    pub(crate) fn new(socket: S) -> Self {
        Gathered {
            socket: BufWriter::with_capacity(BUFFER_BYTES, socket),
            is_written_since_flush: false,
            is_flush_due: false,
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Gathered<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.is_flush_due {
            self.is_flush_due = Pin::new(&mut self.socket).poll_flush(cx)?.is_pending();
        }
        Pin::new(&mut self.socket).poll_read(cx, buf)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Gathered<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.is_written_since_flush = true;
        Pin::new(&mut self.socket).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if std::mem::take(&mut self.is_written_since_flush) {
            self.is_flush_due = true;
            cx.waker().wake_by_ref();
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}
