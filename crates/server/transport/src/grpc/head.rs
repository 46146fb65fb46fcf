//! Parses and checks the headers of a gRPC request.
//!
//! The checks have grpc-go's order, since a request that fails several gets the error of the first.

use http::StatusCode;
use std::borrow::Cow;
use std::time::Duration;
use tenet_api::{Caller, Credentials, Method, Status, TraceContext};
use tenet_proto::Code;
use tokio::time::Instant;

/// The parsed headers.
#[derive(Debug)]
pub(super) struct Head {
    pub method: Method,
    pub content_type: ContentType,
    /// The compression of the client's messages.
    pub encoding: Encoding,
    /// When the client's timeout ends.
    pub deadline: Option<Instant>,
    pub metadata: CallMetadata,
}

/// The metadata of a call that the server looks at, as the client sent it.
#[derive(Debug, Default)]
pub(crate) struct Metadata<'a> {
    leader: Option<&'a [u8]>,
    api_version: Option<&'a [u8]>,
    trace: Option<&'a [u8]>,
    token: Option<&'a [u8]>,
    authorization: Option<&'a [u8]>,
}

/// The same, parsed.
#[derive(Debug)]
pub(crate) struct CallMetadata {
    /// Whether the client requires a leader (`hasleader`).
    pub requires_leader: bool,
    /// The header `client-api-version`.
    pub api_version: Option<Box<[u8]>>,
    pub trace: Option<Box<TraceContext>>,
    pub credentials: Credentials,
}

impl<'a> Metadata<'a> {
    /// Adds a value. Of several with the same name, the first counts.
    #[inline]
    pub(crate) fn add(&mut self, name: &[u8], value: &'a [u8]) {
        let place = match name {
            b"hasleader" => &mut self.leader,
            b"client-api-version" => &mut self.api_version,
            b"traceparent" => &mut self.trace,
            b"token" => &mut self.token,
            b"authorization" => &mut self.authorization,
            _ => return,
        };
        place.get_or_insert(value);
    }

    /// Parses the values. A token may begin with `Bearer `.
    pub(crate) fn parse(&self, caller: &Caller) -> CallMetadata {
        let token = self.token.or(self.authorization);
        let token = token.map(|value| value.trim_prefix(b"Bearer "));
        CallMetadata {
            requires_leader: self.leader == Some(b"true"),
            api_version: self.api_version.map(Box::from),
            trace: self.trace.and_then(TraceContext::parse).map(Box::new),
            credentials: token.map_or(Credentials::Connection, |token| caller.credentials(token)),
        }
    }
}

/// The content type of a response: that of the request, in the form that grpc-go gives it.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ContentType {
    Plain,
    /// With this after a plus sign.
    Subtype(Box<[u8]>),
}

const GRPC: &[u8] = b"application/grpc";

impl ContentType {
    /// Accepts `application/grpc`, alone or followed by `+subtype` or `;subtype`, in lower case.
    fn parse(given: &[u8]) -> Result<ContentType, Box<Rejection>> {
        match given.strip_prefix(GRPC) {
            Some(b"") => Ok(ContentType::Plain),
            Some([b'+' | b';', subtype @ ..]) => Ok(ContentType::Subtype(subtype.into())),
            _ => Err(reject(
                StatusCode::UNSUPPORTED_MEDIA_TYPE,
                Code::InvalidArgument,
                format!("invalid gRPC request content-type {:?}", text(given)),
            )),
        }
    }

    pub(super) fn text(&self) -> Vec<u8> {
        match self {
            ContentType::Plain => GRPC.to_vec(),
            ContentType::Subtype(subtype) => [GRPC, b"+", subtype].concat(),
        }
    }
}

/// The compression of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encoding {
    /// None.
    Identity,
    /// gzip, which the response then uses too.
    Gzip,
}

/// An error response because of the headers.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Rejection {
    pub http: StatusCode,
    pub content_type: ContentType,
    pub status: Status,
}

