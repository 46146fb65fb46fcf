//! Searches keys and values as they are stored, with a limit on the work for each.

use crate::Query;
use crate::cursor::{Cursor, LOOKUP_WORK, Next};
use crate::page::Page;
use crate::pattern::{Pattern, PatternError};
use bytes::Bytes;
use tenet_mvcc::{KeyRevision, MvccError, View};
use tenet_proto::tenetpb::search_request::Target;
use tenet_proto::tenetpb::{Match, SearchRequest, SearchResponse, Span};

/// Bytes of a match that are shown, and of the text on each side of it.
const SEARCH_EXCERPT_BYTES: usize = 48;

/// Searched bytes that count as the work of one visited key.
const BYTES_PER_KEY: usize = 16;

/// A search. Each step has a response, with its matches and the progress.
#[derive(Debug)]
pub struct Search {
    cursor: Cursor,
    /// Its pattern is compiled for each step, since that and its caches take megabytes, and the search may wait
    /// for its client in between.
    request: SearchRequest,
    given_up: Option<PatternError>,
    matches_left: u64,
    searched: u64,
    /// The keys of the span, counted by the first step.
    keys: Option<u64>,
    ended: bool,
}

impl Search {
    /// Compiles the pattern of a request, which may take milliseconds.
    ///
    /// # Errors
    /// If the pattern is invalid or too large.
    pub fn new(span: &Span, request: &SearchRequest) -> Result<Search, PatternError> {
        Matcher::new(request)?;
        Ok(Search {
            cursor: Cursor::new(span, b""),
            request: SearchRequest {
                span: None,
                ..request.clone()
            },
            given_up: None,
            matches_left: if request.limit == 0 {
                u64::MAX
            } else {
                request.limit
            },
            searched: 0,
            keys: None,
            ended: false,
        })
    }

    /// Whether the latest response was the last.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.ended
    }

    /// Why the search has ended before the next key of its last response, if it was given up.
    pub fn take_error(&mut self) -> Option<PatternError> {
        self.given_up.take()
    }
}

impl Query for Search {
    type Response = SearchResponse;

    fn step(&mut self, view: &View) -> Result<Option<SearchResponse>, MvccError> {
        let revision = self.cursor.pin(view)?;
        let keys = *self
            .keys
            .get_or_insert_with(|| self.cursor.count(view, b""));
        let mut matcher = Matcher::new(&self.request).expect("it was compiled before");
        let (mut page, mut read) = (Page::new(0), Ok(()));
        self.cursor.advance(view, |key, found| {
            if !found.is_live() {
                return Next::Key(1);
            }
            if page.is_full() || self.matches_left == 0 {
                return Next::Stop;
            }
            match matcher.search(view, key, found) {
                Ok(_) if matcher.given_up.is_some() => Next::Stop,
                Ok((matched, work)) => {
                    self.searched += 1;
                    if let Some(matched) = matched {
                        page.push(matched, key.len());
                        self.matches_left -= 1;
                    }
                    Next::Key(work + std::mem::take(&mut matcher.steps) / BYTES_PER_KEY)
                }
                Err(error) => {
                    read = Err(error);
                    Next::Stop
                }
            }
        });
        read?;
        self.given_up = matcher.given_up;
        let next = self.cursor.next_key();
        self.ended = next.is_empty() || self.matches_left == 0 || self.given_up.is_some();
        Ok(Some(SearchResponse {
            header: None,
            revision,
            matches: page.take(),
            searched: self.searched,
            keys,
            next,
        }))
    }
}

#[derive(Debug)]
struct Matcher {
    pattern: Pattern,
    /// Steps beyond one for each byte, which are not counted as work yet.
    steps: usize,
    given_up: Option<PatternError>,
    target: Target,
}

impl Matcher {
    fn new(request: &SearchRequest) -> Result<Matcher, PatternError> {
        Ok(Matcher {
            pattern: Pattern::new(&request.pattern, request.regex, request.ignore_case)?,
            target: request.target(),
            steps: 0,
            given_up: None,
        })
    }

    /// The first match in a key or else in its value, and the work that it took.
    fn search(
        &mut self,
        view: &View,
        key: &[u8],
        found: KeyRevision,
    ) -> Result<(Option<Match>, usize), MvccError> {
        let work = 1 + key.len() / BYTES_PER_KEY;
        if self.target != Target::Values {
            let matched = self.excerpt(key, None);
            if matched.is_some() || self.target == Target::Keys {
                return Ok((matched, work));
            }
        }
        let value = view.value(found)?;
        let work = work + LOOKUP_WORK + value.len() / BYTES_PER_KEY;
        Ok((self.excerpt(key, Some(&value)), work))
    }

    fn excerpt(&mut self, key: &[u8], value: Option<&[u8]>) -> Option<Match> {
        let text = value.unwrap_or(key);
        let found = self.pattern.find(text);
        let (found, steps) = found.map_err(|error| self.given_up = Some(error)).ok()?;
        self.steps += steps;
        let found = found?;
        let (start, end) = (
            found.start(),
            found.end().min(found.start() + SEARCH_EXCERPT_BYTES),
        );
        let part = |from: usize, to: usize| Bytes::copy_from_slice(&text[from..to.min(text.len())]);
        Some(Match {
            key: Bytes::copy_from_slice(key),
            in_value: value.is_some(),
            before: part(start.saturating_sub(SEARCH_EXCERPT_BYTES), start),
            found: part(start, end),
            after: part(end, end + SEARCH_EXCERPT_BYTES),
        })
    }
}
