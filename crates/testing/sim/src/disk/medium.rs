//! The files and directories of a simulated disk, with their durable and unsynced content.
//!
//! A file is a sequence of 512-byte sectors. Each has its durable content, and all contents that
//! were written since the last sync of the file. A directory has its durable names, and the changes
//! since its last sync. After a crash each sector has any one of its contents, and each change of a
//! directory is applied or not, independently: only syncs impose an order.
//!
//! Sectors are shared between copies, so it is cheap to copy a medium and crash the copy.

use bytes::{Bytes, BytesMut};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tenet_base::Rng;
use tenet_base::disk::FilePath;

/// Unit in which a write can be torn.
pub const SECTOR_BYTES: usize = 512;
const SECTOR: u64 = SECTOR_BYTES as u64;

/// Most contents of one sector that are kept between two syncs.
const VERSIONS_MAX: usize = 8;

type Sector = Arc<[u8; SECTOR_BYTES]>;

/// Which unsynced writes survive a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Survival {
    /// Nothing.
    Nothing,
    /// Everything.
    Everything,
    /// A random subset.
    Random,
}

impl Survival {
    /// Chooses which of `versions` unsynced contents survives; zero is the durable one.
    fn choose(self, versions: usize, rng: &mut dyn Rng) -> usize {
        match self {
            Survival::Nothing => 0,
            Survival::Everything => versions,
            Survival::Random => rng.below(versions as u64 + 1) as usize,
        }
    }
}

/// An error of a file operation, before it is converted to a `DiskError`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FsError {
    NotFound,
    NotAFile,
    NotADirectory,
    NotEmpty,
    Exists,
    NoSpace,
    Locked,
}

impl FsError {
    pub(crate) fn text(self) -> &'static str {
        match self {
            FsError::NotFound => "no such file or directory",
            FsError::NotAFile => "is a directory",
            FsError::NotADirectory => "not a directory",
            FsError::NotEmpty => "directory not empty",
            FsError::Exists => "file exists",
            FsError::NoSpace => "no space left on device",
            FsError::Locked => "locked by another process",
        }
    }
}

type Outcome<T = ()> = Result<T, FsError>;

#[derive(Clone, Debug, Default)]
pub(super) struct File {
    now: BTreeMap<u64, Sector>,
    len: u64,
    durable: BTreeMap<u64, Sector>,
    durable_len: u64,
    /// The contents that each sector had since the last sync; `None` is zeros.
    unsynced: BTreeMap<u64, Vec<Option<Sector>>>,
    unsynced_lens: Vec<u64>,
}

#[derive(Clone, Debug)]
enum NameChange {
    Link(String, u64),
    Unlink(String),
    Rename(String, String, u64),
}

#[derive(Clone, Debug, Default)]
struct Dir {
    now: BTreeMap<String, u64>,
    durable: BTreeMap<String, u64>,
    unsynced: Vec<NameChange>,
}

#[derive(Clone, Debug)]
enum Node {
    File(File),
    Dir(Dir),
}

/// The content of a disk.
#[derive(Clone, Debug)]
pub(crate) struct Medium {
    nodes: BTreeMap<u64, Node>,
    next: u64,
    capacity: u64,
    locks: BTreeSet<u64>,
}

const ROOT: u64 = 0;

impl Medium {
    pub(crate) fn new(capacity: u64) -> Medium {
        let nodes = BTreeMap::from([(ROOT, Node::Dir(Dir::default()))]);
        Medium {
            nodes,
            next: ROOT + 1,
            capacity,
            locks: BTreeSet::new(),
        }
    }

    pub(crate) fn set_capacity(&mut self, bytes: u64) {
        self.capacity = bytes;
    }

    pub(crate) fn capacity(&self) -> u64 {
        self.capacity
    }

