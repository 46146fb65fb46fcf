//! Tests in which each disk operation fails in turn, for lack of space or with an I/O error, or
//! hangs.
//!
//! All acknowledged writes must survive, and the member must continue, at the latest after its next
//! start. This includes a later loss of power, since reads may return data that a failed sync has
//! not written to the disk.

use crate::scene::{Fingerprint, Script, new_disk, options};
use tenet_base::world::SplitMix64;
use tenet_sim::disk::{Fault, SimDisk, Survival};
use tenet_sim::member::{ClientResults, SimMember};
use tenet_sim::workload::next_large_put;

/// A fault of one operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trouble {
    Fails(Fault),
    /// It fails. After the next start one write is acknowledged, and then the power fails.
    FailsBeforePowerLoss,
    /// It hangs for a while and then completes.
    Hangs,
    /// It hangs until the process is killed.
    HangsForever,
}

/// The counts of all runs.
#[derive(Debug, Default)]
struct Tally {
    runs: u64,
    /// The member failed to start, or exited, and was started again.
    ended: u64,
    /// Jobs of the keeper that were abandoned.
    given_up: u64,
    /// Pending writes when the member exited that were not executed.
    lost_unanswered: u64,
}

/// A run of a script with a fault at one operation.
struct Run<'a> {
    script: &'a Script,
    disk: SimDisk,
    rng: SplitMix64,
    answers: ClientResults,
    hang_at: Option<(u64, Trouble)>,
    /// The power fails after the first write that is acknowledged after a restart.
    loses_power: bool,
    tally: &'a mut Tally,
}

impl<'a> Run<'a> {
    fn new(script: &'a Script, trouble: Option<(u64, Trouble)>, tally: &'a mut Tally) -> Self {
        // The part of a failed operation that takes effect differs between the runs.
        let mut disk = new_disk(trouble.map_or(0, |(at, _)| at));
        if trouble.is_none() {
            disk.keep_trace();
        }
        let mut hang_at = None;
        match trouble {
            Some((at, Trouble::Fails(fault))) => disk.fail_operation(at, fault),
            Some((at, Trouble::FailsBeforePowerLoss)) => disk.fail_operation(at, Fault::Io),
            other => hang_at = other,
        }
        tally.runs += 1;
        Run {
            script,
            disk,
            rng: SplitMix64::new(9),
            answers: ClientResults::default(),
            hang_at,
            loses_power: matches!(trouble, Some((_, Trouble::FailsBeforePowerLoss))),
            tally,
        }
    }

    /// Number of acknowledged writes.
    fn answered(&self) -> usize {
        let answers = self.answers.lock().unwrap();
        answers
            .iter()
            .filter(|answer| answer.result.is_ok())
            .count()
    }

    /// Starts the member. A second attempt succeeds, since only one operation fails.
    fn start(&mut self) -> SimMember {
        for _ in 0..2 {
            let started = SimMember::start(&mut self.disk, &options(), self.answers.clone());
            match started {
                Ok(mut member) => {
                    self.settle(&mut member);
                    if member.ended().is_none() {
                        return member;
                    }
                }
                Err(error) => assert!(
                    error.to_string().contains("space")
                        || error.to_string().contains("input/output"),
                    "{error}"
                ),
            }
            self.tally.ended += 1;
            self.disk.end_process(&mut self.rng);
        }
        panic!("the member does not start");
    }

    fn settle(&mut self, member: &mut SimMember) {
        loop {
            self.hang(member);
            if !member.step(&mut self.disk, &mut self.rng) {
                break;
            }
        }
    }

    /// Lets the disk hang for a while, if that is due. The actors continue, but nothing is
    /// acknowledged.
    fn hang(&mut self, member: &mut SimMember) {
        let Some((at, trouble)) = self.hang_at else {
            return;
        };
        if self.disk.performed() < at || self.disk.is_idle() {
            return;
        }
        self.hang_at = None;
        member.settle_but_disk(&mut self.disk);
        let answered = self.answered();
        for _ in 0..30 {
            member.tick();
            member.settle_but_disk(&mut self.disk);
        }
        assert_eq!(self.answered(), answered, "answered without the disk");
        if trouble == Trouble::HangsForever {
            self.disk.end_process(&mut self.rng);
            *member = self.start();
        }
    }

