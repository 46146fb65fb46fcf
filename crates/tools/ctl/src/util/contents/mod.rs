//! `snapshot get`, `list` and `diff`: look into a snapshot without restoring it. etcdutl has
//! nothing like them.

mod diff;
mod get;
mod list;
mod shown;

pub(super) use diff::COMMAND as DIFF;
pub(super) use get::COMMAND as GET;
pub(super) use list::COMMAND as LIST;

use tenet_cli::flag;

use super::flags::WRITE_OUT;
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;

flag!(
    PREFIX,
    "prefix",
    Text,
    "",
    "Only keys that begin with this."
);
flag!(
    REV,
    "rev",
    Int64,
    "0",
    "Show the keys as of this revision; 0 means the newest."
);

/// The output formats of these commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Format {
    Simple,
    Json,
    Yaml,
}

fn format_of(invocation: &Invocation) -> Result<Format, Failure> {
    match invocation.settings.text(&WRITE_OUT) {
        "simple" => Ok(Format::Simple),
        "json" => Ok(Format::Json),
        "yaml" => Ok(Format::Yaml),
        other => {
            let text =
                format!("{other:?} is not a format of this command; use simple, json or yaml");
            Err(Failure::new(Exit::BadFeature, text))
        }
    }
}

fn failed(text: impl Into<String>) -> Failure {
    Failure::new(Exit::Error, text)
}
