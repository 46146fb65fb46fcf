//! Checkers of the properties that every run must have, whatever faults it had.
//!
//! [`raft`] checks the internal state of members, [`history`] the requests and responses of their
//! clients. The checkers are pure. They know the messages and entries of `proto` and nothing of the
//! code under test, so that a mistake there is not repeated here.

pub mod history;
pub mod raft;
