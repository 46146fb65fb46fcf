//! Runs the steps of browsing on blocking threads.
//!
//! They have permits of their own, so that searches never hold up the reads of other clients.

use crate::node::{Node, read_error};
use tenet_member::AuthInfo;
use tenet_mvcc::{MvccError, View};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::tenetpb::Span;
use tenet_state::check_range;

impl Node {
    /// Runs `step` on the newest view if the user may read the span, to which the step must keep.
    ///
    /// # Errors
    /// As etcd's Range.
    pub async fn browse<T: Send + 'static>(
        &self,
        span: &Span,
        who: &AuthInfo,
        step: impl FnOnce(&View) -> Result<T, MvccError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let range = RangeRequest {
            key: span.key.clone(),
            range_end: span.range_end.clone(),
            ..RangeRequest::default()
        };
        check_range(&range)?;
        let view = self.readable(&range, who)?;
        let result = self.compute(move || step(&view)).await?;
        result.map_err(|error| read_error(error.into()))
    }

    /// Runs a step of browsing that reads no keys.
    ///
    /// # Errors
    /// If the member stops meanwhile.
    pub async fn compute<T: Send + 'static>(
        &self,
        step: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        self.browsing().run(step).await
    }
}
