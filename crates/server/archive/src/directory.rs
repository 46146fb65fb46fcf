//! Restores an archive as a data directory: the first of a cluster, or that of a stand-by.
//!
//! The directory appears complete or not at all: see [`RestoreTarget`](tenet_datadir::RestoreTarget).

use tenet_backup::{Founded, Origin, Point, Reader, Replay, Workplace};
use tenet_base::cores::Cores;
use tenet_base::disk::{DiskOp, DiskView, FilePath, Scratch};
use tenet_datadir::{NewCluster, Restore};
use tenet_disk::RealCores;
use tenet_member::directory::Layout;
use tenet_member::repair::files;
use tenet_store::Store;

/// What was restored.
#[derive(Clone, Copy, Debug)]
pub struct Restored {
    /// The second and the revision in the archive.
    pub second: i64,
    #[allow(missing_docs)]
    pub revision: i64,
    /// The revision that the directory has.
    pub raised_to: i64,
}

struct Staging<'a> {
    restore: &'a Restore<'a>,
    cluster: &'a NewCluster,
    progress: &'a mut dyn FnMut(u64, f64),
}

impl Workplace for Staging<'_> {
    fn begin(&mut self) -> Result<(Store, Option<Box<dyn Scratch>>), String> {
        let scratch = self.restore.scratch().map_err(|error| error.to_string())?;
        Ok((self.cluster.store(), Some(scratch)))
    }

    fn cores(&self) -> &'static dyn Cores {
        &RealCores
    }

    fn advanced(&mut self, bytes: u64, share: f64) {
        (self.progress)(bytes, share);
    }
}

fn replay(
    reader: &mut Reader<'_>,
    point: &Point,
    mut place: Staging<'_>,
) -> Result<Replay, String> {
    // Each file of the store takes two.
    tenet_disk::raise_descriptor_limit();
    Replay::to(reader, point, &mut place).map_err(|error| error.to_string())
}

/// Restores a point as the member of `cluster` that the others get their data from.
///
/// # Errors
/// If the archive or the disk fails; then everything written is removed.
pub fn restore_cluster(
    reader: &mut Reader<'_>,
    point: &Point,
    restore: Restore<'_>,
    cluster: NewCluster,
    progress: &mut dyn FnMut(u64, f64),
) -> Result<Restored, String> {
    let (own, others) = cluster.founders();
    let unused = cluster
        .beginning()
        .members
        .into_iter()
        .map(|member| member.id);
    let founded = Founded::new(reader, &own, &others, unused.collect());
    let cluster = cluster.founded_by(founded.member());
    let place = Staging {
        restore: &restore,
        cluster: &cluster,
        progress,
    };
    let replay = replay(reader, point, place)?;
    let (second, revision) = (replay.second, replay.state.revision().get());
    let mut state = replay.found(&founded).map_err(|error| error.to_string())?;
    restore
        .finish(&cluster, &mut state)
        .map_err(|error| error.to_string())?;
    Ok(Restored {
        second,
        revision,
        raised_to: state.revision().get(),
    })
}

/// Restores a point as a stand-by that clients reach at `client_urls`.
///
/// # Errors
/// As [`restore_cluster`].
pub fn restore_standby(
    reader: &mut Reader<'_>,
    point: &Point,
    restore: Restore<'_>,
    (cluster, client_urls): (NewCluster, Vec<String>),
    progress: &mut dyn FnMut(u64, f64),
) -> Result<(), String> {
    let place = Staging {
        restore: &restore,
        cluster: &cluster,
        progress,
    };
    let replay = replay(reader, point, place)?;
    let mut members = cluster.beginning().members.into_iter();
    let own = members.find(|member| member.id == cluster.identity().member);
    let mut own = own.expect("a cluster has its own member");
    own.client_urls = client_urls;
    let (mut state, origin) = replay.stand_by(own).map_err(|error| error.to_string())?;
    let cluster = cluster.without_log(Standby::Following(origin).write());
    restore
        .finish(&cluster, &mut state)
        .map_err(|error| error.to_string())
}

/// What the file `member/standby` says about a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standby {
    /// It is that of a stand-by.
    Following(Origin),
    /// It was, until its promotion.
    Promoted,
}

impl Standby {
    fn path() -> FilePath {
        Layout::new().member.join("standby")
    }

    /// `None` if the directory was never that of a stand-by.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn read(disk: &dyn DiskView) -> Result<Option<Standby>, String> {
        let path = Standby::path();
        let Some(len) = disk.len(&path).map_err(|error| error.to_string())? else {
            return Ok(None);
        };
        let text = disk
            .read_at(&path, 0, len as usize)
            .map_err(|error| error.to_string())?;
        let origin: Option<Origin> =
            serde_json::from_slice(&text).map_err(|error| format!("{path} is damaged: {error}"))?;
        Ok(Some(origin.map_or(Standby::Promoted, Standby::Following)))
    }

    /// Writes the file.
    #[must_use]
    pub fn write(self) -> Vec<DiskOp> {
        let origin = match self {
            Standby::Following(origin) => Some(origin),
            Standby::Promoted => None,
        };
        let text = serde_json::to_vec(&origin).expect("numbers always encode");
        files::write(&Standby::path(), text)
    }
}
