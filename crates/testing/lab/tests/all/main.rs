//! Tests of the lab through its public API: sessions in, traces out.

mod actions;
mod fold;
mod lessons;
mod random;
mod sentences;

use fold::Moment;
use tenet_lab::{Action, Input, LinkState, Outcome, Session, Start, Timed, Trace};

/// A session of a healthy cluster with actions at the given milliseconds.
fn session(members: u64, end_ms: u64, actions: &[(u64, Action)]) -> Session {
    Session {
        members,
        seed: 1,
        start: Start::Healthy,
        end_ms,
        actions: actions
            .iter()
            .map(|(at_ms, action)| Timed {
                at_ms: *at_ms,
                action: action.clone(),
            })
            .collect(),
    }
}

fn run(session: Session) -> Trace {
    session.check().expect("it can be run");
    let trace = tenet_lab::run(&Input::Session(session));
    assert_eq!(trace.cut_short, None);
    trace
}

/// Runs a session. Returns the trace and the checked state at its end.
fn end_of(members: u64, end_ms: u64, actions: &[(u64, Action)]) -> (Trace, Moment) {
    let trace = run(session(members, end_ms, actions));
    let end = Moment::end_of(&trace);
    end.check();
    (trace, end)
}

fn write(node: u64, key: &str, value: &str) -> Action {
    Action::Write {
        node,
        key: key.into(),
        value: value.into(),
    }
}

fn read(node: u64, key: &str, linearizable: bool) -> Action {
    Action::Read {
        node,
        key: key.into(),
        linearizable,
    }
}

fn partition(groups: &[&[u64]]) -> Action {
    Action::Partition {
        groups: groups.iter().map(|group| group.to_vec()).collect(),
    }
}

/// Formats a trace like the command line, for failed tests.
fn lines(trace: &Trace) -> String {
    trace
        .events
        .iter()
        .map(|event| format!("{event}\n"))
        .collect()
}
