//! A directory or an object store as a [`Bucket`], through the crate `object_store`.
//!
//! Invariants: every call ends after a timeout. The metadata service of the machine is asked for credentials
//! only if the URL says so. No error has a credential in it.

use crate::location::{Location, Provider, Remote};
use bytes::Bytes;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::path::Path as Key;
use object_store::prefix::PrefixStore;
use object_store::{
    ClientConfigKey, Error, ObjectStore, ObjectStoreExt as _, PutMode, RetryConfig,
};
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};
use tenet_backup::{Bucket, Listed};
use tenet_base::limits::{ARCHIVE_OBJECT_BYTES_MAX, ARCHIVE_OBJECTS_MAX, ARCHIVE_RESERVE_BYTES};
use tenet_cli::go::error_words;
use tokio::runtime::Runtime;

/// The time for a request, and for each further piece of its response.
const PATIENCE: Duration = Duration::from_secs(15);
/// The slowest transfer that is waited for.
const BYTES_PER_SECOND_MIN: u64 = 100_000;
/// The longest text of an error. A server may send a whole page.
const ERROR_CHARS_MAX: usize = 400;

type Variables = [(String, String)];

enum Store {
    /// It need not exist before the first object.
    Directory(PathBuf),
    Remote(Arc<dyn ObjectStore>),
}

pub(crate) struct ObjectBucket {
    store: Store,
    name: String,
    secrets: Vec<String>,
    /// Its own, so that a bucket takes no time from calls. `None` only while it is dropped.
    runtime: Option<Runtime>,
}

impl fmt::Debug for ObjectBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl Drop for ObjectBucket {
    fn drop(&mut self) {
        // A call to a disk that hangs may never return.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl ObjectBucket {
    pub(crate) fn open(location: &Location, variables: &Variables) -> Result<ObjectBucket, String> {
        let is_secret = |name: &str| {
            let is_cloud = ["AWS_", "AZURE_", "GOOGLE_"]
                .iter()
                .any(|cloud| name.starts_with(cloud));
            is_cloud
                && ["KEY", "SECRET", "TOKEN"]
                    .iter()
                    .any(|word| name.contains(word))
        };
        let secrets = variables.iter().filter(|(name, _)| is_secret(name));
        // The parts of a shared access signature come back in another order.
        let secrets = secrets.flat_map(|(_, value)| value.trim().split('&'));
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime
            .enable_all()
            .max_blocking_threads(4)
            .thread_name("archive")
            .build();
        let mut bucket = ObjectBucket {
            store: Store::Directory(PathBuf::new()),
            name: location.to_string(),
            secrets: secrets
                .filter(|secret| secret.len() > 3)
                .map(str::to_owned)
                .collect(),
            runtime: Some(runtime.map_err(|error| error.to_string())?),
        };
        bucket.store = match location {
            Location::Directory(path) => Store::Directory(path.clone()),
            Location::Bucket(remote) => {
                check_credentials(remote, variables).map_err(|why| bucket.failure(&why))?;
                let store = connect(remote, variables).map_err(|error| bucket.explain(&error))?;
                Store::Remote(Arc::new(PrefixStore::new(store, remote.prefix.clone())))
            }
        };
        Ok(bucket)
    }

    /// An error as the operator reads it.
    fn failure(&self, text: &str) -> String {
        let hide = |text: String, secret: &String| text.replace(secret, "<hidden>");
        let text = self.secrets.iter().fold(text.to_owned(), hide);
        let text = text.split(char::is_control).collect::<Vec<_>>().join(" ");
        format!(
            "{}: {}",
            self.name,
            String::from_iter(text.chars().take(ERROR_CHARS_MAX))
        )
    }

    /// The innermost cause says most; the outer ones repeat the URL of the request.
    fn explain(&self, error: &Error) -> String {
        let causes =
            std::iter::successors(Some(error as &dyn std::error::Error), |one| one.source());
        let cause = causes.last().map(ToString::to_string).unwrap_or_default();
        // What follows the message of S3 repeats the request, with its signature.
        let cause = cause
            .split_inclusive("</Message>")
            .next()
            .unwrap_or_default();
        let cause = cause.replace("<?xml version=\"1.0\" encoding=\"UTF-8\"?>", "");
        self.failure(cause.trim())
    }

    /// `None` for a directory that does not exist.
    fn store(&self) -> Result<Option<Arc<dyn ObjectStore>>, String> {
        match &self.store {
            Store::Remote(store) => Ok(Some(Arc::clone(store))),
            Store::Directory(path) => match std::fs::read_dir(path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
                Err(error) => Err(self.failure(&error_words(&error))),
                Ok(_) => match LocalFileSystem::new_with_prefix(path) {
                    Ok(store) => Ok(Some(Arc::new(store.with_fsync(true)))),
                    Err(error) => Err(self.explain(&error)),
                },
            },
        }
    }

    /// Runs a request that transfers about `bytes`.
    fn wait<T>(&self, bytes: u64, request: impl Future<Output = T>) -> Result<T, String> {
        let patience = PATIENCE + Duration::from_secs(bytes / BYTES_PER_SECOND_MIN);
        let runtime = self.runtime.as_ref().expect("it is not being dropped");
        let waited = runtime.block_on(async { tokio::time::timeout(patience, request).await });
        waited.map_err(|_| self.failure(&format!("no answer within {} s", patience.as_secs())))
    }
}

impl Bucket for ObjectBucket {
    fn list(&self, after: &str) -> Result<Vec<Listed>, String> {
        let Some(store) = self.store()? else {
            return Ok(Vec::new());
        };
        let objects = match after {
            "" => store.list(None),
            after => store.list_with_offset(None, &Key::from(after)),
        };
        let (mut pages, mut listed) = (objects.ready_chunks(1_000), Vec::new());
        while let Some(page) = self.wait(0, pages.next())?
            && listed.len() <= ARCHIVE_OBJECTS_MAX
        {
            for object in page {
                let object = object.map_err(|error| self.explain(&error))?;
                listed.push((object.location.into(), object.size));
            }
        }
        Ok(listed)
    }

