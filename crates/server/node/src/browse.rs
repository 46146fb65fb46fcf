//! The Browse service on this member.
//!
//! The rights of the caller are checked anew for each step of a query, and no step follows once the
//! caller has gone.

use crate::Node;
use crate::reads::read_error;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tenet_api::{Backend as _, BrowseService, Call, Messages, Status};
use tenet_base::Revision;
use tenet_browse::{Changes, ChangesAcross, Children, History, Outline, Query, Search};
use tenet_member::AuthInfo;
use tenet_mvcc::{MvccError, View};
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::tenetpb::{self as pb, Moment, Span};
use tenet_proto::{ApiError, Code};
use tenet_state::check_range;

/// Bytes of the separator of a tree of keys.
const SEPARATOR_BYTES_MAX: usize = 64;

impl BrowseService for Node {
    async fn children(
        &self,
        call: &Call,
        request: pb::ChildrenRequest,
    ) -> Result<pb::ChildrenResponse, Status> {
        check_separator(&request.separator)?;
        let span = self.admit(request.span.as_ref()).await?;
        let (_, mut response) = self
            .respond(call, &span, Children::new(&span, &request))
            .await?;
        response.header = Some(self.header());
        Ok(response)
    }

    async fn outline(
        &self,
        call: &Call,
        request: pb::OutlineRequest,
    ) -> Result<pb::OutlineResponse, Status> {
        check_separator(&request.separator)?;
        let span = self.admit(request.span.as_ref()).await?;
        let (_, mut response) = self
            .respond(call, &span, Outline::new(&span, &request))
            .await?;
        response.header = Some(self.header());
        Ok(response)
    }

    async fn changes(
        &self,
        call: &Call,
        request: pb::ChangesRequest,
    ) -> Result<pb::ChangesResponse, Status> {
        let span = self.admit(request.span.as_ref()).await?;
        let who = self.user_of(call);
        let newer = self.view_of(&span, &who).await?;
        let older = match newer.resolve(request.since) {
            Err(MvccError::Compacted) => self.past_view(&who, request.since).await?,
            _ => None,
        };
        drop(newer);
        let mut response = match older {
            Some(older) => {
                self.respond(call, &span, ChangesAcross::new(&span, &request, older))
                    .await?
                    .1
            }
            None => {
                self.respond(call, &span, Changes::new(&span, &request))
                    .await?
                    .1
            }
        };
        response.header = Some(self.header());
        Ok(response)
    }

    async fn history(
        &self,
        call: &Call,
        request: pb::HistoryRequest,
    ) -> Result<pb::HistoryResponse, Status> {
        let span = self.admit(request.span.as_ref()).await?;
        if !span.range_end.is_empty() {
            return Err(invalid("a history is that of one key; leave out range_end"));
        }
        let (_, mut response) = self
            .respond(call, &span, History::new(&span, request.limit))
            .await?;
        response.header = Some(self.header());
        Ok(response)
    }

    async fn search(
        &self,
        call: &Call,
        request: pb::SearchRequest,
    ) -> Result<impl Messages<pb::SearchResponse> + 'static, Status> {
        let span = self.admit(request.span.as_ref()).await?;
        let (who, searched) = (self.user_of(call), span.clone());
        let compiled = self.browse(&span, &who, move |_| Ok(Search::new(&searched, &request)));
        let search = compiled.await?.map_err(invalid)?;
        Ok(Matches {
            node: self.clone(),
            call: call.clone(),
            span,
            search: Some(search),
        })
    }

    async fn read(
        &self,
        call: &Call,
        request: pb::ReadRequest,
    ) -> Result<pb::ReadResponse, Status> {
        let span = self.admit(request.span.as_ref()).await?;
        let (who, within) = (self.user_of(call), span.clone());
        let read = move |view: &View| tenet_browse::read(view, &within, &request.keys);
        let mut response = self.browse(&span, &who, read).await?;
        response.header = Some(self.header());
        Ok(response)
    }

    async fn timeline(
        &self,
        call: &Call,
        request: pb::TimelineRequest,
    ) -> Result<pb::TimelineResponse, Status> {
        let who = self.user_of(call);
        let found = match request.unix_s {
            0 => None,
            unix_s => Some(self.find_second(&who, unix_s).await?),
        };
        let compact_revision = self.compact_revision();
        let moments = self.timeline.lock().since(compact_revision);
        Ok(pb::TimelineResponse {
            header: Some(self.header()),
            compact_revision,
            moments,
            archived: self.archived(&who),
            found,
        })
    }

    async fn decode(
        &self,
        _: &Call,
        request: pb::DecodeRequest,
    ) -> Result<pb::DecodeResponse, Status> {
        let decode = move || {
            let object = tenet_kubernetes::object(&request.value);
            object.map(|object| object.map(|object| object.to_string()))
        };
        let json = self.browsing.run(decode).await?.map_err(invalid)?;
        Ok(pb::DecodeResponse {
            header: Some(self.header()),
            json: json.unwrap_or_default(),
        })
    }
}

