//! Describes campaigns, votes, elections and leaders that step down.

use tenet_proto::raftpb::{Message, MessageType};

use super::{Cause, Said, Scene, said};
use crate::trace::Role;
use crate::words::nodes;

impl Scene<'_> {
    pub(super) fn timed_out(&self) -> Said {
        let node = self.node;
        let silence = self.silence().unwrap_or_else(|| "its timeout".into());
        let text = match self.after.role {
            Role::PreCandidate => format!("Node {node} asks who would vote for it"),
            _ => format!("Node {node} campaigns in term {}", self.after.term),
        };
        let why = format!(
            "it has waited {silence} for a leader; each waits a time of its own, drawn between 1 \
             and 2 s, so that two rarely campaign at once"
        );
        said("timeout", text, why)
    }

    pub(super) fn campaign_wanted(&self) -> Said {
        let (node, after) = (self.node, self.after);
        match after.role {
            Role::PreCandidate => said(
                "timeout",
                format!("Node {node} asks who would vote for it"),
                "its timer was ended; a leader that others hear is not disturbed by a question",
            ),
            Role::Candidate => said(
                "timeout",
                format!("Node {node} campaigns in term {}", after.term),
                "its timer was ended",
            ),
            Role::Leader => said(
                "ignored",
                format!("Node {node} does not campaign"),
                format!("it leads term {}", after.term),
            ),
            Role::Learner => said(
                "ignored",
                format!("Node {node} does not campaign"),
                "it is a learner: it has no vote and cannot lead",
            ),
            Role::Follower => said(
                "ignored",
                format!("Node {node} does not campaign"),
                match after.voters.contains(&node) {
                    true if after.applied < after.commit => {
                        "a change of who votes may be among the entries that it has not applied"
                    }
                    true => "it waits for its disk",
                    false => "it has no vote, as far as it knows",
                },
            ),
        }
    }

    /// Describes the answer to a vote or pre-vote request.
    pub(super) fn vote_request(&self, message: &Message, pre: bool) -> Said {
        let (node, from, term) = (self.node, message.from, message.term);
        let answer = match pre {
            true => MessageType::PreVoteResp,
            false => MessageType::VoteResp,
        };
        let Some(answer) = self.answer(answer, from) else {
            let text = format!("Node {node} does not answer node {from}");
            if term < self.before.term {
                let why = format!("it asks for term {term}, and this is {}", self.before.term);
                return said("ignored", text, why);
            }
            let leader = self.before.leader;
            let why = format!(
                "it has heard from node {leader}, the leader, within the last election timeout: a \
                 member that has lost touch must not unseat a leader that others follow"
            );
            return said("ignored", text, why);
        };
        if !answer.reject {
            let text = match pre {
                true => format!("Node {node} would vote for node {from} in term {term}"),
                false => format!("Node {node} votes for node {from} in term {term}"),
            };
            let why = format!("{}; {}", self.free(pre, term), self.complete(message));
            return said("vote", text, why);
        }
        let text = match pre {
            true => format!("Node {node} would not vote for node {from}"),
            false => format!("Node {node} refuses node {from} its vote"),
        };
        said("refused", text, self.refusal(message, pre))
    }

    fn free(&self, pre: bool, term: u64) -> String {
        match pre {
            true => "asking binds nobody".into(),
            false => format!("it has not voted for another in term {term}"),
        }
    }

    fn complete(&self, message: &Message) -> String {
        let (term, last) = self.end_of_log();
        let (its_term, its_last) = (message.log_term, message.index);
        match its_term == term {
            true if its_last == last => format!("both logs end at entry {last} of term {term}"),
            true => {
                format!("its log ends at entry {its_last}, mine at {last}, both of term {term}")
            }
            false => format!("its log ends in term {its_term}, mine in term {term}"),
        }
    }

    /// The rule that forbids the vote.
    fn refusal(&self, message: &Message, pre: bool) -> String {
        let before = self.before;
        if message.term < before.term {
            let (term, own) = (message.term, before.term);
            return format!("it asks for term {term}, and this is term {own}");
        }
        if message.term == before.term || !pre {
            // In a later term the member has not voted yet and knows no leader.
            let same = message.term == before.term;
            if same && before.vote != 0 && before.vote != message.from {
                let whom = match before.vote == self.node {
                    true => "itself".to_owned(),
                    false => format!("node {}", before.vote),
                };
                return format!("it has voted for {whom} in term {}", before.term);
            }
            if same && before.vote == 0 && before.leader != 0 {
                return format!("node {} leads term {}", before.leader, before.term);
            }
        }
        self.complete(message)
    }

    /// The term and index of the last entry before the input.
    fn end_of_log(&self) -> (u64, u64) {
        let last = self.log.last();
        let term = self.log.term(last);
        (term.unwrap_or(self.before.snapshot.term), last)
    }

    /// Describes a received vote or pre-vote, unless it elects the member.
    pub(super) fn vote(&self, message: &Message, pre: bool) -> Said {
        let (node, from) = (self.node, message.from);
        let (before, after) = (self.before, self.after);
        let asks = match pre {
            true => Role::PreCandidate,
            false => Role::Candidate,
        };
        if after.term > before.term && after.role == Role::Follower {
            let why = format!(
                "node {from} is in term {}, it was in {}",
                after.term, before.term
            );
            return said("follow", format!("Node {node} gives up its campaign"), why);
        }
        if before.role != asks {
            let text = format!("Node {node} has no more use for node {from}'s answer");
            return said("ignored", text, "its campaign is over");
        }
        if pre && after.role == Role::Candidate {
            let text = format!("Node {node} asks for votes in term {}", after.term);
            let for_it = self.for_it(Some(from));
            let why = format!(
                "{} would vote for it, {}: enough to win",
                nodes(&for_it),
                self.of_voters(&for_it)
            );
            return said("campaign", text, why);
        }
        let against = |votes: &std::collections::BTreeMap<u64, bool>| {
            let mut against: Vec<_> = votes.iter().filter(|v| !*v.1).map(|v| *v.0).collect();
            if message.reject && !against.contains(&from) {
                against.push(from);
            }
            against
        };
        if after.role == Role::Follower || after.role == Role::Learner {
            let against = before.votes.as_ref().map(against).unwrap_or_default();
            let why = format!(
                "{} will not vote for it, {}: no majority is left",
                nodes(&against),
                self.of_voters(&against)
            );
            return said("lost", format!("Node {node} loses the election"), why);
        }
        let (needed, _) = self.quorum();
        let for_it = self.for_it(None);
        let text = match (message.reject, pre) {
            (true, _) => format!("Node {node} hears that node {from} is against it"),
            (false, true) => format!("Node {node} hears that node {from} would vote for it"),
            (false, false) => format!("Node {node} has the vote of node {from}"),
        };
        let why = format!("{} so far, {needed} are needed", self.of_voters(&for_it));
        said("vote", text, why)
    }

    /// The members that have voted for this one, and `also`.
    fn for_it(&self, also: Option<u64>) -> Vec<u64> {
        let votes = self.after.votes.as_ref().filter(|votes| !votes.is_empty());
        let votes = votes.or(self.before.votes.as_ref());
        let votes = votes.into_iter().flatten();
        let mut who: Vec<_> = votes.filter(|vote| *vote.1).map(|vote| *vote.0).collect();
        who.extend(also.filter(|id| !who.contains(id)));
        who.sort_unstable();
        who
    }

    pub(super) fn elected(&self, cause: &Cause<'_>) -> Said {
        let node = self.node;
        let last = match cause {
            Cause::Message(message, _) => message.from,
            _ => node,
        };
        let votes = self.before.votes.iter().flatten();
        let mut who: Vec<_> = votes.filter(|vote| *vote.1).map(|vote| *vote.0).collect();
        if !who.contains(&last) {
            who.push(last);
        }
        who.sort_unstable();
        let text = format!("Node {node} is elected leader of term {}", self.after.term);
        let why = match self.quorum() {
            (1, 1) => "it is the only voter".into(),
            _ => format!(
                "{} have voted for it, {}: two majorities share a member, and nobody votes twice \
                 in a term",
                nodes(&who),
                self.of_voters(&who)
            ),
        };
        said("elected", text, why)
    }

    pub(super) fn steps_down(&self, cause: &Cause<'_>) -> Said {
        let (before, after) = (self.before, self.after);
        let text = format!("Node {} stops leading term {}", self.node, before.term);
        let why = match cause {
            Cause::Message(message, _) if after.term > before.term => format!(
                "node {} is in term {}, and a later term ends every earlier one",
                message.from, after.term
            ),
            Cause::Tick(Some(_)) => {
                "its disk has not answered for two election timeouts (2 s)".into()
            }
            Cause::Tick(None) => {
                let mut heard = vec![self.node];
                let progress = before.progress.iter().flatten();
                let active = progress.filter(|(id, p)| p.active && **id != self.node);
                heard.extend(active.map(|(id, _)| *id));
                format!(
                    "it has heard from {} within an election timeout (1 s), itself included: \
                     another majority may have a leader by now",
                    self.of_voters(&heard)
                )
            }
            _ => String::new(),
        };
        said("step-down", text, why)
    }
}
