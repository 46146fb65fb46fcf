//! Serves the page of the Raft lab and its API over HTTP.
//!
//! Each run is a separate process, `tenet lab`, with a time limit and a low priority, so that it
//! can neither slow down nor crash a server. Invariants: the number of runs, of waiting requests
//! and of received bytes is limited (`tenet_base::limits`); errors are readable texts.

use crate::response::{
    HttpResponse, api, confined, file, moved, not_allowed, packed, refusal, takes_gzip,
};
use crate::runner::{RunError, Runner};
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{Method, Request, StatusCode};
use http_body_util::{BodyExt, Limited};
use serde_json::json;
use std::error::Error;
use std::time::Duration;
use tenet_base::sizes::{
    HTTP_HEADER_SECONDS, LAB_ACTIONS_MAX, LAB_END_MS_MAX, LAB_EVENTS_MAX, LAB_INPUT_BYTES_MAX,
    LAB_TEXT_BYTES_MAX, LAB_WORLD_STEPS_MAX,
};
use tenet_lab::{Input, MEMBERS_MAX};
use tokio::time::timeout;

/// The lab of a server.
#[derive(Debug, Default)]
pub(crate) struct Lab {
    runner: Runner,
}

/// Whether a path belongs to the lab.
pub(crate) fn has(path: &str) -> bool {
    path == "/lab" || path.starts_with("/lab/")
}

impl Lab {
    /// Handles a request for the lab.
    pub(crate) async fn answer<B>(&self, request: Request<B>) -> HttpResponse
    where
        B: http_body::Body<Data = Bytes>,
        B::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        let path = request.uri().path().to_owned();
        let answer = match path.as_str() {
            "/lab" => moved("/lab/"),
            "/lab/api/run" if request.method() == Method::POST => self.run(request).await,
            "/lab/api/run" => not_allowed("POST"),
            _ if !matches!(*request.method(), Method::GET | Method::HEAD) => not_allowed("GET"),
            "/lab/api/limits" => api(StatusCode::OK, limits().to_string()),
            path if path.starts_with("/lab/api/") => refusal(
                StatusCode::NOT_FOUND,
                "there are /lab/api/run and /lab/api/limits",
            ),
            path => file(&path["/lab/".len()..], request.headers()),
        };
        confined(answer)
    }

    async fn run<B>(&self, request: Request<B>) -> HttpResponse
    where
        B: http_body::Body<Data = Bytes>,
        B::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        // For this content type, browsers send a preflight request if the page has another origin.
        // So other pages cannot start runs.
        let kind = request.headers().get(CONTENT_TYPE);
        let kind = kind.and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        if kind.split(';').next().map(str::trim) != Some("application/json") {
            let why = "send the input as content-type application/json";
            return refusal(StatusCode::UNSUPPORTED_MEDIA_TYPE, why);
        }
        let gzip = takes_gzip(request.headers());
        let body = Limited::new(request.into_body(), LAB_INPUT_BYTES_MAX).collect();
        let patience = Duration::from_secs(HTTP_HEADER_SECONDS);
        let input = match timeout(patience, body).await {
            Ok(Ok(body)) => body.to_bytes(),
            Ok(Err(error)) => {
                let why = format!("the input does not arrive whole: {error}");
                return refusal(StatusCode::PAYLOAD_TOO_LARGE, &why);
            }
            Err(_) => {
                return refusal(StatusCode::REQUEST_TIMEOUT, "the input does not arrive");
            }
        };
        if let Err(error) = Input::parse(&input) {
            return refusal(StatusCode::BAD_REQUEST, &error.to_string());
        }
        match self.runner.run(&input, gzip).await {
            Ok(trace) => {
                let mut answer = api(StatusCode::OK, trace);
                if gzip {
                    packed(answer.headers_mut());
                }
                answer
            }
            Err(error @ RunError::Busy) => {
                refusal(StatusCode::SERVICE_UNAVAILABLE, &error.to_string())
            }
            Err(error) => {
                tracing::warn!(error = %error, "failed to run the Raft lab");
                refusal(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string())
            }
        }
    }
}

fn limits() -> serde_json::Value {
    json!({
        "members": MEMBERS_MAX,
        "actions": LAB_ACTIONS_MAX,
        "end_ms": LAB_END_MS_MAX,
        "events": LAB_EVENTS_MAX,
        "text_bytes": LAB_TEXT_BYTES_MAX,
        "input_bytes": LAB_INPUT_BYTES_MAX,
        "world_steps": LAB_WORLD_STEPS_MAX,
    })
}
