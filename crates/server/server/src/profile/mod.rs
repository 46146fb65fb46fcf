//! Profiles of this process, under `/debug/pprof/` as in programs of Go.
//!
//! `go tool pprof` and other viewers of pprof's format read them.

mod cpu;
mod format;
mod memory;

use crate::response::{problem, response};
use bytes::Bytes;
use http::{Response, StatusCode, Uri};
use http_body_util::Full;

/// The path below which the profiles are.
pub(crate) const PATH: &str = "/debug/pprof/";

/// Handles a request for a profile.
pub(crate) async fn answer(uri: Uri) -> Response<Full<Bytes>> {
    let taken = match uri.path().strip_prefix(PATH) {
        Some("profile") => match cpu::seconds(uri.query()) {
            Ok(seconds) => cpu::take(seconds).await,
            Err(why) => return problem(StatusCode::BAD_REQUEST, &why),
        },
        Some("heap") => memory::take(memory::IN_USE).await,
        Some("allocs") => memory::take(memory::ALLOCATED).await,
        _ => {
            let why = format!("the profiles are {PATH}profile, {PATH}heap and {PATH}allocs");
            return problem(StatusCode::NOT_FOUND, &why);
        }
    };
    match taken {
        Ok(profile) => response(StatusCode::OK, "application/octet-stream", profile),
        Err(why) => problem(StatusCode::INTERNAL_SERVER_ERROR, &why),
    }
}
