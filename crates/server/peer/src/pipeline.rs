//! Pipeline messages to a peer that has no stream open (etcd's pipeline).
//!
//! Each message is one request. A few are in flight at once, so messages may arrive out of order.

use crate::body::RequestBody;
use crate::call::PeerResponse;
use crate::contact::{Contact, Tasks};
use crate::error::CallError;
use crate::network;
use crate::queue::{QueueReceiver, QueueSender, queue};
use http::header::{CONTENT_TYPE, HeaderValue};
use http::{Method, Request, StatusCode};
use prost::Message as _;
use std::sync::Arc;
use tenet_base::limits::{PEER_QUEUE_BYTES_MAX, PEER_REQUEST_BYTES_MAX};
use tenet_base::sizes::PEER_POSTS_WAITING_MAX;
use tenet_proto::raftpb::Message;
use tokio::sync::Mutex;

/// Messages that are posted to one member at once.
const PEER_POSTS_MAX: usize = 4;

/// etcd's name for it in log lines.
const NAME: &str = "pipeline";

/// The queue of messages to be posted.
#[derive(Debug)]
pub(crate) struct Pipeline(QueueSender);

impl Pipeline {
    /// Starts the tasks that post.
    pub(crate) fn start(contact: &Arc<Contact>, tasks: &mut Tasks) -> Pipeline {
        let (sender, receiver) = queue(PEER_POSTS_WAITING_MAX, PEER_QUEUE_BYTES_MAX);
        let receiver = Arc::new(Mutex::new(receiver));
        for _ in 0..PEER_POSTS_MAX {
            let task = run(contact.clone(), receiver.clone());
            tasks.spawn(&contact.shared.runtime, task);
        }
        Pipeline(sender)
    }

    /// Queues a message. Returns false if the queue is full.
    pub(crate) fn send(&self, message: Message) -> bool {
        self.0.push(message)
    }
}

async fn run(contact: Arc<Contact>, queue: Arc<Mutex<QueueReceiver>>) {
    loop {
        let next = queue.lock().await.next().await;
        let Some(message) = next else {
            return;
        };
        let bytes = bytes::Bytes::from(message.encode_to_vec());
        let len = bytes.len() as u64;
        match post(&contact, bytes).await {
            Ok(()) => {
                contact.status.posted();
                contact.counts.sent_bytes.add(len);
            }
            Err(error) => {
                contact.status.deactivate(NAME, "write", &error.to_string());
                contact.counts.sent_failures.add(1);
                contact.report_unreachable();
            }
        }
    }
}

async fn post(contact: &Contact, bytes: bytes::Bytes) -> Result<(), CallError> {
    let url = contact.picker.pick();
    let request = request(contact, "/raft", "application/protobuf", bytes.into());
    let patience = contact.shared.options.dial_timeout + network::silence();
    let called = contact
        .shared
        .pool
        .call(&url, request, PEER_REQUEST_BYTES_MAX, patience);
    let result = called.await.and_then(|answered| check(&answered));
    if let Err(error) = &result {
        failed(contact, &url, error);
    }
    result
}

/// Creates a POST request with this member's headers.
pub(crate) fn request(
    contact: &Contact,
    path: &'static str,
    kind: &'static str,
    body: RequestBody,
) -> Request<RequestBody> {
    let mut request = Request::new(body);
    *request.method_mut() = Method::POST;
    *request.uri_mut() = http::Uri::from_static(path);
    *request.headers_mut() = contact.shared.own_headers.clone();
    request
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    request
}

/// Converts the response to a POST request to a result.
pub(crate) fn check(answered: &PeerResponse) -> Result<(), CallError> {
    match answered.status {
        StatusCode::NO_CONTENT => Ok(()),
        // Members before 3.7 return it, and only to a removed member.
        StatusCode::FORBIDDEN => Err(CallError::Removed),
        status => Err(CallError::Status {
            status,
            text: answered.text(),
        }),
    }
}

/// Handles a failed request: switches to the next URL, and reports it if the peer says that this
/// member was removed.
pub(crate) fn failed(contact: &Contact, url: &crate::PeerUrl, error: &CallError) {
    contact.picker.failed(url);
    if matches!(error, CallError::Removed) {
        contact.shared.handler.report_removed(contact.id);
    }
}