    fn get(&self, name: &str) -> Result<Option<Bytes>, String> {
        let Some(store) = self.store()? else {
            return Ok(None);
        };
        let object = match self.wait(0, store.get(&Key::from(name)))? {
            Err(Error::NotFound { .. }) => return Ok(None),
            found => found.map_err(|error| self.explain(&error))?,
        };
        if object.meta.size > ARCHIVE_OBJECT_BYTES_MAX as u64 {
            return Ok(Some(Bytes::new()));
        }
        let bytes = self.wait(object.meta.size, object.bytes())?;
        bytes.map(Some).map_err(|error| self.explain(&error))
    }

    fn create(&self, name: &str, object: Bytes) -> Result<(), String> {
        let (key, bytes) = (Key::from(name), object.len() as u64);
        if let Store::Directory(root) = &self.store {
            make_room(&root.join(name), bytes).map_err(|why| self.failure(&why))?;
        }
        let store = self
            .store()?
            .ok_or_else(|| self.failure("it was removed"))?;
        let put = |mode: PutMode| {
            self.wait(
                bytes,
                store.put_opts(&key, object.clone().into(), mode.into()),
            )
        };
        let created = match put(PutMode::Create)? {
            // Conditional puts are switched off. No other object has this name in any case.
            Err(Error::NotImplemented { .. }) => put(PutMode::Overwrite)?,
            created => created,
        };
        match created {
            Ok(_) | Err(Error::AlreadyExists { .. }) => Ok(()),
            Err(error) => Err(self.explain(&error)),
        }
    }

