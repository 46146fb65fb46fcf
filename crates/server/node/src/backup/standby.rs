//! A stand-by: a learner whose leader is an archive.
//!
//! Where it cannot go on from its state, after a gap or a restore of its cluster, it marks its directory and
//! restarts. The start then restores the archive anew, as it does for an empty or a damaged directory.
//! A promotion is a recovery in which the archive is the member that is lost.

use super::source::OwnSource;
use super::{NamedArchive, Trouble};
use crate::Node;
use crate::options::Options;
use crate::repair::{Desk, Repairs};
use crate::start::{Locked, open};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenet_api::Status;
use tenet_archive::{Standby, restore_standby};
use tenet_backup::{ARCHIVE_LEADER, Followed, Follower, Origin, Target};
use tenet_base::Index;
use tenet_base::disk::DiskOp;
use tenet_datadir::{NewCluster, StartError};
use tenet_disk::RealDisk;
use tenet_member::Input;
use tenet_member::repair::files::Part;
use tenet_member::repair::recovery::Recovery;
use tenet_proto::Code;
use tenet_proto::raftpb::Message;
use tenet_runtime::background;
use tenet_state::Member;
use tokio::runtime::Handle;
use tokio::sync::watch;

/// Time between two looks at the archive, and between two attempts to restore it.
const POLL: Duration = Duration::from_millis(400);
const RETRY: Duration = Duration::from_secs(1);
/// The time without progress after which entries are sent again, or a promotion stops waiting for more.
const STALLED: Duration = Duration::from_secs(3);
/// A cluster whose archive has a younger second than this may be running.
const ALIVE_S: i64 = 15;

/// How far a stand-by has come.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct State {
    pub(super) second: Option<i64>,
    pub(super) is_failing: bool,
    /// How often it has found nothing to apply.
    idle_rounds: u64,
}

/// A running stand-by.
#[derive(Debug)]
pub(crate) struct Following {
    state: watch::Sender<State>,
    pub(super) started: Instant,
    repairs: Arc<Repairs>,
}

/// Opens the data directory of a stand-by, after it has restored it if need be. `followed` is
/// `--standby-url`, with the cluster of the other flags. `None` if this process is no stand-by.
///
/// # Errors
/// If flags and directory do not fit, or the disk fails. It waits for an archive that fails.
pub async fn open_standby<'a>(
    options: &'a Options,
    followed: Option<(&NamedArchive, NewCluster)>,
    desk: &Desk,
) -> Result<Option<(Locked<'a>, Origin)>, String> {
    let disk = RealDisk::new(desk.repairs.settings.roots.clone(), Arc::default(), true);
    loop {
        let has_data = tenet_datadir::is_initialized(&options.data_dir, options.wal_dir.as_deref());
        let (archive, cluster) = match (kind_of(&disk, desk)?, &followed) {
            (None | Some(Standby::Promoted), None) => return Ok(None),
            (Some(Standby::Promoted), Some(_)) => {
                tracing::warn!("this stand-by was promoted; remove --standby-url from its flags");
                return Ok(None);
            }
            (Some(Standby::Following(_)), None) => {
                return Err(
                    "the data directory is that of a stand-by. Start it with --standby-url; \
                            \"tenet backup promote\" then makes it a cluster"
                        .to_owned(),
                );
            }
            (None, Some(_)) if has_data.unwrap_or(true) => {
                return Err(
                    "the data directory is that of a member. Give a stand-by an empty one"
                        .to_owned(),
                );
            }
            (None, Some(followed)) => followed,
            (Some(Standby::Following(origin)), Some(followed)) => match open(options) {
                Ok(locked) => return Ok(Some((locked, origin))),
                Err(StartError::Boot(error)) => {
                    tracing::warn!(cause = error.cause(), "restoring the archive anew");
                    followed
                }
                Err(error) => return Err(error.to_string()),
            },
        };
        restore(options, archive, cluster.clone(), desk).await?;
    }
}

/// What a directory is. A promotion has begun once its recovery is ordered.
fn kind_of(disk: &RealDisk, desk: &Desk) -> Result<Option<Standby>, String> {
    match Standby::read(disk)? {
        Some(Standby::Following(_)) if Recovery::read(disk).is_ok_and(|order| order.is_some()) => {
            let written = desk.repairs.run(Standby::Promoted.write());
            written
                .map(|()| Some(Standby::Promoted))
                .map_err(|error| error.to_string())
        }
        kind => Ok(kind),
    }
}

