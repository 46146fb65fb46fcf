//! Restores the data directory of a process from an archive, before it starts its member.

use super::NamedArchive;
use crate::options::Options;
use std::time::{Duration, Instant};
use tenet_archive::{local, restore_cluster};
use tenet_backup::{Error, Point, Reader, Target};
use tenet_datadir::{DataDir, NewCluster, Restore, RestoreTarget};
use tenet_disk::Roots;
use tenet_member::directory::Layout;

/// Time between two lines about the progress.
const PROGRESS_TOLD: Duration = Duration::from_secs(5);

/// What `--backup-restore` asks for.
#[derive(Clone, Debug)]
pub struct Restoring {
    /// `--backup-url`.
    pub archive: NamedArchive,
    /// The value of the flag.
    pub target: Target,
    /// The cluster of the other flags.
    pub cluster: NewCluster,
}

impl NamedArchive {
    pub(super) async fn locate(&self, target: Target) -> Result<Point, Error> {
        let archive = self.archive.clone();
        let located = tokio::task::spawn_blocking(move || Reader::open(&archive)?.locate(target));
        located.await.expect("it does not panic")
    }

    /// Sets aside what is left of a member, and has `write` restore the data directory.
    pub(super) async fn restore<T: Send + 'static>(
        &self,
        options: &Options,
        write: impl FnOnce(&mut Reader<'_>, Restore<'_>, &mut dyn FnMut(u64, f64)) -> Result<T, String>
        + Send
        + 'static,
    ) -> Result<T, String> {
        let (data_dir, wal_dir) = (options.data_dir.clone(), options.wal_dir.clone());
        let (archive, target) = (self.archive.clone(), RestoreTarget { data_dir, wal_dir });
        let restore = move || {
            let mut reader = Reader::open(&archive).map_err(|error| error.to_string())?;
            set_member_aside(&target)?;
            let restore = target
                .begin_beside_others()
                .map_err(|error| error.to_string())?;
            let mut told = Instant::now();
            write(&mut reader, restore, &mut |_, share| {
                if told.elapsed() >= PROGRESS_TOLD {
                    tracing::info!(percent = (100.0 * share) as u32, "restoring the archive");
                    told = Instant::now();
                }
            })
        };
        let restored = tokio::task::spawn_blocking(restore).await;
        (restored.expect("it does not panic"))
            .map_err(|why| format!("cannot restore {}: {why}", self.location))
    }
}

fn set_member_aside(RestoreTarget { data_dir, wal_dir }: &RestoreTarget) -> Result<(), String> {
    let roots = Roots {
        data_dir: data_dir.clone(),
        wal_dir: wal_dir.clone(),
    };
    if !roots.locate(&Layout::new().member).exists() {
        return Ok(());
    }
    let directory = DataDir::lock(roots).map_err(|error| error.to_string())?;
    directory
        .set_member_aside()
        .map_err(|error| error.to_string())
}

impl Restoring {
    /// Finds the point to restore.
    pub(crate) async fn locate(&self) -> Result<Point, Error> {
        self.archive.locate(self.target).await
    }

    pub(crate) fn failure(&self, error: &Error) -> String {
        format!("cannot restore {}: {error}", self.archive.location)
    }

    /// Restores this member as the one that the other founders get their data from.
    pub(crate) async fn run(&self, options: &Options, point: Point) -> Result<(), String> {
        let cluster = self.cluster.clone();
        let restored = self
            .archive
            .restore(options, move |reader, restore, progress| {
                restore_cluster(reader, &point, restore, cluster, progress)
            });
        let restored = restored.await?;
        tracing::warn!(
            "as-of" = local(restored.second),
            revision = restored.revision,
            "raised-to" = restored.raised_to,
            "restored the cluster from its archive: this member is its only voter until the others have joined"
        );
        Ok(())
    }
}
