//! The thread of the keeper, which writes, rewrites and scrubs the files of the store.
//!
//! It also tells the keeper when to check the free disk space, and logs what the keeper has done.

use crate::background::lower_priority;
use crate::fatal;
use crate::mailboxes::{Mail, Mailboxes, unpack};
use crate::metrics::Metrics;
use crate::waiter::TaskWaiter;
use std::time::{Duration, Instant};
use tenet_base::sizes::SPACE_LOOK_MS;
use tenet_disk::{Pacer, RealDisk};
use tenet_member::{
    Abandoned, ApplyInput, CompletedJob, Keeper, KeeperInput, KeeperOutputs, SpaceReport,
};
use tenet_store::Damage;

/// Runs the keeper until the member stops and no flush is under way.
pub(crate) fn run_keeper(
    mut keeper: Keeper,
    mut disk: RealDisk,
    pacer: &Pacer,
    mailboxes: &Mailboxes,
    metrics: &Metrics,
) {
    lower_priority();
    let (mut mail, mut inputs, mut stop) = (Vec::new(), Vec::new(), false);
    let (mut log, mut next_check) = (StoreLog::default(), Instant::now());
    while !stop || keeper.is_flushing() {
        // `submit` blocks, so the completions are there already.
        inputs.extend(
            disk.take_completions()
                .into_iter()
                .map(KeeperInput::Completed),
        );
        let resumes_us = if inputs.is_empty() {
            keeper.resumes_us()
        } else {
            Some(0)
        };
        let until = resumes_us.map_or(next_check, |us| pacer.instant(us).min(next_check));
        mailboxes.store.receive(&mut mail, Some(until));
        stop |= unpack(&mut mail, &mut inputs);
        let mut out = KeeperOutputs::default();
        keeper.handle(&mut inputs, pacer.now_us(), &mut disk, &mut out);
        if let Some(error) = &out.fatal {
            fatal::exit("failed to write the store", error);
        }
        if out.space_changed || Instant::now() >= next_check {
            let checked = keeper.check_space(&mut disk, &mut out);
            if let (Err(error), false) = (&checked, log.space_unknown) {
                tracing::error!(%error, "failed to read the free disk space");
            }
            log.space_unknown = checked.is_err();
            next_check = Instant::now() + Duration::from_millis(checked.unwrap_or(SPACE_LOOK_MS));
        }
        log.note(&out, metrics);
        mailboxes.consensus.push_all(out.consensus);
        mailboxes
            .log
            .push_all(out.log.into_iter().map(Mail::Message));
        mailboxes
            .applier
            .push_all(out.applier.into_iter().map(Mail::Message));
    }
}

/// What was logged already, of conditions that last.
#[derive(Default)]
struct StoreLog {
    space_unknown: bool,
    out_of_space: bool,
}

impl StoreLog {
    fn note(&mut self, out: &KeeperOutputs<TaskWaiter>, metrics: &Metrics) {
        if let Some(job) = out.completed {
            self.out_of_space = false;
            log_completed(job);
        }
        for input in &out.applier {
            match input {
                ApplyInput::JobAbandoned(why) => {
                    let lacks_space = matches!(why, Abandoned::NoSpace(_));
                    if !std::mem::replace(&mut self.out_of_space, lacks_space) {
                        log_abandoned(why);
                    }
                }
                ApplyInput::Scrubbed(found) => {
                    metrics.scrubbed_bytes.add(found.bytes);
                    if let Some(damage) = &found.damage {
                        metrics.damages_found.add(1);
                        log_damage(damage);
                    }
                }
                ApplyInput::LogScrubbed(found) => {
                    metrics.scrubbed_bytes.add(found.bytes);
                    if let Some((_, error)) = &found.damage {
                        metrics.damages_found.add(1);
                        tracing::error!(
                            repair = "log",
                            error = error.cause(),
                            "found damage in the WAL. No data is lost: flushing the store, so that \
                             the segment can be removed. Check the disk"
                        );
                    }
                }
                ApplyInput::Space(report) => log_space(report),
                _ => {}
            }
        }
    }
}

fn log_completed(job: CompletedJob) {
    match job {
        CompletedJob::Flush {
            index,
            bytes,
            wrote_index,
        } => tracing::info!(
            "snapshot-index" = %index,
            bytes,
            index_written = wrote_index,
            "saved snapshot to disk"
        ),
        CompletedJob::Snapshot { index, bytes } => {
            tracing::info!("snapshot-index" = %index, bytes, "applied snapshot");
        }
        CompletedJob::Rewrite { bytes } => tracing::info!(bytes, "rewrote store files"),
    }
}

fn log_abandoned(why: &Abandoned) {
    match why {
        Abandoned::NoSpace(error) => {
            tracing::warn!(%error, "no disk space to write the store; retrying");
        }
        Abandoned::Unreadable(error) => tracing::error!(
            %error,
            "a store file cannot be rewritten: a value in it is damaged. Check the disk"
        ),
    }
}

fn log_damage(damage: &Damage) {
    let error = &damage.error;
    match damage.records.first() {
        Some(revision) => tracing::error!(
            %error,
            %revision,
            records = damage.records.len(),
            "found damaged values on disk; they are not served. Check the disk"
        ),
        None => tracing::error!(
            %error,
            "found a damaged store file. No data is lost: its content is in memory and is written \
             again. Check the disk"
        ),
    }
}

fn log_space(report: &SpaceReport) {
    let free_bytes = report.free_bytes;
    if report.gave_up_ballast {
        tracing::warn!(
            free_bytes,
            "no disk space left; removed the ballast file so that deletes and compactions still work"
        );
    }
    match (report.changed, report.low) {
        (true, true) => tracing::error!(
            free_bytes,
            "disk space is low; rejecting writes. Free space on the disk, or delete keys and \
             compact; then disarm the alarm"
        ),
        (true, false) => tracing::info!(
            free_bytes,
            "disk space is sufficient again; writes are accepted once the alarm is disarmed"
        ),
        (false, _) => {}
    }
}