    /// Bytes in use: the lengths of all files that have a name, rounded up to sectors.
    pub(crate) fn used_bytes(&self) -> u64 {
        let dirs = self.nodes.values().filter_map(|node| match node {
            Node::Dir(dir) => Some(dir),
            Node::File(_) => None,
        });
        // A file with two names counts once.
        BTreeSet::from_iter(dirs.flat_map(|dir| dir.now.values()))
            .into_iter()
            .map(|id| match &self.nodes[id] {
                Node::File(file) => file.len.next_multiple_of(SECTOR),
                Node::Dir(_) => 0,
            })
            .sum()
    }

    pub(crate) fn create_dir(&mut self, path: &FilePath) -> Outcome {
        match self.find(path) {
            Some(id) => self.dir(id).map(|_| ()),
            None => self.link_new(path, Node::Dir(Dir::default())).map(|_| ()),
        }
    }

    pub(crate) fn create(&mut self, path: &FilePath, reserve: u64) -> Outcome {
        let id = match self.find(path) {
            Some(id) => {
                self.file(id)?.set_len(0);
                id
            }
            None => self.link_new(path, Node::File(File::default()))?,
        };
        if let Err(full) = self.check_space(reserve) {
            self.unlink(path)?;
            return Err(full);
        }
        self.file(id)?.set_len(reserve);
        Ok(())
    }

    pub(crate) fn write(&mut self, path: &FilePath, offset: u64, data: &[u8]) -> Outcome {
        let end = offset + data.len() as u64;
        let (id, len) = self.open(path)?;
        self.check_space(end.saturating_sub(len))?;
        self.file(id)?.write(offset, data);
        Ok(())
    }

    pub(crate) fn set_len(&mut self, path: &FilePath, len: u64) -> Outcome {
        let (id, old) = self.open(path)?;
        self.check_space(len.saturating_sub(old))?;
        self.file(id)?.set_len(len);
        Ok(())
    }

    pub(crate) fn sync_data(&mut self, path: &FilePath) -> Outcome {
        let (id, _) = self.open(path)?;
        self.file(id)?.sync();
        Ok(())
    }

    /// Simulates a failed sync: some of the unsynced sectors become durable. The others never will,
    /// even after later syncs, although reads return them until the next loss of power.
    pub(crate) fn fail_sync(&mut self, path: &FilePath, rng: &mut dyn Rng) {
        if let Ok((id, _)) = self.open(path)
            && let Ok(file) = self.file(id)
        {
            file.settle(Survival::Random, rng);
        }
    }

    pub(crate) fn sync_dir(&mut self, path: &FilePath) -> Outcome {
        let id = self.find(path).ok_or(FsError::NotFound)?;
        let dir = self.dir(id)?;
        dir.durable = dir.now.clone();
        dir.unsynced.clear();
        Ok(())
    }

    /// Renames within one directory, which is all that members need.
    pub(crate) fn rename(&mut self, from: &FilePath, to: &FilePath) -> Outcome {
        assert!(
            from.parent() == to.parent(),
            "{from} would move to another directory, {to}"
        );
        let id = self.find(from).ok_or(FsError::NotFound)?;
        if let Some(target) = self.find(to) {
            match (&self.nodes[&id], &self.nodes[&target]) {
                (Node::File(_), Node::File(_)) => {}
                (Node::Dir(_), Node::Dir(dir)) if dir.now.is_empty() => {}
                (Node::Dir(_), Node::Dir(_)) => return Err(FsError::NotEmpty),
                (Node::File(_), Node::Dir(_)) => return Err(FsError::NotAFile),
                (Node::Dir(_), Node::File(_)) => return Err(FsError::NotADirectory),
            }
        }
        let parent = self.find(&from.parent()).ok_or(FsError::NotFound)?;
        let change = NameChange::Rename(from.name().to_owned(), to.name().to_owned(), id);
        self.dir(parent)?.change(change);
        Ok(())
    }

