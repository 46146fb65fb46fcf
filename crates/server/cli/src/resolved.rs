//! Compares lists of URLs as etcd does: by their texts, and if those differ, by the addresses that
//! their hosts resolve to.
//!
//! A host may not resolve yet while a cluster starts, so lookups are retried, up to a deadline that
//! all comparisons of one [`Resolver`] share.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::{IpAddr, ToSocketAddrs as _};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use crate::go::{Url, quote};
use crate::log::{Entry, Level};

/// The time for all lookups of a resolver.
const PATIENCE: Duration = Duration::from_secs(30);
/// The pause before a lookup is retried.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Resolves hosts and compares URLs. Each host is looked up once.
pub struct Resolver<'a> {
    until: Instant,
    lookup: fn(&str) -> Result<IpAddr, String>,
    say: &'a dyn Fn(Entry),
    known: RefCell<BTreeMap<String, Result<IpAddr, String>>>,
}

impl<'a> Resolver<'a> {
    /// A resolver that reports hosts without an address to `say`.
    #[must_use]
    pub fn new(say: &'a dyn Fn(Entry)) -> Self {
        Self {
            until: Instant::now() + PATIENCE,
            lookup: first_address,
            say,
            known: RefCell::default(),
        }
    }

    /// Compares two lists, in any order.
    ///
    /// # Errors
    /// If they differ, in etcd's words.
    pub fn compare(&self, a: &[Url], b: &[Url]) -> Result<(), String> {
        if a.len() != b.len() {
            return Err(format!("len({}) != len({})", quoted(a), quoted(b)));
        }
        if is_same_text(a, b) {
            return Ok(());
        }
        let (a, b) = (self.resolve(a)?, self.resolve(b)?);
        match a.iter().zip(&b).find(|(a, b)| a != b) {
            Some((a, b)) => Err(format!("resolved urls: {} != {}", quote(a), quote(b))),
            None => Ok(()),
        }
    }

    /// The URLs with addresses instead of host names, sorted.
    fn resolve(&self, urls: &[Url]) -> Result<Vec<String>, String> {
        let texts = urls.iter().map(|url| self.resolve_one(url));
        let mut texts: Vec<String> = texts.collect::<Result<_, _>>()?;
        texts.sort();
        Ok(texts)
    }

    /// As in etcd, `localhost` is not resolved, since it is a different host for each member.
    fn resolve_one(&self, url: &Url) -> Result<String, String> {
        let text = url.to_string();
        let (host, port) = match url.host_port() {
            Ok((host, port)) if !url.is_unix() && host != "localhost" => (host, port),
            _ => return Ok(text),
        };
        let mut known = self.known.borrow_mut();
        let found = match host.parse::<IpAddr>() {
            Ok(address) => &Ok(address),
            Err(_) => known
                .entry(host.to_owned())
                .or_insert_with(|| self.wait_for(url, host)),
        };
        match found {
            Ok(address) => Ok(with_address(url, *address, port)),
            Err(reason) => Err(format!("failed to resolve {} ({reason})", quote(&text))),
        }
    }

    fn wait_for(&self, url: &Url, host: &str) -> Result<IpAddr, String> {
        loop {
            let left = self.until.saturating_duration_since(Instant::now());
            let error = match self.ask(host.to_owned(), left) {
                Ok(address) => return Ok(address),
                Err(error) => error,
            };
            let entry = Entry::new(Level::Warn, "failed to resolve URL Host")
                .with("url", url.to_string())
                .with("host", url.host.as_str())
                .with("retry-interval", "1s")
                .with("error", error.as_str());
            (self.say)(entry);
            let left = self.until.saturating_duration_since(Instant::now());
            if left <= RETRY_INTERVAL {
                return Err(error);
            }
            std::thread::sleep(RETRY_INTERVAL);
        }
    }

    /// Looks a host up on a thread of its own, because the system may wait for a name server longer
    /// than `patience`.
    fn ask(&self, host: String, patience: Duration) -> Result<IpAddr, String> {
        let (sender, receiver) = mpsc::channel();
        let lookup = self.lookup;
        std::thread::spawn(move || {
            // The receiver may have timed out.
            let _ = sender.send(lookup(&host));
        });
        receiver
            .recv_timeout(patience)
            .map_err(|_| "the name server does not answer".to_owned())?
    }
}

fn first_address(host: &str) -> Result<IpAddr, String> {
    let found = (host, 0).to_socket_addrs();
    let first = found.map_err(|error| error.to_string())?.next();
    first
        .map(|address| address.ip())
        .ok_or_else(|| "no address".to_owned())
}

