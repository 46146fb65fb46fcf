//! Commit indexes that wait for the next append to a follower.
//!
//! After each commit the leader sends its followers an *announcement*: an append without entries. While
//! writes follow each other closely, the next append has the same news a moment later. Then the
//! announcements are a third of all messages, and each wakes threads on both ends.
//!
//! So an announcement is held once appends have soon followed those before it, and is dropped if
//! another does. To delay or drop a message is always safe in Raft.
//!
//! Invariants: a follower that has just forwarded a write or a read gets its announcements at once. None
//! is held for longer than [`HOLD_US`], or behind a later message to its follower. Times are in
//! microseconds.

use tenet_proto::raftpb::{Message, MessageType};

/// The longest wait for the next append. Watches and serializable reads on a follower can be behind by
/// that much more.
const HOLD_US: u64 = 500;
/// How many announcements in a row an append must have followed, before the next is held. The number
/// doubles when one was held in vain: the next write may have waited for a watch on that follower.
const STREAK_MIN: u32 = 8;
const STREAK_MAX: u32 = 1_024;

/// The announcements to all followers.
#[derive(Debug, Default)]
pub(super) struct HeldCommits(Vec<Follower>);

#[derive(Debug)]
struct Follower {
    id: u64,
    /// When an append is late for the first announcement since the last append.
    due: Option<u64>,
    held: Option<Message>,
    /// Announcements in a row that an append has followed in time.
    streak: u32,
    streak_needed: u32,
}

impl HeldCommits {
    /// Notes a message of a peer.
    pub(super) fn received(&mut self, message: &Message) {
        let is_forwarded = is(message, MessageType::Prop) || is(message, MessageType::ReadIndex);
        let follower = self.0.iter_mut().find(|one| one.id == message.from);
        if let Some(follower) = follower.filter(|_| is_forwarded) {
            (follower.streak, follower.due) = (0, None);
        }
    }

    /// Takes announcements out of the messages that are about to be sent, and adds those that are due.
    pub(super) fn pass(&mut self, messages: &mut Vec<Message>, now: u64) {
        if self.0.is_empty() && !messages.iter().any(|one| is(one, MessageType::App)) {
            return;
        }
        let sent = Vec::with_capacity(messages.len());
        for message in std::mem::replace(messages, sent) {
            match self.receiver_of(&message) {
                Some(follower) => follower.pass(message, now, messages),
                None => messages.push(message),
            }
        }
        for follower in &mut self.0 {
            follower.release_if_due(now, messages);
        }
    }

    /// When [`HeldCommits::pass`] has to be called next.
    pub(super) fn deadline(&self) -> Option<u64> {
        let holding = self.0.iter().filter(|one| one.held.is_some());
        holding.filter_map(|one| one.due).min()
    }

    /// Forgets the followers, and returns what was held for them.
    pub(super) fn clear(&mut self) -> impl Iterator<Item = Message> {
        self.0.drain(..).filter_map(|one| one.held)
    }

    /// Only an append adds a follower: responses also go to senders that are not members.
    fn receiver_of(&mut self, message: &Message) -> Option<&mut Follower> {
        let at = self.0.iter().position(|one| one.id == message.to);
        let at = at.unwrap_or(self.0.len());
        if at == self.0.len() && is(message, MessageType::App) {
            self.0.push(Follower {
                id: message.to,
                due: None,
                held: None,
                streak: 0,
                streak_needed: STREAK_MIN,
            });
        }
        self.0.get_mut(at)
    }
}

impl Follower {
    fn pass(&mut self, message: Message, now: u64, sent: &mut Vec<Message>) {
        if !is(&message, MessageType::App) {
            sent.extend(self.held.take());
        } else if message.entries.is_empty() {
            self.due.get_or_insert(now + HOLD_US);
            self.held = Some(message);
            return sent.extend(self.held.take_if(|_| self.streak < self.streak_needed));
        } else {
            self.appended(now);
        }
        sent.push(message);
    }

    fn appended(&mut self, now: u64) {
        match self.due.take() {
            Some(due) if now < due => self.streak = self.streak.saturating_add(1),
            Some(_) => self.streak = 0,
            None => {}
        }
        if self.held.take().is_some() {
            self.streak_needed = STREAK_MIN.max(self.streak_needed / 2);
        }
    }

    fn release_if_due(&mut self, now: u64, sent: &mut Vec<Message>) {
        if self.due.is_some_and(|due| now < due) {
            return;
        }
        if let Some(held) = self.held.take() {
            sent.push(held);
            (self.streak, self.streak_needed) = (0, STREAK_MAX.min(2 * self.streak_needed));
        }
    }
}

