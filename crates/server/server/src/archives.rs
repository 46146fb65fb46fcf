//! Opens the archives that the flags name, and sets the running member to work on them.

use crate::config::ServerConfig;
use std::sync::Arc;
use tenet_archive::Location;
use tenet_backup::Origin;
use tenet_datadir::NewCluster;
use tenet_node::{BackupSettings, NamedArchive, Node, Repairs, Restoring};

/// The archives of a process.
pub(crate) struct Archives {
    written: Option<NamedArchive>,
    pub(crate) followed: Option<NamedArchive>,
}

impl Archives {
    /// # Errors
    /// If keys or credentials are missing. An archive that does not answer is no error.
    pub(crate) fn open(config: &ServerConfig) -> Result<Archives, String> {
        let flags = &config.backup;
        let open = |url: &Location| NamedArchive::open(url, flags.key_file.clone());
        Ok(Archives {
            written: flags.url.as_ref().map(open).transpose()?,
            followed: flags.standby_url.as_ref().map(open).transpose()?,
        })
    }

    /// What `--backup-restore` asks for, if the flags can found `cluster`.
    pub(crate) fn restoring(
        &self,
        config: &ServerConfig,
        cluster: Option<NewCluster>,
    ) -> Option<Restoring> {
        Some(Restoring {
            archive: self.written.clone()?,
            target: config.backup.restore?,
            cluster: cluster?,
        })
    }

    /// Has a stand-by follow its origin, and any other member write its archive.
    ///
    /// # Errors
    /// If a thread cannot be started.
    pub(crate) fn start(
        self,
        config: &ServerConfig,
        node: &Node,
        origin: Option<Origin>,
        repairs: &Arc<Repairs>,
    ) -> Result<(), String> {
        match (self.followed.zip(origin), self.written) {
            (Some((archive, origin)), _) => node.follow(archive, origin, Arc::clone(repairs)),
            (None, Some(archive)) => node.start_backup(BackupSettings {
                archive,
                retention: config.backup.retention,
                verify_interval: config.backup.verify_interval,
            }),
            (None, None) => Ok(()),
        }
    }
}
