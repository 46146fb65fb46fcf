//! Searches keys and values as they are stored, in time that is linear in their bytes.

use crate::Query;
use crate::cursor::{Cursor, LOOKUP_WORK, Next};
use crate::page::Page;
use bytes::Bytes;
use regex::bytes::{Regex, RegexBuilder};
use tenet_base::limits::{
    SEARCH_EXCERPT_BYTES, SEARCH_PATTERN_BYTES_MAX, SEARCH_PROGRAM_BYTES_MAX,
};
use tenet_mvcc::{KeyRevision, MvccError, View};
use tenet_proto::tenetpb::search_request::Target;
use tenet_proto::tenetpb::{Match, SearchRequest, SearchResponse, Span};

/// Searched bytes that count as the work of one visited key.
const BYTES_PER_KEY: usize = 16;

/// Why a pattern is rejected.
#[derive(Debug, thiserror::Error)]
pub enum PatternError {
    /// It is too long.
    #[error("the pattern has {0} bytes; shorten it to {SEARCH_PATTERN_BYTES_MAX}")]
    TooLong(usize),
    /// It is no regular expression, or too complex.
    #[error(transparent)]
    Invalid(#[from] regex::Error),
}

/// A search. Each step has a response, with its matches and the progress.
#[derive(Debug)]
pub struct Search {
    cursor: Cursor,
    matcher: Matcher,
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
        if request.pattern.len() > SEARCH_PATTERN_BYTES_MAX {
            return Err(PatternError::TooLong(request.pattern.len()));
        }
        let pattern = match request.regex {
            true => request.pattern.clone(),
            false => regex::escape(&request.pattern),
        };
        let regex = RegexBuilder::new(&pattern)
            .case_insensitive(request.ignore_case)
            .size_limit(SEARCH_PROGRAM_BYTES_MAX)
            .build()?;
        Ok(Search {
            cursor: Cursor::new(span, b""),
            matcher: Matcher {
                regex,
                target: request.target(),
            },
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
}

impl Query for Search {
    type Response = SearchResponse;

    fn step(&mut self, view: &View) -> Result<Option<SearchResponse>, MvccError> {
        let revision = self.cursor.pin(view)?;
        let keys = *self
            .keys
            .get_or_insert_with(|| self.cursor.count(view, b""));
        let (mut page, mut read) = (Page::new(0), Ok(()));
        self.cursor.advance(view, |key, found| {
            if !found.is_live() {
                return Next::Key(1);
            }
            if page.is_full() || self.matches_left == 0 {
                return Next::Stop;
            }
            match self.matcher.search(view, key, found) {
                Ok((matched, work)) => {
                    self.searched += 1;
                    if let Some(matched) = matched {
                        page.push(matched, key.len());
                        self.matches_left -= 1;
                    }
                    Next::Key(work)
                }
                Err(error) => {
                    read = Err(error);
                    Next::Stop
                }
            }
        });
        read?;
        let next = self.cursor.next_key();
        self.ended = next.is_empty() || self.matches_left == 0;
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
    regex: Regex,
    target: Target,
}

impl Matcher {
    /// The first match in a key or else in its value, and the work that it took.
    fn search(
        &self,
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

    fn excerpt(&self, key: &[u8], value: Option<&[u8]>) -> Option<Match> {
        let text = value.unwrap_or(key);
        let found = self.regex.find(text)?;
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
