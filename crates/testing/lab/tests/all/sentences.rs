//! Tests the exact sentences of each kind of event, with their reasons.

use super::*;
use tenet_lab::DiskState;

/// Checks that the trace of a run has every expected line.
fn tells(actions: &[(u64, Action)], end_ms: u64, expected: &[&str]) {
    let trace = run(session(3, end_ms, actions));
    let line = |event: &tenet_lab::Event| match &event.why {
        Some(why) => format!("{}: {why}", event.text),
        None => event.text.clone(),
    };
    let said: Vec<_> = trace.events.iter().map(line).collect();
    for expected in expected {
        assert!(
            said.iter().any(|line| line == expected),
            "nobody says {expected:?}:\n{}",
            lines(&trace)
        );
    }
}

#[test]
fn a_write() {
    tells(
        &[(20, write(2, "x", "2"))],
        400,
        &[
            "A client asks node 2 to write x=2",
            "Node 2 passes the write on to node 1: only the leader of term 2 appends",
            "Node 1 appends entry 7 (x=2): node 2 has passed it on; only the leader appends",
            "Node 1 has entry 7 (x=2) on disk: entry 7 is on disk at 1 of 3 voters, and 2 are needed",
            "Node 3 appends entry 7 (x=2): both have entry 6 of term 2 before it; the answer waits until \
         its disk has it",
            "Node 3 has entry 7 (x=2) on disk: now it may say so to node 1",
            "Entry 7 (x=2) is committed: on the disks of nodes 1 and 3, 2 of 3 voters: every later \
         leader will have it",
            "Node 1 applies entry 7 (x=2): entries up to 7 are committed",
            "Node 1 knows that node 2 has everything up to 7",
            "Node 2 hears that entry 7 (x=2) is committed: node 1, the leader, has counted a majority",
            "Node 2 tells its client that it is done (write x=2): entry 7 is committed and applied here",
            "Node 1 sends heartbeats to nodes 2 and 3: whoever hears nothing for an election timeout \
         campaigns",
            "Node 2 hears from node 1: its election timer starts again",
            "Node 1 hears that node 2 follows",
        ],
    );
}

#[test]
fn elections_and_what_they_undo() {
    let actions = [
        (0, partition(&[&[1], &[2, 3]])),
        (20, write(1, "x", "old")),
        (4_000, write(2, "x", "new")),
        (4_500, read(1, "x", false)),
        (6_000, Action::Heal),
    ];
    tells(
        &actions,
        7_500,
        &[
            "The network falls apart: 1 | 2 and 3: members that cannot talk to a majority can decide \
         nothing",
            "A heartbeat from node 1 to node 2 is lost: the link is cut",
            "Node 2 asks who would vote for it: it has waited 1.1 s for a leader; each waits a time of \
         its own, drawn between 1 and 2 s, so that two rarely campaign at once",
            "Node 3 would vote for node 2 in term 3: asking binds nobody; both logs end at entry 6 of \
         term 2",
            "Node 2 asks for votes in term 3: nodes 2 and 3 would vote for it, 2 of 3 voters: enough to \
         win",
            "Node 2 asks nodes 1 and 3 for their votes: its own vote is on disk now",
            "Node 3 votes for node 2 in term 3: it has not voted for another in term 3; both logs end at \
         entry 6 of term 2",
            "Node 3 sends node 2 its vote: it is on disk now: after a crash it cannot vote for another in \
         that term",
            "Node 2 is elected leader of term 3: nodes 2 and 3 have voted for it, 2 of 3 voters: two \
         majorities share a member, and nobody votes twice in a term",
            "Node 3 follows node 2, the leader of term 3, and appends entry 7 (empty, the first of term \
         3): both have entry 6 of term 2 before it; the answer waits until its disk has it",
            "Node 1 stops leading term 2: it has heard from 1 of 3 voters within an election timeout \
         (1 s), itself included: another majority may have a leader by now",
            "Node 1 answers with what is old (read x here: 1): it has asked nobody, and has applied \
         entries up to 6: by now x=new",
            "The client of node 1 does not know whether it is done (write x=old): after 5 s the entry is \
         not known to be committed: it may be lost, or committed later",
            "All links are up",
            "Node 1 gives up its entry 7 for what node 2 has there: it was never committed, and the log \
         of the leader decides: node 2 leads term 3",
        ],
    );
}

#[test]
fn refusals() {
    let actions = [
        (0, partition(&[&[1], &[2, 3]])),
        (20, write(1, "a", "1")),
        (30, write(1, "b", "1")),
        (2_500, write(3, "x", "new")),
        (3_000, Action::Crash { node: 3 }),
        (3_010, Action::Crash { node: 2 }),
        (3_300, Action::Heal),
        (3_400, Action::Restart { node: 2 }),
        (3_500, Action::Campaign { node: 1 }),
        (3_700, Action::Campaign { node: 2 }),
    ];
    tells(
        &actions,
        6_000,
        &[
            "Node 1 asks who would vote for it: its timer was ended; a leader that others hear is not \
         disturbed by a question",
            "Node 2 would not vote for node 1: it has voted for itself in term 3",
            "Node 1 gives up its campaign: node 2 is in term 3, it was in 2",
            "Node 1 would vote for node 2 in term 4: asking binds nobody; its log ends in term 3, mine in \
         term 2",
            "Node 1 refuses the entries of node 2: they follow entry 8 of term 3, and its entry 8 is of \
         term 2: before it the logs may differ too",
            "Node 2 goes back to entry 7 for node 1: it has refused what follows entry 8; before the \
         place where two logs agree they are equal",
            "Node 1 gives up its entries 7 and 8 for what node 2 has there: they were never committed, \
         and the log of the leader decides: node 2 leads term 4",
            "The question for a vote from node 1 to node 3 is lost: node 3 is down",
        ],
    );
}

