//! Drops acknowledgements that repeat the last one, or that would bring more entries than there is room for.
//!
//! A follower responds to every append message, also to one that only has a new commit index. With few
//! clients that is a quarter of all messages, and each wakes three threads.
//!
//! Dropping a message is always safe in Raft. Replication also continues if the first acknowledgement
//! was lost: the leader asks again after each heartbeat, and after a tick one is sent again.

use tenet_proto::raftpb::{Message, MessageType};

/// The receiver, term and index of the last acknowledgement since the last tick.
#[derive(Debug, Default)]
pub(super) struct Acks(Option<[u64; 3]>);

impl Acks {
    /// Whether a message is worth sending. If so, it counts as sent.
    pub(super) fn admit(&mut self, message: &Message, is_overfull: bool) -> bool {
        if message.msg_type != MessageType::AppResp as i32 {
            return true;
        }
        if is_overfull && !message.reject {
            return false;
        }
        // After a rejection the leader waits for the response to its probe.
        let ack = (!message.reject).then_some([message.to, message.term, message.index]);
        std::mem::replace(&mut self.0, ack) != ack || message.reject
    }

    pub(super) fn tick(&mut self) {
        self.0 = None;
    }
}