    /// Gives a file a second name.
    pub(crate) fn link(&mut self, from: &FilePath, to: &FilePath) -> Outcome {
        if self.find(to).is_some() {
            return Err(FsError::Exists);
        }
        let (id, _) = self.open(from)?;
        let parent = self.find(&to.parent()).ok_or(FsError::NotFound)?;
        self.dir(parent)?
            .change(NameChange::Link(to.name().to_owned(), id));
        Ok(())
    }

    pub(crate) fn remove(&mut self, path: &FilePath) -> Outcome {
        let Some(id) = self.find(path) else {
            return Ok(());
        };
        self.file(id)?;
        self.unlink(path)
    }

    pub(crate) fn remove_dir(&mut self, path: &FilePath) -> Outcome {
        let Some(id) = self.find(path) else {
            return Ok(());
        };
        let names: Vec<String> = self.dir(id)?.now.keys().cloned().collect();
        for name in names {
            let inner = path.join(&name);
            match self.find(&inner).map(|id| &self.nodes[&id]) {
                Some(Node::Dir(_)) => self.remove_dir(&inner)?,
                _ => self.unlink(&inner)?,
            }
        }
        self.unlink(path)
    }

    pub(crate) fn lock(&mut self, path: &FilePath) -> Outcome {
        let (id, _) = self.open(path)?;
        if self.locks.insert(id) {
            Ok(())
        } else {
            Err(FsError::Locked)
        }
    }

    pub(crate) fn unlock(&mut self, path: &FilePath) {
        if let Some(id) = self.find(path) {
            self.locks.remove(&id);
        }
    }

    /// Releases all locks at the exit of the process.
    pub(crate) fn end_process(&mut self) {
        self.locks.clear();
    }

    /// Simulates a loss of power. `survival` decides which unsynced writes are kept.
    pub(crate) fn crash(&mut self, survival: Survival, rng: &mut dyn Rng) {
        self.end_process();
        for node in self.nodes.values_mut() {
            match node {
                Node::File(file) => {
                    file.settle(survival, rng);
                    file.now.clone_from(&file.durable);
                    file.len = file.durable_len;
                }
                Node::Dir(dir) => dir.crash(survival, rng),
            }
        }
        self.collect();
    }

    pub(crate) fn list(&self, path: &FilePath) -> Outcome<Option<Vec<String>>> {
        match self.find(path).map(|id| &self.nodes[&id]) {
            None => Ok(None),
            Some(Node::File(_)) => Err(FsError::NotADirectory),
            Some(Node::Dir(dir)) => Ok(Some(dir.now.keys().cloned().collect())),
        }
    }

    pub(crate) fn len(&self, path: &FilePath) -> Outcome<Option<u64>> {
        match self.find(path).map(|id| &self.nodes[&id]) {
            None => Ok(None),
            Some(Node::File(file)) => Ok(Some(file.len)),
            Some(Node::Dir(_)) => Err(FsError::NotAFile),
        }
    }

    pub(crate) fn read(&self, path: &FilePath, offset: u64, len: usize) -> Outcome<Bytes> {
        match self.find(path).map(|id| &self.nodes[&id]) {
            None => Err(FsError::NotFound),
            Some(Node::File(file)) => Ok(file.read(offset, len)),
            Some(Node::Dir(_)) => Err(FsError::NotAFile),
        }
    }

    /// A copy of a file.
    pub(super) fn opened(&self, path: &FilePath) -> Outcome<File> {
        match self.find(path).map(|id| &self.nodes[&id]) {
            None => Err(FsError::NotFound),
            Some(Node::File(file)) => Ok(file.clone()),
            Some(Node::Dir(_)) => Err(FsError::NotAFile),
        }
    }

    /// Flips a bit of the durable and of the current content.
    pub(crate) fn flip(&mut self, path: &FilePath, offset: u64, bit: u8) -> Outcome {
        let (id, len) = self.open(path)?;
        assert!(
            offset < len && bit < 8,
            "bit {bit} of byte {offset} is not in {path} of {len}"
        );
        let file = self.file(id)?;
        for sectors in [&mut file.now, &mut file.durable] {
            let mut sector = **sectors.entry(offset / SECTOR).or_insert_with(zero_sector);
            sector[(offset % SECTOR) as usize] ^= 1 << bit;
            sectors.insert(offset / SECTOR, Arc::new(sector));
        }
        Ok(())
    }

