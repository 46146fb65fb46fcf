//! Opens a store from its files.

use crate::file::{self, SegmentMeta};
use crate::manifest::{Manifest, strays};
use crate::segment::{Segment, Stored};
use crate::segments::Store;
use crate::{FileKind, ReadError};
use std::sync::Arc;
use tenet_base::cores::map_in_order;
use tenet_base::disk::{DiskView, FilePath, FileReader};

/// Segments whose directories the medium reads while an earlier one is decoded.
const SEGMENTS_AHEAD: usize = 32;

/// Why a store cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// A file cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A newer release wrote the store.
    #[error(
        "{path} has format version {version}, but this release supports up to {known}: start the \
         newer release that wrote it"
    )]
    Newer {
        /// The manifest.
        path: FilePath,
        /// Its version.
        version: u8,
        /// The newest version that this release supports.
        known: u8,
    },
    /// A build before the first release wrote the store.
    #[error(
        "{path} has format version {version}, which only builds before the first release wrote; \
         this release supports {known}: take a snapshot with the build that wrote it, and restore \
         that"
    )]
    Older {
        /// The manifest.
        path: FilePath,
        /// Its version.
        version: u8,
        /// The version that this release supports.
        known: u8,
    },
}

impl OpenError {
    /// Converts it to the error of a read.
    pub(crate) fn into_read_error(self) -> ReadError {
        match self {
            OpenError::Read(error) => error,
            OpenError::Newer { ref path, .. } | OpenError::Older { ref path, .. } => {
                ReadError::damaged(path, 0, self.to_string())
            }
        }
    }
}

/// A store that was opened.
#[derive(Debug)]
pub struct Opened {
    /// The records. None is marked as released yet: see [`Store::recovered`].
    pub store: Store,
    /// The manifest.
    pub manifest: Manifest,
    /// The file of the small tables.
    pub tables: FilePath,
    /// The file of the index.
    pub index: FilePath,
}

/// The contents of a store's directory.
#[derive(Debug)]
pub struct Found {
    /// The store, if there is one.
    pub store: Option<Opened>,
    /// Files that the store does not need, to be removed.
    pub strays: Vec<FilePath>,
}

/// Opens the store in `dir`. Reads the manifest and every segment's directory, no records.
///
/// # Errors
/// If a file is missing, damaged or of a newer format. Nothing was changed.
pub fn open(view: &dyn DiskView, dir: &FilePath) -> Result<Found, OpenError> {
    let manifest = Manifest::read(view, dir)?;
    let mut store = manifest
        .map(|manifest| open_files(view, dir, manifest))
        .transpose()?;
    let strays = match &mut store {
        Some(Opened {
            store, manifest, ..
        }) => strays(view, dir, Some(manifest), |id| store.keep_hints(id))?,
        None => strays(view, dir, None, |_| false)?,
    };
    Ok(Found { store, strays })
}

fn open_segments(
    view: &dyn DiskView,
    dir: &FilePath,
    metas: &[SegmentMeta],
) -> Result<Vec<Segment>, ReadError> {
    let mut ahead = metas.iter();
    let announce = |meta| file::announce_directory(view, dir, meta);
    ahead.by_ref().take(SEGMENTS_AHEAD).for_each(announce);
    let files = metas.iter().map(|meta| {
        ahead.by_ref().take(1).for_each(announce);
        let path = file::path(dir, FileKind::Segment, meta.id);
        file::check_len(view, &path, meta)?;
        Ok((view.open(&path)?, path, meta))
    });
    let read = |opened: Result<(Arc<dyn FileReader>, _, _), ReadError>| {
        let (reader, path, meta) = opened?;
        let directory = file::read_directory(|offset, len| reader.read(offset, len), &path, meta);
        directory.map(|directory| (directory, path, reader))
    };
    let mut segments: Vec<Segment> = Vec::with_capacity(metas.len());
    map_in_order(view.cores(), files, read, |read| {
        let (directory, path, reader) = read?;
        if let Some(before) = segments.last() {
            let before = before.directory();
            let last = before.rev(before.len() - 1);
            if directory.first() <= last {
                let reason = format!(
                    "it begins with record {}, the segment before it ends with {last}",
                    directory.first()
                );
                return Err(ReadError::damaged(&path, 0, reason));
            }
        }
        segments.push(Segment::stored(directory, Stored::new(path, reader)));
        Ok(())
    })?;
    Ok(segments)
}

fn open_files(
    view: &dyn DiskView,
    dir: &FilePath,
    manifest: Manifest,
) -> Result<Opened, OpenError> {
    let segments = open_segments(view, dir, &manifest.segments)?;
    let sides = [
        (FileKind::Tables, manifest.tables),
        (FileKind::Index, manifest.index.file),
    ];
    let [tables, index] = sides.map(|(kind, side)| (file::path(dir, kind, side.id), side.bytes));
    for (path, bytes) in [&tables, &index] {
        let len = view.len(path).map_err(ReadError::from)?;
        if len != Some(*bytes) {
            let reason = match len {
                None => "the file is missing, but the manifest names it".to_owned(),
                Some(len) => format!("the file has {len} bytes, the manifest says {bytes}"),
            };
            return Err(ReadError::damaged(path, 0, reason).into());
        }
    }
    Ok(Opened {
        store: Store::of(dir.clone(), manifest.clone(), segments),
        tables: tables.0,
        index: index.0,
        manifest,
    })
}
