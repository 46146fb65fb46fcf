//! The Raft lab, which runs a cluster from a size, a seed and timed actions and returns a trace of
//! all events.
//!
//! It runs the consensus core of the server, driven as the server drives it. Only ticks, network,
//! disks and clients are simulated, in virtual time. Election timeouts are etcd's; messages and
//! disks are slower than in a data center, so that the page can show them. A run is a pure function
//! of its [`Input`], so users can rewind it, branch it and share it as a link, and the page, the
//! command line and the tests get the same trace.
//!
//! Nothing here reads a clock, a file or a socket. [`Input::parse`] validates everything from
//! outside; any input that it accepts can be run.

mod entry;
mod input;
mod recorder;
mod replay;
mod tell;
mod trace;
mod view;
mod words;
mod world;

pub use input::{
    Action, DiskState, Input, LinkState, MEMBERS_MAX, Refusal, Replay, Session, Start, Timed,
};
pub use trace::{
    Cell, CellKind, Change, ClientOp, Condition, Event, Flight, Link, LogChange, NodeState,
    Outcome, Place, Progress, Role, Sealed, Sending, State, Timer, Trace, Vitals, VitalsChange,
};

/// Runs an input.
#[must_use]
pub fn run(input: &Input) -> Trace {
    match input {
        Input::Session(session) => world::run(session),
        Input::Replay { world } => replay::run(*world),
    }
}
