//! Decodes the body of a request: one message, or several one after another.

use super::Form;
use super::read::{Fault, position, translate};
use super::syntax::{Found, Invalid, Scanner, is_space};
use bytes::{Buf as _, Bytes, BytesMut};

/// Decodes the first message of a body, which is all that most methods look at. A body without a
/// value is an empty message. Returns the message as protobuf.
///
/// # Errors
/// If the body is not a message of this form. The text begins with that of etcd's gateway.
pub fn decode(form: &Form, body: &[u8]) -> Result<Bytes, String> {
    let spaces = body.iter().take_while(|byte| is_space(**byte)).count();
    let text = &body[spaces..];
    if let Ok(message) = translate(form, text) {
        return Ok(message.into_boxed_slice().into());
    }
    if text.is_empty() {
        return Ok(Bytes::new());
    }
    let mut scanner = Scanner::default();
    let end = match scanner.scan(text).map_err(|found| placed(text, found))? {
        Found::End(end) => end,
        Found::More if scanner.may_end() => text.len(),
        Found::More => return Err("unexpected EOF".to_owned()),
    };
    decode_value(form, &text[..end])
}

/// The text of an error with its place, which Go's does not have.
fn placed(value: &[u8], Invalid { at, text }: Invalid) -> String {
    let (line, column) = position(value, at);
    format!("{text} at line {line}:{column}")
}

fn decode_value(form: &Form, value: &[u8]) -> Result<Bytes, String> {
    match translate(form, value) {
        Ok(message) => Ok(message.into_boxed_slice().into()),
        Err(Fault::Content(text)) => Err(text),
        Err(Fault::Syntax) => Err("invalid JSON".to_owned()),
    }
}

/// Decodes the messages of a body as it arrives.
#[derive(Debug)]
pub struct Requests {
    form: &'static Form,
    scanner: Scanner,
    /// What has arrived of messages that were not returned.
    buffer: BytesMut,
    /// The part of it that was scanned.
    scanned: usize,
}

impl Requests {
    /// Starts a body.
    #[must_use]
    pub fn new(form: &'static Form) -> Requests {
        Requests {
            form,
            scanner: Scanner::default(),
            buffer: BytesMut::new(),
            scanned: 0,
        }
    }

    /// Adds the next part of the body.
    pub fn push(&mut self, part: &[u8]) {
        self.buffer.extend_from_slice(part);
    }

    /// The number of bytes that are held.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.buffer.len()
    }

    /// The next message as protobuf. `None` if it is not complete, or if the body has ended and there
    /// is no other.
    ///
    /// # Errors
    /// As [`decode`]. There are no messages after an error.
    pub fn next(&mut self, has_ended: bool) -> Result<Option<Bytes>, String> {
        if self.scanned == 0 {
            let spaces = self.buffer.iter().take_while(|byte| is_space(**byte));
            self.buffer.advance(spaces.count());
        }
        if self.buffer.is_empty() {
            // An idle stream uses no memory.
            self.buffer = BytesMut::new();
            return Ok(None);
        }
        let found = self.scanner.scan(&self.buffer[self.scanned..]);
        let found = found.map_err(|Invalid { at, text }| {
            let at = self.scanned + at;
            placed(&self.buffer, Invalid { at, text })
        });
        let end = match found? {
            Found::End(end) => self.scanned + end,
            Found::More if !has_ended => {
                self.scanned = self.buffer.len();
                return Ok(None);
            }
            Found::More if self.scanner.may_end() => self.buffer.len(),
            Found::More => return Err("unexpected EOF".to_owned()),
        };
        self.scanned = 0;
        let message = decode_value(self.form, &self.buffer[..end])?;
        self.buffer.advance(end);
        Ok(Some(message))
    }
}

#[cfg(test)]
mod tests {
    use super::super::JsonMethod;
    use super::*;
    use prost::Message as _;
    use tenet_proto::etcdserverpb as pb;
    use tenet_proto::etcdserverpb::compare::TargetUnion;

