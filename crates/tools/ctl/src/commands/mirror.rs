//! The `make-mirror` command: copies keys to another cluster, and then each change of them.
//!
//! Changes of one revision are written in one transaction, unless it would be too large, so the
//! mirror shows states that the source has had.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tenet_cli::flag::{Flag, Kind};
use tenet_client::{Client, Config, KeyRange, Update, WatchOptions};
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
};
use tenet_proto::mvccpb::event::EventType;
use tenet_proto::mvccpb::{Event, KeyValue};
use tenet_tls::ClientFlags;

use super::print_line;
use crate::failure::{Exit, Failure};
use crate::invocation::{Invocation, Session, user_and_password};
use crate::tree::{Command, Run, Section};

/// Keys that are read at once.
const PAGE_KEYS: i64 = 1_000;
/// Bytes of keys and values in one transaction. A server takes 1.5 MiB.
const TXN_BYTES: usize = 1024 * 1024;
/// Time between two lines with the number of copied keys.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);

static PREFIX: Flag = text("prefix", "Mirror only keys with this prefix.");
static REV: Flag = Flag::new(
    "rev",
    Kind::Int64,
    "0",
    "Mirror only changes from this revision on, not the keys that there are.",
);
static MAX_TXN_OPS: Flag = Flag::new(
    "max-txn-ops",
    Kind::Uint,
    "128",
    "Maximum number of operations in a transaction at the destination.",
);
static DEST_PREFIX: Flag = text(
    "dest-prefix",
    "Prefix at the destination, instead of --prefix.",
);
static NO_DEST_PREFIX: Flag = Flag::new(
    "no-dest-prefix",
    Kind::Bool,
    "false",
    "Remove the prefix at the destination.",
);
static DEST_CERT: Flag = text("dest-cert", "Certificate for the destination.").path();
static DEST_KEY: Flag = text("dest-key", "Key of that certificate.").path();
static DEST_CACERT: Flag = text(
    "dest-cacert",
    "Authorities that sign the certificates of the destination.",
)
.path();
static DEST_INSECURE_TRANSPORT: Flag = Flag::new(
    "dest-insecure-transport",
    Kind::Bool,
    "true",
    "Connect to the destination without TLS if it has an http URL.",
);
static DEST_USER: Flag = text(
    "dest-user",
    "User at the destination as name[:password]. A missing password is asked for.",
);
static DEST_PASSWORD: Flag = text(
    "dest-password",
    "Password at the destination, if it is not in --dest-user.",
);

const fn text(name: &'static str, help: &'static str) -> Flag {
    Flag::new(name, Kind::Text, "", help)
}

pub(super) static COMMAND: Command = Command {
    long: "It goes on until it is stopped or fails, and prints the number of copied changes every 30\n\
           seconds.",
    flags: &[
        &PREFIX,
        &REV,
        &MAX_TXN_OPS,
        &DEST_PREFIX,
        &NO_DEST_PREFIX,
        &DEST_CERT,
        &DEST_KEY,
        &DEST_CACERT,
        &DEST_INSECURE_TRANSPORT,
        &DEST_USER,
        &DEST_PASSWORD,
    ],
    run: Run::Now(run),
    ..Command::new(
        "make-mirror",
        "[options] <destination>",
        "Mirrors keys to another cluster",
        Some(Section::Utility),
    )
};

/// A mirror, and the names of its keys.
struct Mirror {
    from: Client,
    to: Client,
    prefix: Bytes,
    to_prefix: Bytes,
    ops_max: usize,
    copied: AtomicU64,
}

fn run(invocation: &mut Invocation) -> Result<(), Failure> {
    let bad = |text: &str| Failure::new(Exit::BadArgs, text);
    let args = invocation.text_args();
    let [destination] = &args[..] else {
        return Err(bad("make-mirror takes one destination argument"));
    };
    let settings = &invocation.settings;
    let prefix = settings.text(&PREFIX).to_owned();
    let to_prefix = settings.text(&DEST_PREFIX).to_owned();
    let removes_prefix = settings.bool(&NO_DEST_PREFIX);
    if removes_prefix && !to_prefix.is_empty() {
        return Err(bad(
            "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one",
        ));
    }
    let revision = settings.int(&REV);
    let ops_max = usize::try_from(settings.uint(&MAX_TXN_OPS)).unwrap_or(usize::MAX);
    let session = invocation.session()?;
    let to = destination_client(invocation, &session, destination)?;
    let to_prefix = match to_prefix {
        to_prefix if removes_prefix || !to_prefix.is_empty() => to_prefix,
        _ => prefix.clone(),
    };
    let mirror = Mirror {
        from: session.client()?,
        to,
        prefix: prefix.into(),
        to_prefix: to_prefix.into(),
        ops_max: ops_max.max(1),
        copied: AtomicU64::new(0),
    };
    session.wait(async {
        tokio::select! {
            ended = mirror.copy(revision) => ended,
            ended = mirror.report() => ended,
        }
    })
}

