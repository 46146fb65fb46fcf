//! The output formats of etcdutl.

use super::flags::WRITE_OUT;
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;

#[derive(Clone, Copy, Debug)]
pub(super) enum Format {
    Simple,
    Fields,
    Json,
    Table,
}

/// The format that `--write-out` selects.
pub(super) fn format_of(invocation: &Invocation) -> Result<Format, Failure> {
    Ok(match invocation.settings.text(&WRITE_OUT) {
        "simple" => Format::Simple,
        "fields" => Format::Fields,
        "json" => Format::Json,
        "table" => Format::Table,
        "protobuf" => {
            let text = "protobuf not supported as output format";
            return Err(Failure::new(Exit::BadFeature, text));
        }
        _ => return Err(Failure::new(Exit::BadFeature, "unsupported output format")),
    })
}
