//! Defines all RPCs: their types, their policy, and the steps around a call.
//!
//! A transport turns bytes into a typed request and a [`Call`], and passes both to the [`Front`],
//! which admits the call, runs it on a [`Backend`] and records its result. Parts of the server that
//! act for a client, such as the lock service, make calls in the same way. The [`Method`]s are
//! generated from the .proto files. Each must have a row in [`policy`], or the crate does not
//! compile.
//!
//! This crate must not know sockets, framing or the member: a backend is this member or another
//! cluster.

mod activity;
mod audit;
mod backend;
mod budget;
mod call;
mod coordination;
mod front;
mod health;
mod insight;
pub mod json;
mod leader;
mod method;
pub mod metrics;
pub mod policy;
mod record;
pub mod reflection;
mod slow;
mod status;
mod steps;
mod token;
mod trace;

pub use audit::{Audit, AuditEvents};
pub use backend::{
    Answer, Backend, LongResponse, Messages, NextPiece, Opened, Pieces, WatchStream,
};
pub use budget::{Budget, Hold};
pub use call::{Call, Caller, Credentials, Origin, TraceContext};
pub use front::{Front, Options};
pub use leader::LeaderLoss;
pub use method::*;
pub use record::{AuditedWatches, Record};
pub use status::{Status, code_name};
pub use steps::{StepTimes, Steps};
pub use token::Token;
pub use trace::{SampledCall, TracedCall, Tracer};
