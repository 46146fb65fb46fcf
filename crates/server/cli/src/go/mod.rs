//! Parses and prints plain values as Go does: numbers, booleans, durations, quoted strings, URLs.
//! Flags, environment variables, log lines and etcdctl's output use these forms.
//!
//! Invariant: a text is valid here exactly if it is valid in Go 1.26, errors have Go's words, and a
//! printed value parses to an equal one. Nothing here knows about flags.

pub mod duration;
pub mod number;
pub mod os;
pub mod quote;
pub mod url;

pub use duration::GoDuration;
pub use os::error_words;
pub use quote::quote;
pub use url::Url;
