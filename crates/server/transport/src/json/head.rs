//! The headers of a call with JSON.

use crate::grpc::Metadata;
use http::{HeaderMap, HeaderValue};
use std::time::Duration;
use tenet_api::Status;
use tenet_proto::Code;
use tokio::time::Instant;

/// The beginning of the names of headers that are metadata of the call.
const METADATA_PREFIX: &str = "grpc-metadata-";

/// The headers.
pub(super) struct Head {
    headers: HeaderMap,
    /// When the client's timeout ends.
    pub(super) deadline: Option<Instant>,
}

impl Head {
    pub(super) fn new(headers: HeaderMap) -> Result<Head, Status> {
        let timeout = headers.get("grpc-timeout").map(timeout).transpose()?;
        Ok(Head {
            headers,
            deadline: timeout
                .flatten()
                .and_then(|timeout| Instant::now().checked_add(timeout)),
        })
    }

    /// The metadata of the call. Of the other headers, only `Authorization` is passed on.
    pub(super) fn metadata(&self) -> Metadata<'_> {
        let mut metadata = Metadata::default();
        for (name, value) in &self.headers {
            match name.as_str() {
                "authorization" => metadata.add(b"authorization", value.as_bytes()),
                name => {
                    if let Some(name) = name.strip_prefix(METADATA_PREFIX) {
                        metadata.add(name.as_bytes(), value.as_bytes());
                    }
                }
            }
        }
        metadata
    }
}

/// Parses a timeout. Zero is none, and a negative one has passed.
fn timeout(value: &HeaderValue) -> Result<Option<Duration>, Status> {
    let text = String::from_utf8_lossy(value.as_bytes());
    let nanoseconds = |text: &str| {
        let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
        let unit: i64 = match unit {
            "H" => 3_600_000_000_000,
            "M" => 60_000_000_000,
            "S" => 1_000_000_000,
            "m" => 1_000_000,
            "u" => 1_000,
            "n" => 1,
            _ => return None,
        };
        Some(digits.parse::<i64>().ok()?.saturating_mul(unit))
    };
    match nanoseconds(&text) {
        Some(0) => Ok(None),
        Some(nanoseconds) => Ok(Some(Duration::from_nanos(nanoseconds.max(0) as u64))),
        None => Err(Status::new(
            Code::InvalidArgument,
            format!("invalid grpc-timeout: {text}"),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;
    use tenet_api::{Caller, Credentials};

    fn head(headers: &[(&'static str, &'static str)]) -> Result<Head, Status> {
        let pair = |(name, value): &(&'static str, &'static str)| {
            let name = http::HeaderName::from_static(name);
            (name, HeaderValue::from_static(value))
        };
        Head::new(headers.iter().map(pair).collect())
    }

    #[test]
    fn timeouts_are_read_as_in_etcds_gateway() {
        let timeout = |value| timeout(&HeaderValue::from_static(value));
        assert_eq!(timeout("150m"), Ok(Some(Duration::from_millis(150))));
        assert_eq!(timeout("-1S"), Ok(Some(Duration::ZERO)));
        assert_eq!(timeout("0S"), Ok(None));
        for value in ["", "5", "S", "5x", "1.5S"] {
            let text = format!("invalid grpc-timeout: {value}");
            let expected = Status::new(Code::InvalidArgument, text);
            assert_eq!(timeout(value), Err(expected));
        }
    }

    #[test]
    fn only_metadata_and_the_token_are_passed_on() {
        let headers = [
            ("grpc-metadata-hasleader", "true"),
            ("client-api-version", "3.7"),
            ("authorization", "Bearer secret"),
        ];
        let head = head(&headers).expect("valid");
        let caller = Caller::default();
        // Only a later token is in the credentials.
        let _ = caller.credentials(b"first");
        let metadata = head.metadata().parse(&caller);
        assert!(metadata.requires_leader && metadata.api_version.is_none());
        let credentials = metadata.credentials;
        assert_matches!(credentials, Credentials::Token(token) if token.text() == "secret");
    }
}
