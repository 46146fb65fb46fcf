//! The consensus core: etcd's raft as a pure function of its inputs.
//!
//! [`Raft`] is one member. Its inputs are ticks, messages, proposals and finished work; its outputs
//! are what to send, store and apply. It does no I/O, reads no clock and starts no thread. So the
//! server, the simulator and the lab run the same code, and a run depends only on its inputs and
//! [`Config::seed`].
//!
//! # Duties of the caller
//!
//! 1. **Do all work.** While [`has_output`](Raft::has_output), call
//!    [`take_output`](Raft::take_output) and do everything in it. Further outputs may be taken
//!    while earlier work is in progress.
//! 2. **Write in order.** [`Append`]s are written in the order in which they were returned. Each is
//!    written in this order: the snapshot, which replaces the whole log; the entries, which replace
//!    everything from the first of them on; the hard state. Several appends may share a sync.
//! 3. **Durable means durable.** When an append and all earlier ones are on disk (synced, if any of
//!    them has [`must_sync`](Append::must_sync)) and the [`LogStore`] can read its entries, send
//!    its [`responses`](Append::responses) and pass its receipt to
//!    [`append_done`](Raft::append_done). Not before: if a crash undoes an acknowledgement or a
//!    vote, acknowledged data can be lost. After a failed write or sync: never. With a
//!    [`MemoryLog`], [`append_done_and_store`](Raft::append_done_and_store) stores the entries too.
//! 4. **Snapshots.** An append with a snapshot is done when the snapshot has durably replaced both
//!    the log and the state machine.
//! 5. **Apply in order.** Apply [`committed`](Output::committed) entries in order, after the
//!    snapshots returned before them, and report them with [`apply_done`](Raft::apply_done).
//! 6. **Configuration changes** among them are decoded and passed to
//!    [`apply_conf_change`](Raft::apply_conf_change) before they are reported as applied; the
//!    returned configuration is stored with the state machine. If the state machine rejects a
//!    change, it is not passed on, or with its member ids zeroed. All members must reject the same
//!    changes.
//! 7. **Messages** may be lost, repeated, delayed and reordered, but not altered, and not kept when
//!    a member's disk is wiped. A repeated proposal is appended as often as it arrives. Report
//!    failed deliveries with [`report_unreachable`](Raft::report_unreachable) and the end of
//!    sending a snapshot with [`report_snapshot`](Raft::report_snapshot).
//! 8. **Start.** The store's hard state, its entries and [`Config::applied`] are what was durable.
//!    The first members of a new cluster call [`bootstrap`](Raft::bootstrap); later members start
//!    with an empty log.
//! 9. **One disk, one id.** A member that has lost all or part of its disk must not return with the
//!    same id: it could vote twice in a term, or help to lose what it had acknowledged.
//! 10. **Compaction.** The store drops only applied entries, and can then return a snapshot that
//!     covers them. The snapshot is best taken when it is requested: a member rejects one whose
//!     configuration does not include it, so a new member needs one from after it was added. The
//!     store always knows the term of the index before its first entry.
//! 11. **A hung disk** is reported with [`disk_stalled`](Raft::disk_stalled), after a failed
//!     attempt to transfer leadership to [`best_transferee`](Raft::best_transferee), and its
//!     recovery with [`disk_recovered`](Raft::disk_recovered). A [`DiskWatch`] does this, unless
//!     the others are no faster.
//! 12. **Ticks** come at an even rate. Safety does not depend on it.
//!
//! # Differences from etcd's core
//!
//! Members of both kinds work together, with etcd's messages in etcd's meaning. The differences
//! are:
//!
//! - Vote requests wait until the vote and the end of the log are durable
//!   (`testdata/vote_request_before_vote.txt` shows why).
//! - Sole voters serve no reads before the first commit of their term either. If a leader was
//!   removed from a configuration and one voter is left, it confirms reads with that voter.
//! - There are no lease-based reads, which would depend on clocks. etcd's server does not use them either.
//! - The configuration of a snapshot takes effect with the state machine, since earlier changes may
//!   still be on their way there.
//! - Messages that contradict committed entries, or commit entries that are missing here, are
//!   errors.
//!
//! One limitation is shared: if a leader applies its own removal and stops before the others know
//! that it is committed, they may need its vote, which it does not grant because its log is longer.
//! So transfer leadership before removing a leader.
//!
//! Errors report the mistakes of others; panics report violated invariants of the core or of its
//! driver, after which the member must stop.

#[cfg(all(feature = "instrumented", not(debug_assertions)))]
compile_error!("known bugs are not for releases: build without the feature `instrumented`");

pub mod adapter;
#[cfg_attr(
    not(feature = "instrumented"),
    expect(unreachable_pub, reason = "exported with the feature only")
)]
mod bugs;
pub mod confchange;
mod config;
pub mod describe;
mod disk_watch;
mod election;
mod error;
mod follower;
mod leader;
mod log;
#[cfg_attr(
    not(feature = "instrumented"),
    expect(unreachable_pub, reason = "exported with the feature only")
)]
mod marks;
mod output;
mod propose;
pub mod quorum;
mod raft;
mod read_index;
mod size;
mod step;
mod store;
pub mod tracker;
mod transfer;

use tenet_base::MemberId;

#[cfg(feature = "instrumented")]
pub use bugs::KnownBug;
pub use config::Config;
pub use disk_watch::{DiskNews, DiskWatch};
pub use error::{
    BootstrapError, ConfChangeError, ConfChangeRefusal, ConfigError, LogError, ProposeError,
    StepError,
};
#[cfg(feature = "instrumented")]
pub use marks::{Mark, marks};
pub use output::{Append, AppendDone, Output, ReadState, SoftState};
pub use propose::{ConfChangeProposal, Proposed};
pub use raft::{Raft, Role, Status};
pub use size::entry_size;
pub use store::{LogStore, MemoryLog};

/// The receiver of log work in the form of messages; no member has this id.
pub const APPEND_THREAD: MemberId = MemberId(u64::MAX);
/// The receiver of state machine work in the form of messages; no member has this id.
pub const APPLY_THREAD: MemberId = MemberId(u64::MAX - 1);