fn is(message: &Message, kind: MessageType) -> bool {
    message.msg_type == kind as i32
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_proto::raftpb::Entry;

    const SOON: u64 = HOLD_US / 2;

    struct Leader {
        commits: HeldCommits,
        now: u64,
    }

    fn message(kind: MessageType, peer: u64, commit: u64) -> Message {
        Message {
            msg_type: kind as i32,
            to: peer,
            from: peer,
            commit,
            ..Message::default()
        }
    }

    fn announcement(to: u64, commit: u64) -> Message {
        message(MessageType::App, to, commit)
    }

    fn append(to: u64) -> Message {
        Message {
            entries: vec![Entry::default()],
            ..announcement(to, 0)
        }
    }

    impl Leader {
        /// One that has made so many writes in quick succession.
        fn after(writes: u32) -> Leader {
            let (commits, now) = (HeldCommits::default(), 0);
            let mut leader = Leader { commits, now };
            for _ in 0..writes {
                assert_eq!(leader.write(SOON), [2, 3]);
            }
            leader
        }

        fn send(&mut self, after: u64, messages: &[Message]) -> Vec<Message> {
            self.now += after;
            let mut messages = messages.to_vec();
            self.commits.pass(&mut messages, self.now);
            messages
        }

        /// Appends and commits. Returns the followers that hear of the commit at once.
        fn write(&mut self, after: u64) -> Vec<u64> {
            let appends = [2, 3].map(append);
            assert_eq!(self.send(after, &appends), appends);
            let sent = self.send(5 * HOLD_US, &[2, 3].map(|to| announcement(to, 1)));
            sent.iter().map(|message| message.to).collect()
        }
    }

    #[test]
    fn the_next_append_replaces_an_announcement_only_among_quick_writes() {
        let mut leader = Leader::after(STREAK_MIN);
        assert!((0..100).all(|_| leader.write(SOON).is_empty()));
        assert!((0..100).all(|_| leader.write(HOLD_US) == [2, 3]));
        assert_eq!(leader.commits.deadline(), None);
    }

    #[test]
    fn the_newest_announcement_is_sent_when_the_first_is_due() {
        let mut leader = Leader::after(STREAK_MIN);
        leader.write(SOON);
        let (due, newer) = (leader.now + HOLD_US, [2, 3].map(|to| announcement(to, 2)));
        assert_eq!(leader.send(SOON, &newer), []);
        assert_eq!(leader.commits.deadline(), Some(due));
        assert_eq!(leader.send(due - leader.now, &[]), newer);
        assert_eq!(leader.commits.deadline(), None);
    }

    #[test]
    fn a_follower_with_a_waiting_client_hears_at_once() {
        for kind in [MessageType::Prop, MessageType::ReadIndex] {
            let mut leader = Leader::after(STREAK_MIN);
            leader.write(SOON);
            leader
                .commits
                .received(&message(MessageType::AppResp, 2, 0));
            leader.commits.received(&message(kind, 3, 0));
            assert_eq!(leader.send(SOON, &[]), [announcement(3, 1)]);
            assert_eq!(leader.write(0), [3]);
        }
    }

    #[test]
    fn no_other_message_overtakes_an_announcement_and_none_is_forgotten() {
        let mut leader = Leader::after(STREAK_MIN);
        leader.write(SOON);
        let transfer = [message(MessageType::TimeoutNow, 2, 0)];
        let sent = leader.send(SOON, &transfer);
        assert_eq!(sent, [&[announcement(2, 1)][..], &transfer].concat());
        assert_eq!(Vec::from_iter(leader.commits.clear()), [announcement(3, 1)]);
    }

    #[test]
    fn only_those_that_get_appends_are_remembered() {
        let mut leader = Leader::after(1);
        let refusal = [message(MessageType::VoteResp, 9, 0)];
        assert_eq!(leader.send(SOON, &refusal), refusal);
        assert_eq!(leader.commits.0.len(), 2);
    }

    #[test]
    fn writes_that_wait_for_a_watch_on_a_follower_are_rarely_delayed() {
        let (mut leader, mut delayed) = (Leader::after(0), 0);
        for _ in 0..10 * STREAK_MAX {
            if leader.write(SOON).is_empty() {
                delayed += 1;
                assert_eq!(leader.send(HOLD_US, &[]).len(), 2);
            }
        }
        assert!((10..=20).contains(&delayed), "{delayed}");
        // Other writes are soon held as readily as before.
        (0..2 * STREAK_MAX).for_each(|_| drop(leader.write(SOON)));
        assert!(
            leader
                .commits
                .0
                .iter()
                .all(|one| one.streak_needed == STREAK_MIN)
        );
    }
}
