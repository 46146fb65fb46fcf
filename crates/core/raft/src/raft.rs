//! The state of one member and its role changes.
//!
//! Invariants: the term never decreases, and the vote in a term never changes once cast (both
//! asserted where they are set); a leader stays leader of its term until it leaves that term; the
//! state that only a leader needs (progress, reads, transfer) is reset with every role change. This
//! module must not know the meaning of messages: that is in `election`, `leader`, `follower` and
//! `read_index`.

use bytes::Bytes;
use prost::Message as _;
use tenet_base::world::SplitMix64;
use tenet_base::{Index, MemberId, Rng, Term};
use tenet_proto::raftpb::{
    ConfChange, ConfChangeType, Entry, EntryType, HardState, Message, MessageType,
};

use crate::bugs::KnownBug;
use crate::confchange;
use crate::config::Config;
use crate::error::{BootstrapError, ConfigError};
use crate::log::Log;
use crate::marks::{Mark, mark};
use crate::output::{ReadState, SoftState};
use crate::read_index::Reads;
use crate::store::{LogStore, MemoryLog};
use crate::tracker::{ProgressMap, Tracker};

/// The role of a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// It follows a leader, or waits for one.
    #[default]
    Follower,
    /// It asks whether others would vote for it.
    PreCandidate,
    /// It asks for votes.
    Candidate,
    /// It leads.
    Leader,
}

impl Role {
    /// The name that etcd prints.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Role::Follower => "StateFollower",
            Role::PreCandidate => "StatePreCandidate",
            Role::Candidate => "StateCandidate",
            Role::Leader => "StateLeader",
        }
    }
}

/// The consensus core of one member. See the [crate] for the duties of its driver.
#[derive(Debug)]
pub struct Raft<S: LogStore> {
    pub(crate) config: Config,
    pub(crate) log: Log<S>,
    term: Term,
    vote: MemberId,
    role: Role,
    pub(crate) leader: MemberId,
    pub(crate) tracker: Tracker,
    pub(crate) reads: Reads,
    /// Ticks since a leader's last quorum check, or since a follower heard from a leader.
    pub(crate) election_elapsed: u32,
    pub(crate) heartbeat_elapsed: u32,
    pub(crate) election_timeout: u32,
    rng: SplitMix64,
    /// Leader: the target of a leadership transfer, or zero.
    pub(crate) transferee: MemberId,
    /// Leader: the highest index that an unapplied configuration change can have.
    pub(crate) pending_conf_index: Index,
    /// Leader: bytes proposed in this term that are not known to be applied.
    pub(crate) uncommitted_bytes: u64,
    /// Whether the disk hangs, so that this member does not campaign.
    disk_stalled: bool,

    pub(crate) messages: Vec<Message>,
    pub(crate) after_append: Vec<Message>,
    pub(crate) read_states: Vec<ReadState>,
    pub(crate) prev_soft_state: SoftState,
    pub(crate) prev_hard_state: HardState,
    pub(crate) next_append: u64,
    pub(crate) next_done: u64,
}

impl<S: LogStore> Raft<S> {
    /// Creates a member from its stored state, as a follower.
    ///
    /// # Errors
    /// If the settings or the stored state are invalid.
    pub fn new(config: Config, store: S) -> Result<Self, ConfigError> {
        config.check()?;
        let (state, conf_state) = store.initial_state();
        let log = Log::new(
            store,
            Index(state.commit),
            config.applied,
            config.max_committed_bytes_per_output,
        )?;
        let (configuration, progress) = confchange::restore(
            &conf_state,
            log.last_index(),
            config.max_inflight_messages,
            config.max_inflight_bytes,
        )?;
        // Members started with the same seed must not draw the same timeouts.
        let rng = SplitMix64::new(config.seed ^ SplitMix64::new(config.id.get()).next_u64());
        let mut raft = Raft {
            reads: Reads::default(),
            config,
            log,
            term: Term(state.term),
            vote: state.vote(),
            role: Role::Follower,
            leader: MemberId::ZERO,
            tracker: Tracker::new(configuration, progress),
            election_elapsed: 0,
            heartbeat_elapsed: 0,
            election_timeout: 0,
            rng,
            transferee: MemberId::ZERO,
            pending_conf_index: Index::ZERO,
            uncommitted_bytes: 0,
            disk_stalled: false,
            messages: Vec::new(),
            after_append: Vec::new(),
            read_states: Vec::new(),
            prev_soft_state: SoftState {
                leader: MemberId::ZERO,
                role: Role::Follower,
            },
            prev_hard_state: HardState::default(),
            next_append: 0,
            next_done: 0,
        };
        raft.become_follower(raft.term, MemberId::ZERO);
        raft.prev_hard_state = raft.hard_state();
        Ok(raft)
    }

