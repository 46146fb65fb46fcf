//! Tests with a real server, which the variable `ETCD` names. They run with `--ignored`.

mod auth;
mod concurrency;
mod leases;
mod server;
mod watches;

use tenet_client::proto::PutRequest;
use tenet_client::{Client, Update, Watch};

use crate::scripted::soon;

async fn put(client: &Client, key: &str, value: impl Into<bytes::Bytes>) -> i64 {
    let put = PutRequest {
        key: key.to_owned().into(),
        value: value.into(),
        ..PutRequest::default()
    };
    client.put(put).await.unwrap().header.unwrap().revision
}

/// The revisions of the next events.
async fn revisions(watch: &mut Watch) -> Vec<i64> {
    loop {
        match soon(watch.next()).await.unwrap() {
            Update::Events { events, .. } => {
                let kvs = events.into_iter().filter_map(|event| event.kv);
                return kvs.map(|kv| kv.mod_revision).collect();
            }
            Update::Progress { .. } => {}
            Update::Compacted { .. } => panic!("compacted"),
        }
    }
}