    fn find(&self, path: &FilePath) -> Option<u64> {
        let mut id = ROOT;
        for part in path.as_str().split('/').filter(|part| !part.is_empty()) {
            match &self.nodes[&id] {
                Node::Dir(dir) => id = *dir.now.get(part)?,
                Node::File(_) => return None,
            }
        }
        Some(id)
    }

    fn open(&self, path: &FilePath) -> Outcome<(u64, u64)> {
        let id = self.find(path).ok_or(FsError::NotFound)?;
        match &self.nodes[&id] {
            Node::File(file) => Ok((id, file.len)),
            Node::Dir(_) => Err(FsError::NotAFile),
        }
    }

    fn file(&mut self, id: u64) -> Outcome<&mut File> {
        match self.nodes.get_mut(&id) {
            Some(Node::File(file)) => Ok(file),
            Some(Node::Dir(_)) => Err(FsError::NotAFile),
            None => Err(FsError::NotFound),
        }
    }

    fn dir(&mut self, id: u64) -> Outcome<&mut Dir> {
        match self.nodes.get_mut(&id) {
            Some(Node::Dir(dir)) => Ok(dir),
            Some(Node::File(_)) => Err(FsError::NotADirectory),
            None => Err(FsError::NotFound),
        }
    }

    fn link_new(&mut self, path: &FilePath, node: Node) -> Outcome<u64> {
        let parent = self.find(&path.parent()).ok_or(FsError::NotFound)?;
        let id = self.next;
        self.dir(parent)?
            .change(NameChange::Link(path.name().to_owned(), id));
        self.next += 1;
        self.nodes.insert(id, node);
        Ok(id)
    }

    fn unlink(&mut self, path: &FilePath) -> Outcome {
        self.unlock(path);
        let parent = self.find(&path.parent()).ok_or(FsError::NotFound)?;
        self.dir(parent)?
            .change(NameChange::Unlink(path.name().to_owned()));
        Ok(())
    }

    fn check_space(&self, more: u64) -> Outcome {
        let wanted = self.used_bytes().saturating_add(more);
        // Reserved space can be written even if the disk is full.
        if more > 0 && wanted > self.capacity {
            Err(FsError::NoSpace)
        } else {
            Ok(())
        }
    }

    /// Drops files and directories that no name refers to.
    fn collect(&mut self) {
        let mut reached = BTreeSet::from([ROOT]);
        let mut open = vec![ROOT];
        while let Some(id) = open.pop() {
            if let Node::Dir(dir) = &self.nodes[&id] {
                open.extend(dir.now.values().filter(|id| reached.insert(**id)));
            }
        }
        self.nodes.retain(|id, _| reached.contains(id));
    }
}

impl Dir {
    fn change(&mut self, change: NameChange) {
        change.apply(&mut self.now);
        self.unsynced.push(change);
    }

    fn crash(&mut self, survival: Survival, rng: &mut dyn Rng) {
        for change in self.unsynced.drain(..) {
            if survival.choose(1, rng) == 1 {
                change.apply(&mut self.durable);
            }
        }
        self.now.clone_from(&self.durable);
    }
}

impl NameChange {
    fn apply(&self, names: &mut BTreeMap<String, u64>) {
        match self {
            NameChange::Link(name, id) => {
                names.insert(name.clone(), *id);
            }
            NameChange::Unlink(name) => {
                names.remove(name);
            }
            NameChange::Rename(from, to, id) => {
                names.remove(from);
                names.insert(to.clone(), *id);
            }
        }
    }
}

fn zero_sector() -> Sector {
    Arc::new([0; SECTOR_BYTES])
}

