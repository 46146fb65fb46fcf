//! The values of keys that the caller names.

use crate::cursor::Cursor;
use crate::page::Page;
use bytes::Bytes;
use tenet_mvcc::{MvccError, View};
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::tenetpb::{ReadResponse, Span};

/// Reads as many of the first keys as fit a page, which is little enough for one step.
///
/// # Errors
/// If the revision is compacted or in the future, or a record cannot be read.
pub fn read(view: &View, span: &Span, keys: &[Bytes]) -> Result<ReadResponse, MvccError> {
    let (mut cursor, mut page) = (Cursor::new(span, b""), Page::new(0));
    let revision = cursor.pin(view)?;
    for key in keys {
        let request = RangeRequest {
            key: key.clone(),
            revision,
            ..RangeRequest::default()
        };
        let found = match cursor.has_ahead(key) {
            true => view.range(&request)?.kvs.pop(),
            false => None,
        };
        let bytes = found.as_ref().map_or(0, |kv| kv.key.len() + kv.value.len());
        page.push(found, bytes);
        if page.is_full() {
            break;
        }
    }
    let found = page.take();
    Ok(ReadResponse {
        header: None,
        read: found.len() as u32,
        kvs: found.into_iter().flatten().collect(),
    })
}
