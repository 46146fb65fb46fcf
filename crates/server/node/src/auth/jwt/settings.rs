//! The options of `--auth-token jwt`.

use super::method::{METHODS, Method};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;
use tenet_base::sizes::TLS_FILE_BYTES_MAX;
use tenet_cli::go::GoDuration;
use tenet_tls::{Stamp, TlsError, stamp};

/// The lifetime of a token without the option `ttl`.
const TTL: Duration = Duration::from_secs(300);

/// The options, checked. The key files are not read yet.
#[derive(Debug)]
pub(super) struct Settings {
    pub(super) method: &'static Method,
    pub(super) public: Option<KeyFile>,
    pub(super) private: Option<KeyFile>,
    pub(super) ttl: Duration,
}

/// A file that an option names.
#[derive(Debug)]
pub(super) struct KeyFile {
    option: &'static str,
    path: PathBuf,
}

impl Settings {
    /// Checks the options. An unknown one is only logged, as in etcd.
    pub(super) fn parse(options: &BTreeMap<&str, &str>) -> Result<Settings, String> {
        let known = ["sign-method", "pub-key", "priv-key", "ttl"];
        let unknown = options.keys().filter(|name| !known.contains(name));
        let unknown: Vec<_> = unknown.collect();
        if !unknown.is_empty() {
            tracing::warn!(keys = ?unknown, "unknown JWT options");
        }
        // An empty value counts as none.
        let value = |name| options.get(name).copied().filter(|value| !value.is_empty());
        let file = |option| {
            let path = value(option)?.into();
            Some(KeyFile { option, path })
        };
        Ok(Settings {
            method: method(value("sign-method"))?,
            public: file("pub-key"),
            private: file("priv-key"),
            ttl: value("ttl").map_or(Ok(TTL), ttl)?,
        })
    }

    /// The state of the key files, which changes with them; `None` for one that is missing.
    pub(super) fn stamps(&self) -> [Option<Stamp>; 2] {
        [&self.public, &self.private].map(|file| stamp(&file.as_ref()?.path).ok())
    }
}

impl KeyFile {
    /// The contents, byte for byte.
    pub(super) fn read(&self) -> Result<Vec<u8>, String> {
        let path = &self.path;
        let failed = |error| {
            let path = path.clone();
            self.error(&format!(
                "{}: check the path and its permissions",
                TlsError::File { path, error }
            ))
        };
        let len = std::fs::metadata(path).map_err(failed)?.len();
        if len > TLS_FILE_BYTES_MAX {
            return Err(self.error(&format!("it has {len} bytes, which is too large for a key")));
        }
        std::fs::read(path).map_err(failed)
    }

    /// An error that names the option and the file. `FILE` in the reason stands for the path.
    pub(super) fn error(&self, reason: &str) -> String {
        let path = self.path.display().to_string();
        let reason = reason.replace("FILE", &path);
        format!("{}={path}: {reason}", self.option)
    }
}

fn method(name: Option<&str>) -> Result<&'static Method, String> {
    let known = METHODS.iter().find(|method| Some(method.name) == name);
    known.ok_or_else(|| {
        let names = METHODS.each_ref().map(|method| method.name).join(", ");
        match name {
            Some(name) => format!("sign-method={name} is not supported: use one of {names}"),
            None => format!("sign-method is missing: add sign-method=METHOD, one of {names}"),
        }
    })
}

fn ttl(text: &str) -> Result<Duration, String> {
    let ttl = match text.parse::<GoDuration>() {
        Ok(ttl) => ttl.to_std(),
        Err(error) => return Err(format!("ttl={text}: {error}: use a duration such as 5m")),
    };
    // The time in a token has whole seconds.
    if ttl < Duration::from_secs(1) {
        return Err(format!(
            "ttl={text}: tokens would expire at once: use at least 1s"
        ));
    }
    Ok(ttl)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(options: &[(&'static str, &'static str)]) -> Result<Settings, String> {
        Settings::parse(&options.iter().copied().collect())
    }

    #[test]
    fn options_have_etcds_defaults() {
        let settings = parse(&[("sign-method", "ES256"), ("ttl", ""), ("more", "x")]).unwrap();
        assert_eq!(settings.method.name, "ES256");
        assert_eq!(settings.ttl, TTL);
        assert!(settings.public.is_none() && settings.private.is_none());
        let settings = parse(&[("sign-method", "HS512"), ("ttl", "1h30m")]).unwrap();
        assert_eq!(settings.ttl, Duration::from_secs(5_400));
    }

    #[test]
    fn invalid_options_are_rejected() {
        for (options, reason) in [
            (&[][..], "sign-method is missing"),
            (
                &[("sign-method", "none")],
                "sign-method=none is not supported",
            ),
            (
                &[("sign-method", "es256")],
                "sign-method=es256 is not supported",
            ),
            (
                &[("sign-method", "ES256"), ("ttl", "5")],
                "ttl=5: time: missing unit in duration \"5\": use",
            ),
            (
                &[("sign-method", "ES256"), ("ttl", "-5m")],
                "ttl=-5m: tokens would expire at once",
            ),
        ] {
            let error = parse(options).unwrap_err();
            assert!(error.starts_with(reason), "{error}");
        }
    }
}
