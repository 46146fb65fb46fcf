//! The level of the log, changed while the server runs: `PUT /config/local/log`, as in etcd up to 3.4.
//!
//! More lines cost time and disk space, and fewer hide what somebody does. So only callers on this
//! machine and those with a client certificate may change it. While authentication is enabled,
//! the transport also requires the role root.

use crate::log;
use crate::response::{TEXT, not_allowed, problem, response};
use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use http_body::Body;
use http_body_util::{BodyExt as _, Full, Limited};
use serde_json::{Value, json};
use std::error::Error;
use std::time::Duration;
use tenet_api::Caller;
use tenet_base::sizes::HTTP_HEADER_SECONDS;
use tenet_cli::log::Level;
use tokio::time::timeout;

/// Bytes of a request to change the level of the log.
const LOG_LEVEL_BYTES_MAX: usize = 1024;

pub(crate) const PATH: &str = "/config/local/log";

/// Answers a request for [`PATH`].
pub(crate) async fn answer<B>(request: Request<B>, caller: &Caller) -> Response<Full<Bytes>>
where
    B: Body<Data = Bytes>,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    if !caller.is_near_or_certified() {
        let why = "The level of the log can only be changed on the machine of the server, or with a \
                   client certificate.";
        return problem(StatusCode::FORBIDDEN, why);
    }
    match *request.method() {
        Method::GET => {
            let level = json!({ "Level": log::level_in_use().name().to_uppercase() });
            response(StatusCode::OK, "application/json", format!("{level}\n"))
        }
        Method::PUT => match read(request).await {
            Ok(level) => {
                // Written if either level allows it, so that nobody silences the log unseen.
                log::set_level(level.min(log::level_in_use()));
                tracing::warn!(
                    level = level.name(),
                    remote = caller.address,
                    "changed log level"
                );
                log::set_level(level);
                response(StatusCode::NO_CONTENT, TEXT, "")
            }
            Err(why) => problem(StatusCode::BAD_REQUEST, &why),
        },
        _ => not_allowed("GET, PUT"),
    }
}

async fn read<B>(request: Request<B>) -> Result<Level, String>
where
    B: Body<Data = Bytes>,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let body = Limited::new(request.into_body(), LOG_LEVEL_BYTES_MAX).collect();
    let body = timeout(Duration::from_secs(HTTP_HEADER_SECONDS), body).await;
    let body = body.map_err(|_| "the level does not arrive".to_owned())?;
    parse(&body.map_err(|error| error.to_string())?.to_bytes())
}

fn parse(body: &[u8]) -> Result<Level, String> {
    const WANTED: &str = r#"send a level like {"Level": "DEBUG"}"#;
    let body: Value = serde_json::from_slice(body).map_err(|_| WANTED.to_owned())?;
    // Go ignores the case of names.
    let mut fields = body.as_object().into_iter().flatten();
    let level = fields.find(|(name, _)| name.eq_ignore_ascii_case("level"));
    let level = level.and_then(|(_, level)| level.as_str());
    match level {
        Some(level) if !level.is_empty() => level.parse(),
        _ => Err(WANTED.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_read_as_by_etcd() {
        for text in [r#"{"Level":"DEBUG"}"#, r#" {"level": "debug"} "#] {
            assert_eq!(parse(text.as_bytes()), Ok(Level::Debug), "{text}");
        }
        for (text, why) in [
            ("", "send a level"),
            (r#"{"Level":7}"#, "send a level"),
            (r#"{"Level":""}"#, "send a level"),
            (r#"["DEBUG"]"#, "send a level"),
            (r#"{"Level":"loud"}"#, "unrecognized level"),
        ] {
            let error = parse(text.as_bytes()).expect_err(text);
            assert!(error.contains(why), "{text}: {error}");
        }
    }
}
