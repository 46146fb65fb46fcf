//! Tests every action in every condition of a member: each has an effect or a reason why not.

use super::*;
use tenet_lab::{Condition, DiskState, Role};

fn all_actions(node: u64) -> Vec<Action> {
    let other = node % 7 + 1;
    let mut all = vec![
        write(node, "x", "2"),
        read(node, "x", true),
        read(node, "x", false),
        Action::Campaign { node },
        Action::Crash { node },
        Action::Stop { node },
        Action::Restart { node },
        Action::Pause { node },
        Action::Resume { node },
        Action::Transfer { to: node },
        Action::Add {
            node,
            learner: true,
        },
        Action::Add {
            node,
            learner: false,
        },
        Action::Promote { node },
        Action::Remove { node },
        Action::Compact { node },
        Action::Heal,
    ];
    for state in [
        LinkState::Up,
        LinkState::Cut,
        LinkState::Slow,
        LinkState::Lossy,
    ] {
        all.push(Action::Link {
            from: node,
            to: other,
            state,
        });
        all.push(Action::Link {
            from: other,
            to: node,
            state,
        });
    }
    for state in [DiskState::Ok, DiskState::Slow, DiskState::Hung] {
        all.push(Action::Disk { node, state });
    }
    all
}

/// The name of a condition, the member that is in it, and the actions that lead to it.
type Case = (&'static str, u64, Vec<(u64, Action)>);

fn conditions() -> Vec<Case> {
    vec![
        ("leader", 1, vec![]),
        ("follower", 2, vec![]),
        ("down", 2, vec![(0, Action::Crash { node: 2 })]),
        ("paused", 2, vec![(0, Action::Pause { node: 2 })]),
        ("paused leader", 1, vec![(0, Action::Pause { node: 1 })]),
        ("absent", 5, vec![]),
        (
            "learner",
            4,
            vec![(
                0,
                Action::Add {
                    node: 4,
                    learner: true,
                },
            )],
        ),
        ("removed", 3, vec![(0, Action::Remove { node: 3 })]),
        (
            "removed while down",
            3,
            vec![
                (0, Action::Crash { node: 3 }),
                (10, Action::Remove { node: 3 }),
            ],
        ),
        (
            "with a hung disk",
            2,
            vec![(
                0,
                Action::Disk {
                    node: 2,
                    state: DiskState::Hung,
                },
            )],
        ),
        (
            "stopping with a hung disk",
            1,
            vec![
                (
                    0,
                    Action::Disk {
                        node: 1,
                        state: DiskState::Hung,
                    },
                ),
                (10, write(1, "x", "lost")),
                (950, Action::Stop { node: 1 }),
            ],
        ),
        (
            "alone",
            1,
            vec![
                (0, Action::Remove { node: 3 }),
                (300, Action::Remove { node: 2 }),
            ],
        ),
    ]
}

#[test]
fn every_action_at_every_kind_of_member_is_answered() {
    for (condition, node, before) in conditions() {
        for action in all_actions(node) {
            let mut actions = before.clone();
            actions.push((1_000, action.clone()));
            actions.push((3_000, Action::Heal));
            let trace = run(session(3, 9_000, &actions));
            let mut moment = Moment::start_of(&trace);
            for event in &trace.events {
                moment.add(event);
                moment.check();
            }
            let answered = trace.events.iter().any(|event| event.at_us == 1_000_000);
            assert!(answered, "{action:?} at {condition}:\n{}", lines(&trace));
            let unanswered = |client: &&tenet_lab::ClientOp| client.state == Outcome::Waiting;
            assert_eq!(
                moment.clients.values().find(unanswered),
                None,
                "{condition}"
            );
        }
    }
}

#[test]
fn members_join_learn_vote_and_leave() {
    let actions = [
        (
            0,
            Action::Add {
                node: 4,
                learner: true,
            },
        ),
        (500, Action::Promote { node: 4 }),
        (1_000, Action::Remove { node: 1 }),
        (4_000, write(4, "x", "2")),
        (
            5_000,
            Action::Add {
                node: 1,
                learner: false,
            },
        ),
    ];
    let (trace, joined) = end_of(3, 900, &actions[..2]);
    assert_eq!(
        joined.nodes[&4].vitals.voters,
        [1, 2, 3, 4],
        "{}",
        lines(&trace)
    );
    assert_eq!(joined.kv(4, "y"), Some("2"));
    let (trace, end) = end_of(3, 6_000, &actions);
    assert_eq!(
        end.nodes[&1].vitals.state,
        Condition::Removed,
        "{}",
        lines(&trace)
    );
    let leader = end.leader().expect("somebody leads");
    assert_eq!(end.nodes[&leader].vitals.voters, [2, 3, 4]);
    assert_eq!(end.client(1).0, Outcome::Done, "{}", lines(&trace));
    let last = trace.events.iter().rfind(|event| event.kind == "ignored");
    let why = last
        .and_then(|event| event.why.as_deref())
        .unwrap_or_default();
    assert!(
        why.contains("an id is never used again"),
        "{}",
        lines(&trace)
    );
}

#[test]
fn leadership_goes_where_it_is_sent_and_before_a_stop() {
    let (trace, end) = end_of(3, 500, &[(0, Action::Transfer { to: 3 })]);
    assert_eq!(end.leader(), Some(3), "{}", lines(&trace));
    let (trace, end) = end_of(3, 500, &[(0, Action::Stop { node: 1 })]);
    assert_eq!(
        end.nodes[&1].vitals.state,
        Condition::Down,
        "{}",
        lines(&trace)
    );
    assert!(
        end.leader().is_some(),
        "nobody had to wait for a timeout: {}",
        lines(&trace)
    );
}

#[test]
fn a_paused_member_finds_what_has_come_meanwhile() {
    let actions = [
        (0, Action::Pause { node: 3 }),
        (10, write(1, "x", "2")),
        (500, read(3, "x", true)),
        (900, Action::Resume { node: 3 }),
    ];
    let (trace, paused) = end_of(3, 890, &actions);
    assert_eq!(paused.kv(3, "x"), Some("1"));
    assert_eq!(paused.client(2).0, Outcome::Waiting);
    assert!(!paused.flights.is_empty(), "{}", lines(&trace));
    let (trace, end) = end_of(3, 1_500, &actions);
    assert_eq!(end.kv(3, "x"), Some("2"));
    assert_eq!(end.client(2), (Outcome::Done, "2"), "{}", lines(&trace));
    assert_eq!(end.leader(), Some(1));
}

#[test]
fn one_way_cuts_leave_one_direction() {
    // The followers get messages of the leader, but it gets none of theirs, so it steps down.
    let cut = |from| Action::Link {
        from,
        to: 1,
        state: LinkState::Cut,
    };
    let (trace, end) = end_of(3, 8_000, &[(0, cut(2)), (0, cut(3))]);
    let leader = end.leader();
    assert!(
        leader.is_some_and(|leader| leader != 1),
        "{}",
        lines(&trace)
    );
    assert_ne!(end.nodes[&1].vitals.role, Role::Leader);
}

#[test]
fn timers_at_time_0_run_already() {
    let trace = run(session(3, 0, &[]));
    let timers = trace.start.nodes.values().map(|node| node.vitals.timer);
    let timers: Vec<_> = timers.collect();
    assert_eq!(timers[0], None, "a leader has none");
    for timer in timers[1..].iter().flatten() {
        assert!(timer.from_us <= 0 && timer.due_us > 0, "{timer:?}");
        assert!(
            (900_000..2_000_000).contains(&(timer.due_us - timer.from_us)),
            "{timer:?}"
        );
    }
    assert_eq!(timers.iter().flatten().count(), 2);
}

#[test]
fn one_to_seven_members_work() {
    for members in 1..=7 {
        let (trace, end) = end_of(members, 1_000, &[(10, write(members, "x", "2"))]);
        assert_eq!(end.leader(), Some(1));
        assert_eq!(
            end.client(1).0,
            Outcome::Done,
            "{members} members:\n{}",
            lines(&trace)
        );
        assert_eq!(end.nodes.len() as u64, members);
    }
}
