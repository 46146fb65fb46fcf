//! The settings of a core, fixed when it is created.
//!
//! Sizes and counts limit the core's own queues; `u64::MAX` or `usize::MAX` means no limit. This
//! module does not know time: the driver decides how long a tick is.

use tenet_base::limits::RAFT_INFLIGHT_MAX;
use tenet_base::sizes::RAFT_MESSAGE_BYTES_MAX;
use tenet_base::{Index, MemberId};

use crate::bugs::KnownBug;
use crate::error::ConfigError;

/// The settings of one [`Raft`](crate::Raft).
#[derive(Clone, Debug)]
pub struct Config {
    /// This member.
    pub id: MemberId,
    /// Minimum number of ticks without a message from a leader after which a follower campaigns.
    /// The actual number is drawn each time from `election_ticks .. 2 * election_ticks`.
    pub election_ticks: u32,
    /// Ticks between the heartbeats of a leader.
    pub heartbeat_ticks: u32,
    /// Maximum encoded bytes of entries in one append message, which has at least one entry. Zero
    /// means one entry per message.
    pub max_message_bytes: u64,
    /// Maximum encoded bytes of committed entries that are returned but not yet
    /// [applied](crate::Raft::apply_done). At least one entry is always returned.
    pub max_committed_bytes_per_output: u64,
    /// Maximum number of append messages in flight to one follower.
    pub max_inflight_messages: usize,
    /// Maximum bytes of entries in flight to one follower.
    pub max_inflight_bytes: u64,
    /// Maximum uncommitted bytes of proposed data before a leader rejects proposals. If nothing is
    /// uncommitted, a proposal of any size is accepted.
    pub max_uncommitted_bytes: u64,
    /// Whether to hold a pre-election before a campaign, so that a returning member does not
    /// disturb a leader (Raft thesis 9.6).
    pub pre_vote: bool,
    /// Whether a leader steps down if it has not heard from a quorum for an election timeout, and a
    /// follower with a leader ignores vote requests (thesis 4.2.3 and 6.2).
    pub check_quorum: bool,
    /// Whether a follower drops proposals instead of forwarding them to the leader.
    pub disable_proposal_forwarding: bool,
    /// Whether to accept configuration changes that look invalid in the current configuration. Only
    /// for drivers that check them themselves: a change that cannot be applied stops the member.
    pub disable_conf_change_validation: bool,
    /// Whether a leader that is removed or made a learner steps down when it applies the change.
    pub step_down_on_removal: bool,
    /// The last entry that the state machine has applied; earlier entries are not returned again.
    pub applied: Index,
    /// Seeds the election jitter, together with `id`.
    pub seed: u64,
    /// A known bug to enable, so that tests can find it.
    #[cfg(feature = "instrumented")]
    pub bug: Option<KnownBug>,
}

impl Config {
    /// etcd's settings for the member `id`.
    #[must_use]
    pub fn new(id: MemberId) -> Self {
        Config {
            id,
            election_ticks: 10,
            heartbeat_ticks: 1,
            max_message_bytes: RAFT_MESSAGE_BYTES_MAX,
            max_committed_bytes_per_output: RAFT_MESSAGE_BYTES_MAX,
            max_inflight_messages: RAFT_INFLIGHT_MAX,
            max_inflight_bytes: u64::MAX,
            max_uncommitted_bytes: u64::MAX,
            pre_vote: true,
            check_quorum: true,
            disable_proposal_forwarding: false,
            disable_conf_change_validation: false,
            step_down_on_removal: false,
            applied: Index::ZERO,
            seed: 0,
            #[cfg(feature = "instrumented")]
            bug: None,
        }
    }

    #[cfg(feature = "instrumented")]
    pub(crate) fn has_bug(&self, bug: KnownBug) -> bool {
        self.bug == Some(bug)
    }

    #[cfg(not(feature = "instrumented"))]
    #[inline(always)]
    pub(crate) fn has_bug(&self, _bug: KnownBug) -> bool {
        false
    }

    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        if self.id.is_zero() || self.id >= crate::APPLY_THREAD {
            return Err(ConfigError::ReservedId(self.id));
        }
        if self.heartbeat_ticks == 0 || self.election_ticks <= self.heartbeat_ticks {
            return Err(ConfigError::Ticks {
                election: self.election_ticks,
                heartbeat: self.heartbeat_ticks,
            });
        }
        if self.max_inflight_messages == 0 {
            return Err(ConfigError::NoInflight);
        }
        if self.max_inflight_bytes < self.max_message_bytes {
            return Err(ConfigError::InflightBytes {
                inflight: self.max_inflight_bytes,
                message: self.max_message_bytes,
            });
        }
        if self.max_committed_bytes_per_output == 0 {
            return Err(ConfigError::NoCommittedBytes);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_cannot_work_are_refused() {
        let good = Config::new(MemberId(1));
        assert_eq!(good.check(), Ok(()));
        let bad = [
            Config {
                id: MemberId(0),
                ..good.clone()
            },
            Config {
                id: MemberId(u64::MAX),
                ..good.clone()
            },
            Config {
                heartbeat_ticks: 0,
                ..good.clone()
            },
            Config {
                heartbeat_ticks: 10,
                ..good.clone()
            },
            Config {
                max_inflight_messages: 0,
                ..good.clone()
            },
            Config {
                max_inflight_bytes: 1,
                ..good.clone()
            },
            Config {
                max_committed_bytes_per_output: 0,
                ..good.clone()
            },
        ];
        for config in bad {
            assert!(config.check().is_err(), "{config:?}");
        }
    }
}