/// Whether two lists are equal without a lookup. IPv6 addresses are normalised, as they have
/// several forms.
#[must_use]
pub fn is_same_text(a: &[Url], b: &[Url]) -> bool {
    let normal = |urls: &[Url]| {
        let mut texts: Vec<String> = urls.iter().map(normal_text).collect();
        texts.sort();
        texts
    };
    normal(a) == normal(b)
}

fn normal_text(url: &Url) -> String {
    let parts = url.host_port().ok();
    let address = parts.and_then(|(host, port)| Some((host.parse().ok()?, port)));
    address.map_or_else(
        || url.to_string(),
        |(address, port)| with_address(url, address, port),
    )
}

/// The URL with this address as its host.
fn with_address(url: &Url, address: IpAddr, port: &str) -> String {
    let host = match address.to_canonical() {
        IpAddr::V4(address) => format!("{address}:{port}"),
        IpAddr::V6(address) => format!("[{address}]:{port}"),
    };
    url.to_string().replacen(&url.host, &host, 1)
}

/// A list of quoted texts, as Go prints it.
fn quoted(urls: &[Url]) -> String {
    let mut texts: Vec<String> = urls.iter().map(|url| quote(&url.to_string())).collect();
    texts.sort();
    format!("[{}]", texts.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::parse_urls;
    use std::sync::atomic::{AtomicU32, Ordering};

    fn compare_with(
        lookup: fn(&str) -> Result<IpAddr, String>,
        patience: Duration,
        a: &str,
        b: &str,
    ) -> (Result<(), String>, usize) {
        let said = RefCell::new(0);
        let say = |_| *said.borrow_mut() += 1;
        let mut resolver = Resolver::new(&say);
        resolver.lookup = lookup;
        resolver.until = Instant::now() + patience;
        let result = resolver.compare(&parse_urls(a).unwrap(), &parse_urls(b).unwrap());
        (result, said.into_inner())
    }

    fn compare(a: &str, b: &str) -> Result<(), String> {
        let lookup = |host: &str| {
            let address = host.to_ascii_lowercase().replace("m1.example", "10.0.0.1");
            address.parse().map_err(|_| format!("no such host: {host}"))
        };
        compare_with(lookup, PATIENCE, a, b).0
    }

    #[test]
    fn urls_with_the_same_addresses_are_equal() {
        for (a, b) in [
            ("http://a:1,http://b:2", "http://b:2, http://a:1"),
            ("HTTP://10.0.0.1:1", "http://10.0.0.1:1"),
            ("http://[0:0::1]:1", "http://[::1]:1"),
            ("http://M1.example:1", "http://m1.example:1"),
            ("http://m1.example:1", "http://10.0.0.1:1"),
            ("unix://a:1", "unix://a:1"),
        ] {
            assert_eq!(compare(a, b), Ok(()), "{a} {b}");
        }
    }

    #[test]
    fn differences_are_reported_in_etcds_words() {
        for (a, b, why) in [
            (
                "http://m1.example:1",
                "http://10.0.0.1:2",
                r#"resolved urls: "http://10.0.0.1:1" != "http://10.0.0.1:2""#,
            ),
            (
                "http://localhost:1",
                "http://127.0.0.1:1",
                r#"resolved urls: "http://localhost:1" != "http://127.0.0.1:1""#,
            ),
            (
                "https://10.0.0.1:1",
                "http://10.0.0.1:1",
                r#"resolved urls: "https://10.0.0.1:1" != "http://10.0.0.1:1""#,
            ),
            (
                "http://a:1",
                "http://b:1,http://a:1",
                r#"len(["http://a:1"]) != len(["http://a:1" "http://b:1"])"#,
            ),
        ] {
            assert_eq!(compare(a, b), Err(why.to_owned()), "{a} {b}");
        }
    }

    #[test]
    fn a_failed_lookup_is_retried() {
        static ASKED: AtomicU32 = AtomicU32::new(0);
        let late = |host: &str| {
            if host.starts_with("late") && ASKED.fetch_add(1, Ordering::Relaxed) == 0 {
                return Err("no such host".to_owned());
            }
            Ok(IpAddr::from([10, 0, 0, 1]))
        };
        let result = compare_with(late, PATIENCE, "http://late:1", "http://10.0.0.1:1");
        assert_eq!(result, (Ok(()), 1));
    }

    #[test]
    fn a_silent_name_server_does_not_block_forever() {
        let silent = |_: &str| loop {
            std::thread::park();
        };
        let patience = Duration::from_millis(1);
        let (result, said) = compare_with(silent, patience, "http://a:1", "http://b:1");
        assert_eq!(
            result,
            Err(r#"failed to resolve "http://a:1" (the name server does not answer)"#.to_owned())
        );
        assert_eq!(said, 1);
    }
}
