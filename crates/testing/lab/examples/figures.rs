//! Measures the time of runs and the size of their traces.
//!
//! `cargo run --release -p tenet-lab --example figures`

#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a program that measures and talks to a person"
)]

use std::time::Instant;

use tenet_lab::{Action, Input, Session, Start, Timed, run};

/// A session with writes, reads and crashes until its end.
fn busy(members: u64, end_ms: u64) -> Input {
    let mut actions = Vec::new();
    for (number, at_ms) in (0..end_ms).step_by(500).enumerate() {
        let node = number as u64 % members + 1;
        let key = format!("k{}", number % 10);
        let value = number.to_string();
        let action = match number % 20 {
            17 if members > 1 => Action::Crash { node },
            19 => Action::Restart {
                node: (number as u64 - 2) % members + 1,
            },
            n if n % 3 == 0 => Action::Read {
                node,
                key,
                linearizable: true,
            },
            _ => Action::Write { node, key, value },
        };
        actions.push(Timed { at_ms, action });
    }
    Input::Session(Session {
        members,
        seed: 1,
        start: Start::Healthy,
        end_ms,
        actions,
    })
}

fn main() {
    for (members, end_ms) in [(3, 10_000), (3, 180_000), (7, 70_000)] {
        let input = busy(members, end_ms);
        let began = Instant::now();
        let trace = run(&input);
        let ran = began.elapsed();
        let sealed = trace.seal();
        let all = began.elapsed();
        let count = trace.events.len();
        println!(
            "{members} members, {} s: {count} events in {:.1} ms ({:.0} a second), with JSON of {} \
             KiB {:.1} ms",
            end_ms / 1_000,
            ran.as_secs_f64() * 1e3,
            count as f64 / ran.as_secs_f64(),
            sealed.json.len() / 1024,
            all.as_secs_f64() * 1e3,
        );
    }
}