    /// Creates the first entries of a new cluster: one configuration change per member, in term 1
    /// and already committed, as in etcd. All first members create the same ones.
    ///
    /// # Errors
    /// If there are no members, or if the log is not empty.
    pub fn bootstrap(&mut self, members: &[(MemberId, Bytes)]) -> Result<(), BootstrapError> {
        if members.is_empty() {
            return Err(BootstrapError::NoMembers);
        }
        let last = self.log.last_index();
        if !last.is_zero() {
            return Err(BootstrapError::NotEmpty(last));
        }
        self.become_follower(Term(1), MemberId::ZERO);
        self.prev_hard_state = HardState::default();
        let changes: Vec<_> = members
            .iter()
            .map(|(id, context)| ConfChange {
                change_type: ConfChangeType::AddNode as i32,
                node_id: id.get(),
                context: context.clone(),
                ..ConfChange::default()
            })
            .collect();
        let entries = changes.iter().zip(1..).map(|(change, index)| Entry {
            entry_type: EntryType::ConfChange as i32,
            term: 1,
            index,
            data: change.encode_to_vec().into(),
        });
        self.log.append(Index(1), entries);
        self.log.commit_to(Index(members.len() as u64));
        // The state machine applies these changes again, without effect. Until then they allow the
        // member to campaign.
        for change in &changes {
            self.apply_conf_change(&confchange::as_v2(change))
                .expect("adding a voter to a configuration that is not joint");
        }
        Ok(())
    }

    /// Advances time by one tick.
    pub fn tick(&mut self) {
        if self.role == Role::Leader {
            self.tick_leader();
        } else {
            self.tick_follower();
        }
    }

    fn tick_follower(&mut self) {
        // A vote counts only once it is durable. If the time for that ran, disks that take longer
        // than an election timeout would never elect anyone.
        if self.next_done == self.next_append {
            self.election_elapsed = self.election_elapsed.saturating_add(1);
        }
        if self.election_elapsed >= self.election_timeout && self.can_campaign() {
            self.election_elapsed = 0;
            self.campaign();
        }
    }

    fn tick_leader(&mut self) {
        self.reads.tick();
        self.heartbeat_elapsed += 1;
        self.election_elapsed += 1;
        if self.election_elapsed >= self.config.election_ticks {
            self.election_elapsed = 0;
            if self.config.check_quorum {
                self.check_quorum();
            }
            // A member that has not taken over by now will not.
            if !self.transferee.is_zero() {
                mark(Mark::TransferTimedOut);
            }
            self.transferee = MemberId::ZERO;
        }
        if self.role == Role::Leader && self.heartbeat_elapsed >= self.config.heartbeat_ticks {
            self.heartbeat_elapsed = 0;
            self.broadcast_heartbeat();
        }
    }

    /// Reports that the disk hangs. A leader steps down, and this member does not campaign until
    /// [`disk_recovered`](Raft::disk_recovered). Everything else continues; work that needs the
    /// disk waits for it anyway.
    pub fn disk_stalled(&mut self) {
        self.disk_stalled = true;
        if self.role == Role::Leader {
            mark(Mark::StalledLeader);
            self.become_follower(self.term, MemberId::ZERO);
        }
    }

    /// Reports that the disk responds again.
    pub fn disk_recovered(&mut self) {
        self.disk_stalled = false;
    }

