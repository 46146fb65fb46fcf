//! Tests with random sessions: equal ones give equal traces, and none violates an invariant.

use super::*;
use proptest::prelude::*;
use tenet_lab::{DiskState, Replay};

fn link_state() -> impl Strategy<Value = LinkState> {
    prop_oneof![
        Just(LinkState::Up),
        Just(LinkState::Cut),
        Just(LinkState::Slow),
        Just(LinkState::Lossy)
    ]
}

fn action() -> impl Strategy<Value = Action> {
    let node = 1..=7u64;
    let text = "[a-c]";
    let disk = prop_oneof![
        Just(DiskState::Ok),
        Just(DiskState::Slow),
        Just(DiskState::Hung)
    ];
    let groups = proptest::collection::vec(0..3usize, 7).prop_map(|side| {
        let of = |group| {
            (1..=7)
                .filter(|id| side[*id as usize - 1] == group)
                .collect()
        };
        (0..3).map(of).collect::<Vec<Vec<u64>>>()
    });
    prop_oneof![
        6 => (node.clone(), text, text).prop_map(|(n, k, v)| write(n, &k, &v)),
        3 => (node.clone(), text, any::<bool>()).prop_map(|(n, k, l)| read(n, &k, l)),
        1 => node.clone().prop_map(|node| Action::Campaign { node }),
        3 => node.clone().prop_map(|node| Action::Crash { node }),
        1 => node.clone().prop_map(|node| Action::Stop { node }),
        5 => node.clone().prop_map(|node| Action::Restart { node }),
        1 => node.clone().prop_map(|node| Action::Pause { node }),
        2 => node.clone().prop_map(|node| Action::Resume { node }),
        3 => (node.clone(), 1..7u64, link_state()).prop_map(|(from, by, state)| {
            Action::Link { from, to: (from + by - 1) % 7 + 1, state }
        }),
        2 => groups.prop_map(|groups| Action::Partition { groups }),
        3 => Just(Action::Heal),
        2 => (node.clone(), disk).prop_map(|(node, state)| Action::Disk { node, state }),
        1 => node.clone().prop_map(|to| Action::Transfer { to }),
        2 => (node.clone(), any::<bool>()).prop_map(|(node, learner)| Action::Add { node, learner }),
        1 => node.clone().prop_map(|node| Action::Promote { node }),
        1 => node.clone().prop_map(|node| Action::Remove { node }),
        2 => node.prop_map(|node| Action::Compact { node }),
    ]
}

fn sessions() -> impl Strategy<Value = Session> {
    let actions = proptest::collection::vec((0..1_500u64, action()), 0..60);
    (1..=7u64, any::<u32>(), any::<bool>(), actions).prop_map(|(members, seed, fresh, actions)| {
        let mut at_ms = 0;
        let mut timed = Vec::new();
        for (after_ms, action) in actions {
            at_ms += after_ms / 3;
            timed.push(Timed { at_ms, action });
        }
        Session {
            members,
            seed,
            start: if fresh { Start::Fresh } else { Start::Healthy },
            end_ms: at_ms + 2_000,
            actions: timed,
        }
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..Default::default() })]

    #[test]
    fn nothing_that_a_person_does_breaks_anything(session in sessions()) {
        let trace = run(session.clone());
        let mut moment = Moment::start_of(&trace);
        for event in &trace.events {
            moment.add(event);
        }
        moment.check();
        let again = tenet_lab::run(&Input::Session(session));
        prop_assert_eq!(trace.seal(), again.seal());
    }

    /// The page keeps what it has shown when a person acts or the run gets longer.
    #[test]
    fn the_past_does_not_depend_on_what_follows(session in sessions(), share in 0.0..1.0f64) {
        let end_ms = 1 + (session.end_ms as f64 * share) as u64;
        let mut earlier = Session { end_ms, ..session.clone() };
        earlier.actions.retain(|timed| timed.at_ms <= end_ms);
        let (past, whole) = (run(earlier), run(session));
        prop_assert_eq!(&past.start, &whole.start);
        let same = whole.events.partition_point(|event| event.at_us <= past.end_us);
        prop_assert_eq!(past.events.len(), same);
        for (then, later) in past.events.iter().zip(&whole.events) {
            prop_assert_eq!(then, later);
        }
    }
}

#[test]
fn runs_of_the_simulator_can_be_seen() {
    for seed in 0..20 {
        let world = Replay {
            seed,
            from: 500,
            steps: 400,
        };
        let trace = tenet_lab::run(&Input::Replay { world });
        assert!(trace.events.len() >= 100, "{}", trace.events.len());
        let end = Moment::end_of(&trace);
        end.check();
        let again = tenet_lab::run(&Input::Replay { world });
        assert_eq!(trace.seal().hash, again.seal().hash);
    }
}
