//! Encodes a status as header fields. `grpc-status` and `grpc-message` are both always present, as
//! in grpc-go.

use std::fmt::Write as _;
use tenet_api::Status;
use tenet_http2::{CommonFields, Fields};
use tenet_proto::Code;

static OK: CommonFields = &[("grpc-status", "0"), ("grpc-message", "")];

/// The trailers that follow messages.
#[inline]
pub(super) fn alone(status: &Status) -> Fields {
    if status.code == Code::Ok && status.text.is_empty() {
        return OK.into();
    }
    after(Fields::default(), status)
}

/// Adds the status to other fields.
pub(super) fn after(fields: Fields, status: &Status) -> Fields {
    fields
        .with("grpc-status", (status.code as u8).to_string())
        .with("grpc-message", percent_encoded(&status.text))
}

/// Percent-encodes all bytes except printable ASCII, and the percent sign itself.
fn percent_encoded(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        if (0x20..0x7f).contains(&byte) && byte != b'%' {
            out.push(char::from(byte));
        } else {
            // Writing to a string does not fail.
            let _ = write!(out, "%{byte:02X}");
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_percent_encoded_as_in_the_specification_of_grpc() {
        assert_eq!(percent_encoded("key \"a\""), "key \"a\"");
        assert_eq!(percent_encoded("100%"), "100%25");
        assert_eq!(percent_encoded("a\u{a0}b\n"), "a%C2%A0b%0A");
    }
}
