//! Describes the handling of messages, and their content in short.

use tenet_proto::raftpb::{Message, MessageType};
use tenet_raft::{ProposeError, StepError};

use super::{Said, Scene, said};
use crate::trace::Role;
use crate::words::entries;

impl Scene<'_> {
    pub(super) fn message(&self, message: &Message, error: Option<&StepError>) -> Said {
        let (node, from) = (self.node, message.from);
        match message.kind() {
            Some(MessageType::PreVote) => self.vote_request(message, true),
            Some(MessageType::Vote) => self.vote_request(message, false),
            Some(MessageType::PreVoteResp) => self.vote(message, true),
            Some(MessageType::VoteResp) => self.vote(message, false),
            Some(MessageType::App) => self.append(message),
            Some(MessageType::AppResp) => self.acknowledged(message),
            Some(MessageType::Heartbeat) => self.heartbeat(message),
            Some(MessageType::HeartbeatResp) => self.heartbeat_answer(message),
            Some(MessageType::Snap) => self.snapshot(message),
            Some(MessageType::TimeoutNow) => match self.after.role {
                Role::Follower | Role::Learner => said(
                    "ignored",
                    format!("Node {node} does not take over"),
                    "it cannot campaign now",
                ),
                _ => said(
                    "campaign",
                    format!("Node {node} campaigns at once in term {}", self.after.term),
                    format!("node {from}, the leader, has asked it to take over"),
                ),
            },
            Some(MessageType::Prop) => self.forwarded(from, error),
            Some(MessageType::ReadIndex) if self.sent(MessageType::Heartbeat).is_some() => {
                self.confirms()
            }
            Some(MessageType::ReadIndex) => self.asked(),
            Some(MessageType::ReadIndexResp) => said(
                "read",
                format!(
                    "Node {node} may read once it has applied entry {}",
                    message.index
                ),
                format!("that was committed when it was asked for, and node {from} still led"),
            ),
            Some(MessageType::TransferLeader) => self.transfer(from),
            _ => said("message", format!("Node {node} hears from node {from}"), ""),
        }
    }

    /// Describes the handling of a forwarded write.
    fn forwarded(&self, from: u64, error: Option<&StepError>) -> Said {
        let node = self.node;
        let refused = |why: String| {
            let text = format!("Node {node} drops the write that node {from} has passed on");
            said("refused", text, why)
        };
        match error {
            Some(StepError::Proposal(ProposeError::NoLeader(_))) => {
                refused("it does not lead and knows no leader".into())
            }
            Some(error) => refused(error.to_string()),
            None => match self.sent(MessageType::Prop) {
                Some(message) => said(
                    "forward",
                    format!("Node {node} passes the write on to node {}", message.to),
                    "it does not lead any more",
                ),
                None => said(
                    "append",
                    format!("Node {node} appends {}", self.new_entries()),
                    format!("node {from} has passed it on; only the leader appends"),
                ),
            },
        }
    }
}

/// The kind of a message and a short description of its content.
pub(crate) fn flight(message: &Message) -> (&'static str, String) {
    let Message { index, commit, .. } = message;
    let yes = || match message.reject {
        true => "no".to_owned(),
        false => "yes".to_owned(),
    };
    let asks = || format!("term {}", message.term);
    match message.kind() {
        Some(MessageType::PreVote) => ("pre-vote", asks()),
        Some(MessageType::Vote) => ("vote", asks()),
        Some(MessageType::PreVoteResp) => ("pre-vote-answer", yes()),
        Some(MessageType::VoteResp) => ("vote-answer", yes()),
        Some(MessageType::App) => ("append", describe_entries(message)),
        Some(MessageType::AppResp) if message.reject => {
            ("append-answer", format!("not after {index}"))
        }
        Some(MessageType::AppResp) if *index == 0 => ("append-answer", asks()),
        Some(MessageType::AppResp) => ("append-answer", format!("has {index}")),
        Some(MessageType::Heartbeat) => ("heartbeat", format!("committed: {commit}")),
        Some(MessageType::HeartbeatResp) => ("heartbeat-answer", String::new()),
        Some(MessageType::Snap) => {
            let index = message.snapshot.as_ref().map_or(0, |s| s.index());
            ("snapshot", format!("up to {index}"))
        }
        Some(MessageType::TimeoutNow) => ("timeout-now", asks()),
        Some(MessageType::Prop) => ("propose", describe_entries(message)),
        Some(MessageType::ReadIndex) => ("read-index", "how far?".into()),
        Some(MessageType::ReadIndexResp) => ("read-index-answer", format!("up to {index}")),
        Some(MessageType::TransferLeader) => ("transfer", format!("to node {}", message.from)),
        _ => ("message", String::new()),
    }
}

fn describe_entries(message: &Message) -> String {
    match message.entries.as_slice() {
        [] => format!("committed: {}", message.commit),
        [one] => match crate::entry::cell(one).label {
            label if label.is_empty() => format!("entry {}", one.index),
            label => label,
        },
        [first, .., last] => entries(first.index, last.index),
    }
}

/// The name of a message, for the start of a sentence.
pub(crate) fn name(message: &Message) -> &'static str {
    match message.kind() {
        Some(MessageType::PreVote) => "The question for a vote",
        Some(MessageType::Vote) => "The request for a vote",
        Some(MessageType::PreVoteResp | MessageType::VoteResp) => "The answer to a candidate",
        Some(MessageType::App) if message.entries.is_empty() => "The commit index",
        Some(MessageType::App) => "An entry",
        Some(MessageType::AppResp) => "An acknowledgement",
        Some(MessageType::Heartbeat) => "A heartbeat",
        Some(MessageType::HeartbeatResp) => "The answer to a heartbeat",
        Some(MessageType::Snap) => "A snapshot",
        Some(MessageType::Prop) => "A write",
        Some(MessageType::ReadIndex | MessageType::ReadIndexResp) => "A question for a read",
        _ => "A message",
    }
}
