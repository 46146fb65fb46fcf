//! An archive: a bucket of objects, and the keys that open them.

use crate::catalog::{Catalog, Listed};
use crate::error::{Error, Flaw};
use crate::keys::Keys;
use crate::name::Name;
use crate::object::Object;
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use tenet_base::limits::ARCHIVE_OBJECTS_MAX;

/// A directory or a prefix in an object store. Calls block, and end after a timeout. Errors are for an
/// operator, and have no credentials. An operation that has failed may have taken effect, or still will.
pub trait Bucket: fmt::Debug + Send + Sync {
    /// The objects whose names sort after `after`, in any order; at most one more than `ARCHIVE_OBJECTS_MAX`.
    ///
    /// # Errors
    /// If the bucket fails.
    fn list(&self, after: &str) -> Result<Vec<Listed>, String>;

    /// `None` if there is no such object.
    ///
    /// # Errors
    /// If the bucket fails.
    fn get(&self, name: &str) -> Result<Option<Bytes>, String>;

    /// Creates an object durably, unless it exists.
    ///
    /// # Errors
    /// If the bucket fails.
    fn create(&self, name: &str, object: Bytes) -> Result<(), String>;

    /// Deletes those of the objects that exist.
    ///
    /// # Errors
    /// If the bucket fails.
    fn delete(&self, names: &[String]) -> Result<(), String>;
}

/// A bucket in memory, for tests, the simulator and the fuzzer.
#[derive(Debug, Default)]
pub struct MemoryBucket(pub Mutex<BTreeMap<String, Bytes>>);

impl Bucket for MemoryBucket {
    fn list(&self, after: &str) -> Result<Vec<Listed>, String> {
        let all = self.0.lock();
        let later = all.iter().filter(|(name, _)| name.as_str() > after);
        Ok(Vec::from_iter(
            later.map(|(name, object)| (name.clone(), object.len() as u64)),
        ))
    }

    fn get(&self, name: &str) -> Result<Option<Bytes>, String> {
        Ok(self.0.lock().get(name).cloned())
    }

    fn create(&self, name: &str, object: Bytes) -> Result<(), String> {
        self.0.lock().entry(name.to_owned()).or_insert(object);
        Ok(())
    }

    fn delete(&self, names: &[String]) -> Result<(), String> {
        let mut all = self.0.lock();
        names.iter().for_each(|name| drop(all.remove(name)));
        Ok(())
    }
}

/// A bucket and its keys.
#[derive(Debug)]
pub struct Archive {
    bucket: Arc<dyn Bucket>,
    keys: RwLock<Arc<Keys>>,
}

impl Archive {
    /// Opens nothing yet.
    #[must_use]
    pub fn new(bucket: Arc<dyn Bucket>, keys: Keys) -> Archive {
        let keys = RwLock::new(Arc::new(keys));
        Archive { bucket, keys }
    }

    /// The keys in use.
    #[must_use]
    pub fn keys(&self) -> Arc<Keys> {
        Arc::clone(&self.keys.read())
    }

    /// Uses other keys from now on.
    pub fn set_keys(&self, keys: Keys) {
        *self.keys.write() = Arc::new(keys);
    }

    /// Lists all objects.
    ///
    /// # Errors
    /// If the bucket fails, or has too many.
    pub fn catalog(&self) -> Result<Catalog, Error> {
        self.catalog_after("")
    }

    pub(crate) fn catalog_after(&self, name: &str) -> Result<Catalog, Error> {
        match self.bucket.list(name).map_err(Error::Bucket)? {
            listed if listed.len() <= ARCHIVE_OBJECTS_MAX => Ok(Catalog::of(listed)),
            _ => Err(Error::Bucket(format!(
                "the archive has more than {ARCHIVE_OBJECTS_MAX} objects. Give it a prefix of its own"
            ))),
        }
    }

    /// Reads an object. One that looks wrong is read again, since the fault may be in the transfer.
    pub(crate) fn read(&self, name: &Name) -> Result<Object, Error> {
        let attempt = || {
            let object = self.bucket.get(&name.to_string()).map_err(Error::Bucket)?;
            let content = object.map_or(Err(Flaw::Missing), |one| self.keys().open(name, one));
            let object = content.and_then(|content| Object::decode(name, content));
            object.map_err(|flaw| Error::of(name, flaw))
        };
        attempt().or_else(|error| match error {
            Error::Object(_, Flaw::Damaged | Flaw::Newer(_)) => attempt(),
            error => Err(error),
        })
    }

    /// Creates an object. Returns its name with the key, and its size.
    pub(crate) fn write(&self, mut name: Name, object: &Object) -> Result<(Name, u64), Error> {
        let sealed = self.keys().seal(&mut name, &object.encode());
        let bytes = sealed.len() as u64;
        let created = self.bucket.create(&name.to_string(), sealed);
        created.map(|()| (name, bytes)).map_err(Error::Bucket)
    }

    pub(crate) fn delete(&self, names: &[Name]) -> Result<(), Error> {
        let names = Vec::from_iter(names.iter().map(Name::to_string));
        self.bucket.delete(&names).map_err(Error::Bucket)
    }
}
