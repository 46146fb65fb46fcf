//! Checks new watches: their parameters, and the right of the user to read the keys.

use bytes::Bytes;
use std::time::Duration;
use tenet_base::sizes::CLIENT_STREAM_WAIT_MS;
use tenet_client::{Client, KeyRange};
use tenet_proto::Code;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::watch_create_request::FilterType;
use tenet_proto::etcdserverpb::{
    RangeRequest, RequestOp, ResponseHeader, TxnRequest, WatchCreateRequest,
};

/// The parameters of a watch.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Spec {
    pub(super) range: KeyRange,
    /// The first revision; 0 for the one after the current.
    pub(super) start: i64,
    pub(super) no_put: bool,
    pub(super) no_delete: bool,
    /// Whether the client wants to be notified of progress.
    pub(super) notify: bool,
    pub(super) prev_kv: bool,
    /// Whether large responses are split.
    pub(super) fragment: bool,
}

impl Spec {
    /// Checks the parameters. The error is the reason for the client.
    pub(super) fn new(request: &WatchCreateRequest) -> Result<Spec, String> {
        if request.start_revision < 0 {
            return Err("etcdserver: mvcc: required revision has been compacted".to_owned());
        }
        // Copied, since a slice would keep the whole request in memory.
        let key = match &request.key[..] {
            [] => Bytes::from_static(&[0]),
            key => Bytes::copy_from_slice(key),
        };
        let end = Bytes::copy_from_slice(&request.range_end);
        if !matches!(&end[..], [] | [0]) && key >= end {
            return Err("mvcc: watcher range is empty".to_owned());
        }
        let has = |filter| request.filters.contains(&i32::from(filter));
        Ok(Spec {
            range: KeyRange { key, end },
            start: request.start_revision,
            no_put: has(FilterType::Noput),
            no_delete: has(FilterType::Nodelete),
            notify: request.progress_notify,
            prev_kv: request.prev_kv,
            fragment: request.fragment,
        })
    }
}

/// Checks whether the user may read a range. Returns the current revision, which includes everything
/// that was acknowledged before. The error is the reason for the client.
pub(super) async fn check(client: Client, range: KeyRange) -> Result<ResponseHeader, String> {
    // The rights for both branches of a transaction are checked, but only the first one runs, which
    // is empty. So no key is read, however large the range is.
    let read = RangeRequest::from(range);
    let request = TxnRequest {
        failure: vec![RequestOp {
            request: Some(Request::RequestRange(read)),
        }],
        ..TxnRequest::default()
    };
    loop {
        match client.txn(request.clone()).await {
            Ok(answer) => return Ok(answer.header.unwrap_or_default()),
            // The client of a watch does not repeat its creation.
            Err(error) if error.code() == Code::Unavailable => {
                tokio::time::sleep(Duration::from_millis(CLIENT_STREAM_WAIT_MS)).await;
            }
            Err(error) => return Err(rejection(error.code(), &text(&error))),
        }
    }
}

/// The text of an error without its code.
fn text(error: &tenet_client::Error) -> String {
    match error {
        tenet_client::Error::Status(status) => status.message.clone(),
        error => error.to_string(),
    }
}

/// The reason for a rejected watch. As in etcd, it is the text of a whole status.
pub(super) fn rejection(code: Code, text: &str) -> String {
    format!("rpc error: code = {code:?} desc = {text}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_checked_as_a_member_does() {
        let create = |key: &'static str, end: &'static str, start| WatchCreateRequest {
            key: key.into(),
            range_end: end.into(),
            start_revision: start,
            ..WatchCreateRequest::default()
        };
        let all = Spec::new(&create("", "\0", 0)).unwrap().range;
        assert_eq!(all, KeyRange::all());
        assert_eq!(Spec::new(&create("a", "", 7)).unwrap().start, 7);
        for (request, reason) in [
            (
                create("a", "", -1),
                "etcdserver: mvcc: required revision has been compacted",
            ),
            (create("b", "a", 0), "mvcc: watcher range is empty"),
            (create("b", "b", 0), "mvcc: watcher range is empty"),
        ] {
            assert_eq!(Spec::new(&request), Err(reason.to_owned()));
        }
    }
}