    fn form(path: &str) -> &'static Form {
        JsonMethod::at(path).expect(path).request
    }

    fn put(body: &str) -> Result<pb::PutRequest, String> {
        let bytes = decode(form("/v3/kv/put"), body.as_bytes())?;
        Ok(pb::PutRequest::decode(bytes).expect("a message"))
    }

    fn error(path: &str, body: &str) -> String {
        decode(form(path), body.as_bytes()).expect_err(body)
    }

    #[test]
    fn all_forms_of_names_numbers_and_bytes_are_accepted() {
        let expected = pb::PutRequest {
            key: "foo".into(),
            value: vec![0xfb, 0xff].into(),
            lease: 1500,
            prev_kv: true,
            ..pb::PutRequest::default()
        };
        for body in [
            r#"{"key":"Zm9v","value":"+/8=","lease":"1500","prev_kv":true}"#,
            r#" {"key" : "Zm9v", "value":"+/8", "lease":1500, "prevKv":true} {"key":1}"#,
            r#"{"key":"Zm9v","value":"-_8=","lease":1.5e3,"prevKv":true,"x":[{"y":"\u00e9"}]}"#,
            r#"{"key":"\u005am9v","value":"-_8","lease":"15E2","prevKv":true,"ignore_value":null}"#,
            r#"{"key":"Zm\n9v","value":"+\/8=","lease":"1500 x","prevKv":true}garbage"#,
        ] {
            assert_eq!(put(body).as_ref(), Ok(&expected), "{body}");
        }
        for body in ["", " \n", "{}", r#"{"key":"","lease":"0","prev_kv":false}"#] {
            assert_eq!(
                decode(form("/v3/kv/put"), body.as_bytes()),
                Ok(Bytes::new())
            );
        }
    }

    #[test]
    fn nested_messages_and_oneofs_are_translated() {
        let value = "A".repeat(400);
        let body = format!(
            r#"{{"compare":[{{"target":"VERSION","key":"YQ==","version":"0"}}],
                "success":[{{"request_put":{{"key":"YQ==","value":"{value}"}}}},
                           {{"requestTxn":{{"failure":[{{"request_range":{{}}}}]}}}}]}}"#
        );
        let bytes = decode(form("/v3/kv/txn"), body.as_bytes()).expect("a message");
        let txn = pb::TxnRequest::decode(bytes.clone()).expect("a txn");
        assert_eq!(txn.compare[0].target_union, Some(TargetUnion::Version(0)));
        assert_eq!((txn.success.len(), bytes.len()), (2, txn.encoded_len()));
        let body = r#"{"create_request":{"key":"YQ==","filters":["NOPUT","NODELETE","ALL",7]}}"#;
        let bytes = decode(form("/v3/watch"), body.as_bytes()).expect("a message");
        let watch = pb::WatchRequest::decode(bytes).expect("a watch");
        let Some(pb::watch_request::RequestUnion::CreateRequest(create)) = watch.request_union
        else {
            panic!("no create request");
        };
        assert_eq!(create.filters, [0, 1, 7]);
    }

    #[test]
    fn errors_have_the_texts_of_etcd_and_name_the_place() {
        for (body, text) in [
            (
                "{bad",
                "invalid character 'b' looking for beginning of object key string at line 1:2",
            ),
            ("{\"key\":\"Zm9v\"", "unexpected EOF"),
            ("[1]", "proto: syntax error (line 1:1): unexpected token ["),
            (
                "null",
                "proto: syntax error (line 1:1): unexpected token null",
            ),
            (
                r#"{"key":"not base64!!"}"#,
                r#"proto: (line 1:8): invalid value for bytes field key: "not base64!!"; write bytes as base64"#,
            ),
            (
                "\n{\n \"key\":5}",
                "proto: (line 2:8): invalid value for bytes field key: 5; write bytes as base64",
            ),
            (
                r#"{"prev_kv":"true"}"#,
                r#"proto: (line 1:12): invalid value for bool field prevKv: "true""#,
            ),
            (
                r#"{"lease":{}}"#,
                "proto: (line 1:10): invalid value for int64 field lease: {",
            ),
            (
                r#"{"lease":1.5}"#,
                "proto: (line 1:10): invalid value for int64 field lease: 1.5",
            ),
            (
                r#"{"lease":" 1"}"#,
                r#"proto: (line 1:10): invalid value for int64 field lease: " 1""#,
            ),
            (
                r#"{"key":"","key":null}"#,
                r#"proto: (line 1:11): duplicate field "key""#,
            ),
            (
                r#"{"x":"\ud800 and more"}"#,
                r#"proto: syntax error (line 1:6): invalid escape code " and m" in string"#,
            ),
            (r#"{"x":"\ud800"}"#, "proto: unexpected EOF"),
            (
                r#"{"lease":1e}"#,
                "invalid character '}' in exponent of numeric literal at line 1:12",
            ),
        ] {
            assert_eq!(error("/v3/kv/put", body), text, "{body}");
        }
        assert_eq!(
            decode(form("/v3/kv/put"), b"{\"x\":\"\xff\"}"),
            Err("proto: syntax error (line 1:6): invalid UTF-8 in string".to_owned())
        );
        for (body, text) in [
            (
                r#"{"success":{}}"#,
                "proto: syntax error (line 1:12): unexpected token {",
            ),
            (
                r#"{"success":[null]}"#,
                "proto: syntax error (line 1:13): unexpected token null",
            ),
            (
                r#"{"success":[{"request_put":{},"request_range":{}}]}"#,
                "proto: (line 1:31): error parsing \"request_range\", oneof \
                 etcdserverpb.RequestOp.request is already set",
            ),
        ] {
            assert_eq!(error("/v3/kv/txn", body), text, "{body}");
        }
        let depth = 2_000;
        let deep = "{\"success\":[{\"request_txn\":".repeat(depth) + "{}" + &"}]}".repeat(depth);
        assert_eq!(
            error("/v3/kv/txn", &deep),
            "proto: exceeded max recursion depth"
        );
    }

    #[test]
    fn a_body_can_have_several_messages_and_arrive_in_pieces() {
        let body = b"{\"ID\":\"7\"}\n{\"ID\":8}{}  ";
        let mut requests = Requests::new(form("/v3/lease/keepalive"));
        let mut ids = Vec::new();
        for part in body.chunks(3) {
            requests.push(part);
            while let Some(message) = requests.next(false).expect("valid") {
                ids.push(
                    pb::LeaseKeepAliveRequest::decode(message)
                        .expect("valid")
                        .id,
                );
            }
        }
        assert_eq!((ids, requests.held_bytes()), (vec![7, 8, 0], 0));
        assert_eq!(requests.next(true), Ok(None));
        requests.push(b"{\"ID\":1");
        assert_eq!(requests.next(false), Ok(None));
        assert_eq!(requests.next(true), Err("unexpected EOF".to_owned()));
        let mut requests = Requests::new(form("/v3/lease/keepalive"));
        requests.push(b" {\n\"ID\"");
        assert_eq!(requests.next(false), Ok(None));
        requests.push(b" 5");
        let text = "invalid character '5' after object key at line 2:6";
        assert_eq!(requests.next(false), Err(text.to_owned()));
    }
}