impl Head {
    /// Parses the headers of a request, with the values of `:method` and `:path`.
    pub(super) fn read<'a>(
        (verb, path): (&[u8], &[u8]),
        fields: impl Iterator<Item = (&'a [u8], &'a [u8])>,
        caller: &Caller,
    ) -> Result<Head, Box<Rejection>> {
        let [mut given_type, mut given_encoding, mut given_timeout] = [None; 3];
        let mut metadata = Metadata::default();
        let mut hosts = 0;
        for (name, value) in fields {
            match name {
                b"content-type" => given_type = Some(value),
                b"grpc-encoding" => given_encoding = Some(value),
                b"grpc-timeout" => given_timeout = Some(value),
                b"host" => hosts += 1,
                name => metadata.add(name, value),
            }
        }
        if hosts > 1 {
            return Err(reject(
                StatusCode::BAD_REQUEST,
                Code::Internal,
                format!(
                    "num values of :authority: 1, num values of host: {hosts}, both must only have \
                     1 value as per HTTP/2 spec"
                ),
            ));
        }
        let content_type = ContentType::parse(given_type.unwrap_or_default())?;
        let timeout = given_timeout.map(timeout).transpose()?;
        if verb != b"POST" {
            let verb = text(verb);
            return Err(reject(
                StatusCode::METHOD_NOT_ALLOWED,
                Code::Internal,
                format!("Received a HEADERS frame with :method \"{verb}\" which should be POST"),
            ));
        }
        if timeout == Some(Duration::ZERO) {
            return Err(fail(ContentType::Plain, Status::DEADLINE));
        }
        let method =
            str::from_utf8(path).map_or_else(|_| Method::route(&text(path)), Method::route);
        let known = method.and_then(|method| Ok((method, encoding(given_encoding)?)));
        match known {
            Ok((method, encoding)) => Ok(Head {
                method,
                content_type,
                encoding,
                deadline: timeout.and_then(|timeout| Instant::now().checked_add(timeout)),
                metadata: metadata.parse(caller),
            }),
            Err(status) => Err(fail(content_type, status)),
        }
    }
}

/// The rejection of a request that is not gRPC as it should be.
fn reject(http: StatusCode, code: Code, text: String) -> Box<Rejection> {
    Box::new(Rejection {
        http,
        content_type: ContentType::Plain,
        status: Status::new(code, text),
    })
}

/// The rejection of a proper call.
fn fail(content_type: ContentType, status: Status) -> Box<Rejection> {
    Box::new(Rejection {
        http: StatusCode::OK,
        content_type,
        status,
    })
}

fn text(value: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(value)
}

fn encoding(value: Option<&[u8]>) -> Result<Encoding, Status> {
    match value {
        None | Some(b"" | b"identity") => Ok(Encoding::Identity),
        Some(b"gzip") => Ok(Encoding::Gzip),
        Some(name) => Err(Status::new(
            Code::Unimplemented,
            format!(
                "grpc: Decompressor is not installed for grpc-encoding {:?}",
                text(name)
            ),
        )),
    }
}

