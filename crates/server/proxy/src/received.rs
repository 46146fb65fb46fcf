//! Range responses of the cluster, which are sent on in pieces.

use bytes::Bytes;
use prost::Message as _;
use std::iter::Peekable;
use tenet_api::{LongResponse, Messages, NextPiece, Pieces, Status};
use tenet_base::sizes::READ_BYTES_MAX;
use tenet_client::{Error, RangeStream};
use tenet_proto::etcdserverpb::RangeResponse;
use tenet_proto::mvccpb::KeyValue;

/// The key-values of a response that was received as a whole.
#[derive(Debug)]
pub(crate) struct Received {
    kvs: Peekable<std::vec::IntoIter<KeyValue>>,
    kvs_bytes: u64,
}

impl Received {
    pub(crate) fn response(mut frame: RangeResponse) -> LongResponse {
        let alone = of_kvs(std::mem::take(&mut frame.kvs));
        let pieces = Box::new(Received {
            kvs_bytes: alone.encoded_len() as u64,
            kvs: alone.kvs.into_iter().peekable(),
        });
        LongResponse { frame, pieces }
    }
}

/// A response whose encoding has only the fields of these key-values.
fn of_kvs(kvs: Vec<KeyValue>) -> RangeResponse {
    RangeResponse {
        kvs,
        ..RangeResponse::default()
    }
}

impl Pieces for Received {
    fn len_bytes(&self) -> u64 {
        self.kvs_bytes
    }

    /// The key-values share the buffer that they were received in. A very long response counts only in part,
    /// or it would be evicted by itself whenever its client pauses.
    fn held_bytes(&self) -> usize {
        let bytes = self.kvs_bytes as usize + self.kvs.len() * size_of::<KeyValue>();
        bytes.min(READ_BYTES_MAX / 2)
    }

    fn next(&mut self, bytes_max: usize) -> NextPiece<'_> {
        let (mut kvs, mut len) = (Vec::new(), 0);
        while let Some(kv) = self.kvs.peek() {
            // The tag and the length take at most ten bytes.
            len += kv.encoded_len() + 10;
            if !kvs.is_empty() && len > bytes_max {
                break;
            }
            kvs.extend(self.kvs.next());
        }
        Box::pin(std::future::ready(Ok(Bytes::from(
            of_kvs(kvs).encode_to_vec(),
        ))))
    }
}

/// The responses of a `RangeStream` call.
#[derive(Debug)]
pub struct ReceivedChunks(pub(crate) RangeStream);

impl Messages<LongResponse> for ReceivedChunks {
    async fn next(&mut self) -> Option<Result<LongResponse, Status>> {
        let next = self.0.next().await.map_err(status).transpose()?;
        Some(next.map(Received::response))
    }
}

/// The status of a call that failed on the cluster.
pub(crate) fn status(error: Error) -> Status {
    match error {
        Error::Api(error) => error.into(),
        Error::Status(status) => Status::new(status.code, status.message),
        Error::Deadline => Status::DEADLINE,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_pieces_are_the_response() {
        let kv = |n: u8| KeyValue {
            key: vec![n].into(),
            value: vec![n; 100].into(),
            ..KeyValue::default()
        };
        let whole = RangeResponse {
            count: 9,
            kvs: (0..9).map(kv).collect(),
            ..RangeResponse::default()
        };
        let mut received = Received::response(whole.clone());
        let mut bytes = received.frame.encode_to_vec();
        let mut pieces = 0;
        loop {
            let piece = received.pieces.next(250).await.unwrap();
            if piece.is_empty() {
                break;
            }
            assert!(piece.len() <= 250);
            pieces += 1;
            bytes.extend_from_slice(&piece);
        }
        assert_eq!(pieces, 5);
        assert_eq!(received.pieces.len_bytes() as usize, bytes.len() - 2);
        assert_eq!(RangeResponse::decode(&bytes[..]), Ok(whole));
    }
}
