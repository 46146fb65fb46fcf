//! An encoded message whose end is shared with other messages.

use bytes::Bytes;

/// An encoded message in two parts, which follow each other on the wire.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parted {
    /// What only this message has.
    pub own: Bytes,
    /// What others have too; empty if there is no such part.
    pub shared: Bytes,
}

impl Parted {
    /// The length of the message.
    #[must_use]
    pub fn len_bytes(&self) -> usize {
        self.own.len() + self.shared.len()
    }
}

impl From<Bytes> for Parted {
    fn from(own: Bytes) -> Parted {
        Parted {
            own,
            shared: Bytes::new(),
        }
    }
}

impl From<Parted> for Bytes {
    fn from(Parted { own, shared }: Parted) -> Bytes {
        match shared.is_empty() {
            true => own,
            false => [own, shared].concat().into(),
        }
    }
}