/// Parses a timeout of at most eight digits and a unit.
fn timeout(value: &[u8]) -> Result<Duration, Box<Rejection>> {
    let malformed = |reason: String| {
        let text = format!("malformed grpc-timeout: {reason}");
        Err(reject(StatusCode::BAD_REQUEST, Code::Internal, text))
    };
    let (digits, unit) = match value {
        [] | [_] => {
            return malformed(format!(
                "transport: timeout string is too short: {:?}",
                text(value)
            ));
        }
        _ if value.len() > 9 => {
            return malformed(format!(
                "transport: timeout string is too long: {:?}",
                text(value)
            ));
        }
        [digits @ .., unit] => (digits, *unit),
    };
    let number = if digits.iter().all(u8::is_ascii_digit) {
        digits
            .iter()
            .fold(0, |n, digit| n * 10 + u64::from(digit - b'0'))
    } else {
        u64::MAX
    };
    let duration: fn(u64) -> Duration = match unit {
        b'H' => |n| Duration::from_secs(n * 3600),
        b'M' => |n| Duration::from_secs(n * 60),
        b'S' => Duration::from_secs,
        b'm' => Duration::from_millis,
        b'u' => Duration::from_micros,
        b'n' => Duration::from_nanos,
        _ => {
            let text = text(value);
            return malformed(format!(
                "transport: timeout unit is not recognized: {text:?}"
            ));
        }
    };
    if number == u64::MAX {
        let digits = String::from_utf8_lossy(digits);
        return malformed(format!(
            "strconv.ParseUint: parsing {digits:?}: invalid syntax"
        ));
    }
    Ok(duration(number))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(headers: &[(&str, &str)]) -> Result<Head, Box<Rejection>> {
        let fields = headers.iter();
        let fields = fields.map(|(name, value)| (name.as_bytes(), value.as_bytes()));
        let line = (&b"POST"[..], &b"/etcdserverpb.KV/Put"[..]);
        Head::read(line, fields, &Caller::default())
    }

    #[test]
    fn content_types_are_handled_as_in_grpc_go() {
        for (given, answered) in [
            ("application/grpc", "application/grpc"),
            ("application/grpc+proto", "application/grpc+proto"),
            ("application/grpc;foo", "application/grpc+foo"),
        ] {
            let head = read(&[("content-type", given)]).expect(given);
            assert_eq!(head.content_type.text(), answered.as_bytes());
        }
        for given in [
            "application/grpc-web",
            "Application/GRPC",
            "application/json",
            "",
        ] {
            let rejection = read(&[("content-type", given)]).expect_err(given);
            assert_eq!(rejection.http, 415);
            let text = format!("invalid gRPC request content-type \"{given}\"");
            assert_eq!(rejection.status, Status::new(Code::InvalidArgument, text));
        }
    }

    #[test]
    fn timeouts_are_parsed_or_rejected_as_in_grpc_go() {
        let ms = Duration::from_millis;
        assert_eq!(super::timeout(b"150m"), Ok(ms(150)));
        assert_eq!(super::timeout(b"99999999H"), Ok(ms(99_999_999 * 3_600_000)));
        let timeout = |value| {
            read(&[
                ("content-type", "application/grpc"),
                ("grpc-timeout", value),
            ])
            .map(|head| head.deadline.is_some())
            .map_err(|rejection| (rejection.http.as_u16(), rejection.status.text.into_owned()))
        };
        assert_eq!(timeout("150m"), Ok(true));
        for (value, reason) in [
            ("abc", "transport: timeout unit is not recognized: \"abc\""),
            ("10x", "transport: timeout unit is not recognized: \"10x\""),
            (
                "123456789S",
                "transport: timeout string is too long: \"123456789S\"",
            ),
            ("S", "transport: timeout string is too short: \"S\""),
            ("-1S", "strconv.ParseUint: parsing \"-1\": invalid syntax"),
            ("+1S", "strconv.ParseUint: parsing \"+1\": invalid syntax"),
        ] {
            assert_eq!(
                timeout(value),
                Err((400, format!("malformed grpc-timeout: {reason}")))
            );
        }
        assert_eq!(
            timeout("0S"),
            Err((200, "context deadline exceeded".into()))
        );
    }

    #[test]
    fn a_request_with_two_hosts_is_rejected() {
        let headers = [
            ("content-type", "application/grpc"),
            ("host", "a"),
            ("host", "b"),
        ];
        assert!(read(&headers[..2]).is_ok());
        let rejection = read(&headers).expect_err("two hosts");
        assert_eq!(rejection.http, 400);
        assert!(rejection.status.text.contains("num values of host: 2"));
    }

    #[test]
    fn metadata_is_parsed() {
        let head = read(&[
            ("content-type", "application/grpc"),
            ("grpc-encoding", "gzip"),
            ("hasleader", "true"),
            ("client-api-version", "3.7"),
        ])
        .expect("valid headers");
        assert_eq!(head.encoding, Encoding::Gzip);
        assert!(head.metadata.requires_leader);
        assert_eq!(head.metadata.api_version.as_deref(), Some(&b"3.7"[..]));
    }
}