async fn restore(
    options: &Options,
    archive: &NamedArchive,
    cluster: NewCluster,
    desk: &Desk,
) -> Result<(), String> {
    let mut trouble = Trouble::of("read the archive to follow");
    let point = loop {
        let located = archive.locate(Target::Latest).await;
        trouble.note(&located);
        match located {
            Ok(point) => break point,
            Err(error) => desk.set_out_of_service(&format!("waiting for the archive: {error}")),
        }
        tokio::time::sleep(RETRY).await;
    };
    desk.set_out_of_service("restoring the archive");
    let own = (cluster, options.advertise_client_urls.clone());
    let restored = archive.restore(options, move |reader, restore, progress| {
        restore_standby(reader, &point, restore, own, progress)
    });
    restored.await?;
    // The archive has all that was in it.
    let path = Part::Member.aside();
    desk.repairs
        .run(vec![DiskOp::RemoveDir { path }])
        .map_err(|error| error.to_string())
}

impl Following {
    pub(super) fn state(&self) -> State {
        *self.state.borrow()
    }
}

impl Node {
    /// Whether it follows an archive.
    #[must_use]
    pub fn is_standby(&self) -> bool {
        self.following.get().is_some()
    }

    /// Starts to follow an archive. Must be called within a Tokio runtime.
    ///
    /// # Errors
    /// If a thread cannot be started.
    pub fn follow(
        &self,
        archive: NamedArchive,
        origin: Origin,
        repairs: Arc<Repairs>,
    ) -> Result<(), String> {
        tracing::info!(url = %archive.location, timeline = origin.timeline, "following an archive as a stand-by");
        self.following.get_or_init(|| Following {
            state: watch::Sender::default(),
            started: Instant::now(),
            repairs,
        });
        let node = self.clone();
        let spawned = background::spawn("standby", move || node.keep_following(&archive, origin));
        spawned.map_err(|_| "cannot start the thread of the stand-by".to_owned())
    }

    fn keep_following(&self, archive: &NamedArchive, origin: Origin) {
        let following = self
            .following
            .get()
            .expect("it is set before the thread starts");
        let (source, mut follower) = (OwnSource::new(self), Follower::new(origin));
        let mut trouble = Trouble::of("follow the archive");
        Handle::current().block_on(self.replayed());
        self.feed(Follower::greeting(&source));
        while !self.threads.mailboxes.is_stopping() {
            let stepped = follower.step(&source, &archive.archive);
            trouble.note(&stepped);
            following.state.send_modify(|state| {
                (state.second, state.is_failing) = (follower.second(), stepped.is_err());
                state.idle_rounds += u64::from(!matches!(stepped, Ok(Followed::Append(_))));
            });
            match stepped {
                Ok(Followed::Append(message)) => self.feed(*message),
                Ok(Followed::Anew(reason)) => {
                    let restart = following.repairs.restart(Some(Part::Member), &reason);
                    return Handle::current().block_on(restart);
                }
                Ok(Followed::Waits) => std::thread::sleep(POLL),
                Err(_) => {
                    // The error of a key that is still missing says more than that of its file.
                    let _ = archive.reload_keys();
                    std::thread::sleep(RETRY);
                }
            }
        }
    }

    /// Gives the member a message, and waits until it has applied it or seems to have dropped it.
    fn feed(&self, message: Message) {
        let (last, began) = (Index(message.commit), Instant::now());
        self.threads.mailboxes.tell(Input::Peer(Box::new(message)));
        let applied = self.until(|now| now.applied() >= last || began.elapsed() >= STALLED);
        Handle::current().block_on(applied);
    }

    /// Takes what the archive still has, orders the promotion and restarts. Returns the second that was reached.
    pub(crate) async fn promote_standby(&self, is_forced: bool) -> Result<i64, Status> {
        let refused = |text: String| Status::new(Code::FailedPrecondition, text);
        let following = self.following.get();
        let following =
            following.ok_or_else(|| refused("this member is no stand-by".to_owned()))?;
        // The round that is under way may have looked before this call.
        let (mut states, last) = (
            following.state.subscribe(),
            following.state().idle_rounds + 2,
        );
        while states.borrow_and_update().idle_rounds < last
            && tokio::time::timeout(STALLED, states.changed())
                .await
                .is_ok()
        {}
        let second = following.state().second.unwrap_or(0);
        let age_s = self.both_clocks().unix_ms as i64 / 1_000 - second;
        if age_s < ALIVE_S && !is_forced {
            return Err(refused(format!(
                "the cluster that it follows has written its archive {} s ago, and may still be running. \
                 Stop it and try again in {ALIVE_S} s, or add --force",
                age_s.max(0)
            )));
        }
        let order = Recovery {
            keeps: self.identity(),
            rejoining: Vec::new(),
            lost: vec![Member {
                id: ARCHIVE_LEADER,
                ..Member::default()
            }],
            term: self.progress().term(),
        };
        let repairs = Arc::clone(&following.repairs);
        // The order and the restart go together, even if the caller hangs up.
        let ordered = tokio::task::spawn_blocking(move || {
            repairs.run(order.write()).map(|()| repairs.restart_now())
        });
        let ordered = ordered.await.expect("it does not panic");
        ordered.map_err(|error| refused(error.to_string()))?;
        tracing::warn!("restarting to promote this stand-by");
        Ok(second)
    }
}
