//! Serves the page of the console. Its scripts, styles and fonts are among the files below `/lab/`.

use crate::response::{HttpResponse, confined, file, moved, not_allowed, text};
use http::{Method, Request, StatusCode};

/// Whether a path belongs to the console.
pub(crate) fn has(path: &str) -> bool {
    path == "/console" || path.starts_with("/console/")
}

/// Whether the console loads a path.
pub(crate) fn needs(path: &str) -> bool {
    has(path) || path.starts_with("/lab/assets/") || path == "/lab/icon.svg"
}

/// Handles a request for the console.
pub(crate) fn answer<B>(request: &Request<B>) -> HttpResponse {
    confined(match request.uri().path() {
        _ if !matches!(*request.method(), Method::GET | Method::HEAD) => not_allowed("GET"),
        "/console" => moved("/console/"),
        "/console/" => file("console.html", request.headers()),
        _ => text(StatusCode::NOT_FOUND, "the console is at /console/\n"),
    })
}