    /// Sends the writes of the script one by one, and repeats those that were lost. Returns the
    /// disk operations, if they were recorded.
    fn go(mut self) -> Vec<String> {
        let ended_before = self.tally.ended;
        let mut member = self.start();
        let mut done = 0;
        while done < self.script.writes.len() {
            let answered = self.answered();
            let write = self.script.writes[done].clone();
            member.write(done as u64, write).expect("writes are valid");
            self.settle(&mut member);
            if self.answered() == answered && member.ended().is_none() {
                // It may wait for disk space, which is checked every second.
                member.check_space(&mut self.disk);
                self.settle(&mut member);
            }
            if let Some(why) = member.ended() {
                assert!(
                    why.contains("space") || why.contains("input/output"),
                    "{why}"
                );
                self.tally.ended += 1;
                self.tally.given_up += member.jobs_given_up();
                self.disk.end_process(&mut self.rng);
                member = self.start();
            }
            let found = Fingerprint::of(member.state());
            let expected = &self.script.after[done..=done + 1];
            assert!(expected.contains(&found), "after {done} writes: {found:?}");
            if self.answered() > answered {
                assert_eq!(found, expected[1], "write {done} was answered");
                done += 1;
                if self.loses_power && self.tally.ended > ended_before {
                    self.loses_power = false;
                    self.disk.crash(Survival::Nothing, &mut self.rng);
                    member = self.start();
                    let found = Fingerprint::of(member.state());
                    assert_eq!(found, self.script.after[done], "after {done} writes");
                }
            } else if found == expected[1] {
                done += 1;
            } else {
                self.tally.lost_unanswered += 1;
            }
        }
        self.tally.given_up += member.jobs_given_up();
        self.disk.trace().to_vec()
    }
}

/// Runs a script with a fault at each operation in turn. Returns the operations, and for each
/// whether the member has exited.
fn every_operation(trouble: Trouble) -> (Vec<(String, bool)>, Tally) {
    // Each write changes the store, which shows whether it was executed.
    let script = Script::of(5, 40, |rng, _| next_large_put(rng));
    let operations = Run::new(&script, None, &mut Tally::default()).go();
    assert!(operations.iter().any(|one| one.contains(".hints")));
    let mut tally = Tally::default();
    let mut outcomes = Vec::new();
    for (at, operation) in operations.into_iter().enumerate() {
        let before = tally.ended;
        Run::new(&script, Some((at as u64, trouble)), &mut tally).go();
        outcomes.push((operation, tally.ended > before));
    }
    println!(
        "{trouble:?} at each of {} operations: {tally:?}",
        outcomes.len()
    );
    (outcomes, tally)
}

#[test]
fn a_lack_of_space_at_any_operation_loses_nothing() {
    let (outcomes, tally) = every_operation(Trouble::Fails(Fault::NoSpace));
    // A store file that no manifest names can be discarded, and so can an empty WAL segment, except
    // for the first one.
    let can_wait = |operation: &str| {
        let words: Vec<&str> = operation.split(' ').collect();
        let of_store = words[1].starts_with("member/store/")
            && matches!(words[0], "create" | "write" | "sync" | "rename");
        of_store || words[1] != "member/wal/new.tmp" && operation.starts_with("create member/wal/")
    };
    let waited = outcomes.iter().filter(|(operation, _)| can_wait(operation));
    let wrong: Vec<_> = waited.clone().filter(|(_, ended)| *ended).collect();
    assert!(wrong.is_empty(), "{wrong:?}");
    assert!(waited.count() > 40 && tally.given_up > 40, "{tally:?}");
}

#[test]
fn a_failure_of_any_operation_ends_the_process_and_loses_nothing() {
    let (outcomes, _) = every_operation(Trouble::Fails(Fault::Io));
    assert!(outcomes.iter().all(|(_, ended)| *ended));
}

#[test]
fn a_loss_of_power_after_the_restart_that_follows_a_failure_loses_nothing() {
    let (outcomes, _) = every_operation(Trouble::FailsBeforePowerLoss);
    assert!(outcomes.iter().all(|(_, ended)| *ended));
}

#[test]
fn a_hang_at_any_operation_answers_nobody_and_loses_nothing() {
    let (_, tally) = every_operation(Trouble::Hangs);
    assert_eq!(tally.ended, 0);
    let (outcomes, tally) = every_operation(Trouble::HangsForever);
    assert_eq!(tally.runs, outcomes.len() as u64);
}