#[test]
fn snapshots_and_members() {
    let actions = [
        (0, Action::Crash { node: 3 }),
        (100, write(1, "x", "3")),
        (300, Action::Compact { node: 1 }),
        (400, Action::Restart { node: 3 }),
        (
            1_500,
            Action::Add {
                node: 4,
                learner: true,
            },
        ),
        (1_510, Action::Promote { node: 4 }),
        (2_000, Action::Promote { node: 4 }),
        (2_500, Action::Transfer { to: 4 }),
        (3_000, Action::Remove { node: 4 }),
        (
            4_500,
            Action::Add {
                node: 4,
                learner: false,
            },
        ),
    ];
    tells(
        &actions,
        5_000,
        &[
            "Node 3 crashes and loses nothing: everything that it had was on its disk",
            "Node 1 drops its log up to entry 7: its state is on disk; node 3 will need a snapshot",
            "Node 3 starts from its disk: that is where it finds term 2 and entries up to 6; what it had \
         applied since its state was last made durable it applies again",
            "Node 1 sends node 3 a snapshot: its log begins at entry 8, and node 3 lacks earlier ones",
            "Node 3 takes the state of node 1 in place of its log: it ended at entry 6, and the leader \
         has dropped the entries up to 7",
            "Node 3 has the state as of entry 7 on disk: now it may say so to node 1",
            "Node 1 appends entry 8 (node 4 learns): a change of who votes is an entry like any other, \
         and counts once it is applied",
            "Node 4 is not promoted: it is no learner",
            "Node 4 starts with an empty log: it is part of the configuration now, and the leader sends \
         it the log",
            "Node 4 refuses the entries of node 1: they follow entry 7, and its log ends at 0: a log has \
         no gaps",
            "Node 1 asks node 4 to campaign at once: whoever leads next must have all that is committed; \
         until then no new entries are taken",
            "Node 4 campaigns at once in term 3: node 1, the leader, has asked it to take over",
            "Node 1 stops leading term 2: node 4 is in term 3, and a later term ends every earlier one",
            "Node 4 tells node 1 that its term is over: it leads term 2, and this is term 3",
            "Node 4 ends for good: it has applied its own removal",
            "Node 1 does not give node 4 a vote: node 4 was removed, and an id is never used again: its \
         old votes could count twice",
        ],
    );
}

#[test]
fn disks_and_processes() {
    let hung = Action::Disk {
        node: 1,
        state: DiskState::Hung,
    };
    let actions = [
        (0, Action::Pause { node: 3 }),
        (100, Action::Resume { node: 3 }),
        (200, hung),
        (210, write(1, "x", "3")),
        (3_000, Action::Crash { node: 1 }),
        (3_010, Action::Restart { node: 1 }),
        (
            3_020,
            Action::Disk {
                node: 1,
                state: DiskState::Ok,
            },
        ),
        (3_030, Action::Restart { node: 1 }),
        (3_040, Action::Resume { node: 2 }),
        (3_500, read(1, "x", true)),
        (4_000, Action::Stop { node: 2 }),
    ];
    tells(
        &actions,
        5_000,
        &[
            "Node 3 is paused: as a process that gets no time; it will not know how long it took",
            "Node 3 goes on: it finds what has come for it in the last 5 s",
            "The disk of node 1 hangs: what it was given stays unanswered",
            "Node 1 offers leadership to node 2: its disk has not answered for an election timeout (1 s)",
            "Node 1 gives up on its disk and does not campaign: it has not answered for two election \
         timeouts (2 s)",
            "Node 1 crashes and loses entries 7 and 8: they had not reached the disk, so nobody was \
         promised that they would last",
            "The client of node 1 does not know whether it is done (write x=3): the member is gone; \
         others may have the entry",
            "Node 1 does not start: its disk does not answer",
            "The disk of node 1 works: a sync takes 5 to 10 ms",
            "Node 2 has nothing to go on with: node 2 is up",
            "Node 1 asks node 2 how far it must be: only the leader knows everything that is committed",
            "Node 2 asks the others whether it still leads: a leader that was replaced would not know, \
         and would answer with what is old",
            "Node 1 may read once it has applied entry 8: that was committed when it was asked for, and \
         node 2 still led",
            "Node 1 answers (read x: 3): everything up to entry 8 was committed when it was asked for, \
         and this member has applied it",
            "Node 2 is asked to stop: it hands over what it leads and finishes what it writes",
            "Node 2 has stopped: everything that it had is on its disk",
        ],
    );
}