impl Node {
    /// Notes the newest revision at each full second, once the member has caught up. Never completes.
    pub async fn keep_timeline(self) {
        self.ready().await;
        loop {
            let now = SystemTime::now()
                .duration_since(UNIX_EPOCH)
                .unwrap_or_default();
            let revision = self.views().load().revision().get();
            self.timeline.lock().note(Moment {
                unix_s: now.as_secs() as i64,
                revision,
            });
            tokio::time::sleep(Duration::from_secs(now.as_secs() + 1).saturating_sub(now)).await;
        }
    }

    /// The compact revision; zero if there was no compaction.
    pub(crate) fn compact_revision(&self) -> i64 {
        self.views()
            .load()
            .compact_revision()
            .map_or(0, Revision::get)
    }

    /// Waits until this member is as current as the span of a request demands.
    async fn admit(&self, span: Option<&Span>) -> Result<Span, ApiError> {
        let span = span.ok_or(ApiError::EmptyKey)?;
        if !span.serializable {
            if !self.serves_reads() {
                return Err(ApiError::NotSupportedForLearner);
            }
            self.read_barrier().await?;
        }
        Ok(span.clone())
    }

    /// The newest view if the user may read the span, or one from the archive if its revision is compacted.
    async fn view_of(&self, span: &Span, who: &AuthInfo) -> Result<Arc<View>, Status> {
        let range = RangeRequest {
            key: span.key.clone(),
            range_end: span.range_end.clone(),
            ..RangeRequest::default()
        };
        check_range(&range)?;
        let newest = self.readable(&range, who)?;
        Ok(self.past_view(who, span.revision).await?.unwrap_or(newest))
    }

    /// Runs `step` on a blocking thread and the view of a span, to which the step must keep.
    async fn browse<T: Send + 'static>(
        &self,
        span: &Span,
        who: &AuthInfo,
        step: impl FnOnce(&View) -> Result<T, MvccError> + Send + 'static,
    ) -> Result<T, Status> {
        let view = self.view_of(span, who).await?;
        let result = self.browsing.run(move || step(&view)).await?;
        Ok(result.map_err(|error| read_error(error.into()))?)
    }

    /// Runs a query up to its next response.
    async fn respond<Q: Query>(
        &self,
        call: &Call,
        span: &Span,
        mut query: Q,
    ) -> Result<(Q, Q::Response), Status> {
        loop {
            let who = self.user_of(call);
            let step = self.browse(span, &who, move |view| Ok((query.step(view)?, query)));
            match step.await? {
                (Some(response), query) => return Ok((query, response)),
                (None, unfinished) => query = unfinished,
            }
        }
    }
}

/// The responses of a search.
struct Matches {
    node: Node,
    call: Call,
    span: Span,
    /// `None` after an error.
    search: Option<Search>,
}

impl Messages<pb::SearchResponse> for Matches {
    async fn next(&mut self) -> Option<Result<pb::SearchResponse, Status>> {
        let mut search = self.search.take()?;
        if search.has_ended() {
            return search.take_error().map(|error| Err(invalid(error)));
        }
        let stepped = self.node.respond(&self.call, &self.span, search).await;
        Some(stepped.map(|(search, mut response)| {
            self.search = Some(search);
            response.header = Some(self.node.header());
            response
        }))
    }
}

fn check_separator(separator: &[u8]) -> Result<(), Status> {
    match separator.len() {
        ..=SEPARATOR_BYTES_MAX => Ok(()),
        len => Err(invalid(format!(
            "the separator has {len} bytes; shorten it to {SEPARATOR_BYTES_MAX}"
        ))),
    }
}

fn invalid(why: impl std::fmt::Display) -> Status {
    Status::new(Code::InvalidArgument, why.to_string())
}
