//! Elections: requests for votes, votes and their count (Raft 5.2 and 5.4.1, thesis 9.6).
//!
//! Invariants: a member votes once per term, and only for a log that is up to date; votes are sent
//! when they are durable, including the candidate's own. Learners vote when asked, since the
//! candidate may know of their promotion before they do.

use bytes::Bytes;
use tenet_base::{MemberId, Term};
use tenet_proto::raftpb::{Message, MessageType};

use crate::bugs::KnownBug;
use crate::log::EntryId;
use crate::marks::{Mark, mark};
use crate::quorum::VoteResult;
use crate::raft::{Raft, Role};
use crate::store::LogStore;

/// Marks vote requests of a member that the leader itself has asked to take over. They are handled
/// even while that leader is active.
pub(crate) const TRANSFER_CONTEXT: &[u8] = b"CampaignTransfer";

/// The kind of a campaign.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Campaign {
    /// Asks whether the others would vote.
    PreElection,
    /// Asks for votes.
    Election,
    /// Asks for votes on request of the leader.
    Transfer,
}

impl<S: LogStore> Raft<S> {
    /// Campaigns now, if this member can.
    pub fn campaign(&mut self) {
        let pre_vote = self.config.pre_vote;
        self.start(if pre_vote {
            Campaign::PreElection
        } else {
            Campaign::Election
        });
    }

    pub(crate) fn start(&mut self, campaign: Campaign) {
        if self.role() == Role::Leader || !self.can_campaign() {
            return;
        }
        // A pending configuration change may change what a majority is.
        if self.log.has_unapplied_conf_change() {
            mark(Mark::CampaignAwaitsChange);
            return;
        }
        self.request_votes(campaign);
    }

    fn request_votes(&mut self, campaign: Campaign) {
        let (request, term) = if campaign == Campaign::PreElection {
            self.become_pre_candidate();
            (MessageType::PreVote, self.term().next())
        } else {
            self.become_candidate();
            (MessageType::Vote, self.term())
        };
        let context = match campaign {
            Campaign::Transfer => Bytes::from_static(TRANSFER_CONTEXT),
            _ => Bytes::new(),
        };
        let last = self.log.last_id();
        for id in self.tracker.configuration.voters.ids().ids() {
            if self.is_self(*id) {
                self.send_vote_response(request, *id, term, true);
                continue;
            }
            let message = Message {
                term: term.get(),
                log_term: last.term.get(),
                index: last.index.get(),
                context: context.clone(),
                ..Message::default()
            };
            self.send(request, *id, message);
        }
    }

    /// Whether a vote request is ignored because there is an active leader, from which the
    /// candidate is cut off.
    pub(crate) fn ignores_vote_request(&self, request: &Message) -> bool {
        if request.context == TRANSFER_CONTEXT {
            return false;
        }
        let heard = self.election_elapsed < self.config.election_ticks;
        let leader = self.config.check_quorum && !self.leader().is_zero() && heard;
        leader && Term(request.term) > self.term()
    }

    /// Handles a vote request.
    pub(crate) fn on_vote_request(&mut self, request: MessageType, message: &Message) {
        let (from, term) = (MemberId(message.from), Term(message.term));
        let pre_vote = request == MessageType::PreVote;
        let free = self.vote().is_zero() && self.leader().is_zero();
        let may = self.vote() == from || free || (pre_vote && term > self.term());
        let last = EntryId {
            term: Term(message.log_term),
            index: message.index.into(),
        };
        let complete =
            self.log.is_up_to_date(last) || self.config.has_bug(KnownBug::VoteForShorterLog);
        if !may || !complete {
            mark(Mark::VoteRefused);
            return self.send_vote_response(request, from, self.term(), false);
        }
        // The response has the term of the request: a pre-candidate asks for a term that neither
        // member is in yet.
        self.send_vote_response(request, from, term, true);
        if !pre_vote {
            self.election_elapsed = 0;
            self.cast_vote(from);
        }
    }

    pub(crate) fn send_vote_response(
        &mut self,
        request: MessageType,
        to: MemberId,
        term: Term,
        yes: bool,
    ) {
        let response = match request {
            MessageType::PreVote => MessageType::PreVoteResp,
            _ => MessageType::VoteResp,
        };
        let message = Message {
            term: term.get(),
            reject: !yes,
            ..Message::default()
        };
        self.send(response, to, message);
    }

    /// Handles a vote.
    pub(crate) fn on_vote(&mut self, response: MessageType, message: &Message) {
        let awaited = match self.role() {
            Role::PreCandidate => MessageType::PreVoteResp,
            Role::Candidate => MessageType::VoteResp,
            Role::Follower | Role::Leader => return,
        };
        if response != awaited && !self.config.has_bug(KnownBug::PreVoteCounted) {
            return;
        }
        self.tracker
            .record_vote(MemberId(message.from), !message.reject);
        match self.tracker.tally() {
            VoteResult::Pending => {}
            VoteResult::Won if self.role() == Role::PreCandidate => {
                self.request_votes(Campaign::Election)
            }
            VoteResult::Won => {
                self.become_leader();
                self.broadcast_append();
            }
            VoteResult::Lost => {
                mark(match self.role() {
                    Role::PreCandidate => Mark::PreElectionLost,
                    _ => Mark::ElectionLost,
                });
                self.become_follower(self.term(), MemberId::ZERO);
            }
        }
    }
}
