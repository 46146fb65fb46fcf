//! Describes how entries are appended, rejected, replaced, acknowledged and committed.

use tenet_proto::raftpb::{Message, MessageType};

use super::{Said, Scene, said};
use crate::trace::Role;
use crate::words::{capital, entries, entry_with, nodes};

impl Scene<'_> {
    /// Describes the handling of an append message, which may have only a commit index.
    pub(super) fn append(&self, message: &Message) -> Said {
        let (node, from) = (self.node, message.from);
        let before = self.before;
        if message.term < before.term {
            return self.outdated(message);
        }
        let refused = self.answer(MessageType::AppResp, from);
        if refused.is_some_and(|answer| answer.reject) {
            let text = format!("Node {node} refuses the entries of node {from}");
            return said("refused", text, self.gap(message));
        }
        let news = message.entries.iter();
        let mut news =
            news.filter(|e| e.index > before.commit && self.had(e.index) != Some(e.term));
        let Some(first) = news.next() else {
            return self.nothing_new(message);
        };
        let last = message.entries.last().map_or(first.index, |e| e.index);
        let cell = crate::entry::cell(first);
        let what = entry_with(first.index, last, Some(&cell));
        if first.index <= self.log.last() {
            let lost = entries(first.index, self.log.last());
            let were = match first.index == self.log.last() {
                true => "it was",
                false => "they were",
            };
            let text = format!("Node {node} gives up its {lost} for what node {from} has there");
            let why = format!(
                "{were} never committed, and the log of the leader decides: node {from} leads term \
                 {}",
                message.term
            );
            return said("overwrite", text, why);
        }
        let follows = match self.new_leader(message) {
            true => format!(
                "Node {node} follows node {from}, the leader of term {}, and",
                message.term
            ),
            false => format!("Node {node}"),
        };
        let why = match message.index {
            0 => "its log was empty; the answer waits until its disk has it".into(),
            index => format!(
                "both have entry {index} of term {} before it; the answer waits until its disk \
                 has it",
                message.log_term
            ),
        };
        said("append", format!("{follows} appends {what}"), why)
    }

    /// The term of an entry before the input, or of the index before the first entry.
    fn had(&self, index: u64) -> Option<u64> {
        let snapshot = self.before.snapshot;
        let base = (index == snapshot.index).then_some(snapshot.term);
        self.log.term(index).or(base)
    }

    fn new_leader(&self, message: &Message) -> bool {
        self.before.leader != message.from || self.before.term != message.term
    }

    fn nothing_new(&self, message: &Message) -> Said {
        let (node, from) = (self.node, message.from);
        if self.after.commit > self.before.commit {
            return self.learns_commit(from);
        }
        if self.new_leader(message) {
            return self.follows(message);
        }
        let text = format!("Node {node} has what node {from} sends");
        said(
            "heard",
            text,
            "it says so, and its election timer starts again",
        )
    }

    fn learns_commit(&self, from: u64) -> Said {
        let (first, last) = (self.before.commit + 1, self.after.commit);
        let text = format!(
            "Node {} hears that {} committed",
            self.node,
            uncapital(&self.are(first, last))
        );
        said(
            "committed",
            text,
            format!("node {from}, the leader, has counted a majority"),
        )
    }

    fn follows(&self, message: &Message) -> Said {
        let (node, from, term) = (self.node, message.from, message.term);
        let text = format!("Node {node} follows node {from}, the leader of term {term}");
        let why = "only who has the votes of a majority speaks as a leader";
        said("follow", text, why)
    }

    /// Describes the answer to a leader of an earlier term.
    fn outdated(&self, message: &Message) -> Said {
        let (node, from, term) = (self.node, message.from, message.term);
        let text = format!("Node {node} tells node {from} that its term is over");
        let why = format!(
            "it leads term {term}, and this is term {}",
            self.before.term
        );
        said("refused", text, why)
    }

    /// Why the log does not match the entries.
    fn gap(&self, message: &Message) -> String {
        let (index, term) = (message.index, message.log_term);
        match self.had(index) {
            None => format!(
                "they follow entry {index}, and its log ends at {}: a log has no gaps",
                self.log.last()
            ),
            Some(own) => format!(
                "they follow entry {index} of term {term}, and its entry {index} is of term {own}: \
                 before it the logs may differ too"
            ),
        }
    }

    pub(super) fn heartbeat(&self, message: &Message) -> Said {
        let (node, from) = (self.node, message.from);
        if message.term < self.before.term {
            return self.outdated(message);
        }
        if self.after.commit > self.before.commit {
            return self.learns_commit(from);
        }
        if self.new_leader(message) {
            return self.follows(message);
        }
        let text = format!("Node {node} hears from node {from}");
        said("heard", text, "its election timer starts again")
    }

    pub(super) fn heartbeat_answer(&self, message: &Message) -> Said {
        let (node, from) = (self.node, message.from);
        if !self.reads.is_empty() || self.sent(MessageType::ReadIndexResp).is_some() {
            let text = format!("Node {node} knows that it still leads");
            let why = format!(
                "a majority has answered since the read was asked for; whatever was committed then \
                 ends at entry {}",
                self.read_index()
            );
            return said("read", text, why);
        }
        let text = format!("Node {node} hears that node {from} follows");
        if self.answer(MessageType::Snap, from).is_some() {
            return self.sends_snapshot(from);
        }
        match self.answer(MessageType::App, from) {
            Some(sent) if !sent.entries.is_empty() => {
                let last = sent.index + sent.entries.len() as u64;
                said(
                    "heard",
                    format!("{text} and sends it {}", entries(sent.index + 1, last)),
                    format!(
                        "node {from} is not known to have more than entry {}",
                        sent.index
                    ),
                )
            }
            _ => said("heard", text, ""),
        }
    }

    fn read_index(&self) -> u64 {
        let own = self.reads.first().map(|(_, index)| *index);
        let others = self.sent(MessageType::ReadIndexResp).map(|m| m.index);
        own.or(others).unwrap_or(self.after.commit)
    }

    /// Describes the handling of a follower's answer to an append.
    pub(super) fn acknowledged(&self, message: &Message) -> Said {
        let (node, from) = (self.node, message.from);
        if self.before.role != Role::Leader {
            let text = format!("Node {node} has no more use for node {from}'s answer");
            return said("ignored", text, "it does not lead");
        }
        let progress = self.after.progress.as_ref().and_then(|all| all.get(&from));
        let Some(progress) = progress else {
            let text = format!("Node {node} does not count node {from}");
            return said("ignored", text, "it is not part of the configuration");
        };
        if message.reject {
            let text = format!(
                "Node {node} goes back to entry {} for node {from}",
                progress.next
            );
            let why = match self.answer(MessageType::Snap, from) {
                Some(_) => return self.sends_snapshot(from),
                None => format!(
                    "it has refused what follows entry {}; before the place where two logs agree \
                     they are equal",
                    message.index
                ),
            };
            return said("probe", text, why);
        }
        let matched = progress.matched;
        let text = format!("Node {node} knows that node {from} has everything up to {matched}");
        said("acknowledged", text, self.open_entries())
    }

    fn sends_snapshot(&self, to: u64) -> Said {
        let first = self.after.first;
        let text = format!("Node {} sends node {to} a snapshot", self.node);
        let why = format!("its log begins at entry {first}, and node {to} lacks earlier ones");
        said("snapshot", text, why)
    }

    /// Why entries are not committed yet; empty if all are.
    fn open_entries(&self) -> String {
        let after = self.after;
        let last = self.log.last();
        if after.commit >= last {
            return String::new();
        }
        let next = after.commit + 1;
        let holders = self.holders(next);
        let (needed, _) = self.quorum();
        if holders.len() >= needed && after.joint.is_none() {
            let held = (next..=last).take_while(|i| self.holders(*i).len() >= needed);
            let held = held.last().unwrap_or(next);
            let term = self.had(held).unwrap_or_default();
            return format!(
                "a majority has {}, but of term {term}: a leader counts only entries of its own \
                 term, {}, and commits the others with them",
                entries(next, held),
                after.term
            );
        }
        format!(
            "entry {next} is on disk at {}, and {needed} are needed",
            self.of_voters(&holders)
        )
    }

    /// The voters that are known to have an entry on disk.
    fn holders(&self, index: u64) -> Vec<u64> {
        let after = self.after;
        let votes = |id: &u64| {
            let old = after.joint.iter().flatten();
            after.voters.contains(id) || old.into_iter().any(|voter| voter == id)
        };
        let progress = after.progress.iter().flatten();
        let holders = progress.filter(|(id, p)| p.matched >= index && votes(id));
        holders.map(|(id, _)| *id).collect()
    }

    pub(super) fn commits(&self) -> Said {
        let (first, last) = (self.before.commit + 1, self.after.commit);
        let holders = self.holders(last);
        let why = match self.quorum() {
            (1, 1) => "it is on the disk of the only voter".into(),
            _ => format!(
                "on the disks of {}, {}: every later leader will have it",
                nodes(&holders),
                self.of_voters(&holders)
            ),
        };
        said(
            "commit",
            format!("{} committed", self.are(first, last)),
            why,
        )
    }

    pub(super) fn synced(&self) -> Said {
        let node = self.node;
        let (before, after) = (self.before.synced, self.after.synced);
        let answer = |kind| self.sent(kind);
        if let Some(vote) = answer(MessageType::VoteResp).filter(|vote| !vote.reject) {
            let text = format!("Node {node} sends node {} its vote", vote.to);
            let why = "it is on disk now: after a crash it cannot vote for another in that term";
            return said("synced", text, why);
        }
        if self.sent(MessageType::Vote).is_some() {
            let to: Vec<_> = self.sends.iter().map(|message| message.to).collect();
            let text = format!("Node {node} asks {} for their votes", nodes(&to));
            return said("synced", text, "its own vote is on disk now");
        }
        let snapshot = self.after.snapshot.index;
        let what = match after > before {
            true if snapshot > before => format!("the state as of entry {snapshot}"),
            true => entry_with(before + 1, after, (self.cell)(before + 1).as_ref()),
            false => "its term and its vote".into(),
        };
        let text = format!("Node {node} has {what} on disk");
        let why = match answer(MessageType::AppResp) {
            Some(answer) if answer.reject => format!("now it may answer node {}", answer.to),
            Some(answer) => format!("now it may say so to node {}", answer.to),
            None if after > before && self.after.role == Role::Leader => self.open_entries(),
            None => String::new(),
        };
        said("synced", text, why)
    }

    pub(super) fn snapshot(&self, message: &Message) -> Said {
        let (node, from) = (self.node, message.from);
        if message.term < self.before.term {
            return self.outdated(message);
        }
        let index = message
            .snapshot
            .as_ref()
            .map_or(0, |snapshot| snapshot.index());
        if self.after.first <= index {
            let text = format!("Node {node} has no use for the snapshot of node {from}");
            let why = format!("it ends at entry {index}, and what it says is known here");
            return said("ignored", text, why);
        }
        let text = format!("Node {node} takes the state of node {from} in place of its log");
        let why = format!(
            "it ended at entry {}, and the leader has dropped the entries up to {index}",
            self.log.last()
        );
        said("snapshot", text, why)
    }
}

/// Lowers the first letter, for the middle of a sentence.
fn uncapital(text: &str) -> String {
    match text.chars().next() {
        Some(first) => first.to_lowercase().to_string() + &text[first.len_utf8()..],
        None => capital(text),
    }
}