fn destination_client(
    invocation: &Invocation,
    session: &Session,
    destination: &str,
) -> Result<Client, Failure> {
    let settings = &invocation.settings;
    let path = |flag| settings.text(flag).to_owned();
    let tls = ClientFlags {
        server_name: None,
        required: !settings.bool(&DEST_INSECURE_TRANSPORT),
        certificate: path(&DEST_CERT),
        key: path(&DEST_KEY),
        trusted_ca: path(&DEST_CACERT),
        skip_server_verification: false,
    };
    let tls = tls.tls();
    let tls = tls.map_err(|error| Failure::new(Exit::BadArgs, error.to_string()))?;
    session.client_of(Config {
        endpoints: vec![destination.to_owned()],
        tls,
        credentials: user_and_password(
            settings.text(&DEST_USER),
            settings.text(&DEST_PASSWORD),
            "Destination Password: ",
        )?,
        ..session.config.clone()
    })
}

impl Mirror {
    async fn report(&self) -> Result<(), Failure> {
        loop {
            tokio::time::sleep(REPORT_INTERVAL).await;
            print_line(&self.copied.load(Ordering::Relaxed).to_string())?;
        }
    }

    /// Copies all keys, or only what changes from a revision on. Returns only if it fails.
    async fn copy(&self, from_revision: i64) -> Result<(), Failure> {
        let next = match from_revision {
            ..=1 => self.copy_all().await? + 1,
            revision => revision,
        };
        let range = KeyRange::prefix(self.prefix.clone());
        let options = WatchOptions::new(range)
            .from_revision(next)
            .end_when_compacted();
        let ended = |error: tenet_client::WatchError| Failure::new(Exit::Error, error.to_string());
        let mut watch = self.from.watch(options).await.map_err(ended)?;
        loop {
            if let Update::Events { events, .. } = watch.next().await.map_err(ended)? {
                for changes in events.chunk_by(|a, b| revision(a) == revision(b)) {
                    let ops = changes.iter().filter_map(|event| self.op(event));
                    self.write(ops.collect()).await?;
                }
            }
        }
    }

    /// Copies all keys as they are at one revision, and returns it.
    async fn copy_all(&self) -> Result<i64, Failure> {
        let mut request = RangeRequest {
            limit: PAGE_KEYS,
            ..KeyRange::prefix(self.prefix.clone()).into()
        };
        loop {
            let page = self.from.range(request.clone()).await?;
            request.revision = page
                .header
                .map_or(request.revision, |header| header.revision);
            if let Some(last) = page.kvs.last() {
                request.key = [&last.key[..], b"\0"].concat().into();
            }
            let puts = page.kvs.into_iter().map(|kv| self.put(kv));
            self.write(puts.collect()).await?;
            if !page.more {
                return Ok(request.revision);
            }
        }
    }

    fn op(&self, event: &Event) -> Option<Request> {
        let kv = event.kv.clone()?;
        Some(match event.r#type() {
            EventType::Put => self.put(kv),
            EventType::Delete => Request::RequestDeleteRange(DeleteRangeRequest {
                key: self.key(&kv.key),
                ..DeleteRangeRequest::default()
            }),
        })
    }

    fn put(&self, kv: KeyValue) -> Request {
        Request::RequestPut(PutRequest {
            key: self.key(&kv.key),
            value: kv.value,
            ..PutRequest::default()
        })
    }

    /// The name of a key at the destination.
    fn key(&self, key: &[u8]) -> Bytes {
        let rest = key.trim_prefix(&self.prefix[..]);
        [&self.to_prefix[..], rest].concat().into()
    }

    /// Writes changes, in one transaction if they fit.
    async fn write(&self, mut changes: Vec<Request>) -> Result<(), Failure> {
        while !changes.is_empty() {
            let rest = changes.split_off(fitting(&changes, self.ops_max));
            let count = changes.len() as u64;
            let success = changes.into_iter().map(|request| RequestOp {
                request: Some(request),
            });
            let txn = TxnRequest {
                success: success.collect(),
                ..TxnRequest::default()
            };
            self.to.txn(txn).await?;
            self.copied.fetch_add(count, Ordering::Relaxed);
            changes = rest;
        }
        Ok(())
    }
}

fn revision(event: &Event) -> i64 {
    event.kv.as_ref().map_or(0, |kv| kv.mod_revision)
}

/// How many of these changes fit into one transaction; at least one.
fn fitting(changes: &[Request], ops_max: usize) -> usize {
    let mut bytes = 0;
    let fit = changes.iter().take(ops_max).take_while(|change| {
        bytes += match change {
            Request::RequestPut(put) => put.key.len() + put.value.len(),
            Request::RequestDeleteRange(delete) => delete.key.len(),
            _ => 0,
        };
        bytes <= TXN_BYTES
    });
    fit.count().max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transactions_are_limited_by_operations_and_bytes() {
        let put = |len: usize| {
            Request::RequestPut(PutRequest {
                value: vec![0; len].into(),
                ..PutRequest::default()
            })
        };
        let small: Vec<Request> = (0..5).map(|_| put(1)).collect();
        assert_eq!((fitting(&small, 3), fitting(&small, 10)), (3, 5));
        let large: Vec<Request> = (0..5).map(|_| put(TXN_BYTES / 2)).collect();
        assert_eq!(fitting(&large, 10), 2);
        assert_eq!(fitting(&[put(2 * TXN_BYTES)], 10), 1);
    }
}
