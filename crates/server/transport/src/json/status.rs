//! Errors as JSON, and as HTTP.

use crate::http::{HttpBody, HttpResponse, with_type};
use http::header::WWW_AUTHENTICATE;
use http::{HeaderValue, StatusCode};
use tenet_api::Status;
use tenet_api::json::write_text;
use tenet_proto::Code;

/// The content type of all responses.
pub(super) const JSON: &str = "application/json";

/// The response to a call that has failed before it sent anything.
pub(super) fn response(status: &Status) -> HttpResponse {
    let mut response = with_type(http_status(status.code), JSON, json(status, false));
    if status.code == Code::Unauthenticated
        && let Ok(text) = HeaderValue::from_str(&status.text)
    {
        response.headers_mut().insert(WWW_AUTHENTICATE, text);
    }
    response.map(HttpBody::Whole)
}

/// The last line of a stream that has failed.
pub(super) fn last_line(status: &Status) -> Vec<u8> {
    [b"{\"error\":", &json(status, true)[..], b"}\n"].concat()
}

pub(super) fn json(status: &Status, is_html: bool) -> Vec<u8> {
    let mut out = format!("{{\"code\":{}", status.code as u8).into_bytes();
    if !status.text.is_empty() {
        out.extend_from_slice(b",\"message\":");
        write_text(&status.text, is_html, &mut out);
    }
    out.push(b'}');
    out
}

/// The HTTP status for a code, as in etcd's gateway.
pub(super) fn http_status(code: Code) -> StatusCode {
    let number = match code {
        Code::Ok => 200,
        Code::Canceled => 499,
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => 400,
        Code::DeadlineExceeded => 504,
        Code::NotFound => 404,
        Code::AlreadyExists | Code::Aborted => 409,
        Code::PermissionDenied => 403,
        Code::ResourceExhausted => 429,
        Code::Unimplemented => 501,
        Code::Unavailable => 503,
        Code::Unauthenticated => 401,
        Code::Unknown | Code::Internal | Code::DataLoss => 500,
    };
    StatusCode::from_u16(number).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_etcds_form() {
        let status = Status::new(Code::Unauthenticated, "a \"token\" <x>");
        let response = response(&status);
        assert_eq!(response.status(), 401);
        assert_eq!(response.headers()[WWW_AUTHENTICATE], "a \"token\" <x>");
        assert_eq!(
            json(&status, false),
            br#"{"code":16,"message":"a \"token\" <x>"}"#
        );
        assert_eq!(
            last_line(&status),
            b"{\"error\":{\"code\":16,\"message\":\"a \\\"token\\\" \\u003cx\\u003e\"}}\n"
        );
        assert_eq!(
            json(&Status::new(Code::Canceled, ""), false),
            b"{\"code\":1}"
        );
    }
}
