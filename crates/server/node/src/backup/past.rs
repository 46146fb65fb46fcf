//! Revisions that are compacted, restored from the archive for the Browse service.
//!
//! Only a caller that may do everything gets them: a compaction may have been meant to remove a secret, and a
//! restore is much work. One runs at a time, within the budget of background work.

use super::Backup;
use crate::Node;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenet_api::Status;
use tenet_archive::Scratchpad;
use tenet_backup::{Error, Mark, Reader, Replay, Target};
use tenet_base::limits::ARCHIVE_VIEWS_MAX;
use tenet_member::AuthInfo;
use tenet_mvcc::View;
use tenet_proto::Code;
use tenet_proto::tenetpb::{Archived, Moment};
use tenet_runtime::background;
use tenet_state::Authorized;

/// How long a call waits for a restore, and how often it looks.
const PATIENCE: Duration = Duration::from_secs(3);
const LOOK: Duration = Duration::from_millis(20);
/// A view that is not used for so long is closed, and a failure is forgotten.
const UNUSED: Duration = Duration::from_secs(300);
const FAILURE_KEPT: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
struct Inner {
    /// The one that was used last comes last.
    views: VecDeque<(Arc<View>, Instant)>,
    /// The revision that is being restored, and the share that is done.
    restoring: Option<(i64, f64)>,
    failure: Option<(i64, Error, Instant)>,
}

#[derive(Debug, Default)]
pub(super) struct Past(Mutex<Inner>);

impl Past {
    pub(super) fn close_unused(&self) {
        self.0
            .lock()
            .views
            .retain(|(_, used)| used.elapsed() < UNUSED);
    }
}

fn unavailable(error: &Error) -> Status {
    match error {
        Error::Unavailable { .. } | Error::Empty => {
            Status::new(Code::OutOfRange, error.to_string())
        }
        _ => Status::new(
            Code::FailedPrecondition,
            format!("cannot read the archive: {error}"),
        ),
    }
}

impl Node {
    fn backup_for(&self, who: &AuthInfo) -> Option<&Arc<Backup>> {
        let backup = self.backup.get()?;
        self.describe_caller(who).ok()?.is_root.then_some(backup)
    }

    /// The seconds that a caller can read from the archive.
    pub(crate) fn archived(&self, who: &AuthInfo) -> Vec<Archived> {
        let moment = |mark: Mark| {
            Some(Moment {
                unix_s: mark.second,
                revision: mark.revision,
            })
        };
        let spans = self
            .backup_for(who)
            .map(|backup| backup.board.status().spans);
        Vec::from_iter(spans.into_iter().flatten().map(|span| Archived {
            first: moment(span.from),
            last: moment(span.to),
        }))
    }

    /// The revision at the beginning of a second, by the archive.
    pub(crate) async fn find_second(&self, who: &AuthInfo, unix_s: i64) -> Result<Moment, Status> {
        let backup = self.backup_for(who).ok_or_else(|| {
            let text =
                "times are looked up in the archive, which needs --backup-url and the root role";
            Status::new(Code::FailedPrecondition, text)
        })?;
        let archive = Arc::clone(&backup.settings.archive.archive);
        let locate = move || Reader::open(&archive)?.locate(Target::Second(unix_s.max(0)));
        let point = self.browsing.run(locate).await?;
        let revision = point.map_err(|error| unavailable(&error))?.revision;
        Ok(Moment { unix_s, revision })
    }

    /// A view from the archive, if the member has compacted a revision and the caller may read it there.
    pub(crate) async fn past_view(
        &self,
        who: &AuthInfo,
        revision: i64,
    ) -> Result<Option<Arc<View>>, Status> {
        let is_compacted = (1..self.compact_revision()).contains(&revision);
        let Some(backup) = is_compacted.then(|| self.backup_for(who)).flatten() else {
            return Ok(None);
        };
        let began = Instant::now();
        loop {
            match self.look_for(backup, revision)? {
                Ok(view) => return Ok(Some(view)),
                Err((restored, share)) if began.elapsed() >= PATIENCE => {
                    let percent = (100.0 * share) as u32;
                    let text =
                        format!("restoring revision {restored} from the archive: {percent} %");
                    return Err(Status::new(Code::Unavailable, text));
                }
                Err(_) => tokio::time::sleep(LOOK).await,
            }
        }
    }

    /// An open view with a revision, or else the restore that is under way.
    fn look_for(
        &self,
        backup: &Arc<Backup>,
        revision: i64,
    ) -> Result<Result<Arc<View>, (i64, f64)>, Status> {
        let mut past = backup.past.0.lock();
        let at = past
            .views
            .iter()
            .position(|(view, _)| view.resolve(revision).is_ok());
        if let Some((view, _)) = at.and_then(|at| past.views.remove(at)) {
            past.views.push_back((Arc::clone(&view), Instant::now()));
            return Ok(Ok(view));
        }
        match (&past.failure, past.restoring) {
            (Some((failed, error, at)), _)
                if *failed == revision && at.elapsed() < FAILURE_KEPT =>
            {
                Err(unavailable(error))
            }
            (_, Some(restoring)) => Ok(Err(restoring)),
            _ => {
                let (node, backup) = (self.clone(), Arc::clone(backup));
                background::spawn("past", move || node.restore_view(&backup, revision))?;
                Ok(Err(*past.restoring.insert((revision, 0.0))))
            }
        }
    }

    fn restore_view(&self, backup: &Backup, revision: i64) {
        let mut place = Scratchpad {
            directory: self.directory.roots().data_dir.clone(),
            is_beside_member: true,
            progress: &mut |bytes, share| {
                backup.past.0.lock().restoring = Some((revision, share));
                self.pacer.spend(bytes, Duration::ZERO);
            },
        };
        let restored = Reader::open(&backup.settings.archive.archive).and_then(|mut reader| {
            let point = reader.locate(Target::Revision(revision))?;
            let view = Replay::to(&mut reader, &point, &mut place)?
                .state
                .views()
                .load();
            Ok(Arc::clone(view.keys(Authorized::internal())))
        });
        let mut past = backup.past.0.lock();
        past.restoring = None;
        match restored {
            Ok(view) => past.views.push_back((view, Instant::now())),
            Err(error) => past.failure = Some((revision, error, Instant::now())),
        }
        if past.views.len() > ARCHIVE_VIEWS_MAX {
            past.views.pop_front();
        }
    }
}
