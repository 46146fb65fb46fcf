//! Tests of a follower whose leader is simulated by the test.

use crate::scene::{founder_of, new_disk};
use tenet_base::world::SplitMix64;
use tenet_base::{Index, MemberId, Term};
use tenet_member::Options;
use tenet_proto::raftpb::{Entry, Message, MessageType};
use tenet_sim::disk::Survival;
use tenet_sim::member::{ClientResults, SimMember};
use tenet_state::bootstrap_member_id;

fn id(options: &Options, at: usize) -> MemberId {
    let urls = &options.initial_cluster[at].peer_urls;
    bootstrap_member_id(urls, &options.initial_cluster_token)
}

/// A message of the leader of term 2, whose log has the two founding entries and an entry of its
/// own.
fn message(options: &Options, msg_type: MessageType, commit: u64) -> Message {
    Message {
        msg_type: msg_type.into(),
        to: id(options, 0).get(),
        from: id(options, 1).get(),
        term: 2,
        commit,
        ..Message::default()
    }
}

/// The message that brings that entry.
fn first_entry(options: &Options, commit: u64) -> Message {
    Message {
        log_term: 1,
        index: 2,
        entries: vec![Entry {
            term: 2,
            index: 3,
            ..Entry::default()
        }],
        ..message(options, MessageType::App, commit)
    }
}

/// The commit index on disk may be old, so a restarted member may have an old list of members. It
/// must not use that to tell another member that it is new.
#[test]
fn a_restarted_member_names_the_members_once_it_is_as_new_as_before() {
    let options = founder_of(2, 0);
    let (mut disk, mut rng) = (new_disk(1), SplitMix64::new(1));
    let mut member = SimMember::start(&mut disk, &options, ClientResults::default()).unwrap();
    member.take_part();
    member.settle(&mut disk, &mut rng);
    assert_eq!(member.frontend().known_members().len(), 2);
    member.deliver(first_entry(&options, 2));
    member.settle(&mut disk, &mut rng);
    member.deliver(message(&options, MessageType::Heartbeat, 3));
    member.settle(&mut disk, &mut rng);
    assert_eq!(member.frontend().progress().applied().get(), 3);

    drop(member);
    disk.end_process(&mut rng);
    let mut member = SimMember::start(&mut disk, &options, ClientResults::default()).unwrap();
    member.settle(&mut disk, &mut rng);
    assert_eq!(member.frontend().progress().applied().get(), 2);
    assert_eq!(member.frontend().known_members(), []);
    member.deliver(message(&options, MessageType::Heartbeat, 3));
    member.settle(&mut disk, &mut rng);
    assert_eq!(member.frontend().known_members().len(), 2);
}

/// A member that is known to the others, and has only its founding entries after a loss of power, would be
/// rejected as one that lost its disk.
#[test]
fn a_member_is_published_only_once_it_has_an_entry_of_a_leader() {
    let options = founder_of(2, 0);
    let (mut disk, mut rng) = (new_disk(1), SplitMix64::new(1));
    let mut member = SimMember::start(&mut disk, &options, ClientResults::default()).unwrap();
    member.take_part();
    let mut proposes_after = |message| {
        member.deliver(message);
        member.tick();
        member.settle(&mut disk, &mut rng);
        let mut sent = member.take_messages().into_iter();
        sent.any(|sent| sent.msg_type == MessageType::Prop as i32)
    };
    for _ in 0..100 {
        assert!(!proposes_after(message(
            &options,
            MessageType::Heartbeat,
            2
        )));
    }
    assert!(proposes_after(first_entry(&options, 3)));
}

#[test]
fn entries_are_replaced_while_they_wait_for_the_disk() {
    let options = founder_of(2, 0);
    let (mut disk, mut rng) = (new_disk(1), SplitMix64::new(1));
    let mut member = SimMember::start(&mut disk, &options, ClientResults::default()).unwrap();
    member.take_part();
    member.deliver(first_entry(&options, 2));
    for (term, commit) in [(2, 2), (3, 4)] {
        member.settle_but_disk(&mut disk);
        member.deliver(Message {
            term,
            log_term: 2,
            index: 3,
            entries: vec![Entry {
                term,
                index: 4,
                ..Entry::default()
            }],
            ..message(&options, MessageType::App, commit)
        });
    }
    member.settle_but_disk(&mut disk);
    member.settle(&mut disk, &mut rng);
    disk.crash(Survival::Nothing, &mut rng);
    let mut member = SimMember::start(&mut disk, &options, ClientResults::default()).unwrap();
    member.settle(&mut disk, &mut rng);
    assert_eq!(member.state().applied(), (Index(4), Term(3)));
}
