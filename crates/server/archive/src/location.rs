//! The URL of an archive.
//!
//! Invariant: a [`Location`] holds no credentials, so it may be logged. The error about a text that is
//! none does not repeat that text.

use std::fmt;
use std::path::PathBuf;
use url::Url;

/// Where an archive is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// In a directory.
    Directory(PathBuf),
    /// Under a prefix of a bucket.
    Bucket(Remote),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Provider {
    S3,
    Google,
    Azure,
}

/// A prefix of a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remote {
    text: String,
    pub(crate) provider: Provider,
    pub(crate) bucket: String,
    pub(crate) prefix: object_store::path::Path,
    pub(crate) endpoint: Option<String>,
    pub(crate) region: Option<String>,
    /// Whether the metadata service of the machine may be asked for credentials.
    pub(crate) asks_machine: bool,
}

const FORMS: &str =
    "write a directory, s3://bucket/prefix, gs://bucket/prefix or az://container/prefix";
const NO_CREDENTIALS: &str = "the URL must not have credentials. Give them in environment variables, such \
                              as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";

impl Location {
    /// Reads a path or a URL.
    ///
    /// # Errors
    /// With the cause and the remedy.
    pub fn parse(text: &str) -> Result<Location, String> {
        let text = text.trim();
        // A slip such as s3:/bucket must not become a directory with the name "s3:".
        let has_scheme = text
            .split('/')
            .next()
            .is_some_and(|first| first.contains(':'));
        if !has_scheme {
            let directory = Location::Directory(text.into());
            return (!text.is_empty())
                .then_some(directory)
                .ok_or(format!("the URL is empty; {FORMS}"));
        }
        if text.contains('@') {
            return Err(NO_CREDENTIALS.to_owned());
        }
        let url = Url::parse(text).map_err(|error| format!("{error}; {FORMS}"))?;
        let provider = match url.scheme() {
            "s3" => Provider::S3,
            "gs" => Provider::Google,
            "az" => Provider::Azure,
            "file" => {
                let path = url.to_file_path().map(Location::Directory);
                return path.map_err(|()| "a file URL has three slashes: file:///path".to_owned());
            }
            "http" | "https" => {
                let form = "s3://bucket/prefix?endpoint=https://host:port";
                return Err(format!(
                    "name the server as the endpoint of a bucket: {form}"
                ));
            }
            _ => return Err(format!("the scheme is not known; {FORMS}")),
        };
        Remote::new(provider, &url, text).map(Location::Bucket)
    }
}

impl Remote {
    fn new(provider: Provider, url: &Url, text: &str) -> Result<Remote, String> {
        let bucket = url.host_str().filter(|bucket| !bucket.is_empty());
        let bucket = bucket.filter(|_| url.port().is_none() && url.fragment().is_none());
        let prefix = object_store::path::Path::from_url_path(url.path());
        let mut remote = Remote {
            text: text.to_owned(),
            provider,
            bucket: bucket
                .ok_or(format!("the URL names no bucket; {FORMS}"))?
                .to_owned(),
            prefix: prefix.map_err(|_| "the prefix has an empty or invalid part".to_owned())?,
            endpoint: None,
            region: None,
            asks_machine: false,
        };
        for (name, value) in url.query_pairs() {
            match (&*name, provider) {
                ("endpoint", Provider::S3 | Provider::Azure) => {
                    remote.endpoint = Some(endpoint(&value)?)
                }
                ("region", Provider::S3) => remote.region = Some(value.into_owned()),
                ("credentials", _) if value == "machine" => remote.asks_machine = true,
                _ => {
                    return Err(format!(
                        "the only options of the URL are endpoint, region (both for S3) and \
                         credentials=machine; {NO_CREDENTIALS}"
                    ));
                }
            }
        }
        Ok(remote)
    }
}

fn endpoint(text: &str) -> Result<String, String> {
    let is_http = |url: Url| {
        matches!(url.scheme(), "http" | "https")
            && url.username().is_empty()
            && url.query().is_none()
    };
    match Url::parse(text).is_ok_and(is_http) {
        true => Ok(text.trim_end_matches('/').to_owned()),
        false => Err("write the endpoint as https://host:port or http://host:port".to_owned()),
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Location::Directory(path) => path.display().fmt(f),
            Location::Bucket(remote) => remote.text.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_and_urls_are_read() {
        for text in ["backup", "./a:b", "/var/b@c", "file:///var/b"] {
            assert!(
                matches!(Location::parse(text), Ok(Location::Directory(_))),
                "{text}"
            );
        }
        let text = "s3://b/a%20b/c/?endpoint=http://127.0.0.1:9000/&region=eu&credentials=machine";
        let Ok(Location::Bucket(remote)) = Location::parse(text) else {
            panic!("{text} is a bucket");
        };
        assert_eq!((&remote.bucket[..], remote.prefix.as_ref()), ("b", "a b/c"));
        assert_eq!(remote.endpoint.as_deref(), Some("http://127.0.0.1:9000"));
        assert_eq!(
            (remote.region.as_deref(), remote.asks_machine),
            (Some("eu"), true)
        );
    }

    #[test]
    fn a_slip_is_refused_without_repeating_a_secret() {
        for (text, remedy) in [
            ("s3://id:hush@b/p", "environment variables"),
            ("s3://id:hu/hush@b/p", "environment variables"),
            ("s3://b/p?secret_access_key=hush", "environment variables"),
            ("s3://b/p?endpoint=http://id:hush%40host", "endpoint as"),
            ("s3://b/p?endpoint=hush:9000", "endpoint as"),
            ("s3:/hush", "names no bucket"),
            ("s3://hush:9000/b", "names no bucket"),
            ("https://hush/b", "endpoint="),
            ("ftp://hush", "s3://bucket/prefix"),
            (" ", "empty"),
        ] {
            let error = Location::parse(text).unwrap_err();
            assert!(
                error.contains(remedy) && !error.contains("hush"),
                "{text}: {error}"
            );
        }
    }
}