    /// Whether this member could become leader, as far as it knows.
    pub(crate) fn can_campaign(&self) -> bool {
        let voter = self
            .tracker
            .progress
            .get(self.config.id)
            .is_some_and(|p| !p.learner);
        voter && !self.disk_stalled && self.log.unstable.snapshot().is_none()
    }

    fn enter(&mut self, role: Role, term: Term) {
        assert!(
            term >= self.term,
            "term {term} after term {}: terms never decrease",
            self.term
        );
        if term != self.term {
            self.term = term;
            self.vote = MemberId::ZERO;
        }
        self.role = role;
        self.leader = MemberId::ZERO;
        self.election_elapsed = 0;
        self.heartbeat_elapsed = 0;
        let ticks = u64::from(self.config.election_ticks);
        self.election_timeout = (ticks + self.rng.below(ticks)) as u32;
        self.transferee = MemberId::ZERO;
        self.pending_conf_index = Index::ZERO;
        self.uncommitted_bytes = 0;
        self.reads.reset();
        self.tracker.reset_votes();
        let (own, last) = (self.config.id, self.log.last_index());
        for (id, progress) in self.tracker.progress.iter_mut() {
            progress.reset(last.next());
            if id == own {
                progress.matched = last;
            }
        }
    }

    pub(crate) fn become_follower(&mut self, term: Term, leader: MemberId) {
        self.enter(Role::Follower, term);
        self.leader = leader;
    }

    /// The term and the vote stay the same until the pre-election is won.
    pub(crate) fn become_pre_candidate(&mut self) {
        assert!(
            self.role != Role::Leader,
            "a leader of term {} cannot campaign",
            self.term
        );
        self.role = Role::PreCandidate;
        self.leader = MemberId::ZERO;
        self.tracker.reset_votes();
    }

    pub(crate) fn become_candidate(&mut self) {
        assert!(
            self.role != Role::Leader,
            "a leader of term {} cannot campaign",
            self.term
        );
        self.enter(Role::Candidate, self.term.next());
        self.cast_vote(self.config.id);
    }

    pub(crate) fn become_leader(&mut self) {
        assert!(
            self.role == Role::Candidate,
            "a {} of term {} cannot become its leader",
            self.role.name(),
            self.term
        );
        self.enter(Role::Leader, self.term);
        self.leader = self.config.id;
        if let Some(own) = self.tracker.progress.get_mut(self.config.id) {
            own.become_replicate();
            own.recent_active = true;
        }
        // There may be a configuration change among the uncommitted entries. Waiting for all of
        // them is cheaper than searching.
        self.pending_conf_index = self.log.last_index();
        self.append_own(std::iter::once((EntryType::Normal, Bytes::new())));
    }

    pub(crate) fn cast_vote(&mut self, candidate: MemberId) {
        assert!(
            self.vote.is_zero() || self.vote == candidate,
            "vote for {candidate} in term {} after the vote for {}",
            self.term,
            self.vote
        );
        self.vote = candidate;
    }

    /// Sends a message, with this member as its sender and this term if it has none.
    pub(crate) fn send(&mut self, kind: MessageType, to: MemberId, mut message: Message) {
        message.msg_type = kind as i32;
        message.to = to.get();
        if message.from == 0 {
            message.from = self.config.id.get();
        }
        // Proposals and reads may be forwarded, so they have no term.
        let termless = matches!(kind, MessageType::Prop | MessageType::ReadIndex);
        if message.term == 0 && !termless {
            message.term = self.term.get();
        }
        match kind {
            MessageType::AppResp | MessageType::VoteResp | MessageType::PreVoteResp => {
                self.after_append.push(message);
            }
            _ => {
                assert!(
                    to != self.config.id,
                    "a message of type {kind:?} to this member itself"
                );
                self.messages.push(message);
            }
        }
    }

    pub(crate) fn is_self(&self, id: MemberId) -> bool {
        id == self.config.id
    }

    /// The minimum number of ticks without a message from the leader after which a follower
    /// campaigns.
    #[must_use]
    pub fn election_ticks(&self) -> u64 {
        u64::from(self.config.election_ticks)
    }

