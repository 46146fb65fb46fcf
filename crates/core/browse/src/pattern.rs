//! The pattern of a search, and the limit on its work for one text.
//!
//! A regular expression can take a step for each of its positions at each byte of a text. So a lazy DFA
//! searches first, which takes one step for a byte, and gives up once it has filled its cache a few times. Only
//! then does the engine run that never gives up, if the text is short enough for it.

use regex_automata::hybrid::dfa::DFA;
use regex_automata::hybrid::regex::{Cache, Regex as LazyDfa};
use regex_automata::nfa::thompson;
use regex_automata::util::syntax;
use regex_automata::{Input, Match, meta};
use regex_syntax::hir::{Hir, HirKind};
use tenet_base::limits::TEXT_STEPS_MAX;

/// Bytes of the pattern of a search.
const SEARCH_PATTERN_BYTES_MAX: usize = 1024;
/// Bytes of a compiled pattern, which bound the work for each byte that is searched.
const SEARCH_PROGRAM_BYTES_MAX: usize = 1024 * 1024;

/// How often the lazy DFA may fill its cache for one text.
const CACHE_CLEARS_MAX: usize = 1;

/// Why a pattern is rejected.
#[derive(Debug, thiserror::Error)]
pub enum PatternError {
    /// It is too long.
    #[error("the pattern has {0} bytes; shorten it to {SEARCH_PATTERN_BYTES_MAX}")]
    TooLong(usize),
    /// It is no regular expression, or too large.
    #[error("{0}")]
    Invalid(String),
    /// It would take too long for a key or value of so many bytes.
    #[error(
        "the search would take too long for a key or value of {0} bytes; simplify the pattern, for example with shorter repetitions"
    )]
    TooCostly(usize),
}

/// A compiled pattern.
#[derive(Debug)]
pub(crate) struct Pattern {
    regex: meta::Regex,
    /// `None` for a plain text, which `regex` finds in linear time, and faster.
    dfa: Option<Box<(LazyDfa, Cache)>>,
    /// The most steps that `regex` takes for a byte.
    positions: usize,
}

impl Pattern {
    pub(crate) fn new(
        text: &str,
        is_regex: bool,
        ignores_case: bool,
    ) -> Result<Pattern, PatternError> {
        if text.len() > SEARCH_PATTERN_BYTES_MAX {
            return Err(PatternError::TooLong(text.len()));
        }
        let text = if is_regex {
            text
        } else {
            &regex_syntax::escape(text)
        };
        let syntax = syntax::Config::new()
            .utf8(false)
            .case_insensitive(ignores_case);
        let hir = syntax::parse_with(text, &syntax)
            .map_err(|error| PatternError::Invalid(error.to_string()))?;
        let config = meta::Config::new()
            .utf8_empty(false)
            .nfa_size_limit(Some(SEARCH_PROGRAM_BYTES_MAX));
        let regex = meta::Builder::new()
            .configure(config)
            .build_from_hir(&hir)
            .map_err(too_large)?;
        let dfa = match is_regex {
            true => Some(lazy_dfa(text, syntax)?),
            false => None,
        };
        Ok(Pattern {
            regex,
            positions: if is_regex { positions(&hir) } else { 1 },
            dfa,
        })
    }

    /// The first match, and the steps that it took beyond one for each byte.
    pub(crate) fn find(&mut self, text: &[u8]) -> Result<(Option<Match>, usize), PatternError> {
        let Some((dfa, cache)) = self.dfa.as_deref_mut() else {
            return Ok((self.regex.find(text), 0));
        };
        // A state takes about as many steps to make as it has bytes.
        let before = cache.memory_usage();
        let found = dfa.try_search(cache, &Input::new(text));
        let mut steps = cache.memory_usage().saturating_sub(before);
        let clears = cache.forward().clear_count() + cache.reverse().clear_count();
        if clears > 0 {
            steps += clears * dfa.forward().get_config().get_cache_capacity();
            cache.reset(dfa);
        }
        match (found, self.positions.saturating_mul(text.len())) {
            (Ok(found), _) => Ok((found, steps)),
            (Err(_), slow @ ..=TEXT_STEPS_MAX) => Ok((self.regex.find(text), steps + slow)),
            (Err(_), _) => Err(PatternError::TooCostly(text.len())),
        }
    }
}

fn lazy_dfa(text: &str, syntax: syntax::Config) -> Result<Box<(LazyDfa, Cache)>, PatternError> {
    // With a word boundary, it gives up at the first byte that is not ASCII.
    let config = DFA::config()
        .unicode_word_boundary(true)
        .skip_cache_capacity_check(true)
        .minimum_cache_clear_count(Some(CACHE_CLEARS_MAX));
    let dfa = LazyDfa::builder()
        .syntax(syntax)
        .thompson(thompson::Config::new().utf8(false))
        .dfa(config)
        .build(text)
        .map_err(too_large)?;
    let cache = dfa.create_cache();
    Ok(Box::new((dfa, cache)))
}

fn too_large(error: impl std::error::Error) -> PatternError {
    let cause = error
        .source()
        .map_or_else(|| error.to_string(), ToString::to_string);
    PatternError::Invalid(format!(
        "the pattern exceeds the size limit; shorten its repetitions ({cause})"
    ))
}

/// The characters and classes of a pattern whose repetitions are written out.
fn positions(hir: &Hir) -> usize {
    match hir.kind() {
        HirKind::Empty | HirKind::Look(_) | HirKind::Class(_) => 1,
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Capture(capture) => positions(&capture.sub),
        HirKind::Repetition(repeated) => {
            let times = repeated.max.unwrap_or(repeated.min).max(1);
            positions(&repeated.sub).saturating_mul(times as usize)
        }
        HirKind::Concat(parts) | HirKind::Alternation(parts) => {
            parts.iter().map(positions).fold(0, usize::saturating_add)
        }
    }
}