    fn delete(&self, names: &[String]) -> Result<(), String> {
        let Some(store) = self.store()? else {
            return Ok(());
        };
        let keys = Vec::from_iter(names.iter().map(|name| Ok(Key::from(name.as_str()))));
        let mut deleted = store.delete_stream(stream::iter(keys).boxed());
        loop {
            match self.wait(0, deleted.try_next())? {
                Ok(None) => return Ok(()),
                Ok(Some(_)) | Err(Error::NotFound { .. }) => {}
                Err(error) => return Err(self.explain(&error)),
            }
        }
    }
}

/// Creates the directory of an object, which only its owner may enter, and checks the free space.
fn make_room(file: &Path, bytes: u64) -> Result<(), String> {
    let directory = file.parent().expect("a name has its timeline");
    let made = DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory);
    let space = made.and_then(|()| tenet_disk::space(directory));
    let space = space.map_err(|error| error_words(&error))?;
    // The member may be on the same file system, and must not run short because of its backup.
    let reserve = ARCHIVE_RESERVE_BYTES.min(space.capacity_bytes / 10);
    let spare = tenet_member::spare_bytes(space).saturating_sub(reserve);
    // Some file systems report zero for all sizes.
    match spare >= bytes || space.capacity_bytes == 0 {
        true => Ok(()),
        false => Err(
            "its file system is almost full; make space, or lower --backup-retention".to_owned(),
        ),
    }
}

/// Checks that the library would not ask the machine for credentials unasked.
fn check_credentials(remote: &Remote, variables: &Variables) -> Result<(), String> {
    let ways: &[&[&str]] = match remote.provider {
        Provider::S3 => &[
            &["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"],
            &["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"],
            &[
                "AWS_CONTAINER_CREDENTIALS_FULL_URI",
                "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
            ],
            &["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"],
        ],
        Provider::Google => &[
            &["GOOGLE_APPLICATION_CREDENTIALS"],
            &["GOOGLE_SERVICE_ACCOUNT_KEY"],
        ],
        Provider::Azure => &[
            &["AZURE_STORAGE_ACCOUNT_NAME", "AZURE_STORAGE_ACCOUNT_KEY"],
            &["AZURE_STORAGE_SAS_TOKEN"],
            &["AZURE_CLIENT_ID", "AZURE_TENANT_ID", "AZURE_CLIENT_SECRET"],
            &[
                "AZURE_CLIENT_ID",
                "AZURE_TENANT_ID",
                "AZURE_FEDERATED_TOKEN_FILE",
            ],
        ],
    };
    let is_set = |name: &&str| given(variables, "").any(|(own, _)| own.eq_ignore_ascii_case(name));
    match remote.asks_machine || ways.iter().any(|names| names.iter().all(is_set)) {
        true => Ok(()),
        false => Err(format!(
            "no credentials. Set {}, or add credentials=machine to the options of the URL to use \
             those of this machine in its cloud",
            ways[0].join(" and ")
        )),
    }
}

/// The variables with a prefix that are not empty, by their names in lower case. A secret from a file often
/// ends with a line break.
fn given<'a>(variables: &'a Variables, prefix: &'a str) -> impl Iterator<Item = (String, &'a str)> {
    let own = variables
        .iter()
        .filter(move |(name, _)| name.starts_with(prefix));
    let own = own.map(|(name, value)| (name.to_ascii_lowercase(), value.trim()));
    own.filter(|(_, value)| !value.is_empty())
}