    /// This member.
    #[must_use]
    pub fn id(&self) -> MemberId {
        self.config.id
    }

    /// The current term.
    #[must_use]
    pub fn term(&self) -> Term {
        self.term
    }

    /// The member that it has voted for in that term; zero if none.
    #[must_use]
    pub fn vote(&self) -> MemberId {
        self.vote
    }

    /// Its role.
    #[must_use]
    pub fn role(&self) -> Role {
        self.role
    }

    /// The leader, if known; otherwise zero.
    #[must_use]
    pub fn leader(&self) -> MemberId {
        self.leader
    }

    /// The term, vote and commit index that the next append will store.
    #[must_use]
    pub fn hard_state(&self) -> HardState {
        let vote = match self.config.has_bug(KnownBug::VoteForgotten) {
            true => MemberId::ZERO,
            false => self.vote,
        };
        HardState {
            term: self.term.get(),
            vote: vote.get(),
            commit: self.log.committed().get(),
        }
    }

    /// The leader and the role.
    #[must_use]
    pub fn soft_state(&self) -> SoftState {
        SoftState {
            leader: self.leader,
            role: self.role,
        }
    }

    /// The stable log.
    #[must_use]
    pub fn log(&self) -> &S {
        &self.log.store
    }

    /// The stable log.
    pub fn log_mut(&mut self) -> &mut S {
        &mut self.log.store
    }

    /// The current configuration and, on a leader, the progress of its members.
    #[must_use]
    pub fn tracker(&self) -> &Tracker {
        &self.tracker
    }

    /// The current status.
    #[must_use]
    pub fn status(&self) -> Status {
        Status {
            id: self.config.id,
            term: self.term,
            vote: self.vote,
            commit: self.log.committed(),
            applied: self.log.applied(),
            last: self.log.last_index(),
            leader: self.leader,
            role: self.role,
            transferee: self.transferee,
            configuration: self.tracker.configuration.clone(),
            progress: match self.role {
                Role::Leader => self.tracker.progress.clone(),
                _ => ProgressMap::default(),
            },
        }
    }

    /// The ticks since a message from a leader, and the number at which this member campaigns.
    /// `None` if it leads or cannot campaign.
    #[must_use]
    pub fn election_timer(&self) -> Option<(u32, u32)> {
        let waits = self.role != Role::Leader && self.can_campaign();
        waits.then_some((self.election_elapsed, self.election_timeout))
    }

    /// Replaces the current election timeout. For simulators and the lab, where a script decides
    /// which member campaigns first.
    pub fn set_election_timeout(&mut self, ticks: u32) {
        self.election_timeout = ticks;
    }
}

impl Raft<MemoryLog> {
    /// The committed entries after `index`, also those that are not durable here.
    ///
    /// # Panics
    /// If one of them is compacted, or a snapshot is being installed.
    pub fn committed_after(&self, index: Index) -> impl Iterator<Item = &Entry> {
        let (high, offset) = (self.log.committed().next(), self.log.unstable.offset());
        let low = index.next().min(high);
        let stable = self.log.store.range(low.min(offset), high.min(offset));
        stable.chain(self.log.unstable.range(low.max(offset), high.max(offset)))
    }
}

/// The status of a member and, if it leads, the progress of the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// This member.
    pub id: MemberId,
    /// Its term.
    pub term: Term,
    /// Its vote in that term; zero if none.
    pub vote: MemberId,
    /// The last index known to be committed.
    pub commit: Index,
    /// The last index that the state machine has applied.
    pub applied: Index,
    /// The last index of the log.
    pub last: Index,
    /// The leader; zero if there is none or it is unknown.
    pub leader: MemberId,
    /// Its role.
    pub role: Role,
    /// The target of a leadership transfer; zero if there is none.
    pub transferee: MemberId,
    /// The current configuration.
    pub configuration: crate::tracker::Configuration,
    /// The progress of the other members; empty unless this one leads.
    pub progress: ProgressMap,
}