impl File {
    fn write(&mut self, offset: u64, data: &[u8]) {
        let end = offset + data.len() as u64;
        let mut at = offset;
        while at < end {
            let number = at / SECTOR;
            let part_end = ((number + 1) * SECTOR).min(end);
            let mut sector = self
                .now
                .get(&number)
                .map_or([0; SECTOR_BYTES], |sector| **sector);
            let bytes = &data[(at - offset) as usize..(part_end - offset) as usize];
            sector[(at % SECTOR) as usize..][..bytes.len()].copy_from_slice(bytes);
            self.put(number, Some(Arc::new(sector)));
            at = part_end;
        }
        if end > self.len {
            self.len = end;
            self.unsynced_lens.push(end);
        }
    }

    fn set_len(&mut self, len: u64) {
        if len < self.len {
            self.zero_from(len);
        }
        if len != self.len {
            self.len = len;
            self.unsynced_lens.push(len);
        }
    }

    fn zero_from(&mut self, len: u64) {
        let cut: Vec<u64> = self
            .now
            .range(len / SECTOR..)
            .map(|(number, _)| *number)
            .collect();
        for number in cut {
            let keep = len.saturating_sub(number * SECTOR) as usize;
            let mut sector = [0; SECTOR_BYTES];
            sector[..keep].copy_from_slice(&self.now[&number][..keep]);
            self.put(number, (keep > 0).then(|| Arc::new(sector)));
        }
    }

    fn put(&mut self, number: u64, content: Option<Sector>) {
        let versions = self.unsynced.entry(number).or_default();
        if versions.len() == VERSIONS_MAX {
            versions.remove(0);
        }
        versions.push(content.clone());
        store(&mut self.now, number, content);
    }

    fn sync(&mut self) {
        for number in std::mem::take(&mut self.unsynced).into_keys() {
            store(&mut self.durable, number, self.now.get(&number).cloned());
        }
        self.durable_len = self.len;
        self.unsynced_lens.clear();
    }

    /// Makes the unsynced contents durable that `survival` chooses, and drops the rest.
    fn settle(&mut self, survival: Survival, rng: &mut dyn Rng) {
        for (number, mut versions) in std::mem::take(&mut self.unsynced) {
            if let Some(chosen) = survival.choose(versions.len(), rng).checked_sub(1) {
                store(&mut self.durable, number, versions.swap_remove(chosen));
            }
        }
        let lens = std::mem::take(&mut self.unsynced_lens);
        if let Some(chosen) = survival.choose(lens.len(), rng).checked_sub(1) {
            self.durable_len = lens[chosen];
        }
        cut(&mut self.durable, self.durable_len);
    }

    pub(super) fn read(&self, offset: u64, len: usize) -> Bytes {
        let end = self.len.min(offset.saturating_add(len as u64));
        let mut bytes = BytesMut::zeroed(end.saturating_sub(offset) as usize);
        let mut at = offset;
        while at < end {
            let number = at / SECTOR;
            let part_end = ((number + 1) * SECTOR).min(end);
            if let Some(sector) = self.now.get(&number) {
                let from = (at % SECTOR) as usize;
                let part = &sector[from..from + (part_end - at) as usize];
                bytes[(at - offset) as usize..(part_end - offset) as usize].copy_from_slice(part);
            }
            at = part_end;
        }
        bytes.freeze()
    }
}

fn store(sectors: &mut BTreeMap<u64, Sector>, number: u64, content: Option<Sector>) {
    match content {
        Some(sector) => sectors.insert(number, sector),
        None => sectors.remove(&number),
    };
}

/// Drops everything beyond `len`.
fn cut(sectors: &mut BTreeMap<u64, Sector>, len: u64) {
    sectors.split_off(&len.div_ceil(SECTOR));
    let (number, keep) = (len / SECTOR, (len % SECTOR) as usize);
    if let Some(sector) = sectors.get_mut(&number) {
        let mut bytes = **sector;
        bytes[keep..].fill(0);
        *sector = Arc::new(bytes);
    }
}