fn connect(remote: &Remote, variables: &Variables) -> Result<Box<dyn ObjectStore>, Error> {
    // The callers try again, with newer entries.
    let retry = RetryConfig {
        max_retries: 2,
        retry_timeout: PATIENCE / 2,
        ..RetryConfig::default()
    };
    macro_rules! builder {
        ($Builder:ident, $prefix:literal) => {
            given(variables, $prefix)
                .filter_map(|(name, value)| Some((name.parse().ok()?, value)))
                .fold($Builder::new(), |builder, (key, value)| {
                    builder.with_config(key, value)
                })
                .with_retry(retry)
        };
    }
    Ok(match remote.provider {
        Provider::S3 => {
            let options = [
                (AmazonS3ConfigKey::S3Endpoint, remote.endpoint.as_deref()),
                (AmazonS3ConfigKey::Region, remote.region.as_deref()),
                // Only an endpoint that says so is asked without TLS.
                (
                    AmazonS3ConfigKey::Client(ClientConfigKey::AllowHttp),
                    Some("true"),
                ),
                (
                    AmazonS3ConfigKey::Client(ClientConfigKey::Timeout),
                    Some("1h"),
                ),
            ];
            let options = options
                .into_iter()
                .filter_map(|(key, value)| Some((key, value?)));
            let builder = builder!(AmazonS3Builder, "AWS_").with_bucket_name(&remote.bucket);
            Box::new(
                options
                    .fold(builder, |all, (key, value)| all.with_config(key, value))
                    .build()?,
            )
        }
        Provider::Google => {
            let builder = builder!(GoogleCloudStorageBuilder, "GOOGLE_");
            Box::new(builder.with_bucket_name(&remote.bucket).build()?)
        }
        Provider::Azure => {
            let builder = builder!(MicrosoftAzureBuilder, "AZURE_").with_allow_http(true);
            let builder = remote
                .endpoint
                .iter()
                .fold(builder, |all, url| all.with_endpoint(url.clone()));
            Box::new(builder.with_container_name(&remote.bucket).build()?)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;
    use std::os::unix::fs::PermissionsExt as _;

    fn open(url: &str, variables: &[(&str, &str)]) -> Result<ObjectBucket, String> {
        let variables = variables
            .iter()
            .map(|(name, value)| (name.to_string(), value.to_string()));
        ObjectBucket::open(&Location::parse(url).unwrap(), &Vec::from_iter(variables))
    }

    #[test]
    fn a_directory_is_private_and_never_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("new/archive");
        let bucket = open(root.to_str().unwrap(), &[]).unwrap();
        assert_eq!(
            (bucket.list(""), bucket.get("t/a")),
            (Ok(Vec::new()), Ok(None))
        );
        assert!(!root.exists());
        for (name, object) in [("t/a", "1"), ("t/b", "22"), ("t/a", "333")] {
            bucket.create(name, object.into()).unwrap();
        }
        assert_eq!(bucket.get("t/a"), Ok(Some("1".into())));
        assert_eq!(bucket.list("t/a"), Ok(vec![("t/b".to_owned(), 2)]));
        assert_eq!(
            root.join("t").metadata().unwrap().permissions().mode() & 0o777,
            0o700
        );
        bucket
            .delete(&["t/gone".to_owned(), "t/a".to_owned()])
            .unwrap();
        assert_eq!(bucket.list("").unwrap().len(), 1);
    }

    #[test]
    fn missing_credentials_are_refused_before_any_client_exists() {
        let half = [("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", " ")];
        for (url, variable) in [
            ("s3://b", "AWS_ACCESS_KEY_ID"),
            ("gs://b", "GOOGLE_"),
            ("az://b", "AZURE_"),
        ] {
            let Ok(Location::Bucket(remote)) = Location::parse(url) else {
                panic!("{url} is a bucket");
            };
            let half = half.map(|(name, value)| (name.to_owned(), value.to_owned()));
            assert!(
                check_credentials(&remote, &half)
                    .unwrap_err()
                    .contains(variable)
            );
        }
    }

    #[test]
    fn an_error_of_the_server_has_no_credentials() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("s3://b/p?endpoint=http://{}", server.local_addr().unwrap());
        let answers = std::thread::spawn(move || {
            let (mut client, mut request) = (server.accept().unwrap().0, [0; 8192]);
            assert!(client.read(&mut request).unwrap() > 0);
            let body = "<Error><Code>InvalidAccessKeyId</Code><Message>no key AKIAHUSH</Message>\
                        <SignatureProvided>signed</SignatureProvided></Error>";
            let head = format!("HTTP/1.1 403 Forbidden\r\ncontent-length: {}", body.len());
            write!(client, "{head}\r\n\r\n{body}").unwrap();
        });
        let keys = [
            ("AWS_ACCESS_KEY_ID", "AKIAHUSH\n"),
            ("AWS_SECRET_ACCESS_KEY", "secret"),
        ];
        let error = open(&url, &keys).unwrap().list("").unwrap_err();
        answers.join().unwrap();
        assert!(error.contains("InvalidAccessKeyId"), "{error}");
        assert!(
            !error.contains("HUSH") && !error.contains("signed"),
            "{error}"
        );
    }
}
