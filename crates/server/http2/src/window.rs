//! The flow control of what the peer sends.

/// The window of a stream or of the connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReceiveWindow {
    /// What the peer may still send.
    open_bytes: u32,
    /// What was consumed and not announced to the peer yet.
    released_bytes: u32,
}

impl ReceiveWindow {
    pub(crate) fn new(open_bytes: u32) -> ReceiveWindow {
        ReceiveWindow {
            open_bytes,
            released_bytes: 0,
        }
    }

    /// Counts received bytes. Returns false if they exceed the window.
    #[must_use]
    pub(crate) fn receive(&mut self, bytes: usize) -> bool {
        let fits = bytes <= self.open_bytes as usize;
        if fits {
            self.open_bytes -= bytes as u32;
        }
        fits
    }

    /// Counts received bytes as consumed. Returns the increment of a WINDOW_UPDATE frame if one is
    /// due. That depends on what the peer has left, not on the size of the window, so that bytes
    /// which nobody consumes cannot hold back the rest.
    #[must_use]
    pub(crate) fn release(&mut self, bytes: usize) -> Option<u32> {
        self.released_bytes += bytes as u32;
        if self.released_bytes <= self.open_bytes / 2 {
            return None;
        }
        self.open_bytes += self.released_bytes;
        Some(std::mem::take(&mut self.released_bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn updates_are_rare_unless_the_window_is_nearly_used_up() {
        let mut window = ReceiveWindow::new(900);
        assert!(window.receive(300));
        assert_eq!(window.release(300), None);
        assert!(window.receive(1));
        assert_eq!(window.release(1), Some(301));
        assert!(window.receive(900) && !window.receive(1));
        assert_eq!(window.release(0), None);
        assert_eq!(window.release(1), Some(1));
    }
}
