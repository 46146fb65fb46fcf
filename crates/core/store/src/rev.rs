//! The revision of a record, which is also its address.

use std::fmt;

/// A main revision and the number of the change within it. Ordered as the changes happened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Rev {
    /// The main revision, shared by all changes of a transaction.
    pub main: i64,
    /// The number of the change within the transaction, from zero.
    pub sub: u32,
}

impl Rev {
    /// Below every record.
    pub const MIN: Rev = Rev { main: 0, sub: 0 };
    /// Above every record.
    pub const MAX: Rev = Rev {
        main: i64::MAX,
        sub: u32::MAX,
    };

    /// The revision (`main`, `sub`).
    #[must_use]
    #[inline]
    pub const fn new(main: i64, sub: u32) -> Rev {
        Rev { main, sub }
    }
}

impl fmt::Display for Rev {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.main, self.sub)
    }
}
